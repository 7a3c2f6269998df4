//! Reads the records of erased texts, and decides which erased sections they make safe to import again.

use std::collections::BTreeSet;

use super::search::Found;
use super::sections::is_frame;
use crate::base::id::{ErasedId, MemoryId};
use crate::base::removal_flag::RemovalFlag;
use crate::base::time::Millis;
use crate::governance::erasure::literal::Literal;
use crate::governance::erasure::text::{ErasedText, Matcher};
use crate::governance::erasure::{ErasedParts, Target};
use crate::graph::attributes::Annotated;
use crate::graph::removal::RemovalKey;
use crate::graph::section::{Presence, SectionLocation};
use crate::query::ownership::Sources;
use crate::query::trash::{FIRST_ID, LAST_ID};
use crate::state::recovery::RemovalRow;
use crate::state::tables::typed::TenantRows;

impl TenantRows<'_> {
    pub fn erased_text(&self, id: ErasedId) -> Option<ErasedText> {
        match self.removal_row(RemovalKey::ErasedText(id))? {
            RemovalRow::ErasedText(record) => Some(record),
            _ => None,
        }
    }

    /// The lifted ones too.
    pub fn erased_texts(&self) -> Vec<ErasedText> {
        self.first_erased_texts(usize::MAX)
    }

    fn first_erased_texts(&self, limit: usize) -> Vec<ErasedText> {
        let [first, last] = [FIRST_ID, LAST_ID].map(RemovalKey::ErasedText);
        let mut all = Vec::new();
        for (_, row) in self.removal_range(first, last, limit) {
            if let RemovalRow::ErasedText(record) = row {
                all.push(record);
            }
        }
        all
    }

    /// Lifted ones count.
    pub fn has_erased_texts(&self) -> bool {
        !self.first_erased_texts(1).is_empty()
    }

    /// A number that changes whenever the records do. It is 0 if there are none.
    pub fn erased_texts_version(&self) -> u64 {
        if !self.has_erased_texts() {
            return 0;
        }
        self.guards_changed_at().0.unsigned_abs()
    }

    /// Whether a record from another site or a file tells this tenant anything.
    pub fn lacks_erased_text(&self, record: &ErasedText) -> bool {
        match self.erased_text(record.id) {
            Some(own) => own.hash.is_some() && (record.hash.is_none() || record.erased_at > own.erased_at),
            None => true,
        }
    }

    /// Whether a section was erased for a text that is on record. Imports mask that text, or an administrator has lifted the record. Either
    /// way, the section itself need not keep anything out.
    pub fn is_erased_on_record(&self, section: MemoryId) -> bool {
        let text = self.erased_parts(section).and_then(|parts| parts.text);
        text.is_some_and(|id| self.erased_text(id).is_some())
    }

    /// The marks that keep such a section out whole after all. A later erasure could not search it, and may have meant its other words.
    pub fn withholding_marks(&self, section: MemoryId) -> Option<Target> {
        if !self.is_erased_on_record(section) {
            return None;
        }
        Some(Target::Parts(ErasedParts {
            is_searched: false,
            spares_body: false,
            holders: Vec::new(),
            text: None,
            ..self.erased_parts(section)?
        }))
    }

    /// [`Self::withholding_marks`] for every section that waits to return with its text masked.
    pub fn withholding_marks_of_all(&self) -> Vec<Target> {
        let [first, last] = [FIRST_ID, LAST_ID].map(RemovalKey::ErasedParts);
        let mut projects = BTreeSet::new();
        for (_, row) in self.removal_range(first, last, usize::MAX) {
            if let RemovalRow::ErasedParts(parts) = row
                && parts.text.is_some()
            {
                projects.insert(parts.project);
            }
        }
        let mut targets = Vec::new();
        for project in projects {
            // An import deletes the row of a section that has returned.
            for (key, row) in self.first_sections(project, None, None, usize::MAX) {
                if row.presence == Presence::Gone {
                    targets.extend(self.withholding_marks(self.follow(key.memory)));
                }
            }
        }
        targets
    }
}

impl Found {
    /// Names the record in the marks of each section from which masking removes the text.
    pub fn put_on_record(&mut self, rows: TenantRows<'_>, literal: &Literal, record: ErasedText, now: Millis) {
        let matcher = Matcher::new([record]);
        let mut withdrawn = Vec::new();
        for target in &mut self.targets {
            let Target::Parts(parts) = target else { continue };
            let Some(sources) = Sources::read(rows, parts.section) else {
                continue;
            };
            if !is_clean_once_masked(&sources, literal, &matcher) {
                continue;
            }
            parts.text = Some(record.id);
            // The correction goes with the section, and the file's older text must not take its place. So the section counts as deleted.
            let memory = &sources.memory;
            if SectionLocation::of(memory).is_some_and(|place| place.is_edited(memory) || place.is_ended(memory, now)) {
                withdrawn.push(RemovalFlag::Deleted(memory.id).key());
            }
        }
        if !withdrawn.is_empty() {
            self.targets.push(Target::Marks(withdrawn));
        }
    }
}

/// An erasure also finds its text inside a word, and across a heading and its body. An import masks neither, nor a source's name.
fn is_clean_once_masked(sources: &Sources, literal: &Literal, matcher: &Matcher) -> bool {
    let memory = &sources.memory;
    if memory.attributes.source().is_some_and(|name| literal.is_in(name)) {
        return false;
    }
    let mut texts = memory.annotation_texts();
    texts.extend([memory.source_prompt.as_str(), memory.content.as_str()]);
    texts.extend(sources.versions.iter().map(|version| version.content.as_str()));
    texts.into_iter().all(|text| !literal.is_in(&masked(text, matcher)))
}

/// A section's text as an import would mask it: each heading by itself, and the prose apart from tables and code.
fn masked(content: &str, matcher: &Matcher) -> String {
    let (label, body) = content.split_at(content.find('\n').unwrap_or(0));
    let mut pieces = Vec::from_iter(label.split_inclusive('›').map(str::to_owned));
    let lines = Vec::from_iter(body.split_inclusive('\n'));
    pieces.extend(
        lines
            .chunk_by(|a, b| !is_frame(a) && !is_frame(b))
            .map(<[&str]>::concat),
    );
    for piece in &mut pieces {
        while let Some((range, _)) = matcher.find(piece).pop() {
            piece.replace_range(range, "[…]");
        }
    }
    pieces.concat()
}
