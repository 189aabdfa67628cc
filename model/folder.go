package model

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/plaintext"
	"github.com/paretopress/paretopress/internal/purpose"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// openFolder opens a model in Hugging Face's layout. Errors refer to the folder as ref.
func openFolder(open source, glob func(pattern string) []string, ref string) (*Checkpoint, error) {
	return (&Checkpoint{ref: ref, folder: open, glob: glob}).readFolder()
}

// readFolder completes a checkpoint that knows only where its files are.
func (c *Checkpoint) readFolder() (_ *Checkpoint, err error) {
	open, glob, ref := c.folder, c.glob, c.ref
	c.tensors = map[string]Tensor{}
	defer func() {
		if err = adviseFolder(err, ref); err != nil {
			err = errors.Join(err, release(c.files))
		}
	}()
	take := func(name string) (*file, error) {
		f, err := open(name)
		if err != nil {
			return nil, err
		}
		c.files = append(c.files, f)
		return f, nil
	}

	if err := checkPurpose(open, ref); err != nil {
		return nil, fmt.Errorf("model: %s: %w", ref, err)
	}
	f, err := take("config.json")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("model: %s: %w", ref, advised{fault.Malformed("the directory has no config.json%s", whatFolder(open, glob, ref))})
	}
	if err != nil {
		return nil, fmt.Errorf("model: %w", err)
	}
	settings, err := f.text()
	if err != nil {
		return nil, err
	}
	if text, nested := textConfig(settings); nested {
		c.pictures = declaresEncoder(settings)
		settings, c.settings = text, text
	}
	declared, err := readConfig(settings, nil)
	if err != nil {
		if !json.Valid(settings) {
			err = advise(err, "correct the JSON, or download the file again")
		}
		return nil, fmt.Errorf("model: %s: %w", f.name, err)
	}
	c.config = declared.Config
	if err := c.takeWeights(take, ref); err != nil {
		return nil, err
	}
	if err := c.takeMTPFile(take); err != nil {
		return nil, err
	}
	if err := c.unwrap(); err != nil {
		return nil, fmt.Errorf("model: %s: %w", ref, err)
	}
	if err := c.arrange(settings); err != nil {
		return nil, fmt.Errorf("model: %s: %w", ref, err)
	}
	tok := &tokenizer.Folder{Open: open.read, Glob: glob, Model: settings, Arch: declared.of.types[0], Rows: c.config.Vocab}
	if tok.Files, err = takeTokenizer(take); err != nil {
		return nil, err
	}
	c.ownTokenizer = newFolderTokenizer(tok)
	c.prepare(c.ownTokenizer)
	return c, nil
}

// checkPurpose refuses a checkpoint whose small files show that it does not generate text.
func checkPurpose(open source, ref string) error {
	return purpose.CheckFiles(filepath.Base(ref), func(name string) []byte {
		data, _ := open.read(name) // most checkpoints lack most of these files
		return data
	})
}

// arrange turns the stored tensors into the model's. settings is the text model's config.json.
func (c *Checkpoint) arrange(settings []byte) error {
	if why := c.whyNoMTP(); why != "" {
		c.dropMTP(why)
	}
	mlx, err := c.unpackMLX()
	if err != nil {
		return err
	}
	if err := c.fromMLX(); err != nil {
		return err
	}
	if mlx {
		c.quantization = "mlx"
	} else if err := c.decompress(settings); err != nil {
		return adviseQuantized(err)
	}
	if err := c.checkLayers(); err != nil {
		return err
	}
	declared := c.config.MTPLayers
	err = c.readTensors(settings)
	if err != nil && c.dropMTP(cause(err)) { // Pruning tools, for one, skip the head.
		err = c.readTensors(settings)
	}
	if c.config.MTPLayers < declared {
		c.noteLostMTP("config.json declares one (mtp_num_hidden_layers), but the checkpoint has no weights for it")
	}
	return err
}

// readTensors reads the configuration again, since the tensors decide some of it, and converts them.
func (c *Checkpoint) readTensors(settings []byte) error {
	p, err := readConfig(settings, c.tensors)
	if err != nil {
		return err
	}
	c.config = p.Config
	if p.has(exactKey) {
		for name, t := range c.tensors {
			t.exact = t.compressed != nil
			c.tensors[name] = t
		}
	}
	c.decideHead()
	if err := c.convert(); err != nil {
		return err
	}
	c.lost = append(c.lost, p.warnings...)
	return nil
}

// text returns the content of a file. JSON is without the byte-order mark with which an editor may
// have saved it.
func (f *file) text() ([]byte, error) {
	if path.Ext(f.name) != ".json" {
		return f.data, nil
	}
	text, err := plaintext.Decode(f.data)
	if err != nil {
		return nil, fmt.Errorf("model: %s: %w", f.name, fault.Malformed("%v", err))
	}
	return text, nil
}
