#!/usr/bin/env python3
"""Recall quality on every conversation benchmark in a folder, over MCP, beside BM25 and the encoder alone."""

import argparse
import json
import os
import re
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import fmean

import baselines
import conversation_sets
from conversation_sets import Conversation, Record
from locomo import Mcp, counter, own_server, say, wait_for_vectors

DEPTH = 30
COLUMNS = ("recall@10", "mrr", "shown", "current_first", "text_share", "weak", "unrelated_weak")
# Invented questions about subjects that everyday conversations leave out.
UNRELATED = Path(__file__).with_name("unrelated.txt").read_text().splitlines()
# What precedes the remembered text in a line of the plain-text form.
LINE_START = re.compile(r"#\w{8} [\d-]+ (\[[^\]]*\] )?")


def store(mcp: Mcp, conversation: Conversation) -> dict[str, str]:
    """Returns the message that each stored turn is, and that each memory first came with."""
    source: dict[str, str] = {}
    for exchange in conversation.exchanges():
        first, said = exchange[0], {turn["role"]: turn["text"] for turn in exchange}
        arguments = {
            "project": conversation.name,
            "session_id": f"{conversation.name}/{first['session']}",
            "observed_at": first["at"],
            "user_message": said.get("user", ""),
            "assistant_response": said.get("assistant", ""),
        }
        stored = mcp.call("observe_conversation", arguments)
        source |= zip(stored["transcript_ids"], [turn["id"] for turn in exchange if turn["text"].strip()])
        source = {node["id"]: first["id"] for node in stored.get("stored_nodes", [])} | source
    return source


def messages(response: Record, source: dict[str, str]) -> list[str]:
    turns = {node["id"]: node.get("turn_ids") for node in response["nodes"]}
    ids = [each for hit in response.get("fusion_hits", []) for each in turns.get(hit["id"]) or [hit["id"]]]
    return list(dict.fromkeys(source[each] for each in ids if each in source))


def measure(conversation: Conversation, question: Record, ranking: list[str]) -> dict[str, float]:
    exchange = {turn["id"]: number for number, turns in enumerate(conversation.exchanges()) for turn in turns}
    order = [exchange[message] for message in ranking[:DEPTH]]

    def ranks(field: str) -> list[float]:
        wanted = {exchange.get(message, -1) for message in question[field]}
        return [order.index(number) + 1 if number in order else float("inf") for number in wanted]

    figures = {
        "recall@10": fmean(rank <= 10 for rank in ranks("gold")),
        "mrr": 1 / min(ranks("gold")),
        "found": fmean(rank <= DEPTH for rank in ranks("gold")),
    }
    if "current" in question:
        figures["current_first"] = float(min(ranks("current")) < min(ranks("outdated")))
    return figures


def is_weak(response: Record) -> bool:
    return bool(response.get("weak") or response.get("empty_reason"))


def unrelated_weak(mcp: Mcp, conversation: Conversation) -> float:
    return fmean(is_weak(mcp.call("query_graph", {"query": query, "project": conversation.name})) for query in UNRELATED)


def ask(mcp: Mcp, conversation: Conversation, question: Record, source: dict[str, str]) -> dict[str, float]:
    arguments = {"query": question["question"], "project": conversation.name}
    deep = mcp.call("query_graph", arguments | {"max_nodes": 50, "token_budget": 20_000})
    default = mcp.call("query_graph", arguments)
    plain = mcp.call("query_graph", arguments | {"format": "text"})["text"]
    remembered = "".join(line[start.end() :] for line in plain.split("\n") if (start := LINE_START.match(line)))
    return measure(conversation, question, messages(deep, source)) | {
        "shown": measure(conversation, question, messages(default, source))["found"],
        "text_share": len(remembered.encode()) / len(plain.encode()),
        "weak": is_weak(default),
    }


def product(mcp: Mcp, conversations: list[Conversation]) -> Record:
    progress = counter(len(conversations), "conversations stored")
    with ThreadPoolExecutor(2) as pool:
        sources = []
        for source in pool.map(lambda conversation: store(mcp, conversation), conversations):
            sources.append(source)
            progress()
        wait_for_vectors(mcp)
        asked = [(each, question, source) for each, source in zip(conversations, sources) for question in each.questions]
        say(f"asking {len(asked)} questions")
        figures = means(list(pool.map(lambda job: ask(mcp, *job), asked)))
        say(f"asking {len(UNRELATED)} unrelated questions of each conversation")
        return figures | {"unrelated_weak": round(fmean(pool.map(lambda each: unrelated_weak(mcp, each), conversations)), 3)}


def means(results: list[dict[str, float]]) -> Record:
    values: dict[str, list[float]] = defaultdict(list)
    for result in results:
        for name in COLUMNS:
            values[name] += [result[name]] if name in result else []
    figures = {name: round(fmean(found), 3) for name, found in values.items() if found}
    return {"questions": len(results), "pairs": len(values["current_first"]), **figures}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--data", type=Path, required=True, help="the folder with the sets")
    parser.add_argument("--sets", nargs="+", help="only the sets whose names start like this")
    parser.add_argument("--binary", default=os.environ.get("WAGGLE_BIN", "waggle"))
    parser.add_argument("--no-baselines", action="store_true", help="skip BM25 and the encoder")
    parser.add_argument("--json", action="store_true", help="print one JSON object for each row")
    options = parser.parse_args()
    try:
        sets = conversation_sets.find(options.data)
    except ValueError as error:
        parser.error(str(error))
    chosen = {name: found for name, found in sets.items() if name.startswith(tuple(options.sets or [""]))}
    if not chosen:
        parser.error(f"--sets matches none of {', '.join(sets)}")
    rows = []
    for name, conversations in chosen.items():
        for system in () if options.no_baselines else (baselines.bm25, baselines.encoder):
            say(f"{name}: {system.__name__}")
            results = [measure(each, *pair) for each in conversations for pair in zip(each.questions, system(each))]
            rows.append({"set": name, "system": system.__name__, **means(results)})
        say(f"{name}: waggle")
        with own_server(options.binary, ["--admin-listen", "127.0.0.1:0"]) as (url, key):
            rows.append({"set": name, "system": "waggle", **product(Mcp(url, key), conversations)})
    if options.json:
        print(*map(json.dumps, rows), sep="\n")
        return
    names = ("set", "system", "questions", "pairs", *COLUMNS)
    for cells in [names, *([row.get(name, "") for name in names] for row in rows)]:
        print("".join(f"{cell!s:14}" for cell in cells).rstrip())


if __name__ == "__main__":
    main()
