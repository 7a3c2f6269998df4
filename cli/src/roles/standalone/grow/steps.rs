//! What the operator runs on each machine after `waggle cluster grow`, by hand or through the packaged units.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::Result;
use serde::Serialize;
use waggle_config::identity::{self, Access};

use super::super::config::{self, Settings};
use super::{Machine, Plan};

const FIRST_UNPRIVILEGED_PORT: u16 = 1024;

#[derive(Serialize)]
pub(super) struct Steps {
    machines: Vec<OnMachine>,
    authority: PathBuf,
    advice: Vec<String>,
}

#[derive(Serialize)]
struct OnMachine {
    node: u64,
    address: String,
    /// The commands run in the copy of this folder. The first machine has none.
    bundle: Option<PathBuf>,
    commands: Vec<String>,
}

impl Steps {
    pub(super) fn for_people(&self) -> String {
        let mut text = "The server is prepared for a cluster. Do not start `waggle standalone` again.\n".to_owned();
        for machine in &self.machines {
            let place = match &machine.bundle {
                None => "On this machine".to_owned(),
                Some(bundle) => {
                    let host = machine.address.rsplit_once(':').map_or("", |(host, _)| host);
                    format!("Move {} to {host}, and in that folder", bundle.display())
                }
            };
            let _ = writeln!(text, "\n{place}, run:\n");
            for command in &machine.commands {
                let _ = writeln!(text, "  {command}");
            }
        }
        for advice in &self.advice {
            let _ = writeln!(text, "\n{advice}");
        }
        text
    }
}

pub(super) fn of(plan: &Plan<'_>, settings: &Settings) -> Result<Steps> {
    let mut machines = vec![OnMachine {
        node: plan.first.0,
        address: plan.args.this_machine.to_string(),
        bundle: None,
        commands: on_first_machine(plan)?,
    }];
    for machine in &plan.others {
        machines.push(OnMachine {
            node: machine.node.0,
            address: machine.address.to_string(),
            bundle: Some(machine.bundle.clone()),
            commands: on_other_machine(plan, machine),
        });
    }
    Ok(Steps {
        machines,
        authority: plan.authority.clone(),
        advice: advice(plan, settings),
    })
}

fn line(words: &[String]) -> Result<String> {
    Ok(shlex::try_join(words.iter().map(String::as_str))?)
}

fn with_config(command: &str, file: &Path) -> Vec<String> {
    let mut words = Vec::from_iter(command.split(' ').map(str::to_owned));
    words.extend(["--config".to_owned(), file.display().to_string()]);
    words
}

/// The first machine's processes, by the names of their packaged units.
fn processes(plan: &Plan<'_>) -> Result<Vec<(&'static str, String)>> {
    let server = &plan.args.server;
    let node = with_config("waggle node", &plan.dir.config("node"));
    let mut gateway = with_config("waggle gateway", &plan.dir.config("gateway"));
    if let Some(directory) = &server.acme {
        gateway.extend(["--acme".to_owned(), directory.clone()]);
        gateway.extend([
            "--acme-dir".to_owned(),
            plan.dir.root().join("acme").display().to_string(),
        ]);
    }
    let mut processes = vec![("waggle-node", line(&node)?), ("waggle-gateway", line(&gateway)?)];
    if let Some(to) = server.backup_location() {
        let mut backup = with_config("waggle backup create --follow --every 6h", &plan.dir.config("gateway"));
        backup.extend(["--to".to_owned(), folder_of(to)?.unwrap_or_else(|| to.to_owned())]);
        backup.extend(["--keep".to_owned(), server.backup_keep.to_string()]);
        for key in &server.backup_recipient {
            backup.extend(["--recipient".to_owned(), key.clone()]);
        }
        processes.push(("waggle-backup", line(&backup)?));
    }
    Ok(processes)
}

/// `None` for a bucket.
fn folder_of(location: &str) -> Result<Option<String>> {
    if location.contains("://") {
        return Ok(None);
    }
    Ok(Some(std::path::absolute(location)?.display().to_string()))
}

fn drop_ins(plan: &Plan<'_>) -> PathBuf {
    plan.dir.root().join("config/systemd")
}

/// The packaged units read other files, and only the standalone server's unit may bind a port such as 443.
pub(super) fn write_drop_ins(plan: &Plan<'_>, settings: &Settings) -> Result<()> {
    if !plan.is_packaged() {
        return Ok(());
    }
    let mut low_port = "";
    if settings.gateway.listen().port() < FIRST_UNPRIVILEGED_PORT {
        low_port = "CapabilityBoundingSet=CAP_NET_BIND_SERVICE\nAmbientCapabilities=CAP_NET_BIND_SERVICE\n";
    }
    for (unit, command) in processes(plan)? {
        // systemd would expand both characters, even in quotes.
        let command = command.replace('%', "%%").replace('$', "$$");
        let mut text = format!("[Service]\nExecStart=\nExecStart={command}\n");
        if unit == "waggle-gateway" {
            text.push_str(low_port);
            text.push_str("StateDirectory=waggle\nStateDirectoryMode=0700\n");
        }
        if unit == "waggle-backup" {
            // It has the bucket's credentials.
            text.push_str("EnvironmentFile=-/etc/waggle/standalone.env\n");
            if let Some(folder) = folder_of(plan.args.server.backup_to.as_deref().unwrap_or_default())? {
                writeln!(text, "ReadWritePaths={}", line(&[folder])?.replace('%', "%%"))?;
            }
        }
        write_drop_in(&drop_ins(plan), unit, &text)?;
    }
    for machine in plan.others.iter().filter(|machine| machine.has_gateway) {
        let text = format!("[Service]\n{low_port}");
        write_drop_in(&machine.bundle.join("systemd"), "waggle-gateway", &text)?;
    }
    Ok(())
}

fn write_drop_in(folder: &Path, unit: &str, text: &str) -> Result<()> {
    let file = folder.join(format!("{unit}.service.d/cluster.conf"));
    Ok(identity::write(&file, text.as_bytes(), Access::Everyone)?)
}

fn on_first_machine(plan: &Plan<'_>) -> Result<Vec<String>> {
    let processes = processes(plan)?;
    if !plan.is_packaged() {
        return Ok(Vec::from_iter(
            processes.iter().map(|(_, command)| format!("{command} &")),
        ));
    }
    let units = Vec::from_iter(processes.iter().map(|(unit, _)| *unit)).join(" ");
    let folder = line(&[format!("{}/.", drop_ins(plan).display())])?;
    Ok(vec![
        format!("sudo cp -r {folder} /etc/systemd/system && sudo systemctl disable waggle-standalone"),
        format!("sudo systemctl enable --now {units}"),
    ])
}

fn on_other_machine(plan: &Plan<'_>, machine: &Machine) -> Vec<String> {
    if !plan.is_packaged() {
        let mut commands = vec!["waggle node --config node.toml &".to_owned()];
        if machine.has_gateway {
            commands.push("waggle gateway --config gateway.toml &".to_owned());
        }
        return commands;
    }
    // `cp` leaves the mode of /etc/waggle as it is.
    let mut install =
        "sudo cp -r ./* /etc/waggle && sudo chown -R waggle: /etc/waggle/node* /etc/waggle/join-token".to_owned();
    let mut start = "sudo systemctl enable --now waggle-node".to_owned();
    if machine.has_gateway {
        install.push_str(" /etc/waggle/gateway* && sudo cp -r systemd/. /etc/systemd/system");
        start.push_str(" waggle-gateway");
    }
    vec![install, start]
}

fn advice(plan: &Plan<'_>, settings: &Settings) -> Vec<String> {
    let mut advice = Vec::new();
    let recall = settings.node.recall();
    let embedding = recall.embedding();
    if embedding.url.is_empty() && !embedding.is_builtin() {
        advice.push(format!(
            "Before a node starts, install the model {} on its machine with `waggle model pull`, as the node's user.",
            embedding.model
        ));
    }
    if !recall.rerank_model().is_empty() {
        advice.push(format!(
            "Each node also needs the reranking model {}.",
            recall.rerank_model()
        ));
    }
    advice.push("The bundles contain secrets, and admit their nodes for seven days. `waggle status` shows when every shard has three copies.".to_owned());
    if config::public_host(&plan.args.server.url).is_some() {
        advice.push("Invitations to other sites now name the nodes' addresses. If those are private, give `waggle site invite` an --address.".to_owned());
    }
    if plan.args.second_gateway.is_some() && settings.gateway.hooks_file().is_some() {
        advice.push("The second gateway also needs the programs that gateway.hooks_file names.".to_owned());
    }
    let url = &plan.args.server.url;
    if plan.args.second_gateway.is_none() {
        advice.push(format!(
            "The data will survive the loss of any machine, but only this one serves {url}. A second gateway needs a load balancer."
        ));
    } else if settings.gateway.listen().ip().is_loopback() {
        advice.push(format!(
            "Put a load balancer for {url} in front of both gateways. They listen on loopback, so change gateway.listen in both files."
        ));
    } else {
        advice.push(format!("Put a load balancer for {url} in front of both gateways."));
    }
    advice.push(format!(
        "Move {} to a machine outside the cluster, where it renews the certificates within a year. Once the cluster runs, delete {}. \
         Keep your own copy of {}.",
        plan.authority.display(),
        plan.dir.certificates().join("ca.key").display(),
        plan.dir.root().join("secrets").display(),
    ));
    advice
}
