//! `waggle page`: the lines that coding agents read before each conversation. Each is an ordinary memory.

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_domain::state::curation::{DEMOTED, PINNED};

use super::agent_hook::context::marks_of;
use super::memory::change;
use crate::client::{ClientArgs, percent};
use crate::output::{OutputArgs, decode, print, print_error, table};
use crate::project::Project;
use crate::responses::{AgentContext, ContextLine, Memory};

/// The mark of a note that nobody on the team has vouched for.
const FROM_OUTPUT: &str = "from tool output";

#[derive(clap::Subcommand)]
pub enum Verb {
    /// List the lines of the page.
    Show(Show),
    /// Print the page as Markdown.
    Export(Source),
    /// Change a line. The curator leaves it alone from then on.
    Edit(change::Edit),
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
    /// Also list up to 200 notes that are demoted or do not fit.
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
    /// The memory's ID or handle, as printed by `show`.
    id: String,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub fn run(verb: &Verb) -> Result<()> {
    match verb {
        Verb::Show(args) => show(args),
        Verb::Export(source) => export(source),
        Verb::Edit(args) => change::edit(args),
        Verb::Pin(line) => set_pinned(line, true),
        Verb::Unpin(line) => set_pinned(line, false),
    }
}

fn fetch(source: &Source) -> Result<(String, Value)> {
    let project = match &source.project {
        Some(name) => name.clone(),
        None => {
            let here =
                Project::of(&std::env::current_dir()?)?.context("this directory has opted out; pass --project")?;
            if here.is_personal {
                source.client.public()?.personal_project_or(&here.name)?
            } else {
                here.name
            }
        }
    };
    let response = source.client.public()?.get(&format!(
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
    let all = page
        .sections
        .iter()
        .map(|title| (title.as_str(), under(title)))
        .chain([("Not on the page", Vec::from_iter(&page.others))]);
    all.filter(|(_, lines)| !lines.is_empty()).collect()
}

fn show(args: &Show) -> Result<()> {
    let (_, response) = fetch(&args.source)?;
    let mut rows = Vec::new();
    for (title, lines) in sections(&decode(&response)?) {
        for line in lines {
            let origin = if line.pinned { PINNED } else { &line.origin };
            let is_from_output = marks_of(&line.text, &[]).split(", ").any(|mark| mark == FROM_OUTPUT);
            let origin = &if is_from_output {
                format!("{origin}, {FROM_OUTPUT}")
            } else {
                origin.to_owned()
            };
            let cells: [&str; 5] = [
                &line.node_id,
                title,
                origin,
                &line.evidence_count.to_string(),
                &line.content,
            ];
            rows.push(cells.map(str::to_owned).to_vec());
        }
    }
    args.output.show(&response, || {
        table(&["ID", "SECTION", "ORIGIN", "EVIDENCE", "TEXT"], &rows)
    })
}

fn export(source: &Source) -> Result<()> {
    let (project, response) = fetch(source)?;
    let mut text = format!("# {}\n", markdown(&project));
    for (title, lines) in sections(&decode(&response)?) {
        text += &format!("\n## {title}\n\n");
        text.extend(lines.iter().map(|line| format!("- {}\n", markdown(&line.content))));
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

fn set_pinned(line: &Line, is_pinned: bool) -> Result<()> {
    let client = line.client.public()?;
    let mut memory: Memory = decode(&client.get(&format!("/api/graph/nodes/{}", percent(&line.id)))?)?;
    memory
        .tags
        .retain(|tag| tag != PINNED && !(is_pinned && tag == DEMOTED));
    memory.tags.extend(is_pinned.then(|| PINNED.to_owned()));
    let (updated, _) = client.tool(
        "update_node",
        &json!({"node_id": memory.id, "tags": memory.tags, "expected_version": memory.version}),
    )?;
    line.output.show(&updated, || {
        format!("{} {}\n", if is_pinned { "pinned" } else { "unpinned" }, memory.id)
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
