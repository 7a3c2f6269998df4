//! Forgets request IDs after their time, and removes files that nobody came for.

use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::id::{RequestId, TenantId};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::command::ShardCommand;
use waggle_domain::state::tables::{Key, ShardKey};

use super::{Job, Round, Scope};
use crate::cluster::Incoming;
use crate::engine::Engine;
use crate::engine::kept_files::KeptFiles;
use crate::error::CallError;

const EXPIRE_EVERY: Duration = Duration::from_secs(60);
/// Commands of one round for one shard, each of which forgets a thousand IDs.
const EXPIRE_COMMANDS_MAX: usize = 100;
/// A follower that has not come back for the files of a snapshot by then gets new ones.
const SNAPSHOT_IDLE_MAX: Duration = Duration::from_secs(900);
const REQUEST_KEPT: i64 = waggle_config::limits::REQUEST_ID_KEPT.as_millis() as i64;

pub(crate) struct RequestIds(pub(crate) Arc<Engine>);

impl Job for RequestIds {
    const NAME: &str = "request_ids";
    const SCOPE: Scope = Scope::DataLeaders;
    const INTERVAL: Duration = EXPIRE_EVERY;
    const WAITS_AT_START: bool = true;

    async fn run(&mut self, round: &mut Round) {
        let Some(now) = round.now else { return };
        for shard in round.shards.clone() {
            round.check(expire(&self.0, shard, now.plus(-REQUEST_KEPT)).await);
        }
    }
}

async fn expire(engine: &Arc<Engine>, shard: ShardId, before: Millis) -> Result<(), CallError> {
    for _ in 0..EXPIRE_COMMANDS_MAX {
        // Most of the time nothing is due, and then nothing goes into the log.
        let due = engine.blocking(move |engine| Ok(requests_due(engine, shard, before)));
        if !due.await? {
            break;
        }
        engine.execute(shard, ShardCommand::ExpireRequests { before }).await?;
    }
    Ok(())
}

/// Whether a shard has request ids from before a moment.
fn requests_due(engine: &Engine, shard: ShardId, before: Millis) -> bool {
    let oldest = engine.database.read(shard, |tables| {
        let first: TenantId = "0".parse().ok()?;
        let at = |millis, tenant| Key::Shard(ShardKey::RequestAge(millis, tenant, RequestId(String::new())));
        let rows = tables.scan(&at(Millis(i64::MIN), first.clone()), &at(before, first), 1);
        Some(!rows.is_empty())
    });
    matches!(oldest, Ok(Some(true)))
}

pub(crate) struct Files {
    pub(crate) engine: Arc<Engine>,
    pub(crate) incoming: Arc<Incoming>,
    pub(crate) uploads: Arc<KeptFiles>,
}

impl Job for Files {
    const NAME: &str = "idle_files";
    const WAITS_FOR_RAISE: bool = false;
    const INTERVAL: Duration = EXPIRE_EVERY;
    const WAITS_AT_START: bool = true;

    async fn run(&mut self, round: &mut Round) {
        let removed = self.engine.blocking(|engine| {
            for handle in engine.shards.handles() {
                engine.storage.remove_idle_snapshots(handle.shard(), SNAPSHOT_IDLE_MAX);
            }
            Ok(())
        });
        round.check(removed.await);
        self.incoming.remove_idle(SNAPSHOT_IDLE_MAX).await;
        self.uploads.sweep().await;
    }
}
