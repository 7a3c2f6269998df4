//! The project page: the few lines that a coding agent reads before every conversation.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use waggle_domain::base::id::Item;
use waggle_domain::base::kind::{Confidence, Kind};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::PASTED;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::curation::{DEMOTED, PINNED, TAG, TRAP, is_curated, is_extracted};

use super::people::{fair_part, own_preferences, take_turns};
use super::relevance::{is_stated, is_worth_telling, said_at, still_conflict};
use super::{AUTHOR_SHARE, FLOOD_FACTOR, has};
use crate::graph::conflicts_at;
use crate::index::Items;
use crate::pipeline::{Request, Source, newest};

/// With the headings and a hook's introduction, this is 1,200 tokens of four bytes.
const BYTES_MAX: usize = 4_300;
/// A line's handle, date and marks.
const OVERHEAD_BYTES: usize = 34;
/// Newest memories that are read of each group.
const GROUP_MAX: usize = 300;
/// Memories beyond the page that are returned.
const OTHERS_MAX: usize = 200;
/// Unfinished work that nobody has mentioned for this long leaves the page.
const UNFINISHED_AGE_MAX: i64 = 14 * Millis::DAY;
/// Each group has its own newest, so that a flood of one hides nothing of another.
const GROUPS: [(&[Kind], &[&str]); 8] = [
    (&[], &[PINNED]),
    (&[Kind::Concept, Kind::Preference], &[TAG]),
    (&[], &[TAG, TRAP]),
    (&[], &[TAG]),
    (&[], &["speaker:user", "constraint"]),
    (&[], &["speaker:user", "requirement"]),
    (&[Kind::Decision], &["speaker:user"]),
    (&[Kind::Preference], &["speaker:user"]),
];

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
            let size = memory.content.len().min(Self::LINE_BYTES_MAX) + OVERHEAD_BYTES;
            let fits = reserved + size <= self.bytes_left;
            self.bytes_left -= if fits { size } else { 0 };
            fits
        }));
    }
}

/// The reader's preferences, pinned lines, and what people stored and stated each get a share, so that none crowds out the
/// others. The rest of the room goes to further pinned lines, then to the notes.
pub fn page(source: Source<'_>, request: &Request) -> Page {
    let [mut pinned, mut stored, mut stated, mut notes, mut demoted] = <[Vec<Memory>; 5]>::default();
    for memory in candidates(source, request) {
        let is_stale = || has(&memory, "todo") && said_at(source.rows, &memory) < request.now.plus(-UNFINISHED_AGE_MAX);
        match () {
            () if has(&memory, PINNED) => pinned.push(memory),
            () if memory.kind == Kind::Entity => {}
            () if has(&memory, PASTED)
                && memory.confidence == Confidence::Explicit
                && memory.version > 1
                && memory.text_version == 1 => {}
            () if has(&memory, DEMOTED) || (is_curated(&memory) && is_stale()) => demoted.push(memory),
            () if is_curated(&memory) => notes.push(memory),
            () if is_extracted(&memory) && is_stated(source, &memory) => stated.push(memory),
            () if memory.confidence == Confidence::Explicit => stored.push(memory),
            () => {}
        }
    }
    for tier in [&mut stored, &mut stated, &mut notes] {
        tier.sort_by_cached_key(|memory| Reverse((weight(source, memory), memory.valid_from, memory.id)));
    }
    for tier in [&mut pinned, &mut stored, &mut stated, &mut notes] {
        take_turns(tier, AUTHOR_SHARE, |memory| memory.author.clone());
    }
    let mut page = Page {
        lines: Vec::new(),
        others: Vec::new(),
        bytes_left: BYTES_MAX,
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

/// Rules prevent the most mistakes. Repetition counts only up to a point, or cheap, frequent lessons would fill the page.
fn weight(source: Source<'_>, memory: &Memory) -> u32 {
    let by_kind = match memory.kind {
        _ if has(memory, "constraint") || has(memory, "requirement") => 6,
        Kind::Preference => 6,
        _ if has(memory, TRAP) => 3,
        Kind::Decision | Kind::Concept => 2,
        _ => u32::from(has(memory, "todo")),
    };
    // A note that replaces others has been needed before.
    let links = if memory.link_count > 0 {
        source.rows.links_from(memory.id, 4)
    } else {
        Vec::new()
    };
    let replaces = links.iter().any(|link| link.relationship.is_conflict());
    by_kind + 2 * memory.evidence_count.saturating_add(replaces.into()).min(4)
}

fn candidates(source: Source<'_>, request: &Request) -> impl Iterator<Item = Memory> {
    let listing = |kinds: &[Kind], tags: &[&str], limit: usize| {
        let mut group = request.clone();
        (group.items, group.limit, group.kinds) = (Items::Memories, limit, kinds.to_vec());
        group.tags = tags.iter().map(|tag| (*tag).to_owned()).collect();
        newest(source, &group)
    };
    let mut items: BTreeSet<Item> = GROUPS
        .iter()
        .flat_map(|(kinds, tags)| fair_part(source, listing(kinds, tags, FLOOD_FACTOR * GROUP_MAX), GROUP_MAX))
        .collect();
    // The index has no filter for explicit memories, which may be far older than the newest extracted ones.
    for kinds in [
        &[Kind::Concept, Kind::Preference][..],
        &[Kind::Decision],
        &[Kind::Fact, Kind::Note, Kind::Question],
    ] {
        let mut listed = listing(kinds, &[], 100 * GROUP_MAX);
        let index = source.index.read();
        listed.retain(|item| index.is_explicit(*item));
        drop(index);
        items.extend(fair_part(source, listed, GROUP_MAX));
    }
    items.into_iter().filter_map(move |item| match item {
        Item::Memory(id) => source
            .rows
            .memory(id)
            .filter(|memory| memory.state_at(request.now) == State::Current),
        Item::Turn(_) => None,
    })
}
