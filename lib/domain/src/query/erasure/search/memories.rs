//! Decides what an erasure does to one memory.

use super::{Found, Search};
use crate::base::id::{EvidenceId, MemoryId, Principal};
use crate::base::scope::Scope;
use crate::federation::RecordKey;
use crate::governance::erasure::record::Name;
use crate::governance::erasure::{Contribution, ErasedEdits, Target};
use crate::graph::link::Link;
use crate::graph::memory::{Evidence, Memory};
use crate::query::erasure::contribution::{inherited, is_own_alias, is_own_change, without};
use crate::query::erasure::notes::{retraction, rewordings};
use crate::query::erasure::{derived, residue};
use crate::query::ownership::{Act, Source, Sources, conflict_copy};
use crate::state::tables::typed::TenantRows;

/// The longest chain of replacements that is followed.
const REPLACEMENTS_MAX: usize = 1_000;

impl Search<'_> {
    /// For a memory that is live or in the trash, and for the notes that were written from it.
    pub(in crate::query::erasure) fn memory(&self, rows: TenantRows<'_>, id: MemoryId, found: &mut Found) {
        let Some(sources) = Sources::read(rows, id) else { return };
        let own = self.own_targets(rows, &sources);
        if own.is_empty() {
            self.list(rows, &sources, false, found);
        }
        let kept = match own.last() {
            Some(Target::Memory(_)) => {
                let leaves = |source: &Source| {
                    source.act == Act::Edit && source.leaves(&|scope, author| self.origin(scope, author))
                };
                self.lost_edits(rows, &sources, &leaves, found);
                String::new()
            }
            Some(Target::Contribution(erased)) => {
                let left = without(rows, &sources, erased);
                self.lost_edits(
                    rows,
                    &sources,
                    &|source| erased.evidence.contains(&source.evidence.id),
                    found,
                );
                for copy in conflict_copy::descendants(rows, &sources) {
                    if self.inheritance(rows, &copy).is_some() {
                        found.add(self.by_name(rows, &copy));
                    }
                }
                left.memory.content
            }
            _ => {
                return found.add(own);
            }
        };
        for note in rewordings(rows, id, &sources.memory.content, &kept) {
            match (self.takes(rows, note.memory.id), note.is_rewording()) {
                (true, _) => found.add([Target::Memory(note.memory.id)]),
                (false, true) => found.add(retraction(&note)),
                (false, false) => _ = found.review.insert(note.memory.id),
            }
        }
        found.add(own);
    }

    fn lost_edits(&self, rows: TenantRows<'_>, sources: &Sources, leaves: &dyn Fn(&Source) -> bool, found: &mut Found) {
        for copy in conflict_copy::written_by(rows, sources, leaves) {
            // It names the original's author, but its first wording is the erased edit.
            found.add(self.contribution(rows, &copy, true));
        }
        found.add(
            conflict_copy::deleted(rows, sources, leaves)
                .into_iter()
                .map(Target::Memory),
        );
    }

    fn own_targets(&self, rows: TenantRows<'_>, sources: &Sources) -> Vec<Target> {
        if self.is_textual() {
            self.by_text(rows, sources)
        } else if self.takes_original(rows, sources) {
            self.without_copied_words(rows, sources)
        } else {
            self.by_name(rows, sources)
        }
    }

    /// A copy goes with its original, unless somebody has since stated or reworded it. It then loses only its first statement.
    fn without_copied_words(&self, rows: TenantRows<'_>, copy: &Sources) -> Vec<Target> {
        let leaves = &|scope: &Scope, author: &Principal| self.origin(scope, author);
        let is_copied =
            |source: &Source| source.act == Act::Statement && source.evidence.observed_at == copy.memory.recorded_at;
        let (erased, kept): (Vec<_>, Vec<_>) = copy
            .all
            .iter()
            .partition(|source| is_copied(source) || source.leaves(leaves));
        if !kept.iter().any(|source| source.supports()) {
            return vec![Target::Memory(copy.memory.id)];
        }
        if !copy.all.iter().any(is_copied) {
            return self.by_name(rows, copy);
        }
        let evidence = erased.iter().map(|source| source.evidence.id).collect();
        vec![Target::Contribution(Box::new(Contribution::new(
            self.edits(&copy.memory),
            evidence,
            true,
        )))]
    }

    pub(in crate::query::erasure) fn takes_by_name(&self, rows: TenantRows<'_>, sources: &Sources) -> bool {
        self.by_name(rows, sources).contains(&Target::Memory(sources.memory.id))
    }

    fn by_name(&self, rows: TenantRows<'_>, sources: &Sources) -> Vec<Target> {
        let (memory, leaves) = (&sources.memory, &|scope: &Scope, author: &Principal| {
            self.origin(scope, author)
        });
        let is_origin = sources.origin_leaves(leaves);
        let may_regain_support = sources
            .all
            .iter()
            .any(|source| source.may_return() && !source.leaves(leaves));
        if !(sources.outlives(leaves) || may_regain_support) || self.has(&Name::Project(memory.scope.project_key())) {
            return vec![Target::Memory(memory.id)];
        }
        if is_origin && sources.is_rewording() {
            return retraction(sources).collect();
        }
        Vec::from_iter(self.contribution(rows, sources, is_origin))
    }

    fn contribution(&self, rows: TenantRows<'_>, sources: &Sources, is_origin: bool) -> Option<Target> {
        let (memory, leaves) = (&sources.memory, &|scope: &Scope, author: &Principal| {
            self.origin(scope, author)
        });
        let evidence: Vec<_> = sources
            .all
            .iter()
            .filter(|source| source.leaves(leaves))
            .map(|source| source.evidence.id)
            .collect();
        let is_author = &|author: &Principal| self.is_author(author);
        let has_part = is_origin
            || !evidence.is_empty()
            || memory
                .aliases
                .iter()
                .any(|alias| is_own_alias(sources, alias, is_author))
            || sources
                .versions
                .iter()
                .any(|version| is_own_change(sources, version, is_author));
        let erased = match self.inheritance(rows, sources) {
            Some(of_originals) => [evidence, of_originals].concat(),
            None => has_part.then_some(evidence)?,
        };
        Some(Target::Contribution(Box::new(Contribution::new(
            self.edits(memory),
            erased,
            is_origin,
        ))))
    }

    /// If a conflict copy took over erased fields from its original, the original's erased evidence, which tells apply the same.
    fn inheritance(&self, rows: TenantRows<'_>, copy: &Sources) -> Option<Vec<EvidenceId>> {
        let sources = conflict_copy::ancestors(rows, copy)
            .into_iter()
            .flat_map(|original| original.all);
        let leaving = sources.filter(|source| source.leaves(&|scope, author| self.origin(scope, author)));
        let erased = Contribution::new(
            self.edits(&copy.memory),
            leaving.map(|source| source.evidence.id).collect(),
            false,
        );
        (!inherited::erased_fields(rows, copy, &erased).is_empty()).then_some(erased.evidence)
    }

    /// A text takes the memory that has it or was made from it, whoever supports that.
    fn by_text(&self, rows: TenantRows<'_>, sources: &Sources) -> Vec<Target> {
        let memory = &sources.memory;
        let quoting: Vec<&Source> = sources
            .all
            .iter()
            .filter(|source| self.evidence(rows, &source.evidence))
            .collect();
        let has_support = sources.all.iter().any(Source::supports);
        let counts = |source: &&Source| {
            source.supports() || (!has_support && source.is_withdrawn && !source.evidence.text.is_empty())
        };
        let is_derived = |literal| {
            let evidence: Vec<Evidence> = sources
                .all
                .iter()
                .filter(counts)
                .map(|source| source.evidence.clone())
                .collect();
            let quoting: Vec<&Evidence> = quoting
                .iter()
                .copied()
                .filter(counts)
                .map(|source| &source.evidence)
                .collect();
            derived::is_made_from(literal, memory, &evidence, &quoting)
        };
        // The federation records also keep the texts that lost to a concurrent edit.
        let mut records = [RecordKey::Memory(memory.id), RecordKey::Attributes(memory.id)]
            .into_iter()
            .filter_map(|key| rows.record(key));
        if residue::texts(memory, &sources.versions)
            .iter()
            .any(|text| self.matches(text))
            || records.any(|record| residue::of_record(&record).iter().any(|text| self.matches(text)))
            || matches!(self, Self::Literal(literal) if is_derived(literal))
        {
            let marks = self.marks_of_text(sources);
            return marks.into_iter().chain([Target::Memory(memory.id)]).collect();
        }
        let loses_its_turn = |source: &Source| {
            let turn = source
                .evidence
                .turn
                .as_ref()
                .and_then(|span| rows.live_or_trashed(|rows| rows.turn(span.turn)));
            turn.is_some_and(|turn| self.turn(&turn)) || self.evidence(rows, &source.evidence)
        };
        if sources.is_rewording() && sources.quotation().is_some_and(loses_its_turn) {
            // The rest of that conversation has been curated, and might only suggest the note again.
            let own = sources
                .quotation()
                .and_then(|source| Some(Target::Curation(source.evidence.turn.as_ref()?.turn)));
            return retraction(sources)
                .filter(|target| Some(target) != own.as_ref())
                .collect();
        }
        // The scan of the trash finds the rest.
        let live: Vec<_> = quoting
            .iter()
            .filter(|source| !sources.is_trashed && !source.is_withdrawn)
            .map(|source| source.evidence.id)
            .collect();
        Vec::from_iter((!live.is_empty()).then_some(Target::Evidence(memory.id, live)))
    }

    pub(crate) fn edits(&self, memory: &Memory) -> ErasedEdits {
        let author = |name: &Name| match name {
            Name::Author(author) => Some(Principal(author.clone())),
            _ => None,
        };
        ErasedEdits {
            memory: memory.id,
            version: memory.version,
            authors: self.names().filter_map(author).collect(),
            statement: memory.statement.clone(),
        }
    }

    pub(in crate::query::erasure) fn takes(&self, rows: TenantRows<'_>, id: MemoryId) -> bool {
        Sources::read(rows, id).is_some_and(|sources| self.own_targets(rows, &sources).contains(&Target::Memory(id)))
    }

    /// Whether a live memory passes from the erased author to somebody else.
    pub(super) fn is_inherited(&self, rows: TenantRows<'_>, id: MemoryId) -> bool {
        let sources = Sources::read(rows, id).filter(|sources| !sources.is_trashed);
        sources.is_some_and(
            |sources| matches!(self.by_name(rows, &sources).last(), Some(Target::Contribution(erased)) if erased.is_origin),
        )
    }

    /// Whether the reason for which this link closed a memory is erased, and with it all that has replaced the winner since.
    pub(super) fn takes_closure(&self, rows: TenantRows<'_>, link: &Link) -> bool {
        let resolution = link.resolution.as_ref();
        let Some((winner, by)) = resolution.and_then(|one| Some((rows.memory(one.winner?)?, &one.by))) else {
            return false;
        };
        let later = std::iter::successors(winner.superseded_by, |id| rows.memory(*id)?.superseded_by);
        (self.takes(rows, winner.id) || (by.as_ref().is_some_and(|by| self.is_author(by)) && self.link(rows, link)))
            && later
                .take(REPLACEMENTS_MAX)
                .all(|id| rows.memory(id).is_none() || self.takes(rows, id))
    }
}
