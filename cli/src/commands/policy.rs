//! `waggle policy`: the replicated policy of the cluster or of one tenant.

use std::path::{Path, PathBuf};

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::client::ClientArgs;
use waggle_client::output::{OutputArgs, cell, print_error, table};
use waggle_config::policy_file::FILE_BYTES_MAX;

use super::transcript::{query, read_text, rows_of};

const PATH: &str = "/api/admin/policy";

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Replace the policy with a TOML file, and report how many messages become due. Needs no restart.
    Apply {
        /// The file, or - for standard input. An empty file removes the policy.
        file: PathBuf,
        /// Check the file and report, but change nothing.
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Print the installed policy as a file that `apply` accepts.
    Show(Target),
    /// Show each setting of a project and where its value comes from.
    Explain {
        /// The project, such as team/audit.
        namespace: String,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(clap::Args)]
pub(crate) struct Target {
    /// A tenant, whose own policy overrides the cluster's. Default: the cluster's policy.
    #[arg(long, visible_alias = "tenant-id", value_name = "TENANT", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    tenant: Option<String>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

/// The text of a policy file.
pub(crate) fn read_file(path: &Path) -> Result<String> {
    read_text(path, FILE_BYTES_MAX)
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Apply { file, dry_run, target } => {
            let path = query(PATH, [("tenant_id", target.tenant)])?;
            let body = json!({"policy": read_file(&file)?, "dry_run": dry_run});
            let reply = target.client.admin()?.post(&path, &body)?;
            warn(&reply);
            target.output.show(&reply, || applied(&reply))
        }
        Verb::Show(target) => {
            let path = query(PATH, [("tenant_id", target.tenant)])?;
            let reply = target.client.admin()?.get(&path)?;
            let (version, policy) = (cell(&reply["version"]), cell(&reply["policy"]));
            target.output.show(&reply, || format!("# version {version}\n{policy}"))
        }
        Verb::Explain { namespace, target } => {
            let path = query(PATH, [("tenant_id", target.tenant), ("namespace", Some(namespace))])?;
            let reply = target.client.admin()?.get(&path)?;
            warn(&reply);
            let rows = rows_of(&reply["settings"], &["name", "value", "source"]);
            target
                .output
                .show(&reply, || table(&["SETTING", "VALUE", "FROM"], &rows))
        }
    }
}

pub(super) fn warn(reply: &Value) {
    for warning in reply["warnings"].as_array().into_iter().flatten() {
        print_error(&format!("warning: {}", cell(warning)));
    }
}

fn applied(reply: &Value) -> String {
    let due = &reply["due"];
    let effect = if due["ageing"] == true {
        let bound = if due["more"] == true { "at least " } else { "" };
        let (archived, pruned) = (cell(&due["archived"]), cell(&due["pruned"]));
        format!("messages due: {bound}{archived} to archive, {bound}{pruned} to prune")
    } else {
        "no default_ttl_secs under [transcripts]: this policy ages nothing".to_owned()
    };
    if reply["applied"] == true {
        format!("{effect}\ninstalled version {}\n", cell(&reply["version"]))
    } else {
        format!("{effect}\ndry run: nothing was changed\n")
    }
}
