//! A cluster formed by `waggle cluster bootstrap`, as Helm and Compose do it, and monitored through `metrics.listen`.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::{Duration, Instant};

use serde_json::Value;
use waggle_config::identity::{self, Access};
use waggle_launcher::Server;

use crate::common::{stderr, stdout, waggle};

const TOKEN: &str = "scrape-token";
/// Processes 1 to 3 are nodes.
const GATEWAY: u16 = 4;
/// Offsets of a process's three ports.
const SERVICE: u16 = 0;
const ADMIN: u16 = 1;
const METRICS: u16 = 2;

/// Configuration for four processes that share only the seed and the scrape token.
struct Site {
    dir: tempfile::TempDir,
    first_port: u16,
}

impl Site {
    /// `ports_from` is below the ephemeral range and differs between tests.
    fn new(ports_from: u16) -> Self {
        let is_free = |first: &u16| (*first..first + 20).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok());
        let site = Self {
            dir: tempfile::tempdir().expect("temporary directory"),
            first_port: (ports_from..ports_from + 1_000)
                .step_by(20)
                .find(is_free)
                .expect("free ports"),
        };
        site.write("seed", "0123456789abcdef0123456789abcdef\r\n");
        site.write("token", TOKEN);
        for id in 1..=GATEWAY {
            let role = if id == GATEWAY {
                let nodes: Vec<String> = site.nodes().split(',').map(str::to_owned).collect();
                format!(
                    "[gateway]\nnodes = {nodes:?}\npepper_file = 'run-4/pepper'\ncluster_secret_file = 'run-4/secret'"
                )
            } else {
                format!(
                    "[raft]\ndormant_after = '1s'\n[node]\ndata_dir = 'data-{id}'\njoin_token_file = 'run-{id}/join'\n\
                     disk_reserve_bytes = '64MiB'"
                )
            };
            let [listen, admin, metrics] = [SERVICE, ADMIN, METRICS].map(|port| site.address(id, port));
            let text = format!(
                "{role}\nlisten = '{listen}'\nadmin_listen = '{admin}'\n\
                 [metrics]\nlisten = '{metrics}'\ntoken_file = 'token'\n\
                 [tls]\nca_file = 'run-{id}/ca.pem'\ncertificate_file = 'run-{id}/own.pem'\nkey_file = 'run-{id}/own.key'\n"
            );
            site.write(&format!("{id}.toml"), &text);
        }
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        identity::write(&self.path(name), text.as_bytes(), Access::Owner).expect("write a file");
    }

    fn address(&self, id: u16, port: u16) -> String {
        format!("127.0.0.1:{}", self.first_port + 3 * id + port)
    }

    fn nodes(&self) -> String {
        [1, 2, 3]
            .map(|id| format!("{id}@{}", self.address(id, SERVICE)))
            .join(",")
    }

    fn run(&self, line: &str) -> Output {
        let home: &Path = self.dir.path();
        waggle(home)
            .current_dir(home)
            .args(line.split_whitespace())
            .output()
            .expect("run the binary")
    }

    fn ok(&self, line: &str) -> String {
        let output = self.run(line);
        assert!(output.status.success(), "{line}: {}", stderr(&output));
        stdout(&output)
    }

    fn bootstrap(&self, id: u16) -> String {
        format!(
            "cluster bootstrap --config {id}.toml --seed-file seed --nodes {} --shards 1",
            self.nodes()
        )
    }

    fn start(&self, id: u16) -> Server {
        self.ok(&format!("{} --create --timeout 60", self.bootstrap(id)));
        self.serve(id)
    }

    fn serve(&self, id: u16) -> Server {
        let role = if id == GATEWAY { "gateway" } else { "node" };
        let mut command = waggle(self.dir.path());
        command
            .args([role, "--stop-with-stdin", "--config"])
            .arg(self.path(&format!("{id}.toml")));
        let process = Server::start(role, &mut command, &self.path(&format!("{id}.log"))).expect("start a server");
        self.until("readiness", || self.get(id, "/readyz", "").0 == 200);
        process
    }

    /// Status and body from the metrics listener; status 0 without a response.
    fn get(&self, id: u16, path: &str, token: &str) -> (u16, String) {
        let request = format!("GET {path} HTTP/1.1\r\nHost: pod.example\r\nAuthorization: Bearer {token}\r\n\r\n");
        let mut response = String::new();
        if let Ok(mut stream) = TcpStream::connect(self.address(id, METRICS)) {
            let _ = stream.write_all(request.as_bytes());
            let _ = stream.read_to_string(&mut response);
        }
        let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
        (status.unwrap_or(0), body.to_owned())
    }

    fn exports(&self, id: u16, sample: &str) -> bool {
        self.get(id, "/metrics", TOKEN).1.lines().any(|line| line == sample)
    }

    #[expect(clippy::disallowed_methods, reason = "polls other processes, with a deadline")]
    fn until(&self, what: &str, mut holds: impl FnMut() -> bool) {
        let deadline = Instant::now() + Duration::from_secs(90);
        let log = |id: u16| fs::read_to_string(self.path(&format!("{id}.log"))).unwrap_or_default();
        while !holds() {
            assert!(
                Instant::now() < deadline,
                "no {what}:\n{}",
                [1, 2, 3, GATEWAY].map(log).join("\n")
            );
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}

#[test]
fn a_bootstrapped_cluster_serves_and_reports_lost_nodes() {
    let site = Site::new(11_000);
    let mut nodes = [1, 2, 3].map(|id| Some(site.start(id)));
    let _gateway = site.start(GATEWAY);

    site.ok("cluster operator-key --config 4.toml --out operator-key");
    let admin = format!("--url http://{} --key-file operator-key", site.address(GATEWAY, ADMIN));
    site.ok(&format!("tenant create --tenant-id team {admin}"));
    let key = site.ok(&format!("key create --tenant-id team --name agents {admin}"));
    let key: Value = serde_json::from_str(&key).expect("JSON");
    site.write("key", key["raw_api_key"].as_str().expect("a key"));
    let client = format!("--url http://{} --key-file key", site.address(GATEWAY, SERVICE));
    site.ok(&format!("memory add Fridays {client}"));
    assert!(site.ok(&format!("memory search Fridays {client}")).contains("Fridays"));
    site.until("three voters in both shards", || {
        stdout(&site.run(&format!("shard list --json {admin}")))
            .matches("\"voters\": 3")
            .count()
            == 2
    });
    assert!(stdout(&site.run(&format!("doctor {client}"))).contains("1 data shards have a quorum"));

    for id in [1, GATEWAY] {
        check_metrics_listener(&site, id);
    }
    assert!(
        site.get(GATEWAY, "/metrics", TOKEN)
            .1
            .contains("\nwaggle_gateway_response_bytes_total ")
    );

    // A follower dies while its shard is dormant.
    let healthy = |count: u8| format!("waggle_shard_replicas_healthy{{shard=\"shd_1\"}} {count}");
    let leads = |id: u16| site.exports(id, "waggle_raft_is_leader{shard=\"shd_1\"} 1");
    let mut leader = 0;
    site.until("dormant, healthy shard", || {
        leader = (1..=3).find(|id| leads(*id)).unwrap_or(1);
        leads(leader) && site.exports(leader, "waggle_raft_dormant_replicas 2") && site.exports(leader, &healthy(3))
    });
    let follower = leader % 3 + 1;
    drop(nodes[usize::from(follower - 1)].take());
    site.until("report of the dead node", || {
        (1..=3).any(|id| site.exports(id, &healthy(2)))
    });

    // A restart bootstraps again and keeps the node's identity.
    nodes[usize::from(follower - 1)] = Some(site.start(follower));

    // The first node loses its disk. It must not create a second cluster.
    drop(nodes[0].take());
    fs::remove_dir_all(site.path("data-1")).expect("remove the data");
    let refused = site.run(&format!("{} --create", site.bootstrap(1)));
    assert_eq!(refused.status.code(), Some(78), "{}", stderr(&refused));
    assert!(
        stderr(&refused).contains("already has a node 1"),
        "{}",
        stderr(&refused)
    );

    drop(nodes[1].take());
    site.until("failure of doctor", || {
        let doctor = site.run(&format!("doctor {client}"));
        doctor.status.code() == Some(9) && stdout(&doctor).contains("no quorum for the meta shard and 1 of 1")
    });
}

fn check_metrics_listener(site: &Site, id: u16) {
    assert_eq!(site.get(id, "/metrics", "wrong").0, 401);
    assert_eq!(site.get(id, "/livez", ""), (200, "{\"ok\":true}".to_owned()));
    for private in ["/status", "/healthz", "/api/admin/tenants"] {
        assert_eq!(site.get(id, private, TOKEN).0, 404, "{private}");
    }
    let (_, page) = site.get(id, "/metrics", TOKEN);
    assert!(page.contains("\nprocess_resident_memory_bytes "), "{page}");
    assert!(!page.contains("\"team\""), "{page}");
    let names = page
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next());
    let undescribed: Vec<&str> = names
        .filter(|name| !page.contains(&format!("# HELP {name} ")))
        .collect();
    assert!(undescribed.is_empty(), "no HELP for {undescribed:?}");
}

#[test]
fn bootstrap_creates_nothing_unless_asked_and_refuses_a_weak_seed() {
    let site = Site::new(12_000);
    for (id, flag) in [(1, ""), (2, "--create")] {
        let waited = site.run(&format!("{} --timeout 1 {flag}", site.bootstrap(id)));
        assert_eq!(waited.status.code(), Some(6), "{}", stderr(&waited));
        assert!(!site.path(&format!("data-{id}")).exists());
    }
    site.write("seed", "password");
    let refused = site.run(&site.bootstrap(GATEWAY));
    assert!(stderr(&refused).contains("shorter than 32"), "{}", stderr(&refused));
    assert!(!site.path("run-4").exists());
}

#[test]
fn a_cluster_is_created_or_restored_only_when_all_nodes_are_empty() {
    let site = Site::new(13_000);
    let start_all = |flags: &str| {
        let start = |id: u16| {
            site.ok(&format!(
                "{} --create-if-all-empty --timeout 80 {flags}",
                site.bootstrap(id)
            ));
            site.serve(id)
        };
        std::thread::scope(|scope| {
            let starting = [1, 2, 3].map(|id| scope.spawn(move || start(id)));
            starting.map(|thread| thread.join().expect("a node"))
        })
    };
    let nodes = (start_all(""), site.start(GATEWAY));
    site.ok("cluster operator-key --config 4.toml --out operator-key");
    let admin = format!("--url http://{} --key-file operator-key", site.address(GATEWAY, ADMIN));
    site.ok(&format!("tenant create --tenant-id team {admin}"));
    site.ok("backup create --config 4.toml --to backups");
    site.until("age of the backup", || {
        (1..=3).any(|id| {
            site.get(id, "/metrics", TOKEN)
                .1
                .contains("\nwaggle_backup_last_success_timestamp_seconds ")
        })
    });
    let other = site.run(&format!(
        "backup create --config 4.toml --to backups --cluster-id {}",
        "0".repeat(32)
    ));
    assert!(
        !other.status.success() && stderr(&other).contains("--cluster-id"),
        "{}",
        stderr(&other)
    );
    drop(nodes);

    fs::remove_dir_all(site.path("data-1")).expect("remove the data");
    let alone = site.run(&format!("{} --create-if-all-empty --timeout 1", site.bootstrap(1)));
    assert_eq!((alone.status.code(), site.path("data-1").exists()), (Some(6), false));

    for lost in ["data-2", "data-3"] {
        fs::remove_dir_all(site.path(lost)).expect("remove the data");
    }
    let nodes = (start_all("--restore-from backups"), site.start(GATEWAY));
    assert!(site.ok(&format!("tenant list {admin}")).contains("team"));

    site.ok("backup create --config 4.toml --to backups");
    drop(nodes);
    fs::remove_dir_all(site.path("data-1")).expect("remove the data");
    let only = format!("--nodes 1@{} --create-if-all-empty", site.address(1, SERVICE));
    let unclear = site.run(&format!(
        "cluster bootstrap --config 1.toml --seed-file seed {only} --restore-from backups"
    ));
    assert!(
        stderr(&unclear).contains("several clusters") && !site.path("data-1").exists(),
        "{}",
        stderr(&unclear)
    );
}
