#!/usr/bin/env python3
"""Train the durability classifier: train.py > node/memory/src/rank/durability.txt

Needs numpy, onnxruntime, tokenizers<1, huggingface_hub and scikit-learn. The examples beside this file are invented and
model-labelled; evaluation cases do not belong in them, which overlap.py checks. Prints the bias, then one weight
for each dimension.
"""

import importlib
import sys
from pathlib import Path
from typing import Any

MODEL = "Xenova/all-MiniLM-L6-v2"
REGULARISATION = 10.0
TOKENS_MAX = 256


def embed(texts: list[str]) -> Any:
    """Mean-pooled unit vectors, as the node's encoder makes them."""
    numpy = importlib.import_module("numpy")
    download = importlib.import_module("huggingface_hub").hf_hub_download
    tokenizer = importlib.import_module("tokenizers").Tokenizer.from_file(download(MODEL, "tokenizer.json"))
    tokenizer.no_padding()
    tokenizer.enable_truncation(TOKENS_MAX)
    session = importlib.import_module("onnxruntime").InferenceSession(download(MODEL, "onnx/model.onnx"))
    vectors = []
    for text in texts:
        ids = numpy.array([tokenizer.encode(text).ids])
        inputs = {"input_ids": ids, "attention_mask": numpy.ones_like(ids), "token_type_ids": numpy.zeros_like(ids)}
        mean = session.run(None, inputs)[0][0].mean(axis=0)
        vectors.append(mean / numpy.linalg.norm(mean))
    return numpy.array(vectors)


def main() -> None:
    here = Path(__file__).parent
    durable = (here / "durable.txt").read_text().splitlines()
    transient = (here / "transient.txt").read_text().splitlines()
    texts = durable + transient
    vectors = embed(texts)
    labels = [1] * len(durable) + [0] * len(transient)
    model = importlib.import_module("sklearn.linear_model").LogisticRegression(C=REGULARISATION, max_iter=1000)
    scores = importlib.import_module("sklearn.model_selection").cross_val_score(model, vectors, labels, cv=5)
    print(f"five-fold accuracy on {len(texts)} examples: {scores.mean():.3f}", file=sys.stderr)
    model.fit(vectors, labels)
    print(*(f"{value:.4f}" for value in [model.intercept_[0], *model.coef_[0]]), sep="\n")


if __name__ == "__main__":
    main()
