//! Pages that wait because their new text may have been erased, and what keeps a correction through other digests and retention.

use waggle_documents::{HoldReason, Release};

use super::shard::Shard;

const PETS: &str = "# Pets\nDogs are welcome.\n";

/// Imports one page twice, and returns what is held. The second import must write nothing.
fn import(shard: &mut Shard, path: &str, page: &str) -> String {
    let files = [(path, page), ("z.md", "Lunch is at noon.")];
    let held = shard.import(&files).remove(0).held;
    let commands = shard.count;
    let again = shard.import(&files).remove(0).held;
    assert_eq!(shard.count, commands, "{page}");
    assert_eq!(again, held.clone().filter(|held| !held.is_released), "{page}");
    held.map(|held| held.text).unwrap_or_default()
}

fn has(shard: &Shard, words: &str) -> bool {
    shard.texts().iter().any(|text| text.contains(words))
}

fn table(rows: &[&str]) -> String {
    let rows = Vec::from_iter(rows.iter().map(|row| format!("| {row} |\n"))).concat();
    format!("# Contacts\n| Lead | Phone |\n|---|---|\n{rows}\n{PETS}")
}

#[test]
fn text_in_the_place_of_an_erased_row_is_held_until_it_is_released() {
    for source in ["wiki", ""] {
        let mut shard = Shard::new(source);
        import(&mut shard, "a.md", &table(&["Volkov | 111", "Rao | 222", "Berg | 333"]));
        shard.erase_text("Volkov");
        assert_eq!(
            import(&mut shard, "a.md", &table(&["Volkov | 111", "Rao | 555", "Berg | 333"])),
            ""
        );
        for rows in [
            ["Rao | 555", "Berg | 333", "Volkov | 444"],
            ["Rao | 555", "Berg | 333", "Volkov (lead) | 777"],
        ] {
            let held = import(&mut shard, "a.md", &table(&rows));
            assert!(held.contains(rows[2]), "{held}");
            assert!(!has(&shard, "Volkov") && has(&shard, "555") && has(&shard, "Berg"));
        }
        let page = table(&["Rao | 555", "Berg | 333", "Lund | 777"]);
        assert!(import(&mut shard, "a.md", &page).contains("Lund"));
        shard.release = Release::Administrator;
        import(&mut shard, "a.md", &page);
        shard.release = Release::Nobody;
        assert_eq!(import(&mut shard, "a.md", &page.replace("777", "888")), "");
        assert!(has(&shard, "Lund | 888"));
    }
}

#[test]
fn a_plain_removal_holds_nothing_then_or_later() {
    for (first, second) in [
        (
            "# Night\nStay calm. Call Volkov. Then wait.\n",
            "# Night\nStay calm. Then wait.\n",
        ),
        ("# Night\nCall Volkov.\n", ""),
    ] {
        let mut shard = Shard::new("wiki");
        import(&mut shard, "a.md", &format!("{first}{PETS}"));
        shard.erase_text("Volkov");
        assert_eq!(import(&mut shard, "a.md", &format!("{second}{PETS}")), "");
        assert_eq!(
            import(
                &mut shard,
                "a.md",
                &format!("# Night\nStay calm. Call the desk. Then wait.\n{PETS}")
            ),
            ""
        );
        assert!(has(&shard, "Call the desk."));
    }
}

#[test]
fn a_reworded_section_is_held_under_any_heading_and_in_a_renamed_page() {
    for (path, section) in [
        ("a.md", "# Night\nPhone Volkov at home.\n"),
        ("a.md", "# Late\nPhone Volkov at home.\n"),
        ("b.md", "# Night\nPhone Volkov at home.\n"),
    ] {
        let mut shard = Shard::new("wiki");
        let rest = format!("{PETS}# Days\nWe have 25 days.\n");
        import(&mut shard, "a.md", &format!("# Night\nCall Volkov.\n{rest}"));
        shard.erase_text("Volkov");
        assert!(import(&mut shard, path, &format!("{section}{rest}")).contains("Phone Volkov"));
        assert!(!has(&shard, "Volkov"));
    }
}

#[test]
fn new_text_under_a_reworded_erased_heading_waits_once() {
    let mut shard = Shard::new("wiki");
    import(&mut shard, "a.md", &format!("# Volkov's number\nIt is 111.\n{PETS}"));
    shard.erase_text("Volkov");
    let page = |heading: &str| format!("# {heading}\nIt is 111.\n\nRing twice.\n{PETS}");
    assert!(import(&mut shard, "a.md", &page("Night number of Volkov")).contains("Ring twice."));
    assert!(!has(&shard, "Volkov"));

    shard.release = Release::Administrator;
    import(&mut shard, "a.md", &page("Night number"));
    shard.release = Release::Nobody;
    assert_eq!(
        import(&mut shard, "a.md", &page("Night number").replace("Dogs", "Cats")),
        ""
    );
    assert!(has(&shard, "Ring twice.") && has(&shard, "Cats"));
}

#[test]
fn a_reworded_erased_heading_does_not_return_with_its_old_text_or_a_later_one() {
    let mut shard = Shard::new("wiki");
    import(&mut shard, "a.md", &format!("# Volkov's number\nIt is 111.\n{PETS}"));
    shard.erase_text("Volkov");
    for body in ["It is 111.", "It is 111.\n\nRing twice."] {
        import(&mut shard, "a.md", &format!("# Night number of Volkov\n{body}\n{PETS}"));
        assert!(!has(&shard, "Volkov"), "{body}");
    }
}

#[test]
fn a_deletion_follows_its_section_into_a_page_that_waits() {
    let parking = "# Parking\nVisitors park behind the old brewery, and leave their keys at the reception desk.\n";
    let days = "# Days\nWe have 25 days.\n";
    let mut shard = Shard::new("wiki");
    shard.import(&[
        ("a.md", &format!("{parking}{days}")),
        ("b.md", &format!("# Night\nCall Volkov.\n{PETS}")),
    ]);
    shard.delete(&shard.with("brewery"));
    shard.erase_text("Volkov");
    let moved = format!("# Night\nCall the desk.\n{PETS}{parking}");
    for release in [Release::Nobody, Release::Nobody, Release::Administrator] {
        shard.release = release;
        assert!(shard.import(&[("a.md", days), ("b.md", &moved)])[1].held.is_some());
    }
    assert!(has(&shard, "Call the desk.") && !has(&shard, "brewery"));
}

#[test]
fn another_reader_replaces_a_page_only_if_it_finds_the_corrections() {
    let page = |fee: &str| format!("# Fees\n{fee}\n{PETS}");
    let mut shard = Shard::new("wiki");
    shard.reader = "old";
    import(&mut shard, "a.docx", &page("A ticket costs $150."));
    shard.edit(&shard.with("150"), "A ticket costs $250.");

    shard.reader = "newer";
    assert_eq!(
        import(
            &mut shard,
            "a.docx",
            &page(r"A <span class='mark'>ticket</span> costs \$150.")
        ),
        ""
    );
    shard.reader = "newest";
    let changed = page("A ticket costs **$150**.").replace("Dogs", "Cats");
    let held = shard
        .import(&[("a.docx", &changed), ("z.md", "Lunch is at noon.")])
        .remove(0)
        .held
        .unwrap();
    assert_eq!(
        (held.reason, held.needs_administrator),
        (HoldReason::OtherReader, false)
    );
    assert!(has(&shard, "250") && has(&shard, "Dogs"));

    shard.release = Release::Writer;
    import(&mut shard, "a.docx", &changed);
    assert!(!has(&shard, "250") && has(&shard, "Cats"));
}

#[test]
fn a_number_or_a_sign_ends_a_correction_and_a_lists_marker_does_not() {
    for (old, new, ends) in [
        ("14. März ist die Frist.", "28. März ist die Frist.", true),
        (
            "Keep batch 13710 at -20 degrees.",
            "Keep batch 13710 at +20 degrees.",
            true,
        ),
        ("1. Stop it.\n2. Start it.", "2. Stop it.\n3. Start it.", false),
    ] {
        let mut shard = Shard::new("wiki");
        // A server has a redaction rule by default, which matches none of this.
        shard.masked = Some("ghp_");
        import(&mut shard, "a.md", old);
        shard.edit(&shard.with("a.md"), "Ask the office.");
        import(&mut shard, "a.md", new);
        assert_eq!(has(&shard, "Ask the office."), !ends, "{new}");
    }
}

#[test]
fn retention_spares_an_imported_folder_and_otherwise_revives_no_corrected_section() {
    let page = format!("# Days\nWe have 25 days.\n# Hours\nWe start at nine.\n{PETS}");
    let mut shard = Shard::new("wiki");
    import(&mut shard, "a.md", &page);
    shard.replace(&shard.with("25"), "We have 28 days.");
    shard.retire(&shard.with("nine"));
    let before = shard.texts();
    shard.prune(true);
    assert_eq!(shard.texts(), before);

    shard.prune(false);
    assert!(shard.texts().is_empty());
    assert_eq!(import(&mut shard, "a.md", &page), "");
    assert!(has(&shard, "Dogs") && !has(&shard, "25 days") && !has(&shard, "nine"));
}

#[test]
fn twin_pages_both_wait_until_the_row_is_removed() {
    let mut shard = Shard::new("wiki");
    let mut both = |rows: &[&str], erases: bool| {
        let page = table(rows);
        shard.import(&[("a.md", &page), ("b.md", &page)]);
        if erases {
            shard.erase_text("Volkov");
        }
        assert!(!has(&shard, "Volkov"), "{rows:?}");
    };
    both(&["Volkov | 111", "Rao | 222"], true);
    both(&["Volkov | 444", "Rao | 222"], false);
    both(&["Volkov | 777", "Rao | 222"], false);
    both(&["Rao | 222"], false);
    both(&["Volkov | 111", "Rao | 222"], false);
}

#[test]
fn a_replacement_is_held_under_a_new_or_renamed_heading() {
    let histories: [&[&str]; 2] = [
        &["# Night\nStay calm.\n## Contact\nCall Volkov on 222.\n"],
        &[
            "# Late\nKeep quiet. Call Volkov on 111.\n",
            "# Late\nKeep quiet. Call Volkov on 222.\n",
        ],
    ];
    for versions in histories {
        let mut shard = Shard::new("wiki");
        import(
            &mut shard,
            "a.md",
            &format!("# Night\nStay calm. Call Volkov on 111.\n{PETS}"),
        );
        shard.erase_text("Volkov");
        let mut held = String::new();
        for version in versions {
            held = import(&mut shard, "a.md", &format!("{version}{PETS}"));
        }
        assert!(held.contains("222") && !has(&shard, "Volkov"), "{versions:?}: {held}");
    }
}

#[test]
fn an_erasure_inside_a_tag_marks_no_words_around_it() {
    let mut shard = Shard::new("wiki");
    let page = "# Help\nWrite to us.\n\n<a href=\"mailto:volkov@shop.example\">Contact</a>\n\n# Contact\nThe desk opens at nine.\n";
    import(&mut shard, "a.md", page);
    shard.erase_text("volkov");
    import(&mut shard, "a.md", &page.replace("Write to us", "Ask us"));
    assert!(
        has(&shard, "opens at nine") && !has(&shard, "volkov"),
        "{:?}",
        shard.texts()
    );
}

#[test]
fn a_page_waits_for_a_sentence_of_a_section_that_was_erased_without_marks() {
    const SENTENCE: &str = "At night, call Volkov on his private number.";
    let page = format!("# Night\nStay calm. {SENTENCE}\n{PETS}");
    for is_at_peer in [true, false] {
        let mut shard = Shard::new("wiki");
        shard.import(&[("a.md", &page)]);
        let section = shard.with("Volkov");
        if is_at_peer {
            shard.erase_at_peer(&section);
        } else {
            shard.erase(&section);
        }
        let other = format!("# Duty\nThe rota is weekly. {SENTENCE}\n");
        let reports = shard.import(&[("a.md", &page), ("b.md", &other)]);
        assert!(reports[0].held.is_none() && !has(&shard, "Stay calm"));
        assert_eq!(reports[1].held.is_some(), is_at_peer);
        assert_eq!(has(&shard, "rota is weekly"), !is_at_peer);
    }
}

/// Imports two pages twice, in both orders, and returns what is held. The second import must write nothing.
fn import_both(shard: &mut Shard, is_reversed: bool, a: &str, b: &str) -> String {
    let mut files = Vec::from_iter(
        [("a.md", a), ("b.md", b)]
            .into_iter()
            .filter(|(_, text)| !text.is_empty()),
    );
    if is_reversed {
        files.reverse();
    }
    let reports = shard.import(&files);
    let commands = shard.count;
    shard.import(&files);
    assert_eq!(shard.count, commands, "{files:?}");
    let held = reports.into_iter().filter_map(|report| report.held);
    held.map(|held| held.text).collect()
}

#[test]
fn a_heading_that_was_plainly_removed_holds_nothing_in_a_later_page() {
    let days = "# Days\nWe have 25 days.\n";
    for left in [PETS, ""] {
        let mut shard = Shard::new("wiki");
        import_both(&mut shard, false, &format!("# Notes\nCall Volkov.\n{PETS}"), days);
        shard.erase_text("Volkov");
        assert_eq!(import_both(&mut shard, false, left, days), "");
        let later = format!("{days}# Notes\nBring a coat.\n");
        assert_eq!(import_both(&mut shard, false, left, &later), "");
        assert!(has(&shard, "Bring a coat"));
    }
}

#[test]
fn a_waiting_page_stays_whole_while_other_pages_go_on() {
    let days = "# Days\nWe have 25 days.\n";
    let page = format!("# Night\nStay calm. Call Volkov on 111.\n{PETS}# Keys\nThe keys are at the desk.\n");
    // The erased sentence changes or goes, another section changes, and a third goes.
    for sentence in ["Call Volkov on 444.", ""] {
        for is_reversed in [false, true] {
            let mut shard = Shard::new("wiki");
            import_both(&mut shard, is_reversed, &page, days);
            shard.erase_text("Volkov");
            let changed = format!("# Night\nStay calm. {sentence}\n{}", PETS.replace("Dogs", "Cats"));
            let longer = days.replace("25", "28");
            assert!(import_both(&mut shard, is_reversed, &changed, &longer).contains("Cats"));
            assert!(has(&shard, "Dogs") && has(&shard, "keys are") && has(&shard, "28 days"));
            assert!(!has(&shard, "Volkov") && !has(&shard, "Cats"));

            shard.release = Release::Administrator;
            shard.import(&[("a.md", &changed), ("b.md", &longer)]);
            shard.release = Release::Nobody;
            assert!(has(&shard, "Cats") && !has(&shard, "keys are"));
            assert_eq!(import_both(&mut shard, is_reversed, &changed, &longer), "");
        }
    }
}

#[test]
fn an_erased_sentence_stays_out_of_another_page_word_for_word() {
    let days = "# Days\nWe have 25 days.\n";
    let night = "# Night\nAt night, call Volkov on his private number.\n";
    for left in [PETS, ""] {
        let mut shard = Shard::new("wiki");
        import_both(&mut shard, false, &format!("{night}{PETS}"), days);
        shard.erase_text("Volkov");
        assert_eq!(import_both(&mut shard, false, left, &format!("{days}{night}")), "");
        assert!(!has(&shard, "Volkov") && has(&shard, "25 days"));
    }
}

#[test]
fn a_deleted_section_stays_out_when_it_leaves_a_waiting_page() {
    let days = "# Days\nWe have 25 days.\n";
    let keys = "# Keys\nThe spare key is in the grey box behind the gate.\n";
    let mut shard = Shard::new("wiki");
    import_both(
        &mut shard,
        false,
        &format!("# Night\nCall Volkov on 111.\n{keys}{PETS}"),
        days,
    );
    shard.erase_text("Volkov");
    shard.delete(&shard.with("grey box"));
    let changed = format!("# Night\nCall Volkov on 444.\n{PETS}");
    assert!(import_both(&mut shard, false, &changed, &format!("{days}{keys}")).contains("444"));
    assert!(!has(&shard, "grey box") && !has(&shard, "Volkov"));
}
