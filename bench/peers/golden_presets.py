#!/usr/bin/env python3
"""Records what `llama-quantize --dry-run` makes of each model with each preset.

    python3 bench/peers/golden_presets.py --quantize llama-quantize --models DIR --out FILE

DIR has the sparse GGUF files and the list of presets that TestWritePresetModels of package export
writes. `make golden-presets` runs both steps. Only Python's standard library is needed.
"""

import argparse
import re
import struct
import subprocess
import sys
import zlib
from pathlib import Path

QUANTIZED = re.compile(r"^\[ *\d+/ *\d+\] +(\S+) .* -> .* MiB \((\w+)\)$", re.MULTILINE)
TOTAL = re.compile(r"quant size *= *([\d.]+) MiB")
BUILD = re.compile(r"build *= *\d+ \((\w+)\)")
HEADER = """\
# Written by bench/peers/golden_presets.py with llama-quantize at commit {build}.
# A row has a model and a cell for each preset. A cell has the MiB of all tensors, and the low 16
# bits of the CRC-32 of the sorted lines "name type" of the tensors that are quantized.
"""


def write_importance(path: Path) -> None:
    """Writes an importance matrix in the legacy format. The rules ask only whether there is one."""
    name = b"unused"
    path.write_bytes(struct.pack(f"<ii{len(name)}siif", 1, len(name), name, 1, 1, 1.0))


def dry_run(quantize: str, importance: Path, model: Path, preset: str) -> str:
    """Returns what llama-quantize prints."""
    command = [quantize, "--dry-run", "--imatrix", str(importance), str(model), preset]
    done = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)
    if done.returncode != 0:
        sys.exit(f"{model.stem} {preset}: {done.stderr[-1000:]}")
    return done.stderr


def cell(log: str) -> str:
    """Returns the size and the checksum of the types in the log of a dry run."""
    lines = sorted(f"{name} {kind.lower()}\n" for name, kind in QUANTIZED.findall(log))
    return f"{TOTAL.findall(log)[0]}:{zlib.crc32(''.join(lines).encode()) & 0xFFFF:04x}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quantize", default="llama-quantize")
    parser.add_argument("--models", type=Path, required=True)
    parser.add_argument("--out", type=Path, required=True)
    args = parser.parse_args()
    importance = args.models / "imatrix.dat"
    write_importance(importance)
    presets = (args.models / "presets.txt").read_text().split()
    rows = [["model", *presets]]
    for model in sorted(args.models.glob("*.gguf")):
        logs = [dry_run(args.quantize, importance, model, preset) for preset in presets]
        rows.append([model.stem, *map(cell, logs)])
    table = "".join(" ".join(row) + "\n" for row in rows)
    args.out.write_text(HEADER.format(build=BUILD.findall(logs[0])[0]) + table)


if __name__ == "__main__":
    main()
