package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestBankSurvey surveys two blocks of the builtin model, with a plot.
func TestBankSurvey(t *testing.T) {
	plot := filepath.Join(t.TempDir(), "survey.svg")
	env := dataEnv(t)
	args := []string{"bank", "survey", "--levels", "q8_0,rtn-4b-g64,q4_0,q4_1,q2_K", "--blocks", "2", "--seq-len", "16", "--max-windows", "24",
		"--calibration-tokens", "64", "--plot", plot}
	r := call(t, env, args...)
	if r.code != 0 {
		t.Fatalf("exit code %d: %s", r.code, r.err)
	}
	for _, want := range []string{"LEVEL", "DOWN", "EMBED_TOKENS", "rtn-4b-g64", "USEFUL LEVELS", "\nall "} {
		if !strings.Contains(r.out, want) {
			t.Errorf("no %q in\n%s", want, r.out)
		}
	}
	if data, err := os.ReadFile(plot); err != nil || !strings.Contains(string(data), "<svg") {
		t.Errorf("the plot is %.40q, %v", data, err)
	}
	o := object(t, env, args...)
	hasKeys(t, o, "model", "kinds")
	var names []string
	for _, k := range o["kinds"].([]any) {
		kind := k.(map[string]any)
		names = append(names, kind["name"].(string))
		for _, l := range kind["levels"].([]any) {
			hasKeys(t, l.(map[string]any), "name", "bits_per_weight", "kl", "dominated", "menu")
		}
	}
	if want := []string{"embed_tokens", "q", "k", "v", "o", "gate", "up", "down", "all"}; !slices.Equal(names, want) {
		t.Errorf("kinds %v, want %v", names, want)
	}
}
