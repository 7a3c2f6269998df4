//! A memory's attributes, apart from its caller's tags.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::site::{Site, eventually};

use super::team::Team;
use super::{Member, text};

const RULE: &str = "Cool the kiln for two days";

impl Member {
    /// The extension of the rule, as an export has it.
    async fn attributes(&self) -> Result<Value> {
        let export: Value = serde_json::from_str(&self.export().await?)?;
        let mut nodes = export["nodes"].as_array().into_iter().flatten();
        let rule = nodes.find(|node| node["content"] == RULE);
        Ok(rule.map_or(Value::Null, |rule| rule["attributes"].clone()))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attribute_of_a_later_release_survives_every_copy() -> Result<()> {
    let (first, middle, last) = (Team::start().await?, Team::start().await?, Team::start().await?);
    let [a, b, c] = [&first, &middle, &last].map(|team| Site::of(&team.dev.ready));
    let (a, b, c) = (a?, b?, c?);
    a.join(&b, None).await?;
    let invited = b.run("invite c").await?;
    c.run(&format!("accept {}", text(&invited, "/invitation"))).await?;
    for (site, peer) in [(&a, "b"), (&b, "a"), (&b, "c"), (&c, "b")] {
        site.run(&format!("share {peer} p --transit --tenant-id dev")).await?;
    }
    let (id, expected) = (
        "018f3c5a-0000-7000-8000-0000000000a1",
        json!({"folder": ["kiln"], "reviewer": ["ana"]}),
    );
    let note = format!(
        "---\nnode_id: {id}\nproject: p\nnode_type: concept\nversion: 1\ntags: [constraint]\n\
         attributes: [folder=kiln, reviewer=ana]\n---\n\n# Kiln\n\n## Content\n\n{RULE}\n"
    );
    let vault = json!({"kiln.md": note}).to_string();
    first
        .lead
        .tool("import_markdown_vault", json!({"content": vault}))
        .await?;
    let rule = json!({"id": id});
    let has_it = async |member: &Member| {
        let found = member.attributes().await?;
        ensure!(found == expected, "{found}");
        Ok(())
    };
    eventually(async || has_it(&last.lead).await).await?;

    // The site in the middle changes the tags, and so writes the record again.
    middle
        .lead
        .tool("update_node", json!({"node_id": id, "tags": ["glaze"]}))
        .await?;
    for team in [&first, &last] {
        eventually(async || {
            ensure!(team.lead.reread(&rule).await?["tags"] == json!(["constraint", "glaze"]));
            has_it(&team.lead).await
        })
        .await?;
    }

    first.lead.delete(&rule).await?;
    first.lead.untrash(&rule).await?;
    has_it(&first.lead).await?;
    first.back_up("")?;
    assert_eq!(first.restore("--into copy", "").await?.0, 0);
    has_it(&first.reader_of("copy").await?).await?;

    let elsewhere = Team::start().await?;
    let (_, export) = first.lead.send("GET /api/graph/export?format=json", &"").await?;
    assert_eq!(elsewhere.lead.send("POST /api/graph/import", &export).await?.0, 200);
    has_it(&elsewhere.lead).await?;
    has_it(&first.recover().await?.lead).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_callers_tags_come_back_whole_and_change_nothing_else() -> Result<()> {
    let team = Team::start().await?;
    let own = json!([
        "category:travel",
        "constraint",
        "curated",
        "demoted",
        "observed",
        "todo"
    ]);
    let note = json!({"project": "p", "label": RULE, "content": RULE, "node_type": "fact", "tags": own});
    let note = team.leaver.tool("store_node", note).await?;
    let line = async || anyhow::Ok(team.stayer.get("/api/page?project=p").await?["lines"][0].clone());
    let search = async |tags: Value| {
        let query = json!({"project": "p", "query": "kiln", "tags": tags});
        anyhow::Ok(team.stayer.call("POST /api/search", query).await?["results"][0]["tags"].clone())
    };
    for _ in 0..2 {
        assert_eq!(search(json!(["todo", "Curated"])).await?, own);
        let line = line().await?;
        assert_eq!((text(&line, "/section"), text(&line, "/origin")), ("Notes", "explicit"));
        assert!(text(&line, "/text").contains("[by Leaver]"), "{line}");
        team.leaver
            .tool("update_node", json!({"node_id": note["id"], "tags": own}))
            .await?;
    }

    // Merges give it more tags than one call may add, and it becomes a rule.
    for side in ["a", "b"] {
        let tags = Vec::from_iter((0..20).map(|number| format!("{side}{number}")));
        let again = json!({"project": "p", "label": RULE, "content": RULE, "node_type": "trap", "tags": tags});
        team.leaver.tool("store_node", again).await?;
    }
    let mut tags = team.leaver.reread(&note).await?["tags"].clone();
    tags.as_array_mut()
        .into_iter()
        .for_each(|tags| tags.push(json!("pinned")));
    for (tags, is_pinned) in [(tags, true), (json!(["glaze"]), true), (json!(["glaze"]), false)] {
        team.leaver
            .tool("update_node", json!({"node_id": note["id"], "tags": tags}))
            .await?;
        let line = line().await?;
        assert_eq!(
            (text(&line, "/section"), line["pinned"] == true),
            ("Traps", is_pinned),
            "{line}"
        );
    }
    assert_eq!(search(json!([])).await?, json!(["glaze", "trap"]));
    let too_many = json!({"node_id": note["id"], "tags": Vec::from_iter((0..33).map(|number| number.to_string()))});
    assert_eq!(team.leaver.status("POST /api/tools/update_node", too_many).await?, 400);
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn redaction_and_erasure_reach_the_texts_of_attributes() -> Result<()> {
    let team = Team::start().await?;
    team.policy("[redaction]\nmask = ['credentials']\n").await?;
    let store = async |member: &Member, content: &str, branch: &str, tag: &str| {
        let note = json!({"project": "p", "label": content, "content": content, "node_type": "fact", "branch": branch, "tags": [tag]});
        member.tool("store_node", note).await
    };
    let token = format!("ghp_{}", "Zq3".repeat(12));
    store(&team.stayer, "The wheel wobbles", &format!("try/{token}"), "wheel").await?;
    store(&team.stayer, "Clay is delivered", "zebrafish-clay", "clay").await?;
    store(&team.stayer, RULE, "", "todo").await?;
    store(&team.leaver, RULE, "", "choice:quokka").await?;
    let before = team.lead.export().await?;
    assert!(!before.contains(&token) && before.contains("zebrafish") && before.contains("quokka"));

    // The key of an attribute is nobody's text.
    team.erase("--stdin", "branch").await?;
    team.erase("--stdin", "zebrafish").await?;
    team.erase_leaver().await?;
    let after = team.lead.export().await?;
    assert!(
        after.contains("wobbles") && !after.contains("zebrafish") && !after.contains("quokka"),
        "{after}"
    );
    assert_eq!(team.lead.attributes().await?, json!({"tag": ["todo"]}));
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_word_that_only_a_folder_a_branch_or_a_stored_sentence_has_is_redacted_and_erased() -> Result<()> {
    let team = Team::start().await?;
    team.policy("[redaction]\nmask = ['credentials']\n").await?;
    let token = format!("ghp_{}", "Zq3".repeat(12));
    let places = [
        ("folder", "quokka"),
        ("branch", "zebrafish"),
        ("line_sentence", "axolotl"),
    ];
    for (number, (key, word)) in places.into_iter().enumerate() {
        let note = format!(
            "---\nnode_id: 018f3c5a-0000-7000-8000-0000000000b{number}\nproject: p\nnode_type: concept\nversion: 1\n\
             attributes: [{key}={word} {token}]\n---\n\n# Kiln {number}\n\n## Content\n\nKiln {number} is warm\n"
        );
        let vault = json!({"kiln.md": note}).to_string();
        team.lead
            .tool("import_markdown_vault", json!({"content": vault}))
            .await?;
    }
    for (key, word) in places {
        let before = team.lead.export().await?;
        assert!(before.contains(word) && !before.contains(&token), "{key}: {before}");
        team.erase("--stdin", word).await?;
        let after = team.lead.export().await?;
        assert!(!after.contains(word), "{key}: {after}");
    }
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_for_all_repositories_reaches_no_end_user() -> Result<()> {
    let team = Team::start().await?;
    team.lead.store(".all", "rule", RULE).await?;
    team.lead
        .store("shop/users", "fact", "The kiln is open to visitors")
        .await?;
    let read = async |project: &str| {
        let query = json!({"project": project, "query": "When is the kiln open, and how long does it cool?"});
        anyhow::Ok(team.lead.call("POST /api/context", query).await?.to_string())
    };
    let (customer, colleague) = (read("shop/users/ida").await?, read("p").await?);
    assert!(
        customer.contains("visitors") && !customer.contains("two days"),
        "{customer}"
    );
    assert!(colleague.contains("two days"), "{colleague}");
    team.dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tag_that_once_chose_a_category_gets_a_warning_with_the_kind_to_send() -> Result<()> {
    let team = Team::start().await?;
    for (tag, kind) in [
        ("constraint", "rule"),
        ("requirement", "rule"),
        ("trap", "trap"),
        ("todo", "question"),
    ] {
        for sent in ["note", kind] {
            let project = format!("{tag}-{sent}");
            let write = json!({"project": project, "label": RULE, "content": RULE, "node_type": sent, "tags": [tag]});
            let stored = team.leaver.tool("store_node", write).await?;
            let change = json!({"node_id": stored["id"], "tags": [tag, "kiln"]});
            let updated = team.leaver.tool("update_node", change).await?;
            for reply in [stored, updated] {
                let warning = reply["warnings"][0].as_str().unwrap_or_default();
                if sent == kind {
                    assert_eq!(warning, "");
                } else {
                    assert!(
                        warning.starts_with("plain_tag: ") && warning.ends_with(&format!("node_type '{kind}'")),
                        "{reply}"
                    );
                }
            }
        }
    }
    Ok(())
}
