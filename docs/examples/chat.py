"""A terminal chat that remembers its user: python chat.py USER

Reads WAGGLE_URL and WAGGLE_KEY, and MODEL_URL, MODEL and MODEL_KEY for an OpenAI-compatible endpoint.
"""
# mypy: disable-error-code="import-not-found"

import asyncio
import os
import sys
from typing import Any

from openai import AsyncOpenAI
from waggle_agent import Memory


def main(user_id: str) -> None:
    model = AsyncOpenAI(base_url=os.environ["MODEL_URL"], api_key=os.environ.get("MODEL_KEY", "none"))
    memory = Memory(project="chat", user_id=user_id)
    history: list[Any] = []

    @memory.wrap
    async def chat(text: str, context: str) -> str:
        messages: list[Any] = [*history, {"role": "user", "content": f"{context}\n\n{text}".strip()}]
        response = await model.chat.completions.create(model=os.environ["MODEL"], messages=messages)
        reply = response.choices[0].message.content or ""
        history.extend([{"role": "user", "content": text}, {"role": "assistant", "content": reply}])
        return reply

    print("Type a message, or press Ctrl-D to leave.", file=sys.stderr)
    with asyncio.Runner() as runner:
        for line in filter(None, map(str.strip, sys.stdin)):
            print(runner.run(chat(line)), flush=True)
        runner.run(memory.aclose())
        runner.run(model.close())


if __name__ == "__main__":
    if len(sys.argv) != 2 or not (os.environ.get("MODEL_URL") and os.environ.get("MODEL")):
        sys.exit(__doc__)
    main(sys.argv[1])
