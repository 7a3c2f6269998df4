//! Tells which of a memory's changes and texts are the erased contribution's, and replays its history without them.

use std::collections::{BTreeMap, BTreeSet};

use super::{Fields, NOBODY, is_own_alias, is_own_change};
use crate::base::id::Principal;
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::federation::site_of;
use crate::governance::erasure::Contribution;
use crate::graph::attributes::tags::is_neutral;
use crate::graph::memory::{Alias, ChangeReason, Evidence, Version};
use crate::query::erasure::records::stored_at;
use crate::query::ownership::{Act, Source, Sources};
use crate::state::tables::typed::TenantRows;

pub(super) struct Split<'a> {
    pub(super) sources: &'a Sources,
    pub(super) erased: &'a Contribution,
    /// It is a conflict copy, and its first wording may be anybody's.
    pub(super) has_unknown_writer: bool,
    /// It is a section of a project's source, so what an import changed is not the importer's.
    pub(super) is_of_project: bool,
}

impl Split<'_> {
    pub(super) fn goes(&self, source: &Source) -> bool {
        self.erased.evidence.contains(&source.evidence.id)
    }

    pub(super) fn support(&self) -> impl Iterator<Item = &Source> {
        let all = self.sources.all.iter().filter(|source| !self.goes(source));
        all.clone()
            .filter(|source| source.supports())
            .chain(all.filter(|source| source.may_return()))
    }

    /// The statement that an author merged in at a time. Neither versions nor aliases name their session.
    fn statement(&self, author: &Principal, at: Millis) -> Option<&Source> {
        let theirs = self
            .sources
            .all
            .iter()
            .filter(|source| source.act == Act::Statement && source.evidence.author == *author);
        theirs.min_by_key(|source| {
            (
                source
                    .evidence
                    .observed_at
                    .0
                    .abs_diff(at.0)
                    .min(stored_at(&source.evidence).0.abs_diff(at.0)),
                source.is_withdrawn,
            )
        })
    }

    /// What the evidence says of a text, if it agrees. It outranks the versions, which record a peer's edit under the site, and
    /// have gaps where a memory came back from a peer.
    pub(super) fn is_erased_text(&self, content: &str) -> Option<bool> {
        let writers = self.sources.all.iter().filter(|source| {
            source.act != Act::Annotation && (source.quotes(content) || source.evidence.text == content)
        });
        let verdicts: BTreeSet<bool> = writers.map(|source| self.goes(source)).collect();
        verdicts.first().copied().filter(|_| verdicts.len() == 1)
    }

    /// If the oldest text that this site has is already an edit, whether that is erased.
    fn is_first_edit_erased(&self) -> Option<bool> {
        let memory = &self.sources.memory;
        let (content, since) = self
            .sources
            .versions
            .first()
            .map_or((&memory.content, memory.updated_at), |first| {
                (&first.content, first.recorded_at)
            });
        // The evidence of an edit before format 5 looks like a statement here, but none that came later wrote the text.
        // The exception is a peer's memory, in which an earlier erasure put a repetition in the place of the erased wording.
        let was_promoted = |source: &Source| {
            let at = source.evidence.observed_at;
            let mut later = self
                .sources
                .versions
                .iter()
                .skip_while(|one| (one.reason, one.replaced_at) != (ChangeReason::Merge, at));
            site_of(&memory.author).is_some() && later.any(|one| one.replaced_by.0 == NOBODY)
        };
        let wrote = |source: &Source| {
            source.quotes(content)
                && (source.act == Act::Edit
                    || was_promoted(source)
                    || stored_at(&source.evidence).max(source.evidence.observed_at) <= since)
        };
        let by_text = self
            .is_erased_text(content)
            .filter(|_| self.sources.all.iter().any(wrote));
        let by_time = || {
            let edit = self.edits().find(|edit| edit.evidence.observed_at == since)?;
            self.is_known_by_time(edit, content).then(|| self.goes(edit))
        };
        by_text.or_else(by_time).filter(|_| since > memory.recorded_at)
    }

    fn edits(&self) -> impl Iterator<Item = &Source> {
        self.sources.all.iter().filter(|source| source.act == Act::Edit)
    }

    /// Whether an edit's evidence has lost its text, and no other evidence accounts for `content`.
    fn is_known_by_time(&self, edit: &Source, content: &str) -> bool {
        edit.evidence.text.is_empty() && !self.sources.all.iter().any(|source| source.quotes(content))
    }

    /// Whether the last edit that a peer made while a version was current here is erased, and brought `content`. Times from two
    /// sites prove too little to take the present text.
    fn imports_erased_edit(&self, version: &Version, content: &str) -> bool {
        let site = site_of(&version.replaced_by);
        let theirs = self.edits().filter(|edit| {
            site.is_some()
                && site_of(&edit.evidence.author) == site
                && (version.recorded_at.plus(1)..=version.replaced_at).contains(&edit.evidence.observed_at)
        });
        theirs
            .max_by_key(|edit| edit.evidence.observed_at)
            .filter(|_| content != self.sources.memory.content)
            .is_some_and(|edit| self.goes(edit) && self.is_known_by_time(edit, content))
    }

    fn starts_with_erased_edit(&self) -> bool {
        // An edit changes the content. If the versions on both sides of one agree, an earlier erasure gave the first its wording.
        self.is_first_edit_erased() == Some(true)
            || matches!(&self.sources.versions[..], [first, next, ..]
                if first.content == next.content && self.imports_erased_edit(first, &first.content))
    }

    pub(super) fn is_erased_change(&self, version: &Version, after: &Fields) -> bool {
        if self.is_of_project && version.reason == ChangeReason::Import && site_of(&version.replaced_by).is_none() {
            return version.content != after.content && self.is_erased_text(&after.content) == Some(true);
        }
        is_own_change(self.sources, version, &|author| {
            self.erased.edits.authors.contains(author)
        }) || self.takes_in_erased(version)
            || match version.reason {
                ChangeReason::Merge => self
                    .statement(&version.replaced_by, version.replaced_at)
                    .is_some_and(|source| self.goes(source)),
                ChangeReason::Import => {
                    version.content != after.content
                        && (self.is_erased_text(&after.content) == Some(true)
                            || self.imports_erased_edit(version, &after.content))
                }
                _ => false,
            }
    }

    fn is_earlier_content(&self, alias: &Alias) -> bool {
        self.sources
            .versions
            .iter()
            .any(|version| version.content == alias.text)
    }

    /// Whether somebody who stays merged an erased memory into this one by hand.
    fn takes_in_erased(&self, version: &Version) -> bool {
        let came_with_it =
            |alias: &&Alias| alias.added_at == version.replaced_at && alias.author != version.replaced_by;
        version.reason == ChangeReason::Merge
            && self
                .sources
                .memory
                .aliases
                .iter()
                .filter(came_with_it)
                .any(|alias| self.is_erased_alias(alias))
    }

    pub(super) fn is_erased_alias(&self, alias: &Alias) -> bool {
        is_own_alias(self.sources, alias, &|author| {
            self.erased.edits.authors.contains(author)
        }) || (!self.is_earlier_content(alias)
            && (self.is_first_wording_of_erased_note(alias)
                || self
                    .statement(&alias.author, alias.added_at)
                    .is_some_and(|source| self.goes(source))))
    }

    /// An edit files a note's first wording under the curator's credential. That alias may outlast the version that had it.
    fn is_first_wording_of_erased_note(&self, alias: &Alias) -> bool {
        // The person who runs the curator may also have repeated the note in their own words.
        let may_be_repetition = !self.edits().any(|edit| edit.evidence.observed_at == alias.added_at)
            && self
                .support()
                .any(|source| source.act == Act::Statement && source.evidence.author == alias.author);
        self.erased.is_origin
            && self.sources.quotation().is_some()
            && alias.author == self.sources.memory.author
            && !may_be_repetition
            && !self.support().any(|source| source.quotes(&alias.text))
    }

    /// The words in which somebody who stays repeated `content`.
    pub(super) fn wording(&self, source: &Source, content: &str) -> String {
        let is_its = |alias: &&Alias| {
            !self.is_earlier_content(alias)
                && self
                    .statement(&alias.author, alias.added_at)
                    .is_some_and(|its| its.evidence.id == source.evidence.id)
        };
        let is_whole = (source.evidence.turn.is_none() || self.starts_with_erased_edit())
            && source.evidence.text.len() + 4 <= Evidence::TEXT_BYTES_MAX;
        match self.sources.memory.aliases.iter().find(is_its) {
            _ if source.quotes(content) => content.to_owned(),
            Some(alias) => alias.text.clone(),
            None if is_whole && !source.evidence.text.trim().is_empty() => source.evidence.text.clone(),
            None => content.to_owned(),
        }
    }

    /// Replays the changes of those who stay. Returns a state for each of `states`.
    pub(super) fn replay(&self, states: &[Fields], is_erased: &[bool]) -> Vec<Fields> {
        let Some((first, later)) = states.split_first() else {
            return Vec::new();
        };
        let mut clean = first.clone();
        if self.erased.is_origin {
            clean.label.clear();
            // A conflict copy begins with the words of an edit, and so does a memory that came here after one.
            if self
                .sources
                .lost_edit()
                .map_or(!self.has_unknown_writer, |edit| self.goes(edit))
                && self.is_first_edit_erased() != Some(false)
            {
                clean.content.clear();
            }
            clean.tags.retain(|tag| is_neutral(tag));
        }
        if self.starts_with_erased_edit() {
            clean.content.clear();
        }
        let (mut all, mut earlier) = (vec![clean.clone()], BTreeMap::new());
        for ((version, is_erased), (before, after)) in self
            .sources
            .versions
            .iter()
            .zip(is_erased)
            .zip(states.iter().zip(later))
        {
            earlier.insert((&before.label, &before.content, &before.tags), clean.clone());
            if before.validity != after.validity && !(*is_erased && version.reason == ChangeReason::Update) {
                clean.validity = after.validity;
            }
            let restored = earlier
                .get(&(&after.label, &after.content, &after.tags))
                .filter(|_| version.reason == ChangeReason::Import);
            let content_before = clean.content.clone();
            if let Some(restored) = restored {
                // A rollback does not make the text that it brings back the operator's.
                clean = Fields {
                    validity: clean.validity,
                    ..restored.clone()
                };
            } else if !is_erased {
                for (kept, before, after) in [
                    (&mut clean.label, &before.label, &after.label),
                    (&mut clean.content, &before.content, &after.content),
                ] {
                    if before != after {
                        kept.clone_from(after);
                    }
                }
                clean.tags = &(&clean.tags - &(&before.tags - &after.tags)) | &(&after.tags - &before.tags);
                let is_unclaimed =
                    clean.content != after.content && !self.is_merged_wording(&clean.content, version.replaced_at);
                if version.reason == ChangeReason::Merge
                    && is_unclaimed
                    && let Some(source) = self
                        .statement(&version.replaced_by, version.replaced_at)
                        .filter(|source| source.supports())
                    && stored_at(&source.evidence).max(source.evidence.observed_at) >= version.recorded_at
                {
                    clean.content = self.wording(source, &after.content);
                }
            }
            // Nor does a peer's restore make an earlier text that site's, whatever else has changed.
            if version.reason == ChangeReason::Import
                && restored.is_none()
                && before.content != after.content
                && let Some((_, state)) = earlier.iter().find(|((_, content, _), _)| **content == after.content)
            {
                clean.content.clone_from(&state.content);
            }
            // The erased author's site may have rolled back to her wording, whose evidence it had not sent.
            let is_from_her_site = self.erased.is_origin
                && site_of(&version.replaced_by).is_some_and(|site| site_of(&self.sources.memory.author) == Some(site));
            let is_unsupported = || !self.support().any(|source| source.quotes(&after.content));
            match self
                .is_erased_text(&after.content)
                .or_else(|| (is_from_her_site && is_unsupported()).then_some(true))
                .filter(|_| restored.is_none() && before.content != after.content)
            {
                Some(true) => clean.content = content_before,
                Some(false) => clean.content.clone_from(&after.content),
                None => {}
            }
            all.push(clean.clone());
        }
        all
    }

    /// Whether a text was merged into the present content before this time, so that it already stands for it.
    fn is_merged_wording(&self, text: &str, before: Millis) -> bool {
        self.sources
            .memory
            .aliases
            .iter()
            .any(|alias| alias.text == text && alias.exact.is_some() && alias.added_at < before)
    }

    /// Whether an erased change last set the metadata. Versions do not keep it, so that may be unknown.
    pub(super) fn is_metadata_erased(&self, rows: TenantRows<'_>, is_erased: &[bool]) -> Option<bool> {
        let (mut verdict, mut has_any) = (Some(self.erased.is_origin), self.erased.is_origin);
        for (version, is_erased) in self.sources.versions.iter().zip(is_erased) {
            let is_set = rows.has_flag(RemovalFlag::MetadataReplaced(self.sources.memory.id, version.version));
            let is_kept = rows.has_flag(RemovalFlag::MetadataKept(self.sources.memory.id, version.version));
            let may_set = !is_kept && is_own_change(self.sources, version, &|author| author.0 != NOBODY);
            match version.reason {
                _ if is_set || version.note == Version::ADDED_METADATA => {
                    (verdict, has_any) = (Some(*is_erased), has_any || *is_erased)
                }
                // A rollback may have brought back that of any earlier change.
                ChangeReason::Import if may_set && has_any => verdict = verdict.filter(|is_erased| *is_erased),
                ChangeReason::Update | ChangeReason::Import if may_set => {
                    verdict = verdict.filter(|known| known == is_erased)
                }
                _ => {}
            }
        }
        verdict
    }
}
