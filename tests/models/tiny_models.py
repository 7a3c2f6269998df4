"""Writes GGUF files of one layer that does nothing, so that a server applies its real limits at almost no cost."""

import itertools
import string

import gguf
import numpy

SPACE = "\u2581"
FEED_FORWARD = 32
TEMPLATE = "{% for message in messages %}{{ message.role }}: {{ message.content }}\n{% endfor %}{{ 'assistant:' if add_generation_prompt }}"
# All that the encoder knows. The first three relate the samples of `waggle model check`.
SYNONYMS = [("cars", "parking"), ("pet", "cat"), ("music", "jazz"), ("deadlock", "stuck"), ("parcels", "shipments")]


def pieces(length_max):
    runs = ("".join(run) for length in range(2, length_max + 1) for run in itertools.product(string.ascii_lowercase, repeat=length))
    return [start + run for run in (*string.ascii_letters, *string.digits, *string.punctuation, *runs) for start in ("", SPACE)]


def write(writer, context, tensors):
    width = tensors["token_embd.weight"].shape[1]
    writer.add_block_count(1)
    writer.add_context_length(context)
    writer.add_embedding_length(width)
    writer.add_feed_forward_length(FEED_FORWARD)
    writer.add_head_count(width // 64)
    writer.add_head_count_kv(width // 64)
    writer.add_file_type(gguf.LlamaFileType.ALL_F32)
    shapes = {f"attn_{name}": (width, width) for name in ("q", "k", "v", "output")}
    shapes |= {"ffn_up": (FEED_FORWARD, width), "ffn_down": (width, FEED_FORWARD)}
    for name, shape in shapes.items():
        tensors[f"blk.0.{name}.weight"] = numpy.zeros(shape)
        if writer.arch == "bert":
            tensors[f"blk.0.{name}.bias"] = numpy.zeros(shape[0])
    for name, tensor in tensors.items():
        writer.add_tensor(name, tensor.astype("f4"))
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()


def write_chat(path, reply, context):
    """`reply` is one token. It follows every other token, and the end of the text follows it."""
    width, end = 64, 2
    tokens = {"<unk>": gguf.TokenType.UNKNOWN, "<s>": gguf.TokenType.CONTROL, "</s>": gguf.TokenType.CONTROL}
    tokens |= {f"<0x{byte:02X}>": gguf.TokenType.BYTE for byte in range(256)}
    tokens |= dict.fromkeys([SPACE, *pieces(3), reply.replace(" ", SPACE)], gguf.TokenType.NORMAL)
    writer = gguf.GGUFWriter(path, "llama")
    writer.add_layer_norm_rms_eps(1e-5)
    writer.add_tokenizer_model("llama")
    writer.add_token_list(list(tokens))
    writer.add_token_types(list(tokens.values()))
    writer.add_token_scores([float(len(token)) for token in tokens])
    writer.add_bos_token_id(1)
    writer.add_eos_token_id(end)
    writer.add_chat_template(TEMPLATE)
    embeddings, output = numpy.zeros((2, len(tokens), width))
    embeddings[:-1, 0] = embeddings[-1, 1] = 1
    output[-1, 0] = output[end, 1] = 10
    tensors = {"token_embd.weight": embeddings, "output.weight": output, "blk.0.ffn_gate.weight": numpy.zeros((FEED_FORWARD, width))}
    tensors |= {f"{name}_norm.weight": numpy.ones(width) for name in ("output", "blk.0.attn", "blk.0.ffn")}
    write(writer, context, tensors)


def write_encoder(path):
    """A text's vector is the mean of its tokens' random vectors. Synonyms share one, which outweighs the others."""
    width, context = 768, 512
    words = [SPACE + word for pair in SYNONYMS for word in pair]
    tokens = dict.fromkeys(["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]"], gguf.TokenType.CONTROL)
    tokens |= dict.fromkeys([*pieces(2), *words], gguf.TokenType.NORMAL)
    writer = gguf.GGUFWriter(path, "bert")
    # So large that normalising leaves a short vector short.
    writer.add_layer_norm_eps(1.0)
    writer.add_causal_attention(False)
    writer.add_pooling_type(gguf.PoolingType.MEAN)
    writer.add_tokenizer_model("bert")
    writer.add_token_list(list(tokens))
    writer.add_token_types(list(tokens.values()))
    writer.add_token_type_count(2)
    writer.add_pad_token_id(0)
    writer.add_unk_token_id(1)
    writer.add_bos_token_id(2)
    writer.add_eos_token_id(3)
    writer.add_sep_token_id(3)
    writer.add_mask_token_id(4)
    random = numpy.random.default_rng(1)
    embeddings = random.normal(scale=0.001, size=(len(tokens), width))
    embeddings[-len(words):] = random.normal(size=(len(SYNONYMS), width)).repeat(2, axis=0)
    tensors = {"token_embd.weight": embeddings, "token_types.weight": numpy.zeros((2, width))}
    tensors["position_embd.weight"] = numpy.zeros((context, width))
    for name in ("token_embd", "blk.0.attn_output", "blk.0.layer_output"):
        tensors |= {f"{name}_norm.weight": numpy.ones(width), f"{name}_norm.bias": numpy.zeros(width)}
    write(writer, context, tensors)
