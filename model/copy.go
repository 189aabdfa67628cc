package model

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
)

// FileTensor is a tensor exactly as a safetensors file stores it. A quantized matrix consists of
// several.
type FileTensor struct {
	File  string // the name of that file
	Name  string
	Type  string // safetensors' name, such as I32 or F8_E4M3
	Shape []int

	parts [][]byte // Its data. They are not joined, since a stack of experts may be very large.
}

// Bytes returns the size of the tensor's data.
func (t FileTensor) Bytes() (n int64) {
	for _, part := range t.parts {
		n += int64(len(part))
	}
	return n
}

// WriteData writes the tensor's data. The checkpoint must still be open.
func (t FileTensor) WriteData(w io.Writer) error {
	for _, part := range t.parts {
		if _, err := w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// Copy is what a Hugging Face checkpoint or an MLX model stores, without any conversion. It
// includes the parts that a [Checkpoint] leaves out, such as a vision encoder.
type Copy struct {
	Tensors []FileTensor
	// Settings has config.json and the settings of the quantization and of the encoders, by file name.
	Settings map[string][]byte
}

// SettingsFiles returns the names of the files that [Copy.Settings] may have.
func SettingsFiles() []string {
	names := []string{"config.json", "preprocessor_config.json", "processor_config.json", "video_preprocessor_config.json"}
	for _, file := range quantizationFiles {
		names = append(names, file.name)
	}
	return names
}

// Copy returns the stored form of the model, in which quantized weights are still quantized. For a
// view from [Checkpoint.WithExperts] it has only the kept experts. The error matches
// [ErrUnsupported] for a GGUF file, and if experts cannot be removed without decoding a tensor.
func (c *Checkpoint) Copy() (Copy, error) {
	out := Copy{Settings: map[string][]byte{}}
	if c.folder == nil {
		return out, fault.Unsupported("a GGUF file has no safetensors to copy")
	}
	if err := c.open(); err != nil {
		return out, err
	}
	for _, name := range slices.DeleteFunc(SettingsFiles(), func(name string) bool { return len(c.Glob(name)) == 0 }) {
		data, err := c.folder.read(name)
		if err != nil {
			return out, fmt.Errorf("model: %w", err)
		}
		out.Settings[name] = data
	}
	seen := map[string]bool{}
	for _, f := range c.files {
		if filepath.Ext(f.name) != ".safetensors" {
			continue
		}
		tensors, err := parseSafetensors(f.data)
		if err != nil {
			return out, fmt.Errorf("model: %s: %w", f.name, err)
		}
		for _, t := range tensors {
			if !seen[t.Name] { // Open has checked that repeated tensors are equal.
				out.Tensors = append(out.Tensors, FileTensor{filepath.Base(f.name), t.Name, t.Type, t.Shape, [][]byte{t.data}})
			}
			seen[t.Name] = true
		}
	}
	if c.keptExperts == nil {
		return out, nil
	}
	return out, c.keptExperts.prune(&out, c.config)
}
