//! `waggle quota`: limits on what a tenant, a namespace or an agent stores.

use anyhow::Result;
use clap::builder::NonEmptyStringValueParser;
use serde_json::{Value, json};
use waggle_client::client::ClientArgs;
use waggle_client::output::{OutputArgs, cell, table};
use waggle_domain::base::id::TenantId;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Show the limits and the usage.
    Show(Common),
    /// Change limits of the tenant, or with --namespace or --agent of those. Needs an operator key.
    Set(Set),
}

#[derive(clap::Args)]
pub(crate) struct Common {
    /// Required with an operator key. Default: the tenant of the key.
    #[arg(long)]
    tenant_id: Option<TenantId>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Set {
    /// Limit each project that matches: NAME, PREFIX/* or *.
    #[arg(long, value_name = "PATTERN", value_parser = NonEmptyStringValueParser::new(), conflicts_with = "agent")]
    namespace: Option<String>,
    /// Limit a credential: key:ID, user:AUTHOR, or * for each.
    #[arg(long, value_name = "AUTHOR", value_parser = NonEmptyStringValueParser::new())]
    agent: Option<String>,
    /// A count, `unlimited`, or `none` to remove the limit.
    #[arg(long, value_name = "COUNT")]
    memories: Option<String>,
    /// Text of memories and messages: a size such as 500MiB, `unlimited` or `none`.
    #[arg(long, value_name = "SIZE")]
    stored_bytes: Option<String>,
    /// Text of messages: a size such as 500MiB, `unlimited` or `none`.
    #[arg(long, value_name = "SIZE")]
    transcript_bytes: Option<String>,
    #[command(flatten)]
    common: Common,
}

pub(crate) fn run(verb: &Verb) -> Result<()> {
    let (Verb::Show(common) | Verb::Set(Set { common, .. })) = verb;
    let client = common.client.admin()?;
    let tenant = common.tenant_id.as_ref().map_or("", TenantId::as_str);
    let path = format!("/api/admin/quotas?tenant_id={tenant}");
    let data = match verb {
        Verb::Show(_) => client.get(&path)?,
        Verb::Set(set) => {
            let body = json!({
                "namespace": set.namespace,
                "agent": set.agent,
                "memories": set.memories,
                "stored_bytes": set.stored_bytes,
                "transcript_bytes": set.transcript_bytes,
            });
            client.put(&path, &body)?
        }
    };
    super::policy::warn(&data);
    common.output.show(&data, || tables(&data))
}

fn tables(data: &Value) -> String {
    let rows = |list: &str, fields: &[&str]| -> Vec<Vec<String>> {
        let row = |item: &Value| -> Vec<String> {
            let mut cells: Vec<String> = fields.iter().map(|field| cell(&item[*field])).collect();
            cells.push(
                item["limit"]
                    .as_u64()
                    .map_or("unlimited".to_owned(), |limit| limit.to_string()),
            );
            cells
        };
        data[list].as_array().into_iter().flatten().map(row).collect()
    };
    let quotas = rows("quotas", &["kind", "name", "resource"]);
    let mut text = if quotas.is_empty() {
        "No quota is set.\n".to_owned()
    } else {
        table(&["QUOTA ON", "NAME", "RESOURCE", "LIMIT"], &quotas)
    };
    let usage = rows("usage", &["kind", "name", "resource", "used"]);
    text.push('\n');
    text.push_str(&table(&["USAGE OF", "NAME", "RESOURCE", "USED", "LIMIT"], &usage));
    if let Some(omitted) = data["omitted"].as_u64() {
        text.push_str(&format!("{omitted} more namespaces and agents are not shown.\n"));
    }
    text
}
