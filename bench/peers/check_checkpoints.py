#!/usr/bin/env python3
"""Loads the Hugging Face checkpoints that paretopress exports in transformers.

    python bench/peers/check_checkpoints.py --paretopress bin/paretopress [CASE...]

A tiny random model of each case of check_converter.py is exported as it is, from its GGUF file,
with dropped sub-blocks, narrowed and quantized. transformers must load each export without missing
or unexpected tensors, and give our NLL with its own tokenizer. `make check-checkpoints` runs this.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import torch
import transformers
from check_converter import CASES, write_folder

TOLERANCE = 1e-5
SEQ_LEN = 64
TEXT = "The quick brown fox jumps over the lazy dog, and 12 more foxes follow it home. " * 8


def run(*command: str | Path) -> bytes:
    return subprocess.run([*command, "--json"], stdout=subprocess.PIPE, check=True).stdout


def variants(program: str, source: Path, text: Path, work: Path) -> Iterator[tuple[str, Path, str]]:
    """Yields the name, the model and the configuration of each export."""
    yield "plain", source, ""
    run(program, "export", source, "--out", work / "model.gguf", "--seq-len", "16")
    yield "gguf", work / "model.gguf", ""

    info = json.loads(run(program, "model", "info", source))
    matrices = [m for m in info["matrices"] if re.search(r"\.\d+\.", m["unit"])]
    mtp = tuple(m["unit"].split("nextn")[0] for m in matrices if "nextn" in m["unit"])
    matrices = [m for m in matrices if not m["unit"].startswith(mtp)]
    attention, mlp = "blk.{}.attn", "blk.{}.ffn"
    if matrices[0]["unit"].startswith("model."):
        attention, mlp = "model.layers.{}.self_attn", "model.layers.{}.mlp"
    dropped = [attention.format(0), mlp.format(0), mlp.format(1)]
    yield "dropped", source, "".join(f"{unit}: drop\n" for unit in dropped)

    downs = [m for m in matrices if re.search(r"(down_proj|ffn_down)(\.weight)?$", m["unit"])]
    if downs:
        run(
            program,
            "model",
            "sort",
            source,
            "--text",
            text,
            "--seq-len",
            str(SEQ_LEN),
            "--out",
            work / "sorted",
        )
        halves = [f"{mlp.format(b)}: width-{m['cols'] // 2}\n" for b, m in enumerate(downs)]
        if info["architecture"] == "qwen3vl":  # The sorted model is a Qwen3.
            halves = [line.replace("blk", "model.layers").replace("ffn", "mlp") for line in halves]
        yield "narrowed", work / "sorted", "".join(halves)

    if info["architecture"] != "gpt2" and not info.get("experts"):  # Those need vLLM.
        units = [m["unit"] for m in matrices]
        levels = ["rtn-4b-g32-sym", "int8", "fp8", "dense"]
        yield "quantized", source, "".join(f"{u}: {levels[i % 4]}\n" for i, u in enumerate(units))


def compare(checkpoint: Path, ours: float) -> str:
    """Returns what is wrong with a checkpoint whose NLL should be ours, or an empty string."""
    name = json.loads((checkpoint / "config.json").read_text())["architectures"][0]
    model, report = getattr(transformers, name).from_pretrained(
        checkpoint, dtype=torch.float32, output_loading_info=True
    )
    if any(report.values()):
        return str(report)
    tokenizer = transformers.AutoTokenizer.from_pretrained(checkpoint)
    ids = tokenizer.encode(TEXT, add_special_tokens=False)
    settings = json.loads((checkpoint / "tokenizer_config.json").read_text())
    if settings.get("add_bos_token") or tokenizer.encode(""):
        ids.insert(0, tokenizer.bos_token_id)
    ids = ids[:SEQ_LEN]
    with torch.no_grad():
        logits = model(torch.tensor([ids]), use_cache=False).logits[0]
    theirs = torch.nn.functional.cross_entropy(logits[:-1], torch.tensor(ids[1:])).item()
    if not abs(theirs - ours) <= TOLERANCE * ours:
        return f"transformers has NLL {theirs:.6f}"
    return ""


def check(program: str, source: Path, work: Path) -> int:
    """Exports a model in each way, and returns the number of failures."""
    text, config = work / "text.txt", work / "levels.txt"
    text.write_text(TEXT)
    failures = 0
    for name, model, levels in variants(program, source, text, work):
        config.write_text(levels)
        options = ["--text", str(text), "--seq-len", str(SEQ_LEN), "--max-seqs", "1"]
        options += ["--config", str(config)] if levels else []
        result = run(program, "export", model, "--format", "hf", "--out", work / name, *options)
        nll = json.loads(result)["nll_check"]["exported"]
        wrong = compare(work / name, nll)
        print(
            f"{'FAIL' if wrong else 'ok  '} {source.name}, {name}: NLL {nll:.6f} {wrong}",
            flush=True,
        )
        failures += bool(wrong)
    return failures


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--paretopress", required=True, help="the program")
    parser.add_argument("cases", nargs="*", help=f"some of {', '.join(CASES)}; default: all")
    args = parser.parse_args()
    transformers.logging.disable_progress_bar()
    failures = 0
    for name in args.cases or CASES:
        with tempfile.TemporaryDirectory() as work:
            write_folder(Path(work, name), CASES[name])
            failures += check(args.paretopress, Path(work, name), Path(work))
    return min(failures, 1)


if __name__ == "__main__":
    sys.exit(main())
