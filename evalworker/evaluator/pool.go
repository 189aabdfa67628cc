package evaluator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
)

// Pool holds the models that a process keeps loaded, one per slot. It is safe for concurrent use.
type Pool struct {
	free     chan struct{} // one token for each slot that is not in use
	threads  int           // per slot
	cache    int64         // bytes per slot, beyond the memory that the model needs
	hub      *hub.Client
	teachers *teachers
	loaders  map[string]Loader // of evaluators beside the engine, by name

	mu          sync.Mutex
	idle        []*Slot // most recently used last
	checkpoints map[string]*checkpoint
	digests     map[string]string // from [Pool.KnowDigest], by reference
	paths       map[string]string // local paths of models on the Hugging Face hub, by reference
}

// checkpoint is an open model file that slots share.
type checkpoint struct {
	*model.Checkpoint
	ref    string
	digest string
	users  int
}

// Key identifies the model in a slot.
type Key struct {
	Ref      string // as a job names the model
	Digest   string // SHA-256 of the model; never empty in a slot
	Numerics Numerics
	// Evaluator is a name in [Options.Evaluators]; empty: [Engine].
	Evaluator string
	// Teacher and TeacherDigest are the same for the model whose predictions the slot's
	// [Slot.Teacher] has; empty: the slot's own. Both models must have the same width, and
	// nearly the same tokens.
	Teacher, TeacherDigest string
	// SharedTokens limits all scores against the teacher to the tokens that both models have, so
	// windows must have no others. Otherwise the teacher must have a row for every token.
	SharedTokens bool
	// Fold has the scales that are folded into the model, see [model.Fold.String]; empty: none.
	Fold string
}

// matches reports whether a slot with key k has the model that is wanted. Empty digests stand for
// any.
func (k Key) matches(want Key) bool {
	want.Digest, want.TeacherDigest = cmp.Or(want.Digest, k.Digest), cmp.Or(want.TeacherDigest, k.TeacherDigest)
	return k == want
}

// Slot is a loaded model, for one goroutine at a time.
type Slot struct {
	Evaluator
	Key        Key
	Checkpoint *model.Checkpoint
	Threads    int
	Speed      float64 // recent speed in tokens per second, 0 if unknown

	teacher    *Slot  // the model of Key.Teacher; nil: none
	engine     *Slot  // the same model in the engine, for its gradients; nil until they are asked for
	rows       string // of a teacher: the digest of its rows in the student's order; empty: all, as they are
	file       *checkpoint
	teachers   *teachers
	levels     map[string]model.Replacement // levels of the last variants, by unit and name
	importance map[string][]float64         // importance of the channels of each MLP
}

// asRequested reports whether the slot has today's reading of each model whose digest a key leaves
// open. See [model.Checkpoint.ForDigest] for the other reading.
func (s *Slot) asRequested(key Key) bool {
	if s.teacher != nil && !s.teacher.asRequested(Key{Digest: key.TeacherDigest}) {
		return false
	}
	return key.Digest != "" || s.Key.Digest == s.file.digest
}

// Computes names what computes the scores, with its version and device, if they depend on that:
// scores of different evaluators must not be compared. It is empty for [Engine].
func (s *Slot) Computes() string {
	if by, ok := s.Evaluator.(fmt.Stringer); ok {
		return by.String()
	}
	return ""
}

// NewPool returns an empty pool.
func NewPool(o Options) *Pool {
	o = o.WithDefaults()
	p := &Pool{free: make(chan struct{}, o.Slots), threads: max(1, o.Threads/o.Slots), cache: max(0, o.Cache/4*3) / int64(o.Slots), hub: o.Hub,
		teachers: newTeachers(o.Teachers), loaders: o.Evaluators, checkpoints: map[string]*checkpoint{}, paths: map[string]string{},
		digests: map[string]string{}}
	for range o.Slots {
		p.free <- struct{}{}
	}
	return p
}

// KnowDigest gives the pool the [model.Checkpoint.Digest] of a model that the caller has just
// written, so that the pool need not compute it. The model must not change while the pool is open.
func (p *Pool) KnowDigest(ref, digest string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.digests[ref] = digest
}

// Acquire waits for a free slot and returns it with the model of the key loaded. An empty digest
// accepts any model; otherwise a model with another digest gives [fault.ErrChanged]. The caller
// must release the slot.
func (p *Pool) Acquire(ctx context.Context, key Key) (*Slot, error) {
	if key.Evaluator == Engine {
		key.Evaluator = ""
	}
	if key.Evaluator != "" && key.Teacher != "" {
		return nil, fault.Mark(fault.ErrJob, fault.Setting("teacher", "only evaluator %s compares a model with another one", Engine))
	}
	select {
	case <-p.free:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	path, err := p.Locate(ctx, key.Ref, nil)
	teacher := ""
	if err == nil && key.Teacher != "" {
		teacher, err = p.Locate(ctx, key.Teacher, nil)
	}
	var s *Slot
	if err == nil {
		s, err = p.load(key, path, teacher)
	}
	if err != nil {
		p.free <- struct{}{}
	}
	return s, err
}

// load returns an idle slot that has the model, or loads the model and its teacher from their
// paths, replacing those that have been idle the longest.
func (p *Pool) load(key Key, path, teacher string) (*Slot, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, s := range slices.Backward(p.idle) {
		if s.Key.matches(key) && s.asRequested(key) {
			p.idle = slices.Delete(p.idle, i, i+1)
			return s, nil
		}
	}
	// Each slot in use has a model loaded. If idle models fill all the other slots, unload one
	// before loading another.
	if len(p.idle) > len(p.free) {
		p.unload(p.idle[0])
		p.idle = p.idle[1:]
	}
	s, err := p.slot(Key{Ref: key.Ref, Digest: key.Digest, Numerics: key.Numerics, Evaluator: key.Evaluator, Fold: key.Fold}, path, p.cache, nil)
	if err != nil || key.Teacher == "" {
		return s, err
	}
	ofTeacher := Key{Ref: key.Teacher, Digest: key.TeacherDigest, Numerics: key.Numerics, SharedTokens: key.SharedTokens}
	s.teacher, err = p.slot(ofTeacher, teacher, 0, s.Checkpoint)
	if err != nil {
		p.unload(s)
		return nil, fault.Setting("teacher", "%w", err)
	}
	s.Key.Teacher, s.Key.TeacherDigest, s.Key.SharedTokens = key.Teacher, s.teacher.Key.Digest, key.SharedTokens
	return s, nil
}

// Differentiable returns a slot with the model of s that gives gradients: s itself or, if its
// evaluator gives none, one of the engine, which is loaded then and stays with s.
func (p *Pool) Differentiable(s *Slot) (*Slot, error) {
	if s.Key.Evaluator == "" {
		return s, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.engine == nil {
		var err error
		if s.engine, err = p.slot(Key{Ref: s.Key.Ref, Digest: s.Key.Digest, Numerics: s.Key.Numerics, Fold: s.Key.Fold}, "", p.cache, nil); err != nil {
			return nil, err
		}
	}
	return s.engine, nil
}

// Calibrator returns the slot that runs the calibration text: s itself or, if its evaluator
// computes on the CPU, the engine's slot, which is faster there. A model in the GGUF layout stays
// with s, because the banks of stored runs are named after what calibrated them.
func (p *Pool) Calibrator(s *Slot) (*Slot, error) {
	if s.calibratesItself() {
		return s, nil
	}
	return p.Differentiable(s)
}

func (s *Slot) calibratesItself() bool {
	by, ok := s.Evaluator.(interface{ OnCard() bool })
	return !ok || by.OnCard() || s.Config().GGUFLayout()
}

// CalibratedBy is like [Slot.Computes] for [Pool.Calibrator].
func (s *Slot) CalibratedBy() string {
	if s.calibratesItself() {
		return s.Computes()
	}
	return ""
}

// slot loads a model from path, to teach the given one unless that is nil. The caller holds p.mu.
func (p *Pool) slot(key Key, path string, cache int64, student *model.Checkpoint) (*Slot, error) {
	load := loadEngine
	if key.Evaluator != "" {
		if load = p.loaders[key.Evaluator]; load == nil {
			return nil, fault.Job("there is no evaluator %q", key.Evaluator)
		}
	}
	ck, err := p.shared(key.Ref, path, key.Evaluator != "")
	if err != nil {
		return nil, err
	}
	defer p.closeUnused(ck) // if it gets no slot
	key.Digest = cmp.Or(key.Digest, ck.digest)
	pinned, ok := ck.Checkpoint, key.Digest == ck.digest
	if !ok {
		pinned, ok = ck.ForDigest(key.Digest)
	}
	if !ok {
		return nil, fault.Mark(fault.ErrChanged, fmt.Errorf("model %s has SHA-256 %.12s, the run began with %.12s", key.Ref, ck.digest, key.Digest))
	}
	view, rows, err := viewOf(pinned, key, student)
	if err != nil {
		return nil, err
	}
	loaded, err := load(view, LoadOptions{Threads: p.threads, Numerics: key.Numerics, Cache: cache, Teachers: p.teachers.limit})
	if err != nil {
		return nil, err
	}
	ck.users++
	s := &Slot{Evaluator: loaded, Key: key, Checkpoint: view, Threads: p.threads, file: ck, teachers: p.teachers,
		levels: map[string]model.Replacement{}, importance: map[string][]float64{}}
	if view != pinned && rows != nil {
		s.rows = durable.Digest([]byte(WindowKey(rows)))
		s.Ignore(pairing.Unpaired(rows))
	}
	return s, nil
}

// viewOf returns a checkpoint with the scales of a key or, unless student is nil, as that model's
// teacher, together with its [teacherRows].
func viewOf(ck *model.Checkpoint, key Key, student *model.Checkpoint) (*model.Checkpoint, []int32, error) {
	if student != nil {
		rows, err := teacherRows(ck, student, key.SharedTokens)
		if err != nil {
			return nil, nil, err
		}
		return ck.WithTokens(rows), rows, nil
	}
	if key.Fold != "" && key.Evaluator != "" {
		return nil, nil, fault.Job("--evaluator: the levels are for the model with scales folded in, "+
			"which only %s can run; to use %s, export the model and evaluate the file", Engine, key.Evaluator)
	}
	fold, err := model.ParseFold(key.Fold)
	if err == nil {
		ck, err = ck.WithFold(fold)
	}
	return ck, nil, fault.Mark(fault.ErrJob, err)
}

// shared returns the checkpoint of ref, whose file is at path. With listed, the list of its
// matrices is enough. The caller holds p.mu.
func (p *Pool) shared(ref, path string, listed bool) (*checkpoint, error) {
	if ck := p.checkpoints[ref]; ck != nil && (listed || InEngine(ck.Config())) {
		return ck, nil
	}
	opened, err := model.OpenAny(path)
	if err == nil && !listed && !InEngine(opened.Config()) {
		_ = opened.Close()             // opened for reading only
		opened, err = model.Open(path) // which says what the engine lacks
	}
	if err != nil {
		return nil, fault.Mark(fault.ErrJob, err)
	}
	d := p.digests[ref]
	if d == "" {
		d, err = opened.Digest()
	}
	if err == nil {
		err = opened.CheckUsed()
	}
	if err != nil {
		opened.Close()
		return nil, err
	}
	ck := &checkpoint{Checkpoint: opened, ref: ref, digest: d}
	p.checkpoints[ref] = ck
	return ck, nil
}

// unload frees a slot's memory. The caller holds p.mu.
func (p *Pool) unload(s *Slot) {
	for _, other := range []*Slot{s.teacher, s.engine} {
		if other != nil {
			p.unload(other)
		}
	}
	s.Close()
	s.file.users--
	p.closeUnused(s.file)
}

// closeUnused closes a checkpoint if no slot uses it. The caller holds p.mu.
func (p *Pool) closeUnused(ck *checkpoint) {
	if ck.users > 0 {
		return
	}
	ck.Close() // opened for reading only
	delete(p.checkpoints, ck.ref)
}

// Release returns a slot to the pool.
func (p *Pool) Release(s *Slot) {
	p.mu.Lock()
	p.idle = append(p.idle, s)
	p.mu.Unlock()
	p.free <- struct{}{}
}

// Unload frees the idle slots whose model references begin with prefix. It reports whether all such
// models are closed now.
func (p *Pool) Unload(prefix string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	var kept []*Slot
	for _, s := range p.idle {
		if strings.HasPrefix(s.Key.Ref, prefix) {
			p.unload(s)
		} else {
			kept = append(kept, s)
		}
	}
	p.idle = kept
	for ref := range p.checkpoints {
		if strings.HasPrefix(ref, prefix) {
			return false
		}
	}
	return true
}

// Close frees all slots. None may be in use.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.idle {
		p.unload(s)
	}
	p.idle = nil
}
