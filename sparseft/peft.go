package sparseft

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// PEFT is an adapter in the layout of Hugging Face PEFT: a folder with adapter_config.json and
// adapter_model.safetensors.
type PEFT struct {
	Config  []byte // content of adapter_config.json
	entries []entry
}

// WriteWeights writes adapter_model.safetensors.
func (p *PEFT) WriteWeights(w io.Writer) error {
	return writeEntries(w, map[string]string{"format": "pt"}, p.entries)
}

// PEFT returns the delta in PEFT's layout: type SHIRA, which PEFT loads from version 0.18 on, if
// the delta is sparse, and type LORA if it is of low rank. Dense deltas, sums of sparse and
// low-rank parts, and masked products have no such layout and return an error. base is the name or
// path of the model for Python.
func (d *Delta) PEFT(base string) (*PEFT, error) {
	sparse := 0
	for i := range d.Tensors {
		t := &d.Tensors[i]
		switch {
		case t.Mask != nil:
			return nil, fmt.Errorf("sparseft: PEFT has no layout for the masked product of %s; export the merged model", t.Name)
		case t.Rank == 0 && t.Indices != nil:
			sparse++
		}
	}
	switch {
	case sparse == len(d.Tensors):
		return d.peftSHiRA(base)
	case d.LowRank():
		return d.peftLoRA(base)
	}
	return nil, fmt.Errorf("sparseft: PEFT has no layout for a delta of method %s; export the merged model", d.Options.Method)
}

// LowRank reports whether the delta consists only of low-rank products without a mask, which can be
// stored beside the weights.
func (d *Delta) LowRank() bool {
	for i := range d.Tensors {
		if t := &d.Tensors[i]; t.Rank == 0 || t.Values != nil || t.Mask != nil {
			return false
		}
	}
	return len(d.Tensors) > 0
}

// module returns the name of a target without the suffix for its weight.
func module(name string) string { return strings.TrimSuffix(name, ".weight") }

// peftPrefix is what PEFT puts before the modules of the model it wraps.
const peftPrefix = "base_model.model."

// peftSHiRA returns a sparse delta as what PEFT calls a sparse high-rank adapter (SHiRA). It has
// r·(m+n) weights of each module of m x n, with the same r everywhere, so that smaller supports are
// filled up with weights that do not change.
func (d *Delta) peftSHiRA(base string) (*PEFT, error) {
	rank := 1
	for i := range d.Tensors {
		t := &d.Tensors[i]
		rank = max(rank, (len(t.Indices)+t.Rows+t.Cols-1)/(t.Rows+t.Cols))
	}
	p := &PEFT{}
	var modules []string
	for i := range d.Tensors {
		t := &d.Tensors[i]
		n := rank * (t.Rows + t.Cols)
		if n > t.Rows*t.Cols {
			return nil, fmt.Errorf("sparseft: PEFT has no layout for so many weights of %s (%d x %d); export the merged model", t.Name, t.Rows, t.Cols)
		}
		places, values := make([]int32, 2*n), make([]float32, n) // rows, then columns
		put := func(k int, at int32) { places[k], places[n+k] = at/int32(t.Cols), at%int32(t.Cols) }
		copy(values, t.Values)
		for k, at := range t.Indices {
			put(k, at)
		}
		next := 0 // of the support, which ascends
		for k, at := len(t.Indices), int32(0); k < n; at++ {
			if next < len(t.Indices) && t.Indices[next] == at {
				next++
				continue
			}
			put(k, at)
			k++
		}
		name := module(t.Name)
		modules = append(modules, name)
		key := peftPrefix + name + ".shira_"
		p.entries = append(p.entries, entry{key + "indices", []int{2, n}, places}, entry{key + "weight", []int{n}, values})
	}
	err := p.config(map[string]any{
		"peft_type": "SHIRA", "base_model_name_or_path": base, "task_type": "CAUSAL_LM", "inference_mode": true,
		"r": rank, "mask_type": "random", "random_seed": 0, "target_modules": modules, "fan_in_fan_out": false, "init_weights": true,
	})
	return p, err
}

// peftLoRA returns a low-rank delta as a LoRA adapter. Stacks of experts are parameters and not
// modules in transformers.
func (d *Delta) peftLoRA(base string) (*PEFT, error) {
	p := &PEFT{}
	var modules, parameters []string
	rank, scale := d.Tensors[0].Rank, d.Tensors[0].Scale
	ranks, alphas := map[string]int{}, map[string]float64{}
	for i := range d.Tensors {
		t := &d.Tensors[i]
		if t.Scale != scale {
			return nil, fmt.Errorf("sparseft: the factors of %s have rank %d and scale %v, others %d and %v", t.Name, t.Rank, t.Scale, rank, scale)
		}
		name := module(t.Name)
		if t.Rank != rank {
			ranks[name], alphas[name] = t.Rank, scale*float64(t.Rank)
		}
		if t.Experts > 1 {
			parameters = append(parameters, name)
			name = expertsWrapper(name)
		} else {
			modules = append(modules, name)
		}
		p.addFactors(peftPrefix+name, t)
	}
	config := map[string]any{
		"peft_type": "LORA", "base_model_name_or_path": base, "task_type": "CAUSAL_LM", "inference_mode": true,
		"r": rank, "lora_alpha": scale * float64(rank), "lora_dropout": 0.0, "target_modules": modules,
		"bias": "none", "fan_in_fan_out": false, "init_lora_weights": true,
	}
	if len(ranks) > 0 {
		config["rank_pattern"], config["alpha_pattern"] = ranks, alphas
	}
	if parameters != nil {
		config["target_parameters"] = parameters
	}
	return p, p.config(config)
}

// expertsWrapper returns the module in which PEFT keeps the factors of a stack of experts. PEFT wraps
// the experts' module once for gate_up_proj, and then wraps that wrapper for down_proj.
func expertsWrapper(parameter string) string {
	if experts, inner := strings.CutSuffix(parameter, ".gate_up_proj"); inner {
		return experts + ".base_layer"
	}
	return strings.TrimSuffix(parameter, ".down_proj")
}

// addFactors adds A as [experts, rank, cols] and B as [rows, rank, experts], each stored as a matrix.
func (p *PEFT) addFactors(key string, t *TensorDelta) {
	experts := max(1, t.Experts)
	b, each := make([]float32, len(t.B)), len(t.B)/experts
	for i, x := range t.B {
		b[i%each*experts+i/each] = x
	}
	p.entries = append(p.entries,
		entry{key + ".lora_A.weight", []int{experts * t.Rank, t.Cols}, t.A},
		entry{key + ".lora_B.weight", []int{t.Rows / experts, t.Rank * experts}, b})
}

// config encodes the configuration, its keys in alphabetical order as PEFT writes them.
func (p *PEFT) config(v map[string]any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	p.Config = append(b, '\n')
	return err
}
