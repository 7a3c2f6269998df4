//! `waggle memory`: a small client of the same tools that agents use.

pub(super) mod change;
mod list;
mod recheck;
pub(super) mod summary;

use anyhow::Result;
use serde_json::{Map, Value, json};
use waggle_config::limits::{TOKEN_BUDGET_DEFAULT, TOKEN_BUDGET_MAX};
use waggle_domain::base::owner::person_of;
use waggle_formats::foreign::{has_unclosed_private, private_ranges, without_private_ranges};

use crate::client::{ClientArgs, percent};
use crate::failure::{self, Failure};
use crate::output::{Detail, Format, OutputArgs, decode, print_error, table};
use crate::project::Project;
use crate::responses::{Memory, Recall};

/// A label of ours is a line of the content; the gateway's bound is in bytes.
const LABEL_CHARS_MAX: usize = 80;
/// Of a memory's text in a list; `waggle memory show` has all of it.
const CELL_CHARS_MAX: usize = 100;
pub const KINDS: [&str; 7] = [
    "fact",
    "entity",
    "concept",
    "preference",
    "decision",
    "question",
    "note",
];

/// The stored kinds, and the words of the project page.
fn kind_words() -> clap::builder::PossibleValuesParser {
    clap::builder::PossibleValuesParser::new(KINDS.into_iter().chain(["rule", "trap"]))
}

#[derive(clap::Subcommand)]
pub enum Verb {
    /// Store a memory.
    Add(Add),
    /// Search memories, best match first.
    Search(Search),
    /// List memories, oldest first.
    List(list::Args),
    /// Show every text of a memory, with its versions and its evidence.
    Show(Show),
    /// Change a memory or retire it. Earlier versions are kept.
    Edit(change::Edit),
    /// Delete a memory with its history, into the trash if that is on. Its source turns stay; see `waggle erase`.
    Delete(change::Delete),
    /// List stored merges and closures that the current rules would reject, and optionally undo them.
    Recheck(recheck::Args),
}

#[derive(clap::Args)]
pub struct Add {
    /// The text to store.
    content: String,
    /// A short title. Default: the beginning of the content.
    #[arg(long)]
    label: Option<String>,
    #[arg(long, default_value = "fact", value_parser = kind_words())]
    kind: String,
    /// A tag. May be repeated.
    #[arg(long = "tag")]
    tags: Vec<String>,
    /// The ID of a memory that this one replaces. May be repeated.
    #[arg(long, value_name = "ID")]
    supersedes: Vec<String>,
    #[command(flatten)]
    scope: Scope,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
pub struct Search {
    /// The question, or words to look for.
    query: String,
    /// Maximum number of results.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=200))]
    limit: u16,
    #[command(flatten)]
    scope: Scope,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
pub struct Show {
    /// The memory ID, as printed by `search` and `add`.
    id: String,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
struct Scope {
    /// The project.
    #[arg(long)]
    project: Option<String>,
    /// The agent ID.
    #[arg(long)]
    agent_id: Option<String>,
    /// The session ID.
    #[arg(long)]
    session_id: Option<String>,
}

impl Scope {
    fn put_into(&self, arguments: &mut Map<String, Value>) {
        for (name, value) in [
            ("project", &self.project),
            ("agent_id", &self.agent_id),
            ("session_id", &self.session_id),
        ] {
            if let Some(value) = value {
                arguments.insert(name.to_owned(), json!(value));
            }
        }
    }
}

pub fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Recheck(args) => recheck::run(&args),
        Verb::List(args) => list::run(&args),
        Verb::Edit(args) => change::edit(&args),
        Verb::Delete(args) => change::delete(&args),
        Verb::Add(args) => {
            let mut arguments = Map::new();
            let mut content = args.content.clone();
            // The label is made of the content. The gateway refuses a tag that is not closed.
            if !has_unclosed_private(&content) && !private_ranges(&content).is_empty() {
                content = without_private_ranges(&content);
                print_error("note: the text between <private> tags is left out");
            }
            let label = args.label.clone().unwrap_or_else(|| label_of(&content));
            arguments.insert("label".into(), json!(label));
            arguments.insert("content".into(), json!(content));
            arguments.insert("node_type".into(), json!(args.kind));
            if !args.tags.is_empty() {
                arguments.insert("tags".into(), json!(args.tags));
            }
            if !args.supersedes.is_empty() {
                arguments.insert("supersedes".into(), json!(args.supersedes));
            }
            args.scope.put_into(&mut arguments);
            let client = args.client.public()?;
            let (data, text) = client.tool("store_node", &Value::Object(arguments))?;
            let memory: Memory = decode(&data)?;
            let given = args.scope.project.as_deref().unwrap_or_default();
            if let Some(here) = Project::here().filter(|here| given.is_empty() || here.is_mistaken_as(given)) {
                print_error(&format!(
                    "note: to store a memory for this repository, pass --project {}",
                    here.name
                ));
            }
            args.output.show(&data, || {
                if args.detail.is_summary() {
                    summary::stored(&memory, &summary::access(&client, &memory.project))
                } else {
                    format!("{}\n", text.trim_end())
                }
            })
        }
        Verb::Search(args) => {
            let mut arguments = Map::new();
            arguments.insert("query".into(), json!(args.query));
            arguments.insert("max_nodes".into(), json!(args.limit));
            // The default budget holds about ten hits.
            let mut budget = (args.limit as usize * TOKEN_BUDGET_DEFAULT / 10).max(TOKEN_BUDGET_DEFAULT);
            if args.detail.is_summary() && args.output.format() == Format::Table {
                // Only an explained hit says whether it is a rule, and that takes room.
                arguments.insert("explain".into(), json!(true));
                budget *= 2;
            }
            arguments.insert("token_budget".into(), json!(budget.min(TOKEN_BUDGET_MAX)));
            args.scope.put_into(&mut arguments);
            let client = args.client.for_reading()?;
            let data = client.recall(&Value::Object(arguments))?;
            let recall = decode(&data)?;
            args.output.show(&data, || {
                found(
                    &recall,
                    if args.detail.is_summary() {
                        summary::hits
                    } else {
                        records
                    },
                )
            })
        }
        Verb::Show(args) => show(&args),
    }
}

/// Prints every text of a memory, with its versions and its evidence. The JSON form has those under `history`, page by page.
fn show(args: &Show) -> Result<()> {
    let client = args.client.for_reading()?;
    let asked = json!({"node_id": args.id, "max_depth": 0, "include_invalidated": true});
    let (mut data, _) = client
        .tool("get_related", &asked)
        .map_err(|error| match Failure::from_error(&error) {
            failure if failure.exit == failure::NOT_FOUND => failure
                .next("if `waggle trash list` has it, restore it to read it; an operator key reads no memory")
                .into(),
            _ => error,
        })?;
    let mut asked = json!({"node_id": args.id, "max_depth": 0, "token_budget": TOKEN_BUDGET_MAX});
    let (mut pages, mut text) = (Vec::new(), String::new());
    loop {
        let (page, shown) = client.tool("get_node_history", &asked)?;
        let is_paging = |line: &&str| {
            ["truncated: ", "next_cursor: ", "token_estimate: "]
                .iter()
                .any(|start| line.starts_with(start))
        };
        text.extend(
            shown
                .lines()
                .filter(|line| !is_paging(line))
                .flat_map(|line| [line, "\n"]),
        );
        asked["cursor"] = page["next_cursor"].clone();
        pages.push(page);
        if asked["cursor"].is_null() {
            break;
        }
    }
    // The history shortens what exceeds one page, such as many long aliases.
    if pages.iter().any(|page| page["content_truncated"] == true) {
        let whole = client.get(&format!("/api/graph/nodes/{}", percent(&args.id)))?;
        text += &format!("in full: {whole:#}\n");
        data["node"] = whole;
    }
    data["history"] = json!(pages);
    if args.detail.is_summary() {
        text = summary::history(&pages, &data["node"])?;
    }
    args.output.show(&data, || text)
}

/// What was recalled as a table, best first, then what the reader must know about it.
fn found(recall: &Recall, as_table: fn(&[Memory]) -> String) -> String {
    let mut nodes = recall.nodes.clone();
    // The best hit may be a turn from which no memory was extracted.
    let mut other_sides = 0;
    for (rank, hit) in recall.fusion_hits.iter().enumerate() {
        let mut exchanges = recall.replay_hits.chunk_by(|_, next| next.context);
        let sides = exchanges.find(|sides| sides[0].turn_id == hit.id).unwrap_or_default();
        for (side, turn) in sides.iter().enumerate() {
            let row = Memory {
                id: turn.turn_id.clone(),
                node_type: "turn".to_owned(),
                content: match turn {
                    _ if turn.superseded => format!("[outdated] {}", turn.text),
                    _ if turn.possibly_outdated => format!("[possibly outdated] {}", turn.text),
                    _ => turn.text.clone(),
                },
                updated_at: turn.observed_at.clone(),
                origin_site: turn.origin_site.clone(),
                written_by: turn.written_by.clone(),
                written_as: turn.written_as.clone(),
                project: turn.project.clone(),
                shown_name: turn.shown_name.clone(),
                ..Memory::default()
            };
            other_sides += side;
            nodes.insert((rank + other_sides).min(nodes.len()), row);
        }
    }
    let warning = |warning: &String| format!("warning: {warning}\n");
    let warnings: String = recall.warnings.iter().map(warning).collect();
    if nodes.is_empty() {
        let closest = recall
            .closest
            .iter()
            .map(|weak| format!("closest: {}\n", one_line(&weak.content)));
        let separator = if recall.hint.is_empty() { "" } else { ": " };
        return format!(
            "nothing found{separator}{}\n{}{warnings}",
            recall.hint,
            closest.collect::<String>()
        );
    }
    let mut shown = as_table(&nodes);
    // Both ends carry the mark of their conflict.
    let mut told = Vec::new();
    for node in &nodes {
        for conflict in &node.conflicts {
            if conflict.state == "open" && !told.contains(&&conflict.edge_id) {
                shown.push_str(&format!("open conflict between {} and {}\n", node.id, conflict.with));
                told.push(&conflict.edge_id);
            }
        }
    }
    if recall.truncated {
        shown += "more matches did not fit; narrow the search, or raise --limit\n";
    }
    shown + &warnings
}

fn records(nodes: &[Memory]) -> String {
    let row = |node: &Memory| {
        let day = node.updated_at.chars().take(10).collect();
        vec![
            node.node_type.clone(),
            day,
            person_of(&node.project).map_or("", |_| "[personal] ").to_owned() + &one_line(&node.content),
            node.id.clone(),
            node.origin_site.clone(),
            node.written_by.clone(),
        ]
    };
    let site = if nodes.iter().all(|node| node.origin_site.is_empty()) {
        ""
    } else {
        "SITE"
    };
    let by = if nodes.iter().all(|node| node.written_by.is_empty()) {
        ""
    } else {
        "BY"
    };
    table(
        &["KIND", "UPDATED", "MEMORY", "ID", site, by],
        &nodes.iter().map(row).collect::<Vec<_>>(),
    )
}

fn one_line(content: &str) -> String {
    beginning(
        &content.split_whitespace().collect::<Vec<_>>().join(" "),
        CELL_CHARS_MAX,
    )
}

pub(super) fn label_of(content: &str) -> String {
    let line = content
        .lines()
        .map(str::trim)
        .find(|line| !line.is_empty())
        .unwrap_or_default();
    beginning(line, LABEL_CHARS_MAX)
}

/// At most so many characters, with a mark where something was cut.
fn beginning(line: &str, chars_max: usize) -> String {
    if line.chars().count() <= chars_max {
        return line.to_owned();
    }
    let cut: String = line.chars().take(chars_max - 1).collect();
    // Not in the middle of a word, if there is a word to end with.
    let end = cut.rfind(' ').filter(|end| *end > chars_max / 2).unwrap_or(cut.len());
    format!("{}…", cut.get(..end).unwrap_or(&cut))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_found_is_a_table_with_its_conflicts() {
        let found = |response: &Value| found(&decode(response).unwrap(), records);
        let mark = |with: &str| json!([{"edge_id": "e", "relationship": "contradicts", "with": with, "state": "open"}]);
        let answer = json!({"nodes": [
            {"id": "a", "node_type": "fact", "content": "we deploy\non Fridays", "updated_at": "2026-03-01T09:00:00.000Z",
             "conflicts": mark("b")},
            {"id": "b", "node_type": "decision", "content": "we deploy on Mondays", "updated_at": "2026-03-02T09:00:00.000Z",
             "conflicts": mark("a")},
        ]});
        let expected = "\
KIND      UPDATED     MEMORY                ID
fact      2026-03-01  we deploy on Fridays  a
decision  2026-03-02  we deploy on Mondays  b
open conflict between a and b
";
        assert_eq!(found(&answer), expected);
        let turn = json!({"nodes": [answer["nodes"][0]], "fusion_hits": [{"id": "t"}, {"id": "a"}],
            "replay_hits": [{"turn_id": "t", "text": "make it Mondays", "observed_at": "2026-03-03T09:00:00.000Z"}]});
        assert_eq!(
            found(&turn).lines().nth(1),
            Some("turn  2026-03-03  make it Mondays       t")
        );
        let nothing = json!({"nodes": [], "empty_reason": "no_match", "hint": "other words"});
        assert_eq!(found(&nothing), "nothing found: other words\n");
        let partial = json!({"nodes": [], "warnings": ["index_incomplete"]});
        assert_eq!(found(&partial), "nothing found\nwarning: index_incomplete\n");
    }

    #[test]
    fn a_label_is_the_beginning_of_the_content() {
        assert_eq!(label_of("\n  we deploy on Fridays \nalways"), "we deploy on Fridays");
        let long = label_of(&"word ".repeat(60));
        assert!(
            long.ends_with("word…") && long.chars().count() <= LABEL_CHARS_MAX,
            "{long}"
        );
        assert_eq!(label_of(&"ü".repeat(100)).chars().count(), LABEL_CHARS_MAX);
    }
}
