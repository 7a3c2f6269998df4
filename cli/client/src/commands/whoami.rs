//! `waggle whoami`: the person behind a credential.

use anyhow::Result;
use serde_json::json;

use crate::client::ClientArgs;
use crate::output::{OutputArgs, decode, row, table};
use crate::responses::Me;

#[derive(clap::Args)]
pub struct Args {
    /// Confirm that nobody else uses this key, which gives it personal memory.
    #[arg(long)]
    claim: bool,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub fn run(args: &Args) -> Result<()> {
    // Somebody may have signed in only with `waggle login --admin`.
    let client = args.client.public().or_else(|error| {
        let administrator = args.client.admin().ok().filter(|_| !args.claim).ok_or(error);
        administrator
            .inspect(|_| crate::output::print_error("This sign-in is only for administration; your agents have none."))
    })?;
    let response = if args.claim {
        client.post("/api/me/claim", &json!({}))?
    } else {
        client.get("/api/me")?
    };
    let me: Me = decode(&response)?;
    let rows = [row![
        me.person.name,
        me.person.id,
        me.kind,
        me.author,
        me.key_expires_at
    ]];
    let head = ["NAME", "ID", "KIND", "AUTHOR", "KEY EXPIRES"];
    args.output.show(&response, || {
        let mut text = format!("{}This credential {}.\n", table(&head, &rows), personal_memory(&me));
        let administrator = args.client.as_administrator().and_then(|client| client.me());
        if administrator
            .is_ok_and(|own| own.person.id == me.person.id && own.scopes.iter().any(|scope| scope == "admin:write"))
        {
            text += "You are signed in as an administrator.\n";
        }
        text
    })
}

pub(super) fn personal_memory(me: &Me) -> &'static str {
    match me.kind.as_str() {
        _ if me.personal_project.is_some() => "has personal memory, which takes conversations outside repositories",
        _ if me.person.id.is_empty() => "has no personal memory until the cluster's upgrade is finalized",
        "unclaimed" => "has no personal memory; if it is yours alone, run `waggle whoami --claim`",
        _ => "belongs to a service, and has no personal memory",
    }
}
