#!/usr/bin/env python3
"""Tokenizes texts with transformers and llama.cpp, for the tests of internal/tokenfuzz.

    python tokenize_by_peers.py DIRECTORY_WITH_LIBLLAMA

Each line of the standard input is a question in JSON, and gets one line of JSON as its answer. The
types `question` and `answer` of those tests describe them. A question names one of these loaders:

    auto     AutoTokenizer.
    plain    The class without rules of its own, for a checkpoint that names the wrong class.
    qwen3_5  The class that AutoTokenizer chooses for a Qwen3.5 model with a vision encoder.
    tekken   AutoTokenizer with the correction of Mistral's pattern, which transformers applies only
             to large vocabularies.
"""

import ctypes
import json
import pathlib
import re
import sys
import unicodedata
from collections.abc import Callable
from typing import Any

import transformers
from transformers import AutoTokenizer, PreTrainedTokenizerFast, Qwen3_5Tokenizer

Reading = dict[str, Any]


def read_checkpoint(directory: str, loader: str, texts: list[str]) -> Reading:
    """Returns what transformers makes of a checkpoint's tokenizer."""
    if loader == "plain":
        tokenizer = PreTrainedTokenizerFast.from_pretrained(directory)
    elif loader == "qwen3_5":
        tokenizer = Qwen3_5Tokenizer.from_pretrained(directory)
    else:
        tokenizer = AutoTokenizer.from_pretrained(directory, mistral_format=False)
    if loader == "tekken":
        tokenizer._patch_mistral_regex(tokenizer.backend_tokenizer, without_version(directory), is_local=True, fix_mistral_regex=True)
    template = tokenizer.chat_template or ""
    return {
        "ids": [tokenizer.encode(text, add_special_tokens=False) for text in texts],
        "whole": tokenizer.encode(texts[0]),
        "eos": -1 if tokenizer.eos_token_id is None else tokenizer.eos_token_id,
        "template": template["default"] if isinstance(template, dict) else template,
    }


def without_version(directory: str) -> str:
    """Returns a directory whose config.json looks as old as those that need Mistral's correction."""
    old = pathlib.Path(directory) / "old"
    old.mkdir()
    (old / "config.json").write_text('{"model_type": "mistral"}')
    return str(old)


class Parameters(ctypes.Structure):
    """Room for llama_model_params, whose members change between versions and are not needed here."""

    _fields_ = (("opaque", ctypes.c_uint64 * 64),)


class Llama:
    """The tokenizer functions of llama.cpp's library."""

    def __init__(self, directory: pathlib.Path) -> None:
        for name in ("libggml-base*.so", "libggml.*so", "libllama.*so"):
            self.library = ctypes.CDLL(str(min(directory.glob(name))), ctypes.RTLD_GLOBAL)
        pointer, text, number, flag = ctypes.c_void_p, ctypes.c_char_p, ctypes.c_int32, ctypes.c_bool
        self.errors: list[bytes] = []
        log = ctypes.CFUNCTYPE(None, number, text, pointer)
        self.log = log(lambda level, line, _: self.errors.append(line) if level == 4 else None)
        self.function("llama_log_set", None, log, pointer)(self.log, None)
        self.function("ggml_backend_load_all_from_path", None, text)(bytes(directory))
        self.defaults = self.function("llama_model_default_params", Parameters)
        self.load = self.function("llama_model_load_from_file", pointer, text, Parameters)
        self.free = self.function("llama_model_free", None, pointer)
        self.vocabulary = self.function("llama_model_get_vocab", pointer, pointer)
        self.eos = self.function("llama_vocab_eos", number, pointer)
        self.template = self.function("llama_model_chat_template", text, pointer, text)
        self.tokenize = self.function("llama_tokenize", number, pointer, text, number, pointer, number, flag, flag)

    def function(self, name: str, result: Any, *arguments: Any) -> Any:
        """Returns a function of the library with its types."""
        return ctypes.CFUNCTYPE(result, *arguments)((name, self.library))

    def read(self, path: str, texts: list[str]) -> Reading:
        """Returns what llama.cpp makes of a GGUF file's tokenizer."""
        self.errors.clear()
        model = self.load(path.encode(), self.defaults())
        if not model:
            raise ValueError(b"".join(self.errors).decode(errors="replace"))
        vocabulary = self.vocabulary(model)

        def encode(text: str, with_ends: bool) -> list[int]:
            data = text.encode()
            ids = (ctypes.c_int32 * (4 * len(data) + 8))()
            return ids[: self.tokenize(vocabulary, data, len(data), ids, len(ids), with_ends, True)]

        reading = {
            "ids": [encode(text, False) for text in texts],
            "whole": encode(texts[0], True),
            "eos": self.eos(vocabulary),
            "template": (self.template(model, None) or b"").decode(),
        }
        self.free(model)
        return reading


def normalize_between(text: str, tokens: list[str]) -> str:
    """Brings the text between the given tokens to normalization form C."""
    parts = re.split(f"({'|'.join(map(re.escape, tokens))})", text)
    return "".join(part if part in tokens else unicodedata.normalize("NFC", part) for part in parts)


def attempt(read: Callable[..., Reading], *arguments: Any) -> Reading:
    """Returns a reading, or the error that prevented it."""
    try:
        return read(*arguments)
    except Exception as error:  # The libraries raise errors of many types.
        return {"error": f"{type(error).__name__}: {error}"}


def main() -> None:
    transformers.logging.set_verbosity_error()
    llama = Llama(pathlib.Path(sys.argv[1]))
    for line in sys.stdin:
        question = json.loads(line)
        loader, texts = question["loader"], question["texts"]
        answer = {"checkpoint": attempt(read_checkpoint, question["checkpoint"], loader, texts)}
        if "export" in question:
            export_loader = "plain" if loader == "plain" else "auto"  # The export corrects the other faults.
            answer["export"] = attempt(read_checkpoint, question["export"], export_loader, texts)
            if "normalize" in question:
                texts = [normalize_between(text, question["normalize"]) for text in texts]
            answer["gguf"] = attempt(llama.read, question["gguf"], texts)
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    main()
