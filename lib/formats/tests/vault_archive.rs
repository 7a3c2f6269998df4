//! A vault as one file: the same twice, and every hostile one refused.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::io::{Cursor, Write};

use crate::pages_support::vault::*;
use crate::pages_support::*;
use waggle_formats::graph::Graph;
use waggle_formats::vault::{self, ArchiveLimits, BASE_PATH, Change, ConflictReason, Importer};

fn zip_of(entries: &[(&str, &[u8])]) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in entries {
        zip.start_file(*name, zip::write::SimpleFileOptions::default()).unwrap();
        zip.write_all(bytes).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

#[test]
fn a_zip_is_the_same_twice_and_comes_back() {
    let (_, graph) = three();
    let vault = export(&graph);
    let bytes = vault::write_zip(&vault, Cursor::new(Vec::new())).unwrap().into_inner();
    let again = vault::write_zip(&export(&graph), Cursor::new(Vec::new()))
        .unwrap()
        .into_inner();
    assert_eq!(bytes, again);
    let plan = read_zip(bytes, &ArchiveLimits::UPLOAD, &graph).unwrap();
    assert_eq!((plan.changes, plan.unchanged), (Vec::new(), 3));
}

#[test]
fn hidden_files_are_left_out_unless_they_are_what_was_packed() {
    let imported = |paths: &[&str]| {
        let texts = Vec::from_iter(paths.iter().map(|path| format!("Text of {path}")));
        let files = Vec::from_iter(paths.iter().copied().zip(texts.iter().map(String::as_bytes)));
        let plan = format!(
            "{:?}",
            read_zip(zip_of(&files), &ArchiveLimits::UPLOAD, &Graph::default()).unwrap()
        );
        Vec::from_iter(paths.iter().map(|path| plan.contains(&format!("Text of {path}"))))
    };
    assert_eq!(
        imported(&["a.md", ".private/p.md", "b/.c.md", ".cursor/rules/r.md"]),
        [true, false, false, true]
    );
    assert_eq!(imported(&[".notes/a.md", ".notes/.old/b.md"]), [true, false]);
}

#[test]
fn hostile_zips_are_refused() {
    let refused = |bytes: Vec<u8>, limits: &ArchiveLimits| {
        read_zip(bytes, limits, &Graph::default())
            .expect_err("refused")
            .to_string()
    };
    let upload = ArchiveLimits::UPLOAD;
    for path in [
        "../a.md",
        "/a.md",
        "a/../../b.md",
        "a//b.md",
        "C:\\a.md",
        "a\\b.md",
        "a/./b.md",
        "a\u{1}.md",
    ] {
        assert!(refused(zip_of(&[(path, b"x")]), &upload).contains("refused"), "{path}");
    }
    assert!(refused(zip_of(&[(BASE_PATH, b"{}")]), &upload).contains("vault.json"));
    assert!(refused(b"no zip".to_vec(), &upload).contains("ZIP"));

    // The same name twice: two names of equal length, one overwritten in the bytes.
    let bytes = zip_of(&[("a.md", b"x"), ("b.md", b"y")]);
    let mut doubled = bytes;
    let mut at = 0;
    while let Some(found) = doubled[at..].windows(4).position(|w| w == b"b.md") {
        doubled[at + found] = b'a';
        at += found + 4;
    }
    let message = refused(doubled, &upload);
    assert!(message.contains("twice"), "{message}");

    let few = ArchiveLimits { files_max: 2, ..upload };
    let many: Vec<String> = (0..9).map(|n| format!("{n}.md")).collect();
    let entries: Vec<(&str, &[u8])> = many.iter().map(|n| (n.as_str(), &b"x"[..])).collect();
    assert!(refused(zip_of(&entries), &few).contains("more than 2 files"));
    let small = ArchiveLimits {
        unpacked_bytes_max: 10,
        ..upload
    };
    assert!(refused(zip_of(&[("a.md", b"xxxxxxxxxxx")]), &small).contains("unpacks to more than 10 bytes"));
    let tiny = ArchiveLimits {
        archive_bytes_max: 10,
        ..upload
    };
    assert!(refused(zip_of(&[("a.md", b"x")]), &tiny).contains("more than 10 bytes"));
    let blown: Vec<String> = (0..40).map(|n| format!("{n}.md")).collect();
    let million = vec![b'x'; 1 << 20];
    let entries: Vec<(&str, &[u8])> = blown.iter().map(|n| (n.as_str(), million.as_slice())).collect();
    let message = refused(zip_of(&entries), &upload);
    assert!(message.contains("200 times"), "{message}");
    // What editors leave beside notes is no reason to refuse.
    let plan = read_zip(
        zip_of(&[(".obsidian/app.json", b"{}"), ("a.md", b"x")]),
        &upload,
        &Graph::default(),
    )
    .unwrap();
    assert_eq!(plan.changes.len(), 1);
}

#[test]
fn json_must_be_paths_and_texts_once_each() {
    let (tenant, graph) = (tenant(), Graph::default());
    let error = |json: &str| {
        let mut importer = Importer::new(&tenant, &graph);
        vault::read_json(json, &ArchiveLimits::UPLOAD, &mut importer)
            .expect_err(json)
            .to_string()
    };
    assert!(error("{\"a.md\":\"x\",\"a.md\":\"y\"}").contains("twice"));
    assert!(error("{\"../a.md\":\"x\"}").contains("refused"));
    assert!(error("{\"a.md\":1}").contains("JSON object"));
    assert!(error("[]").contains("JSON object"));
    assert!(error("{} {}").contains("JSON object"));
}

#[test]
fn attachments_and_unreadable_notes_are_skipped_and_named() {
    let wide: Vec<u8> = "\u{feff}Wide text".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let large = vec![b'x'; (1 << 20) + 1];
    let entries: [(&str, &[u8]); 7] = [
        ("notes/.obsidian/app.json", b"{}"),
        ("notes/Call: budget.md", b"Plain text"),
        ("notes/LOUD.MD", b"Loud text"),
        ("notes/wide.md", &wide),
        ("notes/latin.md", b"caf\xe9"),
        ("notes/large.md", &large),
        ("notes/map.png", b"\x89PNG"),
    ];
    let plan = read_zip(zip_of(&entries), &ArchiveLimits::UPLOAD, &Graph::default()).unwrap();
    let mut stored = Vec::new();
    for change in &plan.changes {
        if let Change::StoreMemory(store) = change {
            stored.push(format!("{}={}", store.label, store.content));
        }
    }
    assert_eq!(stored, ["Call: budget=Plain text", "LOUD=Loud text", "wide=Wide text"]);
    let skipped: Vec<&str> = plan.conflicts().map(|conflict| conflict.path.as_str()).collect();
    assert_eq!(skipped, ["notes/latin.md", "notes/large.md", "notes/map.png"]);

    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    zip.add_symlink("a.md", "../b.md", zip::write::SimpleFileOptions::default())
        .unwrap();
    let plan = read_zip(
        zip.finish().unwrap().into_inner(),
        &ArchiveLimits::UPLOAD,
        &Graph::default(),
    )
    .unwrap();
    assert!(matches!(only_conflict(&plan).reason, ConflictReason::Skipped(_)));
}

#[test]
fn an_export_zipped_with_its_folder_keeps_its_merge_base() {
    let (_, graph) = three();
    let files = export(&graph).files;
    let paths: Vec<String> = files.keys().map(|path| format!("export/{path}")).collect();
    let entries: Vec<(&str, &[u8])> = paths
        .iter()
        .zip(files.values())
        .map(|(path, text)| (path.as_str(), text.as_bytes()))
        .collect();
    let plan = read_zip(zip_of(&entries), &ArchiveLimits::UPLOAD, &graph).unwrap();
    assert_eq!((plan.changes, plan.unchanged), (Vec::new(), 3));
}
