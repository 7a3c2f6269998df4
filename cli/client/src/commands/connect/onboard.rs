//! `waggle connect URL`: all that one person has to do.

use std::path::PathBuf;

use anyhow::Result;
use serde_json::json;

use super::{Connect, mcp_url, places, report, run, saved_key};
use crate::client::{Credential, without_mcp};
use crate::commands::login::{self, Login};
use crate::context::{self, Context};
use crate::failure::{self, Failure};
use crate::output::print_error;
use crate::responses::Me;

/// Only a credential that belongs to one person has personal memory.
fn say_what_is_shared(me: &Me) {
    print_error(
        "In a shared repository, your colleagues can read your prompts, your replies to questions, approved plans, the final \
         answers, commands, errors, what the agent says after an error, branches and file names.",
    );
    print_error(&format!("For this key, {}.", crate::sharing::describe(me)));
    print_error(
        "Recording skips text between <private> and </private>, and folders whose .waggle.toml has `enabled = false`.",
    );
}

pub(super) fn run(mut args: Connect, url: &str) -> Result<()> {
    let url = url.strip_suffix("/mcp/research").unwrap_or(url);
    let (endpoint, places) = (mcp_url(url)?, places()?);
    // People paste the URL for connectors, too. Agents get their own tools either way.
    let url = endpoint
        .strip_suffix("/mcp")
        .filter(|base| !base.ends_with("/k"))
        .unwrap_or(&endpoint);
    args.save_headers(url)?;
    args.client = args.client.at(url, None);
    (args.which.all, args.which.hooks, args.bridge) = (args.which.clients.is_empty(), true, true);
    let names: Vec<&str> = args.which.clients(&places).iter().map(|client| client.name).collect();
    if args.which.dry_run && args.client.known()?.key_file.is_none() {
        print_error(&format!(
            "Would sign in to {url}, and connect these clients: {}",
            names.join(", ")
        ));
        return Ok(());
    }
    if args.check || args.which.dry_run {
        return run::connect(&args);
    }
    let credential = credential(&args, &endpoint)?;
    args.client = args.client.at(url, Some(credential));
    if names.is_empty() {
        let what = "you are signed in, but no supported coding client was found";
        return Err(Failure::new(failure::NOT_FOUND, what)
            .next(format!(
                "start yours once and run this again, or name it: `waggle connect {url} codex`"
            ))
            .into());
    }
    say_what_is_shared(&args.client.public()?.me().unwrap_or_default());
    if !args.yes && !crate::output::agrees(&format!("Connect {}? [y/N] ", names.join(", "))) {
        return Err(
            Failure::new(failure::USAGE, "no client was connected, because you did not agree")
                .next("in a script, pass --yes")
                .into(),
        );
    }
    let (mut lines, _) = run::connect_clients(&args)?;
    let mut offered = false;
    for line in &mut lines {
        line.next
            .retain(|next| !(next.starts_with("add `--curator") && std::mem::replace(&mut offered, true)));
        line.warnings
            .retain(|warning| !warning.starts_with(super::hooks::UNSUPPORTED));
        line.next.retain(|next| next != super::hooks::SHARED);
    }
    run::finish(&lines, &places, args.output, &endpoint)?;
    report::outcome(&lines)?;
    args.check = true;
    report::outcome(&run::connect_clients(&args)?.0)?;
    print_error("Checked: the files are in place, and the gateway accepts your credential.");
    super::earlier_logs::offer(&args, &places);
    Ok(())
}

/// The file of a credential that the gateway accepts: the given key, an earlier one, or a new sign-in.
fn credential(args: &Connect, endpoint: &str) -> Result<PathBuf> {
    let is_saved_here = args
        .client
        .context()?
        .is_some_and(|context| context.is_exactly_at(endpoint))
        || context::saved_key(endpoint).is_some_and(|file| file.is_file());
    if args.client.names_key() || is_saved_here {
        match args
            .client
            .public()
            .and_then(|client| client.post("/api/tools/memory_capabilities", &json!({})))
        {
            Ok(user) => return keep(args, endpoint, user["tenant_id"].as_str().unwrap_or_default()),
            Err(error) if args.client.names_key() => {
                return Err(Failure::from_error(&error)
                    .next("to sign in instead, unset WAGGLE_KEY and pass no --key-file")
                    .into());
            }
            Err(_) => {}
        }
    }
    let (context, ..) = login::sign_in(&Login::at(endpoint, args.client.ca_file(), args.device, args.output))?;
    print_error(&format!("Signed in to {}.", context.tenant));
    Ok(context.key_file)
}

/// Makes the credential the default of later commands. The context of `waggle dev` stays, for its operator key.
fn keep(args: &Connect, endpoint: &str, tenant: &str) -> Result<PathBuf> {
    let known = args.client.known()?;
    let file = match (known.credential, known.key_file) {
        (_, Some(file)) if !args.client.names_key() => return Ok(file),
        (Some(Credential::Key(key)), _) => saved_key::save(endpoint, &key)?,
        (_, file) => std::path::absolute(file.ok_or_else(crate::client::no_credential)?)?,
    };
    let key_in = |file: &PathBuf| std::fs::read_to_string(file).ok().map(|key| key.trim().to_owned());
    if Context::load(context::DEV)?
        .is_some_and(|dev| dev.is_exactly_at(endpoint) && key_in(&dev.key_file) == key_in(&file))
    {
        return Ok(file);
    }
    let context = Context {
        mcp_url: endpoint.to_owned(),
        admin_url: without_mcp(endpoint).to_owned(),
        tenant: tenant.to_owned(),
        key_file: file.clone(),
        operator_key_file: file.clone(),
        data_dir: PathBuf::new(),
    };
    context.save(context::LOGIN).map(|()| file)
}
