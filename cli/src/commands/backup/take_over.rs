//! `waggle backup take-over`: declares which line of a location is the one in use.

use anyhow::Result;
use serde_json::json;
use waggle_client::failure::{self, Failure};
use waggle_client::output::OutputArgs;
use waggle_config::runtime::clock::{Clock as _, System};

use super::catalog::{Catalog, Takeover};
use super::lines::Lines;
use super::location::Location;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The line that is in use, as `waggle backup list` names it.
    line: String,
    /// A directory, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "LOCATION")]
    from: String,
    /// A timeline that it replaces besides its ancestors, such as that of a trial or of a server that was started by mistake. May be
    /// repeated.
    #[arg(long, value_name = "LINE")]
    replaces: Vec<String>,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let location = Location::open_to_read(&args.from)?;
    let catalog = Catalog::read(&location)?;
    let lines = Lines::of(&catalog);
    let takeover = declaration(&lines, &args.line, &args.replaces)?;
    catalog.declare(&location, &takeover, System::new().wall())?;
    let fields = json!({"line": takeover.line, "replaces": takeover.replaces});
    args.output.show(&fields, || {
        let replaced = takeover.replaces.iter().filter_map(|name| lines.get(name));
        format!(
            "The timeline {} now replaces:\n{}A restore follows it, and repeats its erasures on their backups. Its --keep deletes those \
             like its own oldest ones.\n",
            takeover.line,
            String::from_iter(replaced.map(|line| format!("  {}\n", line.summary())))
        )
    })
}

pub(super) fn declaration(lines: &Lines<'_>, name: &str, others: &[String]) -> Result<Takeover> {
    let find = |name: &str| {
        lines.get(name).ok_or_else(|| {
            Failure::new(
                failure::NOT_FOUND,
                format!("the location has no backup of a timeline {name}"),
            )
            .next("see `waggle backup list`; a new cluster's timeline is there after its first backup")
        })
    };
    let line = find(name)?;
    let mut replaces = Vec::from_iter(lines.ancestry(line).map(|ancestor| ancestor.name.clone()));
    for other in others {
        replaces.push(find(other)?.name.clone());
    }
    replaces.sort();
    replaces.dedup();
    replaces.retain(|other| other != name);
    if replaces.is_empty() {
        let what = format!("the timeline {name} has no ancestor in this location, so nothing was declared");
        return Err(Failure::new(failure::USAGE, what)
            .next("name the timelines that it replaces with --replaces")
            .into());
    }
    let line = name.to_owned();
    Ok(Takeover { line, replaces })
}
