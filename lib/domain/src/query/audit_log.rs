//! Reads a tenant's audit chains.

use crate::base::id::TenantId;
use crate::base::time::Millis;
use crate::governance::audit::{AuditRow, Chain, Event, Head};
use crate::state::tables::{Key, ReadTables, Row, ShardKey, TenantKey};

/// Reads one chain.
#[derive(Clone, Copy)]
pub struct Log<'a> {
    pub tables: &'a dyn ReadTables,
    pub tenant: &'a TenantId,
    pub chain: Chain,
}

impl Log<'_> {
    pub fn head(self) -> Head {
        match self.row(0) {
            Some(AuditRow::Head(head)) => head,
            _ => Head::default(),
        }
    }

    pub fn event(self, seq: u64) -> Option<Event> {
        match self.row(seq)? {
            AuditRow::Event(event) => Some(*event),
            AuditRow::Head(_) => None,
        }
    }

    /// The newest event that is not later than `at`; `head.pruned` if there is none.
    pub fn last_until(self, head: &Head, at: Millis) -> u64 {
        let (mut low, mut high) = (head.pruned, head.seq);
        while low < high {
            let middle = low + (high - low).div_ceil(2);
            if self.event(middle).is_some_and(|event| event.at <= at) {
                low = middle;
            } else {
                high = middle - 1;
            }
        }
        low
    }

    /// The newest event that retention would delete. Events expire by whole days, so that a busy chain is pruned once a day.
    pub fn last_expired(self, head: &Head, now: Millis) -> u64 {
        match head.retention_days {
            0 => head.pruned,
            days => {
                let today = now.max(Millis(0)).day();
                self.last_until(head, today.plus(-i64::from(days) * Millis::DAY - 1))
            }
        }
    }

    fn row(self, seq: u64) -> Option<AuditRow> {
        match self.tables.get(&key(self.tenant, self.chain, seq))? {
            Row::Audit(row) => Some(row),
            _ => None,
        }
    }
}

pub(crate) fn key(tenant: &TenantId, chain: Chain, seq: u64) -> Key {
    match chain {
        Chain::Data => Key::Tenant(tenant.clone(), TenantKey::Audit(seq)),
        Chain::Control => Key::Shard(ShardKey::Audit(tenant.clone(), seq)),
    }
}
