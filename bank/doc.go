// Package bank is the on-disk cache of compressed weights. It stores each unit of a model (a part
// that is compressed on its own, such as a matrix) at several levels (ways to compress it, such as
// quantization types). Each level is written once, and every process that evaluates it maps it
// read-only. Packages prune and quant build the levels.
//
//	b, err := bank.Create(dir, bank.Header{Model: digest, Calibration: digest, Operators: …})
//	if !b.Has(unit, "gptq-3b-g64") {
//		err = b.Put(unit, []bank.Entry{{Level: "gptq-3b-g64", Weights: packed, Aliases: []int{3}}})
//	}
//	w, err := b.Weights(unit, "gptq-3b-g64")       // valid until b.Close
//
// # On disk
//
//	manifest.json                  header of the bank; written when it is created
//	units/<unit>.safetensors       a shard: all levels of a unit, tensors named <level>/<part>
//	states/<block>-<window>        hidden states on their way between workers; see [States]
//	.lock                          held while a shard is replaced
//
// A level is identified by the bank's header (model, calibration, versions of the operators), its
// unit and its name, and is never built or written twice. There is no index besides the shards, so
// processes that build different units share only the lock. A shard carries a digest of its own
// header and, in the header, one of each level. The first is checked when the shard is opened, the
// others when a level is first used.
//
// # Imports
//
// Levels that were made by other tools are kept in separate banks; see [ImportHeader]. A bank whose
// header names such imports also returns their levels, but does not list or verify them.
//
// # Crashes and damage
//
// Files are written under temporary names, synced and renamed. So the bank is valid at any time,
// and leftovers of a crash are removed when the bank is next opened. A damaged level counts as
// absent for [Bank.Has]; [Bank.Weights] and [Bank.Verify] return [ErrCorrupt], and [Bank.Put]
// replaces it.
//
// # Requirements on the caller
//
// Weights refer to the mapped file and must not be used after [Bank.Close]. A file of a bank may be
// deleted or renamed, but must not be changed in place while it is mapped. Names of units and
// levels consist of letters, digits and the characters . _ - + : (the last two in levels only), and
// do not start with a dot.
package bank
