//! A tenant on which nobody has configured anything: a missing setting means the narrowest reach.

mod hidden_words;
mod names;
mod readers;
mod secrets;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use waggle_tests::company::{ALL, Caller};
use waggle_tests::server::{self, Dev};

const TENANT: &str = "firm";

struct Firm {
    operator: Caller,
    admin: Caller,
    hana: Caller,
    ben: Caller,
    service: Caller,
    dev: Dev,
    folder: TempDir,
}

impl Firm {
    async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let dev = Dev::start(&folder.path().join("data"))?;
        let operator = Caller::operator(&dev)?;
        let tenant = json!({"tenant_id": TENANT});
        operator.call("POST /api/admin/tenants", tenant.clone()).await?;
        let administrator = json!({"tenant_id": TENANT, "scopes": ALL});
        let service = json!({"tenant_id": TENANT, "service": true});
        Ok(Self {
            admin: operator.issue("Ada", administrator).await?,
            hana: operator.issue("Hana", tenant.clone()).await?,
            ben: operator.issue("Ben", tenant).await?,
            service: operator.issue("app", service).await?,
            operator,
            dev,
            folder,
        })
    }

    async fn sharing(project: &str) -> Result<Self> {
        let firm = Self::start().await?;
        firm.edit(json!({"action": "add", "name": project})).await?;
        Ok(firm)
    }

    async fn edit(&self, change: Value) -> Result<Value> {
        let body = json!({"changes": [change], "confirm": true});
        self.admin.call("POST /api/admin/projects", body).await
    }

    async fn apply(&self, policy: &str) -> Result<Value> {
        let route = format!("POST /api/admin/policy?tenant_id={TENANT}");
        self.operator.call(&route, json!({"policy": policy})).await
    }

    /// Whether `waggle WORDS` succeeded, and what it printed.
    fn run(&self, caller: &Caller, words: &str) -> Result<(bool, String)> {
        let mut command = server::isolated(&server::binary()?, self.folder.path());
        command.args(words.split(' ')).current_dir(self.folder.path());
        command
            .env("WAGGLE_URL", &caller.urls[0])
            .env("WAGGLE_KEY", &caller.key);
        let output = command.env("WAGGLE_ADMIN_URL", &caller.urls[1]).output()?;
        let printed = String::from_utf8([output.stdout, output.stderr].concat())?;
        Ok((output.status.success(), printed))
    }

    fn stop(self) -> Result<()> {
        let errors = self.dev.errors()?;
        ensure!(errors.is_empty(), "{errors:?}");
        self.dev.stop()
    }
}

async fn export(caller: &Caller) -> Result<String> {
    let (status, file) = caller
        .send("GET /api/graph/export?format=json&secrets=include", &json!({}))
        .await?;
    ensure!(status == 200, "{file}");
    Ok(file)
}
