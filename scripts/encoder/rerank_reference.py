"""Recomputes the logits in node/encoder/tests/golden/rerank.json with a float BERT in NumPy.

usage: rerank_reference.py MODEL_DIRECTORY node/encoder/tests/golden/rerank.json
"""

# mypy: disable-error-code="import-not-found, import-untyped"

import json
import math
import sys
from pathlib import Path
from typing import Any

import numpy as np
from safetensors.numpy import load_file
from tokenizers import Tokenizer


class Model:
    def __init__(self, directory: Path) -> None:
        self.config = json.loads((directory / "config.json").read_text())
        self.tokenizer = Tokenizer.from_file(str(directory / "tokenizer.json"))
        tensors = load_file(directory / "model.safetensors")
        self.tensors = {name.removeprefix("bert."): tensor for name, tensor in tensors.items()}

    def dense(self, name: str, x: Any) -> Any:
        return x @ self.tensors[f"{name}.weight"].T + self.tensors[f"{name}.bias"]

    def norm(self, name: str, x: Any) -> Any:
        x = (x - x.mean(-1, keepdims=True)) / np.sqrt(x.var(-1, keepdims=True) + self.config["layer_norm_eps"])
        return x * self.tensors[f"{name}.LayerNorm.weight"] + self.tensors[f"{name}.LayerNorm.bias"]

    def layer(self, name: str, x: Any) -> Any:
        shape = (len(x), self.config["num_attention_heads"], -1)
        query, key, value = (
            self.dense(f"{name}.attention.self.{part}", x).reshape(shape).swapaxes(0, 1)
            for part in ("query", "key", "value")
        )
        scores = query @ key.swapaxes(1, 2) / math.sqrt(query.shape[-1])
        weights = np.exp(scores - scores.max(-1, keepdims=True))
        context = (weights / weights.sum(-1, keepdims=True) @ value).swapaxes(0, 1).reshape(x.shape)
        x = self.norm(f"{name}.attention.output", x + self.dense(f"{name}.attention.output.dense", context))
        inner = self.dense(f"{name}.intermediate.dense", x)
        inner *= (1 + np.vectorize(math.erf)(inner / math.sqrt(2))) / 2
        return self.norm(f"{name}.output", x + self.dense(f"{name}.output.dense", inner))

    def logit(self, query: str, passage: str) -> float:
        pair = self.tokenizer.encode(query, passage)
        rows = {"word": pair.ids, "token_type": pair.type_ids, "position": list(range(len(pair.ids)))}
        x = sum(self.tensors[f"embeddings.{name}_embeddings.weight"][at] for name, at in rows.items())
        x = self.norm("embeddings", x)
        for index in range(self.config["num_hidden_layers"]):
            x = self.layer(f"encoder.layer.{index}", x)
        return float(self.dense("classifier", np.tanh(self.dense("pooler.dense", x[0])))[0])


def main() -> None:
    model, path = Model(Path(sys.argv[1])), Path(sys.argv[2])
    cases = json.loads(path.read_text())
    for case in cases:
        case["logit"] = round(model.logit(case["query"], case["passage"]), 3)
    path.write_text(json.dumps(cases, indent=2) + "\n")


if __name__ == "__main__":
    main()
