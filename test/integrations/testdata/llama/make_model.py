"""Writes model.gguf: a Llama of one layer with random weights, which answers with random letters."""
import gguf
import numpy

WIDTH = 64
tokens = ["<unk>", "<s>", "</s>"] + [f"<0x{byte:02X}>" for byte in range(256)]
model = gguf.GGUFWriter("model.gguf", "llama")
model.add_context_length(65536)  # each byte is a token, and Codex has a long prompt
model.add_embedding_length(WIDTH)
model.add_feed_forward_length(WIDTH)
model.add_block_count(1)
model.add_head_count(1)
model.add_layer_norm_rms_eps(1e-5)
model.add_tokenizer_model("llama")
model.add_token_list(tokens)
model.add_token_types([gguf.TokenType.UNKNOWN] + [gguf.TokenType.CONTROL] * 2 + [gguf.TokenType.BYTE] * 256)

random = numpy.random.default_rng(1)
for name in ["attn_q", "attn_k", "attn_v", "attn_output", "ffn_gate", "ffn_up", "ffn_down"]:
    model.add_tensor(f"blk.0.{name}.weight", random.normal(0, 0.01, (WIDTH, WIDTH)).astype("float32"))
for name in ["blk.0.attn_norm", "blk.0.ffn_norm", "output_norm"]:
    model.add_tensor(f"{name}.weight", numpy.ones(WIDTH, "float32"))
model.add_tensor("token_embd.weight", numpy.ones((len(tokens), WIDTH), "float32"))
letters = numpy.zeros((len(tokens), WIDTH), "float32")
letters[tokens.index("<0x61>"):tokens.index("<0x7B>")] = 1
model.add_tensor("output.weight", letters)

model.write_header_to_file()
model.write_kv_data_to_file()
model.write_tensors_to_file()
model.close()
