//! Gives one file to every reader. The property test and the fuzz target share it.

use std::io::{Cursor, sink};

use waggle_domain::base::id::{Principal, TenantId};
use waggle_domain::base::time::Millis;
use waggle_formats::error::ReadError;
use waggle_formats::graph::Graph;
use waggle_formats::vault::{self, ArchiveLimits};
use waggle_formats::{abhi, backup, foreign, json_text, redaction, text, waggle_json};

/// Panics if a reader does. Returns how many of them accepted the file.
pub(crate) fn read_all(bytes: &[u8]) -> usize {
    let importer = abhi::Importer {
        author: Principal("key:a".to_owned()),
        at: Millis(1_800_000_000_000),
    };
    let ignore = |_| Ok::<(), ReadError>(());
    let converted = foreign::detect(&mut Cursor::new(bytes))
        .ok()
        .flatten()
        .is_some_and(|detected| {
            let input = &mut Cursor::new(bytes);
            match detected.format {
                foreign::Format::Backup | foreign::Format::Transcript => true,
                format if format.is_conversation() => {
                    foreign::convert_conversations(input, detected, importer.at, &mut sink()).is_ok()
                }
                _ => foreign::convert_memories(input, detected, &importer, None, &mut sink()).is_ok(),
            }
        });
    let (tenant, graph): (TenantId, _) = ("acme".parse().expect("a tenant id"), Graph::default());
    let mut notes = vault::Importer::new(&tenant, &graph);
    let zipped = vault::read_zip(Cursor::new(bytes), &ArchiveLimits::UPLOAD, &mut notes).is_ok();
    let lossy = String::from_utf8_lossy(bytes);
    let files = serde_json::json!({"note.md": lossy}).to_string();
    drop(vault::read_json(&files, &ArchiveLimits::UPLOAD, &mut notes));
    let has_note = !notes.finish().changes.is_empty();

    drop(text::copy(bytes, sink()));
    json_text::replace_lone_surrogates(&mut bytes.to_vec());
    redaction::redact(&lossy);
    let accepted = [
        converted,
        zipped,
        has_note && lossy.starts_with("---"),
        backup::verify(bytes, backup::Options { allow_dangling: true }).is_ok(),
        waggle_json::Reader::open(Cursor::new(bytes))
            .is_ok_and(|mut file| file.records(&importer, true, ignore).is_ok()),
        abhi::Reader::open(Cursor::new(bytes), None)
            .is_ok_and(|mut file| file.records(&importer, true, ignore).is_ok()),
    ];
    accepted.into_iter().filter(|accepted| *accepted).count()
}
