package machine

import "testing"

func TestFindMount(t *testing.T) {
	const table = `/dev/sda1 / ext4 rw 0 0
systemd-1 /media/My\040Stick autofs rw 0 0
/dev/sdb1 /media/My\040Stick vfat rw 0 0
`
	for path, want := range map[string]Mount{
		"/media/My Stick":        {"/media/My Stick", "vfat"},
		"/media/My Stick/models": {"/media/My Stick", "vfat"},
		"/media/My Sticker":      {"/", "ext4"},
	} {
		if got := findMount(table, path); got != want {
			t.Errorf("%s is on %v, want %v", path, got, want)
		}
	}
}
