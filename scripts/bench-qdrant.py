"""Times Qdrant's hybrid query on the texts, vectors and questions that `make bench-day` has written to a folder.

usage: bench-qdrant.py FOLDER
One JSON object goes to standard output, the progress to standard error.
"""

import importlib
import itertools
import json
import sys
import time
from array import array
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

# Only the benchmark installs this package, so the type checker does not have it.
qdrant: Any = importlib.import_module("qdrant_edge")

DIMENSIONS = 384
BATCH = 10_000
HITS = 10
CANDIDATES = 100
# Qdrant's default, and as many as our index compares exactly.
BEAMS = {"qdrant": None, "qdrant_ef_1000": 1000}


@dataclass
class Row:
    project: str
    text: str
    vector: list[float]


def rows(path: Path) -> Iterator[Row]:
    with path.with_suffix(".jsonl").open(encoding="utf-8") as lines, path.with_suffix(".int8").open("rb") as vectors:
        for line in lines:
            yield Row(**json.loads(line), vector=list(array("b", vectors.read(DIMENSIONS))))


def fill(folder: Path, bm25: Any) -> Any:
    """A graph over vectors of eight bits, an inverted index and an index of the projects. All else is as by default."""
    config = qdrant.EdgeConfig(
        vectors={"meaning": qdrant.EdgeVectorParams(DIMENSIONS, qdrant.Distance.Cosine)},
        sparse_vectors={"words": qdrant.EdgeSparseVectorParams(modifier=qdrant.Modifier.Idf)},
        quantization_config=qdrant.ScalarQuantizationConfig(qdrant.ScalarType.Int8, always_ram=True),
    )
    (folder / "shard").mkdir()
    shard = qdrant.EdgeShard.create(str(folder / "shard"), config)
    shard.update(qdrant.UpdateOperation.create_field_index("project", qdrant.PayloadSchemaType.Keyword))
    numbered = enumerate(rows(folder / "texts"))
    while batch := list(itertools.islice(numbered, BATCH)):
        if batch[0][0] % (10 * BATCH) == 0:
            print(f"Qdrant stores text {batch[0][0]}", file=sys.stderr)
        points = []
        for number, row in batch:
            vectors = {"meaning": row.vector, "words": bm25.embed_document(row.text)}
            points.append(qdrant.Point(number, vectors, {"project": row.project}))
        shard.update(qdrant.UpdateOperation.upsert_points(points))
    print("Qdrant builds its indexes", file=sys.stderr)
    shard.optimize()
    return shard


def request(question: Row, bm25: Any, *, in_project: bool, params: Any) -> Any:
    condition = qdrant.FieldCondition("project", match=qdrant.MatchValue(question.project))
    scope = qdrant.Filter(must=[condition]) if in_project else None
    lanes = []
    for name, vector in (("meaning", question.vector), ("words", bm25.embed_query(question.text))):
        nearest = qdrant.Query.Nearest(vector, using=name)
        lanes.append(qdrant.Prefetch(CANDIDATES, nearest, params=params, filter=scope))
    return qdrant.QueryRequest(HITS, query=qdrant.Fusion.Dbsf(), prefetches=lanes)


def measure(shard: Any, bm25: Any, questions: list[Row], *, in_project: bool) -> dict[str, dict[str, float]]:
    def search(params: Any) -> list[set[int]]:
        requests = (request(question, bm25, in_project=in_project, params=params) for question in questions)
        return [{hit.id for hit in shard.query(one)} for one in requests]

    wanted = search(qdrant.SearchParams(exact=True))
    figures = {}
    for engine, beam in BEAMS.items():
        before = time.process_time()
        found = search(qdrant.SearchParams(hnsw_ef=beam))
        cpu_ms = (time.process_time() - before) * 1000 / len(questions)
        kept = sum(len(one & other) for one, other in zip(wanted, found, strict=True))
        figures[engine] = {"cpu_ms": round(cpu_ms, 2), "recall": round(kept / sum(map(len, wanted)), 3)}
    return figures


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    folder = Path(sys.argv[1])
    bm25 = qdrant.Bm25()
    shard = fill(folder, bm25)
    questions = list(rows(folder / "questions"))
    tenant = measure(shard, bm25, questions, in_project=False)
    project = measure(shard, bm25, questions, in_project=True)
    figures = {engine: {"tenant": tenant[engine], "project": project[engine]} for engine in BEAMS}
    shard.close()
    print(json.dumps(figures))


if __name__ == "__main__":
    main()
