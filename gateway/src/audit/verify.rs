//! Verifies an audit chain, one event at a time and without a server.

use ed25519_dalek::VerifyingKey;
use serde::Serialize;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::audit::{Chain, Hash, PRUNED};

use super::event::{AuditEvent, AuditHead, parse_hash};
use super::signing::Statement;

/// The first place where a chain fails verification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ChainBreak {
    pub seq: u64,
    pub reason: &'static str,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ChainReport {
    pub rows_checked: u64,
    pub signatures_checked: u64,
    /// Events after the last stored signature.
    pub unsigned_events: u64,
    /// The longest time that an event went without a signature. A chain that was rewritten and signed again shows here.
    pub longest_unsigned_ms: i64,
}

/// Expects every event between the two ends of a signed head, in order.
pub struct Verifier {
    tenant: TenantId,
    chain: Chain,
    key: VerifyingKey,
    first_seq: u64,
    last_seq: u64,
    last_hash: Hash,
    read_at: Millis,
    /// The hash of the previous event; unknown at the start of a pruned chain.
    previous: Option<Hash>,
    /// Where the chain begins according to its own events.
    expected_first: u64,
    unsigned_since: Option<Millis>,
    report: ChainReport,
}

impl Verifier {
    /// `public_key` is the hex key that must have made every signature.
    pub fn new(head: &AuditHead, public_key: &str) -> Result<Self, ChainBreak> {
        Self::from_head(head, public_key).ok_or(ChainBreak {
            seq: head.last_seq,
            reason: "the head is not signed by the expected key",
        })
    }

    fn from_head(head: &AuditHead, public_key: &str) -> Option<Self> {
        let key = VerifyingKey::from_bytes(&parse_hash(public_key)?).ok()?;
        let tenant: TenantId = head.tenant_id.parse().ok()?;
        let (chain, last_hash) = (Chain::from_word(&head.chain)?, parse_hash(&head.hash)?);
        let statement = Statement {
            tenant: &tenant,
            chain,
            first_seq: head.first_seq,
            seq: head.last_seq,
            hash: last_hash,
        };
        if head.first_seq == 0 || !statement.is_signed(&key, &head.signature.stored()?) {
            return None;
        }
        Some(Self {
            tenant,
            chain,
            key,
            first_seq: head.first_seq,
            last_seq: head.last_seq,
            last_hash,
            read_at: Millis(head.signature.signed_at_ms),
            previous: (head.first_seq == 1).then_some([0; 32]),
            expected_first: 1,
            unsigned_since: None,
            report: ChainReport::default(),
        })
    }

    /// Checks the next event.
    pub fn check(&mut self, shown: &AuditEvent) -> Result<(), ChainBreak> {
        let seq = self.next_seq();
        let broken = |reason| Err(ChainBreak { seq, reason });
        if seq > self.last_seq {
            return broken("an event follows the signed head");
        }
        if shown.seq != seq {
            return broken("the event is missing or out of order");
        }
        let stored = shown.stored(&self.tenant, self.chain);
        let Some(event) = stored.filter(|event| event.hash == event.compute_hash(&self.tenant, self.chain)) else {
            return broken("the event does not match its hash");
        };
        if self.previous.is_some_and(|previous| previous != event.prev_hash) {
            return broken("the event does not follow the one before it");
        }
        self.previous = Some(event.hash);
        self.unsigned_since.get_or_insert(event.at);
        self.report.unsigned_events += 1;
        if let Some(signature) = &event.signature {
            let statement = Statement {
                tenant: &self.tenant,
                chain: self.chain,
                first_seq: 0,
                seq,
                hash: event.hash,
            };
            if !statement.is_signed(&self.key, signature) {
                return broken("the signature is invalid");
            }
            self.report.signatures_checked += 1;
            self.report.unsigned_events = 0;
            self.end_unsigned(signature.signed_at);
        }
        if event.activity.event_type == PRUNED {
            self.expected_first = event.activity.counts.get("first_seq").copied().unwrap_or(1);
        }
        self.report.rows_checked += 1;
        Ok(())
    }

    /// Checks that nothing is missing at either end.
    pub fn finish(mut self) -> Result<ChainReport, ChainBreak> {
        let (seq, reason) = if self.next_seq() <= self.last_seq {
            (self.next_seq(), "the event is missing")
        } else if self.previous != Some(self.last_hash) {
            (self.last_seq, "the last event does not match the signed head")
        } else if self.expected_first != self.first_seq {
            (
                self.expected_first,
                "the event is missing, and retention did not delete it",
            )
        } else {
            self.end_unsigned(self.read_at);
            return Ok(self.report);
        };
        Err(ChainBreak { seq, reason })
    }

    fn next_seq(&self) -> u64 {
        self.first_seq.saturating_add(self.report.rows_checked)
    }

    fn end_unsigned(&mut self, at: Millis) {
        if let Some(since) = self.unsigned_since.take() {
            self.report.longest_unsigned_ms = self.report.longest_unsigned_ms.max(at.0.saturating_sub(since.0));
        }
    }
}

#[cfg(test)]
mod tests;
