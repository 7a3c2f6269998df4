//! Finds duplicates that apply cannot match by fingerprint. Runs on the leader before a proposal.
//!
//! Memories stored before rules version 5 carry canonical fingerprints that ignore operators, so current statements
//! never match them. Here those fingerprints only select candidates, whose text is read again with the current rules.

use waggle_domain::base::kind::Relationship;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::command::{DedupReason, NewMemory, SimilarMemory, validity_agrees};
use waggle_domain::state::tables::Form;
use waggle_domain::state::tables::typed::TenantRows;

use crate::read::{StatementInput, is_repeat, read_legacy_statement, read_statement};

/// The context of a write.
#[derive(Clone, Copy)]
pub struct Lookup<'a> {
    /// The tenant's rows.
    pub rows: TenantRows<'a>,
    /// The project written to.
    pub project_key: &'a str,
    /// Who made the statement.
    pub author: &'a str,
    /// When it was made.
    pub observed_at: Millis,
    /// The current time.
    pub now: Millis,
}

impl Lookup<'_> {
    /// Points `new.similar` at the stored memory that `new` repeats, if there is one.
    pub fn mark(&self, new: &mut NewMemory) {
        let Some((reason, stored)) = self.find(new) else { return };
        if reason == DedupReason::ExactContent || stored.aliases.iter().any(|alias| alias.text == new.content) {
            // Apply adds an alias unless the exact fingerprints match.
            new.statement.exact = stored.statement.exact;
        }
        new.similar = Some(SimilarMemory {
            id: stored.id,
            text_version: stored.text_version,
            reason,
            similarity_thousandths: 1_000,
        });
    }

    fn find(&self, new: &NewMemory) -> Option<(DedupReason, Memory)> {
        let input = StatementInput {
            label: &new.label,
            content: &new.content,
            kind: new.kind,
            author: self.author,
            observed_at: self.observed_at,
        };
        let repeated = |stored: &Memory| {
            // The fingerprint that selected the candidate already covers its author and its dates.
            let input = StatementInput {
                label: &stored.label,
                content: &stored.content,
                kind: stored.kind,
                ..input
            };
            stored.statement.reading() != new.statement.reading()
                && stored.state_at(self.now) != State::Closed
                && stored.kind.may_merge_with(new.kind)
                && validity_agrees(stored, new)
                && is_repeat(&read_statement(&input), &new.statement)
                && !self.would_close_wrongly(stored, new)
        };
        let legacy = read_legacy_statement(&input);
        [
            (DedupReason::ExactContent, Form::Exact, Some(legacy.exact)),
            (DedupReason::CanonicalForm, Form::Canonical, legacy.canonical),
            (DedupReason::CanonicalForm, Form::Canonical, legacy.acronym),
            (DedupReason::CanonicalForm, Form::Acronym, legacy.canonical),
        ]
        .into_iter()
        .find_map(|(reason, form, fingerprint)| {
            let mut found = self
                .rows
                .newest_with_fingerprint(self.project_key, form, fingerprint?, 1, repeated);
            Some((reason, found.pop()?))
        })
    }

    /// A merge applies the stored memory's ends again, including those that the current rules reject.
    fn would_close_wrongly(&self, stored: &Memory, new: &NewMemory) -> bool {
        let exposed = |other: &Memory| {
            other.id != stored.id
                && other.state_at(self.now) != State::Closed
                && self.rows.link_of(stored.id, Relationship::Updates, other.id).is_none()
        };
        let mut rejected = stored.statement.ends.iter().filter(|end| {
            !new.statement
                .ends
                .iter()
                .any(|kept| (kept.slot, kept.value) == (end.slot, end.value))
        });
        rejected.any(|end| {
            !self
                .rows
                .newest_with_fingerprint(self.project_key, Form::Slot, end.slot, 1, exposed)
                .is_empty()
        })
    }
}
