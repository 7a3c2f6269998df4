//! A short run against the real binary, so that neither the harness nor what it finds at once goes unnoticed.

use std::env;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use waggle_chaos::nemesis::Kind;
use waggle_chaos::run::{Options, run};
use waggle_launcher::binary;

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_under_a_few_faults_breaks_no_promise() -> Result<()> {
    passes(
        3,
        &[
            Kind::KillLeader,
            Kind::PauseLeader,
            Kind::IsolateLeader,
            Kind::DeafLeader,
            Kind::Resets,
        ],
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn tenants_that_move_and_a_node_that_leaves_break_no_promise() -> Result<()> {
    passes(
        4,
        &[Kind::ShardMoves, Kind::Decommission, Kind::KillLeader, Kind::Restart],
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancelled_decommission_of_a_dead_node_costs_no_voter() -> Result<()> {
    passes(4, &[Kind::CancelledDecommission]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_dies_for_good_is_replaced() -> Result<()> {
    passes(5, &[Kind::PermanentDeath]).await
}

/// What needs neither root nor much time.
async fn passes(nodes: u64, kinds: &[Kind]) -> Result<()> {
    let seed = env::var("WAGGLE_SEED")
        .ok()
        .map_or(Ok(1), |text| text.parse())
        .context("WAGGLE_SEED")?;
    let folder = tempfile::tempdir()?;
    let options = Options {
        seed,
        nodes,
        // Long enough for each of these to come.
        time: Duration::from_secs(20),
        // At full speed, the clients would take two cores for the whole run.
        pace: Duration::from_millis(200),
        kinds: kinds.to_vec(),
        ..Options::new(&binary()?, folder.path())
    };
    let report = run(&options).await;
    let passed = report.as_ref().is_ok_and(|report| report.exit_code() == 0);
    if !passed {
        // A violation that cannot be looked at cannot be understood.
        eprintln!("seed {seed}; everything is kept in {}", folder.keep().display());
    }
    let report = report?;
    eprintln!("{}", report.table());
    ensure!(passed, "{}", report.verdict);
    Ok(())
}
