//! A source takes over what format 7 imported, although the files have changed since.

use super::shard::Shard;

const PAGE: &str = "# Leave\n## Days\nWe have 25 days.\n## Illness\nCall before ten.\n## Sabbaticals\nThey last three months.\n\
                    ## Contact\nThe number is 4711.\n";

fn corrected() -> Shard {
    let mut shard = Shard::of_format_7("wiki", &[("leave.md", PAGE)]);
    shard.edit(&shard.with("before ten"), "Call before nine.");
    shard.delete(&shard.with("three months"));
    shard.erase(&shard.with("4711"));
    shard.upgrade();
    shard
}

#[test]
fn an_edit_a_deletion_and_an_erasure_outlast_new_paths_and_headings() {
    for path in ["leave.md", "hr/time-off.md"] {
        for (heading, renamed) in [
            ("Leave", "Leave"),
            ("Leave", "Time off"),
            ("Sabbaticals", "Long breaks"),
        ] {
            let mut shard = corrected();
            let days = shard.with("25").id;
            for _ in 0..2 {
                shard.import(&[(path, &PAGE.replace(heading, renamed))]);
                assert_eq!(shard.texts()[1..], ["Call before nine."], "{path} {renamed}");
                assert_eq!(shard.with("25").id, days);
            }
        }
    }
}

#[test]
fn a_renamed_page_from_another_folder_brings_nothing_back() {
    let mut shard = corrected();
    "runner/checkout".clone_into(&mut shard.source.folder);
    shard.import(&[("hr/time-off.md", PAGE)]);
    let all = shard.texts().concat();
    assert!(
        all.contains("time-off") && !all.contains("three months") && !all.contains("4711"),
        "{all}"
    );
}

#[test]
fn a_page_that_was_split_brings_nothing_back() {
    let mut shard = corrected();
    let (first, second) = PAGE.split_at(PAGE.find("## Illness").unwrap());
    shard.import(&[("a.md", first), ("b.md", second)]);
    let all = shard.texts().concat();
    assert!(
        all.contains("25 days") && !all.contains("three months") && !all.contains("4711"),
        "{all}"
    );
}

#[test]
fn a_section_that_was_edited_and_then_erased_stays_out_of_a_renamed_page() {
    let mut shard = Shard::of_format_7("wiki", &[("leave.md", PAGE)]);
    shard.edit(&shard.with("4711"), "Ask the desk.");
    shard.erase(&shard.with("desk"));
    shard.upgrade();
    shard.import(&[("time-off.md", PAGE)]);
    assert_eq!(shard.texts().len(), 3, "{:?}", shard.texts());
}
