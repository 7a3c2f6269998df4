//! One key writes the exchanges of all of an application's users, and a request to forget concerns only one of them.

use anyhow::Result;
use serde_json::json;

use super::agents::restore;
use super::requests::{REQUEST, SECRET, assert_has};
use super::{Office, chat, everything, forget_as_asked, note, turns};

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_offers_no_words_of_an_end_user() -> Result<()> {
    let Office { cara, ben, .. } = &Office::start().await?;
    let customers = note(cara, "p/users/ada", "The landlord sues the bakery.").await?;
    let colleagues = note(cara, "p", "The bakery is being sued by our landlord.").await?;
    let own = note(ben, "p", SECRET).await?;
    assert_has(
        &forget_as_asked(ben, &own, REQUEST).await?,
        &[&colleagues],
        &[&customers],
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn forgetting_one_end_users_words_neither_hides_nor_shows_anothers() -> Result<()> {
    let Office { cara, .. } = &Office::start().await?;
    chat(
        cara,
        "p/users/bob",
        &format!("{SECRET} Send the parcel to Quince Lane."),
        "Noted.",
    )
    .await?;
    let own = note(cara, "p/users/ada", SECRET).await?;
    assert_has(&forget_as_asked(cara, &own, REQUEST).await?, &["1 memory"], &["Quince"]);
    assert_has(&everything(cara, "p/users/bob").await?, &["landlord"], &[]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn equal_words_of_many_end_users_do_not_keep_one_users_readable() -> Result<()> {
    let Office { cara, .. } = &Office::start().await?;
    let longer = format!("{SECRET} Send the parcel to Quince Lane, and ring twice at the green door.");
    chat(cara, "p/users/ada", &longer, "Noted.").await?;
    for user in 0..20 {
        chat(cara, &format!("p/users/u{user}"), SECRET, "Noted.").await?;
    }
    let own = note(cara, "p/users/ada", SECRET).await?;
    forget_as_asked(cara, &own, REQUEST).await?;
    assert_has(&turns(cara, "p/users/ada").await?, &["Quince"], &["landlord"]);
    assert_has(&turns(cara, "p/users/u7").await?, &["landlord"], &[]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_by_id_is_for_the_end_user_who_has_the_item() -> Result<()> {
    let Office { cara, .. } = &Office::start().await?;
    chat(cara, "p/users", SECRET, "Noted.").await?;
    let adas = note(cara, "p/users/ada", SECRET).await?;
    let bobs = cara.store("p/users/bob", "The parcel goes to Quince Lane.").await?;
    let both = json!({"node_id": adas, "also": [bobs], "reason": "asked_to_forget"});
    let (status, refusal) = cara.send("POST /api/tools/delete_node", &both).await?;
    assert!(status == 400 && refusal.contains("for each end user"), "{refusal}");

    forget_as_asked(cara, &adas, REQUEST).await?;
    chat(cara, "p/users/ada", &format!("{REQUEST} {SECRET}"), "Done.").await?;
    assert_has(&turns(cara, "p/users/ada").await?, &[], &["lawsuit", "landlord"]);
    assert_has(&turns(cara, "p/users").await?, &["landlord"], &[]);

    // The request comes after a plain deletion.
    let request = "Drop that delivery address of mine, I have moved away.";
    cara.tool("delete_node", json!({"node_id": bobs})).await?;
    chat(cara, "p/users/bob", request, "Done.").await?;
    forget_as_asked(cara, &bobs, request).await?;
    assert_has(&turns(cara, "p/users/bob").await?, &[], &["moved away"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_an_application_hands_off_afterwards_is_hidden_until_an_undo() -> Result<()> {
    let request = "Forget that I am allergic to latex.";
    for (project, is_service) in [("p/users/ada", true), ("p/users/ada", false), ("p", true), ("p", false)] {
        let Office { cara, operator, .. } = &Office::start().await?;
        let shop = &operator.issue("shop", json!({"service": is_service})).await?;
        let allergy = note(shop, project, "I am allergic to latex.").await?;
        forget_as_asked(shop, &allergy, request).await?;
        for (session, said) in [("one", "Which gloves are in stock?"), ("two", request)] {
            let messages = json!([{"role": "user", "content": said}, {"role": "assistant", "content": "Done."}]);
            let body = json!({"project": project, "session_id": session, "messages": messages});
            shop.call("POST /api/transcripts/handoff", body).await?;
        }
        assert_has(&everything(cara, project).await?, &["gloves"], &["latex"]);

        restore(cara).await?;
        assert_has(&turns(cara, project).await?, &[request], &[]);
    }
    Ok(())
}
