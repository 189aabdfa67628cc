package model

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/safetensors"
)

// A model predicts the same text without its head for multi-token prediction (MTP), and neither
// transformers nor mlx-lm loads one. So a head that cannot be used never stops a command.

// mtpTensors returns the stored tensors of the checkpoint's MTP heads. Some tools store a head as
// DeepSeek does, as a further layer with a module eh_proj.
func (c *Checkpoint) mtpTensors() (names []string) {
	for name := range c.tensors {
		b, inLayer := BlockOf(name)
		_, asLayer := c.tensors[fmt.Sprintf("model.layers.%d.eh_proj.weight", b)]
		if mtpTensor.MatchString(name) || inLayer && asLayer {
			names = append(names, name)
		}
	}
	return names
}

// dropMTP leaves out the MTP head with a warning, and reports whether there was one.
func (c *Checkpoint) dropMTP(why string) bool {
	names := c.mtpTensors()
	for _, name := range names {
		delete(c.tensors, name)
	}
	if len(names) > 0 {
		c.noteLostMTP(why)
	}
	return len(names) > 0
}

// lostMTP begins the warning about an MTP head that is left out.
const lostMTP = "the multi-token prediction (MTP) head is left out, which affects only speculative decoding: "

// noteLostMTP records the first reason for which the model has no MTP head.
func (c *Checkpoint) noteLostMTP(why string) {
	if !slices.ContainsFunc(c.lost, func(line string) bool { return strings.HasPrefix(line, lostMTP) }) {
		c.lost = append(c.lost, lostMTP+why)
	}
}

// whyNoMTP says why no MTP head of this checkpoint can be used. It returns "" if one can.
func (c *Checkpoint) whyNoMTP() string {
	if rows, _ := c.config.rowsOf("nextn.eh_proj"); rows == nil {
		return fmt.Sprintf("llama.cpp has no such head in architecture %s", c.config.Arch)
	}
	if slices.ContainsFunc(slices.Collect(maps.Values(c.tensors)), writtenByMLX) {
		// Some tools add 1 to the head's norms as mlx-lm does to the others, and some do not.
		return "MLX models have no standard layout for it, so use the original checkpoint to keep it"
	}
	return ""
}

// takeMTPFile reads an MTP head from a file that no index lists, such as mtp.safetensors.
func (c *Checkpoint) takeMTPFile(take source) error {
	if c.mainFilesOnly {
		c.noteLostMTP("the run was started by a version that did not read the head's file, and a run with a new --name keeps it")
		return nil
	}
	for _, pattern := range []string{safetensors.MTPFiles, "*/" + safetensors.MTPFiles, "mtp/*.safetensors"} {
		for _, name := range c.glob(pattern) {
			taken := slices.ContainsFunc(c.files, func(f *file) bool { return filepath.Base(f.name) == name })
			if taken || strings.HasPrefix(filepath.Base(name), ".") || len(c.mtpTensors()) > 0 {
				continue
			}
			switch why := c.whyNoMTP(); {
			case why != "":
				c.noteLostMTP(why)
			case strings.Contains(name, "/"):
				c.noteLostMTP(fmt.Sprintf("to keep it, move %s beside config.json as mtp.safetensors", name))
			case !c.holdsOnlyMTP(name):
				c.noteLostMTP(name + " is not a complete safetensors file whose tensors are all named mtp.*")
			default:
				return c.takeSafetensors(take, name)
			}
		}
	}
	return nil
}

// holdsOnlyMTP reports whether a file can be read and has nothing but tensors of an MTP head.
func (c *Checkpoint) holdsOnlyMTP(name string) bool {
	f, err := c.folder(name)
	if err != nil {
		return false
	}
	defer func() { _ = f.release() }() // opened for reading only
	tensors, err := parseSafetensors(f.data)
	return err == nil && !slices.ContainsFunc(tensors, func(t Tensor) bool { return !mtpTensor.MatchString(t.Name) })
}
