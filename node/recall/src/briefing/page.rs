//! The project page: the few lines that a coding agent reads before every conversation.

use std::collections::BTreeSet;

use waggle_domain::base::kind::{Confidence, Kind, Relationship};
use waggle_domain::base::owner::is_end_user;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::governance::repositories::{ALL, THIS_SITE};
use waggle_domain::graph::attributes::{Category, MemoryAttributes, Provenance};
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::Memory;

use super::candidates;
use super::people::{own_preferences, take_turns};
use super::relevance::{
    branch_of, is_confirmed, is_suggestion, is_worth_telling, read_line, still_conflict, was_typed, whole_sentence,
};
use super::statements::words;
use super::summary::{Class, Summary};
use crate::episode::may_be_rule;
use crate::graph::conflicts_at;
use crate::pipeline::{Request, Source};
use crate::project::{Candidate, ranked};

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

/// The page of a project.
#[derive(Debug)]
pub struct Page {
    /// Most important first.
    pub lines: Vec<Memory>,
    /// What is demoted, or does not fit.
    pub others: Vec<Memory>,
    /// How many lines did not fit.
    pub omitted: usize,
    /// The room for further lines.
    pub bytes_left: usize,
    /// Whether there are more than [`Self::others`] lists.
    pub has_more_others: bool,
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

    /// The sentences that were typed in coding conversations and wait for a confirmation, newest first, and whether there are
    /// older ones.
    pub fn suggestions(&self, source: Source<'_>, request: &Request) -> (Vec<Memory>, bool) {
        let lines = self.lines.iter().chain(&self.others);
        let mut known: BTreeSet<String> = lines.map(|line| words(&line.content)).collect();
        let all = candidates(source, request, &|summary| {
            summary.class() == Class::Suggested && (summary.is_binding() || summary.is(Kind::Decision))
        });
        let mut found = Vec::new();
        for candidate in ranked(&all, &|summary| Some((0, summary.said_at))) {
            let Some(mut memory) = candidate.read(source.rows, request.now) else {
                continue;
            };
            // Earlier releases extracted every sentence of an episode.
            if !may_be_rule(memory.kind, &memory.attributes, &memory.content) || !was_typed(source.rows, &memory) {
                continue;
            }
            if let Some(sentence) = whole_sentence(source.rows, &memory, request.now) {
                memory.content = sentence;
            }
            if known.insert(words(&memory.content)) {
                if found.len() == OTHERS_MAX {
                    return (found, true);
                }
                found.push(memory);
            }
        }
        (found, false)
    }
}

/// A hash of what lines with one heading have in common.
pub(super) fn heading_of(memory: &Memory) -> u64 {
    let attributes = &memory.attributes;
    let shared = (
        &memory.author,
        memory.kind,
        attributes.placement(),
        [Category::Rule, Category::Trap, Category::Todo].map(|category| attributes.is(category)),
        MARKED.map(|provenance| attributes.has(provenance)),
        Vec::from_iter(attributes.folders()),
    );
    Fingerprint::of("heading", &format!("{shared:?}")).0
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
struct Draft<'a> {
    source: Source<'a>,
    request: &'a Request,
    lines: Vec<Memory>,
    bytes_left: usize,
    headings: BTreeSet<u64>,
}

impl Draft<'_> {
    /// Moves the memories that fit into at most `share` bytes onto the page. No rule passes one that does not fit, so that a
    /// short rule cannot outlast its longer successor.
    fn fill(&mut self, from: &mut Vec<&Candidate>, share: usize) {
        let reserved = self.bytes_left.saturating_sub(share);
        if reserved > 0 {
            // A short line that took the end of a share would leave less room for the better ones that wait.
            let count = from
                .iter()
                .take_while(|line| self.add(line, self.bytes_left - reserved))
                .count();
            from.drain(..count);
            return;
        }
        let mut is_rule_left = false;
        from.retain(|line| {
            let is_rule = line.summary.is_binding();
            let stays = (is_rule && is_rule_left) || !self.add(line, self.bytes_left);
            is_rule_left |= is_rule && stays;
            stays
        });
    }

    /// Returns false if the line needs more room.
    fn add(&mut self, candidate: &Candidate, room: usize) -> bool {
        let summary = &candidate.summary;
        if summary.line_bytes as usize > room {
            return false;
        }
        let mut heading = 0;
        if !self.headings.contains(&summary.heading) {
            heading = HEADING_BYTES + summary.folders.join(" and ").len();
        }
        if heading + summary.line_bytes as usize > room {
            return false;
        }
        let Some(mut line) = self.read_new(candidate) else {
            return true;
        };
        // A whole sentence is longer than its summary says.
        let bytes = heading + line_bytes(&line);
        if bytes > room {
            return false;
        }
        self.bytes_left -= bytes;
        self.headings.insert(summary.heading);
        add_branch(self.source, &mut line);
        self.lines.push(line);
        true
    }

    /// Two clauses of one sentence are one line, and so are a line and the reader's personal copy of it.
    fn read_new(&self, candidate: &Candidate) -> Option<Memory> {
        let line = read_line(self.source, self.request, candidate)?;
        let is_repeated = self
            .lines
            .iter()
            .any(|known| known.content == line.content && is_confirmed(known));
        let is_copied =
            |known: &Memory| known.content == line.content && self.source.rows.line(known).copy_of() == Some(line.id);
        if (is_repeated && is_confirmed(&line)) || self.lines.iter().any(is_copied) {
            None
        } else {
            Some(line)
        }
    }

    /// What people stored and what they stated each get a share. The rest goes to further pinned lines, then to the notes.
    fn fill_tier<'c>(&mut self, tier: &mut Tier<'c>, pinned: &mut Vec<&'c Candidate>) {
        self.fill(&mut tier.stored, self.bytes_left / 2);
        self.fill(&mut tier.stated, BYTES_MAX / 10);
        for group in [pinned, &mut tier.notes, &mut tier.stored, &mut tier.stated] {
            self.fill(group, BYTES_MAX);
        }
    }
}

/// Lines of one importance, by how they came to be.
#[derive(Default)]
struct Tier<'a> {
    stored: Vec<&'a Candidate>,
    stated: Vec<&'a Candidate>,
    notes: Vec<&'a Candidate>,
}

/// How a line's folders relate to where the agent works.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Distance {
    Here,
    /// They are inside the agent's folder, so its work may lead there.
    Below,
    Elsewhere,
}

fn distance(patterns: &[String], folder: &str) -> Distance {
    let of_pattern = |pattern: &String| {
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
    patterns.iter().map(of_pattern).min().unwrap_or(Distance::Here)
}

/// The page of an agent that works in `folder`. The reader's preferences and pinned lines get a share each. Then come rules and
/// traps, rules for the folders below, the project's other lines, the rules for other folders, and last the organisation's facts.
/// [`Page::others`] is empty unless `with_others` is set.
pub fn page(source: Source<'_>, request: &Request, folder: &str, with_others: bool) -> Page {
    let all = candidates(source, request, &|summary| summary.weight > 0);
    let preferences = own_preferences(source, request);
    lay_out(source, request, ranked(&all, &rank), &preferences, folder, with_others)
}

/// Rules go by when they were last stated, however often.
pub(super) fn rank(summary: &Summary) -> Option<(u32, i64)> {
    match summary.weight {
        0 => None,
        _ if summary.is_binding() => Some((u32::MAX, summary.said_at)),
        weight => Some((weight, summary.said_at)),
    }
}

/// Whether an agent needs a line to avoid a mistake.
pub(super) fn is_needed(summary: &Summary) -> bool {
    summary.is_binding() || summary.is_trap || summary.class() == Class::Pinned
}

/// Whether a request is for a project whose own lines precede the facts of every project. What an application tells all of its
/// end users keeps its place.
pub(super) fn prefers_own_lines(request: &Request) -> bool {
    let project = request.scope.project_key();
    let has_project = !project.is_empty() && project != ALL && project != THIS_SITE && !is_end_user(&project);
    has_project || request.personal_projects.is_some()
}

pub(super) fn lay_out(
    source: Source<'_>,
    request: &Request,
    ranking: Vec<&Candidate>,
    preferences: &[Candidate],
    folder: &str,
    with_others: bool,
) -> Page {
    let prefers_own = prefers_own_lines(request);
    let mut pinned = Vec::new();
    let mut demoted = Vec::new();
    let mut tiers = <[Tier<'_>; 5]>::default();
    for line in ranking {
        let summary = &line.summary;
        let [needed, below, routine, elsewhere, organisation] = &mut tiers;
        let tier = match distance(&summary.folders, folder) {
            _ if prefers_own && summary.is_everywhere && !is_needed(summary) => organisation,
            Distance::Elsewhere => elsewhere,
            _ if !is_needed(summary) => routine,
            Distance::Below => below,
            Distance::Here => needed,
        };
        match summary.class_at(request.now) {
            Class::Pinned => pinned.push(line),
            Class::Stored => tier.stored.push(line),
            Class::Note => tier.notes.push(line),
            Class::Stated => tier.stated.push(line),
            Class::Demoted | Class::Suggested | Class::Said | Class::Document => demoted.push(line),
        }
    }
    take_turns(&mut pinned);
    for tier in &mut tiers {
        for group in [&mut tier.stored, &mut tier.stated, &mut tier.notes] {
            take_turns(group);
        }
    }
    let mut page = Draft {
        source,
        request,
        lines: Vec::new(),
        bytes_left: BYTES_MAX,
        headings: BTreeSet::new(),
    };
    let mut preferences = Vec::from_iter(preferences);
    page.fill(&mut preferences, BYTES_MAX / 6);
    page.fill(&mut pinned, BYTES_MAX / 2);
    // However many rules there are, the mistakes that recur keep some room.
    let [needed, ..] = &mut tiers;
    let mut share = BYTES_MAX / 6;
    for group in [&mut needed.stored, &mut needed.notes] {
        let mut traps =
            Vec::from_iter(group.extract_if(.., |line| line.summary.has_recurred && !line.summary.is_binding()));
        let before = page.bytes_left;
        page.fill(&mut traps, share);
        share -= before - page.bytes_left;
        // They still outrank the other traps.
        let position = group
            .iter()
            .position(|line| !line.summary.is_binding())
            .unwrap_or(group.len());
        group.splice(position..position, traps);
    }
    for tier in &mut tiers {
        page.fill_tier(tier, &mut pinned);
    }
    let mut left = pinned;
    for tier in tiers {
        left.extend([tier.notes, tier.stored, tier.stated].into_iter().flatten());
    }
    left.extend(preferences);
    let omitted = left.len();
    let has_more_others = omitted + demoted.len() > OTHERS_MAX;
    left.truncate(OTHERS_MAX - demoted.len().min(OTHERS_MAX / 2));
    left.extend(demoted);
    left.truncate(if with_others { OTHERS_MAX } else { 0 });
    let length = page.lines.len();
    for candidate in left {
        let line = page.read_new(candidate);
        page.lines.extend(line);
    }
    Page {
        others: page.lines.split_off(length),
        lines: page.lines,
        omitted,
        bytes_left: page.bytes_left,
        has_more_others,
    }
}

/// A confirmed sentence has the branch of its episode. A rule holds on every branch.
fn add_branch(source: Source<'_>, line: &mut Memory) {
    let attributes = &line.attributes;
    if attributes.has(Provenance::Extracted) && !attributes.is_binding(line.kind) {
        let branch = branch_of(source.rows, line).unwrap_or_default();
        line.attributes.add(MemoryAttributes::default().on_branch(&branch));
    }
}

/// What has recurred comes first, whatever its kind. Among equals, a plain fact or note comes last. 0 keeps it off the page.
pub(super) fn weight_of(memory: &Memory, class: Class, replaces_others: bool) -> u32 {
    let attributes = &memory.attributes;
    // Pinning and unpinning makes pasted text explicit.
    let was_only_pinned = attributes.has(Provenance::Pasted)
        && memory.confidence == Confidence::Explicit
        && memory.version > 1
        && memory.text_version == 1;
    let is_left_out = matches!(class, Class::Suggested | Class::Said | Class::Document)
        || memory.kind == Kind::Entity
        || was_only_pinned;
    if is_left_out && class != Class::Pinned {
        return 0;
    }
    // A note that replaces others has been needed before.
    let confirmations = memory.evidence_count.max(1).saturating_add(replaces_others.into());
    let is_plain = matches!(memory.kind, Kind::Fact | Kind::Note | Kind::Question) && !attributes.has_category();
    confirmations.saturating_mul(2).saturating_add(u32::from(!is_plain))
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
            let patterns = Vec::from_iter(pattern.split_whitespace().map(str::to_owned));
            assert_eq!(distance(&patterns, folder), expected, "{pattern} from {folder}");
        }
    }
}
