//! What an erasure does differently to the sections of documents. From format 8.

use std::collections::BTreeSet;

use super::contribution::{NOBODY, Remainder};
use super::copies::PAGE;
use super::search::Search;
use crate::base::format::FormatVersion;
use crate::base::id::{MemoryId, Principal};
use crate::governance::erasure::{Contribution, Target};
use crate::graph::attributes::Annotated;
use crate::graph::memory::Memory;
use crate::graph::section::{
    DISTINCT_BYTES_MIN, ErasedParts, SectionLocation, digests, is_keeper, project_digest, sentences, wording_of,
};
use crate::query::ownership::Sources;
use crate::query::tenant_restore::walk;
use crate::state::tables::typed::TenantRows;

/// Whether a memory is a section of a source that belongs to its project.
pub(super) fn belongs_to_project(rows: TenantRows<'_>, sources: &Sources) -> bool {
    sources.all.iter().any(|source| is_keeper(&source.evidence.author))
        && sources.memory.attributes.source().is_some()
        && rows.format() >= FormatVersion::EIGHTH
}

/// Whether it also has its file's words, of which none is an importer's.
pub(super) fn is_projects_text(rows: TenantRows<'_>, sources: &Sources) -> bool {
    let memory = &sources.memory;
    belongs_to_project(rows, sources) && SectionLocation::of(memory).is_some_and(|place| !place.is_edited(memory))
}

/// Whether the source has had its first wording. One that was taken over may have begun with somebody's own words.
pub(super) fn began_in_source(sources: &Sources) -> bool {
    let mut of_keeper = sources.all.iter().filter(|source| is_keeper(&source.evidence.author));
    of_keeper.any(|source| source.quotes(sources.first_wording()))
}

/// Completes what remains of such a section: it keeps its place and its file's words, and loses the erased names.
pub(super) fn without_importer(rows: TenantRows<'_>, sources: &Sources, erased: &Contribution, left: &mut Remainder) {
    let old = &sources.memory;
    let nobody = Principal(NOBODY.to_owned());
    if is_projects_text(rows, sources) {
        left.memory.label.clone_from(&old.label);
        left.memory.content.clone_from(&old.content);
        left.lacks_wording = false;
    }
    left.memory.attributes.take_document_of(&old.attributes);
    if erased.is_origin {
        left.memory.author = nobody.clone();
    }
    for version in &mut left.versions {
        if erased.edits.authors.contains(&version.replaced_by) {
            version.replaced_by = nobody.clone();
        }
    }
}

/// An import stores a section anew when it moves to another page or its project was cleared, so the trash has its text under another ID.
pub(super) fn earlier_imports(rows: TenantRows<'_>, id: MemoryId) -> Vec<MemoryId> {
    let Some(sources) = Sources::read(rows, id) else {
        return Vec::new();
    };
    let Some(place) = SectionLocation::of(&sources.memory) else {
        return Vec::new();
    };
    let project = sources.memory.scope.project_key();
    let mut bodies = BTreeSet::from_iter(sources.versions.iter().map(|version| body_of(&version.content)));
    bodies.retain(|body| body.len() >= DISTINCT_BYTES_MIN);
    bodies.insert(body_of(&sources.memory.content));
    let is_twin = |other: &Memory| {
        let has_place =
            SectionLocation::of(other).is_some_and(|own| own.source == place.source && own.heading == place.heading);
        has_place && other.id != id && other.scope.project_key() == project && bodies.contains(body_of(&other.content))
    };
    rows.in_trash(|trash| {
        let trashed = walk(|last: Option<&Memory>| trash.memories_after(last.map(|last| last.id), PAGE));
        trashed.filter(is_twin).map(|twin| twin.id).collect()
    })
}

/// A section's first line is its label.
fn body_of(content: &str) -> &str {
    content.split_once('\n').map_or(content, |(_, body)| body)
}

/// The text that the file gave a section. After an edit, that is an earlier version.
fn imported_content(sources: &Sources) -> &str {
    let memory = &sources.memory;
    let wording = SectionLocation::of(memory)
        .filter(|place| place.is_edited(memory))
        .map(|place| place.wording);
    let mut versions = sources.versions.iter();
    let imported = versions.find(|version| Some(wording_of(&version.label, &version.content)) == wording);
    imported.map_or(&memory.content, |version| &version.content)
}

impl Search<'_> {
    /// Marks the parts of a section that have the erased text, so that no import stores them again, whatever changes around them.
    pub(super) fn marks_of_text(&self, sources: &Sources) -> Option<Target> {
        let memory = &sources.memory;
        if !memory.attributes.is_document() {
            return None;
        }
        let earlier = sources.versions.iter().map(|version| &version.content);
        let mut parts = memory.annotation_texts();
        parts.push(&memory.source_prompt);
        let mut spanning = Vec::new();
        for content in earlier.chain([&memory.content]) {
            let (label, body) = content.split_once('\n').unwrap_or(("", content));
            parts.extend(label.split(" › "));
            parts.extend(body.lines());
            for prose in between_frames(body) {
                parts.extend(
                    sentences::ranges(prose)
                        .into_iter()
                        .filter_map(|range| prose.get(range)),
                );
            }
            spanning.extend(self.spanned_sentences(body));
        }
        let project = memory.scope.project_key();
        parts.retain(|part| self.matches(part));
        parts.extend(spanning);
        // A text that spans sentences is in none of them, so all of the section stays out.
        let imported = imported_content(sources);
        let content = if self.matches(imported) {
            imported
        } else {
            &memory.content
        };
        let mut own_sentences = sentences::ranges(content).into_iter();
        let is_searched = own_sentences.any(|range| content.get(range).is_some_and(|text| self.matches(text)));
        // Its body may be imported again if the text was only in a version that the file has replaced, or in what is marked around it.
        let (label, body) = content.split_once('\n').unwrap_or(("", content));
        let is_in_heading = label.split(" › ").any(|part| self.matches(part));
        let spares_body = !self.matches(content) || (is_in_heading && !self.matches(body));
        // Digests ignore tags. If the text is inside one, a mark would hit only the words around it, so the whole section stays out.
        let is_in_tag = |part: &&str| self.matches(part) && !self.matches(&digests::without_markup(part));
        let (in_tags, plain): (Vec<_>, Vec<_>) = parts.into_iter().partition(is_in_tag);
        let mut all = BTreeSet::from_iter(plain.into_iter().flat_map(digests::of_erased));
        all.extend(in_tags.iter().map(|part| digests::of_words(part)));
        let is_complete = all.len() <= ErasedParts::PARTS_MAX && in_tags.is_empty();
        Some(Target::Parts(ErasedParts {
            section: memory.id,
            project: project_digest(&project),
            parts: all.into_iter().take(ErasedParts::PARTS_MAX).collect(),
            is_searched: is_searched && is_complete,
            spares_body,
            is_in_heading,
            holders: Vec::new(),
            text: None,
        }))
    }

    /// The sentences of each shortest run that has the text, such as a name with "Dr." in it.
    fn spanned_sentences<'t>(&self, body: &'t str) -> Vec<&'t str> {
        let ranges = sentences::ranges(body);
        let has_text = |from: usize, to: usize| body.get(from..to).is_some_and(|text| self.matches(text));
        let mut found = Vec::new();
        let mut rest = ranges.as_slice();
        while let Some(first) = rest.first().filter(|first| has_text(first.start, body.len())) {
            let before_last = rest.partition_point(|last| !has_text(first.start, last.end));
            let Some((run, after)) = rest.split_at_checked(before_last + 1) else {
                break;
            };
            let end = run.last().map_or(0, |last| last.end);
            let starts = run.partition_point(|one| has_text(one.start, end));
            for range in run.iter().skip(starts.saturating_sub(1)) {
                found.extend(body.get(range.clone()));
            }
            rest = after;
        }
        found
    }
}

/// An import ends a sentence where code or a table starts, also without a blank line.
fn between_frames(body: &str) -> Vec<&str> {
    let mut all = vec![body];
    let mut start = 0;
    let mut at = 0;
    for line in body.split_inclusive('\n') {
        if is_frame(line) {
            all.extend(body.get(start..at));
            start = at + line.len();
        }
        at += line.len();
    }
    all.extend(body.get(start..));
    all
}

/// Whether a line is a table's row, or a fence of code.
pub(super) fn is_frame(line: &str) -> bool {
    let own = line.trim_start_matches([' ', '\t', '>']);
    ["```", "~~~", "|"].iter().any(|frame| own.starts_with(frame))
}
