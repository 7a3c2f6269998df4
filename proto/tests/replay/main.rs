//! Log entries of every released format apply exactly as their release applied them. `record.sh` wrote the logs, and each
//! release computed the digests.

use waggle_domain::apply::apply;
use waggle_domain::state::tables::model::Model;
use waggle_proto::log::decode_entry;

include!("digest.rs");

/// A record is a length, an entry, and the digest after it. An empty entry starts a new shard. Returns the number of entries.
fn replay(mut log: &[u8]) -> usize {
    let (mut model, mut count) = (Model::default(), 0);
    while let Some((length, rest)) = log.split_first_chunk() {
        let (bytes, rest) = rest.split_at(u32::from_le_bytes(*length) as usize);
        let (expected, rest) = rest.split_first_chunk().expect("a digest");
        log = rest;
        if bytes.is_empty() {
            model = Model::default();
            continue;
        }
        let entry = decode_entry(bytes).expect("a released entry");
        apply(&mut model, &entry);
        assert_eq!(
            digest(&model),
            u64::from_le_bytes(*expected),
            "entry {count}: {entry:?}"
        );
        count += 1;
    }
    count
}

#[test]
fn format_1() {
    assert!(replay(include_bytes!("format-1.bin")) > 300);
}

#[test]
fn format_2() {
    assert!(replay(include_bytes!("format-2.bin")) > 300);
}

#[test]
fn format_3_with_clears_and_erasures_after_curation() {
    assert!(replay(include_bytes!("format-3.bin")) > 1_000);
}

#[test]
fn format_4_with_people_grants_notes_the_trash_restores_and_erased_authors() {
    assert!(replay(include_bytes!("format-4.bin")) > 1_000);
}

#[test]
fn format_5_with_supported_memories_erasure_records_and_a_peers_notices() {
    assert!(replay(include_bytes!("format-5.bin")) > 2_000);
}

#[test]
fn format_6_with_attributes_and_dismissals() {
    assert!(replay(include_bytes!("format-6.bin")) > 2_500);
}

#[test]
fn format_7_with_facts_of_lines_speakers_prompt_links_and_imported_deletions() {
    assert!(replay(include_bytes!("format-7.bin")) > 3_000);
}

#[test]
fn format_8_with_forgetting_hidden_spans_owed_erasures_members_and_sections() {
    assert!(replay(include_bytes!("format-8.bin")) > 3_000);
}

#[test]
fn format_9_with_moved_notes_finished_projects_marks_and_held_sections() {
    assert!(replay(include_bytes!("format-9.bin")) > 1_000);
}

#[test]
fn format_10_with_erased_texts_reviews_and_rival_replacements() {
    assert!(replay(include_bytes!("format-10.bin")) > 1_000);
}
