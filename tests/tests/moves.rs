//! A tenant moves from shard to shard while clients write, and the nodes that matter most for it are killed, each at each
//! step of a move in turn, before and after the commit by turns. `WAGGLE_MOVES` says how many moves (31 go through all),
//! `WAGGLE_SEED` repeats the order of a run (not its interleaving).

use std::env;
use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};
use waggle_tests::busy::{Writers, nothing_is_lost};
use waggle_tests::cluster::Cluster;
use waggle_tests::texts::Dice;

const WRITERS: usize = 4;
/// Steps of a move as its driver tells them, in their order, and who is killed there.
const STEPS: [&str; 7] = [
    "copying",
    "freezing",
    "proving",
    "fencing",
    "committing",
    "activating",
    "serving",
];
/// The first step after the commit: from there on a move only goes forward, whoever dies.
const COMMITTED: usize = 5;
const LEADERS: [&str; 3] = ["source", "target", "meta shard"];
/// A move with its grace period, on a busy machine, with a lost leader on the way.
const OVER_MAX: Duration = Duration::from_secs(180);

fn setting(name: &str) -> Result<Option<u64>> {
    let text = env::var(name).ok();
    text.map(|text| text.parse().with_context(|| format!("{name}={text}: not a number")))
        .transpose()
}

async fn known(cluster: &Cluster, id: &Value) -> Result<Value> {
    let listed = cluster.admin("/api/admin/moves").await?;
    let moves = listed["moves"].as_array().context("moves")?;
    let found = moves.iter().find(|known| known["move"] == *id);
    found.cloned().with_context(|| format!("move {id}"))
}

/// The state in which a move ends. `owned`: when the new shard serves, it is over, too; what follows is a grace period.
async fn end_of(cluster: &Cluster, id: &Value, owned: bool) -> Result<String> {
    let deadline = Instant::now() + OVER_MAX;
    loop {
        let now = known(cluster, id).await;
        if let Ok(now) = &now
            && let Some(state) = now["state"].as_str()
            && (matches!(state, "done" | "aborted") || owned && now["step"] == "serving")
        {
            return Ok(state.to_owned());
        }
        ensure!(Instant::now() < deadline, "the move is not over: {now:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Waits until a move is at a step, or past it: steps of a few milliseconds are missed now and then.
async fn at_step(cluster: &Cluster, id: &Value, wanted: &str) -> Result<String> {
    let place = |step: &str| STEPS.iter().position(|known| *known == step);
    let deadline = Instant::now() + OVER_MAX;
    loop {
        let now = known(cluster, id).await?;
        let step = now["step"].as_str().unwrap_or("nothing yet");
        let is_over = matches!(now["state"].as_str(), Some("done" | "aborted"));
        if is_over || place(step) >= place(wanted) {
            return Ok(step.to_owned());
        }
        ensure!(Instant::now() < deadline, "the move does not get to {wanted}: {now}");
    }
}

async fn leader_of(cluster: &Cluster, shard: &Value) -> Result<u64> {
    let shown = cluster.admin("/api/admin/cluster").await?;
    let shards = shown["shards"].as_array().context("shards")?;
    let found = shards.iter().find(|known| known["shard"] == *shard);
    found
        .and_then(|shard| shard["leader"].as_u64())
        .with_context(|| format!("shard {shard} has a leader"))
}

/// Asks for a move of the tenant to the first of these shards that it is not in.
async fn start(cluster: &Cluster, shards: &[u64]) -> Result<Value> {
    let mut refused = None;
    for to in shards {
        match cluster
            .post("/api/admin/moves", &json!({"tenant": "dev", "to": to}))
            .await
        {
            Ok(started) => return Ok(started),
            Err(error) => refused = Some(error),
        }
    }
    bail!("no shard takes the tenant: {refused:?}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_busy_tenant_moves_while_leaders_are_killed_and_nothing_is_lost_or_doubled() -> Result<()> {
    let moves = usize::try_from(setting("WAGGLE_MOVES")?.unwrap_or(3))?;
    let seed = setting("WAGGLE_SEED")?.unwrap_or_else(|| RandomState::new().hash_one("moves") >> 1);
    eprintln!("{moves} moves; to repeat: WAGGLE_SEED={seed} WAGGLE_MOVES={moves}");
    let mut dice = Dice::new(seed);
    let first = usize::try_from(dice.below(STEPS.len() as u64))?;
    let folder = tempfile::tempdir().context("make a folder for the data")?;
    let grace = [("WAGGLE_TEST_MOVE_GRACE_SECONDS", "3")];
    let mut cluster = Cluster::start_in(&folder.path().join("data"), 3, 2, &grace)?;
    let writers = Writers::start(&cluster, WRITERS)?;
    let (mut done, mut hits) = (0, 0);
    for round in 0..moves {
        tokio::time::sleep(Duration::from_millis(500)).await;
        let started = start(&cluster, &[1, 2]).await?;
        // The first move goes without a fault, and must succeed like one whose fault comes after the commit.
        let mut must_go_on = true;
        if round > 0 {
            let (steps, number) = if round % 2 == 0 {
                (&STEPS[COMMITTED..], first + round / 2)
            } else {
                (&STEPS[..COMMITTED], first + round / 2)
            };
            let fault = number % (steps.len() * LEADERS.len());
            let (step, word) = (steps[fault % steps.len()], LEADERS[fault / steps.len()]);
            let shard = match word {
                "source" => started["from"].clone(),
                "target" => started["to"].clone(),
                _ => json!(0),
            };
            let node = leader_of(&cluster, &shard).await?;
            let reached = at_step(&cluster, &started["move"], step).await?;
            cluster.kill_nine(node)?;
            hits += usize::from(reached == step);
            must_go_on = STEPS[COMMITTED..].contains(&reached.as_str());
            eprintln!("move {round}: killed the leader of the {word}, node {node}, at {reached} (wanted: {step})");
            tokio::time::sleep(Duration::from_millis(dice.below(3_000))).await;
            cluster.start_node(node)?;
        }
        let state = end_of(&cluster, &started["move"], round + 1 == moves).await?;
        eprintln!("move {round}: {state}");
        let is_given_up = state == "aborted";
        ensure!(!(must_go_on && is_given_up), "move {round} was given up");
        done += usize::from(!is_given_up);
        cluster.whole().await?;
    }
    let ids = writers.end().await?;
    eprintln!(
        "{done} of {moves} moves done, {hits} kills at the step that was meant, {} memories",
        ids.len()
    );
    ensure!(moves < 3 || hits > 0, "no kill came at the step that was meant");
    nothing_is_lost(&cluster, &ids).await?;
    cluster.replicas_are_equal().await?;
    cluster.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_leader_tells_what_a_move_took_and_where_a_tenant_lives() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(&folder.path().join("data"), 2)?;
    cluster.whole().await?;
    let client = waggle_tests::mcp::Client::new(&cluster.gateways[0], &cluster.dev.api_key)?;
    client.call("store_node", Cluster::memory(0, 0)).await?.ok()?;

    let before = cluster.admin("/api/admin/tenants/dev").await?;
    let home = before["shard"].as_u64().context("the shard of the tenant")?;
    ensure!(before["pinned"] == false && before["slot_shard"] == home, "{before}");
    ensure!(before["slot"].as_u64().is_some(), "{before}");
    let to = 3 - home;
    let started = cluster
        .post("/api/admin/moves", &json!({"tenant": "dev", "to": to}))
        .await?;
    let id = &started["move"];
    end_of(&cluster, id, true).await?;
    let after = cluster.admin("/api/admin/tenants/dev").await?;
    ensure!(after["shard"] == to && after["pinned"] == true, "{after}");
    ensure!(
        after["slot"] == before["slot"] && after["slot_shard"] == home,
        "{after}"
    );
    let listed = cluster.admin("/api/admin/tenants").await?;
    let tenants = listed["tenants"].as_array().context("tenants")?;
    ensure!(
        tenants
            .iter()
            .any(|tenant| tenant["tenant_id"] == "dev" && tenant["shard"] == to),
        "{listed}"
    );

    let told = known(&cluster, id).await?;
    let shown = cluster.admin("/api/admin/cluster").await?;
    let meta = shown["shards"]
        .as_array()
        .and_then(|shards| shards.iter().find(|shard| shard["shard"] == 0));
    let leader = meta
        .and_then(|meta| meta["leader"].as_u64())
        .context("the leader of the meta shard")?;
    let handed = cluster
        .post("/api/admin/shards/0/leader", &json!({"to_node": leader % 3 + 1}))
        .await?;
    ensure!(handed["leader"] == leader % 3 + 1, "{handed}");
    let told_by_another = known(&cluster, id).await?;
    ensure!(told["rows"].as_u64() > Some(0), "{told}");
    ensure!(told_by_another["rows"] == told["rows"], "{told} {told_by_another}");
    ensure!(
        told_by_another["writes_waited_ms"].as_u64() > Some(0),
        "{told} {told_by_another}"
    );
    cluster.stop()
}
