//! Links and the state of conflicts.

use waggle_domain::base::id::{MemoryId, Principal};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::link::{Link, Resolution};

use super::field::persisted;
use super::generated as pb;
use super::malformed::{Malformed, id};
use super::message::Persisted;

persisted!(Link as pb::Link, "link" {
    id, source, target, relationship, weight_thousandths, confidence, origin, reason, shared_terms, author, created_at,
    version, resolution,
});

impl Persisted for Resolution {
    type Message = pb::Resolution;

    fn to_message(&self) -> pb::Resolution {
        let before = self.loser_valid_to_before;
        pb::Resolution {
            resolved: self.resolved,
            winner: self.winner.map(|id| id.bytes().to_vec()),
            note: self.note.clone(),
            stated: self.stated,
            by: self.by.as_ref().map(|by| by.0.clone()),
            at: self.at.map(|at| at.0),
            loser_valid_to_before: before.map(|end| pb::resolution::Validity { at: end.map(|at| at.0) }),
        }
    }

    fn from_message(m: pb::Resolution) -> Result<Self, Malformed> {
        Ok(Self {
            resolved: m.resolved,
            winner: m
                .winner
                .map(|bytes| id("resolution.winner", &bytes, MemoryId::from_bytes))
                .transpose()?,
            note: m.note,
            stated: m.stated,
            by: m.by.map(Principal),
            at: m.at.map(Millis),
            loser_valid_to_before: m.loser_valid_to_before.map(|validity| validity.at.map(Millis)),
        })
    }
}
