package machine

import (
	"os"
	"strings"
)

func mountOf(path string) Mount {
	table, _ := os.ReadFile("/proc/self/mounts") // Without the table, the path stands for its disk.
	return findMount(string(table), path)
}

// findMount returns the innermost mount that holds an absolute path. The table has the format of
// fstab(5), and a later line hides an earlier one with the same mount point.
func findMount(table, path string) Mount {
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\134`, `\`)
	found, longest := Mount{Path: path}, 0
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			continue
		}
		at := unescape.Replace(fields[1])
		if len(at) >= longest && strings.HasPrefix(path+"/", strings.TrimSuffix(at, "/")+"/") {
			found, longest = Mount{Path: at, Type: fields[2]}, len(at)
		}
	}
	return found
}
