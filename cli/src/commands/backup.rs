//! `waggle backup`: online backups of a cluster or a tenant, and their restore into a new cluster.

mod create;
mod encryption;
mod follow;
pub(super) mod location;
mod manifest;
mod replay;
mod report;
mod restore;
mod restore_tenant;
mod retry;
mod scratch;
mod segment;
mod selection;

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, cell, table};

use crate::progress::Progress;
use crate::roles::rebuild::NewCluster;
pub(crate) use create::{in_background, interval};
pub(crate) use encryption::IdentityArgs;
pub(crate) use follow::stop::finish;
use location::Location;
use manifest::Found;
use report::{describe, summary};
pub(crate) use restore::restore_unattended;
use selection::Selection;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Back up a running cluster, or one tenant, to a directory or S3.
    Create(create::Args),
    /// List the backups in a location, newest first, and the periods that --at can restore.
    List(List),
    /// Read every file of a backup and check its checksum. Exits with 9 if one is missing or corrupt.
    Verify(Verify),
    /// Create a new cluster from a backup, in the empty data directory of its first node.
    Restore(restore::Args),
    /// Restore one tenant into a running cluster, beside the present one or in its place. Needs an operator key.
    RestoreTenant(restore_tenant::Args),
    /// Take back the last `restore-tenant --replace` of a tenant. Needs an operator key.
    UndoRestore(restore_tenant::UndoArgs),
    /// Create a key pair for encrypted backups, and print its public key.
    Keygen(encryption::Keygen),
}

#[derive(clap::Args)]
pub(crate) struct List {
    /// A directory, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "LOCATION")]
    from: String,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Verify {
    #[command(flatten)]
    selection: Selection,
    /// Also restore it into a temporary directory, which needs room for all its data, and start a node on it.
    #[arg(long)]
    restore: bool,
    #[command(flatten)]
    output: OutputArgs,
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Create(args) => create::run(&args),
        Verb::Keygen(args) => encryption::keygen(&args),
        Verb::List(args) => list(&args),
        Verb::Verify(args) => verify(&args),
        Verb::Restore(args) => restore::run(&args),
        Verb::UndoRestore(args) => restore_tenant::undo(&args),
        Verb::RestoreTenant(args) => restore_tenant::run(&args),
    }
}

fn list(args: &List) -> Result<()> {
    let catalog = manifest::catalog(&Location::open(&args.from, false)?)?;
    let backups: Vec<Value> = catalog
        .iter()
        .map(|(id, found)| match found {
            Found::Complete(backup) => describe(backup),
            Found::Incomplete => json!({"id": id, "state": "incomplete"}),
            Found::Unreadable(error) => json!({"id": id, "state": "unreadable", "error": format!("{error:#}")}),
        })
        .collect();
    let periods = selection::periods(selection::complete(&catalog)).into_iter();
    let periods: Vec<Value> = periods.map(|(cluster, from, until)| json!({"cluster_id": cluster, "from": from.to_string(), "until": until.to_string()})).collect();
    args.output.show(&json!({"backups": backups, "periods": periods}), || {
        if backups.is_empty() {
            return format!("{} has no backups\n", args.from);
        }
        let fields = ["id", "state", "kind", "tenant", "started_at", "rows", "bytes"];
        let rows: Vec<Vec<String>> = backups
            .iter()
            .map(|backup| fields.iter().map(|field| cell(&backup[*field])).collect())
            .collect();
        let backups = table(&["ID", "STATE", "KIND", "TENANT", "STARTED", "ROWS", "BYTES"], &rows);
        if periods.is_empty() {
            return backups;
        }
        let row = |period: &Value| Vec::from(["from", "until", "cluster_id"].map(|field| cell(&period[field])));
        let rows: Vec<_> = periods.iter().map(row).collect();
        format!("{backups}\n{}", table(&["RESTORABLE FROM", "UNTIL", "CLUSTER"], &rows))
    })
}

fn verify(args: &Verify) -> Result<()> {
    let location = Location::open(&args.selection.from, false)?;
    let catalog = manifest::catalog(&location)?;
    let backup = args.selection.choose(&catalog)?;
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
        if let Err(error) = read {
            problems.push(format!("{error:#}"));
        }
        progress.show(|| format!("file {} of {files}", done + 1));
    }
    let (mut cursor, mut has_more) = (replay::Cursor::new(&location, backup), backup.base.is_some());
    while has_more {
        let read = cursor.advance(|segment| {
            if is_sealed {
                Ok(())
            } else {
                segment.unpack(&keys).map(drop)
            }
        });
        has_more = read.unwrap_or_else(|broken| {
            problems.push(broken.to_string());
            false
        });
        files += 1;
        progress.show(|| format!("segment {} of the log", cursor.head.segments));
    }
    let mut fields = json!({"id": backup.id, "files": files, "intact": problems.is_empty(), "problems": problems});
    let mut proof = if is_sealed {
        "Only checksums were checked; pass --identity-file to decrypt it.\n".to_owned()
    } else {
        String::new()
    };
    if args.restore && problems.is_empty() {
        let dir = scratch::directory()?;
        let built = restore::restore(
            &args.selection,
            &NewCluster::in_directory(dir.path().join("data")),
            None,
        )?
        .fields;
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
