"""make_model.py DIRECTORY writes a tiny chat model with random weights, and one chat with its right answer.

Transformers computes the answer in one process. A deployment gives the same answer only if decode has
received the KV cache from prefill.
"""

import json
import pathlib
import sys

import tokenizers
import torch
import transformers

WORDS = [f"w{number}" for number in range(256)]
MESSAGES = [{"role": "user", "content": "w3 w14 w15 w92 w65 w35"}]
ANSWER_TOKENS = 8

words = tokenizers.Tokenizer(tokenizers.models.WordLevel(
    {word: index for index, word in enumerate(WORDS)}, unk_token=WORDS[0]))
words.pre_tokenizer = tokenizers.pre_tokenizers.WhitespaceSplit()
tokenizer = transformers.PreTrainedTokenizerFast(
    tokenizer_object=words, eos_token=WORDS[-1],
    chat_template="{% for message in messages %}{{ message.content }} {% endfor %}")

torch.manual_seed(1)
# With the usual small weights, the next token would hardly depend on the earlier ones.
model = transformers.LlamaForCausalLM(transformers.LlamaConfig(
    vocab_size=len(WORDS), hidden_size=128, intermediate_size=128, num_hidden_layers=2,
    num_attention_heads=2, eos_token_id=tokenizer.eos_token_id, initializer_range=0.2))

prompt = tokenizer.apply_chat_template(MESSAGES, return_tensors="pt")
tokens = model.generate(**prompt, max_new_tokens=ANSWER_TOKENS, do_sample=False)[0]

directory = pathlib.Path(sys.argv[1])
tokenizer.save_pretrained(directory)
model.save_pretrained(directory)
(directory / "chat.json").write_text(json.dumps({
    "request": {"messages": MESSAGES, "max_tokens": ANSWER_TOKENS, "temperature": 0},
    "answer": tokenizer.decode(tokens[-ANSWER_TOKENS:]),
}))
