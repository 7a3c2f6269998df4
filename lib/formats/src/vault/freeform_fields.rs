//! What a note without a `node_id` says about its memories beside their text: whether they are rules, their folders and their dates.

use std::collections::BTreeSet;

use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{Category, MemoryAttributes, Provenance, tags};
use waggle_domain::graph::memory::Memory;

use super::note::{Note, parse_time};
use super::parts::{RULES_FOR, is_rule_file};
use super::plan::StoreMemory;
use super::yaml::Yaml;

/// A note's first lines, in which it may state its date.
const DATED_LINES: usize = 12;

pub(super) fn has_rules(note: &Note) -> bool {
    is_rule_file(note.file_name()) || note.front.get(RULES_FOR).is_some()
}

/// Rules are the parts of a file of instructions, and the notes in which Claude Code keeps its user's corrections.
pub(super) fn attributes_of(note: &Note) -> MemoryAttributes {
    if note.is_document {
        return MemoryAttributes::default().of_document(super::document::original_path(&note.path));
    }
    let mut places = note.front.get("metadata").into_iter().chain([&note.front]);
    let is_correction =
        note.text("description").is_some() && places.any(|place| place.text_of("type") == Some("feedback"));
    if !has_rules(note) && !is_correction {
        return MemoryAttributes::default();
    }
    let folders = note.records(RULES_FOR).iter().filter_map(Yaml::text);
    folders.fold(imported_rule(), MemoryAttributes::in_folder)
}

/// False for a current rule that an earlier release imported as a plain note, or whose only file now names other folders.
pub(super) fn has_all(memory: &Memory, wanted: &MemoryAttributes, is_owned: bool) -> bool {
    let stored = &memory.attributes;
    let has_folders = !is_owned || stored.folders().collect::<BTreeSet<_>>() == wanted.folders().collect();
    !wanted.is(Category::Rule) || memory.valid_to.is_some() || (stored.is(Category::Rule) && has_folders)
}

/// The attributes of an imported rule with the folders that `memory` has. Any other note has none.
pub(super) fn in_folders_of(wanted: &MemoryAttributes, memory: &Memory) -> MemoryAttributes {
    if !wanted.is(Category::Rule) {
        return MemoryAttributes::default();
    }
    memory
        .attributes
        .folders()
        .fold(imported_rule(), MemoryAttributes::in_folder)
}

fn imported_rule() -> MemoryAttributes {
    MemoryAttributes::default()
        .with(Provenance::Imported)
        .in_category(Category::Rule)
}

/// The tags of a note are its author's.
pub(super) fn stored_tags(own: &[String], attributes: &MemoryAttributes) -> Vec<String> {
    let mut all: Vec<String> = own
        .iter()
        .map(|tag| tags::of_caller(tag))
        .chain(attributes.to_tags())
        .collect();
    all.sort();
    all
}

/// The first date in a name, as in `2024-03-06 minutes`, `standup_2024_03_06` or `20240306`.
fn date_in(name: &str) -> Option<Millis> {
    let numbers: Vec<&str> = name.split(|c: char| !c.is_ascii_digit()).collect();
    (0..numbers.len()).find_map(|at| {
        let digits = match numbers.get(at..)? {
            [year, month, day, ..] if [year.len(), month.len(), day.len()] == [4, 2, 2] => {
                [*year, *month, *day].concat()
            }
            [whole, ..] if whole.len() == 8 => (*whole).to_owned(),
            _ => return None,
        };
        let (year, rest) = digits.split_at(4);
        let (month, day) = rest.split_at(2);
        // An identifier of eight digits seldom starts like a recent year.
        parse_time(&format!("{year}-{month}-{day}")).filter(|_| year >= "1990")
    })
}

/// The date of a decision record's `Date:` line, or of the file's name.
pub(super) fn written_date(note: &Note) -> Option<Millis> {
    let mut lines = note
        .body
        .content
        .as_deref()
        .unwrap_or_default()
        .lines()
        .take(DATED_LINES);
    let in_text = lines.find_map(|line| {
        let (name, date) = line.split_once(':')?;
        parse_time(date.trim_matches(['*', '_', ' ']))
            .filter(|_| name.trim_matches(['*', '_', '-', ' ']).eq_ignore_ascii_case("date"))
    });
    in_text.or_else(|| date_in(note.file_name()))
}

/// Takes the start from the front matter or from [`written_date`], and the end from `expires`.
pub(super) fn add_own_dates(note: &Note, store: &mut StoreMemory, now: Millis) {
    let in_front = |keys: &[&'static str]| keys.iter().find_map(|key| parse_time(note.text(key)?));
    let start = in_front(&["date", "created", "created_at"]).or_else(|| written_date(note));
    store.valid_from = store
        .valid_from
        .or(start.filter(|start| *start < store.valid_to.unwrap_or(now).min(now)));
    if let Some(end) = in_front(&["expires", "expires_at"]).filter(|_| store.valid_to.is_none()) {
        store.valid_from = store.valid_from.or((end <= now).then(|| end.plus(-1)));
        store.valid_to = Some(end).filter(|end| Some(*end) > store.valid_from);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_gives_a_date_in_the_usual_spellings() {
        for name in ["2024-03-06", "standup_2024_03_06", "v2 20240306 review", "7-2024.03.06"] {
            assert_eq!(date_in(name), parse_time("2024-03-06"), "{name}");
        }
        for name in [
            "0001-use-kafka",
            "2024-13-45",
            "ticket 10230415",
            "2024-03",
            "120240306",
        ] {
            assert_eq!(date_in(name), None, "{name}");
        }
    }
}
