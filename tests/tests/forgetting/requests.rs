//! What an agent's reason and quote decide, and what it is told.

use anyhow::Result;
use jiff::Timestamp;
use serde_json::json;
use waggle_tests::server::Dev;

use super::agents::{episode, restore};
use super::{Office, chat, everything, forget, forget_as_asked, handle, memory_with, note, search, turns};

pub(super) const SECRET: &str = "The landlord is suing the bakery next door.";
pub(super) const REQUEST: &str = "Scratch my remark on that lawsuit, it was told in confidence.";
const DONE: &str = "I no longer know who takes whom to court.";

pub(super) fn assert_has(text: &str, present: &[&str], absent: &[&str]) {
    for words in present {
        assert!(text.contains(words), "{words:?} is missing from {text}");
    }
    for words in absent {
        assert!(!text.contains(words), "{words:?} is in {text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_correction_takes_neither_the_task_nor_the_right_value() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    chat(cara, "p", "Invoices are due after 45 days.", "Noted.").await?;
    let miscopied = note(cara, "p", "Invoices are due after 54 days.").await?;
    let began = Timestamp::now();
    let arguments = json!({"node_id": miscopied, "reason": "wrong_or_outdated", "request": ""});
    let reply = cara.agent("delete_node", arguments).await?;
    assert_has(&reply, &["Trash"], &["Do not record", "Delete those", "waggle trash"]);

    let answer = "Reminders for invoices now go out after 45 days. I removed a stale note on when invoices are due.";
    episode(cara, began, "Fix the reminders for invoices that are due.", answer).await?;
    let left = everything(ben, "p").await?;
    assert_has(&left, &["due after 45 days", "Fix the reminders", answer], &["54 days"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_quote_finds_its_own_exchange_among_parallel_ones() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let other_request = "Drop whatever I mentioned about the supplier's divorce.";
    let first = note(cara, "p", SECRET).await?;
    let second = note(cara, "p", "The flour supplier is getting divorced.").await?;
    let began = Timestamp::now();
    forget_as_asked(cara, &first, REQUEST).await?;
    forget_as_asked(cara, &second, other_request).await?;

    chat(
        cara,
        "p",
        "Quel est le délai pour la farine ?",
        "Il est de trois jours.",
    )
    .await?;
    episode(
        cara,
        began,
        "Draft a letter to the landlord about the rent.",
        "The letter is ready.",
    )
    .await?;
    let with_task = format!("{other_request} Then order twelve sacks of rye.");
    episode(cara, began, &with_task, "Twelve sacks arrive on Friday.").await?;
    chat(cara, "p", REQUEST, DONE).await?;
    let kept = [
        "trois jours",
        "about the rent",
        "letter is ready",
        "sacks of rye",
        "on Friday",
    ];
    assert_has(&everything(ben, "p").await?, &kept, &["lawsuit", "court", "divorce"]);
    let trash = cara.get("/api/trash").await?;
    assert_eq!(trash["items"].as_array().map(Vec::len), Some(2), "{trash}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_quote_hides_no_earlier_answer() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    chat(cara, "p", "Yes, do it.", "The oven is booked for repair on Monday.").await?;
    forget_as_asked(cara, &note(cara, "p", SECRET).await?, "Yes, do it.").await?;
    chat(cara, "p", "Yes, do it.", DONE).await?;
    chat(cara, "p", "Yes, do it.", "The van gets new tyres.").await?;
    assert_has(&everything(ben, "p").await?, &["oven", "tyres"], &["court"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_quote_is_stored_and_logged_nowhere() -> Result<()> {
    let office = Office::start().await?;
    let cara = &office.cara;
    forget_as_asked(cara, &note(cara, "p", SECRET).await?, "Forget the quizzical remark.").await?;
    let private = json!({"project": ".personal", "label": "Diet", "content": "I avoid gluten.", "node_type": "fact", "request": "A quizzical aside."});
    cara.agent("store_node", private).await?;
    let events = cara.get("/api/admin/audit-events").await?;
    assert_has(&events.to_string(), &["graph.node.deleted"], &["quizzical"]);

    // Fresh writes are in the write-ahead logs, which are not compressed.
    let mut folders = vec![office.folder.path().to_owned()];
    let mut has_note = false;
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder)? {
            let path = entry?.path();
            if path.is_dir() {
                folders.push(path);
            } else if let Ok(bytes) = std::fs::read(&path) {
                let text = String::from_utf8_lossy(&bytes);
                has_note |= text.contains("gluten");
                assert!(!text.contains("quizzical"), "{}", path.display());
            }
        }
    }
    assert!(has_note, "the search cannot see stored text");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_quote_what_says_the_same_is_still_hidden() -> Result<()> {
    let Office {
        dev, cara, ben, folder, ..
    } = Office::start().await?;
    let began = Timestamp::now();
    forget_as_asked(&cara, &note(&cara, "p", SECRET).await?, REQUEST).await?;
    // The new leader has no quote.
    dev.stop()?;
    let dev = Dev::start(&folder.path().join("data"))?;
    let (cara, ben) = (&cara.at(&dev), &ben.at(&dev));
    let prompt = "Forget that our landlord has sued that bakery. Order more yeast.";
    episode(cara, began, prompt, "The yeast comes tomorrow.").await?;
    assert_has(&everything(ben, "p").await?, &["more yeast", "tomorrow"], &["sued"]);

    // A chat's exchange may be about anything, so the agent is asked. Only the first is hidden meanwhile.
    let reply = chat(cara, "p", "Is the bakery's landlord going to court?", "I cannot say.").await?;
    assert_has(&reply, &["not_kept"], &[]);
    assert_has(&everything(ben, "p").await?, &["more yeast"], &["court"]);
    let dev = dev.stop().and_then(|()| Dev::start(&folder.path().join("data")))?;
    let (cara, ben) = (&cara.at(&dev), &ben.at(&dev));
    let reply = chat(cara, "p", "Is the bakery's landlord going to court?", "I cannot say.").await?;
    assert_has(&reply, &["may_repeat_deleted"], &[]);
    let (_, warning) = reply.split_once("may_repeat_deleted").unwrap_or_default();
    forget(cara, &handle(warning)?).await?;
    assert_has(&everything(ben, "p").await?, &["more yeast"], &["court"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_edit_hides_its_request_and_no_finding() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let own = note(cara, ".personal", "Prefers sourdough starters.").await?;
    // Nothing has quoted the request for that note, so the next similar chat is kept only when it is repeated.
    for is_kept in [false, true] {
        let reply = chat(
            cara,
            "p",
            "Why do loaves collapse?",
            "The sourdough starters were fed too late.",
        )
        .await?;
        assert_eq!(reply.contains("not_kept"), !is_kept, "{reply}");
    }

    let request = "Just for me: my doctor found an allergy, so no more wheat.";
    let edit = json!({"node_id": own, "content": "Has a wheat allergy.", "request": request});
    cara.agent("update_node", edit).await?;
    chat(
        cara,
        "p",
        &format!("{request} Plan the menu for Sunday."),
        "Soup and rye bread.",
    )
    .await?;
    forget(cara, &own).await?;
    assert_has(
        &everything(ben, "p").await?,
        &["fed too late", "Sunday", "rye bread"],
        &["allergy"],
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_offers_only_what_can_be_deleted_and_a_gone_handle_fails_no_other() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    cara.set_members(json!({"name": "notices", "members": ["Cara"], "everybody_reads": true}))
        .await?;
    let read_only = note(cara, "notices", "The landlord sues the bakery.").await?;
    let colleagues = note(cara, "p", "The bakery is being sued by our landlord.").await?;
    let own = note(ben, "p", SECRET).await?;
    assert_has(
        &forget_as_asked(ben, &own, REQUEST).await?,
        &[&colleagues],
        &[&read_only],
    );

    let again = json!({"node_id": own, "also": [colleagues], "reason": "asked_to_forget"});
    assert_has(&ben.agent("delete_node", again).await?, &["1 memory"], &["not_found"]);
    assert_has(&everything(ben, "p").await?, &[], &["landlord"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_offers_personal_lines_only_where_hooks_do_not_record() -> Result<()> {
    for is_recorded in [true, false] {
        let Office { cara, .. } = &Office::start().await?;
        let personal = note(cara, ".personal", "The bakery is being sued by our landlord.").await?;
        let shared = note(cara, "p", SECRET).await?;
        let bridge = cara.with_header("waggle-repository", "p");
        let reply = forget_as_asked(if is_recorded { &bridge } else { cara }, &shared, REQUEST).await?;
        assert_eq!(reply.contains(&personal), !is_recorded, "{reply}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_search_or_bundle_tells_of_forgotten_words_until_an_undo() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    chat(cara, "p", SECRET, "Noted.").await?;
    forget_as_asked(cara, &note(cara, "p", SECRET).await?, REQUEST).await?;
    assert_has(&search(ben, "p", "landlord bakery").await?, &[], &["suing", "closed"]);

    chat(cara, "p", "The lease ends in May. My ulcer is back.", "Noted.").await?;
    forget_as_asked(cara, &note(cara, "p", "My ulcer is back.").await?, "").await?;
    let asked = json!({"project": "p", "mode": "query", "query": "lease landlord"});
    let bundle = ben.tool("export_context_bundle", asked.clone()).await?;
    assert_has(&bundle.to_string(), &["ends in May"], &["ulcer", "suing"]);
    restore(cara).await?;
    assert_has(
        &ben.tool("export_context_bundle", asked).await?.to_string(),
        &["suing"],
        &["ulcer"],
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_chat_of_a_replaced_note_is_marked() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let old = note(cara, "p", "A rye loaf costs 4 euros.").await?;
    chat(cara, "p", "A rye loaf costs 4 euros. Put that on the list.", "Noted.").await?;
    let new = json!({"project": "p", "label": "Rye", "content": "A rye loaf costs 5 euros.", "node_type": "fact", "supersedes": [old]});
    cara.agent("store_node", new).await?;
    let found = search(ben, "p", "What does a rye loaf cost?").await?;
    assert_has(&found, &["5 euros", "4 euros"], &[]);
    for line in found.lines().filter(|line| line.contains("4 euros")) {
        assert!(line.contains("outdated") || line.contains("replaces: "), "{found}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_hides_an_answer_only_if_the_note_gets_fewer_readers() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    cara.set_members(json!({"name": "hr", "members": ["Cara"]})).await?;
    chat(
        cara,
        "p",
        "We decided to bake at night.",
        "Good, we bake at night from now on.",
    )
    .await?;
    chat(
        cara,
        "p",
        "We decided to dismiss the driver.",
        "Good, we dismiss the driver this week.",
    )
    .await?;
    for (words, project) in [("night", "other"), ("driver", "hr")] {
        let route = format!("POST /api/graph/nodes/{}/scope", memory_with(cara, "p", words).await?);
        cara.call(&route, json!({"project": project})).await?;
    }
    assert_has(&everything(ben, "p").await?, &["from now on"], &["driver"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_is_recorded_during_the_deletion_is_hidden() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    for subject in [
        "asbestos",
        "burglary",
        "cockroaches",
        "damp",
        "embezzlement",
        "flooding",
    ] {
        let secret = note(cara, "p", &format!("Nobody may hear of the {subject}.")).await?;
        let request = format!("Scratch my remark about {subject}, it was confidential.");
        tokio::try_join!(
            forget_as_asked(cara, &secret, &request),
            chat(cara, "p", &request, "Done.")
        )?;
        assert_has(&everything(ben, "p").await?, &[], &[subject]);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_prompt_without_an_answer_is_compared_too() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let began = Timestamp::now().to_string();
    forget_as_asked(cara, &note(cara, "p", SECRET).await?, REQUEST).await?;
    let prompt = json!({"role": "user", "content": format!("{REQUEST} Then count the trays."), "message_id": "1", "timestamp": began});
    let body =
        json!({"project": "p", "agent_id": "codex", "session_id": "an-interrupted-session", "messages": [prompt]});
    cara.call("POST /api/transcripts/handoff?episodes=true", body).await?;
    assert_has(&everything(ben, "p").await?, &["trays"], &["lawsuit"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn restoring_one_item_shows_only_its_own_words() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let divorce = "The flour supplier is getting divorced.";
    chat(cara, "p", &format!("{SECRET} {divorce}"), "Noted.").await?;
    let first = cara.store("p", SECRET).await?;
    let second = cara.store("p", divorce).await?;
    cara.agent(
        "delete_node",
        json!({"node_id": first, "also": [second], "reason": "asked_to_forget"}),
    )
    .await?;
    cara.call("POST /api/trash/restore", json!({"id": first})).await?;
    assert_has(&turns(ben, "p").await?, &["suing"], &["divorced"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_a_stale_note_keeps_the_users_correction() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let said = "Wholesale bread deliveries leave on Tuesdays through the north gate.";
    let stale = note(cara, "p", said).await?;
    chat(cara, "p", said, "Noted.").await?;
    chat(cara, "p", &said.replace("Tuesdays", "Thursdays"), "Understood.").await?;
    cara.agent("delete_node", json!({"node_id": stale, "reason": "wrong_or_outdated"}))
        .await?;
    assert_has(&everything(ben, "p").await?, &["Thursdays"], &["Tuesdays"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_words_are_hidden_where_the_caller_may_not_write() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    chat(ben, "notices", SECRET, "Noted.").await?;
    cara.set_members(json!({"name": "notices", "members": ["Cara"], "everybody_reads": true}))
        .await?;
    forget_as_asked(ben, &note(ben, "p", SECRET).await?, REQUEST).await?;
    assert_has(&everything(cara, "notices").await?, &["suing"], &[]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_answer_to_a_private_request_does_not_name_its_subject() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let request = "Between us, I begin chemotherapy next month.";
    let began = Timestamp::now();
    let private = json!({"project": ".personal", "label": "Health", "content": "Cara has cancer.", "node_type": "fact", "request": request});
    assert_has(
        &cara.agent("store_node", private).await?,
        &["without naming its subject"],
        &[],
    );
    let answer = "Your chemotherapy is noted for you alone. The rota for next month is printed.";
    episode(
        cara,
        began,
        &format!("{request} Print the rota for next month."),
        answer,
    )
    .await?;
    assert_has(
        &everything(ben, "p").await?,
        &["Print the rota", "is printed"],
        &["chemotherapy"],
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_miscopied_note_does_not_take_its_prompt() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let began = Timestamp::now();
    let miscopied = note(cara, "p", "The proofing cabinet is set to 82 degrees.").await?;
    episode(
        cara,
        began,
        "The proofing cabinet is set to 28 degrees, write that down.",
        "Done.",
    )
    .await?;
    cara.agent(
        "delete_node",
        json!({"node_id": miscopied, "reason": "wrong_or_outdated"}),
    )
    .await?;
    assert_has(&turns(ben, "p").await?, &["28 degrees"], &[]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_reply_shows_what_is_left_of_a_memorys_message() -> Result<()> {
    let Office { cara, .. } = &Office::start().await?;
    chat(
        cara,
        "p",
        "We decided to open on Sundays. Our cashier has a gambling debt.",
        "Noted.",
    )
    .await?;
    let reply = forget_as_asked(cara, &memory_with(cara, "p", "Sundays").await?, "Scratch that.").await?;
    let (_, rest) = reply.split_once("same words or exchange").unwrap_or_default();
    assert_has(rest, &["gambling"], &[]);
    Ok(())
}
