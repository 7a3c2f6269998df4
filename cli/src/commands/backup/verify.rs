//! `waggle backup verify`: checks every file of one backup.

use anyhow::Result;
use serde_json::json;
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, print_error};
use waggle_config::runtime::clock::{Clock as _, System};

use super::catalog::Catalog;
use super::location::{Location, Unavailable};
use super::manifest::Head;
use super::plan::Planner;
use super::report::summary;
use super::selection::Selection;
use super::{replay, restore, scratch};
use crate::progress::Progress;
use crate::roles::rebuild::NewCluster;

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    selection: Selection,
    /// Also restore it into a temporary directory, which needs room for all its data, and start a node on it.
    #[arg(long)]
    restore: bool,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let location = Location::open_to_read(&args.selection.from)?;
    let catalog = Catalog::read(&location)?;
    let backup = Planner::new(&args.selection, &catalog, System::new().wall()).backup()?;
    let mut files = backup.parts().count();
    // Without a key, the checksums of an encrypted backup can still be checked.
    let keys = args.selection.identity.read()?;
    let is_sealed = keys.is_empty() && !backup.recipients.is_empty() && !args.restore;
    if !is_sealed {
        keys.check(&backup.id, &backup.recipients)?;
    }
    let (mut problems, mut progress) = (Vec::new(), Progress::new());
    for (done, part) in backup.parts().enumerate() {
        let read = if is_sealed {
            part.read_stored(&location, &backup.id)
        } else {
            part.read(&location, &backup.id, &keys)
        };
        match read {
            Err(error) if error.is::<Unavailable>() => return Err(error),
            read => problems.extend(read.err().map(|error| format!("{error:#}"))),
        }
        progress.show(|| format!("file {} of {files}", done + 1));
    }
    let (mut cursor, mut has_more) = (replay::Cursor::new(&location, backup), backup.base.is_some());
    if has_more && let Err(error) = Head::read(&location, &backup.id) {
        print_error(&format!("warning: {error:#}; the log ends with its last segment"));
    }
    while has_more {
        let read = cursor.advance(|segment| {
            if is_sealed {
                Ok(())
            } else {
                segment.unpack(&keys).map(drop)
            }
        });
        has_more = match read {
            Ok(has_read) => has_read,
            Err(broken) if broken.is_unavailable() => return Err(broken.into_failure().into()),
            Err(broken) => {
                problems.push(broken.to_string());
                false
            }
        };
        files += 1;
        progress.show(|| format!("segment {} of the log", cursor.segments));
    }
    let mut fields = json!({"id": backup.id, "files": files, "intact": problems.is_empty(), "problems": problems});
    let mut proof = if is_sealed {
        "Only checksums were checked; pass --identity-file to decrypt it.\n".to_owned()
    } else {
        String::new()
    };
    if args.restore && problems.is_empty() {
        let dir = scratch::directory()?;
        let trial = NewCluster::in_directory(dir.path().join("data"));
        let built = restore::restore(&args.selection, &trial, None)?.fields;
        proof = format!(
            "Restored {} tenants with {} memories.\n",
            built["tenants"], built["memories"]
        );
        fields["restored"] = json!({"tenants": built["tenants"], "memories": built["memories"]});
    }
    args.output.show(&fields, || {
        if problems.is_empty() {
            format!("Intact: {}\n{proof}", summary(backup))
        } else {
            format!("{}\n", problems.join("\n"))
        }
    })?;
    if problems.is_empty() {
        return Ok(());
    }
    let what = format!(
        "{} of the {files} files of {} failed the check",
        problems.len(),
        backup.id
    );
    Err(Failure::new(failure::CHECK_FAILED, what).into())
}
