//! What an import holds in a tenant that was filled from an export, which has only tombstones of the removed sections.

use waggle_documents::Release;

use super::shard::Shard;

const LUNCH: (&str, &str) = ("m.md", "# Lunch\nIt is at noon.\n");
const NIGHT: &str = "# Night\nCall Volkov in room 1.\n";
const DAY: &str = "# Day\nAsk the desk.\n";

fn has(shard: &Shard, words: &str) -> bool {
    shard.texts().iter().any(|text| text.contains(words))
}

/// The paths of the pages that have held text.
fn import<'a>(shard: &mut Shard, files: &[(&'a str, &str)]) -> Vec<&'a str> {
    let mut held = Vec::new();
    for ((path, _), report) in files.iter().zip(shard.import(files)) {
        held.extend(report.held.map(|_| *path));
    }
    held
}

#[test]
fn erased_text_stays_out_whatever_the_folder_has_made_of_it() {
    let changed = NIGHT.replace('1', "2");
    let beside_lunch = format!("{}{changed}", LUNCH.1);
    let with_day = format!("{NIGHT}{DAY}");
    let folders = [
        vec![("a.md", NIGHT), LUNCH],
        vec![LUNCH, ("z.md", NIGHT)],
        vec![("b.md", changed.as_str()), LUNCH],
        vec![(LUNCH.0, beside_lunch.as_str())],
        vec![("a.md", NIGHT), ("b.md", with_day.as_str()), LUNCH],
        vec![("b.md", with_day.as_str()), ("a.md", NIGHT), LUNCH],
    ];
    for source in ["wiki", ""] {
        for folder in &folders {
            for is_changed_first in [true, false] {
                let mut old = Shard::new(source);
                old.import(&[("a.md", NIGHT), LUNCH]);
                old.erase_text("Volkov");
                if is_changed_first {
                    old.import(folder);
                }
                // Without a source's name, a changed sentence in another page is new text.
                if has(&old, "Volkov") {
                    continue;
                }
                let mut new = old.exported();
                for _ in 0..2 {
                    assert!(!import(&mut new, folder).is_empty(), "{source} {folder:?}");
                    assert!(!has(&new, "Volkov") && has(&new, "noon"), "{source} {folder:?}");
                }
            }
        }
    }
}

#[test]
fn a_source_that_lost_all_its_sections_or_has_another_name_is_held_too() {
    for (old_name, new_name) in [("contacts", "contacts"), ("", "contacts"), ("contacts", "")] {
        let mut old = Shard::new("wiki");
        old.import(&[LUNCH]);
        old.source.name = old_name.to_owned();
        old.import(&[("a.md", NIGHT)]);
        old.erase_text("Volkov");
        let mut new = old.exported();
        new.source.name = "wiki".to_owned();
        assert!(import(&mut new, &[LUNCH]).is_empty());
        new.source.name = new_name.to_owned();
        assert_eq!(import(&mut new, &[("b.md", &NIGHT.replace('1', "2"))]), ["b.md"]);
        assert!(!has(&new, "Volkov"));
    }
}

#[test]
fn a_section_with_a_later_id_is_held_too() {
    let mut old = Shard::new("wiki");
    old.import(&[("a.md", NIGHT)]);
    old.prune(false);
    old.import(&[("a.md", NIGHT), LUNCH]);
    old.erase_text("Volkov");
    let mut new = old.exported();
    assert_eq!(import(&mut new, &[("b.md", &NIGHT.replace('1', "2")), LUNCH]), ["b.md"]);
}

#[test]
fn only_the_pages_with_text_that_the_export_lacked_wait() {
    let mut old = Shard::new("wiki");
    old.import(&[LUNCH, ("d.md", DAY), ("z.md", NIGHT)]);
    old.erase_text("Volkov");
    let mut new = old.exported();
    let folder = [("d.md", DAY), (LUNCH.0, "# Lunch\nIt is at one.\n"), ("z.md", NIGHT)];
    assert_eq!(import(&mut new, &folder), ["m.md", "z.md"]);
    assert!(has(&new, "desk") && has(&new, "noon") && !has(&new, "Volkov"));
}

#[test]
fn only_the_first_import_holds_new_pages() {
    let mut old = Shard::new("wiki");
    old.import(&[("a.md", NIGHT), LUNCH]);
    old.import(&[LUNCH]);

    let mut new = old.exported();
    assert!(import(&mut new, &[LUNCH]).is_empty());
    assert!(import(&mut new, &[("b.md", DAY), LUNCH]).is_empty());

    let mut new = old.exported();
    for _ in 0..2 {
        assert_eq!(import(&mut new, &[("b.md", DAY), LUNCH]), ["b.md"]);
    }
    new.release = Release::Administrator;
    new.import(&[("b.md", DAY), LUNCH]);
    assert!(has(&new, "desk"));
}

#[test]
fn a_later_export_with_another_tombstone_starts_another_first_import() {
    let mut old = Shard::new("wiki");
    old.import(&[LUNCH]);
    let mut new = old.exported();
    new.import(&[LUNCH]);
    old.import(&[("a.md", NIGHT), LUNCH]);
    old.erase_text("Volkov");
    new.import_export_of(&old);
    assert_eq!(import(&mut new, &[("b.md", NIGHT), LUNCH]), ["b.md"]);
    assert!(import(&mut new, &[LUNCH]).is_empty());
    new.import_export_of(&old);
    assert!(import(&mut new, &[("c.md", DAY), LUNCH]).is_empty());
}

#[test]
fn a_deleted_note_holds_no_page() {
    let mut old = Shard::new("wiki");
    old.import(&[LUNCH]);
    old.replace(&old.with("noon"), "Lunch is at one.");
    old.delete(&old.with("at one"));
    let mut new = old.exported();
    assert!(import(&mut new, &[("b.md", DAY), LUNCH]).is_empty());
}
