//! `waggle backup restore`: loads one backup into a new cluster, then replays the erasures of later ones.

use std::cell::Cell;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, print_error};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::placement::growth;
use waggle_node::{Rebuild, RebuildError, Shape};

use super::catalog::Catalog;
use super::encryption::IdentityArgs;
use super::errors::{explained, refused};
use super::lines::Fork;
use super::location::Location;
use super::manifest::{Manifest, Part};
use super::plan::{Plan, Planner};
use super::position::Position;
use super::replay::{Broken, Unpacked};
use super::report::summary;
use super::selection::Selection;
use crate::progress::Progress;
use crate::roles::rebuild::{Built, NewCluster};

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    cluster: NewCluster,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(args: &Args) -> Result<()> {
    let mut built = restore(&args.selection, &args.cluster, None)?;
    built.text += &format!(
        "If it replaces the old cluster and backs up to the same location, run this after its first backup:\n  \
         waggle backup take-over {} --from {}\n",
        built.fields["cluster_id"].as_str().unwrap_or_default(),
        args.selection.from
    );
    built.show(args.output)
}

/// For `waggle cluster bootstrap`, whose `id` names a backup or a line.
pub(crate) fn restore_unattended(
    from: &str,
    id: Option<String>,
    identity: &IdentityArgs,
    cluster: &NewCluster,
) -> Result<Built> {
    let selection = Selection {
        id,
        from: from.to_owned(),
        identity: identity.clone(),
        needs_declaration: true,
        ..Selection::default()
    };
    restore(&selection, cluster, None).map_err(|error| match Failure::from_error(&error) {
        open if open.exit == failure::USAGE => {
            let open = open.with_exit(failure::CONFIGURATION);
            open.next("pass one of them as --restore-id").into()
        }
        _ => explained(error),
    })
}

/// `returns_to` is the ID of a cluster that gets its own tenant back. That tenant knows what was erased since, and unlike a later
/// backup can tell it from what was only deleted.
pub(super) fn restore(selection: &Selection, cluster: &NewCluster, returns_to: Option<&str>) -> Result<Built> {
    let selection = Selection {
        secret_marks: cluster.secret_marks()?,
        ..selection.clone()
    };
    let (mut built, source) = load(
        &selection,
        returns_to,
        &|rebuild, _| Ok(rebuild.erase_contributions()?),
        |shape, fill| cluster.build(shape, fill),
    )?;
    for (name, value) in source.as_object().into_iter().flatten() {
        built.fields[name] = value.clone();
    }
    Ok(built)
}

/// Gives `build` the shape of the backup's cluster, and a function that loads its rows and replays later erasures. Between the
/// two it calls `prepare`, and tells it whether there are later backups. Also returns the fields that describe the source.
pub(super) fn load<T>(
    selection: &Selection,
    returns_to: Option<&str>,
    prepare: &dyn Fn(&mut Rebuild, bool) -> Result<()>,
    build: impl FnOnce(Shape, &dyn Fn(&mut Rebuild) -> Result<()>) -> Result<T>,
) -> Result<(T, Value)> {
    let (location, now) = (Location::open_to_read(&selection.from)?, System::new().wall());
    let catalog = Catalog::read(&location)?;
    let Plan {
        backup,
        mut later,
        archived_entries,
        running_line,
        warnings,
    } = Planner::new(selection, &catalog, now).plan()?;
    ensure!(!backup.erasures_only, "backup {} holds only erasures", backup.id);
    warnings.iter().for_each(|it| print_error(&format!("warning: {it}")));
    // The end of a log knows every sign-out and demotion. With new secrets, nobody could use a sign-in.
    let keeps_access = backup.base.is_some()
        && later.is_empty()
        && selection.secret_marks.is_some()
        && (selection.at, &selection.tenant) == (None, &None);
    // A node that was returned to an older copy of its data has the cluster's ID, but not the later erasures.
    let is_running = |it: &Manifest| returns_to == Some(it.cluster_id.as_str()) && running_line == Some(it.line());
    let is_returning = is_running(backup);
    let moment = selection.at.map_or(backup.known_until(), |at| at.0);
    later.retain(|other| !is_returning && !is_running(other));
    let keys = selection.identity.read()?;
    let is_read = |other: &&&Manifest| !other.erasures.is_empty() || other.base.is_some();
    for needed in later.iter().filter(is_read).chain([&backup]) {
        keys.check(&needed.id, &needed.recipients)?;
    }
    let (verb, as_of) = (if is_returning { "reading" } else { "restoring" }, Millis(moment));
    let as_of = backup
        .base
        .as_ref()
        .map(|_| format!(" as of {as_of}"))
        .unwrap_or_default();
    print_error(&format!("{verb} {}{as_of}", summary(backup)));
    let mut old = Shape {
        shards: backup.shards,
        replication: backup.replication,
        format: FormatVersion(backup.format),
        secret_marks: backup.secret_marks.clone(),
        tenant: selection.tenant.clone(),
    };
    let (mut unpacked, mut entries) = (None, backup.position().map(Position::entries));
    if backup.base.is_some() {
        let unpacked = unpacked.insert(Unpacked::base(&location, backup, &keys, selection.at)?);
        unpacked.replay(selection.at).map_err(Broken::into_failure)?;
        if unpacked.shards.is_moment_ambiguous() {
            let what = format!(
                "nothing was restored: a clock went back, so {} is ambiguous",
                Millis(moment)
            );
            let next = "choose a moment before the clock was wrong, name a later backup, or leave out --at";
            return Err(Failure::new(failure::NOT_FOUND, what).next(next).into());
        }
        entries = Some(unpacked.shards.entries());
        let placement = unpacked.shards.placement()?;
        (old.shards, old.replication, old.format) =
            (growth::data_shards(&placement), placement.replication, placement.format);
    }
    // The rest of its own log is a later backup too, unless another one knows more.
    let is_outdated = later.iter().any(|other| {
        let knows_as_much = match other.position().and(backup.position()) {
            Some(_) => !backup.is_ahead_of(other),
            None => other.known_until() >= backup.known_until(),
        };
        other.tenant.is_none() && other.line() == backup.line() && knows_as_much
    });
    let goes_on = selection.at.is_some() && !is_returning && !is_outdated;
    let read = |of: &Manifest, part: &Part| part.read(&location, &of.id, &keys).map_err(|error| refused(&error));
    let unpacked = Cell::new(unpacked);
    let fork = serde_json::to_string(&Fork {
        backup: Some(backup.id.clone()),
        moment: Some(moment),
        entries,
        archived_entries,
        ..Fork::from_line(backup.line(), now)
    })?;
    let built = build(old, &|rebuild| {
        rebuild.set_parent(fork.clone());
        if keeps_access {
            rebuild.keep_access();
        }
        let mut progress = Progress::new();
        for (done, part) in backup.rows.iter().enumerate() {
            let loaded = rebuild.load(&read(backup, part)?);
            loaded.with_context(|| format!("nothing was restored: {}/{}", backup.id, part.file))?;
            let rows = rebuild.counts().rows;
            progress.show(|| format!("file {} of {}, {rows} rows", done + 1, backup.rows.len()));
        }
        let mut of_logs = Vec::new();
        if let Some(unpacked) = unpacked.take() {
            let only = selection.tenant.as_ref();
            let copied = unpacked.shards.copy_to(rebuild, only, &mut |rebuild| {
                progress.show(|| format!("{} rows", rebuild.counts().rows))
            });
            copied.context("nothing was restored")?;
            of_logs.extend(goes_on.then(|| unpacked.into_erasures(true)).transpose()?);
        }
        rebuild.raise()?;
        let (continuous, full): (Vec<&Manifest>, Vec<&Manifest>) = later.iter().partition(|other| other.base.is_some());
        for other in continuous {
            print_error(&format!("reading the erasures of {}", summary(other)));
            of_logs.push(Unpacked::base(&location, other, &keys, None)?.into_erasures(false)?);
        }
        if !is_returning {
            let known_until = of_logs
                .iter()
                .map(|log| log.until)
                .fold(known_until(backup, moment, &full), i64::max);
            print_error(&format!(
                "erasures are known up to {}; repeat any later ones",
                Millis(known_until)
            ));
        }
        let each_file = |take: &mut dyn FnMut(&[u8]) -> Result<(), RebuildError>| -> Result<()> {
            for (other, part) in full
                .iter()
                .flat_map(|other| other.erasures.iter().map(move |part| (other, part)))
            {
                take(&read(other, part)?)?;
            }
            of_logs
                .iter()
                .flat_map(|log| &log.files)
                .try_for_each(|file| Ok(take(&std::fs::read(file)?)?))
        };
        each_file(&mut |file| rebuild.note_erasures(file))?;
        if selection.at.is_some() {
            rebuild.undo_later_deletions();
        }
        prepare(rebuild, goes_on || !later.is_empty())?;
        each_file(&mut |file| {
            progress.show(|| "applying later erasures".to_owned());
            rebuild.replay_erasures(file)
        })
    })?;
    let source = json!({
        "backup_id": backup.id,
        "line": backup.line(),
        "source_cluster_id": backup.cluster_id,
        "restored_until": Millis(moment).to_string(),
    });
    Ok((built, source))
}

fn known_until(backup: &Manifest, moment: i64, later: &[&Manifest]) -> i64 {
    let whole = later
        .iter()
        .filter(|other| other.tenant.is_none() || other.tenant == backup.tenant);
    whole.map(|other| other.known_until()).fold(moment, i64::max)
}
