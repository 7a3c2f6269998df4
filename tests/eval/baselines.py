"""What recall is compared with: BM25, and the product's encoder without anything else. Both rank whole messages."""

import importlib
import math
import re
import sys
from collections import Counter, defaultdict
from pathlib import Path

from conversation_sets import Conversation

K1, B = 1.2, 0.75


def bm25(conversation: Conversation) -> list[list[str]]:
    """Message ids for each question, best first."""
    stemmer = importlib.import_module("snowballstemmer").stemmer("english")

    def terms(text: str) -> list[str]:
        return list(stemmer.stemWords(re.findall(r"\w+", text.lower())))

    documents = {turn["id"]: terms(turn["text"]) for turn in conversation.turns}
    average = sum(map(len, documents.values())) / len(documents)
    postings: dict[str, dict[str, int]] = defaultdict(dict)
    for name, words in documents.items():
        for term, count in Counter(words).items():
            postings[term][name] = count
    rankings = []
    for question in conversation.questions:
        scores: dict[str, float] = defaultdict(float)
        for term in sorted(set(terms(question["question"]))):
            rarity = math.log((len(documents) + 1) / (len(postings[term]) + 0.5))
            for name, count in postings[term].items():
                scores[name] += rarity * count / (count + K1 * (1 - B + B * len(documents[name]) / average))
        rankings.append(sorted(scores, key=scores.__getitem__, reverse=True))
    return rankings


def encoder(conversation: Conversation) -> list[list[str]]:
    """By cosine, with the ONNX build of the built-in model."""
    sys.path.append(str(Path(__file__).parents[2] / "scripts/durability"))
    texts = [turn["text"] for turn in conversation.turns] + [question["question"] for question in conversation.questions]
    vectors = importlib.import_module("train").embed(texts)
    turns, questions = vectors[: len(conversation.turns)], vectors[len(conversation.turns) :]
    return [[conversation.turns[at]["id"] for at in (-(turns @ question)).argsort()] for question in questions]
