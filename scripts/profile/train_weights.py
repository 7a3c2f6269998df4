#!/usr/bin/env python3
"""Train the token weights that rank a user's statements for a profile, and write them into the sources

usage: train_weights.py [CACHE]

Needs numpy, scipy, scikit-learn, safetensors, tokenizers below 1.0 and huggingface_hub. The examples beside this file are invented
and model-labelled. CACHE names a file that keeps the tokens' vectors, which take some minutes, between runs.

Each token has two unit vectors: its input embedding, and the model's embedding of that token alone. A sentence is the sum of its
tokens' vectors over the root of their count, so a logistic regression on that folds into one weight for each token. The regression
for facts also sees the first two and the last two tokens, because that is where languages mark a request. All see which tokens occur.
Only the English examples tell every preference from other facts, so the regression for preferences leaves out the other files' facts.
"""

import importlib
import json
import struct
import sys
import unicodedata
from collections.abc import Callable
from pathlib import Path
from typing import Any

MODEL = "sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2"
HERE = Path(__file__).parent
TABLE = HERE.parent.parent / "lib/language/src/standing/weights.bin"
LAYERS, HEADS, BATCH = 12, 12, 2048
REGULARISATION = 5.0
# The scales of a token's own feature and of a sentence's ends, against that of its vectors.
OWN_WEIGHT, END_WEIGHT = 0.7, 0.5
# The units of a stored log probability and of a stored weight, as in weights.rs.
COST_UNIT, WEIGHT_UNIT = 0.1, 0.25

numpy = importlib.import_module("numpy")


def normalise(sentence: str) -> str:
    """As weights.rs does."""
    return unicodedata.normalize("NFKC", sentence).lower().replace("’", "'").rstrip(" .!。")


def unit(vectors: Any) -> Any:
    return vectors / numpy.linalg.norm(vectors, axis=-1, keepdims=True)


def embed_alone(weights: dict[str, Any], ids: Any) -> Any:
    """The mean-pooled output for each token between the start and end tokens."""
    erf = importlib.import_module("scipy.special").erf

    def dense(name: str, given: Any) -> Any:
        return given @ weights[f"{name}.weight"].T + weights[f"{name}.bias"]

    def norm(name: str, given: Any) -> Any:
        scaled = (given - given.mean(-1, keepdims=True)) / numpy.sqrt(given.var(-1, keepdims=True) + 1e-12)
        return scaled * weights[f"{name}.LayerNorm.weight"] + weights[f"{name}.LayerNorm.bias"]

    sequences = numpy.stack([numpy.zeros_like(ids), ids, numpy.full_like(ids, 2)], axis=1)
    state = weights["embeddings.word_embeddings.weight"][sequences]
    state += weights["embeddings.position_embeddings.weight"][:3] + weights["embeddings.token_type_embeddings.weight"][0]
    state = norm("embeddings", state.reshape(3 * len(ids), -1))
    for layer in (f"encoder.layer.{number}" for number in range(LAYERS)):
        query, key, value = (
            dense(f"{layer}.attention.self.{part}", state).reshape(len(ids), 3, HEADS, -1).swapaxes(1, 2)
            for part in ("query", "key", "value")
        )
        scores = query @ key.swapaxes(2, 3) * query.shape[-1] ** -0.5
        scores = numpy.exp(scores - scores.max(-1, keepdims=True))
        mixed = (scores / scores.sum(-1, keepdims=True) @ value).swapaxes(1, 2).reshape(state.shape)
        state = norm(f"{layer}.attention.output", state + dense(f"{layer}.attention.output.dense", mixed))
        wide = dense(f"{layer}.intermediate.dense", state)
        state = norm(f"{layer}.output", state + dense(f"{layer}.output.dense", wide * (1 + erf(wide * 0.5**0.5)) / 2))
    return state.reshape(len(ids), 3, -1).mean(1)


def token_vectors(path: str, ids: Any) -> Any:
    weights = importlib.import_module("safetensors.numpy").load_file(path)
    alone = []
    for first in range(0, len(ids), BATCH):
        print(f"token {first} of {len(ids)}", end="\r", file=sys.stderr)
        alone.append(embed_alone(weights, ids[first : first + BATCH]))
    return numpy.stack([weights["embeddings.word_embeddings.weight"][ids], numpy.concatenate(alone)])


def main() -> None:
    download = importlib.import_module("huggingface_hub").hf_hub_download
    tokenizer_file = download(MODEL, "tokenizer.json")
    tokenizer = importlib.import_module("tokenizers").Tokenizer.from_file(tokenizer_file)
    tokenizer.no_padding()
    vocabulary = json.loads(Path(tokenizer_file).read_text())["model"]["vocab"]
    kept = [at for at, (piece, score) in enumerate(vocabulary) if score < 0 and piece == piece.lower()]
    row_of = {token: row for row, token in enumerate(kept)}

    cache = Path(sys.argv[1]) if sys.argv[1:] else None
    if cache and cache.exists():
        inputs, alone = numpy.load(cache)
    else:
        inputs, alone = both = token_vectors(download(MODEL, "model.safetensors"), numpy.array(kept))
        if cache:
            with cache.open("wb") as file:
                numpy.save(file, both)

    lines = [(file.stem, line) for file in sorted(HERE.glob("*.tsv")) for line in file.read_text().splitlines()]
    examples = [line.split("\t") for _, line in lines]
    encoded = (tokenizer.encode(normalise(text), add_special_tokens=False).ids for _, text in examples)
    sentences = [[row_of[token] for token in ids if token in row_of] for ids in encoded]
    centre = alone[sorted({row for rows in sentences for row in rows})].mean(0)
    vectors = numpy.hstack([unit(inputs), unit(alone - centre)])
    sparse = importlib.import_module("scipy.sparse")

    def counts(part: slice, scale: Callable[[int], float]) -> Any:
        cells = [(scale(len(rows)), at, row) for at, rows in enumerate(sentences) for row in rows[part]]
        values, ats, rows = zip(*cells, strict=True)
        return sparse.csr_matrix((values, (ats, rows)), shape=(len(sentences), len(kept)))

    def fit(parts: list[Any], positive: tuple[str, ...], used: list[int]) -> tuple[float, list[Any]]:
        """The intercept, and each token's weight in each part."""
        seen = numpy.unique(parts[0].indices)
        features = sparse.hstack([block for part in parts for block in (part[:, seen] @ vectors[seen], part[:, seen] * OWN_WEIGHT)])
        regression = importlib.import_module("sklearn.linear_model").LogisticRegression
        fitted = regression(C=REGULARISATION, class_weight="balanced", max_iter=2000)
        fitted.fit(features.tocsr()[used], [examples[at][0] in positive for at in used])
        weights = []
        for shared, own in (numpy.split(block, [vectors.shape[1]]) for block in numpy.split(fitted.coef_[0], len(parts))):
            weights.append(vectors @ shared.astype(vectors.dtype))
            weights[-1][seen] += own * OWN_WEIGHT
        return fitted.intercept_[0], weights

    whole = counts(slice(None), lambda length: length**-0.5)
    start, end = (counts(part, lambda _: END_WEIGHT) for part in (slice(2), slice(-2, None)))
    every = list(range(len(examples)))
    told_apart = [at for at, (language, line) in enumerate(lines) if language == "en" or not line.startswith("fact")]
    fact_intercept, (fact, at_start, at_end) = fit([whole, start, end], ("fact", "health", "preference"), every)
    health_intercept, (health,) = fit([whole], ("health",), every)
    preference_intercept, (preference,) = fit([whole], ("preference",), told_apart)
    weights = numpy.stack([fact, health, preference, at_start * END_WEIGHT, at_end * END_WEIGHT], axis=1)
    stored = numpy.rint(weights / WEIGHT_UNIT).clip(-127, 127).astype(int)

    table = bytearray(struct.pack("<3f", fact_intercept, health_intercept, preference_intercept))
    for piece, token in sorted((vocabulary[token][0].replace("▁", " ").encode(), token) for token in kept):
        cost = min(255, round(-vocabulary[token][1] / COST_UNIT))
        table += struct.pack("<B5bB", cost, *stored[row_of[token]], len(piece)) + piece
    TABLE.write_bytes(table)
    print(f"{len(examples)} examples, {len(kept)} tokens, {len(table)} bytes")


if __name__ == "__main__":
    main()
