//! The records of erased texts: every import masks them, and an administrator lists, moves and lifts them.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_domain::base::id::ErasedId;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::erasure::text::{ErasedText, TextHash};
use waggle_formats::backup;
use waggle_tests::company::{ALL, Caller, text};

use super::{Office, attempt};

const CONTACTS: &str = "# Night\nThe desk closes at six. Call Hana on 555 0142.\n";
const MASKED: &str = "Call Hana on [REDACTED:erased].";

impl Office {
    /// Also returns the erasure's report.
    async fn after_erasure() -> Result<(Self, Value)> {
        let office = Self::start().await?;
        office.write("wiki/help.md", CONTACTS)?;
        office.import("wiki").await?;
        let report = office.erase("--stdin", "555 0142").await?;
        Ok((office, report))
    }

    async fn run(&self, caller: &Caller, words: &str) -> Result<Value> {
        let (code, report, errors) = attempt(self.waggle(caller, words)?).await?;
        assert_eq!(code, 0, "{words}: {report} {errors}");
        Ok(report)
    }

    async fn matches_in_audit(&self) -> Result<Vec<Value>> {
        let log = self.ben.get("/api/admin/audit-events?type=erase.matched").await?;
        Ok(log["events"].as_array().cloned().unwrap_or_default())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_masks_the_text_and_no_page_waits_until_the_record_is_lifted() -> Result<()> {
    let (office, erased) = Office::after_erasure().await?;
    assert_eq!(
        (&erased["guessable"], &erased["files"][0]["masked"]),
        (&json!(true), &json!(true))
    );
    office.write("wiki/help.md", CONTACTS.replace("six", "seven"))?;
    office.write("wiki/faq.md", "Dial (555) 01-42, and never 555 01423.")?;

    let tried = office.import("--dry-run wiki").await?;
    assert!(!tried.to_string().contains("redacted"), "{tried}");
    assert!(office.matches_in_audit().await?.is_empty());

    assert!(office.import("wiki").await?["held_pages"].is_null());
    let wanted = [
        "faq.md\nDial ([REDACTED:erased], and never 555 01423.".to_owned(),
        format!("help.md › Night\nThe desk closes at seven. {MASKED}"),
    ];
    assert_eq!(office.texts().await?, wanted);
    let receipt = text(&erased, "/receipt");
    let events = office.matches_in_audit().await?;
    let importer = office.cara.get("/api/me").await?;
    let event = events[0].to_string();
    assert!(
        event.contains(receipt) && event.contains(text(&importer, "/author")),
        "{event}"
    );

    assert_eq!(office.erase("--stdin", "555-0142").await?["receipt"], receipt);
    let listed = office.run(&office.ben, "erase --records").await?;
    assert_eq!(listed["records"][0]["receipt"], receipt, "{listed}");
    let (code, ..) = attempt(office.waggle(&office.cara, &format!("erase --lift {receipt}"))?).await?;
    assert_ne!(code, 0);
    office.run(&office.ben, &format!("erase --lift {receipt}")).await?;
    assert_eq!(office.run(&office.ben, "erase --records").await?["records"], json!([]));
    office.import("wiki").await?;
    assert!(office.texts().await?[1].ends_with("Call Hana on 555 0142."));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn notes_logs_and_exports_are_masked_and_typing_is_not() -> Result<()> {
    let office = Office::start().await?;
    office.cara.store("handbook", "The pager is 555 0142").await?;
    let (_, export) = office
        .cara
        .send("GET /api/graph/export?format=json", &json!({}))
        .await?;
    office.write("old.json", export)?;
    let copy = office.tenant("copy").await?;
    copy.call("POST /api/admin/erasures", json!({"text": "555 0142"}))
        .await?;

    office.write("notes/pager.md", "Ring 555.0142 twice.")?;
    office.run(&copy, "import old.json").await?;
    office.run(&copy, "import --project handbook notes").await?;
    let hand_off = |session: &str, timestamp: Value| {
        let message =
            json!({"role": "user", "content": "Test 555 0142 now", "message_id": "1", "timestamp": timestamp});
        json!({"project": "handbook", "session_id": session, "messages": [message]})
    };
    for query in ["first_position=0", "first_position=0&dry_run=true", "first_position=0"] {
        copy.call(
            &format!("POST /api/transcripts/handoff?{query}"),
            hand_off("log", Value::Null),
        )
        .await?;
    }
    copy.call(
        "POST /api/transcripts/handoff",
        hand_off("late", json!("2024-01-01T00:00:00Z")),
    )
    .await?;
    let all = copy.get("/api/graph/export?format=json").await?;
    let stored = format!("{} {}", all["nodes"], all["transcripts"]);
    for wanted in [
        "The pager is [REDACTED:erased]",
        "Ring [REDACTED:erased] twice",
        "Test [REDACTED:erased] now",
    ] {
        assert!(stored.contains(wanted), "{stored}");
    }
    assert!(!stored.contains("555 0142") && !stored.contains("555.0142"), "{stored}");

    copy.store("handbook", "The new pager is 555 0142").await?;
    copy.call("POST /api/transcripts/handoff", hand_off("live", Value::Null))
        .await?;
    let all = copy.get("/api/graph/export?format=json").await?.to_string();
    assert!(all.contains("The new pager is 555 0142") && all.contains("Test 555 0142 now"));
    Ok(())
}

impl Office {
    /// The administrator of a new tenant.
    async fn tenant(&self, name: &str) -> Result<Caller> {
        self.operator
            .call("POST /api/admin/tenants", json!({"tenant_id": name}))
            .await?;
        self.administrator_of(name).await
    }

    async fn administrator_of(&self, tenant: &str) -> Result<Caller> {
        let admin = self
            .operator
            .issue("Ida", json!({"tenant_id": tenant, "scopes": ALL}))
            .await?;
        admin
            .call(
                "PUT /api/admin/team/repositories",
                json!({"repositories": ["handbook"]}),
            )
            .await?;
        Ok(admin)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_administrators_export_of_everything_and_a_backup_have_the_records() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/help.md", CONTACTS)?;
    office.import("wiki").await?;
    office
        .run(&office.operator, "backup create --data data --to backups --tenant dev")
        .await?;
    office.erase("--stdin", "555 0142").await?;
    for (caller, scope) in [(&office.cara, ""), (&office.ben, "&project=handbook")] {
        let export = caller.get(&format!("/api/graph/export?format=json{scope}")).await?;
        assert!(export["erased_texts"].is_null(), "{export}");
    }

    let mut copies = Vec::new();
    for format in ["json", "abhi"] {
        let mut export = office.command(
            waggle_tests::workspace::binary()?,
            &format!("export --output all.{format}"),
        );
        export
            .env("WAGGLE_URL", &office.dev.mcp_url)
            .env("WAGGLE_KEY", &office.ben.key);
        assert_eq!(attempt(export).await?.0, 0);
        let admin = office.tenant(format).await?;
        office.run(&admin, &format!("import all.{format}")).await?;
        copies.push(admin);
    }
    let restore = "backup restore-tenant --from backups --tenant dev --into restored --accept-missing";
    let mut command = office.waggle(&office.operator, restore)?;
    command.env("WAGGLE_ADMIN_URL", text(&office.dev.ready, "/admin_url"));
    let (code, _, errors) = attempt(command).await?;
    assert_eq!(code, 0, "{errors}");
    copies.push(office.administrator_of("restored").await?);
    for admin in copies {
        assert!(office.import_as(&admin, "wiki").await?["held_pages"].is_null());
        let stored = admin.get("/api/graph/nodes?project=handbook").await?.to_string();
        assert!(stored.contains(MASKED) && !stored.contains("555 0142"), "{stored}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_masking_would_miss_or_revive_stays_out_whole() -> Result<()> {
    let office = Office::start().await?;
    let page = "# Keys\nThe key is xzq4711y.\n# News\nDmitri is ill, ring zq4711.\n# Fees\nIt costs 49, says zq4711.\n";
    office.write("wiki/a.md", page)?;
    office.import("wiki").await?;
    office
        .cara
        .tool("delete_node", json!({"node_id": office.id_of("Dmitri").await?}))
        .await?;
    let edit = json!({"node_id": office.id_of("49").await?, "content": "It costs 59."});
    office.cara.tool("update_node", edit).await?;
    office.erase("--stdin", "zq4711").await?;
    for _ in 0..2 {
        office.import("wiki").await?;
        assert_eq!(office.texts().await?, [""; 0]);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_erasure_without_a_record_keeps_out_what_it_could_not_search() -> Result<()> {
    for is_by_id in [false, true] {
        let office = Office::start().await?;
        office.write("wiki/a.md", "# Help\nCall 555 0142. The card is 9911 2233.\n")?;
        office.import("wiki").await?;
        let id = office.id_of("card").await?;
        office.erase("--stdin", "555 0142").await?;
        let second = if is_by_id {
            json!({"memory_id": id})
        } else {
            json!({"pattern": "9911 [0-9]+"})
        };
        office.ben.call("POST /api/admin/erasures", second).await?;
        office.import("wiki").await?;
        assert_eq!(office.texts().await?, [""; 0], "by ID: {is_by_id}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_message_stays_deleted_when_its_masking_changes() -> Result<()> {
    let office = Office::start().await?;
    let erase = async |text: &str| office.ben.call("POST /api/admin/erasures", json!({"text": text})).await;
    let message = json!({"role": "user", "content": "Dmitri has 555 0142 and 555 0199", "message_id": "1"});
    let log = json!({"project": "handbook", "session_id": "log", "messages": [message]});
    let import = async || {
        office
            .ben
            .call("POST /api/transcripts/handoff?first_position=0", log.clone())
            .await?;
        anyhow::Ok(office.ben.get("/api/graph/export?format=json").await?["transcripts"].clone())
    };
    let first = erase("555 0142").await?;
    let stored = import().await?;
    let route = format!("DELETE /api/transcripts/{}", text(&stored, "/0/transcript_id"));
    office.ben.call(&route, json!({})).await?;
    erase("555 0199").await?;
    assert_eq!(import().await?, json!([]));
    let lift = format!("DELETE /api/admin/erasures/texts/{}", text(&first, "/receipt"));
    office.ben.call(&lift, json!({})).await?;
    assert_eq!(import().await?, json!([]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_erasure_renews_its_record() -> Result<()> {
    let (office, first) = Office::after_erasure().await?;
    let before = office.ben.get("/api/admin/erasures/texts").await?;
    assert_eq!(office.erase("--stdin", "555-0142").await?["receipt"], first["receipt"]);
    let after = office.ben.get("/api/admin/erasures/texts").await?;
    assert!(
        text(&after, "/records/0/erased_at") > text(&before, "/records/0/erased_at"),
        "{after}"
    );
    assert!(after["records"][1].is_null(), "{after}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_beyond_the_limit_succeeds_and_its_page_waits() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/help.md", CONTACTS)?;
    office.import("wiki").await?;
    let records = (0..5_000_u128).map(|number| ErasedText {
        id: ErasedId::from_bytes(number.to_be_bytes()),
        erased_at: Millis(1),
        hash: TextHash::of(&format!("secret {number}"), [1; 16]),
    });
    let header = backup::Header {
        tenant_id: "other".to_owned(),
        exported_at: Millis(1),
        read_at: String::new(),
        scope: Default::default(),
        embedding_model_id: String::new(),
        rules_version: 1,
        erased_texts: records.collect(),
    };
    backup::Writer::new(std::fs::File::create(office.path("full.json"))?, &header)?.finish()?;
    let (code, _, errors) = attempt(office.waggle(&office.cara, "import full.json")?).await?;
    assert!(code != 0 && errors.contains("administrator"), "{errors}");
    office.run(&office.ben, "import full.json").await?;

    let erased = office.erase("--stdin", "555 0142").await?;
    assert!(
        erased["memories"] == 1 && text(&erased, "/not_recorded").contains("limit"),
        "{erased}"
    );
    office.write("wiki/help.md", CONTACTS.replace("Call", "Ring"))?;
    assert_eq!(office.import("wiki").await?["held_pages"][0]["path"], "help.md");
    Ok(())
}
