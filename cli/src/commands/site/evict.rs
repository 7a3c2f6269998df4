//! `waggle site evict`: removes a peer's data from this site, a page per request.

use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::json;
use waggle_client::output::print_error;
use waggle_proto::wire::site::{Evict, Evicted};

use super::FeedArgs;

const PROGRESS_EVERY: Duration = Duration::from_secs(2);

pub(super) fn run(args: &FeedArgs, pattern: String, dry_run: bool) -> Result<()> {
    let (client, path) = (args.peer.common.client.admin()?, format!("{}/evict", args.peer.path()));
    let mut page = Evict {
        tenant: args.tenant()?,
        pattern,
        after: 0,
        dry_run,
    };
    let (mut memories, mut turns, mut reported) = (0, 0, Instant::now());
    let mut kept = 0;
    loop {
        let evicted: Evicted = serde_json::from_value(client.post(&path, &json!(page))?)?;
        (memories, turns) = (memories + evicted.memories, turns + evicted.turns);
        kept += evicted.kept;
        let Some(next) = evicted.next else { break };
        page.after = next;
        if reported.elapsed() >= PROGRESS_EVERY {
            print_error(&format!("{memories} memories and {turns} messages so far"));
            reported = Instant::now();
        }
    }
    let result = json!({"memories": memories, "turns": turns, "kept": kept, "dry_run": dry_run});
    args.peer.common.output.show(&result, || {
        let (verb, peer) = (if dry_run { "Would remove" } else { "Removed" }, &args.peer.peer);
        let mut text = format!("{verb} {memories} memories and {turns} messages of {peer} from this site. Other sites keep theirs.\n");
        if kept > 0 {
            text += &format!("This site keeps {kept} of its memories, which were also stored or edited elsewhere. Delete or erase those by hand.\n");
        }
        text
    })
}
