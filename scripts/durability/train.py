#!/usr/bin/env python3
"""Train the durability classifiers, and write their weights into the sources: train.py

Needs numpy, onnxruntime, tokenizers<1, huggingface_hub and scikit-learn. The examples beside this file are invented and
model-labelled; evaluation cases do not belong in them, which overlap.py checks.
"""

import importlib
import re
from itertools import pairwise
from pathlib import Path
from typing import Any

MODEL = "Xenova/all-MiniLM-L6-v2"
TOKENS_MAX = 256
HERE = Path(__file__).parent
SOURCES = HERE.parent.parent / "node"
# The files of each class: durable, talk, and instructions for one task.
CLASSES = [
    ["durable", "coding-durable", "chat-durable"],
    ["transient", "coding-transient", "chat-transient"],
    ["coding-task"],
]
# The weight of the embedding beside the words, and the fewest examples in which a feature must occur.
EMBEDDING_SCALE = 3.0
FEATURE_COUNT_MIN = 4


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


def features(text: str) -> set[str]:
    """Words and word pairs, as `features` in node/recall/src/durability.rs finds them."""
    words = ["^"]
    for number, part in enumerate(re.sub("['\u2019]", "", text.lower()).split("`")):
        words += ["`"] if number % 2 else [w if w.isalpha() else "#" for w in re.findall("[a-z0-9]+", part)]
    return {*words, *map(" ".join, pairwise([*words, "$"]))}


def examples(classes: list[list[str]]) -> tuple[list[str], list[int]]:
    labelled = [
        (line, label)
        for label, names in enumerate(classes)
        for name in names
        for line in (HERE / f"{name}.txt").read_text().splitlines()
    ]
    return [line for line, _ in labelled], [label for _, label in labelled]


def fit(name: str, inputs: Any, labels: list[int], **options: Any) -> Any:
    model = importlib.import_module("sklearn.linear_model").LogisticRegression(max_iter=1000, **options)
    selection = importlib.import_module("sklearn.model_selection")
    folds = selection.StratifiedKFold(5, shuffle=True, random_state=0)
    accuracy = selection.cross_val_score(model, inputs, labels, cv=folds).mean()
    print(f"{name}: five-fold accuracy {accuracy:.3f} on {len(labels)} examples")
    return model.fit(inputs, labels)


def train_for_recall() -> None:
    """Small talk or not, from the embedding alone: the bias, then one weight for each dimension."""
    texts, labels = examples([["durable"], ["transient"]])
    model = fit("recall", embed(texts), [1 - label for label in labels], C=10.0)
    lines = [f"{value:.4f}\n" for value in [model.intercept_[0], *model.coef_[0]]]
    (SOURCES / "recall/src/rank/durability.txt").write_text("".join(lines))


def train_for_briefings() -> None:
    """One line for each feature, then one named @ for each dimension."""
    texts, labels = examples(CLASSES)
    counter = importlib.import_module("sklearn.feature_extraction.text").CountVectorizer
    vectorizer = counter(analyzer=features, min_df=FEATURE_COUNT_MIN, dtype=float)
    words = vectorizer.fit_transform(texts)
    # An extracted memory has no full stop, and the label must not depend on one.
    vectors = embed([text.rstrip(".!") for text in texts]) * EMBEDDING_SCALE
    both = importlib.import_module("scipy.sparse").hstack([words, vectors]).tocsr()
    models = [fit(name, inputs, labels, fit_intercept=False) for name, inputs in [("both", both), ("words", words)]]
    columns = [model.coef_[label] - model.coef_[0] for model in models for label in (1, 2)]
    names = vectorizer.get_feature_names_out()
    rows = [(name, [column[at] for column in columns]) for at, name in enumerate(names)]
    rows += [("@", [column[at] * EMBEDDING_SCALE for column in columns[:2]]) for at in range(len(names), both.shape[1])]
    lines = ["\t".join([name, *(f"{weight:.2f}" for weight in weights)]) + "\n" for name, weights in rows]
    (SOURCES / "recall/src/durability.tsv").write_text("".join(lines))


if __name__ == "__main__":
    train_for_recall()
    train_for_briefings()
