#!/usr/bin/env python3
"""Writes the oracle for the families whose folders are converted to a list of GGUF tensors.

    python bench/peers/golden_converted.py --llama-cpp DIR > internal/modeltest/converted.json

For each of check_converter.CONVERTED it records a folder (config.json and the shapes of its
tensors), what llama.cpp's converter makes of it, and the log-probabilities of transformers in
float32. Weights follow from their names, so the tests make the same folder without Python.
"""

import argparse
import importlib
import json
import logging
import math
import re
import sys
import tempfile
import zlib
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest import mock

import check_converter
import numpy as np
import torch
import transformers
from safetensors.torch import load_file, save_file

TOKENS = [(7 * i * i + 3 * i + 5) % 256 for i in range(24)]  # more than a sliding window

# These also get folders in the layout of transformers 5, which the converter does not take.
STACKED = ["granitemoe", "mixtral", "qwen3_moe"]


def weights_of(name: str, shape: list[int]) -> Any:
    """Returns the numbers of modeltest.Converted: exact in bfloat16, and near 1 in a vector."""
    x = (np.arange(math.prod(shape), dtype=np.uint32) + zlib.crc32(name.encode())) * 0x9E3779B1
    x = (x ^ x >> 15) * 0x85EBCA6B
    byte = ((x ^ x >> 13) >> 24).astype(np.float32)
    values = (96 + byte // 4) / 128 if len(shape) == 1 else (byte - 128) / 512
    return torch.from_numpy(values.reshape(shape)).bfloat16()


def converted(folder: Path, pre: str, outtype: str = "bf16") -> dict[str, Any]:
    """Returns the architecture's keys, and of each tensor its type, shape and a weighted sum."""
    gguf = importlib.import_module("gguf")
    check_converter.convert(folder, folder / "out.gguf", pre, outtype)
    reader = gguf.GGUFReader(folder / "out.gguf")
    arch = reader.fields["general.architecture"].contents()
    keys = {name: key.contents() for name, key in reader.fields.items() if name.startswith(arch)}
    if f"{arch}.rope.scaling.finetuned" in keys:  # We write Granite 4.0 as a plain Granite.
        keys = {k: v for k, v in keys.items() if not re.fullmatch(check_converter.HYBRID_KEYS, k)}
    tensors = {}
    for tensor in reader.tensors:
        values = gguf.dequantize(tensor.data, tensor.tensor_type).flatten().astype(np.float64)
        total = float(values @ np.sin(np.arange(1, len(values) + 1)))
        shape = " ".join(map(str, tensor.shape[::-1]))
        tensors[tensor.name] = f"{tensor.tensor_type.name} [{shape}] {total:.7g}"
    return {"keys": keys, "file": tensors}


def load(folder: Path, case: check_converter.Case) -> Any:
    """Returns the model of transformers, in float32."""
    auto: Any = transformers.AutoModelForCausalLM
    if case.outer:
        auto = transformers.AutoModelForImageTextToText
    model, info = auto.from_pretrained(folder, dtype=torch.float32, output_loading_info=True)
    assert not info["missing_keys"], info
    return model


def log_probs(folder: Path, case: check_converter.Case) -> list[float]:
    """Returns the log-probability of each token after the first."""
    model = load(folder, case)
    with torch.no_grad():
        logits = model(input_ids=torch.tensor([TOKENS])).logits[0, :-1].double()
    return [round(float(row[t]), 5) for row, t in zip(logits.log_softmax(-1), TOKENS[1:])]


def gradients(folder: Path, case: check_converter.Case) -> dict[str, str]:
    """Returns the gradient of the mean NLL, by converting a model that has it as its weights."""
    model = load(folder, case)
    tokens = torch.tensor([TOKENS])
    model(input_ids=tokens, labels=tokens).loss.backward()
    for parameter in model.parameters():
        if parameter.grad is not None:  # the part for pictures has none
            parameter.data = parameter.grad
    (folder / "model.safetensors").unlink()
    with mock.patch.object(model.generation_config, "save_pretrained"):  # it knows no mirostat
        check_converter.save(model, folder)
    return converted(folder, case.pre, "f32")["file"]


def record(case: check_converter.Case, convert: bool) -> dict[str, Any]:
    with tempfile.TemporaryDirectory() as work:
        folder = Path(work)
        check_converter.write_folder(folder, case)
        path = folder / "model.safetensors"
        shapes = {name: list(tensor.shape) for name, tensor in load_file(path).items()}
        save_file({n: weights_of(n, shape) for n, shape in shapes.items()}, path, {"format": "pt"})
        config = json.loads((folder / "config.json").read_text())
        found = {"config": config, "shapes": shapes, "tokens": TOKENS}
        found["log_probs"] = log_probs(folder, case)
        if convert:
            found |= converted(folder, case.pre)
            found["gradients"] = gradients(folder, case)
        return found


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--llama-cpp", required=True, type=Path, help="llama.cpp's source")
    args = parser.parse_args()
    sys.path[:0] = [str(args.llama_cpp), str(args.llama_cpp / "gguf-py")]
    logging.disable(logging.WARNING)
    transformers.utils.logging.disable_progress_bar()
    cases = check_converter.CONVERTED
    found = {name: record(case, True) for name, case in cases.items()}
    for name in STACKED:
        found[name + "_stacked"] = record(replace(cases[name], stacked=True), False)
    text = json.dumps(found, separators=(",", ":"), sort_keys=True)
    print(re.sub(r'("(?:config|shapes|log_probs|keys|file|gradients)":)', r"\n\1", text))


if __name__ == "__main__":
    main()
