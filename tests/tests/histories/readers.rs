//! The ways of reading, each with what it may and must show.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_tests::company::text;

use crate::history::History;
use crate::model::{Fate, Form, View, Who};
use crate::servers::Refused;
use crate::step::PROJECTS;

const BUDGET: usize = 20_000;
const MEMORIES: &[Form] = &[Form::Note, Form::Section];
const ALL_FORMS: &[Form] = &[Form::Note, Form::Section, Form::Said];
const HISTORY: &[Fate] = &[Fate::Reworded, Fate::Ended];

pub(crate) struct Reader {
    pub name: &'static str,
    pub view: View,
    pub read: fn(&History, Who) -> Result<String>,
}

const fn reader(name: &'static str, view: View, read: fn(&History, Who) -> Result<String>) -> Reader {
    Reader { name, view, read }
}

const fn view(forms: &'static [Form], shows: &'static [Fate], lists: &'static [Form]) -> View {
    View { forms, shows, lists }
}

/// The first two are the cheapest. 
#[rustfmt::skip]
pub(crate) static READERS: &[Reader] = &[
    reader("notes", view(MEMORIES, &[], MEMORIES), notes),
    reader("turns", view(&[Form::Said], &[], &[Form::Said]), turns),
    reader("search", view(ALL_FORMS, &[], MEMORIES), search),
    reader("successors", view(ALL_FORMS, HISTORY, &[]), search_with_old_labels),
    reader("lists", view(ALL_FORMS, &[], &[]), lists),
    reader("period", view(ALL_FORMS, &[Fate::Ended], &[]), period),
    reader("briefing", view(ALL_FORMS, &[], &[]), briefing),
    reader("changes", view(ALL_FORMS, HISTORY, &[]), changes),
    reader("places", view(ALL_FORMS, &[], &[]), places),
    reader("writers", view(ALL_FORMS, HISTORY, &[]), writers),
    reader("nearest", view(MEMORIES, HISTORY, &[]), nearest),
    reader("replay", view(ALL_FORMS, HISTORY, &[]), replay),
    reader("research", view(ALL_FORMS, HISTORY, &[]), research),
    reader("bundle", view(ALL_FORMS, HISTORY, &[]), bundle),
    reader("export", view(ALL_FORMS, HISTORY, ALL_FORMS), export),
    reader("trash", view(ALL_FORMS, &[Fate::Reworded, Fate::Ended, Fate::Deleted, Fate::Cleared], &[]), trash),
];

/// A refusal is read like any other reply, because it may tell something too.
fn or_refusal(result: Result<String>) -> Result<String> {
    result.or_else(|error| error.downcast().map(|Refused(text)| text))
}

fn tool(history: &History, who: Who, name: &str, mut arguments: Value) -> Result<String> {
    arguments["token_budget"] = json!(BUDGET);
    or_refusal(history.servers.tool(&history.callers[who], "/mcp", name, &arguments))
}

fn query(history: &History) -> String {
    let mut keys = Vec::from_iter(history.model.statements.iter().map(|one| one.key.as_str()));
    keys.sort_unstable();
    keys.dedup();
    format!("needs {}", keys.join(" "))
}

/// The names of the projects that have anything, whoever may read them.
fn projects(history: &History, who: Who) -> Vec<String> {
    let used = PROJECTS
        .iter()
        .filter(|project| history.model.statements.iter().any(|one| one.home == **project));
    used.map(|project| history.name_of(who, project)).collect()
}

fn notes(history: &History, who: Who) -> Result<String> {
    let all = history.list(&history.callers[who], "nodes", "")?;
    let current = all.iter().filter(|node| node["state"] == "current");
    Ok(Vec::from_iter(current.map(|node| text(node, "/content"))).join("\n"))
}

fn turns(history: &History, who: Who) -> Result<String> {
    Ok(json!(history.list(&history.callers[who], "transcripts", "")?).to_string())
}

/// A successor's mark has the label of the note that it replaces, which does not make that note current.
fn search(history: &History, who: Who) -> Result<String> {
    let found = search_with_old_labels(history, who)?;
    let mut pieces = found.split("replaces: ");
    let start = pieces.next().unwrap_or_default().to_owned();
    Ok(start + &String::from_iter(pieces.map(|piece| piece.split_once(']').map_or(piece, |(_, rest)| rest))))
}

fn lists(history: &History, who: Who) -> Result<String> {
    let mut all = String::new();
    for project in projects(history, who) {
        all += &or_refusal(history.agent(who, "query_graph", json!({"project": project, "token_budget": BUDGET})))?;
    }
    Ok(all)
}

fn period(history: &History, who: Who) -> Result<String> {
    let arguments = json!({"since": "2020-01-01", "until": "2999-01-01", "token_budget": BUDGET});
    or_refusal(history.agent(who, "query_graph", arguments))
}

/// One search ranks and cuts, so a note that it lacks is searched for alone.
fn search_with_old_labels(history: &History, who: Who) -> Result<String> {
    let ask = |query: &str| {
        history.agent(
            who,
            "query_graph",
            json!({"query": query, "max_nodes": 200, "token_budget": BUDGET}),
        )
    };
    let mut found = ask(&query(history))?;
    for note in history
        .model
        .statements
        .iter()
        .filter(|one| one.form != Form::Said && one.marks.is_empty())
    {
        if history.model.reads(who, note.home) && !found.contains(&note.word) {
            found += &ask(&note.key)?;
        }
    }
    Ok(found)
}

fn briefing(history: &History, who: Who) -> Result<String> {
    let mut all = or_refusal(history.agent(who, "prime_context", json!({"token_budget": BUDGET})))?;
    for project in projects(history, who) {
        all += &or_refusal(history.agent(
            who,
            "prime_context",
            json!({"project": project, "token_budget": BUDGET}),
        ))?;
    }
    Ok(all)
}

fn changes(history: &History, who: Who) -> Result<String> {
    let difference = tool(history, who, "graph_diff", json!({"since": "2020-01-01"}))?;
    Ok(difference + &tool(history, who, "timeline", json!({"limit": 200}))?)
}

fn places(history: &History, who: Who) -> Result<String> {
    let ask = |place: &str| or_refusal(history.agent(who, "query_graph", json!({"in": place, "token_budget": BUDGET})));
    Ok(ask("md")? + &ask("nowhere")?)
}

fn writers(history: &History, who: Who) -> Result<String> {
    let mut all = String::new();
    for writer in [crate::model::ANA, "me"] {
        let arguments = json!({"by": writer, "since": "2020-01-01", "token_budget": BUDGET});
        all += &or_refusal(history.agent(who, "query_graph", arguments))?;
    }
    Ok(all)
}

/// A write is shown the nearest lines of its own project and of other open ones. The note has no statement's word, and ends at once.
fn nearest(history: &History, who: Who) -> Result<String> {
    let Some(project) = PROJECTS
        .into_iter()
        .find(|project| history.model.adds_text(who, project) && !history.model.is_private(project))
    else {
        return Ok(String::new());
    };
    let mut all = String::new();
    for statement in history
        .model
        .statements
        .iter()
        .filter(|one| one.form == Form::Note)
        .take(2)
    {
        let text = statement.text.replace(&statement.word, "nothing");
        let note = json!({
            "label": text, "content": text, "node_type": "fact", "project": history.name_of(who, project), "valid_to": "now",
        });
        all += &or_refusal(history.agent(who, "store_node", note))?;
    }
    Ok(all)
}

/// Asks at every endpoint for the last turns, and for the notes that were handled last, whoever may read them.
fn replay(history: &History, who: Who) -> Result<String> {
    let mut all = String::new();
    let turns = history.list(&history.callers[who], "transcripts", "")?;
    for turn in turns.iter().rev().take(4) {
        let whole = json!({"memory_id": turn["transcript_id"], "full": true});
        all += &or_refusal(
            history
                .servers
                .send(&history.callers[who], "POST /api/memory_replay", &whole),
        )?;
    }
    for id in history.handled.iter().rev().take(4) {
        all += &or_refusal(history.agent(who, "memory_replay", json!({"memory_id": id})))?;
        let whole = json!({"memory_id": id, "full": true, "around": 2});
        all += &or_refusal(
            history
                .servers
                .tool(&history.callers[who], "/mcp", "memory_replay", &whole),
        )?;
        all += &or_refusal(
            history
                .servers
                .send(&history.callers[who], "POST /api/memory_replay", &whole),
        )?;
        all += &tool(history, who, "get_node_history", json!({"node_id": id}))?;
    }
    Ok(all)
}

fn research(history: &History, who: Who) -> Result<String> {
    let ask = |name, arguments| {
        history
            .servers
            .tool(&history.callers[who], "/mcp/research", name, &arguments)
    };
    let mut all = ask("search", json!({"query": query(history)}))?;
    let found: Value = serde_json::from_str(&all)?;
    for hit in found["results"].as_array().into_iter().flatten().take(4) {
        all += &or_refusal(ask("fetch", json!({"id": hit["id"]})))?;
    }
    Ok(all)
}

fn bundle(history: &History, who: Who) -> Result<String> {
    let mut all = String::new();
    for project in projects(history, who) {
        let arguments = json!({"mode": "query", "query": query(history), "project": project, "max_nodes": 200, "token_budget": BUDGET});
        all += &or_refusal(history.servers.send(
            &history.callers[who],
            "POST /api/tools/export_context_bundle",
            &arguments,
        ))?;
    }
    Ok(all)
}

/// An export has a restricted project only if it names it.
fn export(history: &History, who: Who) -> Result<String> {
    let read = |filter: &str| {
        history.servers.send(
            &history.callers[who],
            &format!("GET /api/graph/export?format=json{filter}"),
            &json!({}),
        )
    };
    let mut all = read("")?;
    for project in PROJECTS.into_iter().filter(|project| history.model.is_private(project)) {
        all += &or_refusal(read(&format!("&project={}", history.name_of(who, project))))?;
    }
    Ok(all)
}

fn trash(history: &History, who: Who) -> Result<String> {
    history
        .servers
        .send(&history.callers[who], "GET /api/trash?with_texts=true", &json!({}))
}
