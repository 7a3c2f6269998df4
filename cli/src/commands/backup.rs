//! `waggle backup`: online backups of a cluster or a tenant, and their restore into a new cluster.

mod catalog;
mod clock;
mod create;
mod drill;
mod encryption;
mod errors;
mod findings;
mod follow;
#[cfg(test)]
mod history_tests;
mod lines;
mod list;
pub(super) mod location;
mod manifest;
mod plan;
mod position;
mod replay;
mod report;
mod restore;
mod restore_tenant;
mod retry;
mod scratch;
mod segment;
mod selection;
mod take_over;
mod verify;

use anyhow::Result;
pub(crate) use create::{in_background, interval};
pub(crate) use encryption::IdentityArgs;
use errors::explained;
pub(crate) use follow::stop::finish;
pub(crate) use lines::Fork;
pub(crate) use restore::restore_unattended;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Back up a running cluster, or one tenant, to a directory or S3.
    Create(create::Args),
    /// List the backups in a location, newest first, their timelines, and the periods that --at can restore.
    List(list::Args),
    /// Read every file of a backup and check its checksum. Exits with 9 if one is missing or corrupt.
    Verify(verify::Args),
    /// Restore into a temporary directory and check the result, once or on a schedule. It changes nothing in the location.
    Drill(drill::Args),
    /// Create a new cluster from a backup, in the empty data directory of its first node.
    Restore(restore::Args),
    /// Declare that a restored cluster has replaced the old one, whose backups may then expire.
    TakeOver(take_over::Args),
    /// Restore one tenant into a running cluster, beside the present one or in its place. Needs an operator key.
    RestoreTenant(restore_tenant::Args),
    /// Take back the last `restore-tenant --replace` of a tenant. Needs an operator key.
    UndoRestore(restore_tenant::UndoArgs),
    /// Create a key pair for encrypted backups, and print its public key.
    Keygen(encryption::Keygen),
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    // Backups, restored stores and the temporary files between them hold every tenant's text.
    crate::roles::dev::keep_files_private();
    match verb {
        Verb::Create(args) => create::run(&args),
        Verb::Keygen(args) => encryption::keygen(&args),
        Verb::List(args) => list::run(&args),
        Verb::Verify(args) => verify::run(&args).map_err(explained),
        Verb::Drill(args) => drill::run(&args),
        Verb::Restore(args) => restore::run(&args).map_err(explained),
        Verb::TakeOver(args) => take_over::run(&args),
        Verb::UndoRestore(args) => restore_tenant::undo(&args),
        Verb::RestoreTenant(args) => restore_tenant::run(args).map_err(explained),
    }
}
