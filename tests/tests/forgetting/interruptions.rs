//! A request to forget stays hidden, whatever happens between the deletion and the chat's recording.

use anyhow::Result;
use serde_json::json;
use waggle_tests::server::Dev;

use super::{Office, chat, everything, forget_as_asked, note};

const NOTE: &str = "The landlord is suing us over the kiln's chimney.";
const REQUEST: &str = "Please drop that business of the landlord's lawsuit about the chimney.";

impl Office {
    fn restart(mut self) -> Result<Self> {
        self.dev.stop()?;
        self.dev = Dev::start(&self.folder.path().join("data"))?;
        self.ben = self.ben.at(&self.dev);
        Ok(self)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restart_one_similar_chat_is_refused() -> Result<()> {
    let office = Office::start().await?;
    forget_as_asked(&office.ben, &note(&office.ben, "shop", NOTE).await?, REQUEST).await?;
    let office = office.restart()?;
    assert!(
        !chat(&office.ben, "shop", "The canteen closes at two.", "Noted.")
            .await?
            .contains("not_kept")
    );
    assert!(chat(&office.ben, "shop", REQUEST, "Done.").await?.contains("not_kept"));
    let left = everything(&office.ben, "shop").await?;
    assert!(left.contains("canteen") && !left.contains("lawsuit"), "{left}");

    let office = office.restart()?;
    let similar = "The landlord has repaired the chimney of the kiln.";
    assert!(!chat(&office.ben, "shop", similar, "Good.").await?.contains("not_kept"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quote_outlasts_an_unrelated_erasure_and_a_services_change_of_key() -> Result<()> {
    let office = Office::start().await?;
    let bot = office.operator.issue("Bot", json!({"service": true})).await?;
    let other_key = office.operator.issue("Bot", json!({"person": bot.id})).await?;
    forget_as_asked(&bot, &note(&bot, "shop", NOTE).await?, REQUEST).await?;
    for selector in [json!({"text": "some other text"}), json!({"session_id": "another"})] {
        office.cara.call("POST /api/admin/erasures", selector).await?;
    }
    let reply = chat(&other_key, "shop", &format!("{REQUEST} Then order more clay."), "Done.").await?;
    let left = everything(&office.ben, "shop").await?;
    assert!(left.contains("clay") && !left.contains("lawsuit"), "{reply} {left}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_may_say_i_but_may_not_name_somebody_else() -> Result<()> {
    for (said, stays) in [
        ("Karl glazes the large bowls for Lisbon.", true),
        ("I glaze the large bowls for Lisbon.", false),
    ] {
        let office = Office::start().await?;
        chat(&office.ben, "shop", said, "Noted.").await?;
        let stored = note(&office.ben, "shop", "Ines glazes the large bowls for Lisbon.").await?;
        forget_as_asked(&office.ben, &stored, "Forget that note.").await?;
        assert_eq!(
            everything(&office.cara, "shop").await?.contains("bowls"),
            stays,
            "{said}"
        );
    }
    Ok(())
}
