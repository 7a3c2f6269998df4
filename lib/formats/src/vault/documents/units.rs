//! A page as a row of units, and the sections that runs of them make. A unit is a sentence, a table's row or a line of code.
//!
//! A unit has two digests. The *short* one of format 8 is in its section's place, which every site reads. Units are compared by the *long*
//! one, which only a section's row has. [`Units::lengthen`] stands in for the long digests where a row lacks them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

use waggle_domain::base::statement::Fingerprint;
use waggle_domain::graph::section::{SectionLocation, digests, sentences};

use super::page::{Block, Page};
use crate::vault::body::one_line;
use crate::vault::document::{LABEL_BYTES_MAX, TEXT_BYTES_MAX};
use crate::vault::parts::cut;

const STARTS_BLOCK: u64 = 1;
const ENDS_BLOCK: u64 = 2;
/// Only these bits of a short digest depend on emphasis, punctuation and case, so an erased unit is known by the others.
const SPELLING: u64 = 0xffff;
/// A frame takes at most this much of a section's room, so that a wide table's parts still have rows.
const FRAME_BYTES_COUNTED: usize = TEXT_BYTES_MAX / 2;
/// A longer frame is not repeated.
const FRAME_BYTES_MAX: usize = 2 * TEXT_BYTES_MAX;

/// Nor is a longer name of a row or a speaker.
const LEAD_BYTES_MAX: usize = 200;

/// Two bits of a unit's digest say whether the unit starts or ends a block. This is the digest without them, which depends only on the
/// text.
pub const fn text_digest(digest: u128) -> u128 {
    digest & !((STARTS_BLOCK | ENDS_BLOCK) as u128)
}

/// The same for a short digest.
pub const fn short_text_digest(digest: u64) -> u64 {
    digest & !(STARTS_BLOCK | ENDS_BLOCK)
}

/// The part of a short digest that depends only on the words.
pub const fn short_words(digest: u64) -> u64 {
    digest & !SPELLING
}

/// A short digest, like the following. Prose is the same however it is wrapped and numbered.
pub fn digest_of_sentence(text: &str) -> u64 {
    let words = Vec::from_iter(sentences::without_marker(text).split_whitespace());
    digest_of_line(&words.join(" "))
}

pub fn digest_of_line(text: &str) -> u64 {
    let lower = text.to_lowercase();
    let mut words = Vec::from_iter(lower.split(|c: char| !c.is_alphanumeric()));
    words.retain(|word| !word.is_empty());
    if words.is_empty() {
        words.push(text);
    }
    let of_words = Fingerprint::of("words", &words.join(" ")).0 & !SPELLING;
    let of_spelling = Fingerprint::of("unit", text).0 & SPELLING;
    short_text_digest((of_words | of_spelling) & SectionLocation::UNIT_MASK)
}

/// The digests of the units that have the same words.
pub const fn spellings(digest: u128) -> RangeInclusive<u128> {
    (digest & !(u64::MAX as u128))..=(digest | u64::MAX as u128)
}

/// The digest of the innermost heading in a label.
pub fn heading_of(label: &str) -> u64 {
    let title = label.rsplit_once(" › ").map_or("", |(_, title)| title);
    Fingerprint::of("heading", title).0
}

pub struct Unit {
    pub part: usize,
    pub digest: u128,
    pub short: u64,
    block: usize,
    range: Range<usize>,
    /// The unit that starts its row, or its speaker's turn.
    opening: usize,
}

#[derive(Default)]
pub struct Units {
    pub all: Vec<Unit>,
    /// Of each part: its file and its headings, and the digest of the last.
    pub labels: Vec<String>,
    pub headings: Vec<u64>,
    blocks: Vec<Block>,
    /// The page is a transcript, in which each paragraph is a speaker's turn.
    has_speakers: bool,
    /// The units by [`short_words`].
    by_short: BTreeMap<u64, Vec<usize>>,
}

impl Units {
    pub fn of(page: &Page) -> Self {
        let mut units = Self {
            has_speakers: page.path.to_ascii_lowercase().ends_with(".vtt"),
            ..Self::default()
        };
        for (number, part) in page.parts.iter().enumerate() {
            let mut titles = vec![page.path.as_str(), page.title.as_str()];
            titles.extend(part.headings.iter().map(String::as_str));
            titles.retain(|title| !title.is_empty());
            titles.dedup();
            let first = units.all.len();
            let whole = one_line(&titles.join(" › "));
            let label = whole.split_at(whole.floor_char_boundary(LABEL_BYTES_MAX)).0.trim_end();
            // A heading that the label has no room for stays in the text. One with nothing below it is that text already.
            if let Some(last) = titles.last().filter(|_| whole.len() > LABEL_BYTES_MAX)
                && part.blocks.first().is_none_or(|block| block.text != last.trim())
            {
                units.add(number, Block::prose(last));
            }
            for block in &part.blocks {
                units.add(number, block.clone());
            }
            units.headings.push(heading_of(label));
            units.labels.push(label.to_owned());
            units.finish_part(first);
        }
        units
    }

    /// Gives the units from `first` on their long digests. A leading number is a list's marker only if another item continues it.
    fn finish_part(&mut self, first: usize) {
        let mut counts = BTreeMap::<u16, usize>::new();
        for number in (first..self.all.len()).filter_map(|unit| sentences::leading_number(self.text(unit))) {
            *counts.entry(number).or_default() += 1;
        }
        let is_in_list = |number: u16| {
            let around = counts.range(number.saturating_sub(1)..=number.saturating_add(1));
            around.map(|(_, count)| count).sum::<usize>() > 1
        };
        for number in first..self.all.len() {
            let text = self.text(number);
            let digest = match &self.blocks[self.all[number].block].frame {
                Some(frame) if !frame.before.starts_with('|') => digests::of_unit(text),
                None if sentences::leading_number(text).is_none_or(is_in_list) => {
                    digests::of_unit(&digests::without_markup(sentences::without_marker(text)))
                }
                _ => digests::of_unit(&digests::without_markup(text)),
            };
            let unit = &mut self.all[number];
            unit.digest = text_digest(digest) | u128::from(unit.short & (STARTS_BLOCK | ENDS_BLOCK));
            self.by_short.entry(short_words(unit.short)).or_default().push(number);
        }
    }

    /// Long digests that compare with this page's units as a place's short ones do.
    pub fn lengthen(&self, place: &SectionLocation) -> Vec<u128> {
        let mut all = Vec::new();
        let mut used = BTreeSet::new();
        let mut next: usize = 0;
        for short in place.units.iter().copied() {
            let differs = |unit: usize| short_text_digest(self.all[unit].short) != short_text_digest(short);
            // Sentences that differ only in a leading number have one short digest, so the order decides.
            let rank = |unit: &usize| {
                (
                    differs(*unit),
                    self.heading(*unit) != place.heading,
                    used.contains(unit),
                    unit.abs_diff(next),
                )
            };
            let alike = self.by_short.get(&short_words(short)).into_iter().flatten().copied();
            let Some(unit) = alike.min_by_key(rank) else {
                all.push(u128::from(short_words(short)) << 64 | u128::from(short));
                continue;
            };
            let own = self.all[unit].digest;
            all.push(match differs(unit) {
                true => spellings(own).start() | u128::from(short),
                false => text_digest(own) | u128::from(short & (STARTS_BLOCK | ENDS_BLOCK)),
            });
            used.insert(unit);
            next = unit + 1;
        }
        all
    }

    /// Whether the page has a unit with the text of a short digest.
    pub fn has_short(&self, digest: u64) -> bool {
        let mut alike = self.by_short.get(&short_words(digest)).into_iter().flatten();
        alike.any(|unit| short_text_digest(self.all[*unit].short) == short_text_digest(digest))
    }

    fn add(&mut self, part: usize, mut block: Block) {
        if let Some(frame) = &mut block.frame
            && frame.before.len() + frame.after.len() > FRAME_BYTES_MAX
        {
            let frame = std::mem::take(frame);
            block.text = [frame.before, block.text, frame.after].join("\n");
        }
        let first = self.all.len();
        let room = TEXT_BYTES_MAX - frame_bytes(&block);
        let wholes = match block.frame {
            Some(_) => line_ranges(&block.text),
            None => sentences::ranges(&block.text),
        };
        for whole in wholes {
            let opening = if block.frame.is_some() { self.all.len() } else { first };
            for range in pieces(&block.text, whole, room) {
                let text = block.text.get(range.clone()).unwrap_or_default();
                self.all.push(Unit {
                    part,
                    digest: 0,
                    short: match block.frame {
                        Some(_) => digest_of_line(text),
                        None => digest_of_sentence(text),
                    },
                    block: self.blocks.len(),
                    range,
                    opening,
                });
            }
        }
        if let Some(own) = self.all.get_mut(first..).filter(|own| !own.is_empty()) {
            own[0].short |= STARTS_BLOCK;
            own[own.len() - 1].short |= ENDS_BLOCK;
        }
        self.blocks.push(block);
    }

    pub fn text(&self, number: usize) -> &str {
        let unit = &self.all[number];
        self.blocks[unit.block].text.get(unit.range.clone()).unwrap_or_default()
    }

    /// The lines that a section with this unit has before its block.
    pub fn header(&self, number: usize) -> impl Iterator<Item = &str> {
        let frame = self.blocks[self.all[number].block].frame.iter();
        frame.flat_map(|frame| frame.before.lines())
    }

    pub fn label(&self, number: usize) -> &str {
        &self.labels[self.all[number].part]
    }

    pub fn heading(&self, number: usize) -> u64 {
        self.headings[self.all[number].part]
    }

    pub fn digests(&self, run: &[usize]) -> Vec<u128> {
        run.iter().map(|number| self.all[*number].digest).collect()
    }

    pub fn short_digests(&self, run: &[usize]) -> Vec<u64> {
        run.iter().map(|number| self.all[*number].short).collect()
    }

    /// A section's content. It starts with the label, so that equal words in two places stay two memories.
    pub fn content(&self, run: &[usize]) -> String {
        self.content_with_name(run, |_| false)
    }

    /// The same, and a section that continues a row or a speaker's turn starts with that name, if the unit that has it `is_stored`.
    pub fn content_with_name(&self, run: &[usize], is_stored: impl Fn(usize) -> bool) -> String {
        let Some(first) = run.first().copied() else {
            return "\n".to_owned();
        };
        let opening = Some(self.all[first].opening).filter(|opening| *opening != first);
        let name = opening.and_then(|opening| self.name_in(opening).filter(|_| is_stored(opening)));
        format!("{}\n{}", self.label(first), self.render(run, name))
    }

    /// It is a line or a sentence of its own. Joined to the next, it would keep an erasure from recognising that in the file.
    fn name_in(&self, opening: usize) -> Option<String> {
        let text = self.text(opening);
        let name = match &self.blocks[self.all[opening].block].frame {
            Some(frame) if frame.before.starts_with('|') => format!("{} | … |", text.split_once(" | ")?.0),
            None if self.has_speakers => format!("{}: …\n", text.split_once(": ")?.0),
            _ => return None,
        };
        (name.len() <= LEAD_BYTES_MAX).then_some(name)
    }

    fn render(&self, run: &[usize], mut name: Option<String>) -> String {
        let mut text = String::new();
        for own in run.chunk_by(|a, b| self.all[*a].block == self.all[*b].block) {
            let block = &self.blocks[self.all[own[0]].block];
            if !text.is_empty() {
                text.push_str(if block.is_attached { "\n" } else { "\n\n" });
            }
            let mut lines = Vec::new();
            lines.extend(block.frame.as_ref().map(|frame| frame.before.clone()));
            lines.extend(name.take());
            // A unit that is withheld leaves a gap.
            for stretch in own.chunk_by(|a, b| a + 1 == *b) {
                let range = self.all[stretch[0]].range.start..self.all[stretch[stretch.len() - 1]].range.end;
                lines.push(passed_cells(block, range.start) + block.text.get(range).unwrap_or_default());
            }
            lines.extend(block.frame.as_ref().map(|frame| frame.after.clone()));
            lines.retain(|line| !line.is_empty());
            text.push_str(&lines.join("\n"));
        }
        text
    }

    /// How many units from the start of a run fit into one section. At least one does.
    pub fn fitting(&self, run: &[usize]) -> usize {
        let mut bytes = 0;
        let mut last: Option<&Unit> = None;
        for (count, number) in run.iter().take(SectionLocation::UNITS_MAX).enumerate() {
            let unit = &self.all[*number];
            bytes += match last {
                Some(last) if last.block == unit.block => unit.range.end - last.range.end,
                Some(_) => "\n\n".len() + frame_bytes(&self.blocks[unit.block]) + unit.range.len(),
                None => frame_bytes(&self.blocks[unit.block]) + unit.range.len(),
            };
            if bytes > TEXT_BYTES_MAX {
                return count.max(1);
            }
            last = Some(unit);
        }
        run.len().min(SectionLocation::UNITS_MAX)
    }

    /// Divides the units under one heading into sections. A block that fits into one is not divided.
    pub fn pack<'r>(&self, mut run: &'r [usize]) -> Vec<&'r [usize]> {
        let mut sections = Vec::new();
        while !run.is_empty() {
            let (section, rest) = run.split_at(self.best_end(run));
            sections.push(section);
            run = rest;
        }
        sections
    }

    fn best_end(&self, run: &[usize]) -> usize {
        let fitting = self.fitting(run);
        let Some(next) = run.get(fitting).map(|number| &self.all[*number]) else {
            return fitting;
        };
        let is_of_next = |number: &&usize| self.all[**number].block == next.block;
        let start = fitting - run[..fitting].iter().rev().take_while(is_of_next).count();
        let length = run[start..]
            .iter()
            .take(SectionLocation::UNITS_MAX + 1)
            .take_while(is_of_next)
            .count();
        if start > 0 && (start == fitting || self.fitting(&run[start..]) >= length) {
            return start;
        }
        // A list is divided between its items.
        let starts_line = |end: &usize| {
            let unit = &self.all[run[*end]];
            let before = self.blocks[unit.block].text.get(..unit.range.start).unwrap_or_default();
            before.is_empty() || before.trim_end_matches(' ').ends_with('\n')
        };
        (fitting / 2 + 1..=fitting).rev().find(starts_line).unwrap_or(fitting)
    }
}

/// Empty cells that keep the rest of a divided row under its own columns.
fn passed_cells(block: &Block, start: usize) -> String {
    let Some(frame) = block.frame.as_ref().filter(|frame| frame.before.starts_with('|')) else {
        return String::new();
    };
    let before = block.text.get(..start).unwrap_or_default();
    let row = before.rsplit('\n').next().unwrap_or_default();
    let passed = row.matches('|').count() - row.matches("\\|").count();
    "| ".repeat(passed.min(frame.before.matches('|').count()))
}

fn frame_bytes(block: &Block) -> usize {
    let bytes = block
        .frame
        .as_ref()
        .map(|frame| frame.before.len() + frame.after.len() + "\n\n".len());
    bytes.unwrap_or(0).min(FRAME_BYTES_COUNTED)
}

/// The lines that are not blank, with their indentation.
fn line_ranges(text: &str) -> Vec<Range<usize>> {
    let mut all = Vec::new();
    let mut start = 0;
    for line in text.split_inclusive('\n') {
        if !line.trim().is_empty() {
            all.push(start..start + line.trim_end().len());
        }
        start += line.len();
    }
    all
}

/// The range itself if a section has room for it.
fn pieces(text: &str, whole: Range<usize>, room: usize) -> Vec<Range<usize>> {
    if whole.len() <= room {
        return vec![whole];
    }
    let mut all = Vec::new();
    let mut start = whole.start;
    for piece in cut(text.get(whole).unwrap_or_default(), room, &["\n", ", ", " "]) {
        start += text.get(start..).and_then(|rest| rest.find(piece)).unwrap_or(0);
        all.push(start..start + piece.len());
        start += piece.len();
    }
    all
}
