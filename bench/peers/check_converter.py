#!/usr/bin/env python3
"""Compares the GGUF files of paretopress with those of llama.cpp's converter.

    python bench/peers/check_converter.py --paretopress bin/paretopress --llama-cpp DIR [CASE...]

Both programs convert a tiny random folder of each of CASES. Every key, with its type and value,
and every tensor, with its shape, type and values, must be equal or have a row in REASONS. A row
that explains nothing fails too. `make check-converter` fetches llama.cpp's source and runs this.

To add a family, add its row to CASES.
"""

import argparse
import copy
import importlib
import json
import logging
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from unittest import mock

import numpy as np
import torch
import transformers
from safetensors.torch import load_file, save_file

TOKENIZERS = Path(__file__).resolve().parents[2] / "model" / "tokenizer" / "testdata"
SIZES = {
    "vocab_size": 832,  # more than any of the tokenizers has, so that rows are padded
    "hidden_size": 64,
    "intermediate_size": 96,
    "num_hidden_layers": 2,
    "num_attention_heads": 4,
    "num_key_value_heads": 2,
    "max_position_embeddings": 512,
}
SAMPLING = {
    "do_sample": True,
    "sequence": "top_k;top_p;temperature",
    "temperature": 0.6,
    "top_k": 20,
    "top_p": 0.95,
    "min_p": 0.05,
    "xtc_probability": 0.5,
    "xtc_threshold": 0.1,
    "repetition_penalty": 1.05,
    "penalty_last_n": 32,
    "mirostat": 2,
    "mirostat_tau": 4,
    "mirostat_eta": 0.2,
}
TEMPLATE = "{% for m in messages %}<|im_start|>{{ m.content }}<|im_end|>{% endfor %}"
CARD = """---
license: other
license_name: tiny-license
license_link: https://example.org/license
base_model: owner/Tiny-Base
datasets: [owner/tiny-text]
language: [en, de]
tags: [chat]
pipeline_tag: text-generation
---
"""


@dataclass(frozen=True)
class Case:
    """A folder to convert."""

    model_type: str
    tokenizer: str  # a file of TOKENIZERS, without .json; "spm" comes with its tokenizer.model
    pre: str  # the converter's name for the pre-tokenizer of the family's real models
    config: dict[str, Any] = field(default_factory=dict)  # beside SIZES
    generation: dict[str, Any] = field(default_factory=dict)  # beside SAMPLING
    tokenizer_config: dict[str, Any] = field(default_factory=dict)
    template_files: bool = False  # chat templates are files, not members of tokenizer_config.json
    outer: dict[str, Any] | None = None  # of a model for pictures that holds the text model
    head: bool = False  # for multi-token prediction
    stacked: bool = False  # experts are stored as transformers 5 holds them
    fp8: bool = False  # matrices of blocks are FP8, with a scale for each FP8_BLOCK


def rope(kind: str, **parameters: Any) -> dict[str, Any]:
    return {"rope_parameters": {"rope_type": kind, "rope_theta": 500000.0, **parameters}}


ORIGINAL = {"original_max_position_embeddings": 128}
GEMMA = {"head_dim": 16, "query_pre_attn_scalar": 16, "sliding_window": 32, "num_hidden_layers": 6}
GEMMA_ROPE = {
    "full_attention": {"rope_type": "linear", "factor": 8.0, "rope_theta": 1e6},
    "sliding_attention": {"rope_type": "default", "rope_theta": 1e4},
}
FP8_BLOCK = [32, 48]  # which leaves smaller blocks at the edges
GRANITE = {
    "embedding_multiplier": 12.0,
    "logits_scaling": 6.0,
    "residual_multiplier": 0.22,
    "attention_multiplier": 0.015625,
    "tie_word_embeddings": True,
}
EXPERTS = {"num_experts": 4, "num_experts_per_tok": 2, "moe_intermediate_size": 32}
QWEN3_MOE = EXPERTS | {"head_dim": 32, "norm_topk_prob": True}
QWEN35 = {
    "num_hidden_layers": 4,
    "head_dim": 32,
    "linear_key_head_dim": 32,
    "linear_value_head_dim": 32,
    "linear_num_key_heads": 2,
    "linear_num_value_heads": 6,
} | rope("default", partial_rotary_factor=0.25, mrope_section=[2, 1, 1], mrope_interleaved=True)
QWEN35_MOE = QWEN35 | EXPERTS | {"shared_expert_intermediate_size": 64}
QWEN35_VISION = {"depth": 1, "hidden_size": 16, "intermediate_size": 16, "num_heads": 2}
GEMMA4 = {
    "vocab_size": 823,  # the converter pads no tokens for this family
    "vocab_size_per_layer_input": 823,
    "num_hidden_layers": 6,
    "layer_types": ["sliding_attention", "full_attention"] * 3,
    "sliding_window": 8,
    "head_dim": 16,
    "global_head_dim": 32,
    "final_logit_softcapping": 3.0,
}
GEMMA4_SMALL = GEMMA4 | {
    "hidden_size_per_layer_input": 32,
    "num_kv_shared_layers": 2,
    "use_double_wide_mlp": True,
}
GEMMA4_MOE = GEMMA4 | {
    "hidden_size_per_layer_input": 0,
    "attention_k_eq_v": True,
    "num_global_key_value_heads": 1,
    "enable_moe_block": True,
    "num_experts": 4,
    "top_k_experts": 2,
    "moe_intermediate_size": 32,
}
GEMMA4_VISION = {"num_hidden_layers": 1, "hidden_size": 16, "intermediate_size": 16}
GEMMA4_TOKENS = {
    "tokenizer_class": "GemmaTokenizer",
    "bos_token": "<bos>",
    "eos_token": "<eos>",
    "pad_token": "<pad>",
    "unk_token": "<unk>",
    "mask_token": "<mask>",
    "extra_special_tokens": ["<|turn>", "<turn|>", "<|think|>", "<|tool>", "<tool|>"],
    "add_bos_token": True,
}
GRANITE4 = GRANITE | {
    "num_hidden_layers": 4,
    "layer_types": ["attention"] * 4,
    "num_local_experts": 0,
    "num_experts_per_tok": 0,
    "shared_intermediate_size": 96,
    "position_embedding_type": "rope",
    "mamba_n_heads": 8,
}
HYBRID_KEYS = r"granite\.(ssm\..*|expert_.*|rope\.scaling\.finetuned|attention\.head_count_kv)"
QWEN3_VL = {"head_dim": 32} | rope("default", mrope_section=[6, 5, 5], mrope_interleaved=True)
QWEN3_VL_VISION = QWEN35_VISION | {
    "deepstack_visual_indexes": [0],
    "out_hidden_size": 64,
    "num_position_embeddings": 16,
}
VISION = GEMMA4_VISION | {"num_attention_heads": 2}
MISTRAL3 = {"model_type": "mistral3", "vision_config": VISION | {"model_type": "pixtral"}}
MINISTRAL3 = {"head_dim": 32, "tie_word_embeddings": True} | rope(
    "yarn",
    factor=64.0,
    original_max_position_embeddings=8,
    beta_fast=32.0,
    beta_slow=1.0,
    mscale=1.0,
    mscale_all_dim=1.0,
    llama_4_scaling_beta=0.3,
)
PHI3 = {"original_max_position_embeddings": 512, "sliding_window": 1024}
PHI4 = {"original_max_position_embeddings": 16, "tie_word_embeddings": True} | rope(
    "longrope",
    partial_rotary_factor=0.75,
    short_factor=[1.0, 1.1, 1.2, 1.3, 1.4, 1.5],
    long_factor=[1.25, 2.0, 4.0, 8.0, 16.0, 32.0],
)
GLIMMER = rope("default") | {
    "num_hidden_layers": 4,
    "head_dim": 32,
    "sliding_window": 8,
    "rms_norm_eps": 1e-3,  # It must differ visibly from post_norm_eps.
    "final_logit_softcapping": 3.0,
    "output_multiplier": 0.7,
    "qk_scale_factor": 1.7,
}
GLIMMER_OUTER = {
    "model_type": "muse_glimmer",
    "vision_config": VISION,
    "out_hidden_size": 64,
    "projector_hidden_size": 16,
}
# Families whose folders are converted to a list of GGUF tensors.
CONVERTED = {
    "granitemoe": Case("granitemoe", "gpt2", "gpt-2", GRANITE | {"num_local_experts": 4}),
    "mixtral": Case("mixtral", "spm", "default", {"num_local_experts": 4}),
    "qwen3_moe": Case("qwen3_moe", "qwen2", "qwen2", QWEN3_MOE),
    "qwen3_5": Case("qwen3_5_text", "qwen35", "qwen35", QWEN35, head=True),
    "qwen3_5_moe": Case(
        "qwen3_5_moe_text",
        "qwen35",
        "qwen35",
        QWEN35_MOE,
        outer={"model_type": "qwen3_5_moe", "vision_config": QWEN35_VISION},
        head=True,
        stacked=True,
    ),
    "gemma4": Case(
        "gemma4_text",
        "gemma4",
        "gemma4",
        GEMMA4_SMALL,
        tokenizer_config=GEMMA4_TOKENS,
        outer={"model_type": "gemma4", "vision_config": GEMMA4_VISION},
    ),
    "gemma4_moe": Case(
        "gemma4_text", "gemma4", "gemma4", GEMMA4_MOE, tokenizer_config=GEMMA4_TOKENS
    ),
    "granite": Case("granite", "smollm", "smollm", GRANITE),
    "granite4": Case("granitemoehybrid", "gpt2", "gpt-2", GRANITE4),
    "smollm3": Case("smollm3", "llama3", "llama-bpe", {"num_hidden_layers": 4}),
    "qwen3_vl": Case(
        "qwen3_vl_text",
        "qwen2",
        "qwen2",
        QWEN3_VL,
        outer={"model_type": "qwen3_vl", "vision_config": QWEN3_VL_VISION},
    ),
    "qwen3_vl_moe": Case(
        "qwen3_vl_moe_text",
        "qwen2",
        "qwen2",
        QWEN3_VL | EXPERTS | {"moe_intermediate_size": 96, "tie_word_embeddings": False},
        outer={"model_type": "qwen3_vl_moe", "vision_config": QWEN3_VL_VISION},
    ),
    "mistral3": Case(
        "mistral",
        "tekken",
        "tekken",
        {"head_dim": 32, "sliding_window": None},
        outer=MISTRAL3 | {"tie_word_embeddings": False},
    ),
    "ministral3": Case("ministral3", "tekken", "tekken", MINISTRAL3, outer=MISTRAL3),
    "phi3": Case("phi3", "spm", "default", PHI3),
    "phi4": Case(
        "phi3", "gpt4o", "gpt-4o", PHI4, tokenizer_config={"tokenizer_class": "GPT2Tokenizer"}
    ),
    "muse_glimmer": Case("muse_glimmer_text", "gpt4o", "llama4", GLIMMER, outer=GLIMMER_OUTER),
}
CASES = CONVERTED | {
    "qwen3_fp8": Case("qwen3_moe", "qwen2", "qwen2", QWEN3_MOE, fp8=True),
    "llama": Case("llama", "spm", "default", rope("linear", factor=2.0)),
    "llama-3": Case(
        "llama",
        "llama3",
        "llama-bpe",
        rope("llama3", factor=8.0, low_freq_factor=1.0, high_freq_factor=4.0, **ORIGINAL),
        generation={"eos_token_id": [2, 0, 1, 700], "suppress_tokens": [5, 6]},
        tokenizer_config={"clean_up_tokenization_spaces": True},
    ),
    "smollm": Case("llama", "smollm", "smollm", {"tie_word_embeddings": True}, template_files=True),
    "mistral": Case("mistral", "tekken", "tekken", {"sliding_window": 64, "head_dim": 32}),
    "qwen2": Case("qwen2", "qwen2", "qwen2", rope("yarn", factor=4.0, **ORIGINAL)),
    "qwen3": Case(
        "qwen3",
        "qwen2",
        "qwen2",
        rope("yarn", factor=4.0, beta_fast=16.0, attention_factor=1.5, **ORIGINAL)
        | {"head_dim": 32},
        generation={"eos_token_id": [2, 0]},
        template_files=True,
    ),
    "gemma3": Case(
        "gemma3_text",
        "spm",
        "default",
        GEMMA | {"rope_parameters": GEMMA_ROPE},
        tokenizer_config={"add_prefix_space": False},
    ),
    "gpt2": Case("gpt2", "gpt2", "gpt-2", {"n_ctx": 512}),
}

OURS, THEIRS, BOTH, CLOSE = "only ours", "only theirs", "differs", "differs in the last bits"

# Differences that stay: expressions for the cases and for the keys or tensors, how the files
# differ, and why.
REASONS: list[tuple[str, str, str, str]] = [
    # What describes the model to people.
    (".*", r"general\.name", BOTH, "we name a model after its file, not after its folder"),
    (".*", r"general\.(basename|finetune|size_label)", THEIRS,
     "guessed from the folder's name and the weights' number; loading a file needs none of them"),
    (".*", r"general\.(base_model\..*|tags|languages)", THEIRS,
     "`publish` writes them, so that editing a README does not change the sizes that a run counts"),
    (".*", r"general\.dataset\..*", THEIRS, "the training data are listed by the original's card"),
    # What the converter loses.
    ("llama-3", r"tokenizer\.ggml\.eo[tm]_token_id", OURS,
     "the converter ignores the end tokens of generation_config.json, and llama.cpp writes on"),
    ("llama-3|qwen3", r"tokenizer\.ggml\.eos_token_ids", OURS,
     "all end tokens, for Ollama and for the way back to a folder"),
    ("llama-3", r"tokenizer\.ggml\.suppress_tokens", OURS,
     "llama.cpp obeys it in every family, but the converter writes it for Gemma 4 only"),
    ("llama|mixtral|gemma3|phi3", r"tokenizer\.ggml\.unknown_token_id", OURS,
     "tokenizer.model names it; the converter leaves it to llama.cpp's default, 0"),
    ("mistral", r"llama\.attention\.sliding_window", OURS,
     "llama.cpp ignores it, as the export says; we read it back to compute the same model"),
    ("qwen3", r".*\.rope\.scaling\.attn_factor", OURS,
     "YaRN's attention factor, relative to the usual one, under the key that llama.cpp applies"),
    ("qwen3", r".*\.rope\.scaling\.yarn_attn_factor", THEIRS, "llama.cpp reads it for Grok only"),
    # Defaults of llama.cpp, which one of the two spells out.
    ("qwen.|gemma3|gpt2", r".*\.vocab_size", OURS, "the number of tokens"),
    ("qwen.|gemma3", r".*\.rope\.dimension_count", OURS, "the width of a head"),
    ("qwen2", r".*\.attention\.(key|value)_length", OURS, "the hidden size divided by the heads"),
    ("qwen3", r".*\.rope\.scaling\.yarn_beta_slow", OURS, "1; we write both betas or neither"),
    ("gpt2", r".*\.attention\.head_count_kv", OURS, "the number of heads"),
    ("gemma3", r".*\.rope\.freq_base_swa", THEIRS, "10000; we write any other value"),
    ("llama|mixtral|phi3", r"tokenizer\.ggml\.add_space_prefix", OURS, "true for SentencePiece"),
    ("llama|mixtral|gemma3|phi3", r"tokenizer\.ggml\.add_sep_token", THEIRS, "false"),
    ("granite.*|mixtral|smollm3|phi.", r".*\.attention\.(key|value)_length", OURS, "as for qwen2"),
    ("qwen3_(moe|fp8|vl.*)|muse.*", r".*\.rope\.dimension_count", OURS, "the width of a head"),
    ("gemma4.*", r"tokenizer\.ggml\.add_eos_token", THEIRS, "false"),
    ("granite4", HYBRID_KEYS, THEIRS, "they describe Mamba layers and experts, and it has none"),
    ("granite4", HYBRID_KEYS, BOTH, "we write one number of KV heads for all layers"),
    ("phi3", r"tokenizer\.ggml\.token_type", BOTH,
     "a token like <|name|> is a control token, as the converter has it in the other families"),
    # Tensors.
    ("qwen3_5.*", r"blk\..*\.ssm_a", CLOSE, "our exponential function is rounded once"),
    ("llama-3", r"rope_freqs\.weight", CLOSE,
     "our divisors reproduce the frequencies of transformers to the bit"),
    ("gpt2", r"type of blk\..*|general\.file_type", BOTH,
     "a transposed matrix becomes F16 if that holds all its values exactly"),
    ("gpt2", r"type of position_embd\.weight", BOTH,
     "it keeps its 16 bits, which llama.cpp widens when it looks a position up"),
]  # fmt: skip


def new_model(case: Case, ids: dict[str, Any]) -> Any:
    """Returns a model of transformers with random weights."""
    sizes = dict(SIZES)
    if case.model_type == "gpt2":
        del sizes["num_key_value_heads"], sizes["intermediate_size"]
    settings = copy.deepcopy(sizes | ids | case.config)  # transformers changes them in place
    config = transformers.AutoConfig.for_model(case.model_type, **settings)
    torch.manual_seed(1)
    if case.outer:
        config = transformers.AutoConfig.for_model(**copy.deepcopy(case.outer), text_config=config)
        model = transformers.AutoModelForImageTextToText.from_config(config)
    else:
        model = transformers.AutoModelForCausalLM.from_config(config)
    for parameter in model.parameters():  # also norms and biases, so that a wrong order shows
        torch.nn.init.normal_(parameter, std=0.1)
    return model.to(torch.bfloat16)


def add_head(weights: dict[str, Any]) -> None:
    """Adds Qwen3.5's head for multi-token prediction, which transformers does not make."""
    hidden = SIZES["hidden_size"]
    shapes: dict[str, tuple[int, ...]] = {"mtp.fc.weight": (hidden, 2 * hidden)}
    for norm in ("norm", "pre_fc_norm_embedding", "pre_fc_norm_hidden"):
        shapes[f"mtp.{norm}.weight"] = (hidden,)
    for name, tensor in weights.items():
        if ".layers.3." in name:  # a block with attention
            shapes["mtp.layers.0." + name.split(".layers.3.")[1]] = tensor.shape
    weights |= {name: torch.randn(shape).bfloat16() for name, shape in shapes.items()}


def round_to_fp8(weights: dict[str, Any]) -> None:
    """Replaces the matrices of blocks by FP8 numbers with random scales."""
    for name in [name for name in weights if name.endswith("_proj.weight")]:
        blocks = [-(-n // size) for n, size in zip(weights[name].shape, FP8_BLOCK)]
        weights[name] = (weights[name] * 512).to(torch.float8_e4m3fn)
        weights[name + "_scale_inv"] = (1 + torch.rand(blocks)) / 512


def save(model: Any, folder: Path, original_format: bool = True) -> None:
    """Saves a model in the form of the published ones, which is what the converter reads."""
    model.save_pretrained(folder, save_original_format=original_format)
    if model.config.model_type == "granitemoehybrid":
        config = folder / "config.json"
        config.write_text(config.read_text().replace('"full_attention"', '"attention"'))
    if model.config.model_type == "qwen3_vl_moe" and original_format:
        path = folder / "model.safetensors"
        weights = load_file(path)
        stacks = {name: p for name, p in model.state_dict().items() if ".experts." in name}
        weights |= {name: stack.mT.contiguous() for name, stack in stacks.items()}
        path.unlink()  # The tensors are still mapped from it.
        save_file(weights, path, {"format": "pt"})


def write_folder(folder: Path, case: Case) -> None:
    """Writes a model of random weights with all the files that a published one has."""
    sentencepiece = case.tokenizer == "spm"
    bos, eos = ("<s>", "</s>") if sentencepiece else ("<|endoftext|>", "<|im_end|>")
    ids = {"bos_token_id": int(sentencepiece), "eos_token_id": 2, "pad_token_id": None}
    if case.tokenizer == "gemma4":
        ids = {"bos_token_id": 2, "eos_token_id": 1, "pad_token_id": 0}
    save(new_model(case, ids), folder, original_format=not case.stacked)
    weights = load_file(folder / "model.safetensors")
    config = json.loads((folder / "config.json").read_text())
    if case.head:
        add_head(weights)
        config.get("text_config", config)["mtp_num_hidden_layers"] = 1
    if case.fp8:
        round_to_fp8(weights)
        config["quantization_config"] = {"quant_method": "fp8", "weight_block_size": FP8_BLOCK}
    (folder / "config.json").write_text(json.dumps(config))
    (folder / "model.safetensors").unlink()  # the tensors are still mapped from it
    save_file(weights, folder / "model.safetensors", {"format": "pt"})

    settings: dict[str, Any] = {
        "tokenizer_class": "PreTrainedTokenizerFast",
        "bos_token": bos,
        "eos_token": eos,
        "pad_token": "<unk>" if sentencepiece else bos,
        "add_bos_token": sentencepiece,
        "add_eos_token": False,
        "clean_up_tokenization_spaces": False,
    }
    tokenizer = json.loads((TOKENIZERS / f"{case.tokenizer}.json").read_text("utf-8"))
    settings["added_tokens_decoder"] = {
        str(token["id"]): {key: value for key, value in token.items() if key != "id"}
        for token in tokenizer["added_tokens"]
    }
    if sentencepiece:
        shutil.copy(TOKENIZERS / "spm.model", folder / "tokenizer.model")
    if case.tokenizer_config.get("add_prefix_space") is False:
        tokenizer["normalizer"] = tokenizer["normalizer"]["normalizers"][-1]
    templates = {"default": TEMPLATE, "tool_use": "{{ tools }}", "rag": "{{ documents }}"}
    if case.template_files:
        (folder / "chat_template.jinja").write_text(templates.pop("default"))
        (folder / "additional_chat_templates").mkdir()
        for name, text in templates.items():
            (folder / "additional_chat_templates" / f"{name}.jinja").write_text(text)
    else:
        settings["chat_template"] = [{"name": n, "template": t} for n, t in templates.items()]
    (folder / "tokenizer.json").write_text(json.dumps(tokenizer))
    (folder / "tokenizer_config.json").write_text(json.dumps(settings | case.tokenizer_config))
    (folder / "generation_config.json").write_text(json.dumps(ids | SAMPLING | case.generation))
    (folder / "README.md").write_text(CARD)


def convert(folder: Path, out: Path, pre: str, outtype: str = "bf16") -> None:
    """Runs llama.cpp's converter in this process, which saves importing PyTorch for each case."""
    converter = importlib.import_module("convert_hf_to_gguf")
    text_model = importlib.import_module("conversion.base").TextModel
    argv = ["convert_hf_to_gguf.py", str(folder), "--outtype", outtype, "--outfile", str(out)]
    qwen35 = importlib.import_module("conversion.qwen").Qwen3_5TextModel
    # The converter knows pre-tokenizers by a hash of their tokens, so only those of real models.
    with (
        mock.patch.object(text_model, "get_vocab_base_pre", return_value=pre),
        # It joins matrices of the dense delta net, except from FP8. We never do: apart, each has a
        # type of its own, and older runtimes load the file.
        mock.patch.object(qwen35, "_SHARED_INPUT_MERGES", ()),
        mock.patch.object(sys, "argv", argv),
        mock.patch("tqdm.tqdm"),
    ):
        converter.main()


def content(path: Path) -> dict[str, tuple[Any, ...]]:
    """Returns type and value of each key of a file, and shape and values of each tensor."""
    gguf = importlib.import_module("gguf")
    reader = gguf.GGUFReader(path)
    found: dict[str, tuple[Any, ...]] = {}
    for name, key in reader.fields.items():
        value = key.contents()
        if name == "tokenizer.chat_templates":  # the converter writes a set, in any order
            value = sorted(value)
        if name not in ("GGUF.kv_count", "GGUF.tensor_count"):
            found[name] = (" of ".join(t.name for t in key.types), value)
    for tensor in reader.tensors:
        values = gguf.dequantize(tensor.data, tensor.tensor_type)
        found[tensor.name] = (tensor.shape.tolist(), values.flatten().tolist())
        found[f"type of {tensor.name}"] = (tensor.tensor_type.name,)
    return found


def close(ours: tuple[Any, ...], theirs: tuple[Any, ...]) -> bool:
    """Reports whether two tensors have one shape and, but for float32's rounding, one content."""
    tensors = isinstance(ours[0], list) and ours[0] == theirs[0]
    return tensors and bool(np.allclose(ours[1], theirs[1], rtol=1e-6, atol=0))


def describe(ours: tuple[Any, ...] | None, theirs: tuple[Any, ...] | None) -> str:
    """Returns both values, or of two long lists the first elements that differ."""
    if ours and theirs and isinstance(ours[-1], list) and isinstance(theirs[-1], list):
        for i, (a, b) in enumerate(zip(ours[-1], theirs[-1])):
            if a != b:
                return f"element {i}: ours {a!r}, theirs {b!r}"
    return f"ours {str(ours)[:100]}, theirs {str(theirs)[:100]}"


def compare(case: str, our_file: Path, their_file: Path, used: set[int]) -> int:
    """Prints the differences without a reason and returns their number. used collects the rows."""
    ours, theirs = content(our_file), content(their_file)
    equal = explained = unexplained = 0
    for name in sorted(ours.keys() | theirs.keys()):
        if ours.get(name) == theirs.get(name):
            equal += 1
            continue
        how = OURS if name not in theirs else THEIRS if name not in ours else BOTH
        if how == BOTH and close(ours[name], theirs[name]):
            how = CLOSE
        rows = {
            row
            for row, (cases, names, kind, _) in enumerate(REASONS)
            if kind == how and re.fullmatch(cases, case) and re.fullmatch(names, name)
        }
        used |= rows
        if rows:
            explained += 1
        else:
            unexplained += 1
            print(f"FAIL {case}: {name} {how}: {describe(ours.get(name), theirs.get(name))}")
    print(f"{case:10} {equal} equal, {explained} explained, {unexplained} unexplained")
    return unexplained


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--paretopress", required=True, help="the program")
    parser.add_argument("--llama-cpp", required=True, type=Path, help="llama.cpp's source")
    parser.add_argument("cases", nargs="*", help=f"some of {', '.join(CASES)}; default: all")
    args = parser.parse_args()
    if unknown := set(args.cases) - CASES.keys():
        parser.error(f"there is no case {min(unknown)}")
    sys.path[:0] = [str(args.llama_cpp), str(args.llama_cpp / "gguf-py")]
    logging.disable(logging.WARNING)
    transformers.utils.logging.disable_progress_bar()

    failures = 0
    used: set[int] = set()
    for name in args.cases or CASES:
        with tempfile.TemporaryDirectory() as work:
            folder = Path(work, "Tiny-Chat")
            ours, theirs = Path(work, "ours.gguf"), Path(work, "theirs.gguf")
            write_folder(folder, CASES[name])
            convert(folder, theirs, CASES[name].pre)
            export = ["export", "--model", str(folder), "--format", "gguf", "--card", "none"]
            done = subprocess.run(
                [args.paretopress, *export, "--out", str(ours)], capture_output=True, text=True
            )
            if done.returncode != 0:
                print(f"FAIL {name}: {done.stderr.strip()}")
                failures += 1
                continue
            failures += compare(name, ours, theirs, used)
    for row, (cases, names, how, _) in enumerate(REASONS):
        if row not in used and not args.cases:
            print(f"FAIL {cases}: {names} {how} has a reason, but is no difference")
            failures += 1
    return int(failures > 0)


if __name__ == "__main__":
    sys.exit(main())
