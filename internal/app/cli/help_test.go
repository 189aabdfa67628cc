package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestCommandsOfCobra checks the commands that are not ours, with arguments.
func TestCommandsOfCobra(t *testing.T) {
	for line, want := range map[string]string{"help run": "paretopress run [MODEL]", "completion bash": "bash completion", "__complete exp": "export"} {
		if r := call(t, nil, strings.Fields(line)...); r.code != exitOK || !strings.Contains(r.out, want) {
			t.Errorf("%s: %d %.200s%s", line, r.code, r.out, r.err)
		}
	}
}

// TestBriefHelp checks that --help shows the common flags, --help-all and shell completion every one.
func TestBriefHelp(t *testing.T) {
	for command, flags := range map[string][2]string{"run": {"--size", "--sparsity-step"}, "finetune": {"--method", "--cross-tensor"}} {
		brief, all := call(t, nil, command, "--help"), call(t, nil, command, "--help-all")
		if brief.code != exitOK || !strings.Contains(brief.out, flags[0]) || strings.Contains(brief.out, flags[1]+" ") || !strings.Contains(brief.out, command+" --help-all") {
			t.Errorf("%s --help: %d\n%s%s", command, brief.code, brief.out, brief.err)
		}
		if n := strings.Count(brief.out, "\n      --"); n > 17 {
			t.Errorf("%s --help shows %d flags", command, n)
		}
		if all.code != exitOK || !strings.Contains(all.out, flags[0]) || !strings.Contains(all.out, flags[1]+" ") {
			t.Errorf("%s --help-all: %d\n%s%s", command, all.code, all.out, all.err)
		}
		if r := call(t, nil, "__complete", command, flags[1][:len(flags[1])-2]); !strings.Contains(r.out, flags[1]) {
			t.Errorf("completion of %s: %s%s", flags[1], r.out, r.err)
		}
	}
}

// TestReflow checks that descriptions fit a narrow terminal, and that lists keep their lines.
func TestReflow(t *testing.T) {
	text := "one two three\nfour five\n\na list\n  of some words\n\nsix"
	if got, want := reflow(text, 9), "one two\nthree\nfour five\n\na list\n  of some words\n\nsix"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestCommandsByPurpose checks that the help groups the commands, and only names the tools for
// experts, which have their own help all the same.
func TestCommandsByPurpose(t *testing.T) {
	help := call(t, nil, "--help").out
	require.Regexp(t, `(?s)Make a compressed model:\n  run .*Evaluate a model:\n  check .*Operate .*  worker .*Research:\n  finetune .*For experts: codec\n`, help)
	require.NotContains(t, help, "\n  codec ")
	help = call(t, nil, "model", "--help").out
	require.Regexp(t, `(?s)\n  info .*For experts: tokens, sort\n`, help)
	require.NotContains(t, help, "\n  tokens ")
	require.Contains(t, call(t, nil, "model", "tokens", "--help").out, "--text")
}
