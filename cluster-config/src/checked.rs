//! Configuration that was proven: fields are private, so a value of these types can only come from [`node`] or
//! [`gateway`], pure functions that return all problems at once. What they cannot see, files and other processes, is
//! looked at where it is used.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::keys::Role;
use crate::limits::CallLimits;
use crate::problem::Problems;
use crate::raw::{Raw, show_time};

pub mod access;
pub mod embedding;
mod monitoring;
mod reader;
pub mod sign_in;

pub use monitoring::MetricsConfig;
use reader::Reader;
pub(crate) use reader::effective;

/// What `waggle node` runs with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeConfig {
    transcripts: Option<String>,
    data_dir: PathBuf,
    listen: SocketAddr,
    admin_listen: SocketAddr,
    federation_listen: SocketAddr,
    federation_verify_interval: Duration,
    repair_after: Duration,
    verify_interval: Duration,
    advertise: String,
    zone: String,
    weight: u32,
    join_token_file: Option<PathBuf>,
    dial: Vec<NodeAddress>,
    store_bytes_max: u64,
    disk_reserve_bytes: u64,
    raft: RaftConfig,
    recall: RecallConfig,
    metrics: MetricsConfig,
    tls: TlsFiles,
    log: LogConfig,
}

/// Timing and sizes of consensus; they fit together. Cluster values: the same on every node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftConfig {
    heartbeat_interval: Duration,
    election_timeout_min: Duration,
    election_timeout_max: Duration,
    dormant_after: Duration,
    snapshot_entries: u64,
    kept_entries: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecallConfig {
    rerank_model: String,
    rerank_time_max: Duration,
    index_bytes_max: u64,
    exact_scan_max: u64,
    qdrant_url: String,
    qdrant_api_key_file: Option<PathBuf>,
    encoder_deferral_budget: Duration,
    embedding: embedding::EmbeddingConfig,
}

/// What `waggle gateway` runs with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayConfig {
    transcripts: Option<String>,
    listen: SocketAddr,
    admin_listen: SocketAddr,
    public_hosts: Vec<String>,
    public_url: String,
    allowed_origins: Vec<String>,
    nodes: Vec<NodeAddress>,
    pepper_file: PathBuf,
    cluster_secret_file: PathBuf,
    hooks_file: Option<PathBuf>,
    environment: String,
    follower_reads: FollowerReads,
    tenant_admin: bool,
    backup: BackupChoice,
    leave_time: Duration,
    idle_time: Duration,
    limits: CallLimits,
    https: Option<access::HttpsConfig>,
    oidc: Option<access::OidcConfig>,
    sign_in: Option<sign_in::SignInConfig>,
    warnings: Vec<String>,
    downloads: Option<PathBuf>,
    metrics: MetricsConfig,
    tls: TlsFiles,
    log: LogConfig,
}

/// Which tenants' recalls a gateway spreads over all replicas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FollowerReads {
    /// Those whose recalls keep overlapping.
    #[default]
    Busy,
    /// All.
    Always,
    /// None.
    Never,
}

/// A node, and where it is reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeAddress {
    pub node: u64,
    /// host:port.
    pub address: String,
}

impl NodeAddress {
    /// Reads NODE_ID@host:port.
    pub fn parse(text: &str) -> Option<Self> {
        let (node, address) = text.split_once('@')?;
        let node = node.parse().ok().filter(|node| *node > 0)?;
        crate::raw::is_remote(address).then(|| Self {
            node,
            address: address.to_owned(),
        })
    }
}

/// Where certificates lie; [`crate::certificates`] reads and judges them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    pub ca: PathBuf,
    pub certificate: PathBuf,
    pub key: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    filter: String,
    format: LogFormat,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// Text on a terminal, JSON otherwise.
    Auto,
    Text,
    Json,
}

macro_rules! getters {
    ($type:ident { $($copied:ident: $value:ty),* ; $($lent:ident: $target:ty),* }) => {
        impl $type {
            $(pub fn $copied(&self) -> $value { self.$copied })*
            $(pub fn $lent(&self) -> &$target { &self.$lent })*
        }
    };
}

getters!(NodeConfig { listen: SocketAddr, admin_listen: SocketAddr, weight: u32, store_bytes_max: u64, disk_reserve_bytes: u64,
    federation_listen: SocketAddr, federation_verify_interval: Duration, repair_after: Duration, verify_interval: Duration;
    data_dir: Path, advertise: str, zone: str, dial: [NodeAddress], raft: RaftConfig, recall: RecallConfig, tls: TlsFiles, log: LogConfig });
getters!(RaftConfig { heartbeat_interval: Duration, election_timeout_min: Duration,
    election_timeout_max: Duration, dormant_after: Duration, snapshot_entries: u64, kept_entries: u64; });
getters!(RecallConfig { rerank_time_max: Duration, index_bytes_max: u64, exact_scan_max: u64, encoder_deferral_budget: Duration; embedding: embedding::EmbeddingConfig });
impl NodeConfig {
    /// The `[transcripts]` section, as a policy file.
    pub fn transcripts(&self) -> Option<&str> {
        self.transcripts.as_deref()
    }

    pub fn join_token_file(&self) -> Option<&Path> {
        self.join_token_file.as_deref()
    }
}

/// What an operator has decided about backups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BackupChoice {
    #[default]
    Scheduled,
    None,
    Undecided,
}

getters!(GatewayConfig { backup: BackupChoice, tenant_admin: bool, follower_reads: FollowerReads, listen: SocketAddr, admin_listen: SocketAddr, leave_time: Duration, idle_time: Duration;
    environment: str, public_url: str, public_hosts: [String], allowed_origins: [String], nodes: [NodeAddress], pepper_file: Path, cluster_secret_file: Path,
    limits: CallLimits, tls: TlsFiles, log: LogConfig });
getters!(NodeConfig { ; metrics: MetricsConfig });
getters!(GatewayConfig { ; metrics: MetricsConfig });
getters!(LogConfig { format: LogFormat; filter: str });

impl GatewayConfig {
    /// The `[transcripts]` section, as a policy file.
    pub fn transcripts(&self) -> Option<&str> {
        self.transcripts.as_deref()
    }

    pub fn hooks_file(&self) -> Option<&Path> {
        self.hooks_file.as_deref()
    }

    pub fn https(&self) -> Option<&access::HttpsConfig> {
        self.https.as_ref()
    }

    pub fn oidc(&self) -> Option<&access::OidcConfig> {
        self.oidc.as_ref()
    }

    /// `None` unless the gateway issues tokens itself.
    pub fn sign_in(&self) -> Option<&sign_in::SignInConfig> {
        self.sign_in.as_ref()
    }

    /// Settings with which the gateway starts, but which cannot do what they say.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    pub fn downloads(&self) -> Option<&Path> {
        self.downloads.as_deref()
    }
}

impl RaftConfig {
    /// The defaults of the registry, which a test proves to fit together.
    pub fn standard() -> Self {
        raft(&mut Reader::new(&Raw::default(), Role::Node))
    }
}

impl RecallConfig {
    /// The reranking model; empty without reranking.
    pub fn rerank_model(&self) -> &str {
        &self.rerank_model
    }

    /// The defaults of the registry.
    pub fn standard() -> Self {
        recall(&mut Reader::new(&Raw::default(), Role::Node))
    }
}

/// Checks `[raft]`, `[recall]` and `[embedding]` alone, for a node that has no configuration file.
pub fn raft_and_recall(raw: &Raw) -> Result<(RaftConfig, RecallConfig), Problems> {
    let mut reader = Reader::new(raw, Role::Node);
    let sections = (raft(&mut reader), recall(&mut reader));
    if reader.problems.is_empty() {
        Ok(sections)
    } else {
        Err(Problems(reader.problems))
    }
}

/// Checks `node.federation_verify_interval` alone, for a node that has no configuration file.
pub fn federation_verify_interval(raw: &Raw) -> Result<Duration, Problems> {
    let mut reader = Reader::new(raw, Role::Node);
    let interval = reader.time("node.federation_verify_interval");
    if reader.problems.is_empty() {
        Ok(interval)
    } else {
        Err(Problems(reader.problems))
    }
}

/// Judges what was said to a node.
pub fn node(raw: &Raw) -> Result<NodeConfig, Problems> {
    let mut reader = Reader::new(raw, Role::Node);
    let mut config = NodeConfig {
        transcripts: raw.transcripts.clone(),
        data_dir: reader.path("node.data_dir"),
        listen: reader.listen("node.listen"),
        admin_listen: reader.listen("node.admin_listen"),
        federation_listen: match reader.value("node.federation_listen") {
            Some(crate::raw::Value::Listen(address)) => address,
            _ => reader.listen("node.listen"),
        },
        federation_verify_interval: reader.time("node.federation_verify_interval"),
        repair_after: reader.time("node.repair_after"),
        verify_interval: reader.time("node.verify_interval"),
        advertise: reader.text("node.advertise"),
        zone: reader.text("node.zone"),
        weight: u32::try_from(reader.number("node.weight")).unwrap_or(u32::MAX),
        join_token_file: reader.optional_path("node.join_token_file"),
        dial: reader.nodes("node.dial"),
        store_bytes_max: reader.number("node.store_bytes_max"),
        disk_reserve_bytes: reader.number("node.disk_reserve_bytes"),
        raft: raft(&mut reader),
        recall: recall(&mut reader),
        metrics: monitoring::read(&mut reader, ["node.listen", "node.admin_listen"]),
        tls: tls(&mut reader),
        log: log(&mut reader),
    };
    if config.advertise.is_empty() {
        config.advertise = config.listen.to_string();
        if config.listen.ip().is_unspecified() {
            reader.conflict(
                "node.listen",
                format!(
                    "node.listen {} is not an address that other processes can connect to",
                    config.listen
                ),
                "set node.advertise to host:port, or listen on one address",
            );
        }
    }
    reader.loopback_only("node.admin_listen", config.admin_listen);
    reader.different(
        ("node.listen", config.listen),
        ("node.admin_listen", config.admin_listen),
    );
    Problems(reader.problems).or(Some(config))
}

/// Judges what was said to a gateway.
pub fn gateway(raw: &Raw) -> Result<GatewayConfig, Problems> {
    let mut reader = Reader::new(raw, Role::Gateway);
    let mut config = GatewayConfig {
        transcripts: raw.transcripts.clone(),
        listen: reader.listen("gateway.listen"),
        admin_listen: reader.listen("gateway.admin_listen"),
        public_hosts: reader.list("gateway.public_hosts"),
        public_url: reader.text("gateway.public_url").trim_end_matches('/').to_owned(),
        allowed_origins: reader.list("gateway.allowed_origins"),
        nodes: reader.nodes("gateway.nodes"),
        pepper_file: reader.path("gateway.pepper_file"),
        cluster_secret_file: reader.path("gateway.cluster_secret_file"),
        hooks_file: reader.optional_path("gateway.hooks_file"),
        environment: reader.text("gateway.environment"),
        follower_reads: match reader.text("gateway.follower_reads").as_str() {
            "always" => FollowerReads::Always,
            "never" => FollowerReads::Never,
            _ => FollowerReads::Busy,
        },
        backup: match reader.text("gateway.backup").as_str() {
            "none" => BackupChoice::None,
            "undecided" => BackupChoice::Undecided,
            _ => BackupChoice::Scheduled,
        },
        tenant_admin: reader.text("gateway.tenant_admin") == "on",
        leave_time: reader.time("gateway.leave_time"),
        idle_time: reader.time("gateway.idle_time"),
        limits: CallLimits {
            body_bytes_max: usize::try_from(reader.number("limits.body_bytes_max")).unwrap_or(usize::MAX),
            reads_per_minute: reader.narrow("limits.reads_per_minute"),
            writes_per_minute: reader.narrow("limits.writes_per_minute"),
            concurrent_calls_max: reader.narrow("limits.concurrent_calls_max"),
            call_time_default: reader.time("limits.call_time_default"),
            call_time_max: reader.time("limits.call_time_max"),
        },
        https: access::https(&mut reader),
        oidc: access::oidc(&mut reader),
        sign_in: sign_in::read(&mut reader),
        warnings: sign_in::warnings(&mut reader),
        downloads: reader.optional_path("gateway.downloads"),
        metrics: monitoring::read(&mut reader, ["gateway.listen", "gateway.admin_listen"]),
        tls: tls(&mut reader),
        log: log(&mut reader),
    };
    match url_host(&config.public_url) {
        Some(host) => config.public_hosts.push(host),
        None if config.public_url.is_empty() => {}
        None => reader.conflict(
            "gateway.public_url",
            format!(
                "gateway.public_url: '{}' is not an HTTP URL",
                config.public_url.escape_debug()
            ),
            "write scheme, host and path without a query, such as https://example.com/memory",
        ),
    }
    if config.nodes.is_empty() {
        reader.conflict(
            "gateway.nodes",
            "gateway.nodes is empty".to_owned(),
            "list at least one node",
        );
    }
    reader.different(
        ("gateway.listen", config.listen),
        ("gateway.admin_listen", config.admin_listen),
    );
    reader.not_above("limits.call_time_default", "limits.call_time_max");
    if !config.listen.ip().is_loopback() && config.public_hosts.is_empty() {
        reader.conflict(
            "gateway.listen",
            format!(
                "gateway.listen {} accepts remote connections, but gateway.public_hosts is empty",
                config.listen
            ),
            "list the hosts or addresses that clients use in their URLs, such as memory.example.org",
        );
    }
    let plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    if config.environment.is_empty() || config.environment.len() > 16 || !config.environment.bytes().all(plain) {
        reader.conflict(
            "gateway.environment",
            format!(
                "gateway.environment: '{}' is not 1 to 16 of a-z and 0-9",
                config.environment.escape_debug()
            ),
            "write a short word, such as prod",
        );
    }
    for host in &config.public_hosts {
        if host.is_empty() || host.contains(['/', ' ', '*', '@']) {
            reader.conflict(
                "gateway.public_hosts",
                format!("gateway.public_hosts: '{}' is not a host name", host.escape_debug()),
                "write the name as in a URL, without scheme and path, such as memory.example.org",
            );
        }
    }
    for origin in &config.allowed_origins {
        if !(origin.starts_with("https://") || origin.starts_with("http://"))
            || origin.ends_with('/')
            || origin.contains('*')
        {
            reader.conflict(
                "gateway.allowed_origins",
                format!("gateway.allowed_origins: '{}' is not an origin", origin.escape_debug()),
                "write scheme, host and port without a path, such as https://studio.example.org",
            );
        }
    }
    Problems(reader.problems).or(Some(config))
}

/// The host of an `http` or `https` URL that has no credentials, query or fragment.
fn url_host(url: &str) -> Option<String> {
    let uri: http::Uri = url.parse().ok().filter(|_| !url.contains(['@', '?', '#']))?;
    matches!(uri.scheme_str()?, "http" | "https").then(|| uri.host().map(str::to_owned))?
}

fn raft(reader: &mut Reader<'_>) -> RaftConfig {
    let config = RaftConfig {
        heartbeat_interval: reader.time("raft.heartbeat_interval"),
        election_timeout_min: reader.time("raft.election_timeout_min"),
        election_timeout_max: reader.time("raft.election_timeout_max"),
        dormant_after: reader.time("raft.dormant_after"),
        snapshot_entries: reader.number("raft.snapshot_entries"),
        kept_entries: reader.number("raft.kept_entries"),
    };
    // A write can make one heartbeat superfluous, so two intervals can pass. The margin is for timers that fire late.
    let silence = config.heartbeat_interval * 2 + config.heartbeat_interval * 13 / 64;
    if silence >= config.election_timeout_min {
        reader.conflict(
            "raft.election_timeout_min",
            format!(
                "raft.election_timeout_min {} must exceed the longest gap between a healthy leader's heartbeats, {} \
                 (two raft.heartbeat_interval of {} and a margin of 13/64 of it)",
                show_time(config.election_timeout_min),
                show_time(silence),
                show_time(config.heartbeat_interval),
            ),
            "raise the timeout or lower the interval",
        );
    }
    if config.election_timeout_min >= config.election_timeout_max {
        reader.conflict(
            "raft.election_timeout_max",
            format!(
                "raft.election_timeout_max {} is not above raft.election_timeout_min {}",
                show_time(config.election_timeout_max),
                show_time(config.election_timeout_min)
            ),
            "twice the minimum is usual: without a spread, elections end in split votes",
        );
    }
    if !config.dormant_after.is_zero() && config.dormant_after < config.heartbeat_interval * 2 {
        reader.conflict(
            "raft.dormant_after",
            format!(
                "raft.dormant_after {} is shorter than two raft.heartbeat_interval of {}",
                show_time(config.dormant_after),
                show_time(config.heartbeat_interval)
            ),
            "a shard that goes dormant between heartbeats saves nothing; 10s is usual, 0ms disables dormancy",
        );
    }
    config
}

impl RecallConfig {
    /// Qdrant's URL and API key file, if a URL is set.
    pub fn qdrant(&self) -> Option<(&str, Option<&Path>)> {
        (!self.qdrant_url.is_empty()).then_some((self.qdrant_url.as_str(), self.qdrant_api_key_file.as_deref()))
    }
}

fn recall(reader: &mut Reader<'_>) -> RecallConfig {
    RecallConfig {
        rerank_model: reader.text("recall.rerank_model"),
        rerank_time_max: reader.time("recall.rerank_time_max"),
        index_bytes_max: match reader.number("recall.index_bytes_max") {
            0 => crate::runtime::memory::usable() / 3,
            given => given,
        },
        exact_scan_max: reader.number("recall.exact_scan_max"),
        qdrant_url: reader.text("recall.qdrant_url"),
        qdrant_api_key_file: reader.optional_path("recall.qdrant_api_key_file"),
        encoder_deferral_budget: reader.time("recall.encoder_deferral_budget"),
        embedding: embedding::read(reader),
    }
}

fn tls(reader: &mut Reader<'_>) -> TlsFiles {
    TlsFiles {
        ca: reader.path("tls.ca_file"),
        certificate: reader.path("tls.certificate_file"),
        key: reader.path("tls.key_file"),
    }
}

fn log(reader: &mut Reader<'_>) -> LogConfig {
    let format = match reader.text("log.format").as_str() {
        "text" => LogFormat::Text,
        "json" => LogFormat::Json,
        _ => LogFormat::Auto,
    };
    LogConfig {
        filter: reader.text("log.filter"),
        format,
    }
}
