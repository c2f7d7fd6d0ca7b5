"""make_model.py DIRECTORY writes a tiny GLM-5 with random weights, and chats with their right answers.

Transformers computes the answers in one process. A deployment gives the same answers only if decode has received the KV
cache from prefill. DIRECTORY-copy gets the same weights, and DIRECTORY-other gets others.
"""

import json
import pathlib
import random
import sys

import safetensors.torch
import tokenizers
import torch
import transformers

# The first and the last word are special tokens, which an answer would not show.
WORDS = [f"w{number}" for number in range(256)]
# The words of each prompt, and the tokens of its answer. Up to 2048 tokens, sparse attention selects all of them.
CHATS = {6: 300, 1000: 24, 2000: 24}
POSITIONS = 32768


def make_tokenizer():
    words = tokenizers.Tokenizer(
        tokenizers.models.WordLevel({word: index for index, word in enumerate(WORDS)}, unk_token=WORDS[0]))
    words.pre_tokenizer = tokenizers.pre_tokenizers.WhitespaceSplit()
    return transformers.PreTrainedTokenizerFast(
        tokenizer_object=words, eos_token=WORDS[-1],
        chat_template="{% for message in messages %}{{ message.content }} {% endfor %}")


def make_model(seed):
    torch.manual_seed(seed)
    # With the usual small weights, the next token would hardly depend on the earlier ones.
    model = transformers.GlmMoeDsaForCausalLM(transformers.GlmMoeDsaConfig(
        vocab_size=len(WORDS), eos_token_id=len(WORDS) - 1, initializer_range=0.2, max_position_embeddings=POSITIONS,
        hidden_size=128, intermediate_size=128, num_hidden_layers=2, first_k_dense_replace=1,
        mlp_layer_types=["dense", "sparse"],
        num_attention_heads=2, num_key_value_heads=2, q_lora_rank=64, kv_lora_rank=64,
        qk_nope_head_dim=32, qk_rope_head_dim=32, v_head_dim=32,
        n_routed_experts=4, num_experts_per_tok=2, n_shared_experts=1, moe_intermediate_size=64))
    model.lm_head.weight.data[[0, -1]] = 0
    return model.eval()


def answer(model, words, tokens):
    prompt = random.Random(words).choices(range(1, len(WORDS) - 1), k=words)
    output = model.generate(torch.tensor([prompt]), max_new_tokens=tokens, do_sample=False)[0, words:]
    return " ".join(WORDS[token] for token in prompt), [WORDS[token] for token in output]


def save(model, directory):
    """Omits the indexer of sparse attention, which needs an accelerator. SGLang still chooses GLM-5's class by
    `architectures`."""
    make_tokenizer().save_pretrained(directory)
    model.save_pretrained(directory)
    weights, file = pathlib.Path(directory, "model.safetensors"), pathlib.Path(directory, "config.json")
    tensors = safetensors.torch.load(weights.read_bytes())
    safetensors.torch.save_file({name: tensor for name, tensor in tensors.items() if "indexer" not in name}, weights,
                                {"format": "pt"})
    config = {key: value for key, value in json.loads(file.read_text()).items()
              if not key.startswith(("index", "layer_types"))}
    config |= {"model_type": "deepseek_v3", "moe_layer_freq": 1, "topk_method": "noaux_tc", "scoring_func": "sigmoid"}
    # The code for the CPU demands a scaling. The factor 1 changes nothing.
    config["rope_parameters"] |= {"rope_type": "yarn", "factor": 1.0, "original_max_position_embeddings": POSITIONS}
    file.write_text(json.dumps(config))


def main(directory):
    for suffix, seed in ("", 1), ("-copy", 1), ("-other", 2):
        save(make_model(seed), directory + suffix)
    answers = {words: answer(make_model(1), words, tokens) for words, tokens in CHATS.items()}
    pathlib.Path(directory, "answers.json").write_text(json.dumps(answers))


main(*sys.argv[1:])
