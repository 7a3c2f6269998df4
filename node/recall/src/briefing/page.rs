//! The project page: the few lines that a coding agent reads before every conversation.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use waggle_domain::base::kind::{Confidence, Kind, Relationship};
use waggle_domain::graph::attributes::{Category, MemoryAttributes, Provenance};
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::Memory;

use super::AUTHOR_SHARE;
use super::candidate::{CATEGORIES, Candidate, Class};
use super::candidates::{Weights, ranked};
use super::people::{own_preferences, take_turns};
use super::relevance::{branch_of, is_suggestion, is_worth_telling, still_conflict, was_typed, whole_sentence};
use super::statements::words;
use crate::episode::may_be_rule;
use crate::graph::conflicts_at;
use crate::pipeline::{Request, Source};

/// With a hook's introduction and its other remarks, this is 1,200 tokens of four bytes.
const BYTES_MAX: usize = 4_100;
/// A line's dash, age and break, and the heading of a group of lines with its marks.
const LINE_OVERHEAD_BYTES: usize = 10;
const HEADING_BYTES: usize = 40;
/// What decides a line's marks.
const MARKED: [Provenance; 4] = [
    Provenance::Curated,
    Provenance::ToolOutput,
    Provenance::ModelWorded,
    Provenance::Assistant,
];
/// Memories beyond the page that are returned, and as many suggestions.
const OTHERS_MAX: usize = 200;

pub(super) const WEIGHTS: Weights = Weights {
    skips: &[Class::Suggested, Class::Said],
    of: weight,
};
const SUGGESTIONS: Weights = Weights {
    skips: &[Class::Pinned, Class::Stored, Class::Note, Class::Stated, Class::Said],
    of: |_, candidate| (candidate.class == Class::Suggested).then_some(0.0),
};

/// What lines with one heading have in common.
type Group = (
    Arc<str>,
    u8,
    bool,
    [bool; CATEGORIES.len()],
    [bool; MARKED.len()],
    String,
);

/// The page of a project.
#[derive(Debug)]
#[non_exhaustive]
pub struct Page {
    /// Most important first.
    pub lines: Vec<Memory>,
    /// What is demoted, or does not fit.
    pub others: Vec<Memory>,
    /// How many lines did not fit.
    pub omitted: usize,
    /// The room for further lines.
    pub bytes_left: usize,
    /// The suggestions that the index did not know as such.
    suggested: Vec<Memory>,
}

impl Page {
    /// A longer memory is shown by its beginning.
    pub const LINE_BYTES_MAX: usize = 400;

    /// The open conflicts of a line that are worth a mark.
    pub fn conflicts(source: Source<'_>, memory: &Memory) -> Vec<Link> {
        let mut links = conflicts_at(source.rows, memory, false);
        links.retain(|link| {
            let other = source.rows.memory(link.other_end(memory.id));
            // A suggestion casts doubt on a line only by saying that it has changed.
            let counts =
                |other: &Memory| link.relationship == Relationship::Updates || !is_suggestion(source.rows, other);
            other.is_some_and(|other| {
                counts(&other) && is_worth_telling(source, &other) && still_conflict(link, memory, &other)
            })
        });
        links
    }

    /// The sentences that were typed in coding conversations and wait for a confirmation, newest first.
    pub fn suggestions(&self, source: Source<'_>, request: &Request) -> Vec<Memory> {
        let mut known: Vec<String> = self
            .lines
            .iter()
            .chain(&self.others)
            .map(|line| words(&line.content))
            .collect();
        let known_as_such = ranked(source, request, &SUGGESTIONS);
        let mut all: Vec<&Memory> = known_as_such
            .iter()
            .filter_map(|(_, one)| one.row())
            .chain(&self.suggested)
            .collect();
        all.sort_by_key(|memory| Reverse((memory.valid_from, memory.id)));
        // Earlier releases extracted every sentence of an episode.
        let typed = all
            .into_iter()
            .filter(|one| may_be_rule(one.kind, &one.tags, &one.content) && was_typed(source, one));
        let whole = typed.filter_map(|memory| {
            let content = whole_sentence(source, request, memory).unwrap_or_else(|| memory.content.clone());
            let own = words(&content);
            let is_new = !known.contains(&own);
            known.push(own);
            is_new.then(|| Memory {
                content,
                ..memory.clone()
            })
        });
        whole.take(OTHERS_MAX).collect()
    }
}

/// The room that a memory takes on the page, without a heading.
pub(super) fn line_bytes(memory: &Memory) -> usize {
    let shows_label = memory.confidence == Confidence::Explicit && !memory.content.contains(&memory.label);
    let label = if shows_label {
        memory.label.len() + ": ".len()
    } else {
        0
    };
    label + memory.content.len().min(Page::LINE_BYTES_MAX) + LINE_OVERHEAD_BYTES
}

/// A page that is being filled.
struct Draft {
    lines: Vec<Candidate>,
    bytes_left: usize,
    /// The groups that have a heading.
    groups: BTreeSet<Group>,
}

impl Draft {
    /// Moves the memories that fit into at most `share` bytes onto the page. No rule passes one that does not fit, so that a
    /// short rule cannot outlast its longer successor.
    fn fill(&mut self, from: &mut Vec<Candidate>, share: usize) {
        let (reserved, mut is_rule_left) = (self.bytes_left.saturating_sub(share), false);
        self.lines.extend(from.extract_if(.., |line| {
            let (attributes, is_rule, bytes) = (&line.attributes, line.is_binding(), line.line_bytes());
            if reserved + bytes > self.bytes_left || (is_rule && is_rule_left) {
                is_rule_left |= is_rule;
                return false;
            }
            let folders = attributes.folders().collect::<Vec<_>>().join(" and ");
            let heading = HEADING_BYTES + folders.len();
            let group = (
                line.author.clone(),
                line.kind.number(),
                line.class == Class::Pinned,
                CATEGORIES.map(|category| attributes.is(category)),
                MARKED.map(|provenance| attributes.has(provenance)),
                folders,
            );
            let size = bytes + if self.groups.contains(&group) { 0 } else { heading };
            let fits = reserved + size <= self.bytes_left;
            if fits {
                self.bytes_left -= size;
                self.groups.insert(group);
            }
            is_rule_left |= is_rule && !fits;
            fits
        }));
    }

    /// What people stored and what they stated each get a share. The rest goes to further pinned lines, then to the notes.
    fn fill_tier(&mut self, tier: &mut Tier, pinned: &mut Vec<Candidate>) {
        self.fill(&mut tier.stored, self.bytes_left / 2);
        self.fill(&mut tier.stated, BYTES_MAX / 10);
        for group in [pinned, &mut tier.notes, &mut tier.stored, &mut tier.stated] {
            self.fill(group, BYTES_MAX);
        }
    }
}

/// Lines of one importance, by how they came to be.
#[derive(Default)]
struct Tier {
    stored: Vec<Candidate>,
    stated: Vec<Candidate>,
    notes: Vec<Candidate>,
}

/// How a line's folders relate to where the agent works.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Distance {
    Here,
    /// They are inside the agent's folder, so its work may lead there.
    Below,
    Elsewhere,
}

fn distance(attributes: &MemoryAttributes, folder: &str) -> Distance {
    let of_pattern = |pattern: &str| {
        let mut wanted = pattern.split('/').take_while(|part| !part.contains(['*', '?', '{']));
        let mut here = folder.split('/').filter(|part| !part.is_empty());
        loop {
            match (wanted.next(), here.next()) {
                (None, _) => return Distance::Here,
                (Some(_), None) => return Distance::Below,
                (Some(one), Some(other)) if one != other => return Distance::Elsewhere,
                _ => {}
            }
        }
    };
    attributes.folders().map(of_pattern).min().unwrap_or(Distance::Here)
}

/// The page of an agent at the root of the repository.
pub fn page(source: Source<'_>, request: &Request) -> Page {
    page_in(source, request, "", true)
}

/// The page of an agent that works in `folder`. The reader's preferences and pinned lines get a share each. Then come rules and
/// traps, rules for the folders below, all other lines, and last the rules for other folders. [`Page::others`] is empty
/// unless `with_others` is set.
pub fn page_in(source: Source<'_>, request: &Request, folder: &str, with_others: bool) -> Page {
    let mut candidates: Vec<Candidate> = ranked(source, request, &WEIGHTS)
        .into_iter()
        .map(|(_, one)| one)
        .collect();
    // Rules go by when they were last stated, however often. The other lines keep their order.
    candidates.sort_by_cached_key(|line| {
        Reverse((line.class != Class::Suggested && line.is_binding()).then(|| (line.last_stated(source), line.id)))
    });
    let [mut pinned, mut demoted, mut suggested] = <[Vec<Candidate>; 3]>::default();
    let mut tiers = <[Tier; 4]>::default();
    for line in candidates {
        let is_needed = line.is_binding() || line.attributes.is(Category::Trap);
        let [needed, below, routine, elsewhere] = &mut tiers;
        let tier = match distance(&line.attributes, folder) {
            Distance::Elsewhere => elsewhere,
            _ if !is_needed => routine,
            Distance::Below => below,
            Distance::Here => needed,
        };
        match line.class {
            Class::Pinned => pinned.push(line),
            Class::Stored => tier.stored.push(line),
            Class::Note => tier.notes.push(line),
            Class::Stated => tier.stated.push(line),
            Class::Suggested => suggested.push(line),
            Class::Demoted | Class::Said => demoted.push(line),
        }
    }
    // An imported file takes turns with its importer's own lines, as a colleague would.
    let groups = tiers
        .iter_mut()
        .flat_map(|tier| [&mut tier.stored, &mut tier.stated, &mut tier.notes]);
    for group in groups.chain([&mut pinned]) {
        take_turns(group, AUTHOR_SHARE, |line| {
            (line.author.clone(), line.attributes.has(Provenance::Imported))
        });
    }
    let mut page = Draft {
        lines: Vec::new(),
        bytes_left: BYTES_MAX,
        groups: BTreeSet::new(),
    };
    page.fill(&mut own_preferences(source, request), BYTES_MAX / 6);
    page.fill(&mut pinned, BYTES_MAX / 2);
    // However many rules there are, the mistakes that recur keep some room.
    let [needed, ..] = &mut tiers;
    let recurs = |line: &mut Candidate| line.evidence_count > 1 && !line.is_binding();
    let (mut traps, mut share) = (Vec::new(), BYTES_MAX / 6);
    for group in [&mut needed.stored, &mut needed.notes] {
        traps.extend(group.extract_if(.., recurs));
        let before = page.bytes_left;
        page.fill(&mut traps, share);
        share -= before - page.bytes_left;
        group.append(&mut traps);
    }
    for tier in &mut tiers {
        page.fill_tier(tier, &mut pinned);
    }
    let read = |lines: &[Candidate]| Vec::from_iter(lines.iter().filter_map(|line| line.read(source, request)));
    let mut lines = read(&page.lines);
    lines.iter_mut().for_each(|line| add_branch(source, line));
    let left = tiers
        .into_iter()
        .flat_map(|tier| [tier.notes, tier.stored, tier.stated]);
    let mut others = Vec::from_iter(pinned.into_iter().chain(left.flatten()));
    let omitted = others.len();
    others.truncate(OTHERS_MAX - demoted.len().min(OTHERS_MAX / 2));
    others.extend(demoted);
    others.truncate(if with_others { OTHERS_MAX } else { 0 });
    Page {
        lines,
        others: read(&others),
        omitted,
        bytes_left: page.bytes_left,
        suggested: read(&suggested),
    }
}

/// A confirmed sentence has the branch of its episode. A rule holds on every branch.
fn add_branch(source: Source<'_>, line: &mut Memory) {
    let attributes = line.attributes();
    if attributes.has(Provenance::Extracted) && !attributes.is_binding(line.kind) {
        let branch = branch_of(source.rows, line).unwrap_or_default();
        line.tags
            .extend(MemoryAttributes::default().on_branch(&branch).to_tags());
    }
}

/// What has recurred comes first, whatever its kind. Among equals, a plain fact or note comes last.
pub(super) fn weight(source: Source<'_>, candidate: &Candidate) -> Option<f32> {
    // Pinning and unpinning makes pasted text explicit.
    let was_only_pinned = candidate.attributes.has(Provenance::Pasted)
        && candidate.confidence == Confidence::Explicit
        && candidate
            .row()
            .is_some_and(|memory| memory.version > 1 && memory.text_version == 1);
    let is_left_out = candidate.class == Class::Said || candidate.kind == Kind::Entity || was_only_pinned;
    if candidate.class == Class::Suggested {
        return Some(0.0);
    }
    let is_plain =
        matches!(candidate.kind, Kind::Fact | Kind::Note | Kind::Question) && !candidate.attributes.has_category();
    (candidate.class == Class::Pinned || !is_left_out)
        .then(|| candidate.confirmations(source) as f32 + if is_plain { 0.0 } else { 0.5 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_compared_by_whole_names_up_to_its_first_wildcard() {
        for (pattern, folder, expected) in [
            ("", "docs", Distance::Here),
            ("crates/api", "crates/api/src", Distance::Here),
            ("**/*.css", "docs", Distance::Here),
            ("crates/api/**/*.rs", "crates", Distance::Below),
            ("crates/api", "", Distance::Below),
            ("crates/api", "crates/api-tests", Distance::Elsewhere),
        ] {
            let attributes = MemoryAttributes::default().in_folder(pattern);
            assert_eq!(distance(&attributes, folder), expected, "{pattern} from {folder}");
        }
    }
}
