// Package sparseft implements sparse and other parameter-efficient fine-tuning. It can train a few
// weights of each tensor (SpIEL, or a fixed selection), low-rank factors (LoRA), both (DSEE), all
// weights, or the scales of quantized weights. A compressed model stays compressed: pruned weights
// can be kept at zero, and [Delta.Bytes] returns the size of the added parameters. Package engine
// computes the gradients.
//
//	t, err := sparseft.New(targets, options)
//	for !t.Done() {
//		… run microbatch step·G+microbatch forward and backward; for every target:
//		err = t.Add(tensor, gradient)
//		err = t.EndMicrobatch(loss, tokens)
//		if t.Due() {
//			patches, err := t.Step()
//			t.Apply(patches, copies)
//		}
//	}
//	err = t.Delta().Write(file)
//
// The caller must
//
//  1. compute the gradients with a copy of the weights that has all patches;
//  2. add one gradient for every target in each microbatch, before EndMicrobatch;
//  3. use the same data for microbatch n whenever it is computed again.
package sparseft
