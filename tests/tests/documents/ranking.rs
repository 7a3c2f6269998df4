//! Documents beside notes and a group's conversations.

use anyhow::Result;
use serde_json::json;

use super::Office;

impl Office {
    /// Twelve long sections on one subject.
    async fn import_specification(&self) -> Result<()> {
        let filler =
            "The ingestion pipeline reads each batch, validates its records and writes them to the warehouse. ";
        for page in 0..12 {
            let text = format!(
                "# Part {page}\nThe ingestion pipeline retries a failed batch. {}",
                filler.repeat(8)
            );
            self.write(&format!("wiki/{page}.md"), text)?;
        }
        self.import("wiki").await.map(drop)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_channels_question_comes_with_its_answers_beside_many_sections() -> Result<()> {
    let office = Office::start().await?;
    office.import_specification().await?;
    let said = [
        ("Ada", "Lunch has arrived in the kitchen."),
        ("Ben", "Should the ingestion pipeline retry a failed batch at night?"),
        ("Cy", "No."),
        ("Ada", "Hm."),
        ("Cy", "Finance locks those tables until six."),
    ];
    let messages = said.map(|(name, content)| json!({"role": "user", "name": name, "content": content}));
    let channel = json!({"project": "handbook", "session_id": "channel", "messages": messages});
    office.cara.call("POST /api/transcripts/handoff", channel).await?;

    let query = json!({"query": "Does the ingestion pipeline retry a failed batch?"});
    let found = office.ben.agent("query_graph", query).await?;
    let places = ["at night?", "No.", "until six"].map(|words| found.find(words));
    assert!(places[0].is_some() && places.is_sorted(), "{found}");
    assert!(found.contains("Part ") && !found.contains("Hm."), "{found}");
    assert_eq!(found.matches("at night?").count(), 1, "{found}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_shared_word_in_a_long_section_is_a_weak_hit() -> Result<()> {
    let office = Office::start().await?;
    office.import_specification().await?;
    for (query, is_weak) in [
        ("Who holds the world records in swimming?", true),
        ("Where are validated records written?", false),
    ] {
        let found = office.ben.tool("query_graph", json!({"query": query})).await?;
        assert_eq!(found["weak"] == true, is_weak, "{found}");
    }
    Ok(())
}
