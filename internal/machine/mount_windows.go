package machine

import (
	"path/filepath"

	"golang.org/x/sys/windows"
)

func mountOf(path string) Mount {
	m := Mount{Path: filepath.VolumeName(path) + `\`}
	root, err := windows.UTF16PtrFromString(m.Path)
	if err != nil {
		return m
	}
	var format [windows.MAX_PATH + 1]uint16
	if windows.GetVolumeInformation(root, nil, 0, nil, nil, nil, &format[0], uint32(len(format))) == nil {
		m.Type = windows.UTF16ToString(format[:])
	}
	return m
}
