//! A rule that restricts covers a project under each of its names.

use anyhow::{Result, ensure};
use serde_json::json;

use super::{Firm, export};

/// A name with a space below the pattern, and a project that was renamed into the pattern.
const COVERED: [&str; 3] = ["support/Key Accounts", "Legal Team", "support/legal"];

async fn under(policy: &str) -> Result<Firm> {
    let firm = Firm::sharing("*").await?;
    firm.hana.store("Legal Team", "The contracts are in the cellar").await?;
    firm.edit(json!({"action": "rename", "name": "Legal Team", "new_name": "support/legal"}))
        .await?;
    firm.apply(policy).await?;
    Ok(firm)
}

#[tokio::test(flavor = "multi_thread")]
async fn redaction_does() -> Result<()> {
    let firm = under("[redaction.namespaces.\"support/*\"]\nmask = [\"case=CASE-[0-9]+\"]\n").await?;
    for project in COVERED {
        firm.hana
            .store(project, &format!("{project} works on CASE-4711"))
            .await?;
    }
    ensure!(!export(&firm.admin).await?.contains("CASE-4711"));
    firm.hana.store("sales", "Sales works on CASE-4711").await?;
    ensure!(export(&firm.admin).await?.contains("CASE-4711"));
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn approvals_do() -> Result<()> {
    let firm = under("[approvals.namespaces.\"support/*\"]\nhold = true\n").await?;
    for project in COVERED {
        let (status, reply) = firm
            .hana
            .try_store(project, &format!("{project} gives refunds"))
            .await?;
        ensure!(
            status == 409 && reply.contains("pending_approval"),
            "{project}: {reply}"
        );
    }
    firm.hana.store("sales", "Sales gives refunds").await?;
    firm.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn quotas_do() -> Result<()> {
    let firm = under("").await?;
    let quota = json!({"namespace": "support/*", "memories": "1"});
    firm.operator
        .call("PUT /api/admin/quotas?tenant_id=firm", quota)
        .await?;
    firm.hana.store(COVERED[0], "The largest account is Hallam").await?;
    for project in COVERED {
        let (_, reply) = firm
            .hana
            .try_store(project, &format!("{project} gives refunds"))
            .await?;
        ensure!(reply.contains("quota_exceeded"), "{project}: {reply}");
    }
    firm.stop()
}
