//! Where everything of a local cluster lies, and the files that its processes are started with.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use waggle_config::certificates::{self, Role, Subject};
use waggle_config::checked::{self, TlsFiles};
use waggle_config::identity::{self, Access};
use waggle_config::raw::Raw;
use waggle_config::runtime::clock::Clock;

use super::Wanted;

/// Names inside the directory.
pub(super) struct Layout {
    root: PathBuf,
}

/// Where processes listen.
pub(super) struct Ports {
    pub(super) node: Vec<SocketAddr>,
    pub(super) gateway: Vec<SocketAddr>,
    pub(super) gateway_admin: Vec<SocketAddr>,
}

impl Layout {
    pub(super) fn new(root: &Path) -> Self {
        Self { root: root.to_owned() }
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    pub(super) fn node_dir(&self, node: u64) -> PathBuf {
        self.root.join(format!("node-{node}"))
    }

    pub(super) fn node_config(&self, node: u64) -> PathBuf {
        self.root.join(format!("config/node-{node}.toml"))
    }

    pub(super) fn gateway_config(&self, gateway: u64) -> PathBuf {
        self.root.join(format!("config/gateway-{gateway}.toml"))
    }

    fn token(&self, node: u64) -> PathBuf {
        self.root.join(format!("config/join-token-{node}"))
    }

    pub(super) fn log(&self, process: &str) -> PathBuf {
        self.root.join(format!("logs/{process}.log"))
    }

    pub(super) fn dev_key(&self) -> PathBuf {
        self.root.join("dev-key")
    }

    fn certificates(&self) -> PathBuf {
        self.root.join("certificates")
    }

    pub(super) fn tls(&self, role: Role, id: u64) -> TlsFiles {
        certificates::files(&self.certificates(), Subject { role, id })
    }
}

/// Makes what is missing. A node keeps the port that it had: the others know it by that.
pub(super) fn prepare(layout: &Layout, wanted: &Wanted, clock: &dyn Clock) -> Result<Ports> {
    fs::create_dir_all(layout.root.join("logs"))?;
    let dir = layout.certificates();
    if !dir.join("ca.pem").exists() {
        certificates::create_ca(&dir, clock.wall())?;
    }
    let nodes = (1..=wanted.nodes).map(|id| Subject { role: Role::Node, id });
    let gateways = (1..=wanted.gateways).map(|id| Subject {
        role: Role::Gateway,
        id,
    });
    for subject in nodes.chain(gateways) {
        certificates::ensure(&dir, subject, clock.wall())?;
    }
    let mut taken = vec![wanted.listen.port()];
    for path in (1..=wanted.nodes)
        .map(|node| layout.node_config(node))
        .filter(|path| path.exists())
    {
        let node = checked::node(&Raw::load(&path))?;
        taken.extend([node.listen().port(), node.admin_listen().port()]);
    }
    let mut free = FreePorts::new(taken);
    let mut node_ports = Vec::new();
    for node in 1..=wanted.nodes {
        let path = layout.node_config(node);
        if !path.exists() {
            let text = node_file(layout, node, free.take()?, free.take()?);
            identity::write(&path, text.as_bytes(), Access::Everyone)?;
        }
        node_ports.push(checked::node(&Raw::load(&path))?.listen());
    }
    let (mut gateway, mut gateway_admin) = (Vec::new(), Vec::new());
    for number in 1..=wanted.gateways {
        let listen = if number == 1 && wanted.listen.port() != 0 {
            wanted.listen
        } else {
            free.take()?
        };
        let admin = free.take()?;
        let text = gateway_file(layout, number, listen, admin, &node_ports);
        identity::write(&layout.gateway_config(number), text.as_bytes(), Access::Everyone)?;
        gateway.push(listen);
        gateway_admin.push(admin);
    }
    Ok(Ports {
        node: node_ports,
        gateway,
        gateway_admin,
    })
}

pub(super) fn write_token(layout: &Layout, node: u64, token: &str) -> Result<()> {
    Ok(identity::write(&layout.token(node), token.as_bytes(), Access::Owner)?)
}

/// Below the ports that Linux gives to outgoing connections. One of those could take the port of a process that has not started yet, or
/// is started again.
const PORTS: Range<u16> = 20_000..32_000;
/// Clusters that are started one after the other begin to look so far apart.
const PORTS_APART: u32 = 61;

/// Ports that are free; held until all are known, so that no two are the same.
struct FreePorts {
    next: u16,
    /// Of processes that do not run yet.
    taken: Vec<u16>,
    held: Vec<TcpListener>,
}

impl FreePorts {
    fn new(taken: Vec<u16>) -> Self {
        let room = u32::from(PORTS.end - PORTS.start);
        let from = std::process::id().wrapping_mul(PORTS_APART) % room;
        Self {
            next: PORTS.start + u16::try_from(from).unwrap_or(0),
            taken,
            held: Vec::new(),
        }
    }

    fn take(&mut self) -> Result<SocketAddr> {
        for _ in PORTS {
            let address = SocketAddr::from((Ipv4Addr::LOCALHOST, self.next));
            self.next = if self.next + 1 < PORTS.end {
                self.next + 1
            } else {
                PORTS.start
            };
            if !self.taken.contains(&address.port())
                && let Ok(listener) = TcpListener::bind(address)
            {
                self.held.push(listener);
                return Ok(address);
            }
        }
        bail!("no port between {} and {} is free", PORTS.start, PORTS.end)
    }
}

fn node_file(layout: &Layout, node: u64, listen: SocketAddr, admin: SocketAddr) -> String {
    let token = layout.token(node);
    let join = if node == 1 {
        String::new()
    } else {
        format!("join_token_file = {:?}\n", token.display().to_string())
    };
    format!(
        "# Written by `waggle dev --nodes`.\n\n[node]\ndata_dir = {:?}\nlisten = \"{listen}\"\nadmin_listen = \"{admin}\"\n\
         store_bytes_max = \"64MiB\"\ndisk_reserve_bytes = \"256MiB\"\n{join}\n{}",
        layout.node_dir(node).display().to_string(),
        tls_section(&layout.tls(Role::Node, node)),
    )
}

fn gateway_file(layout: &Layout, number: u64, listen: SocketAddr, admin: SocketAddr, nodes: &[SocketAddr]) -> String {
    let nodes: Vec<String> = (1..)
        .zip(nodes)
        .map(|(id, address): (u64, _)| format!("\"{id}@{address}\""))
        .collect();
    let secrets = layout.node_dir(1).join("secrets");
    // A cluster of an earlier release exposes nothing more.
    let earlier = fs::read_to_string(layout.gateway_config(1));
    let tenant_admin = if earlier.is_ok_and(|text| !text.contains("tenant_admin = \"on\"")) {
        "off"
    } else {
        "on"
    };
    format!(
        "# Written by `waggle dev --nodes`.\n\n[gateway]\nlisten = \"{listen}\"\nadmin_listen = \"{admin}\"\n\
         environment = \"dev\"\ntenant_admin = \"{tenant_admin}\"\nleave_time = \"0ms\"\nnodes = [{}]\npepper_file = {:?}\ncluster_secret_file = {:?}\n\n\
         [sign_in]\nmode = \"on\"\n\n{}",
        nodes.join(", "),
        secrets.join("pepper").display().to_string(),
        secrets.join("cluster-secret").display().to_string(),
        tls_section(&layout.tls(Role::Gateway, number)),
    )
}

fn tls_section(files: &TlsFiles) -> String {
    format!(
        "[tls]\nca_file = {:?}\ncertificate_file = {:?}\nkey_file = {:?}\n",
        files.ca.display().to_string(),
        files.certificate.display().to_string(),
        files.key.display().to_string(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_of_processes_that_do_not_run_yet_are_left_to_them() {
        let first = FreePorts::new(Vec::new()).take().expect("a free port");
        let next = FreePorts::new(vec![first.port()]).take().expect("another one");
        assert_ne!(first, next);
    }
}
