//! Which files are pages, and what becomes of those that go.

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_tests::site::{Site, eventually};

use super::{IMPORT, Office, attempt};

impl Office {
    async fn git(&self, words: &str, date: &str) -> Result<()> {
        let mut command = self.command("git", &format!("-c user.name=a -c user.email=a@example.org {words}"));
        command.env("GIT_AUTHOR_DATE", date).env("GIT_COMMITTER_DATE", date);
        let (code, _, errors) = attempt(command).await?;
        ensure!(code == 0, "{errors}");
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_file_goes_to_the_trash_and_returns_but_an_unreadable_one_stays() -> Result<()> {
    let office = Office::start().await?;
    for name in ["days", "pets", "lunch"] {
        office.write(&format!("wiki/{name}.md"), format!("About {name}."))?;
    }
    office.import("wiki").await?;
    let pets = office.id_of("pets").await?;

    // A colleague's copy, with a damaged file.
    office.write("export/days.md", "Now 28 days.")?;
    office.write("export/lunch.md", b"\0\xff\x01\0\0")?;
    let (code, report, _) = attempt(office.waggle(&office.ben, &format!("{IMPORT} export"))?).await?;
    assert_ne!(code, 0);
    assert_eq!(report["removed_pages"], json!(["pets.md"]), "{report}");
    assert_eq!(report["skipped"][0]["place"], "lunch.md");
    assert_eq!(
        office.texts().await?,
        ["days.md\nNow 28 days.", "lunch.md\nAbout lunch."]
    );

    assert_eq!(office.import("wiki").await?["returned_pages"], json!(["pets.md"]));
    assert_eq!(office.id_of("pets").await?, pets);

    office.write("other/new.md", "Something else.")?;
    let (code, _, errors) = attempt(office.waggle(&office.cara, &format!("{IMPORT} other"))?).await?;
    assert!(code == 2 && errors.contains("--yes"), "{errors}");
    office.import("other/new.md").await?;
    assert_eq!(office.texts().await?.len(), 4);
    office.import("--yes other").await?;
    assert_eq!(office.texts().await?, ["new.md\nSomething else."]);

    let (_, listed, _) = attempt(office.waggle(&office.ben, "source list")?).await?;
    let source = json!({"project": "handbook", "source": "wiki", "pages": 1, "sections": 1});
    assert_eq!(listed["sources"], json!([source]));
    let (_, removed, _) = attempt(office.waggle(&office.cara, "source remove wiki --project handbook")?).await?;
    assert!(office.texts().await?.is_empty());
    let restore = json!({"batch": removed["trash_batch"]});
    office.cara.call("POST /api/trash/restore", restore).await?;
    assert_eq!(office.import("other").await?["nodes_unchanged"], 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn git_chooses_and_dates_the_pages_and_a_shallow_clone_changes_no_date() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/.gitignore", "private/\n")?;
    office.write("wiki/private/pay.md", "Salaries.")?;
    office.write("wiki/plan.md", "---\ndraft: true\n---\nThe merger.")?;
    office.write("wiki/agents.md", "Our agents sell houses.")?;
    office.git("init -q wiki", "").await?;
    office.git("-C wiki config log.showRoot false", "").await?;
    for date in ["2021-03-04T12:00:00Z", "2024-05-06T12:00:00Z"] {
        office.git("-C wiki add .", "").await?;
        office.git("-C wiki commit -qm change", date).await?;
        office.write("wiki/days.md", "We have 25 days.")?;
    }
    let origin = office.path("wiki");
    let clone = format!("clone -q --depth 1 file://{} shallow", origin.display());
    office.git(&clone, "").await?;

    for (folder, expected) in [
        ("shallow", [None, None]),
        ("wiki", [Some("2021-03-04"), Some("2024-05-06")]),
        ("shallow", [Some("2021-03-04"), Some("2024-05-06")]),
    ] {
        office.import(folder).await?;
        let texts = ["agents.md\nOur agents sell houses.", "days.md\nWe have 25 days."];
        assert_eq!(office.texts().await?, texts);
        let listed = office
            .ben
            .get("/api/sources/pages?project=handbook&source=wiki")
            .await?;
        let days = [0, 1].map(|page| listed["pages"][page]["date"].as_str().and_then(|at| at.get(..10)));
        assert_eq!(days, expected, "{folder}");
    }
    office.write("wiki/CLAUDE.md", "Run the linter.")?;
    let left_out = json!({"draft": 1, "ignored_by_git": 1, "instructions_for_agents": 1});
    assert_eq!(office.import("wiki").await?["left_out"], left_out);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_members_import_into_a_project_that_everybody_reads() -> Result<()> {
    let office = Office::start().await?;
    let robot = office.operator.issue("ci", json!({"service": true})).await?;
    let members = json!({"name": "handbook", "add": [robot.id], "everybody_reads": true});
    office.ben.set_members(members).await?;
    office.write("wiki/days.md", "We have 25 days.")?;
    office.import_as(&robot, "wiki").await?;
    assert!(office.cara.finds("days of leave", "25 days").await?);

    office.write("wiki/days.md", "We have 99 days.")?;
    for words in [&format!("{IMPORT} wiki"), "source remove wiki --project handbook"] {
        let (code, _, errors) = attempt(office.waggle(&office.cara, words)?).await?;
        assert_ne!(code, 0, "{errors}");
    }
    assert_eq!(office.texts().await?, ["days.md\nWe have 25 days."]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn another_site_keeps_the_source_in_step_and_knows_what_was_deleted() -> Result<()> {
    let [paris, tokyo] = [Office::start().await?, Office::start().await?];
    let a = Site::of(&paris.dev.ready)?;
    let b = Site::of(&tokyo.dev.ready)?;
    a.join(&b, None).await?;
    a.run("share b * --tenant-id dev").await?;
    b.run("share a * --tenant-id dev").await?;
    paris.write("wiki/hr.md", "# Days\nWe have 25 days.\n# Pets\nDogs are welcome.\n")?;
    paris.write("wiki/old.md", "Send a fax.")?;
    paris.import("wiki").await?;
    b.holds("Dogs", true).await?;
    let delete = json!({"node_id": paris.id_of("Dogs").await?});
    paris.ben.tool("delete_node", delete).await?;
    b.holds("Dogs", false).await?;

    tokyo.write("wiki/hr.md", "# Days\nWe have 28 days.\n# Animals\nDogs are welcome.\n")?;
    tokyo.import("wiki").await?;
    for office in [&paris, &tokyo] {
        eventually(async || {
            let texts = office.texts().await?;
            ensure!(texts == ["hr.md › Days\nWe have 28 days."], "{texts:?}");
            Ok(())
        })
        .await?;
    }

    // Nobody deleted the page that Tokyo's folder lacked.
    paris.import("wiki").await?;
    b.holds("Send a fax", true).await?;
    assert_eq!(
        paris.texts().await?,
        ["hr.md › Days\nWe have 25 days.", "old.md\nSend a fax."]
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cleared_project_starts_anew_and_a_returning_page_meets_the_present_rules() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/days.md", "We have 25 days.")?;
    let edit = async || {
        let edit = json!({"node_id": office.id_of("25").await?, "content": "Ask zq4711 for your days."});
        office.ben.tool("update_node", edit).await
    };
    office.import("wiki").await?;
    edit().await?;
    let clear = json!({"project": "handbook", "confirm": true});
    office.ben.tool("clear_project", clear).await?;
    office.import("wiki").await?;
    assert_eq!(office.texts().await?, ["days.md\nWe have 25 days."]);

    edit().await?;
    attempt(office.waggle(&office.cara, "source remove wiki --project handbook")?).await?;
    let policy = json!({"policy": "[redaction]\nmask = ['code=zq4711']\n"});
    office
        .operator
        .call("POST /api/admin/policy?tenant_id=dev", policy)
        .await?;
    office.import("wiki").await?;
    let texts = office.texts().await?.concat();
    assert!(texts.contains("for your days") && !texts.contains("zq4711"), "{texts}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn corrections_follow_their_sections_into_a_new_page_and_back() -> Result<()> {
    let office = Office::start().await?;
    let staying = "# Days\nWe have 25 days.\n";
    let moving = "# Parking\nIt costs 40 euros.\n# Pets\nDogs are welcome.\n";
    office.write("wiki/a.md", format!("{staying}{moving}"))?;
    office.import("wiki").await?;
    let edit = json!({"node_id": office.id_of("40 euros").await?, "content": "It costs 55 euros."});
    office.ben.tool("update_node", edit).await?;
    let deletion = json!({"node_id": office.id_of("Dogs").await?});
    office.ben.tool("delete_node", deletion).await?;
    for (of_a, of_b) in [("", moving), ("", moving), (moving, "")] {
        office.write("wiki/a.md", format!("{staying}{of_a}"))?;
        office.write("wiki/b.md", format!("# Bicycles\nUse the shed.\n{of_b}"))?;
        office.import("wiki").await?;
        assert_eq!(
            office.texts().await?,
            [
                "It costs 55 euros.",
                "a.md › Days\nWe have 25 days.",
                "b.md › Bicycles\nUse the shed."
            ]
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_names_a_missing_page_that_had_corrections() -> Result<()> {
    let office = Office::start().await?;
    for name in ["days", "pets", "lunch", "desks"] {
        office.write(&format!("wiki/{name}.md"), format!("About {name}."))?;
    }
    office.import("wiki").await?;
    let edit = json!({"node_id": office.id_of("pets").await?, "content": "No dogs."});
    office.ben.tool("update_node", edit).await?;
    office.write("export/days.md", "About days. Also about pets, in other words.")?;
    office.write("export/desks.md", "About desks.")?;
    for words in ["--dry-run export", "export"] {
        let report = office.import(words).await?;
        assert_eq!(report["removed_pages"], json!(["lunch.md", "pets.md"]));
        let warnings = report["warnings"].to_string();
        assert!(warnings.contains("pets.md: correction_ended"), "{report}");
        assert!(!warnings.contains("lunch.md"), "{report}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_project_has_nothing_to_take_over_until_it_has_pages_without_a_source() -> Result<()> {
    let office = Office::start().await?;
    let route = "/api/sources/pages?project=handbook&source=wiki&folder=wiki";
    assert_eq!(office.cara.get(route).await?["nothing_to_take_over"], true);

    office.write("wiki/days.md", "We have 25 days.")?;
    let unnamed = office.waggle(&office.cara, "import --documents --project handbook wiki/days.md")?;
    let (code, _, errors) = attempt(unnamed).await?;
    ensure!(code == 0, "{errors}");
    assert_ne!(office.cara.get(route).await?["nothing_to_take_over"], true);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_needs_a_source_and_a_stored_table_follows_its_file() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/prices.csv", "Plan,Price\nPro,59\n")?;
    let unnamed = office.waggle(&office.cara, "import --documents --project handbook wiki")?;
    let (code, _, errors) = attempt(unnamed).await?;
    assert!(code == 2 && errors.contains("--source wiki --dry-run"), "{errors}");

    office.import("--include csv wiki").await?;
    office.write("wiki/prices.csv", "Plan,Price\nPro,65\n")?;
    office.write("wiki/salaries.csv", "Name,Salary\nZebracorn,90\n")?;
    office.import("wiki").await?;
    let stored = office.texts().await?.concat();
    assert!(stored.contains("65") && !stored.contains("Zebracorn"), "{stored}");
    Ok(())
}
