//! `waggle page`: the lines that coding agents read before each conversation. Each is an ordinary memory.

mod failures;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_domain::base::owner::PERSONAL;
use waggle_domain::governance::repositories::ALL;
use waggle_domain::state::curation::{DEMOTED, PINNED};

use super::agent_hook::context::marks_of;
use super::memory::change;
use crate::client::{ClientArgs, percent};
use crate::output::short_id;
use crate::output::{OutputArgs, decode, print, print_error, table};
use crate::project::Project;
use crate::responses::{AgentContext, ContextLine, Memory};

/// The mark of a note that nobody on the team has vouched for.
const FROM_OUTPUT: &str = "from tool output";
const SUGGESTIONS: &str = "Suggestions";

#[derive(clap::Subcommand)]
pub enum Verb {
    /// List the memories on the page.
    Show(Show),
    /// Print the page as Markdown.
    Export(Source),
    /// Change a memory. The curator leaves it alone from then on.
    Edit(change::Edit),
    /// Put a suggestion on the page.
    Confirm(Confirm),
    /// Take a memory or a suggestion off the page. Its history stays.
    Retire(Line),
    /// Bring back a memory that was retired or replaced.
    Restore(Line),
    /// Take a recurring failure off the list.
    Hide(failures::Hide),
    /// Replace a recurring failure with a trap in your own words.
    Trap(failures::Trap),
    /// Keep a memory at the top of the page.
    Pin(Line),
    /// Let a memory compete for its place again.
    Unpin(Line),
}

#[derive(clap::Args)]
pub struct Source {
    /// Default: the project of the current directory.
    #[arg(long, env = "WAGGLE_PROJECT")]
    project: Option<String>,
    /// Also list up to 200 suggestions, and as many memories that are demoted or do not fit. `show` adds those retired lately.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    client: ClientArgs,
}

#[derive(clap::Args)]
pub struct Show {
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub struct Line {
    /// The memory's ID, as printed by `show`.
    id: String,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub struct Confirm {
    #[command(flatten)]
    line: Line,
    /// Apply it for the whole team, in every project.
    #[arg(long)]
    everywhere: bool,
    /// Make it your own preference, in every project.
    #[arg(long, conflicts_with = "everywhere")]
    personal: bool,
}

pub fn run(verb: &Verb) -> Result<()> {
    match verb {
        Verb::Show(args) => show(args),
        Verb::Export(source) => export(source),
        Verb::Pin(line) => set_pinned(line, true),
        Verb::Unpin(line) => set_pinned(line, false),
        Verb::Edit(args) => change::edit(args),
        Verb::Confirm(args) if args.everywhere => change_scope(&args.line, ALL),
        Verb::Confirm(args) if args.personal => change_scope(&args.line, PERSONAL),
        Verb::Confirm(args) => update(&args.line, &json!({"confirm": true}), "confirmed"),
        Verb::Retire(line) => update(line, &json!({"valid_to": "now"}), "retired"),
        Verb::Hide(args) => failures::hide(args),
        Verb::Trap(args) => failures::trap(args),
        Verb::Restore(line) => update(line, &json!({"reopen": true}), "restored"),
    }
}

fn fetch(source: &Source) -> Result<(String, Value)> {
    let project = match &source.project {
        Some(name) => name.clone(),
        None => {
            let here =
                Project::of(&std::env::current_dir()?)?.context("this directory has opted out; pass --project")?;
            if here.is_personal {
                source
                    .client
                    .public()?
                    .personal_project_or(&here.name, here.is_work_tree)?
            } else {
                here.name
            }
        }
    };
    let response = source.client.for_reading()?.get(&format!(
        "/api/page?project={}&include_others={}",
        percent(&project),
        source.all
    ))?;
    for warning in decode::<AgentContext>(&response)?.warnings {
        print_error(&format!("warning: project {project}: {warning}"));
    }
    Ok((project, response))
}

fn sections(page: &AgentContext) -> Vec<(&str, Vec<&ContextLine>)> {
    let under = |title: &str| page.lines.iter().filter(|line| line.section == title).collect();
    let (suggested, others): (Vec<_>, Vec<_>) = page.others.iter().partition(|line| line.suggested);
    let all = page
        .sections
        .iter()
        .map(|title| (title.as_str(), under(title)))
        .chain([("Not on the page", others), (SUGGESTIONS, suggested)]);
    all.filter(|(_, lines)| !lines.is_empty()).collect()
}

fn show(args: &Show) -> Result<()> {
    let (_, response) = fetch(&args.source)?;
    let mut rows = Vec::new();
    let page: AgentContext = decode(&response)?;
    let mut sections = sections(&page);
    let suggestions = sections.pop_if(|(title, _)| *title == SUGGESTIONS);
    sections.push(("Retired", page.retired.iter().collect()));
    for (title, lines) in sections.into_iter().chain(suggestions) {
        for line in lines {
            let origin = if line.pinned { PINNED } else { &line.origin };
            let is_from_output = marks_of(&line.text, &[]).split(", ").any(|mark| mark == FROM_OUTPUT);
            let origin = &if is_from_output {
                format!("{origin}, {FROM_OUTPUT}")
            } else {
                origin.to_owned()
            };
            let marks = marks_of(&line.text, &[]);
            let origin = &match marks
                .split(", ")
                .find(|mark| mark.starts_with("by ") && mark.contains(" at "))
            {
                Some(elsewhere) => format!("{origin}, {elsewhere}"),
                None => origin.clone(),
            };
            let cells: [&str; 6] = [
                &short_id(&line.node_id),
                title,
                origin,
                &line.evidence_count.to_string(),
                &line.age,
                &with_folders(line),
            ];
            rows.push(cells.map(str::to_owned).to_vec());
        }
    }
    args.output.show(&response, || {
        let mut text = table(&["ID", "SECTION", "ORIGIN", "EVIDENCE", "AGE", "TEXT"], &rows);
        if page.lines_omitted > 0 && !args.source.all {
            text += &format!(
                "\nMemories that do not fit: {}. Add --all to list them.\n",
                page.lines_omitted
            );
        }
        text += &failures::describe(&page);
        if page.others.iter().any(|line| line.suggested) {
            text +=
                "\nThe page has a suggestion after `waggle page confirm ID`. `waggle page retire ID` dismisses it.\n";
        }
        text
    })
}

fn with_folders(line: &ContextLine) -> String {
    match line.folders.as_slice() {
        [] => line.content.clone(),
        folders => format!("In {}: {}", folders.join(" and "), line.content),
    }
}

fn export(source: &Source) -> Result<()> {
    let (project, response) = fetch(source)?;
    let mut text = format!("# {}\n", markdown(&project));
    for (title, lines) in sections(&decode(&response)?) {
        text += &format!("\n## {title}\n\n");
        text.extend(
            lines
                .iter()
                .map(|line| format!("- {}\n", markdown(&with_folders(line)))),
        );
    }
    print(&text)
}

/// One line in which only simple code spans are markup.
fn markdown(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let has_spans = !line.contains("``") && line.matches('`').count().is_multiple_of(2);
    let (mut escaped, mut is_code) = (String::new(), false);
    for c in line.chars() {
        if c == '`' && has_spans {
            is_code = !is_code;
        } else if !is_code && "\\`*_[]<>#&".contains(c) {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

fn path_of(id: &str) -> String {
    format!("/api/graph/nodes/{}", percent(id))
}

fn update(line: &Line, change: &Value, verb: &str) -> Result<()> {
    let updated = line.client.public()?.patch(&path_of(&line.id), change)?;
    let memory: Memory = decode(&updated)?;
    line.output.show(&updated, || outcome(verb, &memory))
}

fn outcome(verb: &str, memory: &Memory) -> String {
    format!("{} is {verb}.\n", short_id(&memory.id))
}

fn change_scope(line: &Line, project: &str) -> Result<()> {
    let client = line.client.public()?;
    let mut change = json!({"project": project});
    if project == PERSONAL {
        change["keep_original"] = json!(true);
    }
    let stored = client.post(&format!("{}/scope", path_of(&line.id)), &change)?;
    let memory: Memory = decode(&stored)?;
    line.output.show(&stored, || {
        format!("It is confirmed for every project, as {}.\n", short_id(&memory.id))
    })
}

fn set_pinned(line: &Line, is_pinned: bool) -> Result<()> {
    let client = line.client.public()?;
    let mut memory: Memory = decode(&client.get(&path_of(&line.id))?)?;
    memory
        .tags
        .retain(|tag| tag != PINNED && !(is_pinned && tag == DEMOTED));
    memory.tags.extend(is_pinned.then(|| PINNED.to_owned()));
    let (updated, _) = client.tool(
        "update_node",
        &json!({"node_id": memory.id, "tags": memory.tags, "expected_version": memory.version}),
    )?;
    line.output.show(&updated, || {
        outcome(if is_pinned { "pinned" } else { "unpinned" }, &memory)
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn stored_text_makes_no_markup_but_code() {
        assert_eq!(
            super::markdown("Run `a_b <c>`\n# ![x](y)"),
            r"Run `a_b <c>` \# !\[x\](y)"
        );
        assert_eq!(super::markdown("``<b>` `"), r"\`\`\<b\>\` \`");
    }
}
