//! The example that opens the crate's documentation.

use super::shard::Shard;

#[test]
fn a_changed_file_revises_its_sections_and_keeps_an_edit() {
    let first = "# Holidays\nEverybody has 25 days.\n# Sick leave\nTell your manager before ten.\n# Sabbaticals\nOne lasts three months.\n";
    let second = "# Holidays\nEverybody has 28 days.\n# Sick leave\nTell your manager before ten.\n# Parking\nPark behind the kiln.\n\
                  # Bicycles\nThe shed is locked at six.\n";
    let mut shard = Shard::new("wiki");
    shard.import(&[("leave.md", first)]);
    let before = shard.current();
    shard.edit(&before[1], "Tell your manager before nine.");
    let commands = shard.count;

    let report = shard.import(&[("leave.md", second)]).remove(0);
    assert_eq!((report.updated, report.created, report.removed), (2, 1, 0));
    assert_eq!(shard.count, commands + 1);
    for (old, words) in before.iter().zip(["28 days", "before nine", "the kiln"]) {
        assert_eq!(shard.with(words).id, old.id);
    }
}
