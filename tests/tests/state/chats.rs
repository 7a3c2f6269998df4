//! A chat can be found, but does not overrule a note.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_tests::company::{Caller, note};

use super::{Office, ask, days_ago, lines, store};

async fn say(speaker: &Caller, project: &str, session: &str, said: &str, answer: &str) -> Result<Value> {
    let turn = json!({"project": project, "session_id": session, "user_message": said, "assistant_response": answer});
    speaker.tool("observe_conversation", turn).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_remark_comes_first_but_marks_no_note_and_a_stated_change_closes_one() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    store(
        ben,
        "We decided to use PostgreSQL",
        json!({"node_type": "decision", "valid_from": "9 days ago"}),
    )
    .await?;
    say(cara, "port", "one", "We decided to use MySQL.", "Noted.").await?;
    let found = ask(ben, "Do we use PostgreSQL?").await?;
    assert!(
        lines(&found)[0].contains("MySQL") && found.contains("PostgreSQL"),
        "{found}"
    );
    assert!(!found.contains("conflict") && !found.contains("outdated"), "{found}");
    let conflicts = ben.tool("list_conflicts", json!({})).await?;
    assert_eq!(conflicts["conflicts"], json!([]));

    // Whoever confirms the remark makes it a note.
    let listed = ben.tool("query_graph", json!({"node_types": ["decision"]})).await?;
    let confirmed = ben
        .tool(
            "update_node",
            json!({"node_id": listed["nodes"][0]["id"], "confirm": true}),
        )
        .await?;
    assert_eq!(confirmed["conflicts"][0]["state"], "open", "{confirmed}");

    let closed = store(ben, "We use MongoDB for sessions", days_ago(9)).await?;
    say(cara, "port", "two", "We're no longer using MongoDB.", "Noted.").await?;
    assert_eq!(ben.get(&format!("/api/graph/nodes/{closed}")).await?["state"], "closed");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn remarks_follow_the_notes_of_a_briefing_as_far_as_room_is_left() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    say(cara, "port", "one", "We decided to use Typesense for search.", "Noted.").await?;
    let brief = async |tokens: u32| {
        ben.agent("prime_context", json!({"project": "port", "token_budget": tokens}))
            .await
    };
    let only_chats = brief(2_000).await?;
    assert!(only_chats.contains("## Decisions in force"), "{only_chats}");

    for cargo in "coal grain timber steel salt wool fish cars oil sand wine tea glass paper".split(' ') {
        store(
            ben,
            &format!("The shed for {cargo} is beside the weighbridge"),
            days_ago(30),
        )
        .await?;
    }
    let both = brief(2_000).await?;
    let (notes, chats) = both.split_once("## Said in conversations").unwrap_or_default();
    assert!(
        lines(notes).len() == 14 && chats.contains("Typesense") && !both.contains("Decisions"),
        "{both}"
    );
    let short = brief(250).await?;
    assert!(short.contains("weighbridge") && !short.contains("Typesense"), "{short}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_briefing_names_the_persons_own_last_conversations() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    say(
        ben,
        ".personal",
        "trip",
        "Help me plan the ferry trip to Gotland.",
        "Which week?",
    )
    .await?;
    say(
        ben,
        "port",
        "offer",
        "Draft the offer for the new pontoon.",
        "Here is an outline.",
    )
    .await?;
    say(
        ben,
        "port",
        "offer",
        "Make the second part shorter.",
        "It now has four lines.",
    )
    .await?;
    say(cara, "port", "hers", "Where is the spare anchor kept?", "In shed two.").await?;
    let briefing = ben.agent("prime_context", json!({})).await?;
    let (_, section) = briefing.split_once("## Your last conversations").unwrap_or_default();
    let last = lines(section);
    assert!(last.len() >= 2 && !briefing.contains("anchor"), "{briefing}");
    assert!(
        last[0].contains("pontoon") && last[0].contains("shorter") && last[1].contains("Gotland"),
        "{briefing}"
    );
    let replay = ben
        .agent("memory_replay", json!({"memory_id": last[0].split(' ').next()}))
        .await?;
    assert!(replay.contains("four lines"), "{replay}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_is_shown_the_three_nearest_notes_of_any_open_project() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    for vehicle in ["bus", "lorry", "tractor", "caravan"] {
        store(
            ben,
            &format!("The ferry toll for a {vehicle} depends on its length"),
            json!({}),
        )
        .await?;
    }
    ben.store("prices", "The ferry toll for a car is 12 euros").await?;
    say(ben, "port", "one", "The ferry toll for a bike is 3 euros.", "Noted.").await?;
    let reply = cara
        .agent("store_node", note("port", "A car now pays a ferry toll of 14 euros"))
        .await?;
    assert!(
        lines(&reply).len() == 3 && reply.contains("12 euros") && !reply.contains("bike"),
        "{reply}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answers_repetition_outlives_no_replaced_note_at_either_door() -> Result<()> {
    let office = Office::start().await?;
    let (ben, cara) = (&office.ben, &office.cara);
    let old = store(ben, "The hotel limit is 150 euros", json!({})).await?;
    let answer = "The hotel limit is 150 euros per night for all staff.";
    say(cara, "port", "one", "Thanks.", answer).await?;
    let messages = json!([{"role": "user", "content": "I prefer trains."}, {"role": "assistant", "content": answer}]);
    let handoff = json!({"project": "port", "session_id": "two", "messages": messages});
    cara.call("POST /api/transcripts/handoff", handoff).await?;
    store(ben, "The hotel limit is 170 euros", json!({"supersedes": [old]})).await?;
    let current = ben.get("/api/graph/nodes?project=port").await?["nodes"].to_string();
    assert!(current.contains("170 euros") && current.contains("trains"), "{current}");
    assert!(!current.contains("150 euros"), "{current}");
    Ok(())
}
