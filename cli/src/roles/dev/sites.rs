//! `waggle dev --sites N`: one `waggle dev` process per site, joined in a full mesh through the admin API.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context as _, Result, bail};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use waggle_client::client::Client;
use waggle_client::context::{self, Context};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{cell, print, table};
use waggle_client::peers::SITES;
use waggle_config::identity::DataDir;
use waggle_config::runtime::tasks::Tasks;
use waggle_proto::wire::site::Overview;

use super::{Args, TENANT, admin_address, ended_well, program_as_called, refuse_what_one_process_has};
use crate::roles::{prepare, shutdown};

const PATTERN: &str = "shared/*";
const PORTS_APART: u16 = 100;

struct Site {
    name: String,
    /// Its JSON line.
    ready: Value,
    context: Context,
}

pub(super) async fn serve(args: Args) -> Result<()> {
    if !is_one_process(&args) {
        refuse_what_one_process_has(&args)?;
    }
    let tasks = Tasks::new();
    shutdown::on_signals(&tasks)?;
    let root = args
        .data
        .clone()
        .unwrap_or_else(|| context::default_data_dir().with_file_name("waggle-sites"));
    let locked = prepare::lock_root(&root)?;
    if locked.identity.is_some() || root.join("node-1").exists() {
        let what = format!("{} contains the data of a single site", root.display());
        return Err(Failure::new(failure::CONFLICT, what)
            .next("specify another directory with --data")
            .into());
    }
    let mut children = Vec::new();
    let run = async {
        let mut sites = Vec::new();
        for index in 0..args.sites {
            sites.push(start(&args, locked.dir.root(), index, &mut children).await?);
        }
        let turns = args.share_turns;
        let sites = tokio::task::spawn_blocking(move || join(&sites, turns).map(|()| sites)).await??;
        print(&announce(&sites, args.json))?;
        std::future::pending::<Result<()>>().await
    };
    let outcome = tasks.stopping().run_until_cancelled(run).await;
    // Waiting closes a child's standard input, which stops it.
    futures::future::join_all(children.iter_mut().map(Child::wait)).await;
    outcome.transpose()?;
    ended_well(&tasks)
}

const fn is_one_process(args: &Args) -> bool {
    args.nodes == 1 && args.gateways == 1
}

fn command(args: &Args, data: &Path, index: u16) -> Result<Command> {
    let shifted = |address: SocketAddr| -> Result<String> {
        let offset = if address.port() == 0 { 0 } else { index * PORTS_APART };
        let port = address
            .port()
            .checked_add(offset)
            .context("the ports of the sites exceed 65535")?;
        Ok(SocketAddr::new(address.ip(), port).to_string())
    };
    let mut command = Command::new(std::env::current_exe().context("find this program")?);
    command
        .args([
            "dev",
            "--json",
            "--stop-with-stdin",
            "--listen",
            &shifted(args.listen)?,
            "--data",
        ])
        .arg(data);
    command.args([
        format!("--nodes={}", args.nodes),
        format!("--gateways={}", args.gateways),
        format!("--shards={}", args.shards),
    ]);
    if is_one_process(args) {
        command.args(["--admin-listen", &shifted(admin_address(args))?]);
        command.args([
            "--federation-listen",
            &shifted((Ipv4Addr::LOCALHOST, args.listen.port()).into())?,
        ]);
    }
    command.args(args.public_hosts.iter().flat_map(|host| ["--public-host", host]));
    command.args(args.origins.iter().flat_map(|origin| ["--allow-origin", origin]));
    command
        .args(args.limits.then_some("--limits"))
        .args(args.accept_damaged_log.then_some("--accept-damaged-log"));
    // Ctrl-C reaches the sites through this process only.
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0);
    Ok(command)
}

async fn start(args: &Args, root: &Path, index: u16, children: &mut Vec<Child>) -> Result<Site> {
    let name = format!("site-{}", index + 1);
    let dir = DataDir::new(root.join(&name));
    let mut child = command(args, dir.root(), index)?
        .spawn()
        .with_context(|| format!("start {name}"))?;
    let (output, pid) = (child.stdout.take().context("read a site's output")?, child.id());
    children.push(child);
    let Some(line) = BufReader::new(output).lines().next_line().await? else {
        bail!("{name} did not start; its error is above")
    };
    let mut ready: Value = serde_json::from_str(&line)?;
    let context = Context {
        mcp_url: cell(&ready["mcp_url"]),
        admin_url: cell(&ready["admin_url"]),
        tenant: TENANT.to_owned(),
        key_file: if is_one_process(args) {
            dir.dev_key()
        } else {
            dir.root().join("dev-key")
        },
        operator_key_file: ready["operator_key_file"]
            .as_str()
            .map_or_else(|| dir.operator_key(), PathBuf::from),
        data_dir: dir.root().to_owned(),
    };
    if let Err(error) = context.save(&name) {
        tracing::warn!("no context for {name}; client commands need --url and --key-file: {error:#}");
    }
    ready["name"] = json!(name);
    ready["pid"] = json!(pid);
    ready["operator_key_file"] = json!(context.operator_key_file);
    Ok(Site { name, ready, context })
}

/// Joins each pair at every start, because ports may have changed. What the user has changed or removed stays so.
fn join(sites: &[Site], turns: bool) -> Result<()> {
    let admin = |site: &Site| Client::for_admin(&site.context.admin_url, &site.context.operator_key_file);
    for (index, inviter) in sites.iter().enumerate() {
        for invitee in sites.iter().skip(index + 1) {
            let marker = inviter.context.data_dir.join(format!("joined-{}", invitee.name));
            let is_new = !marker.exists();
            let knows = |site: &Site, peer: &Site| -> Result<bool> {
                let overview: Overview = serde_json::from_value(admin(site)?.get(SITES)?)?;
                Ok(overview.peers.iter().any(|known| known.name == peer.name))
            };
            if !(is_new || (knows(inviter, invitee)? && knows(invitee, inviter)?)) {
                continue;
            }
            let invited = admin(inviter)?.post(
                &format!("{SITES}/{}/invite", invitee.name),
                &json!({"name": inviter.name}),
            )?;
            admin(invitee)?.post(SITES, &json!({"invitation": invited["invitation"]}))?;
            for (site, peer) in [(inviter, invitee), (invitee, inviter)] {
                let (client, path) = (admin(site)?, format!("{SITES}/{}", peer.name));
                let mut rule =
                    json!({"pattern": PATTERN, "send": true, "receive": true, "turns": false, "transit": false});
                let has_default = client.get(&path)?["peers"][0]["feeds"][0]["rules"]
                    .as_array()
                    .is_some_and(|rules| rules.contains(&rule));
                if is_new || (turns && has_default) {
                    rule["turns"] = json!(turns);
                    client.post(&format!("{path}/share"), &json!({"tenant": TENANT, "rule": rule}))?;
                }
            }
            std::fs::write(marker, "")?;
        }
    }
    Ok(())
}

fn announce(sites: &[Site], as_json: bool) -> String {
    if as_json {
        let mut line = sites.first().map(|first| first.ready.clone()).unwrap_or_default();
        line["sites"] = sites.iter().map(|site| site.ready.clone()).collect();
        return format!("{line}\n");
    }
    let row = |site: &Site| {
        ["name", "mcp_url", "admin_url", "api_key"]
            .map(|field| cell(&site.ready[field]))
            .to_vec()
    };
    format!(
        "waggle {version} is ready (dev: {count} sites that share {PATTERN})\n\n{sites}\nTry it\n  \
         {program} memory add \"We deploy on Fridays\" --project shared --context site-1\n  \
         {program} memory search \"when do we deploy\" --project shared --context site-2\n  \
         {program} site show site-2 --context site-1\n\nCtrl-C stops all sites; the data stays.\n",
        version = env!("CARGO_PKG_VERSION"),
        count = sites.len(),
        sites = table(
            &["SITE", "MCP URL", "ADMIN URL", "KEY"],
            &sites.iter().map(row).collect::<Vec<_>>()
        ),
        program = program_as_called(),
    )
}
