"""Measures the recall@10 that a model loses on LoCoMo when its vectors are projected to the stored size.

Ranks each conversation's turns by cosine alone, for the questions of categories 1 to 4.
Needs `pip install sentence-transformers blake3`. Exits with 1 if the loss exceeds 1.5 points.
"""

# mypy: disable-error-code="import-not-found, import-untyped"

import argparse
import json
import sys
from pathlib import Path
from typing import Any

import numpy as np
from blake3 import blake3

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests" / "eval"))
import locomo_data

DIMENSIONS = 384
LOSS_POINTS_MAX = 1.5

Record = dict[str, Any]


def text_of(turn: Record) -> str:
    """As tests/eval/locomo.py stores it."""
    return f"{turn['speaker']}: {turn['text']}" + (f" [{turn['caption']}]" if turn["caption"] else "")


def embed(model: str, texts: list[str], cache: Path | None) -> Any:
    file = cache / f"{blake3(json.dumps([model, texts]).encode()).hexdigest(16)}.npy" if cache else None
    if file and file.exists():
        return np.load(file)
    from sentence_transformers import SentenceTransformer

    vectors = SentenceTransformer(model).encode(texts, normalize_embeddings=True, show_progress_bar=True)
    if file:
        file.parent.mkdir(parents=True, exist_ok=True)
        np.save(file, vectors)
    return vectors


def project(vectors: Any) -> Any:
    """Mirrors node/server/src/engine/embed/projection.rs."""
    signs = bytes(DIMENSIONS) + blake3().digest(vectors.shape[1])
    projected = np.zeros((len(vectors), DIMENSIONS), np.float32)
    for at, column in enumerate(vectors.T):
        projected[:, at % DIMENSIONS] += -column if signs[at] & 1 else column
    return projected


def quantize(vectors: Any) -> Any:
    """Mirrors `Vector::from_floats`: unit length, in the steps of int8."""
    step = np.abs(vectors).max(axis=1, keepdims=True) / 127
    return np.rint(vectors / step) * step / np.linalg.norm(vectors, axis=1, keepdims=True)


def recalls(vectors: Any, turns: list[Record], questions: list[Record]) -> Any:
    """Each question's recall@10. The turns' vectors come first."""
    conversations = np.array([turn["conv"] for turn in turns])
    found = []
    for question, vector in zip(questions, vectors[len(turns) :], strict=True):
        own = np.flatnonzero(conversations == question["conv"])
        best = own[np.argsort(-(vectors[own] @ vector), kind="stable")[:10]]
        found.append(locomo_data.measure([turns[at]["id"] for at in best], set(question["gold"]))["recall"])
    return np.array(found)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path, help="locomo10.json, or a folder that tests/eval/locomo_data.py reads")
    parser.add_argument("--model", default="sentence-transformers/all-mpnet-base-v2")
    parser.add_argument("--cache", type=Path, help="a folder that keeps the vectors between runs")
    options = parser.parse_args()
    try:
        turns, questions = locomo_data.load(options.data)
    except ValueError as error:
        parser.error(str(error))
    questions = [question for question in questions if question["gold"] and question["category"] != 5]
    if len(questions) < 2:
        parser.error(f"{options.data} has fewer than two questions with evidence")

    texts = [*map(text_of, turns), *(question["question"] for question in questions)]
    vectors = embed(options.model, texts, options.cache)
    native = recalls(vectors, turns, questions)
    projected = recalls(quantize(project(vectors)), turns, questions)
    loss = 100 * (native - projected)
    print(f"{len(turns)} turns, {len(questions)} questions")
    print(f"recall@10, native {vectors.shape[1]}: {native.mean():.4f}")
    print(f"recall@10, projected to {DIMENSIONS}: {projected.mean():.4f}")
    print(f"loss: {loss.mean():.2f} ± {1.96 * loss.std(ddof=1) / len(loss) ** 0.5:.2f} points (95%, paired)")
    return int(loss.mean() > LOSS_POINTS_MAX)


if __name__ == "__main__":
    sys.exit(main())
