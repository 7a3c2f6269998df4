"""Spells a type of rustdoc's JSON as Rust does, without what may change freely: modules, names in `use`, and lifetimes."""

from typing import Any

Json = dict[str, Any]


def spelling(rust_type: Json, crate: Json) -> str:
    ((kind, inner),) = rust_type.items()
    match kind:
        case "primitive" | "generic":
            return str(inner)
        case "resolved_path":
            return _named(inner, crate)
        case "array":
            return f"[{spelling(inner['type'], crate)}; {inner['len']}]"
        case "slice":
            return f"[{spelling(inner, crate)}]"
        case "tuple":
            return f"({_listed(inner, crate)})"
        case "borrowed_ref":
            return ("&mut " if inner["is_mutable"] else "&") + spelling(inner["type"], crate)
        case "raw_pointer":
            return ("*mut " if inner["is_mutable"] else "*const ") + spelling(inner["type"], crate)
        case "function_pointer":
            inputs = [argument for _name, argument in inner["sig"]["inputs"]]
            return "fn" + _signature(inputs, inner["sig"]["output"], crate)
        case "dyn_trait":
            return "dyn " + " + ".join(sorted(_named(bound["trait"], crate) for bound in inner["traits"]))
        case "qualified_path":
            return f"{spelling(inner['self_type'], crate)}::{inner['name']}"
    raise ValueError(f"rust_types.py cannot spell a type of the kind `{kind}`")


def _listed(types: list[Json], crate: Json) -> str:
    return ", ".join(spelling(one, crate) for one in types)


def _signature(inputs: list[Json], output: Json | None, crate: Json) -> str:
    result = f" -> {spelling(output, crate)}" if output else ""
    return f"({_listed(inputs, crate)}){result}"


def _named(path: Json, crate: Json) -> str:
    definition = crate["paths"].get(str(path["id"]))
    name: str = definition["path"][-1] if definition else path["path"].split("::")[-1]
    if not path["args"]:
        return name
    if call := path["args"].get("parenthesized"):
        return name + _signature(call["inputs"], call["output"], crate)
    arguments = []
    for argument in path["args"]["angle_bracketed"]["args"]:
        if "type" in argument:
            arguments.append(spelling(argument["type"], crate))
        elif "const" in argument:
            arguments.append(argument["const"]["expr"])
    for constraint in path["args"]["angle_bracketed"]["constraints"]:
        arguments.append(f"{constraint['name']} = {spelling(constraint['binding']['equality']['type'], crate)}")
    return f"{name}<{', '.join(arguments)}>" if arguments else name
