//! The configuration, certificates and secrets of each machine. Every setting of the server goes to the roles that read it.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use toml_edit::{Array, DocumentMut, Item, table, value};
use waggle_config::certificates::{self, Role, Subject};
use waggle_config::checked::TlsFiles;
use waggle_config::identity::{self, Access};
use waggle_config::keys;
use waggle_config::raw::{Raw, Value};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::transcript::settings::SECTION as TRANSCRIPTS;

use super::super::config::{self, Settings};
use super::{Address, Machine, PACKAGED_STATE, Plan};

const FIRST_GATEWAY: Subject = Subject {
    role: Role::Gateway,
    id: 1,
};
const SECOND_GATEWAY: Subject = Subject {
    role: Role::Gateway,
    id: 2,
};

/// The keys of one configuration file.
type Values = BTreeMap<&'static str, Value>;

pub(super) fn write(plan: &Plan<'_>, settings: &Settings, now: Millis) -> Result<()> {
    let server: DocumentMut = identity::read_text(&config::file(plan.dir))?.parse()?;
    let transcripts = server.get(TRANSCRIPTS);
    copy_folder(&plan.dir.certificates(), &plan.authority)?;
    for machine in &plan.others {
        let node = joining_node(plan, settings, machine, now)?;
        write_bundled(machine, "node.toml", node, transcripts)?;
        if machine.has_gateway {
            let mut gateway = gateway(
                plan,
                &settings.raw,
                &certificates::ensure(&plan.authority, SECOND_GATEWAY, now)?,
            );
            for address in gateway.values_mut() {
                listen_on_another_machine(address);
            }
            write_bundled(machine, "gateway.toml", gateway, transcripts)?;
        }
    }

    let tls = certificates::files(&plan.dir.certificates(), node_subject(plan.first.0));
    let mut node = node(&settings.raw, &plan.args.this_machine, &tls);
    node.insert("node.data_dir", Value::Path(plan.dir.root().to_owned()));
    // Its default follows node.listen, and linked sites know the old address.
    node.insert(
        "node.federation_listen",
        Value::Listen(settings.node.federation_listen()),
    );
    write_own(&plan.dir.config("node"), node, transcripts)?;
    let tls = certificates::files(&plan.dir.certificates(), FIRST_GATEWAY);
    write_own(
        &plan.dir.config("gateway"),
        gateway(plan, &settings.raw, &tls),
        transcripts,
    )
}

const fn node_subject(id: u64) -> Subject {
    Subject { role: Role::Node, id }
}

fn of_role(raw: &Raw, role: keys::Role, tls: &TlsFiles) -> Values {
    let mut values = Values::new();
    for (path, given) in raw.given() {
        if keys::find(path).is_some_and(|key| key.roles.contains(&role)) {
            values.insert(path, given.value.clone());
        }
    }
    values.insert("tls.ca_file", Value::Path(tls.ca.clone()));
    values.insert("tls.certificate_file", Value::Path(tls.certificate.clone()));
    values.insert("tls.key_file", Value::Path(tls.key.clone()));
    values
}

fn node(raw: &Raw, address: &Address, tls: &TlsFiles) -> Values {
    let mut values = of_role(raw, keys::Role::Node, tls);
    values.insert("node.listen", Value::Text(address.listen()));
    values.insert("node.advertise", Value::Text(address.to_string()));
    // Both roles share a machine, and the gateway keeps the server's port.
    if let Some(Value::Listen(metrics)) = values.get_mut("metrics.listen") {
        metrics.set_port(metrics.port().saturating_add(1));
    }
    values
}

fn joining_node(plan: &Plan<'_>, settings: &Settings, machine: &Machine, now: Millis) -> Result<Values> {
    let tls = certificates::ensure(&plan.authority, node_subject(machine.node.0), now)?;
    let mut values = node(&settings.raw, &machine.address, &tls);
    // These describe the first machine.
    for key in ["node.zone", "node.weight", "embedding.models_dir"] {
        values.remove(key);
    }
    if !settings.node.federation_listen().ip().is_unspecified() {
        values.remove("node.federation_listen");
    }
    for address in values.values_mut() {
        listen_on_another_machine(address);
    }
    let data = if plan.is_packaged() {
        format!("{PACKAGED_STATE}/node")
    } else {
        "data".to_owned()
    };
    values.insert("node.data_dir", Value::Text(data));
    identity::write(
        &machine.bundle.join("join-token"),
        machine.token.as_bytes(),
        Access::Owner,
    )?;
    values.insert("node.join_token_file", Value::Text("join-token".to_owned()));
    Ok(values)
}

fn gateway(plan: &Plan<'_>, raw: &Raw, tls: &TlsFiles) -> Values {
    let mut values = of_role(raw, keys::Role::Gateway, tls);
    let mut nodes = vec![format!("{}@{}", plan.first.0, plan.args.this_machine)];
    for machine in &plan.others {
        nodes.push(format!("{}@{}", machine.node.0, machine.address));
    }
    values.insert("gateway.nodes", Value::List(nodes));
    values
}

/// Another machine cannot bind an address of this one. What was private to loopback stays so.
fn listen_on_another_machine(setting: &mut Value) {
    match setting {
        Value::Listen(address) if address.ip().is_loopback() => {}
        Value::Listen(SocketAddr::V4(address)) => address.set_ip(Ipv4Addr::UNSPECIFIED),
        Value::Listen(SocketAddr::V6(address)) => address.set_ip(Ipv6Addr::UNSPECIFIED),
        _ => {}
    }
}

/// Each file that a key names goes into the bundle, under the name of that key. The bundle then works wherever it is put.
fn write_bundled(machine: &Machine, name: &str, mut values: Values, transcripts: Option<&Item>) -> Result<()> {
    let folder = Path::new(name).with_extension("");
    for (key, setting) in &mut values {
        let Value::Path(source) = setting else { continue };
        let inside = folder.join(key.trim_end_matches("_file"));
        if source.is_dir() {
            copy_folder(source, &machine.bundle.join(&inside))?;
        } else {
            copy(source, &machine.bundle.join(&inside))?;
        }
        *source = inside;
    }
    let text = text_of(&values, transcripts)?;
    Ok(identity::write(
        &machine.bundle.join(name),
        text.as_bytes(),
        Access::Owner,
    )?)
}

/// A file of that name comes from `waggle dev` or from an earlier run, and somebody may have edited it.
fn write_own(path: &Path, mut values: Values, transcripts: Option<&Item>) -> Result<()> {
    for setting in values.values_mut() {
        if let Value::Path(file) = setting {
            // Links stay, because whoever renews a certificate points them elsewhere.
            *file = std::path::absolute(&*file)?;
        }
    }
    let text = text_of(&values, transcripts)?;
    if identity::read_text(path).is_ok_and(|earlier| earlier != text) {
        identity::rename(path, &unused_name(path)).with_context(|| format!("keep {}", path.display()))?;
    }
    Ok(identity::write(path, text.as_bytes(), Access::Everyone)?)
}

fn unused_name(path: &Path) -> PathBuf {
    let mut number = 1;
    loop {
        let name = path.with_extension(format!("toml.before-{number}"));
        if !name.exists() {
            return name;
        }
        number += 1;
    }
}

fn text_of(values: &Values, transcripts: Option<&Item>) -> Result<String> {
    let mut document = DocumentMut::new();
    for (key, setting) in values {
        let (section, name) = key.split_once('.').context("a key without a section")?;
        document.entry(section).or_insert_with(table)[name] = match setting {
            Value::Text(text) => value(text),
            Value::Path(path) => {
                let text = path.to_str();
                value(text.with_context(|| format!("{key}: {} is not valid UTF-8", path.display()))?)
            }
            Value::Listen(address) => value(address.to_string()),
            Value::List(items) => value(Array::from_iter(items)),
            Value::Number(number) => value(i64::try_from(*number)?),
            Value::Time(time) => value(format!("{}ms", time.as_millis())),
        };
    }
    if let Some(section) = transcripts {
        document[TRANSCRIPTS] = section.clone();
    }
    Ok(format!("# Written by `waggle cluster grow`.\n\n{document}"))
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    let bytes = std::fs::read(from).with_context(|| format!("read {}", from.display()))?;
    Ok(identity::write(to, &bytes, Access::Owner)?)
}

fn copy_folder(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir_all(to).with_context(|| format!("create {}", to.display()))?;
    for entry in std::fs::read_dir(from).with_context(|| format!("read {}", from.display()))? {
        let entry = entry?;
        if entry.path().is_file() {
            copy(&entry.path(), &to.join(entry.file_name()))?;
        }
    }
    Ok(())
}
