//! `waggle backup`: online backups of a cluster or a tenant, and their restore into a new cluster.

mod create;
mod encryption;
pub(super) mod location;
mod manifest;
mod restore;
mod restore_tenant;
mod scratch;

use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::{Value, json};
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;

use crate::failure::{self, Failure};
use crate::output::{OutputArgs, cell, print_error, table};
use crate::roles::rebuild::NewCluster;
pub(crate) use create::interval;
pub(crate) use encryption::IdentityArgs;
use location::Location;
use manifest::{Found, Manifest};
pub(crate) use restore::restore_unattended;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Back up a running cluster, or one tenant, to a directory or S3.
    Create(create::Args),
    /// List the backups in a location, newest first.
    List(List),
    /// Read every file of a backup and check its checksum. Exits with 9 if one is missing or corrupt.
    Verify(Verify),
    /// Create a new cluster from a backup, in the empty data directory of its first node.
    Restore(restore::Args),
    /// Restore one tenant into a running cluster, beside the present one or in its place. Needs an operator key.
    RestoreTenant(restore_tenant::Args),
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

#[derive(clap::Args)]
struct Selection {
    /// The backup [default: the newest of the whole cluster, or with --tenant the newest that covers that tenant].
    id: Option<String>,
    /// A directory, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "LOCATION")]
    from: String,
    /// Only this tenant.
    #[arg(long, value_name = "ID")]
    tenant: Option<TenantId>,
    #[command(flatten)]
    identity: IdentityArgs,
}

impl Selection {
    fn choose<'a>(&self, catalog: &'a [(String, Found)]) -> Result<&'a Manifest> {
        let tenant = self.tenant.as_ref().map(TenantId::as_str);
        let is_named = self.id.is_some();
        let fits = |backup: &Manifest| {
            !backup.erasures_only && (backup.tenant.is_none() || backup.tenant.as_deref() == tenant)
        };
        for (id, found) in catalog {
            if self.id.as_ref().is_some_and(|named| named != id) {
                continue;
            }
            let problem = match found {
                Found::Complete(backup) if is_named || fits(backup) => return Ok(&**backup),
                Found::Complete(_) => continue,
                Found::Incomplete if is_named => format!("{id}/manifest.json is missing"),
                Found::Incomplete => {
                    print_error(&format!("warning: skipping {id}, whose manifest.json is missing"));
                    continue;
                }
                Found::Unreadable(error) => format!("{error:#}"),
            };
            return Err(Failure::new(failure::CHECK_FAILED, problem).into());
        }
        let what = match (&self.id, tenant) {
            (Some(id), _) => format!("{} has no backup {id}", self.from),
            (None, Some(tenant)) => format!("{} has no complete backup that covers '{tenant}'", self.from),
            (None, None) => format!("{} has no complete backup of a whole cluster", self.from),
        };
        Err(Failure::new(failure::NOT_FOUND, what)
            .next("see `waggle backup list`, then name a backup or pass --tenant")
            .into())
    }
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Create(args) => create::run(&args),
        Verb::Keygen(args) => encryption::keygen(&args),
        Verb::List(args) => list(&args),
        Verb::Verify(args) => verify(&args),
        Verb::Restore(args) => restore::run(&args),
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
    args.output.show(&json!({"backups": backups}), || {
        if backups.is_empty() {
            return format!("{} has no backups\n", args.from);
        }
        let fields = ["id", "state", "kind", "tenant", "started_at", "rows", "bytes"];
        let rows: Vec<Vec<String>> = backups
            .iter()
            .map(|backup| fields.iter().map(|field| cell(&backup[*field])).collect())
            .collect();
        table(&["ID", "STATE", "KIND", "TENANT", "STARTED", "ROWS", "BYTES"], &rows)
    })
}

fn verify(args: &Verify) -> Result<()> {
    let location = Location::open(&args.selection.from, false)?;
    let catalog = manifest::catalog(&location)?;
    let backup = args.selection.choose(&catalog)?;
    let files = backup.parts().count();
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

fn describe(backup: &Manifest) -> Value {
    json!({
        "id": backup.id,
        "state": "complete",
        "kind": if backup.erasures_only { "erasures" } else { "full" },
        "cluster_id": backup.cluster_id,
        "tenant": backup.tenant,
        "started_at": Millis(backup.started_at).to_string(),
        "finished_at": Millis(backup.finished_at).to_string(),
        "rows": backup.row_count,
        "bytes": backup.bytes(),
        "recipients": backup.recipients,
    })
}

fn summary(backup: &Manifest) -> String {
    let kind = if backup.erasures_only { "erasures of " } else { "" };
    let scope = match &backup.tenant {
        Some(tenant) => format!("tenant {tenant}"),
        None => "the whole cluster".to_owned(),
    };
    let (rows, bytes) = (backup.row_count, backup.bytes());
    format!("backup {} ({kind}{scope}, {rows} rows, {bytes} bytes)", backup.id)
}

/// Progress lines on stderr, at most one every two seconds.
pub(super) struct Progress(Instant);

impl Progress {
    pub(super) fn new() -> Self {
        Self(Instant::now())
    }

    pub(super) fn show(&mut self, line: impl FnOnce() -> String) {
        if self.0.elapsed() >= Duration::from_secs(2) {
            self.0 = Instant::now();
            print_error(&line());
        }
    }
}
