"""The timed calls. `p50` is a project of median size in the year of `make bench-day`, and `p1` is its largest."""

import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

from waggle_agent import Client

from .doors import Doors

PROJECT = "p50"
LARGEST = "p1"
AGENT = "/mcp/agent"
# bench-views.ts waits this long for further requests.
STUDIO_QUIET_SECONDS = 0.1
VIEWS = {
    "home": "page=home",
    "activity": "page=activity",
    "inbox": "page=inbox",
    "people": "page=people",
    "overview": "page=overview",
    "graph": "page=graph",
    "trash": "page=trash",
    "import and export": "page=transfer",
    "project": f"page=project&project={PROJECT}",
    "project, largest": f"page=project&project={LARGEST}",
    "project page": f"page=context&project={PROJECT}",
    "list": f"page=memories&project={PROJECT}",
    "conversations": f"page=conversations&project={PROJECT}",
    "conversations, largest": f"page=conversations&project={LARGEST}",
}


@dataclass
class Timed:
    feature: str
    interface: str
    call: Callable[[Any], object]
    # Its result is the argument of `call`, and its time does not count.
    prepare: Callable[[], object]
    overhead_seconds: float = 0.0


def new_id() -> str:
    return uuid.uuid4().hex


def note(doors: Doors, project: str = PROJECT) -> dict[str, str]:
    content = doors.text(24)
    return {"project": project, "label": content[:40], "content": content, "node_type": "fact"}


def stored(doors: Doors, project: str = PROJECT) -> str:
    return str(doors.rest("POST", "tools/store_node", note(doors, project))["id"])


def exchange(doors: Doors, project: str = PROJECT) -> dict[str, object]:
    messages = [{"role": "user", "content": doors.text(30)}, {"role": "assistant", "content": doors.text(120)}]
    return {"project": project, "agent_id": "claude-code", "session_id": new_id(), "messages": messages}


def fill(doors: Doors, *, is_year: bool) -> None:
    for _ in range(0 if is_year else 50):
        for project in (PROJECT, LARGEST):
            stored(doors, project)
            doors.rest("POST", "transcripts/handoff?episodes=true", exchange(doors, project))
    user = Client(doors.url, doors.key, project="shop", user_id="ada")
    for _ in range(20):
        user.add(doors.text(12))
    # The packages repeat a search until its index is loaded.
    Client(doors.url, doors.key, timeout=300, retries=100).search(doors.text(9))


def searches(doors: Doors, feature: str, project: str) -> Iterator[Timed]:
    timed = partial(Timed, feature, prepare=lambda: doors.text(9))
    client = Client(doors.url, doors.key, project=project)
    yield timed("MCP", lambda text: doors.tool(AGENT, "query_graph", query=text, project=project))
    yield timed("MCP, all", lambda text: doors.tool("/mcp", "query_graph", query=text, project=project))
    yield timed("REST", lambda text: doors.rest("POST", "search", {"query": text, "project": project}))
    yield timed("command", lambda text: doors.command("memory", "search", text, *(["--project", project] if project else [])))
    yield timed("Python", client.search)
    yield timed("TypeScript", lambda text: doors.ask_worker("package", name="search", project=project, text=text))
    yield view(doors, feature, lambda: f"page=search&project={project}&q={doors.text(9)}")


def writes(doors: Doors) -> Iterator[Timed]:
    client = Client(doors.url, doors.key, project=PROJECT)
    package = partial(doors.ask_worker, "package", project=PROJECT)
    timed = partial(Timed, "store", prepare=lambda: note(doors))
    yield timed("MCP", lambda one: doors.tool(AGENT, "store_node", **one))
    yield timed("REST", lambda one: doors.rest("POST", "graph/nodes", one))
    yield timed("command", lambda one: doors.command("memory", "add", one["content"], "--project", PROJECT))
    yield timed("Python", lambda one: client.add(one["content"]))
    yield timed("TypeScript", lambda one: package(name="add", text=one["content"]))
    timed = partial(Timed, "edit", prepare=lambda: stored(doors))
    yield timed("MCP", lambda id: doors.tool(AGENT, "update_node", node_id=id, content=doors.text(24)))
    yield timed("REST", lambda id: doors.rest("PATCH", f"graph/nodes/{id}", {"content": doors.text(24)}))
    yield timed("command", lambda id: doors.command("memory", "edit", id, doors.text(24)))
    yield timed("Python", lambda id: client.update(id, doors.text(24)))
    yield timed("TypeScript", lambda id: package(name="update", id=id, text=doors.text(24)))
    timed = partial(Timed, "delete", prepare=lambda: stored(doors))
    yield timed("MCP", lambda id: doors.tool(AGENT, "delete_node", node_id=id))
    yield timed("REST", lambda id: doors.rest("DELETE", f"graph/nodes/{id}"))
    yield timed("command", lambda id: doors.command("memory", "delete", id))
    yield timed("Python", client.delete)
    yield timed("TypeScript", lambda id: package(name="delete", id=id))
    yield Timed("forget", "MCP", lambda id: doors.tool(AGENT, "delete_node", node_id=id, reason="asked_to_forget"), lambda: stored(doors))
    yield Timed("move", "command", lambda id: doors.command("memory", "edit", id, "--move-to", ".personal"), lambda: stored(doors))
    timed = partial(Timed, "record", prepare=lambda: doors.text(30))
    observed = {"assistant_response": "Noted.", "project": PROJECT}
    yield timed("MCP", lambda text: doors.tool(AGENT, "observe_conversation", user_message=text, **observed))
    yield timed("REST", lambda text: doors.rest("POST", "tools/observe_conversation", {"user_message": text, **observed}))
    yield timed("Python", lambda text: client.record(text, "Noted.", session_id=new_id()))
    yield timed("TypeScript", lambda text: package(name="record", id=new_id(), text=text))


def reads(doors: Doors) -> Iterator[Timed]:
    client = Client(doors.url, doors.key, project=PROJECT)
    package = partial(doors.ask_worker, "package", project=PROJECT)
    memory = stored(doors)
    timed = partial(Timed, "read one", prepare=lambda: memory)
    yield timed("MCP", lambda id: doors.tool(AGENT, "memory_replay", memory_id=id))
    yield timed("REST", lambda id: doors.rest("GET", f"graph/nodes/{id}"))
    yield timed("command", lambda id: doors.command("memory", "show", id))
    yield timed("Python", client.get)
    yield timed("TypeScript", lambda id: package(name="get", id=id))
    timed = partial(Timed, "list", prepare=str)
    yield timed("MCP", lambda _: doors.tool(AGENT, "query_graph", query="", project=PROJECT))
    yield timed("REST", lambda _: doors.rest("POST", "list", {"project": PROJECT, "limit": 50}))
    yield timed("command", lambda _: doors.command("memory", "list", "--project", PROJECT, "--limit", "50"))
    yield timed("Python", lambda _: client.list_page(limit=50))
    yield timed("TypeScript", lambda _: package(name="list"))
    timed = partial(Timed, "context", prepare=lambda: doors.text(9))
    yield timed("MCP", lambda text: doors.tool(AGENT, "prime_context", project=PROJECT, query=text))
    yield timed("REST", lambda text: doors.rest("POST", "context", {"project": PROJECT, "query": text}))
    yield timed("Python", client.context)
    yield timed("TypeScript", lambda text: package(name="context", text=text))


def end_users(doors: Doors) -> Iterator[Timed]:
    shop = Client(doors.url, doors.key, project="shop")
    user = shop.for_user("ada")
    for verb in ("add", "search", "context"):
        timed = partial(Timed, f"end user: {verb}", prepare=lambda: doors.text(12))
        yield timed("Python", getattr(user, verb))
        yield timed("TypeScript", partial(ask_for_user, doors, f"user{verb.title()}"))
    yield Timed("end users", "Python", lambda _: shop.users(), str)
    yield Timed("end users", "TypeScript", partial(ask_for_user, doors, "users"), str)
    yield Timed("end user: list", "Python", lambda _: user.list(), str)
    yield Timed("end user: export", "Python", lambda _: user.export(), str)

    def new_user() -> Client:
        one = shop.for_user(new_id())
        one.add(doors.text(12))
        return one

    yield Timed("end user: delete", "Python", Client.delete_user, new_user)


def ask_for_user(doors: Doors, name: str, text: str) -> None:
    doors.ask_worker("package", name=name, text=text)


def hooks(doors: Doors, suffix: str, project: str) -> Iterator[Timed]:
    def start(session: str) -> str:
        doors.hook(project, "SessionStart", session, source="startup")
        return session

    def prompt(session: str) -> str:
        doors.hook(project, "UserPromptSubmit", session, prompt=doors.text(30))
        return session

    def answer(session: str) -> str:
        doors.hook(project, "Stop", session, last_assistant_message=doors.text(120))
        return session

    yield Timed(f"project page{suffix}", "hook", start, new_id)
    yield Timed(f"project page{suffix}", "REST", lambda _: doors.rest("GET", f"page?project={project}&personal=true"), str)
    yield Timed(f"project page{suffix}", "command", lambda _: doors.command("page", "show", "--project", project), str)
    yield Timed(f"briefing{suffix}", "MCP", lambda _: doors.tool(AGENT, "prime_context", project=project), str)
    yield Timed(f"first prompt{suffix}", "hook", prompt, lambda: start(new_id()))
    yield Timed(f"later prompt{suffix}", "hook", prompt, lambda: answer(prompt(start(new_id()))))
    yield Timed(f"exchange{suffix}", "hook", answer, lambda: prompt(start(new_id())))
    yield Timed(f"exchange{suffix}", "REST", partial(doors.rest, "POST", "transcripts/handoff?episodes=true"), lambda: exchange(doors, project))


def others(doors: Doors) -> Iterator[Timed]:
    """Calls that take no new text."""
    tools: dict[str, tuple[str, str, dict[str, object]]] = {
        "briefing, no project": (AGENT, "prime_context", {}),
        "briefing, all projects": (AGENT, "prime_context", {"project": ".all"}),
        "list, largest": (AGENT, "query_graph", {"query": "", "project": LARGEST}),
        "list of a week": (AGENT, "query_graph", {"query": "", "since": "7d"}),
        "what changed": (AGENT, "query_graph", {"query": "What changed last week?"}),
        "research": ("/mcp/research", "search", {"query": doors.text(9)}),
        "statistics": ("/mcp", "get_stats", {}),
        "topics": ("/mcp", "get_topics", {"project": PROJECT}),
        "timeline": ("/mcp", "timeline", {}),
        "changes": ("/mcp", "graph_diff", {"since": "7d"}),
        "conflicts": ("/mcp", "list_conflicts", {}),
        "duplicates": ("/mcp", "dedup_candidates", {"project": PROJECT}),
        "scopes": ("/mcp", "list_context_scopes", {}),
    }
    for feature, (endpoint, name, arguments) in tools.items():
        yield Timed(feature, "MCP", partial(call_tool, doors, endpoint, name), arguments.copy)
    paths = {
        "projects": "me/projects",
        "usage": "usage",
        "statistics of messages": "transcripts/stats",
        "curator's backlog": f"curation/sessions?project={PROJECT}",
        "export": f"graph/export?project={PROJECT}&format=json",
    }
    for feature, path in paths.items():
        yield Timed(feature, "REST", partial(doors.send, "GET"), partial(str, f"/api/{path}"))
    commands = {
        "projects": "project list",
        "people": "person list",
        "trash": "trash list",
        "messages": "transcript list",
        "sources": f"source list --project {PROJECT}",
        "identity": "whoami",
        "export": f"export --project {PROJECT} --format json --output export.json",
    }
    for feature, line in commands.items():
        yield Timed(feature, "command", lambda words: doors.command(*words), line.split)


def call_tool(doors: Doors, endpoint: str, name: str, arguments: dict[str, object]) -> None:
    doors.tool(endpoint, name, **arguments)


def documents(doors: Doors) -> Iterator[Timed]:
    def folder() -> str:
        name = new_id()
        for number in range(10):
            sections = [f"## {doors.text(3)}\n\n{doors.text(100)}\n" for _ in range(3)]
            doors.laptop.write(f"{name}/page-{number}.md", "\n".join(sections))
        return name

    def load(name: str) -> str:
        doors.command("import", name, "--documents", "--source", name, "--project", "handbook")
        return name

    yield Timed("import ten pages", "command", load, folder)
    yield Timed("import them unchanged", "command", load, lambda: load(folder()))


def view(doors: Doors, feature: str, address: Callable[[], str]) -> Timed:
    def leave() -> str:
        doors.ask_worker("studio", view="page=sign-ins")
        return address()

    return Timed(feature, "Studio", lambda to: doors.ask_worker("studio", view=to), leave, STUDIO_QUIET_SECONDS)


def all_calls(doors: Doors) -> Iterator[Timed]:
    yield from searches(doors, "search", PROJECT)
    yield from searches(doors, "search, all projects", "")
    yield from reads(doors)
    yield from writes(doors)
    yield from end_users(doors)
    yield from hooks(doors, "", PROJECT)
    yield from hooks(doors, ", largest", LARGEST)
    yield from others(doors)
    yield from documents(doors)
    for feature, address in VIEWS.items():
        yield view(doors, feature, partial(str, address))
