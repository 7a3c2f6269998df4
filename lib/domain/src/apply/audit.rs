//! Writes the audit chains: the event of every successful command, and the steps of [`Audit`].

mod describe;
pub(super) mod members;

use crate::base::format::FormatVersion;
use crate::base::id::{Item, TenantId};
use crate::base::time::Millis;
use crate::governance::audit::{
    Activity, Audit, AuditRow, Chain, Event, Head, PRUNE_EVENTS_MAX, PRUNED, RETENTION_DAYS_MAX, Step,
};
use crate::query::audit_log::{Log, key};
use crate::state::command::Entry;
use crate::state::outcome::{Effects, Outcome, Rejection};
use crate::state::tables::{ReadTables, Row, Tables, typed};

/// Appends the events of a command that has just been executed.
pub(super) fn record(tables: &mut dyn Tables, now: Millis, entry: &Entry, outcome: &Outcome, effects: &Effects) {
    if typed::format(&*tables) < FormatVersion::SECOND {
        return;
    }
    let mut activities = describe::activities(&entry.command, outcome);
    if activities.is_empty() {
        return;
    }
    let (tenant, chain) = match entry.command.tenant() {
        Some(tenant) => (tenant.clone(), Chain::Data),
        None => match describe::control_tenant(&*tables, &entry.command) {
            Some(tenant) => (tenant, Chain::Control),
            None => return,
        },
    };
    if let Some(first) = activities.first_mut() {
        *first = std::mem::take(first).on(effects.changed.iter().map(|item| match item {
            Item::Memory(id) => id.uuid(),
            Item::Turn(id) => id.uuid(),
        }));
    }
    // The commands of one call share its ID, followed by U+0001 and a step number.
    let format = typed::format(&*tables);
    let request_id = entry.request.as_ref().and_then(|request| {
        let given = request.id.unscoped().filter(|_| format >= FormatVersion::THIRD);
        given.unwrap_or(&request.id.0).split('\u{1}').next()
    });
    let mut writer = Writer::open(tables, &tenant, chain, now);
    for mut activity in activities {
        if activity.actor.is_empty() {
            activity.actor.clone_from(&entry.principal.0);
        }
        activity.request_id = request_id.unwrap_or_default().to_owned();
        writer.append(activity);
    }
    writer.finish();
}

/// Appends one event to a tenant's data chain. The caller's command must need format 2.
pub(super) fn append(tables: &mut dyn Tables, tenant: &TenantId, now: Millis, activity: Activity) {
    let mut writer = Writer::open(tables, tenant, Chain::Data, now);
    writer.append(activity);
    writer.finish();
}

pub(super) fn apply_step(
    tables: &mut dyn Tables,
    now: Millis,
    entry: &Entry,
    audit: &Audit,
) -> Result<Outcome, Rejection> {
    let mut writer = Writer::open(tables, &audit.tenant, audit.chain, now);
    let own = |event_type: &str, action: &str| Activity {
        actor: entry.principal.0.clone(),
        ..Activity::new(event_type, action, "audit")
    };
    match &audit.step {
        Step::Append(activities) => activities.iter().for_each(|activity| writer.append(activity.clone())),
        Step::Sign(seq, hash, signature) => {
            let found = writer.log().event(*seq);
            if let Some(mut event) = found.filter(|event| event.hash == *hash && event.signature.is_none()) {
                event.signature = Some(signature.clone());
                writer.head.signed = writer.head.signed.max(*seq);
                writer.put(*seq, AuditRow::Event(Box::new(event)));
            }
        }
        Step::SetRetention(days) if *days > RETENTION_DAYS_MAX => {
            return Err(Rejection::Invalid {
                field: "retention_days",
                why: format!("must be at most {RETENTION_DAYS_MAX}; 0 keeps every event"),
            });
        }
        Step::SetRetention(days) => {
            if writer.head.retention_days != *days {
                writer.head.retention_days = *days;
                writer.append(own("audit.retention.updated", "update").count("retention_days", u64::from(*days)));
            }
        }
        Step::Prune(at) => {
            let before = writer.head.pruned;
            let expired = writer.log().last_expired(&writer.head, *at);
            let last = expired.min(before.saturating_add(PRUNE_EVENTS_MAX));
            if last > before {
                for seq in before + 1..=last {
                    writer.tables.delete(key(&audit.tenant, audit.chain, seq));
                }
                writer.head.pruned = last;
                let pruned = own(PRUNED, "delete").count("events", last - before);
                writer.append(pruned.count("first_seq", last.saturating_add(1)));
            }
        }
    }
    writer.finish();
    Ok(Outcome::Done)
}

struct Writer<'a> {
    tables: &'a mut dyn Tables,
    tenant: &'a TenantId,
    chain: Chain,
    now: Millis,
    head: Head,
}

impl<'a> Writer<'a> {
    fn open(tables: &'a mut dyn Tables, tenant: &'a TenantId, chain: Chain, now: Millis) -> Self {
        let mut writer = Self {
            tables,
            tenant,
            chain,
            now,
            head: Head::default(),
        };
        writer.head = writer.log().head();
        writer
    }

    fn log(&self) -> Log<'_> {
        let tables: &dyn ReadTables = &*self.tables;
        Log {
            tables,
            tenant: self.tenant,
            chain: self.chain,
        }
    }

    fn put(&mut self, seq: u64, row: AuditRow) {
        self.tables.put(key(self.tenant, self.chain, seq), Row::Audit(row));
    }

    fn append(&mut self, activity: Activity) {
        let mut event = Event {
            seq: self.head.seq.saturating_add(1),
            at: self.now,
            activity,
            prev_hash: self.head.hash,
            ..Event::default()
        };
        event.hash = event.compute_hash(self.tenant, self.chain);
        (self.head.seq, self.head.hash) = (event.seq, event.hash);
        self.put(event.seq, AuditRow::Event(Box::new(event)));
    }

    fn finish(mut self) {
        let head = std::mem::take(&mut self.head);
        self.put(0, AuditRow::Head(head));
    }
}
