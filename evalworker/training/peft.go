package training

import (
	"errors"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/sparseft"
)

// Files of a Hugging Face PEFT adapter.
const (
	PEFTConfigFile  = "adapter_config.json"
	PEFTWeightsFile = "adapter_model.safetensors"
)

// WritePEFT writes the two files of an adapter into a folder.
func WritePEFT(dir string, p *sparseft.PEFT) error {
	if err := durable.WriteFrom(filepath.Join(dir, PEFTWeightsFile), p.WriteWeights); err != nil {
		return err
	}
	return durable.Write(filepath.Join(dir, PEFTConfigFile), p.Config)
}

// CheckQuantizedPEFT returns an error if a LoRA adapter cannot accompany a quantized Hugging Face
// checkpoint of the model.
func CheckQuantizedPEFT(c model.Config) error {
	if c.Experts.Count > 0 {
		return errors.New("PEFT cannot apply a LoRA adapter to the experts of a quantized MoE checkpoint")
	}
	return nil
}
