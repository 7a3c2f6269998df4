"""Times Waggle's encoder and ONNX Runtime on the same texts, tokenization and pooling included."""

# mypy: disable-error-code="import-not-found, import-untyped"

import argparse
import json
import math
import subprocess
import sys
import time

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download
from tokenizers import Tokenizer

REPOSITORY = "Xenova/all-MiniLM-L6-v2"
LENGTHS = (12, 60, 200)
# The same as in waggle-encoder-bench.
SECONDS = 2.0
# The two take turns, because the speed of a shared machine changes within seconds.
ROUNDS = 3
# Every word is one token.
SENTENCE = "we moved the weekly planning call to four because the people in the other office cannot join before then"


def text_of(tokens: int) -> str:
    words = SENTENCE.split()
    return " ".join(words[at % len(words)] for at in range(tokens - 2))


class Onnx:
    def __init__(self) -> None:
        options = onnxruntime.SessionOptions()
        options.intra_op_num_threads = options.inter_op_num_threads = 1
        model = hf_hub_download(REPOSITORY, "onnx/model_quantized.onnx")
        self.session = onnxruntime.InferenceSession(model, options, providers=["CPUExecutionProvider"])
        self.tokenizer = Tokenizer.from_file(hf_hub_download(REPOSITORY, "tokenizer.json"))
        self.tokenizer.no_padding()
        self.tokenizer.no_truncation()

    def embed(self, text: str) -> int:
        """Computes the normalised vector and returns the number of tokens."""
        ids = np.array([self.tokenizer.encode(text).ids], dtype=np.int64)
        inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
        vector = self.session.run(None, inputs)[0][0].mean(axis=0)
        vector /= np.linalg.norm(vector)
        return int(ids.shape[1])

    def cpu_ms(self, text: str) -> float:
        count, before, end = 0, time.process_time(), time.perf_counter() + SECONDS
        while time.perf_counter() < end:
            self.embed(text)
            count += 1
        return 1000 * (time.process_time() - before) / count


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", help="waggle-encoder-bench")
    parser.add_argument("--kernel", default="all", help="one of Waggle's kernels; default: all that this CPU runs")
    options = parser.parse_args()
    onnx = Onnx()
    print(f"Mean CPU time in the best round, one thread. Speed above 1 means faster than ONNX Runtime {onnxruntime.__version__}.")
    print(f"{'tokens':>6}  {'kernel':<12}{'waggle ms':>10}{'onnx ms':>10}{'speed':>8}")
    for text in map(text_of, LENGTHS):
        tokens, theirs = onnx.embed(text), math.inf
        best: dict[str, float] = {}
        for _ in range(ROUNDS):
            theirs = min(theirs, onnx.cpu_ms(text))
            lines = subprocess.check_output([options.binary, options.kernel, text], text=True).splitlines()
            if not lines:
                sys.exit(f"the kernel {options.kernel} is unknown or does not run on this CPU")
            for result in map(json.loads, lines):
                if result["tokens"] != tokens:
                    sys.exit(f"the tokenizers disagree: {result['tokens']} and {tokens} tokens")
                best[result["kernel"]] = min(best.get(result["kernel"], math.inf), result["cpu_ms_per_text"] or result["ms_per_text"])
        for kernel, ours in best.items():
            print(f"{tokens:>6}  {kernel:<12}{ours:>10.2f}{theirs:>10.2f}{theirs / ours:>8.2f}", flush=True)


if __name__ == "__main__":
    main()
