package model

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/paretopress/paretopress/internal/builtin"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// Builtin is the reference of the small model that is embedded in the binary, for [Open].
const Builtin = "builtin"

// Checkpoint is a model on disk: its configuration, its tensors and its tokenizer. Weight files are
// mapped read-only, so processes on one machine share them. It is safe for concurrent use. The
// files must not be changed or truncated while it is open.
type Checkpoint struct {
	ref     string
	config  Config
	tensors map[string]Tensor
	names   []string                      // names of the tensors, sorted
	files   []*file                       // files covered by Digest, sorted by name
	weights int64                         // bytes of the files that hold tensors
	meta    gguf.Metadata                 // metadata of a GGUF file
	parts   []*gguf.File                  // see Parts
	folder  source                        // opens the other files of the folder; nil: no folder
	glob    func(pattern string) []string // lists them; see Glob
	inputs  map[string]string             // see RoundedInputs
	cache   []CachePeaks                  // see CachePeaks

	quantization string        // see Quantization
	keptExperts  *expertChoice // see WithExperts; nil: all

	pictures  bool     // see Pictures
	settings  []byte   // config.json, if it is not the file of that name: see textConfig
	corrected bool     // the metadata differ from the file's: see fromOllama and withoutAbsentMTP
	leftover  string   // first tensor of an adapter among the weights; empty: none
	lost      []string // see Omissions

	mainFilesOnly bool // An MTP head in a file of its own is not read: see ForDigest.

	stored       map[string]Tensor // a Hugging Face checkpoint's tensors by its own names
	ownTokenizer *folderTokenizer  // nil for a GGUF file
	generation   *Generation       // replaces what the files say; nil: nothing does

	tokenizer  func() (*tokenizer.Tokenizer, error)
	vocabulary func() (*tokenizer.Vocabulary, error)
	digest     func() (string, error)
	close      func() error
	closed     *atomic.Bool // shared with all views
}

// file is one file of a checkpoint, mapped or read into memory.
type file struct {
	name string // name in errors; its last element is the name in the digest
	data []byte
	id   string       // path, size and modification time; empty: not on disk
	free func() error // nil: left to the garbage collector
}

// source opens a file of a model folder by its name there. If the file does not exist, the error
// matches fs.ErrNotExist.
type source func(name string) (*file, error)

// read returns the content of a file.
func (s source) read(name string) ([]byte, error) {
	f, err := s(name)
	if err != nil {
		return nil, err
	}
	data, err := f.text()
	data = slices.Clone(data)
	return data, errors.Join(err, f.release())
}

// Open opens a model: [Builtin], a Hugging Face folder (config.json, the files of a
// [tokenizer.Folder], and safetensors), or a GGUF file; of a model in several, any one. It checks that
// every tensor that the configuration requires exists and has the right shape. Whether weights are
// finite is checked by [engine.Load] and [Checkpoint.Check]. Errors name the file and the tensor;
// if the content of a file is the cause, they say what to do next and match [ErrMalformed] or
// [ErrUnsupported]. Embedding models, rerankers, classifiers and non-causal models are unsupported.
func Open(ref string) (*Checkpoint, error) { return open(ref, false) }

// OpenAny is like [Open], and also opens a GGUF file that fits no family, as the list of its
// matrices: see [Config.Listed].
func OpenAny(ref string) (*Checkpoint, error) { return open(ref, true) }

// whoTakesListed ends the refusal of a model that only [OpenAny] opens.
const whoTakesListed = "it works with model info and export --config, and with run and eval, which may need llama.cpp"

func open(ref string, any bool) (*Checkpoint, error) {
	if ref == Builtin {
		return OpenFS(builtin.FS(), Builtin)
	}
	info, err := os.Stat(ref)
	if link := brokenLink(ref, err); link != nil {
		return nil, fmt.Errorf("model %w", link)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("model %s: %w: give a Hugging Face checkpoint, a .gguf file or %q", ref, fs.ErrNotExist, Builtin)
	}
	if err != nil {
		return nil, fmt.Errorf("model %s: %w", ref, err)
	}
	if info.IsDir() {
		return openFolder(func(name string) (*file, error) { return mapFile(filepath.Join(ref, name)) }, globIn(os.DirFS(ref)), ref)
	}
	f, err := mapFile(ref)
	if err != nil {
		return nil, fmt.Errorf("model %w", adviseGGUF(err))
	}
	ck, err := openGGUF(f)
	if errors.Is(err, fault.ErrUnsupported) && !wrongPurpose(err) {
		why := err
		if ck, err = openListed(f, why); err == nil && !any {
			return nil, errors.Join(fmt.Errorf("model: %s: %w; %s", f.name, why, whoTakesListed), ck.Close())
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("model: %s: %w", f.name, whatFile(f, err)), f.release())
	}
	return ck, nil
}

// OpenFS opens the model folder at the root of fsys, like Open does for a Hugging Face folder, and
// reads its files into memory. Errors refer to the folder as ref.
func OpenFS(fsys fs.FS, ref string) (*Checkpoint, error) {
	return openFolder(func(name string) (*file, error) {
		data, err := fs.ReadFile(fsys, name)
		if err != nil {
			return nil, err
		}
		return &file{name: ref + "/" + name, data: data}, nil
	}, globIn(fsys), ref)
}

func (f *file) release() error {
	if f.free == nil {
		return nil
	}
	return f.free()
}

// release releases all of some files.
func release(files []*file) error {
	var errs []error
	for _, f := range files {
		errs = append(errs, f.release())
	}
	return errors.Join(errs...)
}

// stored reads the tokenizer of a model from its files.
type stored interface {
	Tokenizer() (*tokenizer.Tokenizer, error)
	Vocabulary() (*tokenizer.Vocabulary, error)
}

// prepare sets up what is computed on first use, for the tensors that the checkpoint has.
func (c *Checkpoint) prepare(stored stored) {
	for name, t := range c.tensors {
		if t.decodable() { // others have no effect
			c.names = append(c.names, name)
		}
	}
	slices.Sort(c.names)
	slices.SortFunc(c.files, func(a, b *file) int { return cmp.Compare(filepath.Base(a.name), filepath.Base(b.name)) })
	c.tokenizer = lazy(c, stored.Tokenizer)
	c.vocabulary = lazy(c, stored.Vocabulary)
	c.digest = sync.OnceValues(c.sum)
	c.closed = new(atomic.Bool)
	c.close = sync.OnceValue(func() error {
		c.closed.Store(true)
		return release(c.files)
	})
}

// lazy returns a function that calls read once, and only while the checkpoint is open.
func lazy[T any](c *Checkpoint, read func() (*T, error)) func() (*T, error) {
	return sync.OnceValues(func() (*T, error) {
		if err := c.open(); err != nil {
			return nil, err
		}
		t, err := read()
		if errors.Is(err, tokenizer.ErrDamaged) {
			err = advised{err}
		}
		if c.folder != nil {
			err = adviseMalformed(err, "copy intact tokenizer files from the original model into the directory")
			err = adviseFolder(err, c.ref)
		}
		if err = adviseGGUF(adviseMalformed(err, convertAgain)); err != nil {
			return nil, fmt.Errorf("model: %s: %w", c.ref, err)
		}
		return t, nil
	})
}

// open returns an error after Close, when reading tensors would access unmapped memory.
func (c *Checkpoint) open() error {
	if c.closed.Load() {
		return fmt.Errorf("model: %s: the checkpoint is closed", c.ref)
	}
	return nil
}

// view returns a checkpoint that shares everything with c, and that need not be closed.
func (c *Checkpoint) view() *Checkpoint {
	view := *c
	view.close = func() error { return nil }
	return &view
}

// Config returns the configuration of the model.
func (c *Checkpoint) Config() Config { return c.config }

// Names lists the tensors, sorted. There may be some that have no effect, such as a copy of a tied
// head.
func (c *Checkpoint) Names() []string { return slices.Clone(c.names) }

// Tensor returns a tensor by its Hugging Face name, also for GGUF files. The name of a module, as
// [Config.Modules] has it, stands for its weights: with or without ".weight" at the end.
func (c *Checkpoint) Tensor(name string) (Tensor, error) {
	if err := c.open(); err != nil {
		return Tensor{}, err
	}
	t, ok := c.tensors[name]
	if !ok {
		t, ok = c.tensors[name+".weight"]
	}
	if !ok || !t.decodable() {
		return Tensor{}, fmt.Errorf("model: %s: no tensor %s", c.ref, name)
	}
	return t, nil
}

// Tokenizer returns the tokenizer of the model, read on first use.
func (c *Checkpoint) Tokenizer() (*tokenizer.Tokenizer, error) { return c.tokenizer() }

// Vocabulary returns the tokenizer of the model in neutral form, read on first use. For a Hugging
// Face folder it equals what llama.cpp's converter (convert_hf_to_gguf.py) writes into GGUF: types
// of added tokens, unused tokens [PAD0], … up to the number of rows of the embedding, and whether
// to add BOS and EOS according to the post-processor or else tokenizer_config.json. It differs if
// the converter's file would encode text differently from the folder: scores of a tokenizer.json
// without tokenizer.model come from its merges. For tokenizers that GGUF cannot express see
// [tokenizer.Vocabulary.CheckGGUF].
func (c *Checkpoint) Vocabulary() (*tokenizer.Vocabulary, error) { return c.vocabulary() }

// FileBytes returns the size of the files that hold the weights.
func (c *Checkpoint) FileBytes() int64 { return c.weights }

// Close unmaps the files. Tensors must not be read afterwards. The configuration stays usable, and
// so do a digest, a tokenizer and a vocabulary that were read before.
func (c *Checkpoint) Close() error { return c.close() }
