//! What an import does where a file and a person have both changed a section, and which date a page has.

use waggle_documents::{NoticeKind, PageReport};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::Placement;
use waggle_domain::query::sections::Written;

use super::shard::{NOW, Shard};

const OLD: &str = "# Days\nWe have 25 days.\n# Pets\nDogs are welcome.\n";
const NEW: &str = "# Days\nWe have 28 days.\n# Pets\nDogs are welcome.\n";
const PETS: &str = "a.md › Pets\nDogs are welcome.";

fn notices(reports: &[PageReport]) -> Vec<NoticeKind> {
    reports[0].notices.iter().map(|notice| notice.kind).collect()
}

#[test]
fn a_source_that_changes_a_corrected_section_wins_and_says_so() {
    let corrections: [fn(&mut Shard); 4] = [
        |shard| shard.edit(&shard.with("25"), "We have 26 days."),
        |shard| shard.replace(&shard.with("25"), "We have 26 days."),
        |shard| shard.retire(&shard.with("25")),
        |shard| shard.delete(&shard.with("25")),
    ];
    for correct in corrections {
        let mut shard = Shard::new("wiki");
        shard.import(&[("a.md", OLD)]);
        correct(&mut shard);
        assert_eq!(notices(&shard.import(&[("a.md", NEW)])), [NoticeKind::CorrectionEnded]);
        assert_eq!(shard.texts(), ["a.md › Days\nWe have 28 days.", PETS]);
    }
}

#[test]
fn the_new_text_takes_over_the_pin_of_a_section_or_of_its_replacement() {
    for is_replaced in [false, true] {
        let mut shard = Shard::new("wiki");
        shard.import(&[("a.md", OLD)]);
        if is_replaced {
            shard.replace(&shard.with("25"), "We have 26 days.");
        }
        shard.pin(&shard.with("days"));
        shard.import(&[("a.md", NEW)]);
        assert_eq!(shard.with("28").attributes.placement(), Placement::Pinned);
        assert_eq!(shard.texts().len(), 2);
    }
}

#[test]
fn without_a_source_an_edit_stays_and_every_import_reports_the_conflict() {
    let mut shard = Shard::new("");
    shard.import(&[("a.md", OLD)]);
    shard.edit(&shard.with("25"), "We have 26 days.");
    for _ in 0..2 {
        assert_eq!(notices(&shard.import(&[("a.md", NEW)])), [NoticeKind::BothChanged]);
        assert_eq!(shard.texts(), ["We have 26 days.", PETS]);
    }
}

#[test]
fn without_a_source_a_deletion_outlasts_a_file_that_lacked_the_text_for_a_while() {
    let mut shard = Shard::new("");
    shard.import(&[("a.md", OLD)]);
    shard.delete(&shard.with("25"));
    for text in ["# Pets\nDogs are welcome.\n", OLD] {
        shard.import(&[("a.md", text)]);
        assert_eq!(shard.texts(), [PETS]);
    }
}

#[test]
fn a_source_takes_over_the_pages_of_its_folder_with_their_ids_and_corrections() {
    let mut shard = Shard::new("");
    shard.import(&[("a.md", OLD)]);
    shard.delete(&shard.with("25"));
    let pets = shard.with("Dogs");
    "wiki".clone_into(&mut shard.source.name);
    shard.import(&[("a.md", OLD)]);
    assert_eq!(shard.texts(), [PETS]);
    assert_eq!(shard.with("Dogs").id, pets.id);
    assert_eq!(shard.with("Dogs").attributes.source(), Some("wiki"));
}

#[test]
fn only_a_change_of_its_text_gives_a_page_the_date_of_a_later_commit() {
    let [first, second] = [-30, -20].map(|days| NOW.plus(days * Millis::DAY));
    let mut shard = Shard::new("wiki");
    for (text, committed_at, expected) in [
        (OLD, None, Written::Undated),
        (OLD, Some(first), Written::At(first)),
        (OLD, None, Written::At(first)),
        (OLD, Some(second), Written::At(first)),
        (NEW, Some(second), Written::At(second)),
    ] {
        shard.import_at(&[("a.md", text)], committed_at);
        for section in shard.current() {
            assert_eq!(shard.rows().written(&section), Some(expected), "{committed_at:?}");
        }
    }
}

#[test]
fn two_sites_derive_the_same_ids_from_one_folder() {
    let [ours, theirs] = ["here/wiki", "there/export"].map(|folder| {
        let mut shard = Shard::new("wiki");
        folder.clone_into(&mut shard.source.folder);
        shard.import(&[("a.md", OLD)]);
        Vec::from_iter(shard.current().into_iter().map(|memory| memory.id))
    });
    assert_eq!(ours, theirs);
}

#[test]
fn without_a_source_a_deletion_withholds_its_sentences_and_no_other_heading() {
    let mut shard = Shard::new("");
    shard.import(&[("a.md", OLD)]);
    shard.delete(&shard.with("25"));
    shard.import(&[("a.md", "# Bicycles\nUse the shed.\n# Pets\nDogs are welcome.\n")]);
    assert_eq!(shard.texts(), ["a.md › Bicycles\nUse the shed.", PETS]);
    shard.import(&[("a.md", "# Pets\nDogs are welcome. We have 25 days.\n")]);
    assert_eq!(shard.texts(), [PETS]);
}

#[test]
fn a_section_that_is_erased_in_the_trash_stays_out_of_an_older_export() {
    let mut shard = Shard::new("wiki");
    shard.import(&[("a.md", OLD)]);
    shard.import(&[("a.md", NEW)]);
    let days = shard.with("28");
    shard.import(&[("a.md", "# Pets\nDogs are welcome.\n")]);
    shard.erase(&days);
    shard.import(&[("a.md", NEW)]);
    assert_eq!(shard.texts(), [PETS]);
}

#[test]
fn redaction_sees_across_paragraphs_and_ends_no_correction() {
    let mut shard = Shard::new("wiki");
    shard.import(&[("a.md", OLD)]);
    shard.delete(&shard.with("25"));
    shard.masked = Some("25");
    shard.import(&[("a.md", OLD)]);
    assert_eq!(shard.texts(), [PETS]);
    shard.masked = Some("BEGIN\n\nsecret");
    shard.import(&[("b.txt", "The key:\n\nBEGIN\n\nsecret\n\nKeep it.")]);
    assert_eq!(shard.texts(), ["b.txt\nThe key:\n\n[masked]\n\nKeep it."]);
}

#[test]
fn an_erased_section_that_moves_stays_out_of_both_pages() {
    let code = "# Door\nIt is 4711. Ask Ana.\n";
    let mut shard = Shard::new("wiki");
    shard.import(&[("a.md", &format!("{code}# Pets\nDogs are welcome.\n"))]);
    shard.erase(&shard.with("4711"));
    for _ in 0..2 {
        shard.import(&[
            ("a.md", "# Door\nIt is 4711.\n# Pets\nDogs are welcome.\n"),
            ("b.md", code),
        ]);
        assert_eq!(shard.texts(), [PETS]);
    }
}

#[test]
fn a_correction_does_not_move_to_a_few_equal_words_under_another_heading() {
    let mut shard = Shard::new("wiki");
    shard.import(&[("a.md", "# Owner\nOpen.\n")]);
    shard.edit(&shard.with("Open"), "It is Ana.");
    shard.import(&[("a.md", "# Owner\nBen.\n"), ("b.md", "# Budget\nOpen.\n")]);
    assert_eq!(shard.texts(), ["a.md › Owner\nBen.", "b.md › Budget\nOpen."]);
}

#[test]
fn an_erased_section_stays_out_with_other_emphasis_punctuation_or_case() {
    for spelling in ["**25** days.", "25 Days!", "25, days"] {
        let mut shard = Shard::new("wiki");
        shard.import(&[("a.md", OLD)]);
        shard.erase(&shard.with("25"));
        let copy = format!("# Days\nWe have {spelling}");
        shard.import(&[("a.md", &OLD.replace("25 days.", spelling)), ("b.md", &copy)]);
        assert_eq!(shard.texts(), [PETS], "{spelling}");
    }
}

#[test]
fn the_unchanged_sentences_of_a_deleted_section_stay_out_until_a_release() {
    for source in ["wiki", ""] {
        let page = |day: &str| format!("# News\nDmitri is leaving. The stocktake is on {day}. Bring gloves.\n");
        let mut shard = Shard::new(source);
        shard.import(&[("a.md", &page("Friday"))]);
        shard.delete(&shard.with("Dmitri"));
        for day in ["Monday", "Monday", "Tuesday", "Friday", "Sunday"] {
            let report = shard.import(&[("a.md", &page(day))]).remove(0);
            let all = shard.texts().concat();
            assert!(
                report.held.is_none() && !all.contains("Dmitri") && !all.contains("gloves"),
                "{day}: {all}"
            );
            assert!(
                source.is_empty() || all.contains(day) == (day != "Friday"),
                "{day}: {all}"
            );
        }
        shard.release = waggle_documents::Release::Writer;
        let held = shard.import(&[("a.md", &page("Sunday"))]).remove(0).held.unwrap();
        assert!(held.is_released && held.text.contains("Dmitri"), "{held:?}");
        shard.release = waggle_documents::Release::Nobody;
        for day in ["Sunday", "Friday", "Monday"] {
            shard.import(&[("a.md", &page(day))]);
            let all = shard.texts().concat();
            assert!(
                ["Dmitri", day, "gloves"].iter().all(|words| all.contains(words)),
                "{day}: {all}"
            );
        }
    }
}

#[test]
fn a_deleted_section_that_has_changed_stays_out_of_its_renamed_page() {
    let page = |day: &str| {
        format!(
            "# Staff\nDmitri is leaving. He gets four months. Olga takes over. Stocktake is on {day}.\n# Cars\nPark behind.\n"
        )
    };
    let mut shard = Shard::new("wiki");
    shard.import(&[("a.md", &page("Friday"))]);
    shard.delete(&shard.with("Dmitri"));
    for path in ["a.md", "b.md", "b.md"] {
        shard.import(&[(path, &page("Monday"))]);
        let all = shard.texts().concat();
        assert!(!all.contains("Dmitri") && all.contains("Monday"), "{path}: {all}");
    }
}

#[test]
fn the_report_names_a_pin_that_ends_with_its_section() {
    let mut shard = Shard::new("wiki");
    let rest = "# Bicycles\nUse the shed.\n";
    shard.import(&[("a.md", &format!("{OLD}{rest}"))]);
    shard.delete(&shard.with("25"));
    shard.pin(&shard.with("Dogs"));
    let said = notices(&shard.import(&[("a.md", rest)]));
    assert_eq!(said, [NoticeKind::PinEnded]);
    assert_eq!(notices(&shard.import(&[("a.md", rest)])), []);
}
