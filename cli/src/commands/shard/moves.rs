//! `waggle shard move` and `waggle shard moves`: slots and tenants that change their shard.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::json;
use waggle_client::client::{Client, ClientArgs};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, decode, row, table};
use waggle_gateway::api;

use super::numbers;

const LOOK_EVERY: Duration = Duration::from_millis(200);

#[derive(clap::Args)]
#[group(id = "unit", required = true, multiple = false, args = ["slot", "tenant"])]
pub(crate) struct Move {
    /// The slot to move, with all of its tenants.
    #[arg(long, value_name = "N")]
    slot: Option<u16>,
    /// The tenant to move, separately from the rest of its slot.
    #[arg(long, value_name = "T")]
    tenant: Option<String>,
    /// Target shard ID.
    #[arg(long, value_name = "SHARD", value_parser = numbers::shard)]
    to: u32,
    /// Seconds to wait for the target shard to take over; 0 returns immediately. The move continues either way.
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    wait: u64,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Moves {
    /// Abort this move, unless it is already committed.
    #[arg(long, value_name = "MOVE")]
    abort: Option<u64>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn start(args: &Move) -> Result<()> {
    let client = args.client.admin()?;
    let body = json!({"slot": args.slot, "tenant": args.tenant, "to": args.to});
    let mut now: api::Move = decode(&client.post("/api/admin/moves", &body)?)?;
    let until = Instant::now() + Duration::from_secs(args.wait);
    let mut said = String::new();
    while !is_served(&now) && Instant::now() < until {
        let line = progress(&now);
        if line != said {
            eprintln!("{line}");
            said = line;
        }
        pause();
        now = look(&client, &now)?;
    }
    args.output
        .show(&json!(now), || moves_table(std::slice::from_ref(&now)))?;
    match now.state.as_str() {
        "aborting" | "aborted" => {
            let why = now.why.as_deref().unwrap_or("nobody says why");
            Err(
                Failure::new(failure::CHECK_FAILED, format!("the move was aborted: {why}"))
                    .next("nothing was lost or moved; fix the cause and start the move again")
                    .into(),
            )
        }
        _ if args.wait > 0 && !is_served(&now) => Err(Failure::new(
            failure::CHECK_FAILED,
            format!("the move has not finished after {} s", args.wait),
        )
        .next("it continues; see `waggle shard moves`")
        .into()),
        _ => Ok(()),
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "a person watches; there is nobody who would tell this process"
)]
fn pause() {
    thread::sleep(LOOK_EVERY);
}

/// The answer may get lost while leaders change: the move itself goes on.
fn look(client: &Client, now: &api::Move) -> Result<api::Move> {
    let Ok(listed) = client.get("/api/admin/moves") else {
        return Ok(now.clone());
    };
    let listed: api::Moves = decode(&listed)?;
    Ok(listed
        .moves
        .iter()
        .find(|known| known.id == now.id)
        .unwrap_or(now)
        .clone())
}

fn is_served(now: &api::Move) -> bool {
    matches!(
        (now.state.as_str(), now.step.as_deref()),
        ("done" | "aborting" | "aborted", _) | ("committed", Some("serving"))
    )
}

fn progress(now: &api::Move) -> String {
    let step = now.step.as_deref().unwrap_or_default();
    format!(
        "{} {step}: {} rows, {} changes to come",
        now.state, now.rows, now.changes_missing
    )
}

pub(super) fn list(args: &Moves) -> Result<()> {
    let client = args.client.admin()?;
    if let Some(id) = args.abort {
        let given_up = client.delete(&format!("/api/admin/moves/{id}"))?;
        let aborted = decode(&given_up)?;
        return args.output.show(&given_up, || moves_table(&[aborted]));
    }
    let listed = client.get("/api/admin/moves")?;
    let api::Moves { moves } = decode(&listed)?;
    args.output.show(&listed, || moves_table(&moves))
}

fn moves_table(moves: &[api::Move]) -> String {
    let row = |m: &api::Move| {
        let what = match m.slot {
            Some(slot) => format!("slot {slot}"),
            None => format!("tenant {}", m.tenant.as_deref().unwrap_or("-")),
        };
        row![
            m.id,
            what,
            m.from,
            m.to,
            m.state,
            m.step,
            m.rows,
            m.changes_missing,
            m.writes_waited_ms,
            m.why
        ]
    };
    let rows: Vec<_> = moves.iter().map(row).collect();
    table(
        &[
            "MOVE",
            "WHAT",
            "FROM",
            "TO",
            "STATE",
            "STEP",
            "ROWS",
            "MISSING",
            "WAITED MS",
            "WHY",
        ],
        &rows,
    )
}
