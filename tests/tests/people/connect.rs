//! `waggle connect URL` from an empty home, and the first decision that follows.

use anyhow::Result;
use serde_json::json;
use tokio::process::Command;
use waggle_tests::server::Dev;
use waggle_tests::workspace;

use super::{GRAPH, Member};

#[tokio::test(flavor = "multi_thread")]
async fn one_command_connects_and_says_what_this_credential_shares() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(&folder.path().join("data"))?;
    let operator = Member::operator(&dev)?;
    let service = operator
        .issue(json!({"name": "CI", "scopes": GRAPH, "service": true}))
        .await?;
    for (member, promise) in [
        (operator.hire("Ana", &GRAPH).await?, "is personal"),
        (service, "is not recorded"),
    ] {
        let home = folder.path().join(promise);
        std::fs::create_dir_all(home.join(".claude"))?;
        let waggle = async |arguments: &[&str], key: Option<&str>| {
            let mut command = Command::new(workspace::binary()?);
            command
                .args(arguments)
                .current_dir(&home)
                .env_clear()
                .env("HOME", &home)
                .envs(key.map(|key| ("WAGGLE_KEY", key)));
            command
                .envs(std::env::vars().filter(|(name, _)| name.contains("LIBRARY_PATH")))
                .stdin(std::process::Stdio::null());
            let output = command.output().await?;
            anyhow::Ok((output.status.success(), String::from_utf8(output.stderr)?))
        };
        let (url, hooks) = (member.urls[0].as_str(), home.join(".claude/settings.json"));
        assert!(waggle(&["connect", url, "--dry-run"], None).await?.0);
        let (agreed, said) = waggle(&["connect", url], Some(&member.key)).await?;
        assert!(!agreed && said.contains(promise) && !hooks.exists(), "{said}");
        // The key is saved by now.
        let (connected, said) = waggle(&["connect", url, "--yes"], None).await?;
        assert!(
            connected && std::fs::read_to_string(hooks)?.contains("agent-hook"),
            "{said}"
        );
        assert!(waggle(&["whoami"], None).await?.0);
    }
    dev.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decision_to_do_something_is_a_decision_with_any_verb() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(&folder.path().join("data"))?;
    let ana = Member::operator(&dev)?.hire("Ana", &GRAPH).await?;
    for said in [
        "We agreed to review schemas in pairs.",
        "We decided to watermark exported drawings.",
    ] {
        let stored = ana
            .tool(
                "observe_conversation",
                json!({"user_message": said, "assistant_response": "Fine."}),
            )
            .await?;
        assert_eq!(stored["stored_nodes"][0]["node_type"], "decision", "{stored}");
    }
    dev.stop()
}
