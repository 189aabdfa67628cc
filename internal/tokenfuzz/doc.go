// Package tokenfuzz has only tests. They generate tiny checkpoints that combine the features of
// tokenizers, and compare four tokenizations of text that contains each model's added tokens:
// paretopress's and transformers' of the checkpoint, transformers' of our exported checkpoint, and
// llama.cpp's of our GGUF file.
//
// A plain go test compares with the recorded answers of the other two programs. The command
//
//	make check-tokenizers
//
// asks them about thousands of checkpoints, through bench/peers/tokenize_by_peers.py. A checkpoint
// depends only on its seed, so FIRST=SEED SEEDS=1 KEEP=DIRECTORY repeats one and keeps its files.
package tokenfuzz
