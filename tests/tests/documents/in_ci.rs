//! The manual's recipe for CI, in the checkout of a repository that everybody reads.

use anyhow::{Result, ensure};
use serde_json::json;

use super::{IMPORT, Office, attempt};

#[tokio::test(flavor = "multi_thread")]
async fn a_job_keeps_a_restricted_handbook_and_prints_none_of_it() -> Result<()> {
    let office = Office::start().await?;
    let job = office.operator.issue("handbook-ci", json!({"service": true})).await?;
    let changes = json!([
        {"action": "add", "name": "git.example/acme/docs"},
        {"action": "add", "name": "handbook"},
        {"action": "members", "name": "handbook", "members": ["handbook-ci", "Ben"]},
    ]);
    office
        .ben
        .call("POST /api/admin/projects", json!({"changes": changes}))
        .await?;
    for words in [
        "init -q wiki",
        "-C wiki remote add origin https://git.example/acme/docs.git",
    ] {
        ensure!(office.command("git", words).status().await?.success());
    }
    office.write("wiki/pay.md", "# Pay\n\nWelders get 40 an hour.\n")?;
    office.import_as(&job, "wiki").await?;
    let edit = json!({"node_id": office.id_of("Welders").await?, "content": "Welders get a secret bonus."});
    office.ben.tool("update_node", edit).await?;

    office.write("wiki/pay.md", "# Pay\n\nWelders get 45 an hour.\n")?;
    let in_checkout = async |words: &str| {
        let mut command = office.waggle(&job, words)?;
        command.current_dir(office.path("wiki"));
        attempt(command).await
    };
    let (code, report, errors) = in_checkout(&format!("{IMPORT} .")).await?;
    assert_eq!(
        (code, &report["conflicts"][0]["reason"]),
        (0, &json!("correction_ended")),
        "{errors}"
    );
    assert!(!format!("{report} {errors}").contains("Welders"), "{report}");
    assert_eq!(office.texts().await?, ["pay.md › Pay\nWelders get 45 an hour."]);
    assert!(!office.cara.finds("welders", "45 an hour").await?);

    let (_, listed, _) = in_checkout("memory list").await?;
    // No hooks are installed here, so no conversation could record what the service reads.
    assert!(listed.to_string().contains("Welders"), "{listed}");
    let (code, _, errors) = in_checkout("source remove wiki --project handbook").await?;
    assert_eq!((code, office.texts().await?.len()), (0, 0), "{errors}");
    Ok(())
}
