//! A vault import stores or reports all the text of a note.

use std::collections::BTreeMap;

use waggle_domain::base::kind::Kind;
use waggle_formats::graph::Graph;
use waggle_formats::vault::{Change, MemoryRef, Plan, StoreMemory};

use crate::pages_support::memory_id;
use crate::pages_support::vault::{edited, export, import, only_conflict, only_update, three};

fn plan_of(text: &str) -> Plan {
    import(
        &BTreeMap::from([("note.md".to_owned(), text.to_owned())]),
        &Graph::default(),
    )
}

fn stored(text: &str) -> StoreMemory {
    match plan_of(text).changes.as_slice() {
        [Change::StoreMemory(store)] => (**store).clone(),
        other => panic!("{other:#?}"),
    }
}

fn appended(number: u16, text: &str) -> Plan {
    let (_, graph) = three();
    let id = memory_id(number).to_string();
    let mut files = export(&graph).files;
    let (_, note) = files.iter_mut().find(|(path, _)| path.contains(&id)).expect("the note");
    note.push_str(text);
    import(&files, &graph)
}

#[test]
fn a_freeform_note_keeps_its_whole_text() {
    for text in [
        "Intro.\n\n## Evidence\n\nThe heap grew.\n- A graph\n\n## Actions\n\nRestart.",
        "Intro.\n\n## Content\n\nThree articles.",
        "## evidence\n\nOne.\n\n## Evidence\n\nTwo.",
        "Intro.\n\n## Relations\n\nThey are good.\n\n## Next\n\n- [[Call]]",
        "```\n## Relations\n- [[Example]]\n```",
        "<!-- a --> visible <!-- b -->",
    ] {
        let note = format!("# Title\n\n{text}\n");
        assert_eq!(stored(&note).content, text);
        assert_eq!(stored(&note.replace('\n', "\r\n")).content, text);
    }
}

#[test]
fn front_matter_delimiters_may_have_trailing_whitespace() {
    for blank in [" ", "\t", " \r"] {
        let store = stored(&format!(
            "---{blank}\nnode_type: decision\n---{blank}\n\n# Rule\n\n## Content\n\nText.\n"
        ));
        assert_eq!(
            (store.kind, store.label.as_str(), store.content.as_str()),
            (Kind::Decision, "Rule", "Text.")
        );
    }
}

#[test]
fn unknown_properties_are_stored_or_reported() {
    let store = stored("---\nowner: Platform\naliases: [a, b]\nempty:\n---\nText.\n");
    assert_eq!(store.content, "Text.\n\naliases: a, b\nowner: Platform");
    let (_, graph) = three();
    let files = edited(&export(&graph), 1, "version: 1", "version: 1\nowner: Platform");
    assert_eq!(only_conflict(&import(&files, &graph)).field, "front_matter");
}

#[test]
fn text_appended_to_an_exported_note_is_stored_or_reported() {
    // The first note ends with relations, the second with evidence.
    for (number, content) in [(1, "The ledger uses Postgres 16."), (2, "The audit needs SQL reports.")] {
        for text in ["Added.", "\nAdded.\n\nTwice.\n", "\n## Notes\n\n- Added\n"] {
            let expected = format!("{content}\n\n{}", text.trim());
            assert_eq!(only_update(&appended(number, text)).content, Some(expected));
        }
    }
    assert_eq!(
        only_conflict(&appended(2, "- one\n- two\n")).vault.as_deref(),
        Some("one\ntwo")
    );
}

#[test]
fn text_above_the_content_of_an_exported_note_is_stored() {
    let (_, graph) = three();
    let plan = import(
        &edited(&export(&graph), 3, "## Content", "Intro.\n\n## Content"),
        &graph,
    );
    assert_eq!(
        only_update(&plan).content.as_deref(),
        Some("Intro.\n\nThe cache is Redis.")
    );
}

#[test]
fn a_legacy_note_keeps_multiline_evidence_and_reports_unusable_metadata() {
    let body = "## Content\nText.\n\n## Evidence\n- [user turn 1] a\nb\n\n## Relations\n- No relations recorded.\n";
    let id = memory_id(9);
    let store = stored(&format!("---\nnode_id: {id}\n---\n{body}"));
    assert_eq!(
        (store.content.as_str(), store.evidence[0].text.as_str()),
        ("Text.", "a\nb")
    );
    let plan = plan_of(&format!("---\nnode_id: {id}\nmetadata: plain\n---\n{body}"));
    assert!(plan.conflicts().any(|conflict| conflict.field == "metadata"));
}

#[test]
fn edits_that_cannot_be_stored_are_reported() {
    let (_, graph) = three();
    for (field, from, to) in [
        ("metadata", "metadata: {}", "metadata: {owner: ops}"),
        ("confidence", "confidence: \"inferred\"", "confidence: weak"),
        ("comment", "## Content", "<!-- Ask ops. -->\n## Content"),
    ] {
        let plan = import(&edited(&export(&graph), 3, from, to), &graph);
        assert_eq!(only_conflict(&plan).field, field);
    }
}

#[test]
fn carriage_returns_alone_end_lines() {
    let store = stored("---\rnode_type: decision\r---\r# Rule\r\rText.\r");
    assert_eq!((store.kind, store.content.as_str()), (Kind::Decision, "Text."));
}

#[test]
fn basic_memory_relations_become_links_and_keep_their_words() {
    let note = "# Oven\n\nText.\n\n## Relations\n- depends on [[Gas line]]\n- heats [[tray|the tray]] (slowly)\n";
    let files = [("oven.md", note), ("tray.md", "# Baking tray\n\nSteel.\n")];
    let files = BTreeMap::from(files.map(|(path, text)| (path.to_owned(), text.to_owned())));
    let plan = import(&files, &Graph::default());
    let [
        Change::StoreMemory(oven),
        Change::StoreMemory(tray),
        Change::StubNote(stub),
        Change::StoreLink(heats),
        Change::StoreLink(depends),
    ] = plan.changes.as_slice()
    else {
        panic!("{plan:#?}");
    };
    assert!(oven.content.ends_with("- heats [[tray|the tray]] (slowly)"), "{oven:?}");
    assert_eq!(stub.label, "Gas line");
    assert_eq!(
        (heats.relationship.word(), heats.target),
        ("relates_to", MemoryRef::New(tray.key))
    );
    assert_eq!(
        (depends.relationship.word(), depends.target),
        ("depends_on", MemoryRef::New(stub.key))
    );
}
