#!/usr/bin/env python3
"""Compares the engine with mlx-lm and mlx-vlm on MLX models, in both directions.

    python bench/peers/check_mlx.py --paretopress bin/paretopress [CASE...]
    python bench/peers/check_mlx.py --paretopress bin/paretopress --folder FOLDER --text FILE

For a tiny random model of each case of check_converter.py, paretopress writes a folder at each
width of bits, and mlx_lm.convert writes its presets. Both programs score all of them, and the
sizes that paretopress gives for the presets must be those of mlx-lm's files. With --folder they
score one window of that folder instead, and mlx-lm answers a question with it.
mlx-vlm, which LM Studio calls, must also give the engine's NLL for all that paretopress writes.
`make check-mlx` installs both and runs this.
"""

import argparse
import contextlib
import dataclasses
import importlib
import io
import json
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import mlx.core as mx
import mlx_lm
from mlx import nn
from mlx_vlm.utils import load_model as load_in_mlx_vlm

BITS = [2, 3, 4, 5, 6, 8]
GROUPS = [32, 64, 128]
PRESETS: dict[str, dict[str, Any]] = {
    "4bit": {"q_bits": 4},
    "mixed_3_4": {"quant_predicate": "mixed_3_4"},
}
WIDER = {"hidden_size": 128, "intermediate_size": 256}  # so that every group divides some rows
# The NLL may differ by so many nats a token when mlx-lm computes in float32, and in 16 bits.
EXACT, NOISE = 2e-4, 0.05


@dataclasses.dataclass(frozen=True)
class Scorer:
    """Scores the first window of a text in both programs."""

    binary: str
    text: Path
    window: int

    def call(self, *words: object) -> Any:
        command = [self.binary, *map(str, words), "--json"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"{' '.join(command)}: {done.stderr}")
        return json.loads(done.stdout)

    def agree(self, label: str, folder: Path, vlm: bool = True) -> bool:
        """Prints the engine's NLL and how far those of mlx-lm and mlx-vlm are from it."""
        window = ["--text", self.text, "--seq-len", self.window, "--max-seqs", 1]
        ours = self.call("eval", folder, *window, "--numerics", "exact")["nll"]
        tokens = self.call("model", "tokens", folder, "--text", self.text)["ids"]
        model, tokenizer = mlx_lm.load(str(folder))[:2]
        settings = json.loads((folder / "tokenizer_config.json").read_text())
        if settings.get("add_bos_token") or tokenizer.encode(""):  # as eval begins its windows
            tokens.insert(0, tokenizer.bos_token_id)
        ids = mx.array([tokens[: self.window]])
        models = {"mlx-lm": model}
        if vlm:
            models["mlx-vlm"] = load_in_mlx_vlm(folder).language_model
        ok, line = True, f"{label:24} NLL {ours:.5f}"
        for loader, loaded in models.items():
            noise = nll(loaded, ids) - ours
            loaded.set_dtype(mx.float32)
            exact = nll(loaded, ids) - ours
            ok &= abs(exact) <= EXACT and abs(noise) <= NOISE
            line += f"; {loader} {exact:+.1e}, in 16 bits {noise:+.1e}"
        print(line if ok else f"{line}  DIFFERS")
        return ok


def nll(model: Any, ids: mx.array) -> float:
    """Returns the mean NLL of the tokens after the first, in nats."""
    output = model(ids[:, :-1])
    logits = getattr(output, "logits", output).astype(mx.float32)  # mlx-vlm wraps them
    return float(nn.losses.cross_entropy(logits, ids[:, 1:]).mean())


def config(matrices: list[dict[str, Any]], bits: int, dtype: str) -> str:
    """Returns a file of levels that gives the matrices each size of group in turn."""
    lines = []
    for i, m in enumerate(matrices):
        widest = 32 if "ssm_out" in m["unit"] else m["cols"]  # groups stay within its heads
        groups = [g for g in GROUPS if widest % g == 0]
        lines.append(f"{m['unit']}: rtn-{bits}b-g{groups[i % len(groups)]}-{dtype}\n")
    return "".join(lines)


def check_case(scorer: Scorer, name: str, source: Path) -> bool:
    """Checks the folders that both programs make of a model."""
    ok = True
    matrices = scorer.call("model", "info", source)["matrices"]
    for bits in BITS:
        levels, out = source.with_name("levels"), source.with_name(f"ours-{bits}")
        levels.write_text(config(matrices, bits, "bf16"))
        window = ["--text", scorer.text, "--seq-len", scorer.window, "--max-seqs", 1]
        scorer.call("export", source, "--config", levels, "--format", "mlx", "--out", out, *window)
        ok &= scorer.agree(f"{name}, {bits} bits", out)
    # mlx-lm ignores members of transformers 5 in many families, so it gets ours in 16 bits.
    whole = source.with_name("whole")
    scorer.call("export", source, "--format", "mlx", "--out", whole, *window)
    for preset, options in PRESETS.items():
        if preset != "4bit" and name == "gpt2":  # it has no down_proj, which they look for
            continue
        out = source.with_name(preset)
        with contextlib.redirect_stdout(io.StringIO()):
            mlx_lm.convert(str(whole), str(out), quantize=True, q_group_size=64, **options)
        shutil.copy(whole / "tokenizer_config.json", out)  # convert loses add_bos_token
        ok &= scorer.agree(f"{name}, its {preset}", out, vlm=False)
        command = [scorer.binary, "run", str(source), "--size", preset, "--text", "none"]
        said = subprocess.run(command, capture_output=True, text=True, check=False).stderr
        size = re.search(r"size +([\d.]+)(kB|MB)", said)
        theirs = (out / "model.safetensors").stat().st_size
        if not size or abs(float(size[1]) * {"kB": 1e3, "MB": 1e6}[size[2]] / theirs - 1) > 0.01:
            print(f"{name}: its {preset} has {theirs} bytes, but paretopress says: {said}")
            ok = False
    return ok


def answers(folder: Path) -> bool:
    """Reports whether mlx-lm answers a question with a folder, and stops."""
    model, tokenizer = mlx_lm.load(str(folder))[:2]
    question = [{"role": "user", "content": "What is the capital of France?"}]
    prompt = tokenizer.apply_chat_template(question, add_generation_prompt=True)
    parts = list(mlx_lm.stream_generate(model, tokenizer, prompt, max_tokens=200))
    print(f"{''.join(p.text for p in parts)!r}, ended by {parts[-1].finish_reason}")
    return bool(parts[-1].finish_reason == "stop")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--paretopress", required=True)
    parser.add_argument("--folder", type=Path)
    parser.add_argument("--text", type=Path, default=Path(__file__))
    parser.add_argument("--seq-len", type=int, default=80)
    parser.add_argument("cases", nargs="*")
    args = parser.parse_args()
    scorer = Scorer(args.paretopress, args.text, args.seq_len)
    if args.folder:
        return int(not (scorer.agree(args.folder.name, args.folder) & answers(args.folder)))
    tiny = importlib.import_module("check_converter")  # needs PyTorch
    tiny.SIZES.update(WIDER)
    ok = True
    for name in args.cases or tiny.CASES:
        case = tiny.CASES[name]
        settings = dict(case.config)
        if "moe_intermediate_size" in settings:  # on a CPU, MLX has no experts in 16 bits
            settings["moe_intermediate_size"] = 64
        if name == "mistral":  # mlx-lm ignores its window, as the export says
            settings["sliding_window"] = args.seq_len
        if name == "qwen3":  # which paretopress refuses, since mlx-lm would ignore it
            del settings["rope_parameters"]["attention_factor"]
        with tempfile.TemporaryDirectory() as tmp:
            source = Path(tmp) / "source"
            tiny.write_folder(source, dataclasses.replace(case, config=settings))
            ok &= check_case(scorer, name, source)
    return int(not ok)


if __name__ == "__main__":
    sys.exit(main())
