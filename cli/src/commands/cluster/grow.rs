//! The waiting part of `waggle cluster apply --shards`: each request starts the next moves, until none is left.

use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::json;
use waggle_client::client::Client;
use waggle_client::failure::{self, Failure};

use crate::progress::Progress;

const POLL: Duration = Duration::from_millis(100);
/// How long requests may fail, as they do while the meta shard changes its leader.
const OUTAGE_MAX: Duration = Duration::from_secs(60);

/// Returns once no slot is left to move.
pub(super) fn until_even(client: &Client, shards: u32) -> Result<()> {
    let (mut progress, mut answered) = (Progress::new(), Instant::now());
    loop {
        match client.post("/api/admin/cluster/plan", &json!({"shards": shards, "apply": true})) {
            Ok(plan) => {
                let left = plan["shards"]["slots_to_move"].as_u64().unwrap_or(0);
                if left == 0 {
                    return Ok(());
                }
                answered = Instant::now();
                progress.show(|| format!("{left} slots left to move; see `waggle shard moves`"));
            }
            Err(error) => {
                let failure = Failure::from_error(&error);
                let may_pass = matches!(failure.exit, failure::UNAVAILABLE | failure::TIME_OUT);
                if !may_pass || answered.elapsed() > OUTAGE_MAX {
                    return Err(failure.next("run the same command again to continue").into());
                }
            }
        }
        #[expect(
            clippy::disallowed_methods,
            reason = "the admin API has no event for a finished move"
        )]
        std::thread::sleep(POLL);
    }
}
