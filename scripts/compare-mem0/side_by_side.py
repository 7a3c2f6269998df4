"""Stores and searches the same texts in Waggle Cluster and in mem0 with pgvector and spaCy: same model, no LLM, one client."""

# mypy: disable-error-code="import-not-found, import-untyped"

import argparse
import http.client
import importlib
import json
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download
from tokenizers import Tokenizer

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import launcher

MODEL = "Xenova/all-MiniLM-L6-v2"
FILLED = 2000
ROUNDS = 3
CALLS = 150
HITS = 10
QUERY_WORDS = 10


def texts_in(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        if isinstance(value.get("text"), str) and value["text"].strip():
            yield value["text"]
        value = list(value.values())
    for inner in value if isinstance(value, list) else []:
        yield from texts_in(inner)


def read_texts(file: Path) -> list[str]:
    content = file.read_text(encoding="utf-8-sig")
    values = [json.loads(line) for line in content.split("\n") if line.strip()] if file.suffix == ".jsonl" else json.loads(content)
    return list(dict.fromkeys(texts_in(values)))


class Embedder:
    """The quantised model on ONNX Runtime, in place of mem0's own embedder, which needs PyTorch."""

    def __init__(self) -> None:
        self.session = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model_quantized.onnx"))
        self.tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json"))
        self.tokenizer.no_padding()
        self.tokenizer.enable_truncation(256)

    def embed(self, text: str, _action: str | None = None) -> list[float]:
        ids = np.array([self.tokenizer.encode(text).ids], dtype=np.int64)
        inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
        vector = self.session.run(None, inputs)[0][0].mean(axis=0)
        return list((vector / np.linalg.norm(vector)).tolist())

    def embed_batch(self, texts: list[str], _action: str | None = None) -> list[list[float]]:
        return [self.embed(text) for text in texts]


class Mem0:
    """The library in this process, and PostgreSQL with its default, synchronous commits."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            port = probe.getsockname()[1]
        # PostgreSQL refuses to run as root.
        user = ["unshare", "--map-user=1000"] if os.geteuid() == 0 else []
        data = str(folder / "postgres")
        subprocess.run([*user, "initdb", "-D", data, "-U", "bench", "-E", "UTF8"], check=True, capture_output=True)
        control = [*user, "pg_ctl", "-D", data, "-s", "-w", "-l", str(folder / "postgres.log")]
        subprocess.run([*control, "-o", f"-h 127.0.0.1 -p {port} -k ''", "start"], check=True)
        stack.callback(subprocess.run, [*control, "-m", "fast", "stop"], check=True)

        # mem0 would download a missing model, or go on without it.
        if not importlib.import_module("spacy.util").is_package("en_core_web_sm"):
            sys.exit("spaCy's model en_core_web_sm is not installed")
        os.environ.update(MEM0_TELEMETRY="False", MEM0_DIR=str(folder))
        # It reads these at its import.
        library = importlib.import_module("mem0")

        unused = {"provider": "openai", "config": {"api_key": "dummy", "openai_base_url": "http://127.0.0.1:9"}}
        store = {"connection_string": f"postgresql://bench@127.0.0.1:{port}/postgres", "embedding_model_dims": 384, "hnsw": True}
        config = {"llm": unused, "embedder": unused, "vector_store": {"provider": "pgvector", "config": store}}
        self.memory = library.Memory.from_config({**config, "history_db_path": str(folder / "history.db")})
        self.memory.embedding_model = Embedder()

    def store(self, text: str) -> None:
        self.memory.add(text, user_id="bench", infer=False)

    def search(self, query: str) -> int:
        return len(self.memory.search(query, top_k=HITS, filters={"user_id": "bench"})["results"])


class Waggle:
    """`waggle dev`, over MCP."""

    def __init__(self, binary: str, folder: Path, stack: ExitStack) -> None:
        # Every store waits for its embedding, as in mem0.
        env = {"WAGGLE_LOG": "error", "WAGGLE__RECALL__ENCODER_DEFERRAL_BUDGET": "5s"}
        server = stack.enter_context(launcher.dev(binary, env=env, data=folder / "waggle", show_log=True))
        self.connection = http.client.HTTPConnection(server.url.removeprefix("http://"))
        self.headers = {"authorization": f"Bearer {server.api_key}", "content-type": "application/json", "accept": "application/json"}

    def call(self, name: str, **arguments: Any) -> Any:
        message = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": name, "arguments": arguments}}
        self.connection.request("POST", "/mcp", json.dumps(message).encode(), self.headers)
        result = json.load(self.connection.getresponse())["result"]
        if result.get("isError"):
            raise RuntimeError(result["content"])
        return result["structuredContent"]

    def store(self, text: str) -> None:
        self.call("store_node", project="bench", node_type="fact", label=" ".join(text.split()[:5]), content=text)

    def search(self, query: str) -> int:
        return len(self.call("query_graph", project="bench", query=query, max_nodes=HITS)["nodes"])


def rate(call: Callable[[str], int | None], texts: list[str]) -> float:
    began = time.perf_counter()
    results = [call(text) for text in texts]
    seconds = time.perf_counter() - began
    hits = [result for result in results if result is not None]
    if hits:
        print(f"{call.__qualname__}: {statistics.mean(hits):.1f} hits on average", file=sys.stderr)
    return len(texts) / seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("texts", type=Path)
    arguments = parser.parse_args()
    texts = read_texts(arguments.texts)
    if len(texts) < FILLED + ROUNDS * CALLS:
        sys.exit(f"{arguments.texts} has {len(texts)} different texts, and {FILLED + ROUNDS * CALLS} are needed")
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        systems: list[Mem0 | Waggle] = [Mem0(folder, stack), Waggle(arguments.binary, folder, stack)]
        for system in systems:
            print(f"storing {FILLED} memories in {type(system).__name__}", file=sys.stderr)
            rate(system.store, texts[:FILLED])
        queries = [" ".join(text.split()[:QUERY_WORDS]) + "?" for text in texts]
        for name, inputs in [("search", queries), ("store", texts)]:
            parts = [inputs[FILLED + number * CALLS :][:CALLS] for number in range(ROUNDS)]
            rounds = [[rate(getattr(system, name), part) for system in systems] for part in parts]
            theirs, ours = (round(statistics.median(rates), 1) for rates in zip(*rounds, strict=True))
            print(json.dumps({"call": name, "waggle_per_s": ours, "mem0_per_s": theirs, "ratio": round(ours / theirs, 2)}))


if __name__ == "__main__":
    main()
