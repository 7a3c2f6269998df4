//! Tells jobs what has changed, so that they need not look at everything.
//!
//! It is only in memory. A job's first visit to a shard, as after a restart or a snapshot, covers all its tenants.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::command::{Command, ShardCommand};
use waggle_domain::state::moving::Step;
use waggle_domain::state::tables::typed::TenantRows;

use super::Engine;
use crate::error::CallError;

/// A busy meta shard wakes a job at most this often.
const WAKE_EVERY: Duration = Duration::from_millis(50);

/// A kind of work that tenants may have.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    Retention,
    Trash,
    Compression,
    Ageing,
}

/// When a tenant has such work.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Due {
    Now,
    /// Time alone can make it due.
    Later,
    /// Only a write can.
    Never,
}

#[derive(Default)]
pub(crate) struct Agenda {
    /// The tenants to visit. Without an entry, that is all.
    tenants: Mutex<BTreeMap<ShardId, BTreeMap<Topic, BTreeSet<TenantId>>>>,
    /// Counts the changes of this node's replica of the meta shard.
    meta: watch::Sender<u64>,
}

/// The changes of the meta shard, as one job has seen them.
pub(crate) struct MetaChanges(watch::Receiver<u64>);

impl MetaChanges {
    /// Rows that are read after this call have all changes that it counts.
    pub(crate) fn count(&mut self) -> u64 {
        *self.0.borrow_and_update()
    }

    pub(crate) async fn next(&mut self) {
        tokio::time::sleep(WAKE_EVERY).await;
        // The job holds the engine, and so the sender.
        let _ = self.0.changed().await;
    }
}

impl Agenda {
    pub(crate) fn meta_changes(&self) -> MetaChanges {
        MetaChanges(self.meta.subscribe())
    }

    pub(super) fn committed(&self, shard: ShardId, commands: &[Command]) {
        if shard == ShardId::META {
            return self.replaced(shard);
        }
        let mut shards = self.tenants.lock();
        let Some(topics) = shards.get_mut(&shard) else { return };
        for command in commands {
            match (command.tenant(), command) {
                (Some(tenant), _) => {
                    for tenants in topics.values_mut() {
                        tenants.insert(tenant.clone());
                    }
                }
                (None, Command::Shard(ShardCommand::ExpireRequests { .. })) => {}
                (None, Command::Shard(ShardCommand::MoveStep(step))) if step.step != Step::Activate => {}
                // Such as the cluster's policy, which concerns every tenant.
                (None, _) => topics.clear(),
            }
        }
    }

    pub(super) fn replaced(&self, shard: ShardId) {
        self.tenants.lock().remove(&shard);
        if shard == ShardId::META {
            self.meta.send_modify(|count| *count += 1);
        }
    }

    /// `look` gets the tenants to visit, or `None` for all, and returns those to visit again. Writes meanwhile count too.
    fn visit<E>(
        &self,
        shard: ShardId,
        topic: Topic,
        look: impl FnOnce(Option<BTreeSet<TenantId>>) -> Result<Vec<TenantId>, E>,
    ) -> Result<(), E> {
        let taken = self
            .tenants
            .lock()
            .entry(shard)
            .or_default()
            .insert(topic, BTreeSet::new());
        let again = look(taken).inspect_err(|_| self.replaced(shard))?;
        if let Some(tenants) = self.tenants.lock().entry(shard).or_default().get_mut(&topic) {
            tenants.extend(again);
        }
        Ok(())
    }
}

/// The tenants of a shard whose work is due now. Blocks.
pub(crate) fn due_tenants(
    engine: &Engine,
    shard: ShardId,
    topic: Topic,
    when: &dyn Fn(TenantRows<'_>) -> Due,
) -> Result<Vec<TenantId>, CallError> {
    let placement = engine.placement.load();
    let mut due_now = Vec::new();
    let visited = engine.agenda.visit(shard, topic, |listed| {
        let view = engine.database.view(shard);
        let mut tenants = match listed {
            Some(listed) => Vec::from_iter(listed),
            None => view.tenants()?,
        };
        tenants.retain(|tenant| {
            let due = when(TenantRows::new(&view, tenant));
            if due == Due::Now && placement.shard_of(tenant) == Some(shard) {
                due_now.push(tenant.clone());
            }
            due != Due::Never
        });
        view.check().map(|()| tenants)
    });
    visited.map_err(|fault| CallError::unreadable("list the tenants of a shard", &fault))?;
    Ok(due_now)
}

#[cfg(test)]
mod tests {
    use waggle_domain::base::format::FormatVersion;
    use waggle_domain::state::command::AttachVectors;
    use waggle_domain::state::command::TenantCommand;

    use super::*;

    const SHARD: ShardId = ShardId(1);

    fn write(agenda: &Agenda, tenant: &str) {
        let command = AttachVectors {
            tenant: tenant.parse().unwrap(),
            items: Vec::new(),
        };
        agenda.committed(SHARD, &[Command::Tenant(TenantCommand::AttachVectors(command))]);
    }

    fn visited(agenda: &Agenda, look: impl FnOnce() -> Result<Vec<TenantId>, ()>) -> String {
        let mut names = "all".to_owned();
        let _ = agenda.visit(SHARD, Topic::Trash, |listed| {
            if let Some(listed) = listed {
                names = listed.iter().map(TenantId::as_str).collect();
            }
            look()
        });
        names
    }

    #[test]
    fn a_tenant_is_visited_after_a_write_and_while_it_has_work() {
        let agenda = Agenda::default();
        let nothing = || Ok(Vec::new());
        let beside_a_write = || {
            write(&agenda, "b");
            Ok(vec!["a".parse().unwrap()])
        };
        assert_eq!(visited(&agenda, beside_a_write), "all");
        write(&agenda, "c");
        assert_eq!(visited(&agenda, nothing), "abc");
        assert_eq!(visited(&agenda, || Err(())), "");
        assert_eq!(visited(&agenda, nothing), "all");
        agenda.committed(
            SHARD,
            &[Command::Shard(ShardCommand::ActivateFormat(FormatVersion::SERVED_MIN))],
        );
        assert_eq!(visited(&agenda, nothing), "all");
        agenda.replaced(SHARD);
        assert_eq!(visited(&agenda, nothing), "all");
    }
}
