//! `waggle source`: the sources of a project's documents, and the calls that imports share with it.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use backon::{BlockingRetryable as _, FibonacciBuilder};
use serde::Deserialize;
use serde_json::{Value, json};
use waggle_formats::vault::documents::Source;

use crate::client::{Client, ClientArgs, block_on, percent};
use crate::failure::{self, Failure};
use crate::output::{OutputArgs, cell, decode, print_error, row, table};

const PAGES_AT_ONCE: usize = 200;
/// A long import may meet a rate limit or a change of leader. It waits one second longer each time.
const RETRIES_MAX: usize = 5;

#[derive(clap::Subcommand)]
pub enum Verb {
    /// List the sources that you can read.
    List {
        /// Only this project's.
        #[arg(long, value_name = "NAME")]
        project: Option<String>,
        #[command(flatten)]
        client: ClientArgs,
        #[command(flatten)]
        output: OutputArgs,
    },
    /// List a source's pages.
    Show(Selection),
    /// Move a source's pages to the trash. Importing it again brings them back.
    Remove(Selection),
}

#[derive(clap::Args)]
pub struct Selection {
    /// The source's name.
    #[arg(required_unless_present = "unnamed", value_parser = source_name)]
    name: Option<String>,
    /// Take all pages that were imported without a source instead.
    #[arg(long, conflicts_with = "name")]
    unnamed: bool,
    /// The source's project.
    #[arg(long, value_name = "NAME")]
    project: String,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

/// An unset variable in a script must not pass for "no source".
pub(super) fn source_name(text: &str) -> Result<String, String> {
    match text.trim() {
        "" => Err("a source's name must not be blank".to_owned()),
        name => Ok(name.to_owned()),
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Pages {
    pub(super) pages: Vec<Page>,
    pub(super) gone: Vec<String>,
    pub(super) corrected: Vec<String>,
    pub(super) only_guarded: BTreeSet<String>,
    pub(super) pending_vectors: u64,
    pub(super) unnamed_pages: u64,
    pub(super) nothing_to_take_over: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Page {
    pub(super) key: String,
    pub(super) path: String,
    pub(super) sections: u64,
    pub(super) date: Option<String>,
    pub(super) status: Option<String>,
}

/// The routes of one source.
pub(super) struct Sources<'a> {
    client: &'a Client,
    source: &'a Source,
}

pub(super) fn pause(time: Duration) -> Result<()> {
    block_on(async {
        tokio::time::sleep(time).await;
        Ok(())
    })
}

/// Each of these calls is harmless to repeat.
fn with_retries(call: impl FnMut() -> Result<Value>) -> Result<Value> {
    let pauses = FibonacciBuilder::new().with_max_times(RETRIES_MAX);
    call.retry(pauses).when(may_pass).call()
}

fn may_pass(error: &anyhow::Error) -> bool {
    let code = Failure::from_error(error).code;
    matches!(code.as_deref(), Some("rate_limited" | "service_unavailable"))
}

impl<'a> Sources<'a> {
    pub(super) const fn new(client: &'a Client, source: &'a Source) -> Self {
        Self { client, source }
    }

    fn post(&self, route: &str, mut body: Value) -> Result<Value> {
        body["project"] = json!(self.source.project);
        body["source"] = json!(self.source.name);
        body["folder"] = json!(self.source.folder);
        with_retries(|| self.client.post(route, &body))
    }

    /// Fails if the caller may not import into the source, before any file is read.
    pub(super) fn check_access(&self) -> Result<()> {
        self.import(json!({"files": [], "dry_run": true})).map(drop)
    }

    pub(super) fn import(&self, body: Value) -> Result<Value> {
        self.post("/api/sources/import", body)
    }

    /// `with_folder` adds the pages that a named source would take over, which costs a look at the whole project.
    fn list(&self, with_folder: bool) -> Result<Value> {
        let Source { project, name, folder } = self.source;
        let folder = if with_folder || name.is_empty() {
            folder.as_str()
        } else {
            ""
        };
        let [project, name, folder] = [project, name, folder].map(percent);
        with_retries(|| {
            self.client.get(&format!(
                "/api/sources/pages?project={project}&source={name}&folder={folder}"
            ))
        })
    }

    pub(super) fn pages(&self, with_folder: bool) -> Result<Pages> {
        decode(&self.list(with_folder)?)
    }

    /// Some pages, at a fixed cost.
    pub(super) fn sample(&self) -> Result<Pages> {
        self.some_pages("sample=true")
    }

    pub(super) fn page_at(&self, path: &str) -> Result<Pages> {
        self.some_pages(&format!("path={}", percent(path)))
    }

    fn some_pages(&self, choice: &str) -> Result<Pages> {
        let [project, name] = [&self.source.project, &self.source.name].map(|text| percent(text));
        let route = format!("/api/sources/pages?project={project}&source={name}&{choice}");
        decode(&with_retries(|| self.client.get(&route))?)
    }

    /// The stored text of a page, without the labels of its sections.
    pub(super) fn text_of(&self, key: &str) -> Result<String> {
        let [project, name] = [&self.source.project, &self.source.name].map(|text| percent(text));
        let path = format!("/api/sources/sections?project={project}&source={name}&page={key}");
        let response = with_retries(|| self.client.get(&path))?;
        let sections = response["sections"].as_array().into_iter().flatten();
        let contents = sections.filter_map(|section| section["content"].as_str());
        let texts = contents.map(|content| content.split_once('\n').map_or(content, |(_, text)| text));
        Ok(Vec::from_iter(texts).join("\n"))
    }

    /// All go into one batch of the trash. Returns the number of their sections.
    pub(super) fn remove(&self, keys: &[String], batch: &mut Option<u64>) -> Result<u64> {
        let mut sections = 0;
        for some in keys.chunks(PAGES_AT_ONCE) {
            let removed = self.post("/api/sources/remove", json!({"pages": some, "batch": batch}))?;
            sections += removed["sections"].as_u64().unwrap_or(0);
            *batch = removed["batch"].as_u64();
        }
        Ok(sections)
    }
}

pub fn run(verb: &Verb) -> Result<()> {
    let selection = match verb {
        Verb::List {
            project,
            client,
            output,
        } => return list(project.as_deref(), &client.for_reading()?, *output),
        Verb::Show(selection) | Verb::Remove(selection) => selection,
    };
    let client = if matches!(verb, Verb::Show(_)) {
        selection.client.for_reading()?
    } else {
        selection.client.public()?
    };
    let source = Source {
        project: selection.project.clone(),
        name: selection.name.clone().unwrap_or_default(),
        folder: String::new(),
    };
    let sources = Sources::new(&client, &source);
    let listed = sources.list(false)?;
    let Pages { pages, .. } = decode(&listed)?;
    if pages.is_empty() {
        let what = match selection.unnamed {
            true => format!("{} has no pages without a source", source.project),
            false => format!("{} has no source {}", source.project, source.name),
        };
        return Err(Failure::new(failure::NOT_FOUND, what)
            .next("see `waggle source list`")
            .into());
    }
    if matches!(verb, Verb::Show(_)) {
        let line = |page: &Page| {
            row![
                page.path,
                page.sections,
                page.date.as_ref().and_then(|at| at.split('T').next()),
                page.status
            ]
        };
        let rows = Vec::from_iter(pages.iter().map(line));
        return selection
            .output
            .show(&listed, || table(&["PAGE", "SECTIONS", "DATE", "STATUS"], &rows));
    }
    let keys = Vec::from_iter(pages.into_iter().map(|page| page.key));
    let mut batch = None;
    let mut sections = 0;
    for (number, some) in keys.chunks(PAGES_AT_ONCE).enumerate() {
        if number > 0 {
            print_error(&format!("{} of {} pages so far", number * PAGES_AT_ONCE, keys.len()));
        }
        sections += sources.remove(some, &mut batch)?;
    }
    let report = json!({"pages": keys.len(), "sections": sections, "trash_batch": batch});
    selection.output.show(&report, || {
        format!(
            "Moved {} pages with {sections} sections to the trash. `waggle trash restore --batch {}` brings them back.\n",
            keys.len(),
            cell(&report["trash_batch"])
        )
    })
}

fn list(project: Option<&str>, client: &Client, output: OutputArgs) -> Result<()> {
    let query = project.map(|name| format!("?project={}", percent(name)));
    let listed = client.get(&format!("/api/sources{}", query.unwrap_or_default()))?;
    let mut rows = Vec::new();
    for source in listed["sources"].as_array().into_iter().flatten() {
        rows.push(
            [crate::output::project_field(source), "source", "pages", "sections"]
                .map(|name| cell(&source[name]))
                .to_vec(),
        );
    }
    output.show(&listed, || match rows.is_empty() {
        true => "There are no sources. `waggle import --documents --source NAME` makes one.\n".to_owned(),
        false => table(&["PROJECT", "SOURCE", "PAGES", "SECTIONS"], &rows),
    })
}
