//! What the rules read in a statement.

use waggle_domain::base::kind::Modality;
use waggle_domain::base::statement::{Claim, Fingerprint, StatedEnd, Statement};

use super::field::persisted;
use super::generated as pb;
use super::malformed::{Malformed, bounded, word};
use super::message::{Persisted, from_messages, to_messages};

impl Persisted for Statement {
    type Message = pb::Statement;

    fn to_message(&self) -> pb::Statement {
        pb::Statement {
            exact: self.exact.0,
            canonical: self.canonical.map(|f| f.0),
            label: self.label.0,
            acronym: self.acronym.map(|f| f.0),
            general: self.general.iter().map(|f| f.0).collect(),
            modality: self.modality.number().into(),
            claims: to_messages(&self.claims),
            ends: to_messages(&self.ends),
        }
    }

    fn from_message(m: pb::Statement) -> Result<Self, Malformed> {
        bounded("statement.general", m.general.len())?;
        Ok(Self {
            exact: Fingerprint(m.exact),
            canonical: m.canonical.map(Fingerprint),
            label: Fingerprint(m.label),
            acronym: m.acronym.map(Fingerprint),
            general: m.general.into_iter().map(Fingerprint).collect(),
            modality: word("statement.modality", m.modality, Modality::from_number)?,
            claims: from_messages("statement.claims", m.claims)?,
            ends: from_messages("statement.ends", m.ends)?,
        })
    }
}

persisted!(Claim as pb::Claim, "claim" { slot, value, negated, change, slot_text, value_text });

persisted!(StatedEnd as pb::StatedEnd, "stated_end" { slot, value, at, value_text });
