//! `waggle memory search`.

use std::io::IsTerminal as _;

use anyhow::Result;
use serde_json::{Map, Value, json};
use waggle_config::limits::{QUERY_BYTES_MAX, TOKEN_BUDGET_DEFAULT, TOKEN_BUDGET_MAX};

use super::{Scope, summary};
use crate::client::ClientArgs;
use crate::input::text_or_stdin;
use crate::output::{Detail, Format, OutputArgs, cell, decode, print, print_error, print_warnings, short_id};
use crate::responses::{Me, Memory, Recall};

#[derive(clap::Args)]
pub struct Args {
    /// The question, or words to look for; - reads standard input. "Quoted words" must occur exactly. "" lists a project or a period.
    query: String,
    /// Maximum number of results.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=200))]
    limit: u16,
    /// Include retired, replaced and scheduled memories.
    #[arg(long)]
    all: bool,
    /// Search what held at this time, such as 2026-07-01 or "3 weeks ago".
    #[arg(long, value_name = "TIME", conflicts_with = "all")]
    as_of: Option<String>,
    /// Only what is from this time on, such as 2026-07-01 or "this week".
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Only what is from up to and including this time.
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    #[command(flatten)]
    scope: Scope,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    detail: Detail,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let output = args.output.with(args.detail);
    let is_table = output.format() == Format::Table;
    let mut arguments = Map::new();
    arguments.insert("query".into(), json!(text_or_stdin(&args.query, QUERY_BYTES_MAX)?));
    arguments.insert("max_nodes".into(), json!(args.limit));
    arguments.insert("include_invalidated".into(), json!(args.all));
    arguments.insert("as_of".into(), json!(args.as_of));
    for (name, time) in [("since", &args.since), ("until", &args.until)] {
        arguments.extend(time.as_ref().map(|time| (name.to_owned(), json!(time))));
    }
    // The default budget holds about ten hits.
    let mut budget = (args.limit as usize * TOKEN_BUDGET_DEFAULT / 10).max(TOKEN_BUDGET_DEFAULT);
    if is_table {
        // Only an explained hit says whether it is a rule, and that takes room.
        arguments.insert("explain".into(), json!(true));
        budget *= 2;
    }
    arguments.insert("token_budget".into(), json!(budget.min(TOKEN_BUDGET_MAX)));
    args.scope.put_into(&mut arguments);
    let client = args.client.for_reading()?;
    let data = client.recall(&Value::Object(arguments))?;
    print_warnings(&data);
    if !is_table {
        return output.show(&data, String::new);
    }

    let recall: Recall = decode(&data)?;
    let mut rows = ranked(&recall);
    let is_cut = recall.truncated || rows.len() > args.limit.into();
    rows.truncate(args.limit.into());
    if !std::io::stdout().is_terminal() {
        for row in rows
            .iter_mut()
            .filter(|row| row.content_truncated && args.as_of.is_none())
        {
            row.content = cell(&client.get(&format!("/api/graph/nodes/{}", row.id))?["content"]);
        }
    }
    print(&to_text(&recall, &rows, &client.me().unwrap_or_default()))?;
    for name in data["unknown_names"].as_array().into_iter().flatten() {
        print_error(&format!("note: no line mentions {}", cell(name)));
    }
    let counts = data["total"].as_object().into_iter().flat_map(Map::values);
    let total: u64 = counts.filter_map(Value::as_u64).sum();
    if total > 0 {
        let advice = if total > rows.len() as u64 {
            "; raise --limit, or narrow the period"
        } else {
            ""
        };
        print_error(&format!(
            "note: {} of {total} are shown{advice}",
            total.min(rows.len() as u64)
        ));
    } else if is_cut {
        print_error("more matches did not fit; narrow the search, or raise --limit");
    }
    Ok(())
}

/// The memories and the messages, best first. The best hit may be a message from which no memory was extracted.
fn ranked(recall: &Recall) -> Vec<Memory> {
    let mut rows = recall.nodes.clone();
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
                finished_project: turn.finished_project,
                ..Memory::default()
            };
            other_sides += side;
            rows.insert((rank + other_sides).min(rows.len()), row);
        }
    }
    rows
}

/// The hits as a table, then their open conflicts.
fn to_text(recall: &Recall, rows: &[Memory], me: &Me) -> String {
    if rows.is_empty() {
        let mut text = match recall.empty_reason.as_str() {
            "all_closed" => "nothing found: only retired or replaced memories match; add --all\n".to_owned(),
            "all_scheduled" => "nothing found: only scheduled memories match; add --all\n".to_owned(),
            _ if recall.hint.is_empty() => "nothing found\n".to_owned(),
            _ => format!("nothing found: {}\n", recall.hint),
        };
        for weak in &recall.closest {
            text += &format!("closest: {}\n", summary::one_line(&weak.content));
        }
        return text;
    }
    let mut text = summary::hits(rows, me);
    // Both ends carry the mark of their conflict.
    let mut told = Vec::new();
    for row in rows {
        for conflict in &row.conflicts {
            if conflict.state == "open" && !told.contains(&&conflict.edge_id) {
                let [one, other] = [&row.id, &conflict.with].map(|id| short_id(id));
                text += &format!("open conflict between {one} and {other}\n");
                told.push(&conflict.edge_id);
            }
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_found_is_a_table_with_its_conflicts() {
        let found = |response: &Value| {
            let recall = decode(response).unwrap();
            to_text(&recall, &ranked(&recall), &Me::default())
        };
        let mark = |with: &str| json!([{"edge_id": "e", "relationship": "contradicts", "with": with, "state": "open"}]);
        let answer = json!({"nodes": [
            {"id": "a", "node_type": "fact", "content": "we deploy\non Fridays", "updated_at": "2026-03-01T09:00:00.000Z",
             "conflicts": mark("b")},
            {"id": "b", "node_type": "decision", "content": "we deploy on Mondays", "updated_at": "2026-03-02T09:00:00.000Z",
             "conflicts": mark("a")},
        ]});
        let expected = "\
ID  KIND      PROJECT       BY   UPDATED     TEXT
a   fact      all projects  you  2026-03-01  we deploy on Fridays
b   decision  all projects  you  2026-03-02  we deploy on Mondays
open conflict between a and b
";
        assert_eq!(found(&answer), expected);
        let turn = json!({"nodes": [answer["nodes"][0]], "fusion_hits": [{"id": "t"}, {"id": "a"}],
            "replay_hits": [{"turn_id": "t", "text": "make it Mondays", "observed_at": "2026-03-03T09:00:00.000Z"}]});
        assert_eq!(
            found(&turn).lines().nth(1),
            Some("t   message  all projects  you  2026-03-03  make it Mondays")
        );
        let nothing = json!({"nodes": [], "empty_reason": "no_match", "hint": "other words"});
        assert_eq!(found(&nothing), "nothing found: other words\n");
        let retired = json!({"nodes": [], "empty_reason": "all_closed", "hint": "repeat with include_invalidated"});
        assert!(found(&retired).ends_with("add --all\n"));
    }
}
