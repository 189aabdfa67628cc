package jobs_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "github.com/paretopress/paretopress/internal/jobs"
)

func TestParseTokens(t *testing.T) {
	for text, want := range map[string]int64{"150000": 150_000, "150k": 150_000, "2M": 2_000_000, "1.5G": 1_500_000_000, "3B": 3_000_000_000, "0.5 m": 500_000, "2e6": 2_000_000, "100_000": 100_000, "-5": -5} {
		got, err := ParseTokens(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "k", "2MB", "two", "1e30", "NaN", "2kM"} {
		_, err := ParseTokens(text)
		require.ErrorContains(t, err, "tokens", text)
	}
}

// A job's file takes numbers of tokens as flags do.
func TestTokensInFile(t *testing.T) {
	job, err := Decode[Run]([]byte("# mine\nbudget: 2M\ncalibration-tokens: \"32k\"\nname: 2M\n"))
	require.NoError(t, err)
	require.Equal(t, Run{Budget: 2_000_000, CalibrationTokens: 32_000, Name: "2M"}, job)
	_, err = Decode[Run]([]byte("budget: lots\n"))
	require.Error(t, err)
}

// The budget and the time in force are kept beside the job, which stays as it was given.
func TestLimits(t *testing.T) {
	folder := t.TempDir()
	job := Run{Budget: 1000}
	job.SetDefaults()
	require.NoError(t, job.Write(folder))
	limited := func() Run {
		now, err := ReadRun(folder)
		require.NoError(t, err)
		require.Equal(t, job, now)
		now, err = now.Limited(folder)
		require.NoError(t, err)
		return now
	}
	require.Equal(t, job, limited())
	require.NoError(t, Limit(folder, Limits{Budget: 3000, Time: time.Hour}))
	want := job
	want.Budget, want.Time = 3000, time.Hour
	require.Equal(t, want, limited())
	require.NoError(t, Limit(folder, Limits{Budget: 1000}))
	require.Equal(t, job, limited())
}
