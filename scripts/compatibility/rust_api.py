"""Checks that the offered Rust API neither shrinks nor grows, and that no type or constant changes in a way that breaks its users.

usage: rust_api.py FOLDER_OF_RUSTDOC_JSON

rustdoc leaves out what is #[doc(hidden)], so such an item counts as absent.
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import lists
from rust_types import spelling

Json = dict[str, Any]

# They only serve this repository's tests and its binary.
INTERNAL = ("waggle_tests", "waggle_chaos", "waggle_fuzz", "waggle_launcher", "waggle_runtime", "waggle_documents")


class Item(NamedTuple):
    crate: Json
    id: int

    @property
    def json(self) -> Json:
        found: Json = self.crate["index"][str(self.id)]
        return found

    @property
    def kind(self) -> str:
        return str(next(iter(self.json["inner"])))

    @property
    def inner(self) -> Any:
        return self.json["inner"][self.kind]

    @property
    def is_generated(self) -> bool:
        return "/out/" in (self.json["span"] or {}).get("filename", "")

    def members(self) -> list[int | None]:
        """Its variants or fields, with None for the private or hidden ones."""
        if self.kind == "enum":
            return list(self.inner["variants"] + [None] * self.inner["has_stripped_variants"])
        if self.kind not in ("struct", "variant") or isinstance(self.inner["kind"], str):
            return []
        (shape,) = self.inner["kind"].values()
        return list(shape if isinstance(shape, list) else shape["fields"] + [None] * shape["has_stripped_fields"])

    @property
    def is_exhaustive(self) -> bool:
        """Whether another crate can construct it, or match it without a wildcard."""
        is_type = self.kind in ("struct", "enum", "variant")
        return is_type and None not in self.members() and "non_exhaustive" not in self.json["attrs"]


class Workspace:
    def __init__(self, folder: Path) -> None:
        files = [file for file in folder.glob("waggle_*.json") if file.stem not in INTERNAL]
        self.crates = {file.stem: json.loads(file.read_text()) for file in files}
        self.defined = {
            (entry["kind"], *entry["path"]): Item(crate, int(number))
            for crate in self.crates.values()
            for number, entry in crate["paths"].items()
            if entry["crate_id"] == 0 and number in crate["index"]
        }

    def resolve(self, crate: Json, number: int) -> Item | None:
        """Follows a re-export, also into another of our crates."""
        if str(number) in crate["index"]:
            return Item(crate, number)
        entry = crate["paths"].get(str(number))
        return self.defined.get((entry["kind"], *entry["path"])) if entry else None

    def exports(self, module: Item) -> dict[str, list[Item | None]]:
        named: dict[str, list[Item | None]] = {}
        globbed: dict[str, list[Item | None]] = {}
        for item in (Item(module.crate, number) for number in module.inner["items"]):
            if item.kind != "use":
                named.setdefault(item.json["name"], []).append(item)
                continue
            target = self.resolve(item.crate, item.inner["id"])
            if not item.inner["is_glob"]:
                named.setdefault(item.inner["name"], []).append(target)
            elif target and target.kind == "module":
                globbed |= self.exports(target)
        return globbed | named

    def walk(self, path: str, item: Item | None) -> Iterator[tuple[str, Item | None]]:
        yield path, item
        if item and item.kind == "module":
            for name, children in self.exports(item).items():
                for child in children:
                    yield from self.walk(f"{path}::{name}", child)

    def items(self) -> Iterator[tuple[str, Item | None]]:
        for name, crate in self.crates.items():
            yield from self.walk(name, Item(crate, crate["root"]))


def members(item: Item) -> Iterator[str]:
    """The variants and fields that a user of an exhaustive type has to name."""
    if item.is_exhaustive:
        for member in (Item(item.crate, number) for number in item.members() if number is not None):
            yield member.json["name"]
            yield from (f"{member.json['name']}.{field}" for field in members(member))


def shapes(items: list[tuple[str, Item | None]]) -> set[str]:
    """A line for each exhaustive type, with its members except those that rust-additions.txt allows."""
    allowed = lists.read("rust-additions")
    lines = set()
    for path, item in items:
        if item and item.is_exhaustive:
            owner = "::".join(item.crate["paths"][str(item.id)]["path"])
            may_grow = item.kind == "enum" or item.is_generated
            names = [name for name in members(item) if not (may_grow and f"{owner}::{name.split('.')[0]}" in allowed)]
            lines.add(" ".join([path, *sorted(names)]))
    return lines


def associated_items(item: Item) -> Iterator[Item]:
    """Those that a trait declares, or that a type has apart from any trait."""
    if item.kind == "trait":
        yield from (Item(item.crate, number) for number in item.inner["items"])
    elif item.kind in ("struct", "enum", "union"):
        for block in (Item(item.crate, number) for number in item.inner["impls"]):
            if block.inner["trait"] is None:
                yield from (Item(item.crate, number) for number in block.inner["items"])


def constants(items: list[tuple[str, Item | None]]) -> set[str]:
    """A line for each constant, static and type alias, with its type. cargo-semver-checks does not compare those."""
    lines = set()
    for path, item in items:
        if item is None:
            continue
        if item.kind in ("constant", "static", "type_alias"):
            lines.add(f"{path}: {spelling(item.inner['type'], item.crate)}")
        for member in associated_items(item):
            if member.kind == "assoc_const":
                lines.add(f"{path}::{member.json['name']}: {spelling(member.inner['type'], item.crate)}")
    return lines


def inner_items(items: list[tuple[str, Item | None]]) -> list[tuple[str, Item | None]]:
    """The methods and associated items, and the fields and variants of types that may grow."""
    found: list[tuple[str, Item | None]] = []
    for path, item in items:
        if item is None:
            continue
        # A protocol message may gain a field, and with it an accessor. rust-additions.txt lists those.
        if item.is_generated:
            continue
        inner = list(associated_items(item))
        if not item.is_exhaustive:
            inner += [Item(item.crate, number) for number in item.members() if number is not None]
        found += [(f"{path}::{member.json['name']}", member) for member in inner]
    return found


def compare_frozen(name: str, items: list[tuple[str, Item | None]]) -> list[str]:
    """The list gains only further paths of released items, as after a move or a rename."""
    released = lists.released(name)
    known = {id(item.json) for path, item in items if item and path in released}
    new = set()
    for path, item in items:
        is_released = path in released or (item is not None and id(item.json) in known)
        # A module offers only its items. A clone without the history cannot tell what was released.
        is_module = item is not None and item.kind == "module"
        if released and not is_released and not is_module:
            new.add(path)
    problems = [f"`{path}` is a new export; make it private or #[doc(hidden)]" for path in new]
    # A refused export must not get into the list under UPDATE=1, and neither must its module.
    current = {path for path, _ in items if not new or path in released}
    return problems + lists.compare(name, current)


def main() -> None:
    items = list(Workspace(Path(sys.argv[1])).items())
    problems = compare_frozen("rust-paths", items)
    problems = problems or compare_frozen("rust-members", inner_items(items))
    problems = problems or lists.compare("rust-constants", constants(items), "is gone or has another type; add a new name instead")
    advice = "has changed; add a new type instead, or see docs/develop/compatibility.md"
    lists.finish(problems or lists.compare("rust-exhaustive-types", shapes(items), advice))


if __name__ == "__main__":
    main()
