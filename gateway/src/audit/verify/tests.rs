//! Chains that apply wrote, tampered with in every way that verification must find.

use waggle_domain::apply::apply;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::Principal;
use waggle_domain::base::time::Stamp;
use waggle_domain::governance::audit::{Activity, Audit, Head, Step};
use waggle_domain::query::audit_log::Log;
use waggle_domain::state::command::{Command, Entry, ShardCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::model::Model;
use waggle_proto::log::{decode_entry, encode_entry};

use super::*;
use crate::audit::signing::AuditKey;

struct Shard {
    model: Model,
    tenant: TenantId,
    key: AuditKey,
    now: Millis,
}

impl Shard {
    /// Five events, one a day, of which the third is signed.
    fn new() -> Self {
        let mut shard = Self {
            model: Model::default(),
            tenant: "acme".parse().unwrap(),
            key: AuditKey::new(b"secret"),
            now: Millis(20_000 * Millis::DAY),
        };
        shard.run(ShardCommand::ActivateFormat(FormatVersion::SECOND).into());
        for number in 1..=5 {
            shard.now = shard.now.plus(Millis::DAY);
            let read = Activity::new("record.read", "get_node", "node").on([number]);
            shard.step(Step::Append(vec![read.count("calls", 2)]));
            if number == 3 {
                let head = shard.log().head();
                let signature = shard.key.sign_newest(&shard.tenant, Chain::Data, &head, shard.now);
                shard.step(Step::Sign(head.seq, head.hash, signature));
            }
        }
        shard
    }

    fn run(&mut self, command: Command) {
        let entry = Entry {
            stamp: Stamp {
                wall: self.now,
                logical: 0,
            },
            principal: Principal("key:a".to_owned()),
            request: None,
            command,
        };
        assert_eq!(decode_entry(&encode_entry(&entry)).as_ref(), Ok(&entry));
        assert_eq!(apply(&mut self.model, &entry).outcome, Outcome::Done);
    }

    fn step(&mut self, step: Step) {
        let (tenant, chain) = (self.tenant.clone(), Chain::Data);
        self.run(ShardCommand::Audit(Box::new(Audit { tenant, chain, step })).into());
    }

    fn log(&self) -> Log<'_> {
        Log {
            tables: &self.model,
            tenant: &self.tenant,
            chain: Chain::Data,
        }
    }

    fn events(&self) -> Vec<AuditEvent> {
        let stored = (1..=self.log().head().seq).filter_map(|seq| self.log().event(seq));
        stored
            .map(|event| AuditEvent::new(&self.tenant, Chain::Data, event))
            .collect()
    }

    fn verify(&self, head: &Head, events: &[AuditEvent]) -> Result<ChainReport, u64> {
        let head = self.key.sign_head(&self.tenant, Chain::Data, head, self.now);
        let mut verifier = Verifier::new(&head, &head.public_key).unwrap();
        let checked = events.iter().try_for_each(|event| verifier.check(event));
        checked.and_then(|()| verifier.finish()).map_err(|broken| broken.seq)
    }
}

type Edit = fn(&mut Vec<AuditEvent>);

#[test]
fn a_changed_removed_or_reordered_event_is_found() {
    let shard = Shard::new();
    let head = shard.log().head();
    let intact = ChainReport {
        rows_checked: 5,
        signatures_checked: 1,
        unsigned_events: 2,
        longest_unsigned_ms: 2 * Millis::DAY,
    };
    assert_eq!(shard.verify(&head, &shard.events()), Ok(intact));
    let edits: [(Edit, u64); 10] = [
        (|events| events[1].status = "denied".to_owned(), 2),
        (|events| events[1].metadata.clear(), 2),
        (|events| events[1].resource_ids.push("7".to_owned()), 2),
        (|events| events[1].created_at.clear(), 2),
        (|events| events[1].api_key_id = "b".to_owned(), 2),
        (|events| events[2].signature.as_mut().unwrap().signed_at_ms += 1, 3),
        (|events| events.retain(|event| event.seq != 1), 1),
        (|events| events.retain(|event| event.seq != 3), 3),
        (|events| events.truncate(4), 5),
        (|events| events.swap(1, 2), 2),
    ];
    for (number, (edit, seq)) in edits.into_iter().enumerate() {
        let mut events = shard.events();
        edit(&mut events);
        assert_eq!(shard.verify(&head, &events), Err(seq), "edit {number}");
    }
}

#[test]
fn fresh_hashes_fail_at_the_next_signature_and_another_key_fails_at_once() {
    let shard = Shard::new();
    let mut head = Head::default();
    let mut events = Vec::new();
    for seq in 1..=5 {
        let mut event = shard.log().event(seq).unwrap();
        event.activity.actor = "key:other".to_owned();
        event.prev_hash = head.hash;
        event.hash = event.compute_hash(&shard.tenant, Chain::Data);
        (head.seq, head.hash) = (seq, event.hash);
        events.push(AuditEvent::new(&shard.tenant, Chain::Data, event));
    }
    assert_eq!(shard.verify(&head, &events), Err(3));

    let signed_by = |key: &AuditKey| key.sign_head(&shard.tenant, Chain::Data, &head, shard.now);
    assert!(Verifier::new(&signed_by(&AuditKey::new(b"other")), &signed_by(&shard.key).public_key).is_err());
}

#[test]
fn only_a_configured_retention_may_remove_the_start() {
    let mut shard = Shard::new();
    shard.step(Step::Prune(Millis(i64::MAX)));
    assert_eq!(shard.events().len(), 5);
    let cut = Head {
        pruned: 2,
        ..shard.log().head()
    };
    assert_eq!(shard.verify(&cut, &shard.events()[2..]), Err(1));

    shard.step(Step::SetRetention(2));
    shard.step(Step::Prune(shard.now));
    let events = shard.events();
    assert_eq!(
        events.iter().map(|event| event.seq).collect::<Vec<_>>(),
        [3, 4, 5, 6, 7]
    );
    assert_eq!(events[4].event_type, PRUNED);
    assert!(shard.verify(&shard.log().head(), &events).is_ok());
}
