package training

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/sparseft"
)

// checkpointHeader is the first line of a checkpoint file, as JSON. The trainer's state follows it.
type checkpointHeader struct {
	Tokens int64     `json:"tokens"` // trained on so far
	Losses []float64 `json:"losses"` // of each step
	// Seconds is the time that the steps took, over all interruptions; 0 if a part of them was made
	// by a version that did not count it.
	Seconds float64 `json:"seconds,omitempty"`
}

// checkpoint returns the path of the checkpoint file.
func (t *training) checkpoint() string { return filepath.Join(t.folder, CheckpointFile) }

// checkpointInterval returns the minimum time between two checkpoints, given how long the last one
// took: half a minute, or longer so that saving takes at most a twentieth of the time. Tests
// shorten it.
var checkpointInterval = func(took time.Duration) time.Duration { return max(30*time.Second, 20*took) }

// saver writes the checkpoints of a training.
type saver struct {
	t       *training
	trainer *sparseft.Trainer
	began   time.Time     // when this part of the training began
	timed   bool          // the time of the parts before it is known
	last    time.Time     // when the last checkpoint ended
	took    time.Duration // duration of the last checkpoint
	done    chan error    // receives the result of the checkpoint being written; nil if there is none
}

// due reports whether it is time for the next checkpoint.
func (s *saver) due() bool {
	return s.done == nil && time.Since(s.last) > checkpointInterval(s.took)
}

// begin starts to write a checkpoint, which replaces the previous one only when it is complete, so
// a full disk does no harm. Between two steps it is written in the background while the gradients
// of the next step are computed: call wait before that step is made.
func (s *saver) begin(kept checkpointHeader) error {
	if s.timed {
		kept.Seconds += time.Since(s.began).Seconds()
	}
	head, err := json.Marshal(kept)
	if err != nil {
		return fmt.Errorf("%s: %w", CheckpointFile, err)
	}
	write, err := s.trainer.Snapshot()
	if err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	began, done := time.Now(), make(chan error, 1)
	s.done = done
	go func() {
		err := durable.WriteFrom(s.t.checkpoint(), func(w io.Writer) error {
			if _, err := w.Write(append(head, '\n')); err != nil {
				return err
			}
			return write(w)
		})
		s.took = time.Since(began)
		done <- err
	}()
	if _, micro := s.trainer.Cursor(); micro > 0 {
		return s.wait()
	}
	return nil
}

// wait waits for the checkpoint being written, if any.
func (s *saver) wait() error {
	if s.done == nil {
		return nil
	}
	err := <-s.done
	s.done, s.last = nil, time.Now()
	if err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	return nil
}

// save makes sure that there is a checkpoint of the current state.
func (s *saver) save(kept checkpointHeader) error {
	if s.done != nil { // it holds the state at the beginning of this step, since no step is made before it is complete
		err := s.wait()
		if _, micro := s.trainer.Cursor(); err != nil || micro == 0 {
			return err
		}
	}
	return errors.Join(s.begin(kept), s.wait())
}

// Learnt returns how many tokens the training in a folder has learnt from, and in how many steps,
// as of its last checkpoint. They are 0 if it has none.
func Learnt(folder string) (tokens int64, steps int) {
	f, err := os.Open(filepath.Join(folder, CheckpointFile))
	if err != nil {
		return 0, 0
	}
	defer func() { _ = f.Close() }()
	var kept checkpointHeader
	if json.NewDecoder(f).Decode(&kept) != nil {
		return 0, 0
	}
	return kept.Tokens, len(kept.Losses)
}

// restore returns the trainer as it was at the last checkpoint, or a new one if there is no
// checkpoint.
func (t *training) restore() (*sparseft.Trainer, checkpointHeader, error) {
	var kept checkpointHeader
	data, err := os.ReadFile(t.checkpoint())
	if errors.Is(err, fs.ErrNotExist) {
		trainer, err := sparseft.New(t.targets, t.options)
		return trainer, kept, jobs.OptionError(err)
	}
	if err != nil {
		return nil, kept, err
	}
	head, state, ok := bytes.Cut(data, []byte("\n"))
	if !ok || json.Unmarshal(head, &kept) != nil {
		return nil, kept, fault.Mark(fault.ErrDamaged, fmt.Errorf("%s is not a checkpoint", t.checkpoint()))
	}
	trainer, err := sparseft.Restore(t.targets, t.options, state)
	if err != nil {
		return nil, kept, fault.Mark(fault.ErrDamaged, fmt.Errorf("%s: %w", t.checkpoint(), err))
	}
	return trainer, kept, nil
}
