//! What an erasure takes of a source, and what no import brings back.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_tests::company::{note, text};
use waggle_tests::operator::Operator;

use super::{Office, attempt};

impl Office {
    pub(super) async fn erase(&self, selector: &str, stdin: &str) -> Result<Value> {
        let operator = Operator::of(&self.dev)?;
        let (code, report, errors) = operator.attempt(&format!("erase {selector}"), stdin).await?;
        assert_eq!(code, Some(0), "{report} {errors}");
        Ok(report)
    }

    /// With earlier versions, evidence and the trash.
    pub(super) async fn everything(&self) -> Result<String> {
        let export = self.ben.get("/api/graph/export?format=json&secrets=include").await?;
        Ok(format!(
            "{export} {}",
            self.ben.get("/api/trash?with_texts=true").await?
        ))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_outlives_its_importer_and_their_other_imports_do_not() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/days.md", "We have 25 days.")?;
    office.write("wiki/pets.md", "Dogs are welcome.")?;
    office.import("wiki").await?;
    // Her import ends a colleague's correction, which stays ended.
    let mut correction = note("handbook", "We have 26 days");
    correction["supersedes"] = json!([office.id_of("25").await?]);
    office.ben.tool("store_node", correction).await?;
    office.write("wiki/days.md", "We have 28 days.")?;
    office.import("wiki").await?;
    office.write("own/plan.md", "My own plan.")?;
    for words in [
        "--project handbook own/plan.md",
        "--project .personal --source mine own",
    ] {
        let (code, _, errors) = attempt(office.waggle(&office.cara, &format!("import --documents {words}"))?).await?;
        assert_eq!(code, 0, "{errors}");
    }
    let section = office
        .ben
        .get(&format!("/api/graph/nodes/{}", office.id_of("Dogs").await?))
        .await?;
    let author = text(&section, "/author").to_owned();

    let report = office.erase(&format!("--author {author}"), "").await?;
    assert_eq!(report["sources"], json!([{"project": "handbook", "source": "wiki"}]));
    assert_eq!(
        office.texts().await?,
        ["days.md\nWe have 28 days.", "pets.md\nDogs are welcome."]
    );
    let left = office.everything().await?;
    for gone in ["Cara", "own plan"] {
        assert!(!left.contains(gone), "{gone}: {left}");
    }
    // As after any erasure, the record of a deletion keeps the ID of the key that made it.
    let memories = office.ben.get("/api/graph?include_invalidated=true").await?.to_string();
    assert!(memories.contains("Dogs") && !memories.contains(&author), "{memories}");
    assert_eq!(office.import_as(&office.ben, "wiki").await?["nodes_unchanged"], 2);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_text_stays_out_whatever_changes_around_it() -> Result<()> {
    let office = Office::start().await?;
    let secret = "Call Zebulon Quist at home.";
    office.write("wiki/help.md", format!("# Night\n{secret}\n# Day\nAsk the desk.\n"))?;
    office.import("wiki").await?;
    office.erase("--stdin", "Zebulon Quist").await?;

    for (path, page) in [
        (
            "help.md",
            format!("# Night\nStay calm.\n\n{secret}\n# Day\nAsk the desk.\n"),
        ),
        (
            "help.md",
            format!("# Late\nStay calm. {secret} Then wait.\n# Day\nAsk the desk.\n"),
        ),
        ("bold.md", "- call **Zebulon Quist**\n  at home\n".to_owned()),
        ("moved/new.md", format!("Stay calm.\n\n- {secret}\n")),
    ] {
        office.write(&format!("wiki/{path}"), page)?;
        office.import("wiki").await?;
        let left = office.everything().await?;
        assert!(!left.contains("Zebulon"), "{left}");
        assert!(left.contains("Stay calm.") && left.contains("Ask the desk."), "{left}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_section_stays_out_of_a_renamed_page_and_of_other_imports() -> Result<()> {
    let office = Office::start().await?;
    let rest = "# Day\nAsk the desk. It opens at nine. It closes at five.\n";
    office.write(
        "wiki/help.md",
        format!("# Night\nThe code is zq4711. Use it twice.\n{rest}"),
    )?;
    office.import("wiki").await?;
    office
        .erase(&format!("--memory {}", office.id_of("zq4711").await?), "")
        .await?;

    std::fs::rename(office.path("wiki/help.md"), office.path("wiki/desk.md"))?;
    office.import("wiki").await?;
    office.write(
        "wiki/desk.md",
        format!("# Night\nThe code is zq4711. Use it once.\n{rest}"),
    )?;
    let (same, other) = ("--source wiki wiki", "--source other wiki");
    for words in [same, same, other, "wiki/desk.md"] {
        let command = format!("import --documents --project handbook --no-strict {words}");
        let (code, report, errors) = attempt(office.waggle(&office.cara, &command)?).await?;
        assert_eq!(code, 0, "{report} {errors}");
        let stored = office.everything().await?;
        assert!(!stored.contains("zq4711"), "{words}: {stored}");
    }
    // Nobody knows which sentence was meant, so the changed one waits for an administrator.
    assert!(office.id_of("Use it once").await.is_err());
    office.import_as(&office.ben, "--release desk.md --yes wiki").await?;
    office.id_of("Use it once").await?;
    assert!(!office.everything().await?.contains("zq4711"));

    // Without `--documents`, the file would be stored whole.
    office.write("copy/desk.md", std::fs::read(office.path("wiki/desk.md"))?)?;
    let (_, report, _) = attempt(office.waggle(&office.cara, "import --dry-run --project handbook copy")?).await?;
    assert_eq!(report["nodes_created"], 0, "{report}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_heading_takes_its_text_only_while_the_file_has_it() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/pets.md", "Dogs are welcome.")?;
    office.write("wiki/help.md", "# Zebulon Quist\nAsk at the desk.\n")?;
    office.import("wiki").await?;
    office.erase("--pattern Zebulon.Quist", "").await?;
    for (heading, is_there) in [
        ("Zebulon Quist", false),
        ("The caretaker", true),
        ("Zebulon Quist", false),
    ] {
        office.write("wiki/help.md", format!("# {heading}\nAsk at the desk.\n"))?;
        let report = office.import("wiki").await?;
        assert_eq!(report["held_pages"].is_array(), is_there, "{report}");
        office.import_as(&office.ben, "--release help.md --yes wiki").await?;
        assert!(!office.everything().await?.contains("Zebulon"));
        assert_eq!(office.id_of("Ask at the desk").await.is_ok(), is_there, "{heading}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_text_stays_out_where_sentences_end_unusually() -> Result<()> {
    let office = Office::start().await?;
    let runbook = "Stop first. Then ask\nZebulon to run:\n```\nhalt\n```\n";
    office.write("wiki/run.md", runbook)?;
    let help = "Call Dr. Quist at home. Then wait.";
    for version in [help, "Call the doctor."] {
        office.write("wiki/help.md", version)?;
        office.import("wiki").await?;
    }
    for name in ["Dr. Quist", "Zebulon"] {
        office.erase("--stdin", name).await?;
    }
    office.write("wiki/run.md", runbook.replace("halt", "reboot"))?;
    office.write("wiki/help.md", help)?;
    office.import("wiki").await?;
    let left = office.everything().await?;
    assert!(!left.contains("Quist") && !left.contains("Zebulon"), "{left}");
    assert!(left.contains("Then wait.") && left.contains("reboot"), "{left}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_takeover_keeps_no_words_of_an_erased_importer() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/days.md", "We have 25 days a year. Ask early. Mine: Zanzibar.")?;
    attempt(office.waggle(&office.cara, "import --documents --project handbook wiki/days.md")?).await?;
    let section = office
        .ben
        .get(&format!("/api/graph/nodes/{}", office.id_of("Zanzibar").await?))
        .await?;
    office.write("wiki/days.md", "We have 25 days a year. Ask early.")?;
    office.import_as(&office.ben, "wiki").await?;
    office
        .erase(&format!("--author {}", text(&section, "/author")), "")
        .await?;
    assert_eq!(office.texts().await?, ["days.md\nWe have 25 days a year. Ask early."]);
    assert!(!office.everything().await?.contains("Zanzibar"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conflict_quotes_nothing_to_a_key_that_only_writes() -> Result<()> {
    let office = Office::start().await?;
    let writer = office.operator.issue("Job", json!({"scopes": ["graph:write"]})).await?;
    let page = |text: &str| json!({"project": "handbook", "folder": "wiki", "files": [{"path": "a.md", "text": text}]});
    office
        .cara
        .call("POST /api/sources/import", page("The code is zq4711."))
        .await?;
    let mut outdated = page("");
    outdated["modified_at"] = json!("2020-01-01");
    let report = writer.call("POST /api/sources/import", outdated).await?.to_string();
    assert!(
        report.contains("both_changed") && !report.contains("zq4711"),
        "{report}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_returns_with_its_edits_after_a_part_was_restored() -> Result<()> {
    let office = Office::start().await?;
    let page = "# Days\nWe have 25 days.\n# Pets\nDogs are welcome.\n";
    office.write("wiki/a.md", page)?;
    office.import("wiki").await?;
    let pets = office.id_of("Dogs").await?;
    let edit = json!({"node_id": office.id_of("25").await?, "content": "We have 26 days."});
    office.ben.tool("update_node", edit).await?;
    office.write("wiki/a.md", format!("---\ndraft: true\n---\n{page}"))?;
    office.import("--yes wiki").await?;
    assert!(office.texts().await?.is_empty());
    office.ben.call("POST /api/trash/restore", json!({"id": pets})).await?;
    office.write("wiki/a.md", page)?;
    office.import("wiki").await?;
    assert_eq!(
        office.texts().await?,
        ["We have 26 days.", "a.md › Pets\nDogs are welcome."]
    );
    Ok(())
}
