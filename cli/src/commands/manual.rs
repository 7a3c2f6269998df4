//! Help that ships in the binary: `waggle explain`, shell completions and man pages.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap_complete::Shell;
use waggle_client::failure::{self, Failure};
use waggle_client::output::print;

/// Name and Markdown text; see build.rs.
const PAGES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/pages.rs"));

#[derive(clap::Args)]
pub(crate) struct Explain {
    /// An error code such as not_found, or a topic. Without one, lists them all.
    topic: Option<String>,
}

#[derive(clap::Args)]
pub(crate) struct Completions {
    #[arg(value_enum)]
    shell: Shell,
}

#[derive(clap::Args)]
pub(crate) struct ManPages {
    /// The directory to write to, such as /usr/local/share/man/man1.
    dir: PathBuf,
}

pub(crate) fn explain(args: &Explain) -> Result<()> {
    let Some(topic) = &args.topic else {
        let names: Vec<&str> = PAGES.iter().map(|page| page.0).collect();
        return print(&format!("{}\n", names.join("\n")));
    };
    let topic = topic.to_ascii_lowercase();
    match PAGES.iter().find(|page| page.0 == failure::page_of(&topic)) {
        Some((_, text)) => print(text),
        None => Err(Failure::new(
            failure::NOT_FOUND,
            format!("there is no page about '{}'", topic.escape_debug()),
        )
        .next("`waggle explain` lists the pages")
        .into()),
    }
}

pub(crate) fn completions(args: &Completions, mut program: clap::Command) -> Result<()> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut program, "waggle", &mut script);
    print(&String::from_utf8_lossy(&script))
}

pub(crate) fn man_pages(args: &ManPages, program: clap::Command) -> Result<()> {
    fs::create_dir_all(&args.dir)
        .and_then(|()| clap_mangen::generate_to(program, &args.dir))
        .with_context(|| format!("write man pages to {}", args.dir.display()))
}
