//! Backups of a running `waggle dev`, and its debug bundle.

#![cfg(unix)]

use std::fs;
use std::io::Read as _;
use std::path::Path;

use serde_json::Value;

use crate::common::{stderr, stdout};
use crate::dev::{run_with, start_dev};
use crate::import::succeed;

const TEXT: &str = "Marmalade is sold by the crate";

fn json(home: &Path, line: &str) -> Value {
    succeed(home, &line.split(' ').chain(["--json"]).collect::<Vec<_>>())
}

#[test]
fn an_encrypted_backup_needs_its_key_and_all_its_bytes() {
    let home = tempfile::tempdir().expect("a folder");
    let (home, server) = (home.path(), start_dev(home.path()));
    let run = |line: &str| run_with(home, &line.split(' ').collect::<Vec<_>>(), "");
    succeed(home, &["memory", "add", TEXT, "--json"]);
    let [public, _] = ["key", "other"].map(|name| stdout(&run(&format!("backup keygen --out {name}"))));
    let made = json(
        home,
        &format!("backup create --data data --to b --recipient {}", public.trim()),
    );
    drop(server);
    assert_eq!(json(home, "backup verify --from b")["intact"], true);
    assert_eq!(
        json(home, "backup verify --from b --restore --identity-file key")["restored"]["memories"],
        1
    );

    fs::rename(home.join("data"), home.join("old")).expect("move the data");
    let restore = "backup restore --from b --data data --pepper-file old/secrets/pepper --cluster-secret-file old/secrets/cluster-secret";
    let refuses = |flags: &str, exit: i32, naming: &str| {
        let output = run(&format!("{restore}{flags}"));
        assert_eq!(
            (output.status.code(), stderr(&output).contains(naming)),
            (Some(exit), true),
            "{}",
            stderr(&output)
        );
        assert!(!home.join("data/db").exists() && !home.join("data/secrets/pepper").exists());
    };
    refuses("", 78, "no key was given");
    refuses(" --identity-file other", 78, "another one");
    let files = fs::read_dir(home.join("b").join(made["id"].as_str().expect("an ID"))).expect("the backup");
    let mut parts: Vec<_> = files
        .flatten()
        .filter(|file| file.file_name() != "manifest.json")
        .collect();
    parts.sort_by_key(fs::DirEntry::file_name);
    let part = parts.pop().expect("a part");
    let intact = fs::read(part.path()).expect("read");
    assert!(intact.starts_with(b"age-encryption.org/v1"));
    let mut flipped = intact.clone();
    flipped[intact.len() - 20] ^= 1;
    fs::write(part.path(), flipped).expect("write");
    refuses(" --identity-file key", 9, &part.file_name().to_string_lossy());

    fs::write(part.path(), intact).expect("write");
    json(home, &format!("{restore} --identity-file key"));
    let _server = start_dev(home);
    assert!(json(home, "memory search marmalade").to_string().contains(TEXT));
}

#[test]
fn a_debug_bundle_has_no_stored_text_and_no_key() {
    let home = tempfile::tempdir().expect("a folder");
    let (home, _server) = (home.path(), start_dev(home.path()));
    succeed(home, &["memory", "add", TEXT, "--json"]);
    json(home, "debug bundle");
    let file = fs::File::open(home.join("waggle-debug.zip")).expect("the bundle");
    let (mut zip, mut all) = (zip::ZipArchive::new(file).expect("a ZIP file"), String::new());
    for index in 0..zip.len() {
        zip.by_index(index)
            .expect("a file")
            .read_to_string(&mut all)
            .expect("text");
    }
    assert!(
        all.contains("waggle_raft_is_leader") && all.contains(env!("CARGO_PKG_VERSION")),
        "{all}"
    );
    let key = fs::read_to_string(home.join("data/dev-key")).expect("the key");
    assert!(!all.contains("Marmalade") && !all.contains(key.trim()));
}

#[test]
fn a_tenant_is_restored_beside_the_present_one_or_in_its_place() {
    let home = tempfile::tempdir().expect("a folder");
    let (home, _server) = (home.path(), start_dev(home.path()));
    let add = |text: &str| {
        succeed(home, &["memory", "add", text, "--json"])["id"]
            .as_str()
            .expect("an ID")
            .to_owned()
    };
    let say = |session: &str, text: &str| {
        let transcript = serde_json::json!({"session_id": session, "messages": [{"role": "tool", "content": text}]});
        fs::write(home.join("chat.json"), transcript.to_string()).expect("write");
        json(home, "import chat.json");
    };
    let texts = |flags: &str| {
        let export = succeed(home, &format!("export{flags}").split(' ').collect::<Vec<_>>());
        let of = |list: &str, field: &'static str| {
            export[list]
                .as_array()
                .expect("a list")
                .iter()
                .map(move |record| record[field].as_str().expect("text"))
        };
        let mut texts: Vec<&str> = of("nodes", "content").chain(of("transcripts", "text")).collect();
        texts.sort_unstable();
        texts.join(", ")
    };
    let [edited, deleted, _] = ["Apples ripen late", "Barges carry gravel", "Codeword zebracorn"].map(add);
    say("early", "Dull output");
    json(home, "backup create --data data --to b");
    succeed(home, &["memory", "edit", &edited, "Apples rot", "--json"]);
    json(home, "erase --tenant-id dev --pattern zebracorn");
    json(home, &format!("memory delete {deleted}"));
    add("Eels migrate");
    say("late", "Fresh output");
    let (before, restore) = (texts(""), "backup restore-tenant --from b --tenant dev");
    let fails = |flags: &str, exit: i32, naming: &str| {
        let output = run_with(home, &format!("{restore}{flags}").split(' ').collect::<Vec<_>>(), "");
        assert_eq!(
            (output.status.code(), stderr(&output).contains(naming)),
            (Some(exit), true),
            "{}",
            stderr(&output)
        );
    };
    fails("", 5, "exists");
    fails(" --replace other", 2, "--replace names");
    json(home, "backup create --data data --to b --erasures-only");
    json(home, &format!("{restore} --into copy"));
    let key = json(home, "key create --tenant-id copy --name reader");
    fs::write(home.join("copy-key"), key["raw_api_key"].as_str().expect("a key")).expect("write");
    fs::set_permissions(
        home.join("copy-key"),
        std::os::unix::fs::PermissionsExt::from_mode(0o600),
    )
    .expect("chmod");
    assert_eq!(
        texts(" --key-file copy-key"),
        "Apples ripen late, Barges carry gravel, Dull output"
    );
    let planned = json(home, &format!("{restore} --replace dev --accept-missing --dry-run"));
    assert_eq!(
        ["nodes_created", "nodes_updated", "later_nodes_deleted"].map(|name| &planned[name]),
        [1, 1, 1]
    );
    assert_eq!(texts(""), before);

    // Leaving out the erased memory is a success.
    assert_eq!(
        json(home, &format!("{restore} --replace dev --keep-later"))["erased"],
        1
    );
    assert_eq!(
        texts(""),
        "Apples ripen late, Barges carry gravel, Dull output, Eels migrate, Fresh output"
    );
    for later in [1, 0] {
        let report = json(home, &format!("{restore} --replace dev --accept-missing"));
        assert_eq!(
            [&report["later_nodes_deleted"], &report["later_transcripts_deleted"]],
            [later, later],
            "{report}"
        );
        assert_eq!(texts(""), "Apples ripen late, Barges carry gravel, Dull output");
    }
    json(home, &format!("memory show {deleted}"));
    json(home, "backup undo-restore --tenant dev");
    assert_eq!(
        texts(""),
        "Apples ripen late, Barges carry gravel, Dull output, Eels migrate, Fresh output"
    );
}
