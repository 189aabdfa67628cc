#!/usr/bin/env python3
"""Compares the CPU time per weight of the IQ1 to IQ3 types with that of llama.cpp's quantizer.

    go test -c -o quant.test ../../quant
    python time_codebooks.py --model CHECKPOINT --ggml libggml-base.so --matrix layers.1.mlp.gate_proj ./quant.test

Both sides quantize the same rows of one matrix, on one thread and in alternating rounds, and the table has the best
round. llama.cpp gets an importance matrix. paretopress builds the level of a default run, with error feedback and
coordinate descent. The statistics come from 512 tokens, which is enough to measure time, but not error.

Build ggml for this CPU, with -O3 -march=native. To compare versions of paretopress, name several test binaries.
"""

import argparse
import contextlib
import ctypes
import os
import pathlib
import subprocess
import tempfile
import time
from collections.abc import Iterator

import gguf
import gobench
import numpy as np
import torch
import transformers

TYPES = ["iq1_s", "iq1_m", "iq2_xxs", "iq2_xs", "iq2_s", "iq3_xxs", "iq3_s"]


def weights_and_inputs(checkpoint: str, matrix: str, rows: int) -> tuple[np.ndarray, np.ndarray]:
    """Returns evenly spaced rows of a matrix, and its inputs on some text, with one row for each token."""
    root = subprocess.check_output(["go", "env", "GOROOT"], text=True).strip()
    text = pathlib.Path(root, "src/testdata/Isaac.Newton-Opticks.txt").read_text(encoding="utf-8")[20000:26000]
    tokens = transformers.AutoTokenizer.from_pretrained(checkpoint)(text, return_tensors="pt").input_ids[:, :512]
    model = transformers.AutoModel.from_pretrained(checkpoint)
    del model.layers[int(matrix.split(".")[1]) + 1 :]
    module = model.float().get_submodule(matrix)
    inputs: list[torch.Tensor] = []
    module.register_forward_pre_hook(lambda _, arguments: inputs.append(arguments[0][0]))
    with torch.no_grad():
        model(tokens, use_cache=False)
    weights = module.weight.detach().numpy()
    return weights[:: max(1, len(weights) // rows)][:rows].copy(), inputs[0].numpy()


def time_ggml(library: ctypes.CDLL, name: str, weights: np.ndarray, importance: np.ndarray) -> float:
    """Returns the CPU seconds of ggml_quantize_chunk."""
    quantize = library.ggml_quantize_chunk
    quantize.argtypes = [ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p, *[ctypes.c_int64] * 3, ctypes.c_void_p]
    kind, blocks = int(gguf.GGMLQuantizationType[name.upper()]), np.zeros(weights.size, np.uint8)
    began = time.process_time()
    quantize(kind, weights.ctypes.data, blocks.ctypes.data, 0, *weights.shape, importance.ctypes.data)
    return time.process_time() - began


@contextlib.contextmanager
def started(binary: str, directory: str) -> Iterator[subprocess.Popen[str]]:
    """Runs TestPeerTimes of a test binary until the context ends."""
    command = [os.path.abspath(binary), "-test.run", "^TestPeerTimes$"]
    env = dict(os.environ, GOMAXPROCS="1", PARETOPRESS_TIMES_DIR=directory)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=env) as test:
        assert test.stdout
        print(f"{binary} factors the Gram matrix, once for all levels, in {float(test.stdout.readline()):.2f} s.")
        yield test


def time_level(test: subprocess.Popen[str], level: str) -> tuple[float, str]:
    """Returns the CPU seconds that a test binary needs for a level, and the digest of the result."""
    assert test.stdin and test.stdout
    print(level, file=test.stdin, flush=True)
    seconds, digest = test.stdout.readline().split()
    return float(seconds), digest


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", nargs="+", help="compiled tests of package quant")
    parser.add_argument("--model", required=True, help="directory of a Hugging Face checkpoint")
    parser.add_argument("--ggml", required=True, help="path of libggml-base")
    parser.add_argument("--matrix", required=True, help="name of a module, such as layers.1.mlp.gate_proj")
    parser.add_argument("--rows", type=int, default=256, help="number of rows to quantize")
    parser.add_argument("--rounds", type=int, default=3, help="number of measurements of each type")
    args = parser.parse_args()
    torch.set_num_threads(1)
    weights, inputs = weights_and_inputs(args.model, args.matrix, args.rows)
    importance, library = (inputs * inputs).mean(axis=0), ctypes.CDLL(os.path.abspath(args.ggml))
    table = []
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        weights.tofile(os.path.join(directory, "weights.f32"))
        inputs.tofile(os.path.join(directory, "inputs.f32"))
        tests = [stack.enter_context(started(binary, directory)) for binary in args.binaries]
        for name in TYPES:
            # Both sides build their tables for a type at its first use, which must not count.
            time_ggml(library, name, weights[:1], importance)
            rounds: list[list[float]] = []
            digests: set[str] = set()
            for _ in range(args.rounds):
                ours = [time_level(test, "cd-" + name) for test in tests]
                rounds.append([time_ggml(library, name, weights, importance), *(seconds for seconds, _ in ours)])
                digests.update(digest for _, digest in ours)
            best = np.min(rounds, axis=0) / weights.size * 1e9
            cells = [f"{ns:.0f} ns ({best[0] / ns:.2f} times as fast)" for ns in best[1:]]
            table.append([name, f"{best[0]:.0f} ns", *cells, "yes" if len(digests) == 1 else "no"])
    gobench.markdown(["type", "llama.cpp", *args.binaries, "same bytes"], table)


if __name__ == "__main__":
    main()
