//! The project page: the few lines that a coding agent reads before every conversation.

use std::collections::BTreeSet;

use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::graph::attributes::{Category, Provenance};
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::Memory;

use super::AUTHOR_SHARE;
use super::candidates::{Candidate, Class, Weights, ranked};
use super::people::{own_preferences, take_turns};
use super::relevance::{is_worth_telling, still_conflict};
use crate::graph::conflicts_at;
use crate::pipeline::{Request, Source};

/// With a hook's introduction, this is 1,200 tokens of four bytes.
const BYTES_MAX: usize = 4_300;
/// A line's dash and break, and the heading of a group of lines with its marks.
const LINE_OVERHEAD_BYTES: usize = 3;
const HEADING_BYTES: usize = 40;
/// What decides a line's section and marks.
const CATEGORIES: [Category; 3] = [Category::Rule, Category::Trap, Category::Todo];
const MARKED: [Provenance; 4] = [
    Provenance::Curated,
    Provenance::ToolOutput,
    Provenance::ModelWorded,
    Provenance::Assistant,
];
/// Memories beyond the page that are returned.
const OTHERS_MAX: usize = 200;

/// The page of a project.
#[derive(Debug)]
#[non_exhaustive]
pub struct Page {
    /// Most important first.
    pub lines: Vec<Memory>,
    /// What is demoted, or does not fit.
    pub others: Vec<Memory>,
    /// The room for further lines.
    pub bytes_left: usize,
    /// The groups that have a heading.
    groups: BTreeSet<(String, u8, [bool; CATEGORIES.len()], [bool; MARKED.len()])>,
}

impl Page {
    /// A longer memory is shown by its beginning.
    pub const LINE_BYTES_MAX: usize = 400;

    /// The open conflicts of a line that are worth a mark.
    pub fn conflicts(source: Source<'_>, memory: &Memory) -> Vec<Link> {
        let mut links = conflicts_at(source.rows, memory, false);
        links.retain(|link| {
            let other = source.rows.memory(link.other_end(memory.id));
            other.is_some_and(|other| is_worth_telling(source, &other) && still_conflict(link, memory, &other))
        });
        links
    }

    /// Moves the memories that fit into at most `share` bytes onto the page.
    fn fill(&mut self, from: &mut Vec<Memory>, share: usize) {
        let reserved = self.bytes_left.saturating_sub(share);
        self.lines.extend(from.extract_if(.., |memory| {
            let attributes = memory.attributes();
            let group = (
                memory.author.0.clone(),
                memory.kind.number(),
                CATEGORIES.map(|category| attributes.is(category)),
                MARKED.map(|provenance| attributes.has(provenance)),
            );
            let heading = if self.groups.contains(&group) { 0 } else { HEADING_BYTES };
            let shows_label = memory.confidence == Confidence::Explicit && !memory.content.contains(&memory.label);
            let label = if shows_label {
                memory.label.len() + ": ".len()
            } else {
                0
            };
            let size = heading + label + memory.content.len().min(Self::LINE_BYTES_MAX) + LINE_OVERHEAD_BYTES;
            let fits = reserved + size <= self.bytes_left;
            if fits {
                self.bytes_left -= size;
                self.groups.insert(group);
            }
            fits
        }));
    }
}

/// The reader's preferences, pinned lines, and what people stored and stated each get a share, so that none crowds out the
/// others. The rest of the room goes to further pinned lines, then to the notes.
pub fn page(source: Source<'_>, request: &Request) -> Page {
    let [mut pinned, mut stored, mut stated, mut notes, mut demoted] = <[Vec<Memory>; 5]>::default();
    let weights = Weights {
        skips: &[Class::Said],
        of: weight,
    };
    for (_, Candidate { memory, class }) in ranked(source, request, &weights) {
        match class {
            Class::Pinned => pinned.push(memory),
            Class::Stored => stored.push(memory),
            Class::Note => notes.push(memory),
            Class::Stated => stated.push(memory),
            Class::Demoted | Class::Said => demoted.push(memory),
        }
    }
    for tier in [&mut pinned, &mut stored, &mut stated, &mut notes] {
        take_turns(tier, AUTHOR_SHARE, |memory| memory.author.clone());
    }
    let mut page = Page {
        lines: Vec::new(),
        others: Vec::new(),
        bytes_left: BYTES_MAX,
        groups: BTreeSet::new(),
    };
    page.fill(&mut own_preferences(source, request), BYTES_MAX / 6);
    page.fill(&mut pinned, BYTES_MAX / 2);
    page.fill(&mut stored, page.bytes_left / 2);
    page.fill(&mut stated, BYTES_MAX / 10);
    for tier in [&mut pinned, &mut notes, &mut stored, &mut stated] {
        page.fill(tier, BYTES_MAX);
    }
    page.others = [pinned, notes, demoted, stored, stated]
        .into_iter()
        .flatten()
        .take(OTHERS_MAX)
        .collect();
    page
}

/// What has recurred comes first, whatever its kind. Among equals, a plain fact or note comes last.
pub(super) fn weight(source: Source<'_>, candidate: &Candidate) -> Option<f32> {
    let memory = &candidate.memory;
    // Pinning and unpinning makes pasted text explicit.
    let was_only_pinned = memory.attributes().has(Provenance::Pasted)
        && memory.confidence == Confidence::Explicit
        && memory.version > 1
        && memory.text_version == 1;
    let is_left_out = candidate.class == Class::Said || memory.kind == Kind::Entity || was_only_pinned;
    let is_plain =
        matches!(memory.kind, Kind::Fact | Kind::Note | Kind::Question) && !memory.attributes().has_category();
    (candidate.class == Class::Pinned || !is_left_out)
        .then(|| candidate.confirmations(source) as f32 + if is_plain { 0.0 } else { 0.5 })
}
