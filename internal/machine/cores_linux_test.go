package machine

import (
	"math"
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestCPUQuota(t *testing.T) {
	for name, test := range map[string]struct {
		files map[string]string
		want  int
	}{
		"no limit":           {map[string]string{"cpu.max": "max 100000", "cpu/cpu.cfs_quota_us": "-1"}, math.MaxInt},
		"a fraction":         {map[string]string{"a/b/cpu.max": "150000 100000"}, 1},
		"the parent's limit": {map[string]string{"a/b/cpu.max": "800000 100000", "a/cpu.max": "300000 100000"}, 3},
		"version 1":          {map[string]string{"cpu/c/cpu.cfs_quota_us": "2000", "cpu/c/cpu.cfs_period_us": "1000"}, 2},
	} {
		files := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/a/b\n3:cpu,cpuacct:/c\n")}}
		for file, text := range test.files {
			files["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		root := t.TempDir()
		require.NoError(t, os.CopyFS(root, files))
		require.Equal(t, test.want, kernelFiles(root).cpuQuota(), name)
	}
}
