//! Archiving and pruning 1,000 due turns among many. The tables are filled in this process; the server sweeps them.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::json;
use waggle_config::runtime::clock::OFFSET_VARIABLE;
use waggle_domain::base::time::Millis;
use waggle_domain::state::tables::typed;
use waggle_tests::machine::quantile;
use waggle_tests::offline::Offline;
use waggle_tests::server::Dev;
use waggle_tests::site::{Site, eventually};
use waggle_tests::turns::{post, request};

use super::{Figures, apply_policy};

const DUE: u64 = 1_000;
/// The turns of round N are stored on day N. All others are stored on day `ROUNDS`, and never become due.
const ROUNDS: u64 = 5;
const SWEEP_DAY: u64 = ROUNDS + 1;
const DAY_SECS: u64 = 86_400;

pub(crate) async fn measure(sizes: &[u64]) -> Result<Figures> {
    let (mut figures, mut medians) = (Figures::new(), Vec::new());
    for size in sizes {
        ensure!(
            *size >= DUE * ROUNDS && size.is_multiple_of(DUE),
            "a size is a multiple of {DUE}, and at least {}",
            DUE * ROUNDS
        );
        let (archive, prune) = Box::pin(measure_size(*size)).await?;
        figures.push((format!("archive {DUE} of {size} turns, median ms"), archive));
        figures.push((format!("prune {DUE} of {size} turns, median ms"), prune));
        medians.push(archive + prune);
    }
    if let [first, .., last] = medians.as_slice() {
        figures.push((
            "sweep cost, last size over first (target: at most 2)".to_owned(),
            last / first,
        ));
    }
    Ok(figures)
}

async fn measure_size(size: u64) -> Result<(f64, f64)> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    // A first write activates format 2 in the tenant's shard.
    let dev = Dev::start(&data)?;
    let site = Site::of(&dev.ready)?;
    let first = post(&site, "", &json!({"project": "bench", "text": "First"})).await?;
    let path = format!("/{}", first["transcript_id"].as_str().context("an id")?);
    ensure!(request(&site, Method::DELETE, &path, "").await?.0.is_success());
    dev.stop()?;
    fill(&data, size)?;

    let offset = (SWEEP_DAY * DAY_SECS * 1_000).to_string();
    let dev = Dev::start_in(&data, &[], &[(OFFSET_VARIABLE, offset.as_str())])?;
    let site = Site::of(&dev.ready)?;
    let (mut archive, mut prune) = (Vec::new(), Vec::new());
    for round in 0..ROUNDS {
        let ttl = (SWEEP_DAY - round) * DAY_SECS - DAY_SECS / 2;
        let policy = format!("[transcripts]\ndefault_ttl_secs = {ttl}\narchive_grace_secs = 1\n");
        apply_policy(&dev, &data, &policy).await?;
        archive.push(timed_sweep(&site, "archived").await?);
        prune.push(timed_sweep(&site, "pruned").await?);
    }
    dev.stop()?;
    archive.sort_unstable();
    prune.sort_unstable();
    Ok((quantile(&archive, 50), quantile(&prune, 50)))
}

/// Waits until the turns are due for `action`, and returns the microseconds of their sweep.
async fn timed_sweep(site: &Site, action: &str) -> Result<u64> {
    eventually(async || {
        let due = post(site, "/sweep", &json!({"dry_run": true})).await?;
        ensure!(due[action] == DUE, "{due}");
        Ok(())
    })
    .await?;
    let began = Instant::now();
    let report = post(site, "/sweep", &json!({})).await?;
    ensure!(report[action] == DUE, "{report}");
    Ok(began.elapsed().as_micros() as u64)
}

fn fill(data: &Path, size: u64) -> Result<()> {
    let offline = Offline::open(data)?;
    let mut start: Option<Millis> = None;
    for group in 0..size / DUE {
        if group.is_multiple_of(100) {
            eprintln!("storing turn {} of {size}", group * DUE);
        }
        offline.edit(|tables| {
            let day_0 = *start.get_or_insert(typed::last_stamp(&*tables).wall);
            let at = day_0.plus(group.min(ROUNDS) as i64 * Millis::DAY);
            offline.add_turns(tables, group * DUE..(group + 1) * DUE, at)
        })?;
    }
    Ok(())
}
