package cli

import (
	"os"

	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// configuration holds the flags that eval and export share: one model on a text.
type configuration struct {
	text, task, config, bank, numerics string
	seqLen                             int
}

// check returns an error for the first invalid flag.
func (c configuration) check() error {
	switch {
	case c.seqLen < 2:
		return fault.BadSetting("seq-len", "%d, want at least 2 tokens", c.seqLen)
	case c.numerics != jobs.NumericsExact && c.numerics != jobs.NumericsFast:
		return fault.BadSetting("numerics", "%q is neither exact nor fast", c.numerics)
	case c.bank != "" && c.config == "":
		return fault.Usage("--bank needs --config")
	}
	for _, file := range []struct{ flag, path string }{{"--text", c.text}, {"--task", c.task}, {"--config", c.config}} {
		if file.path == "" || file.flag == "--task" && questions.IsBuiltin(file.path) {
			continue
		}
		if file.flag == "--text" {
			if err := absolutePaths(pathFlag{"text", &file.path, true}); err != nil {
				return err
			}
			continue
		}
		if _, err := os.Stat(file.path); err != nil {
			return fault.Usage("%s: %w", file.flag, err)
		}
	}
	return nil
}
