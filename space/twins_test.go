package space

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// TestTwins checks which types stand beside the preferred one of their size.
func TestTwins(t *testing.T) {
	folder := modeltest.FolderOf(t, modeltest.Model{Layers: 1, Hidden: 256, Heads: 4, KVHeads: 4, HeadDim: 64, FFN: 256})
	ck, err := model.Open(folder)
	require.NoError(t, err)
	defer func() { _ = ck.Close() }()
	const cpu = "block=0/0,f16=90/1,q4_K=50/1,iq4_nl=40/1,q4_0=38/1,iq3_s=150/1,q3_K=60/1"
	for name, c := range map[string]struct {
		device string
		types  []string
		want   []string
	}{
		"no real device":         {device: jobs.DeviceAny},
		"faster than all before": {device: cpu, want: []string{"iq4_nl", "q3_K"}},
		"named types":            {device: cpu, types: []string{"q4_K", "q4_0", "iq3_s"}, want: []string{"q4_0"}},
		"the faster one first":   {device: cpu, types: []string{"q3_K", "iq3_s"}},
		"a type without a time":  {device: "block=0/0,f16=90/1,q4_K=50/1"},
		"faster beside the card": {device: "block=0/0,f16=9/1,q4_K=5/1,q4_0=5/1,card=1000,cpu:block=0/0,cpu:f16=90/1,cpu:q4_K=50/1,cpu:q4_0=30/1", want: []string{"q4_0"}},
	} {
		job := jobs.Run{Model: folder, Text: "x"}
		deployable(&job)
		job.QuantMethod, job.Device, job.Types = jobs.QuantRTN, c.device, c.types
		job.SetDefaults()
		require.NoError(t, job.Validate(), name)
		s, _, err := Of(ck, job)
		require.NoError(t, err, name)
		var twins []string
		for i, l := range s.Units[1].Levels[1:] {
			if l.Bytes == s.Units[1].Levels[i].Bytes {
				twins = append(twins, l.Name)
			}
		}
		require.Equal(t, c.want, twins, name)
		require.Equal(t, c.want != nil, s.Twins, name)
	}
}
