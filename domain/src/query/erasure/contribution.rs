//! A memory as it would be without what an author or a session gave to it. Only who wrote a text decides, never its words.
//! Apply uses this, so a change needs a new format.

use std::collections::{BTreeMap, BTreeSet};

use super::records::stored_at;
use crate::base::id::{ErasedId, EvidenceId, MemoryId, Principal};
use crate::base::time::Millis;
use crate::federation::site_of;
use crate::governance::erasure::{Contribution, ErasedEdits};
use crate::graph::memory::{Alias, ChangeReason, Evidence, Memory, Version};
use crate::query::ownership::{Act, Source, Sources};
use crate::state::curation::{DEMOTED, FROM_OUTPUT, MODEL_WORDED, NOTE, PINNED, TAG, TRAP};
use crate::state::tables::typed::TenantRows;

/// Stands for the erased author in the versions that remain.
pub(crate) const NOBODY: &str = "system";
/// Of a label that is made from the content.
const LABEL_CHARS_MAX: usize = 80;
/// Tags that say what sort of memory it is, and are nobody's text.
const NEUTRAL_TAGS: [&str; 15] = [
    TAG,
    DEMOTED,
    FROM_OUTPUT,
    MODEL_WORDED,
    PINNED,
    TRAP,
    "constraint",
    "decomposed",
    "negated",
    "observed",
    "requirement",
    "speaker:assistant",
    "speaker:pasted",
    "speaker:user",
    "todo",
];

pub(crate) struct Remainder {
    pub(crate) memory: Memory,
    pub(crate) versions: Vec<Version>,
    /// The contribution's own evidence, and other people's that only quotes its words.
    pub(crate) evidence: BTreeSet<EvidenceId>,
    /// Somebody else's text followed the erased one, and may repeat some of it.
    pub(crate) needs_review: bool,
    /// It came from a peer after the erased edit, so this site has no earlier text to go back to.
    pub(crate) lacks_wording: bool,
}

/// The fields that versions keep. A text is empty while nobody who stays has given one.
#[derive(Clone)]
struct Fields {
    label: String,
    content: String,
    tags: BTreeSet<String>,
    validity: (Millis, Option<Millis>),
}

impl Fields {
    fn new(label: &str, content: &str, tags: &[String], validity: (Millis, Option<Millis>)) -> Self {
        Self {
            label: label.to_owned(),
            content: content.to_owned(),
            tags: tags.iter().cloned().collect(),
            validity,
        }
    }

    /// Label, content, tags and validity, with `wording` for a missing text.
    fn complete(self, wording: &str) -> (String, String, Vec<String>, (Millis, Option<Millis>)) {
        let content = if self.content.is_empty() {
            wording.to_owned()
        } else {
            self.content
        };
        let label = if self.label.is_empty() {
            label_of(&content)
        } else {
            self.label
        };
        (label, content, self.tags.into_iter().collect(), self.validity)
    }
}

fn label_of(content: &str) -> String {
    let printable = content.trim().chars().map(|c| if c.is_control() { ' ' } else { c });
    printable.take(LABEL_CHARS_MAX).collect()
}

/// Whether one of these authors made a change for themselves, and not as the credential under which a curator ran.
pub(super) fn is_own_change(sources: &Sources, version: &Version, is_author: &dyn Fn(&Principal) -> bool) -> bool {
    let has_evidence = || {
        sources
            .all
            .iter()
            .any(|source| source.act != Act::Statement && source.evidence.observed_at == version.replaced_at)
    };
    is_author(&version.replaced_by)
        && match version.reason {
            ChangeReason::Update => sources.quotation().is_none() || has_evidence() || adds_text(sources, version),
            ChangeReason::Merge | ChangeReason::Import => true,
            ChangeReason::Resolve | ChangeReason::Reopen | ChangeReason::Ended => {
                !version.note.is_empty() && version.note != NOTE
            }
        }
}

/// Whether the change that replaced a version wrote anything, which a curator's never does. That still tells who made it after a
/// peer has erased its evidence.
fn adds_text(sources: &Sources, version: &Version) -> bool {
    let memory = &sources.memory;
    let next = sources.versions.iter().find(|next| next.version > version.version);
    let (label, content, tags) = next.map_or((&memory.label, &memory.content, &memory.tags), |next| {
        (&next.label, &next.content, &next.tags)
    });
    let is_new = |tag: &String| !version.tags.contains(tag) && !NEUTRAL_TAGS.contains(&tag.as_str());
    (label, content) != (&version.label, &version.content) || tags.iter().any(is_new)
}

/// Whether an alias is some author's text. An edit files a note's first wording under the curator's credential.
pub(super) fn is_own_alias(sources: &Sources, alias: &Alias, is_author: &dyn Fn(&Principal) -> bool) -> bool {
    is_author(&alias.author)
        && !(sources.quotation().is_some()
            && sources
                .versions
                .first()
                .is_some_and(|first| first.content == alias.text))
}

struct Split<'a> {
    sources: &'a Sources,
    erased: &'a Contribution,
}

impl Split<'_> {
    fn goes(&self, source: &Source) -> bool {
        self.erased.evidence.contains(&source.evidence.id)
    }

    fn support(&self) -> impl Iterator<Item = &Source> {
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
    fn is_erased_text(&self, content: &str) -> Option<bool> {
        let writers = self
            .sources
            .all
            .iter()
            .filter(|source| source.act != Act::Annotation && source.quotes(content));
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
        let wrote = |source: &Source| {
            source.quotes(content)
                && (source.act == Act::Edit || stored_at(&source.evidence).max(source.evidence.observed_at) <= since)
        };
        self.is_erased_text(content)
            .filter(|_| since > memory.recorded_at && self.sources.all.iter().any(wrote))
    }

    fn starts_with_erased_edit(&self) -> bool {
        self.is_first_edit_erased() == Some(true)
    }

    fn is_erased_change(&self, version: &Version, after: &Fields) -> bool {
        is_own_change(self.sources, version, &|author| {
            self.erased.edits.authors.contains(author)
        }) || self.takes_in_erased(version)
            || match version.reason {
                ChangeReason::Merge => self
                    .statement(&version.replaced_by, version.replaced_at)
                    .is_some_and(|source| self.goes(source)),
                ChangeReason::Import => {
                    version.content != after.content && self.is_erased_text(&after.content) == Some(true)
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

    fn is_erased_alias(&self, alias: &Alias) -> bool {
        is_own_alias(self.sources, alias, &|author| {
            self.erased.edits.authors.contains(author)
        }) || (!self.is_earlier_content(alias)
            && self
                .statement(&alias.author, alias.added_at)
                .is_some_and(|source| self.goes(source)))
    }

    /// The words in which somebody who stays repeated `content`.
    fn wording(&self, source: &Source, content: &str) -> String {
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

    /// Replays the changes of those who stay. Returns a state for each of `states`, and whether a review is needed.
    fn replay(&self, states: &[Fields], is_erased: &[bool]) -> (Vec<Fields>, bool) {
        let Some((first, later)) = states.split_first() else {
            return (Vec::new(), false);
        };
        let (mut clean, mut needs_review) = (first.clone(), self.erased.is_origin);
        if self.erased.is_origin {
            clean.label.clear();
            // A conflict copy begins with the words of an edit, and so does a memory that came here after one.
            if self.sources.lost_edit().is_none_or(|edit| self.goes(edit)) && self.is_first_edit_erased() != Some(false)
            {
                clean.content.clear();
            }
            clean.tags.retain(|tag| NEUTRAL_TAGS.contains(&tag.as_str()));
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
                let follows_erased = clean.content != before.content || clean.label != before.label;
                for (kept, before, after) in [
                    (&mut clean.label, &before.label, &after.label),
                    (&mut clean.content, &before.content, &after.content),
                ] {
                    if before != after {
                        kept.clone_from(after);
                        needs_review |= follows_erased;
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
                    (clean.content, needs_review) = (self.wording(source, &after.content), true);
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
        (all, needs_review)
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
    fn is_metadata_erased(&self, rows: TenantRows<'_>, is_erased: &[bool]) -> Option<bool> {
        let (mut verdict, mut has_any) = (Some(self.erased.is_origin), self.erased.is_origin);
        for (version, is_erased) in self.sources.versions.iter().zip(is_erased) {
            let [is_set, is_kept] = [ErasedId::of_replaced_metadata, ErasedId::of_kept_metadata]
                .map(|of| rows.is_erased(of(self.sources.memory.id, version.version)));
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

pub(crate) fn without(rows: TenantRows<'_>, sources: &Sources, erased: &Contribution) -> Remainder {
    let (split, mut memory, mut versions) = (
        Split { sources, erased },
        sources.memory.clone(),
        sources.versions.clone(),
    );
    let current = Fields::new(
        &memory.label,
        &memory.content,
        &memory.tags,
        (memory.valid_from, memory.valid_to),
    );
    let earlier = versions
        .iter()
        .map(|one| Fields::new(&one.label, &one.content, &one.tags, (one.valid_from, one.valid_to)));
    let states: Vec<Fields> = earlier.chain([current]).collect();
    let is_erased: Vec<bool> = versions
        .iter()
        .zip(states.iter().skip(1))
        .map(|(version, after)| split.is_erased_change(version, after))
        .collect();
    let (mut clean, mut needs_review) = split.replay(&states, &is_erased);

    // An earlier erasure may have made a label of a text that goes now.
    let erased_labels: BTreeSet<String> = states
        .iter()
        .filter(|state| split.is_erased_text(&state.content) == Some(true))
        .map(|state| label_of(&state.content))
        .collect();
    for state in clean.iter_mut().filter(|state| erased_labels.contains(&state.label)) {
        state.label.clear();
    }

    let is_note = sources.quotation().is_some();
    let heir = split
        .support()
        .find(|source| !is_note || source.evidence.turn.is_none())
        .or_else(|| split.support().next());
    let given = clean
        .iter()
        .map(|state| &state.content)
        .find(|content| !content.is_empty())
        .cloned();
    // Without versions, as in a peer's copy, the evidence alone tells who wrote the present text.
    let writer = split.support().find(|source| source.quotes(&memory.content)).or(heir);
    let lacks_wording = given.is_none() && writer.is_none();
    let wording = given
        .or_else(|| Some(split.wording(writer?, &memory.content)))
        .unwrap_or_else(|| memory.content.clone());
    // The memory goes to somebody in whose words it now begins.
    let gave_wording =
        |source: &&Source| (!is_note || source.evidence.turn.is_none()) && split.wording(source, "") == wording;
    let heir = heir.into_iter().chain(split.support()).find(gave_wording).or(heir);
    if let Some(last) = clean.pop() {
        (
            memory.label,
            memory.content,
            memory.tags,
            (memory.valid_from, memory.valid_to),
        ) = last.complete(&wording);
    }
    for ((version, state), is_erased) in versions.iter_mut().zip(clean).zip(&is_erased) {
        (
            version.label,
            version.content,
            version.tags,
            (version.valid_from, version.valid_to),
        ) = state.complete(&wording);
        if *is_erased {
            (version.replaced_by, version.note) = (Principal(NOBODY.to_owned()), String::new());
        }
    }
    match split.is_metadata_erased(rows, &is_erased) {
        Some(true) => memory.metadata.clear(),
        Some(false) => {}
        None => needs_review |= !memory.metadata.is_empty(),
    }
    needs_review |= sources.versions.iter().any(|version| split.takes_in_erased(version));
    if let Some(heir) = heir.filter(|_| erased.is_origin).map(|heir| &heir.evidence) {
        (memory.author, memory.source_prompt) = (heir.author.clone(), String::new());
        (memory.scope.session_id, memory.scope.agent_id) = (heir.scope.session_id.clone(), heir.scope.agent_id.clone());
        // Its words are the heir's own now.
        memory.tags.retain(|tag| tag != TAG);
    }

    let is_kept = |text: &str| memory.content == text || versions.iter().any(|version| version.content == text);
    let gone: Vec<&String> = states
        .iter()
        .map(|state| &state.content)
        .filter(|text| !is_kept(text))
        .collect();
    let only_quotes = |source: &Source| source.act == Act::Annotation && gone.iter().any(|text| source.quotes(text));
    let evidence = sources
        .all
        .iter()
        .filter(|source| split.goes(source) || only_quotes(source));
    let evidence = evidence.map(|source| source.evidence.id).collect();
    let first_writer = sources
        .all
        .iter()
        .find(|source| source.act != Act::Annotation && source.quotes(&memory.content));
    needs_review |= first_writer.is_some_and(|source| split.goes(source));
    memory
        .aliases
        .retain(|alias| !split.is_erased_alias(alias) && !gone.contains(&&alias.text) && alias.text != memory.content);
    Remainder {
        memory,
        versions,
        evidence,
        needs_review,
        lacks_wording,
    }
}

/// Whether the edit whose evidence a peer has erased wrote the only text that this site has of a live memory.
pub(crate) fn has_only_wording_of(rows: TenantRows<'_>, id: MemoryId, erased: &Evidence) -> bool {
    let Some(mut sources) = Sources::read(rows, id).filter(|sources| !sources.is_trashed) else {
        return false;
    };
    let edits = ErasedEdits {
        memory: id,
        version: sources.memory.version,
        authors: Default::default(),
        statement: sources.memory.statement.clone(),
    };
    sources.all.push(Source {
        number: u32::MAX,
        act: erased.id.act().unwrap_or(Act::Statement),
        ..Source::edit(erased.clone())
    });
    without(rows, &sources, &Contribution::new(edits, vec![erased.id], false)).lacks_wording
}
