//! `waggle tenant`: for operators.

use std::io::IsTerminal as _;

use anyhow::{Context as _, Result};
use serde_json::json;
use waggle_client::client::ClientArgs;
use waggle_client::commands::erase;
use waggle_client::failure::{self, Failure};
use waggle_client::output::{Detail, JsonArgs, OutputArgs, decode, row, table};
use waggle_domain::base::id::TenantId;
use waggle_gateway::api::{PlacedTenant, TenantPage};

use super::load;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Create a tenant, or show it unchanged if it exists. Prints JSON.
    Create(Create),
    /// List the tenants that are visible to the key.
    List(List),
    /// Show a tenant's slot, shard, size and calls, and whether it is pinned.
    Show(Show),
    /// Permanently delete a tenant: its keys, data, indexes and files. Its ID is not used again.
    Delete(Delete),
}

#[derive(clap::Args)]
pub(crate) struct Delete {
    /// The tenant ID.
    #[arg(value_name = "TENANT")]
    tenant: TenantId,
    /// The tenant ID again. A terminal asks for it.
    #[arg(long, value_name = "TENANT")]
    confirm: Option<String>,
    /// How long to wait for the nodes. The work continues afterwards.
    #[arg(long, value_name = "SECONDS", default_value_t = 300)]
    wait: u32,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Show {
    /// The tenant ID.
    #[arg(value_name = "TENANT")]
    tenant: TenantId,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Create {
    /// 1 to 64 of a-z, 0-9, '-', '_' and '.'.
    #[arg(long)]
    tenant_id: String,
    /// Display name. Default: the id.
    #[arg(long)]
    name: Option<String>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: JsonArgs,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
pub(crate) struct List {
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Create(args) => {
            let name = args.name.as_deref().unwrap_or(&args.tenant_id);
            let body = json!({"tenant_id": args.tenant_id, "name": name});
            let made = args.client.admin()?.post("/api/admin/tenants", &body)?;
            let summary = format!("The tenant {} is ready.\n", args.tenant_id);
            args.output.show_or_tell(args.detail, &made, &summary)
        }
        Verb::List(args) => {
            let answer = args.client.admin()?.get_all("/api/admin/tenants", "tenants")?;
            let page: TenantPage = decode(&answer)?;
            args.output.show(&answer, || tenants_table(&page.tenants))
        }
        Verb::Delete(args) => delete(&args),
        Verb::Show(args) => {
            let client = args.client.admin()?;
            let mut tenant = client.get(&format!("/api/admin/tenants/{}", args.tenant))?;
            load::add_to(&client, Some(args.tenant.as_str()), std::slice::from_mut(&mut tenant));
            let (placed, [size, calls]) = (decode(&tenant)?, load::cells(&tenant));
            args.output.show(&tenant, || {
                format!(
                    "{}\n{}",
                    tenants_table(&[placed]),
                    table(&["SIZE", "CALLS/MIN"], &[vec![size, calls]])
                )
            })
        }
    }
}

fn delete(args: &Delete) -> Result<()> {
    let (tenant, client) = (&args.tenant, args.client.admin()?);
    let mut typed = args.confirm.clone().unwrap_or_default();
    if args.confirm.is_none() && std::io::stdin().is_terminal() {
        eprint!("This permanently deletes all keys and data of {tenant}. Type its ID to continue: ");
        std::io::stdin().read_line(&mut typed).context("read the answer")?;
    }
    let again = format!("waggle tenant delete {tenant} --confirm {tenant}");
    if typed.trim() != tenant.as_str() {
        let what = format!("the deletion of {tenant} is not confirmed; nothing was deleted");
        return Err(Failure::new(failure::USAGE, what).next(format!("run `{again}`")).into());
    }
    let status = erase::wait(args.wait, || {
        client.delete(&format!("/api/admin/tenants/{tenant}?confirm={tenant}"))
    })?;
    args.output.show(&status, || {
        format!(
            "Deleted {tenant}.\nNext: `waggle backup create --erasures-only`, so that no restore of an older backup brings it back.\n"
        )
    })?;
    erase::check_complete(&status, &again)
}

fn tenants_table(tenants: &[PlacedTenant]) -> String {
    let row = |placed: &PlacedTenant| {
        let tenant = &placed.tenant;
        let pin = placed
            .slot_shard
            .filter(|_| placed.pinned)
            .map(|shard| format!("pinned; its slot is in {shard}"));
        row![
            tenant.tenant_id,
            tenant.name,
            tenant.status,
            tenant.created_at,
            placed.slot,
            placed.shard,
            pin.unwrap_or_default()
        ]
    };
    let rows: Vec<_> = tenants.iter().map(row).collect();
    table(&["TENANT", "NAME", "STATUS", "CREATED", "SLOT", "SHARD", "PIN"], &rows)
}
