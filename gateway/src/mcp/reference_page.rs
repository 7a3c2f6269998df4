//! docs/reference/tool-reference.md is written from the table of tools, so that the page cannot say anything else than the code.
//! `UPDATE=1` writes the page; without it the test compares.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::{env, fs};

use serde_json::Value;

use waggle_domain::base::order::Order as _;

use crate::arguments::{Field, FieldKind, Visibility};
use crate::model::outline::outline;
use crate::ops::{Entry, ToolSet, registry};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/tool-reference.md");

const COMMAND: &str = "UPDATE=1 cargo nextest run -p waggle-gateway reference_page";

/// What fields mean that have no words in the table, because `instructions` say it once or the name says it alone.
const SHARED: [(&str, &str); 28] = [
    ("label", "a short name"),
    ("content", "one statement"),
    ("node_type", "the kind of memory"),
    ("project", "what a memory belongs to; projects do not see each other"),
    ("agent_id", "a label for the calling agent"),
    ("session_id", "one conversation"),
    ("token_budget", "maximum size of the response"),
    ("cursor", "`next_cursor` of a truncated response"),
    ("format", "`text` gives one line per item"),
    ("node_id", "the memory"),
    ("memory_id", "the memory"),
    ("source_id", "the source memory"),
    ("target_id", "the target memory"),
    ("weight", "how strong the edge is"),
    ("tags", "free-form tags"),
    ("max_depth", "steps along edges"),
    ("max_nodes", "maximum number of memories"),
    ("max_topics", "maximum number of topics"),
    ("limit", "maximum number of entries"),
    ("threshold", "minimum similarity"),
    ("include_invalidated", "closed and scheduled memories, too"),
    ("confirm", "erase; without it, only the counts are reported"),
    ("dry_run", "report the effect without changing anything"),
    ("output_path", "its last part becomes the offered file name"),
    ("root_path", "like `output_path`"),
    ("input_path", "refused: the server opens no file by name"),
    ("depth", "no effect"),
    ("max_subqueries", "no effect"),
];

/// Runs of fields with which several parts of responses begin: the name of each, and a tool's part that consists of it.
const GROUPS: [(&str, &str, &str); 4] = [
    ("MEMORY", "graph_diff", "added_nodes[]"),
    ("LINK", "resolve_conflict", "edge"),
    ("EXPORT", "export_graph_html", "fields"),
    ("DELETION", "clear_all", "fields"),
];

#[test]
fn the_page_about_tools_says_what_the_table_says() {
    let page = render();
    if env::var_os("UPDATE").is_some() {
        fs::write(PAGE, page).expect("write docs/reference/tool-reference.md");
        return;
    }
    let written = fs::read_to_string(Path::new(PAGE)).unwrap_or_default();
    let stale = page
        .lines()
        .zip(written.lines().chain(std::iter::repeat("(nothing)")))
        .enumerate()
        .find(|(_, (now, before))| now != before);
    if let Some((at, (now, before))) = stale {
        panic!(
            "docs/reference/tool-reference.md, line {}: has '{before}', must have '{now}'; {COMMAND}",
            at + 1
        );
    }
    // Not assert_eq, which would print both pages.
    assert!(
        page == written,
        "docs/reference/tool-reference.md goes on behind the last tool; {COMMAND}"
    );
}

#[test]
fn every_listed_field_is_described() {
    let fields = registry::tools().flat_map(|tool| &tool.fields);
    for field in fields.filter(|field| field.visibility == Visibility::Listed) {
        assert!(!description(field).is_empty(), "{} has no description", field.name);
    }
}

fn render() -> String {
    let mut page = format!(
        "# Tool reference\n\n\
         Generated from the operation registry by `{COMMAND}`; do not edit.\n\n\
         See [Storing memories](../guide/storing.md) for examples, and [MCP](mcp.md) for paths, pagination, times\n\
         and errors.\n\n\
         * The size of a string is in bytes of UTF-8, and an optional one is empty by default. Unknown fields are refused.\n\
         * *Hidden* fields and other names are accepted for programs written for the original Waggle, but not listed to clients.\n\
         * In response fields, `?` marks one that may be absent and `[]` a list.\n\n\
         | Tool | Scopes | Read-only | Destructive | Idempotent | Core |\n|---|---|---|---|---|---|\n"
    );
    for tool in registry::tools() {
        let marks = [
            tool.is_read_only(),
            tool.is_destructive(),
            tool.is_idempotent(),
            tool.is_core,
        ];
        let marks = marks.map(|mark| if mark { "yes" } else { "" }).join(" | ");
        let scopes = Some(tool.scopes().words().join(" and ")).filter(|scopes| !scopes.is_empty());
        writeln!(
            page,
            "| [{0}](#{0}) | {1} | {marks} |",
            tool.name,
            scopes.as_deref().unwrap_or("any valid key")
        )
        .unwrap();
    }
    let (arguments, parts) = (shared(arguments_of), shared(parts_of));
    page.push_str(
        "\n## Shared arguments\n\nA tool that names one of these without a description takes it in this sense.\n\n",
    );
    page.extend(arguments.values().cloned());
    page.push_str("\n## Shared parts of responses\n\nA name in capitals stands for its fields.\n\n");
    page.extend(groups().map(|(name, fields)| format!("* `{name}`: `{fields}`\n")));
    page.extend(parts.values().cloned());
    for tool in registry::tools() {
        describe(&mut page, tool);
        list(&mut page, "Arguments", arguments_of(tool), &arguments);
        list(&mut page, "Response", parts_of(tool), &parts);
    }
    page
}

/// A name, and the list item that describes it.
type Item = (String, String);

/// The most frequent item of each name that several tools have.
fn shared(items_of: fn(&Entry) -> Vec<Item>) -> BTreeMap<String, String> {
    let mut uses: BTreeMap<Item, usize> = BTreeMap::new();
    for item in registry::tools().flat_map(items_of) {
        *uses.entry(item).or_default() += 1;
    }
    let mut repeated = Vec::from_iter(
        uses.into_iter()
            .filter(|((name, _), uses)| *uses > 1 && name != "fields"),
    );
    repeated.order_by_key(|(_, uses)| *uses);
    repeated.into_iter().map(|(item, _)| item).collect()
}

fn list(page: &mut String, title: &str, items: Vec<Item>, shared: &BTreeMap<String, String>) {
    if items.is_empty() {
        return;
    }
    let (named, own): (Vec<_>, Vec<_>) = items
        .into_iter()
        .partition(|(name, item)| shared.get(name) == Some(item));
    let names = quoted(named.iter().map(|(name, _)| name));
    writeln!(page, "\n{}", format!("**{title}:** {names}").trim_end()).unwrap();
    if !own.is_empty() {
        page.push('\n');
        page.extend(own.into_iter().map(|(_, item)| item));
    }
}

fn describe(page: &mut String, tool: &Entry) {
    let paths = ToolSet::SERVED
        .into_iter()
        .filter(|set| tool.is_in(*set))
        .map(ToolSet::path);
    write!(
        page,
        "\n## {}\n\n{}\n\nOn {}.",
        tool.name,
        tool.description,
        quoted(paths)
    )
    .unwrap();
    if !tool.aliases.is_empty() {
        write!(page, " Other names: {}.", quoted(tool.aliases)).unwrap();
    }
    page.push('\n');
}

fn arguments_of(tool: &Entry) -> Vec<Item> {
    let item = |field: &Field| {
        let mut facts = vec![kind(&field.kind)];
        facts.extend(
            field
                .default
                .iter()
                .filter(|default| **default != "")
                .map(|default| format!("default `{default}`")),
        );
        facts.extend((field.required && field.default.is_none()).then(|| "**required**".to_owned()));
        facts.extend(match field.visibility {
            Visibility::Listed => None,
            Visibility::Hidden => Some("hidden".to_owned()),
        });
        let line = format!("* `{}` ({}): {}", field.name, facts.join("; "), description(field));
        (
            field.name.to_string(),
            format!("{}\n", line.trim_end_matches([':', ' '])),
        )
    };
    tool.fields.iter().map(item).collect()
}

/// Each part of a tool's response, with its fields.
fn fields_of(tool: &Entry) -> Vec<(String, String)> {
    let parts = match outline(tool.output, tool.is_paginated()) {
        Value::Object(parts) => parts,
        fields => [("fields".to_owned(), fields)].into_iter().collect(),
    };
    let listed = |(part, fields): (String, Value)| (part, fields.as_str().unwrap().replace(' ', ", "));
    parts.into_iter().map(listed).collect()
}

fn groups() -> [(&'static str, String); GROUPS.len()] {
    GROUPS.map(|(name, tool, part)| {
        let mut parts = registry::tools().filter(|entry| entry.name == tool).flat_map(fields_of);
        (
            name,
            parts
                .find(|(other, _)| other == part)
                .expect("the tool has that part")
                .1,
        )
    })
}

fn parts_of(tool: &Entry) -> Vec<Item> {
    let groups = groups();
    let item = |(part, fields): (String, String)| {
        let title = match part.as_str() {
            "fields" => "Top level".to_owned(),
            "page" => "`page`, at the top level".to_owned(),
            _ => format!("`{part}`"),
        };
        let grouped = groups
            .iter()
            .find_map(|(name, group)| Some(format!("{name}{}", fields.strip_prefix(group.as_str())?)));
        (part, format!("* {title}: `{}`\n", grouped.unwrap_or(fields)))
    };
    fields_of(tool).into_iter().map(item).collect()
}

fn description(field: &Field) -> &str {
    let shared = SHARED
        .iter()
        .find(|(name, _)| *name == field.name && field.description.is_empty());
    shared.map_or(&field.description, |(_, description)| description)
}

fn kind(field: &FieldKind) -> String {
    match field {
        FieldKind::Text { bytes_max, .. } => format!("string up to {bytes_max}"),
        FieldKind::Word { allowed, aliases } => {
            let aliases = aliases
                .iter()
                .map(|(alias, word)| format!("; `{alias}` means `{word}`"));
            quoted(allowed) + &aliases.collect::<String>()
        }
        FieldKind::Integer { min, max } => format!("integer, {min} to {max}"),
        FieldKind::Number { min, max } => format!("number, {min} to {max}"),
        FieldKind::List { item, items_max } => format!("list of at most {items_max}: {}", kind(item)),
        FieldKind::Metadata { bytes_max } => format!("object of at most {bytes_max} bytes and 4 levels"),
        FieldKind::Depth => "integer; negative means 0".to_owned(),
        FieldKind::Flag => "boolean".to_owned(),
        FieldKind::Id => "UUID".to_owned(),
        FieldKind::Time => "time".to_owned(),
        FieldKind::Object => "object".to_owned(),
    }
}

fn quoted(words: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    words
        .into_iter()
        .map(|word| format!("`{word}`"))
        .collect::<Vec<_>>()
        .join(", ")
}
