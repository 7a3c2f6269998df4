//! A memory as it would be without what an author or a session gave to it. Only who wrote a text decides, never its words.
//! Apply uses this, and it is frozen: where it guesses wrong, the lists of [`super::review`] name the memory.

pub(super) mod inherited;
mod split;

use std::collections::BTreeSet;

use split::Split;

use super::sections;
use crate::base::id::{EvidenceId, MemoryId, Principal};
use crate::base::time::Millis;
use crate::governance::erasure::{Contribution, ErasedEdits};
use crate::graph::attributes::facts::{self, LineFacts, Standing};
use crate::graph::attributes::tags::is_neutral;
use crate::graph::attributes::{Annotated, Attribute, Provenance};
use crate::graph::memory::{Alias, ChangeReason, Evidence, Memory, Version};
use crate::query::ownership::{Act, Source, Sources, conflict_copy};
use crate::state::curation::NOTE;
use crate::state::tables::typed::TenantRows;

/// Stands for the erased author in the versions that remain.
pub(crate) const NOBODY: &str = "system";
/// Of a label that is made from the content.
const LABEL_CHARS_MAX: usize = 80;

pub(crate) struct Remainder {
    pub(crate) memory: Memory,
    pub(crate) versions: Vec<Version>,
    /// The contribution's own evidence, and other people's that only quotes its words.
    pub(crate) evidence: BTreeSet<EvidenceId>,
    /// It came from a peer after the erased edit, so this site has no earlier text to go back to.
    pub(crate) lacks_wording: bool,
}

/// The fields that versions keep. A text is empty while nobody who stays has given one.
#[derive(Clone)]
struct Fields {
    label: String,
    content: String,
    /// The stored list, because a change adds and removes tags and attributes alike.
    tags: BTreeSet<String>,
    validity: (Millis, Option<Millis>),
}

impl Fields {
    fn new(label: &str, content: &str, annotated: &dyn Annotated, validity: (Millis, Option<Millis>)) -> Self {
        Self {
            label: label.to_owned(),
            content: content.to_owned(),
            tags: annotated.stored_tags().into_iter().collect(),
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
    let (label, content, tags) = match next {
        Some(next) => (&next.label, &next.content, next.stored_tags()),
        None => (&memory.label, &memory.content, memory.stored_tags()),
    };
    let known = version.stored_tags();
    let is_new = |tag: &String| !(known.contains(tag) || is_neutral(tag) || (sources.has_facts && facts::is_fact(tag)));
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

pub(crate) fn without(rows: TenantRows<'_>, sources: &Sources, erased: &Contribution) -> Remainder {
    let inherited = inherited::erased_fields(rows, sources, erased);
    if !sections::belongs_to_project(rows, sources) {
        return remainder(rows, sources, erased, &inherited);
    }
    // A wording of the source stays, whoever imported it.
    let is_origin = erased.is_origin && !sections::began_in_source(sources);
    let later = Contribution::new(erased.edits.clone(), erased.evidence.clone(), is_origin);
    let mut left = remainder(rows, sources, &later, &inherited);
    sections::without_importer(rows, sources, erased, &mut left);
    left
}

fn remainder(
    rows: TenantRows<'_>,
    sources: &Sources,
    erased: &Contribution,
    inherited: &BTreeSet<String>,
) -> Remainder {
    let (split, mut memory, mut versions) = (
        Split {
            sources,
            erased,
            has_unknown_writer: conflict_copy::has_unknown_writer(rows, sources),
            is_of_project: sections::belongs_to_project(rows, sources),
        },
        sources.memory.clone(),
        sources.versions.clone(),
    );
    if sources.has_facts {
        memory.facts.clear();
        versions.iter_mut().for_each(|version| version.facts.clear());
    }
    let current = Fields::new(
        &memory.label,
        &memory.content,
        &memory,
        (memory.valid_from, memory.valid_to),
    );
    let earlier = versions
        .iter()
        .map(|one| Fields::new(&one.label, &one.content, one, (one.valid_from, one.valid_to)));
    let states: Vec<Fields> = earlier.chain([current]).collect();
    let is_erased: Vec<bool> = versions
        .iter()
        .zip(states.iter().skip(1))
        .map(|(version, after)| split.is_erased_change(version, after))
        .collect();
    let mut clean = split.replay(&states, &is_erased);

    // An earlier erasure may have made a label of a text that goes now.
    let erased_labels: BTreeSet<String> = states
        .iter()
        .filter(|state| {
            split.is_erased_text(&state.content) == Some(true) || clean.iter().all(|kept| kept.content != state.content)
        })
        .map(|state| label_of(&state.content))
        .collect();
    for state in &mut clean {
        if erased_labels.contains(&state.label) || inherited.contains(&state.label) {
            state.label.clear();
        }
        state.tags.retain(|tag| !inherited.contains(tag));
    }
    if inherited.contains(&memory.metadata) {
        memory.metadata.clear();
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
        let stored;
        (
            memory.label,
            memory.content,
            stored,
            (memory.valid_from, memory.valid_to),
        ) = last.complete(&wording);
        memory.set_stored_tags(stored);
    }
    for ((version, state), is_erased) in versions.iter_mut().zip(clean).zip(&is_erased) {
        let stored;
        (
            version.label,
            version.content,
            stored,
            (version.valid_from, version.valid_to),
        ) = state.complete(&wording);
        version.set_stored_tags(stored);
        if *is_erased {
            (version.replaced_by, version.note) = (Principal(NOBODY.to_owned()), String::new());
        }
    }
    if split.is_metadata_erased(rows, &is_erased) == Some(true) {
        memory.metadata.clear();
    }
    if let Some(heir) = heir.filter(|_| erased.is_origin).map(|heir| &heir.evidence) {
        (memory.author, memory.source_prompt) = (heir.author.clone(), String::new());
        (memory.scope.session_id, memory.scope.agent_id) = (heir.scope.session_id.clone(), heir.scope.agent_id.clone());
        // Its words are the heir's own now.
        memory.attributes.remove(&Attribute::Origin(Provenance::Curated));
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
    memory
        .aliases
        .retain(|alias| !split.is_erased_alias(alias) && !gone.contains(&&alias.text) && alias.text != memory.content);
    if sources.has_facts {
        remaining_facts(sources, erased, &memory).store(&mut memory);
    }
    Remainder {
        memory,
        versions,
        evidence,
        lacks_wording,
    }
}

/// The facts that owe nothing to the contribution. Readers infer the others from what is left.
fn remaining_facts(sources: &Sources, erased: &Contribution, left: &Memory) -> LineFacts {
    let mut facts = sources.memory.facts.for_text(&left.label, &left.content);
    facts.writer.take_if(|writer| erased.edits.authors.contains(writer));
    facts.copied_writer.take_if(|_| erased.is_origin);
    let mut loses_sentence = erased.is_origin || left.content != sources.memory.content;
    for source in sources
        .all
        .iter()
        .filter(|source| erased.evidence.contains(&source.evidence.id))
    {
        facts.stated_at.take_if(|at| *at == source.evidence.observed_at);
        loses_sentence |= source.evidence.turn.is_some();
    }
    if loses_sentence {
        facts.shorten();
        facts.standing.take_if(|standing| *standing == Standing::Confirmed);
    }
    facts
}

/// A live memory without the edit whose evidence a peer has erased.
pub(crate) fn without_peers_edit(rows: TenantRows<'_>, id: MemoryId, erased: &Evidence) -> Option<Remainder> {
    let mut sources = Sources::read(rows, id).filter(|sources| !sources.is_trashed)?;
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
    Some(without(
        rows,
        &sources,
        &Contribution::new(edits, vec![erased.id], false),
    ))
}
