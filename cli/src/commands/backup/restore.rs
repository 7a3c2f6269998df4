//! `waggle backup restore`: loads one backup into a new cluster, then replays the erasures of later ones.

use std::cell::Cell;
use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, print_error};
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::placement::growth;
use waggle_node::{Rebuild, RebuildError, Shape};

use super::encryption::IdentityArgs;
use super::location::Location;
use super::manifest::{self, Found, Manifest, Part};
use super::replay::{self, Unpacked};
use super::report::summary;
use super::selection::Selection;
use crate::progress::Progress;
use crate::roles::rebuild::{Built, NewCluster};

/// Well below the 90 days after which a cluster may forget an ended key.
const ERASURES_PERIOD: i64 = 30 * Millis::DAY;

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
    restore(&args.selection, &args.cluster, None)?.show(args.output)
}

/// For `waggle cluster bootstrap`. With backups of several clusters it needs `id`: the newest may be of an empty one, which was
/// started by mistake after the loss.
pub(crate) fn restore_unattended(
    from: &str,
    id: Option<String>,
    identity: &IdentityArgs,
    cluster: &NewCluster,
) -> Result<Built> {
    let (catalog, mut clusters) = (manifest::catalog(&Location::open(from, false)?)?, BTreeSet::new());
    let newest_of_each = catalog.iter().filter_map(|(_, found)| match found {
        Found::Complete(backup) if !backup.erasures_only && backup.tenant.is_none() => {
            clusters.insert(&backup.cluster_id).then(|| summary(backup))
        }
        _ => None,
    });
    let choices: Vec<String> = newest_of_each.collect();
    if id.is_none() && choices.len() > 1 {
        let what = format!("{from} has backups of several clusters: {}", choices.join("; "));
        return Err(Failure::new(failure::CONFIGURATION, what)
            .next("choose one with --restore-id")
            .into());
    }
    let selection = Selection {
        id,
        from: from.to_owned(),
        at: None,
        tenant: None,
        identity: identity.clone(),
    };
    restore(&selection, cluster, None)
}

/// `returns_to` is the ID of a cluster that gets its own tenant back. That tenant knows what was erased since, and unlike a later
/// backup can tell it from what was only deleted.
pub(super) fn restore(selection: &Selection, cluster: &NewCluster, returns_to: Option<&str>) -> Result<Built> {
    load(
        selection,
        returns_to,
        &|rebuild, _| Ok(rebuild.erase_contributions()?),
        |shape, fill| cluster.build(shape, fill),
    )
}

/// Gives `build` the shape of the backup's cluster, and a function that loads its rows and replays later erasures. Between the
/// two it calls `prepare`, and tells it whether there are later backups.
pub(super) fn load<T>(
    selection: &Selection,
    returns_to: Option<&str>,
    prepare: &dyn Fn(&mut Rebuild, bool) -> Result<()>,
    build: impl FnOnce(Shape, &dyn Fn(&mut Rebuild) -> Result<()>) -> Result<T>,
) -> Result<T> {
    let location = Location::open(&selection.from, false)?;
    let catalog = manifest::catalog(&location)?;
    let backup = selection.choose(&catalog)?;
    ensure!(!backup.erasures_only, "backup {} holds only erasures", backup.id);
    let is_returning = returns_to == Some(backup.cluster_id.as_str());
    let moment = selection.at.map_or(backup.known_until(), |at| at.0);
    let mut later = if is_returning {
        Vec::new()
    } else {
        later_erasures(&catalog, backup, moment)?
    };
    later.retain(|other| returns_to != Some(other.cluster_id.as_str()));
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
    let mut unpacked = None;
    if backup.base.is_some() {
        let unpacked = unpacked.insert(Unpacked::base(&location, backup, &keys, selection.at)?);
        unpacked
            .replay(selection.at)
            .map_err(|broken| replay::refused(&broken))?;
        let placement = unpacked.shards.placement()?;
        (old.shards, old.replication, old.format) =
            (growth::data_shards(&placement), placement.replication, placement.format);
    }
    // The rest of its own log is a later backup too, unless another one knows more.
    let is_outdated = later.iter().any(|other| {
        other.tenant.is_none() && other.cluster_id == backup.cluster_id && other.known_until() >= backup.known_until()
    });
    let goes_on = selection.at.is_some() && !is_returning && !is_outdated;
    // The cluster was upgraded after the backup, and only format 5 can repeat its erasures. It needs no migration from format 4.
    let mut formats = later
        .iter()
        .chain(goes_on.then_some(&backup))
        .map(|other| other.head.map_or(other.format, |head| head.format));
    if old.format == FormatVersion::FOURTH && formats.any(|format| format > old.format.0) {
        old.format = FormatVersion::FIFTH;
    }
    let read = |of: &Manifest, part: &Part| part.read(&location, &of.id, &keys).map_err(|error| refused(&error));
    let unpacked = Cell::new(unpacked);
    build(old, &|rebuild| {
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
    })
}

fn known_until(backup: &Manifest, moment: i64, later: &[&Manifest]) -> i64 {
    let whole = later
        .iter()
        .filter(|other| other.tenant.is_none() || other.tenant == backup.tenant);
    whole.map(|other| other.known_until()).fold(moment, i64::max)
}

/// The cluster of the selected backup, and the time up to which its location knows erasures.
pub(super) fn survey(selection: &Selection) -> Result<(String, Millis)> {
    let catalog = manifest::catalog(&Location::open(&selection.from, false)?)?;
    let backup = selection.choose(&catalog)?;
    let moment = backup.known_until();
    let known_until = known_until(backup, moment, &later_erasures(&catalog, backup, moment)?);
    Ok((backup.cluster_id.clone(), Millis(known_until)))
}

pub(super) fn refused(error: &anyhow::Error) -> Failure {
    Failure::new(failure::CHECK_FAILED, format!("nothing was restored: {error:#}")).next(
        "repair that backup from a copy, or move it out of the location; erasures that only it records are then lost",
    )
}

/// The backups that may know erasures which `backup` does not: the newest for each cluster, tenant and period. A cluster with the
/// same secrets is a restored or recovered successor.
fn later_erasures<'a>(catalog: &'a [(String, Found)], backup: &Manifest, moment: i64) -> Result<Vec<&'a Manifest>> {
    let mut later = Vec::new();
    for (id, found) in catalog.iter().filter(|(id, _)| *id != backup.id) {
        match found {
            Found::Complete(other) => {
                let is_related = other.cluster_id == backup.cluster_id
                    || (!other.secret_marks.is_empty() && other.secret_marks == backup.secret_marks);
                if is_related && *id > backup.id && other.base.is_some() && other.head.is_none() {
                    return Err(refused(&anyhow::anyhow!("the head of {id} cannot be read")).into());
                }
                if is_related && other.finished_at.max(other.known_until()) >= moment {
                    later.push(&**other);
                }
            }
            Found::Unreadable(error) if *id > backup.id => return Err(refused(error).into()),
            Found::Unreadable(_) | Found::Incomplete => {}
        }
    }
    later.sort_by_key(|other| std::cmp::Reverse(other.known_until()));
    let mut seen = BTreeSet::new();
    later.retain(|other| seen.insert((&other.cluster_id, &other.tenant, other.known_until() / ERASURES_PERIOD)));
    Ok(later)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn backup(at: i64, cluster: &str, secrets: u8, tenant: Option<&str>) -> Manifest {
        Manifest {
            id: at.to_string(),
            cluster_id: cluster.to_owned(),
            secret_marks: vec![secrets],
            tenant: tenant.map(str::to_owned),
            started_at: at,
            finished_at: at,
            ..Manifest::default()
        }
    }

    #[test]
    fn a_revoked_key_that_the_newest_backup_has_forgotten_is_found_in_an_earlier_one() {
        let all = [200, 10, 0].map(|day| backup(day * Millis::DAY, "old", 1, None));
        let chosen = all[2].clone();
        let catalog = all.map(|found| (found.id.clone(), Found::Complete(Box::new(found))));
        assert_eq!(later_erasures(&catalog, &chosen, chosen.started_at).unwrap().len(), 2);
    }

    #[test]
    fn erasures_come_from_the_newest_later_backups_of_the_cluster_and_its_successors() {
        let chosen = backup(2, "old", 1, None);
        let all = [
            backup(7, "unrelated", 2, None),
            backup(6, "restored", 1, None),
            backup(5, "old", 1, Some("acme")),
            backup(4, "old", 1, None),
            backup(3, "old", 1, None),
            chosen.clone(),
            backup(1, "old", 1, Some("globex")),
        ];
        let mut catalog = Vec::from(all.map(|found| (found.id.clone(), Found::Complete(Box::new(found)))));
        let later = later_erasures(&catalog, &chosen, chosen.started_at).unwrap();
        assert_eq!(
            later.iter().map(|found| found.started_at).collect::<Vec<_>>(),
            [6, 5, 4]
        );
        catalog.insert(0, ("8".to_owned(), Found::Unreadable(anyhow::anyhow!("corrupt"))));
        assert!(later_erasures(&catalog, &chosen, chosen.started_at).is_err());
    }
}
