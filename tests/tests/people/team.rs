//! A server with a lead and two colleagues, for the tests of erasure and restores.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use waggle_tests::operator::Operator;
use waggle_tests::server::Dev;
use waggle_tests::workspace;

use super::{ALL, GRAPH, Member, text};

pub(super) struct Team {
    pub(super) dev: Dev,
    pub(super) operator: Member,
    pub(super) lead: Member,
    pub(super) leaver: Member,
    pub(super) stayer: Member,
    folder: tempfile::TempDir,
}

impl Team {
    pub(super) async fn start() -> Result<Self> {
        Self::start_in(tempfile::tempdir()?, "").await
    }

    pub(super) async fn start_in(folder: tempfile::TempDir, suffix: &str) -> Result<Self> {
        let dev = Dev::start(&folder.path().join("data"))?;
        let operator = Member::operator(&dev)?;
        Ok(Self {
            lead: operator.hire(&format!("Lead{suffix}"), &ALL).await?,
            leaver: operator.hire(&format!("Leaver{suffix}"), &GRAPH).await?,
            stayer: operator.hire(&format!("Stayer{suffix}"), &GRAPH).await?,
            dev,
            operator,
            folder,
        })
    }

    pub(super) async fn policy(&self, policy: &str) -> Result<()> {
        self.operator
            .call("POST /api/admin/policy?tenant_id=dev", json!({"policy": policy}))
            .await
            .map(drop)
    }

    pub(super) async fn erase(&self, selector: &str, stdin: &str) -> Result<Value> {
        let (code, report, errors) = Operator::of(&self.dev)?
            .attempt(&format!("erase {selector}"), stdin)
            .await?;
        let is_unfinished = report["needs_review"] == true && report["dry_run"] != true;
        ensure!(code == Some(if is_unfinished { 8 } else { 0 }), "{report} {errors}");
        Ok(report)
    }

    pub(super) async fn erase_leaver(&self) -> Result<Value> {
        self.erase(&format!("--author key:{}", text(&self.leaver.created, "/key_id")), "")
            .await
    }

    pub(super) fn back_up(&self, flags: &str) -> Result<()> {
        offline(&self.folder, &format!("backup create --data data --to backups {flags}")).map(drop)
    }

    /// The exit code and the report.
    pub(super) async fn restore(&self, flags: &str, stdin: &str) -> Result<(i32, Value)> {
        let words = format!(
            "backup restore-tenant --from {}/backups --tenant dev {flags}",
            self.folder.path().display()
        );
        let (code, report, errors) = Operator::of_cluster(&self.dev)?.attempt(&words, stdin).await?;
        eprintln!("{errors}");
        Ok((code.unwrap_or(-1), report))
    }

    pub(super) async fn reader_of(&self, tenant: &str) -> Result<Member> {
        let key = json!({"tenant_id": tenant, "name": "Reader", "scopes": ALL});
        Ok(self
            .operator
            .with_key(self.operator.call("POST /api/admin/keys", key).await?))
    }

    /// Loses the cluster, and builds another from the backups.
    pub(super) async fn recover(self) -> Result<Self> {
        Ok(self.recover_with_report().await?.0)
    }

    pub(super) async fn recover_with_report(self) -> Result<(Self, String)> {
        self.dev.stop()?;
        std::fs::rename(self.folder.path().join("data"), self.folder.path().join("lost"))?;
        let secrets = "--pepper-file lost/secrets/pepper --cluster-secret-file lost/secrets/cluster-secret";
        let report = offline(
            &self.folder,
            &format!("backup restore --from backups --data data {secrets}"),
        )?;
        Ok((Self::start_in(self.folder, " 2").await?, report))
    }
}

fn offline(folder: &tempfile::TempDir, words: &str) -> Result<String> {
    let done = std::process::Command::new(workspace::binary()?)
        .args(words.split_whitespace())
        .current_dir(folder)
        .output()?;
    ensure!(
        done.status.success(),
        "{words}: {}",
        String::from_utf8_lossy(&done.stderr)
    );
    Ok(String::from_utf8(done.stdout)?)
}

impl Member {
    pub(super) async fn talk(&self, session: &str, prompt: &str, answer: &str) -> Result<Value> {
        let exchange =
            json!({"project": "p", "session_id": session, "user_message": prompt, "assistant_response": answer});
        self.tool("observe_conversation", exchange).await
    }

    pub(super) async fn memory_with(&self, words: &str) -> Result<Value> {
        let all = self.get("/api/graph/nodes").await?;
        let mut nodes = all["nodes"].as_array().into_iter().flatten();
        Ok(nodes
            .find(|node| text(node, "/content").contains(words))
            .cloned()
            .unwrap_or_default())
    }

    pub(super) async fn assert_has(&self, present: &[&str], absent: &[&str]) -> Result<()> {
        let all = self.export().await? + &self.get("/api/trash?with_texts=true").await?.to_string();
        present
            .iter()
            .for_each(|words| assert!(all.contains(words), "no {words} in {all}"));
        absent
            .iter()
            .for_each(|words| assert!(!all.contains(words), "{words} in {all}"));
        Ok(())
    }
}
