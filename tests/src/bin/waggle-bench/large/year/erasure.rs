//! What it costs to erase one conversation of the middle of the year.

use std::time::Instant;

use anyhow::{Context, Result};
use serde::Serialize;
use waggle_tests::cluster::Cluster;
use waggle_tests::machine::{millis, written_bytes};
use waggle_tests::operator::Operator;

use super::{QUIET_SECONDS, SESSION_EPISODES, Subject, cpu_of, project_of, settle};

/// Of all three nodes together.
#[derive(Serialize)]
pub(super) struct Cost {
    pub(super) ms: f64,
    pub(super) cpu_ms: f64,
    pub(super) written_mb: u64,
}

pub(super) async fn time(cluster: &Cluster, subject: &Subject) -> Result<Cost> {
    let operator = Operator::of(&cluster.dev)?;
    let sessions = subject.episodes / SESSION_EPISODES;
    let mut numbers = (sessions / 2..sessions).step_by(97);
    let erase = loop {
        let number = numbers.next().context("earlier runs have erased the conversations")?;
        let project = project_of(number, sessions);
        let erase = format!("erase --session session-{number} --project p{project}");
        if operator.run(&format!("{erase} --dry-run")).await?["turns"] != 0 {
            break erase;
        }
    };
    let written = || (1..=3).map(|id| written_bytes(cluster.pid(id)?)).sum::<Result<u64>>();
    let began = Instant::now();
    let cpu_before = cpu_of(cluster);
    let written_before = written()?;
    operator.run(&format!("{erase} --wait 3600")).await?;
    let cost = Cost {
        ms: millis(began.elapsed()),
        cpu_ms: ((cpu_of(cluster) - cpu_before) * 1_000.0).round(),
        written_mb: (written()? - written_before) / 1_000_000,
    };
    settle(cluster, QUIET_SECONDS).await?;
    Ok(cost)
}
