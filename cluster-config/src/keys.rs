//! The registry of configuration keys: one row for each, from which reading, checking, `waggle config show` and the
//! reference page are made. A key that is not here does not exist.

use std::time::Duration;

use crate::limits;

/// Which process reads a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Node,
    Gateway,
}

impl Role {
    pub const fn word(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Gateway => "gateway",
        }
    }
}

/// What a value of a key looks like, and its range.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    /// Any text.
    Text,
    /// One of these words.
    Word(&'static [&'static str]),
    /// A file or directory; a relative one starts at the directory of the configuration file.
    Path,
    /// IP address and port to listen on, such as `127.0.0.1:7700`.
    Listen,
    /// Host name or IP address, and port, of another process.
    Remote,
    /// A list of texts.
    List,
    Count {
        min: u64,
        max: u64,
    },
    /// Bytes: a number, or a text such as `512MiB`.
    Bytes {
        min: u64,
        max: u64,
    },
    /// A text such as `150ms`, `30s`, `2h`.
    Time {
        min: Duration,
        max: Duration,
    },
}

/// What holds when nobody says anything.
#[derive(Clone, Copy, Debug)]
pub enum Default {
    /// There is no honest default: somebody must say it.
    Required,
    /// Nothing: an empty list, an absent text.
    Nothing,
    Text(&'static str),
    Number(u64),
    Time(Duration),
}

/// One key.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    pub path: &'static str,
    pub kind: Kind,
    pub default: Default,
    pub roles: &'static [Role],
    pub doc: &'static str,
}

impl Key {
    /// The environment variable that overrides it.
    pub fn variable(&self) -> String {
        format!("WAGGLE__{}", self.path.replace('.', "__").to_uppercase())
    }
}

const NODE: &[Role] = &[Role::Node];
const GATEWAY: &[Role] = &[Role::Gateway];
const BOTH: &[Role] = &[Role::Node, Role::Gateway];

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// What is logged when nobody says anything. The program itself holds back libraries that tell of every call.
pub const LOG_FILTER: &str = "info";

const MIB: u64 = 1024 * 1024;

const fn key(path: &'static str, roles: &'static [Role], kind: Kind, default: Default, doc: &'static str) -> Key {
    Key {
        path,
        kind,
        default,
        roles,
        doc,
    }
}

/// Every key, in the order of the reference page.
#[rustfmt::skip]
pub const ALL: &[Key] = &[
    key("node.data_dir", NODE, Kind::Path, Default::Required,
        "Data directory: identity, secrets and database."),
    key("node.listen", NODE, Kind::Listen, Default::Text("127.0.0.1:7710"),
        "Listen address for gateways and other nodes (gRPC over mutual TLS)."),
    key("node.admin_listen", NODE, Kind::Listen, Default::Text("127.0.0.1:7711"),
        "Listen address for health, status and metrics. Loopback only, because it is unauthenticated."),
    key("node.advertise", NODE, Kind::Remote, Default::Nothing,
        "Address that other processes connect to, as host:port, if it differs from node.listen."),
    key("node.federation_listen", NODE, Kind::Listen, Default::Nothing,
        "UDP address for other sites, if it differs from node.listen. Bound only once a peer has been invited."),
    key("node.federation_verify_interval", NODE, Kind::Time { min: ms(0), max: ms(30 * 86_400_000) }, Default::Time(ms(6 * 3_600_000)),
        "How often records from other sites are compared with theirs. Zero turns that off."),
    key("node.repair_after", NODE, Kind::Time { min: ms(0), max: ms(30 * 86_400_000) }, Default::Time(ms(600_000)),
        "How long a node may be silent before its replicas are replaced. Zero replaces only those of damaged nodes. The value of the meta shard's leader counts."),
    key("node.verify_interval", NODE, Kind::Time { min: ms(0), max: ms(30 * 86_400_000) }, Default::Time(ms(86_400_000)),
        "How often the replicas of each shard hash their rows and compare them. Zero leaves that to `waggle shard verify`."),
    key("node.zone", NODE, Kind::Text, Default::Text(""),
        "Failure domain, such as a rack. A shard's replicas are placed in different zones where possible."),
    key("node.weight", NODE, Kind::Count { min: 10, max: 1_000 }, Default::Number(100),
        "Share of replicas and leaders, as a percentage of a standard node's: 200 for a machine with twice the disk."),
    key("node.join_token_file", NODE, Kind::Path, Default::Nothing,
        "File with a token from `waggle cluster join-token`. A node without an identity uses it once to join."),
    key("node.dial", NODE, Kind::List, Default::Nothing,
        "Address overrides, as NODE_ID@host:port, for nodes whose advertised address is unreachable from this one."),

    key("node.store_bytes_max", NODE, Kind::Bytes { min: 32 * MIB, max: 1024 * 1024 * MIB }, Default::Number(256 * MIB),
        "Memory budget of the database: two thirds cache, one third write buffers."),
    key("node.disk_reserve_bytes", NODE, Kind::Bytes { min: 64 * MIB, max: 1024 * 1024 * MIB },
        Default::Number(2048 * MIB), "Free disk space below which only deletions are accepted."),

    key("raft.heartbeat_interval", NODE, Kind::Time { min: ms(10), max: ms(10_000) }, Default::Time(ms(200)),
        "Interval between leader heartbeats. An acknowledged write counts as a heartbeat."),
    key("raft.election_timeout_min", NODE, Kind::Time { min: ms(50), max: ms(60_000) }, Default::Time(ms(600)),
        "Minimum time without a heartbeat before a follower starts an election."),
    key("raft.election_timeout_max", NODE, Kind::Time { min: ms(100), max: ms(120_000) }, Default::Time(ms(1_200)),
        "Maximum election timeout, and the length of the leader's lease. Failover takes one to two times this long."),
    key("raft.dormant_after", NODE, Kind::Time { min: ms(0), max: ms(86_400_000) }, Default::Time(ms(10_000)),
        "Idle time after which a shard becomes dormant and stops its timers and heartbeats. The next write takes one \
         extra round trip between nodes. 0ms disables dormancy."),
    key("raft.snapshot_entries", NODE, Kind::Count { min: 100, max: 10_000_000 }, Default::Number(20_000),
        "The log is compacted after this many new entries, once they are also as large as the shard (or 256 MiB)."),
    key("raft.kept_entries", NODE, Kind::Count { min: 0, max: 10_000_000 }, Default::Number(5_000),
        "Log entries retained after compaction, for followers with a small lag."),

    key("recall.index_bytes_max", NODE, Kind::Bytes { min: 16 * MIB, max: 1024 * 1024 * MIB },
        Default::Nothing,
        "Memory budget of all recall indexes. Without it, a third of the memory that the process may use. The least recently used is evicted and rebuilt on demand."),
    key("recall.exact_scan_max", NODE, Kind::Count { min: 1_000, max: 1_000_000_000 }, Default::Number(100_000),
        "Vectors in a query's scope up to which all are compared. Above it, an approximate scan picks those to compare. In a tenant with more items than this, a twentieth applies."),
    key("recall.rerank_model", NODE, Kind::Text, Default::Nothing,
        "A cross-encoder installed by `waggle model pull`, which then reranks the best hits of `query_graph`."),
    key("recall.rerank_time_max", NODE, Kind::Time { min: ms(1), max: ms(30_000) }, Default::Time(ms(200)),
        "How long one query is reranked. Hits that were not scored by then keep their order, after the others."),
    key("recall.qdrant_url", NODE, Kind::Text, Default::Nothing,
        "Qdrant's gRPC endpoint, such as http://qdrant:6334. Used for tenants whose policy sets qdrant.enabled."),
    key("recall.qdrant_api_key_file", NODE, Kind::Path, Default::Nothing,
        "File with the API key for recall.qdrant_url."),
    key("recall.encoder_deferral_budget", NODE, Kind::Time { min: ms(0), max: ms(5_000) },
        Default::Time(limits::ENCODER_DEFERRAL_BUDGET),
        "How long a write waits for its embedding. After that, the embedding is computed in the background."),

    key("embedding.model", NODE, Kind::Text, Default::Nothing,
        "A model installed by `waggle model pull`, the model of embedding.url, or `builtin`. A change re-embeds all \
         stored text in the background."),
    key("embedding.models_dir", NODE, Kind::Path, Default::Nothing,
        "Directory of installed models, if it differs from WAGGLE_MODELS_DIR or ~/.cache/waggle/models."),
    key("embedding.url", NODE, Kind::Text, Default::Nothing,
        "Base URL of an OpenAI-compatible embeddings API, which then receives all stored text and all queries."),
    key("embedding.api_key_file", NODE, Kind::Path, Default::Nothing,
        "File with the bearer token for embedding.url."),
    key("embedding.timeout", NODE, Kind::Time { min: ms(100), max: ms(300_000) }, Default::Time(ms(30_000)),
        "Timeout of one request to embedding.url. A query waits at most 3s."),
    key("embedding.query_prefix", NODE, Kind::Text, Default::Nothing,
        "Put before every query, for a model that expects it, such as query: for e5."),
    key("embedding.passage_prefix", NODE, Kind::Text, Default::Nothing,
        "Put before every stored text. A change embeds all texts again."),
    key("embedding.min_similarity_percent", NODE, Kind::Count { min: 0, max: 100 }, Default::Nothing,
        "Cosine similarity, in percent, from which a text matches a query without a shared word. Default: 30 for the built-in \
         model, and measured for any other."),
    key("embedding.languages", NODE, Kind::List, Default::Nothing,
        "Languages to stem besides English, such as german. If empty: none with the built-in model, otherwise arabic, \
         greek, russian and tamil."),

    key("gateway.listen", GATEWAY, Kind::Listen, Default::Text("127.0.0.1:7700"),
        "Listen address for MCP and REST. HTTPS with https.certificate_file, otherwise plain HTTP."),
    key("gateway.admin_listen", GATEWAY, Kind::Listen, Default::Text("127.0.0.1:7701"),
        "Listen address for health, status, metrics and the admin API. Beyond loopback it needs https.certificate_file."),
    key("gateway.leave_time", GATEWAY, Kind::Time { min: ms(0), max: ms(60_000) }, Default::Time(ms(5_000)),
        "Shutdown delay. After SIGTERM the gateway keeps serving for this long, returns 503 from `/readyz` and closes \
         each connection after its response, so that the load balancer can remove it. 0ms disables the delay."),
    key("gateway.idle_time", GATEWAY, Kind::Time { min: ms(5_000), max: ms(3_600_000) }, Default::Time(ms(130_000)),
        "Idle connection timeout. Set it above the load balancer's, or some calls will hit a connection that has just \
         closed."),
    key("gateway.environment", GATEWAY, Kind::Text, Default::Text("prod"),
        "Second part of new API keys, as in `wg_prod_...`: lower-case letters and digits."),
    key("gateway.follower_reads", GATEWAY, Kind::Word(&["busy", "always", "never"]), Default::Text("busy"),
        "Which tenants' recalls are spread over all replicas. Reads stay linearizable, and each replica loads the tenant's index."),
    key("gateway.backup", GATEWAY, Kind::Word(&["scheduled", "none", "undecided"]), Default::Text("scheduled"),
        "Whether backups are expected. With `none`, no condition asks for one. With `undecided`, `backup_missing` is critical until the first. `waggle standalone` and Helm set it."),
    key("gateway.tenant_admin", GATEWAY, Kind::Word(&["off", "on"]), Default::Text("off"),
        "`on`: a tenant's administrators can invite, promote, remove, erase and list repositories at gateway.listen too."),
    key("gateway.public_hosts", GATEWAY, Kind::List, Default::Nothing,
        "Allowed values of the Host header. Loopback names are allowed if gateway.listen is loopback."),
    key("gateway.downloads", GATEWAY, Kind::Path, Default::Nothing,
        "Folder with the client archives of `make dist-client`, which the gateway's root page then offers."),
    key("gateway.public_url", GATEWAY, Kind::Text, Default::Nothing,
        "The URL at which clients reach the gateway, with any path prefix, such as https://example.com/memory. Links in responses start with it, and its host is accepted like one of gateway.public_hosts. Unset: links use the request's Host header."),
    key("gateway.allowed_origins", GATEWAY, Kind::List, Default::Nothing,
        "Allowed browser origins (CORS), as scheme://host:port. Empty: same origin only."),
    key("gateway.nodes", GATEWAY, Kind::List, Default::Text("1@127.0.0.1:7710"),
        "Seed nodes, as NODE_ID@host:port; each node's certificate must match its ID. The gateway discovers the other \
         nodes from them."),
    key("gateway.pepper_file", GATEWAY, Kind::Path, Default::Required,
        "Secret used to hash API keys. The same file on every gateway."),
    key("gateway.cluster_secret_file", GATEWAY, Kind::Path, Default::Required,
        "Secret that authenticates cursors. The same file on every gateway."),
    key("gateway.hooks_file", GATEWAY, Kind::Path, Default::Nothing,
        "File that lists the hooks of this gateway. Reloaded on SIGHUP."),

    key("tls.ca_file", BOTH, Kind::Path, Default::Required,
        "CA certificate of the cluster, used to verify peers."),
    key("tls.certificate_file", BOTH, Kind::Path, Default::Required,
        "This process's certificate; its role must be the process's."),
    key("tls.key_file", BOTH, Kind::Path, Default::Required,
        "Its private key; only the file's owner and group may be able to read it."),

    key("https.certificate_file", GATEWAY, Kind::Path, Default::Nothing,
        "PEM certificate chain that clients see, leaf first. Enables HTTPS; reloaded when it changes."),
    key("https.key_file", GATEWAY, Kind::Path, Default::Nothing,
        "Its private key; the file must not be readable by everyone."),
    key("https.admin", GATEWAY, Kind::Word(&["auto", "always"]), Default::Text("auto"),
        "When the admin listener uses HTTPS and requires a credential for status and metrics. `auto`: beyond loopback."),

    key("oidc.issuer", GATEWAY, Kind::Text, Default::Nothing,
        "URL of the OpenID Connect provider, exactly as in the `iss` claim. Enables access tokens; needs gateway.public_url."),
    key("oidc.grants", GATEWAY, Kind::List, Default::Nothing,
        "Who may do what, each as `GROUP -> TENANT SCOPE... [RIGHT=PATTERN...]`. Group `*`: every user. Tenant `*`: that of oidc.tenant_claim."),
    key("oidc.audiences", GATEWAY, Kind::List, Default::Nothing,
        "Accepted values of the `aud` claim. Empty: the URLs of the MCP endpoints."),
    key("oidc.algorithms", GATEWAY, Kind::List, Default::Text("RS256"),
        "Accepted signature algorithms, out of RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384 and EdDSA."),
    key("oidc.scopes", GATEWAY, Kind::List, Default::Nothing,
        "Scopes that clients are told to request. Empty: graph:read and graph:write."),
    key("oidc.author_claim", GATEWAY, Kind::Text, Default::Text("sub"),
        "Claim that names the author, as `user:VALUE`. It must be unique, and users must not be able to change it."),
    key("oidc.groups_claim", GATEWAY, Kind::Text, Default::Text("groups"),
        "Claim with the user's groups or roles; a dotted path reaches a nested one."),
    key("oidc.tenant_claim", GATEWAY, Kind::Text, Default::Nothing,
        "Claim that selects the tenant. Without it, the user's groups must open exactly one."),
    key("oidc.client_id", GATEWAY, Kind::Text, Default::Nothing,
        "Public client that browser apps sign in with; published at /api/auth/config."),
    key("oidc.ca_file", GATEWAY, Kind::Path, Default::Nothing,
        "PEM authorities to trust for the provider, instead of the system's."),
    key("oidc.keys_refresh_interval", GATEWAY, Kind::Time { min: ms(1_000), max: ms(3_600_000) }, Default::Time(ms(300_000)),
        "How often the provider's signing keys are fetched; a removed key works until then."),

    key("sign_in.mode", GATEWAY, Kind::Word(&["off", "on"]), Default::Text("off"),
        "`on`: the gateway is the OAuth authorisation server for its own URL. With [oidc] it also needs sign_in.provider_client_id."),
    key("sign_in.clients", GATEWAY, Kind::List, Default::Nothing,
        "Clients that cannot register themselves, each as `CLIENT_ID REDIRECT_URI...`."),
    key("sign_in.token_lifetime", GATEWAY, Kind::Time { min: ms(1_000), max: ms(3_600_000) }, Default::Time(ms(900_000)),
        "How long an access token is valid."),
    key("sign_in.grant_age_max", GATEWAY, Kind::Time { min: ms(1_000), max: ms(31_536_000_000) }, Default::Time(ms(7_776_000_000)),
        "How long a client can renew its tokens before the person signs in again."),
    key("sign_in.provider_client_id", GATEWAY, Kind::Text, Default::Nothing,
        "The gateway's own client at oidc.issuer. Its redirect URI is gateway.public_url followed by /oauth/callback."),
    key("sign_in.provider_secret_file", GATEWAY, Kind::Path, Default::Nothing,
        "File with that client's secret."),
    key("sign_in.provider_scopes", GATEWAY, Kind::List, Default::Nothing,
        "Scopes to request from the provider. Empty: openid, and those of profile, email and offline_access that it lists."),
    key("sign_in.allowed_domains", GATEWAY, Kind::List, Default::Nothing,
        "Domains of the verified e-mail addresses that may sign in. Empty: any. Required with Google."),
    key("sign_in.recheck_interval", GATEWAY, Kind::Time { min: ms(1_000), max: ms(86_400_000) }, Default::Time(ms(3_600_000)),
        "A renewal asks the provider about the person again once its last word is this old."),
    key("sign_in.outage_time_max", GATEWAY, Kind::Time { min: ms(0), max: ms(86_400_000) }, Default::Time(ms(14_400_000)),
        "How long renewals go on after the provider has first failed to confirm a person. 0s: not at all."),
    key("sign_in.client_documents", GATEWAY, Kind::Word(&["fetch", "off"]), Default::Text("fetch"),
        "`off`: the gateway fetches no client ID metadata document, and tells clients to register instead."),

    key("limits.body_bytes_max", GATEWAY, Kind::Bytes { min: 64 * 1024, max: 15 * MIB },
        Default::Number(limits::BODY_BYTES_MAX as u64), "Maximum request body size."),
    key("limits.reads_per_minute", GATEWAY, Kind::Count { min: 1, max: 10_000_000 },
        Default::Number(limits::READS_PER_MINUTE as u64), "Read rate limit per key."),
    key("limits.writes_per_minute", GATEWAY, Kind::Count { min: 1, max: 10_000_000 },
        Default::Number(limits::WRITES_PER_MINUTE as u64), "Write rate limit per key."),
    key("limits.concurrent_calls_max", GATEWAY, Kind::Count { min: 1, max: 10_000 },
        Default::Number(limits::CONCURRENT_CALLS_MAX as u64), "Maximum concurrent calls per key."),
    key("limits.call_time_default", GATEWAY, Kind::Time { min: ms(100), max: ms(300_000) },
        Default::Time(limits::CALL_TIME_DEFAULT), "Timeout of a call. Keep it below the 60 s after which clients give up."),
    key("limits.call_time_max", GATEWAY, Kind::Time { min: ms(100), max: ms(300_000) },
        Default::Time(limits::CALL_TIME_MAX), "Upper bound for `limits.call_time_default`, and for the admin calls that wait longer, such as those for sites. Imports and exports have their own."),

    key("metrics.listen", BOTH, Kind::Listen, Default::Nothing,
        "A listener for `/metrics` and health probes only, on any address. Plain HTTP."),
    key("metrics.token_file", BOTH, Kind::Path, Default::Nothing,
        "File with a bearer token that `/metrics` requires on metrics.listen."),

    key("log.filter", BOTH, Kind::Text, Default::Text(LOG_FILTER),
        "Log filter, such as `info,waggle_shard=debug`. WAGGLE_LOG is an alias."),
    key("log.format", BOTH, Kind::Word(&["auto", "text", "json"]), Default::Text("auto"),
        "`auto`: text on a terminal, JSON otherwise."),
];

/// The row of a path.
pub fn find(path: &str) -> Option<&'static Key> {
    ALL.iter().find(|key| key.path == path)
}

/// The known path nearest to a wrong one, if any is near enough to have been meant.
pub fn nearest(wrong: &str) -> Option<&'static str> {
    let last = |path: &str| path.rsplit('.').next().unwrap_or_default().to_owned();
    ALL.iter()
        .map(|key| {
            // The right word in the wrong section is a small mistake, however long the section is.
            let same_word = if last(key.path) == last(wrong) { 1 } else { usize::MAX };
            (strsim::levenshtein(key.path, wrong).min(same_word), key.path)
        })
        .min()
        .filter(|(steps, _)| *steps <= 1 + wrong.len() / 4)
        .map(|(_, path)| path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_key_is_told_the_near_one() {
        for (wrong, near) in [
            ("node.data_dri", Some("node.data_dir")),
            ("raft.heartbeat_intervall", Some("raft.heartbeat_interval")),
            ("gateway.data_dir", Some("node.data_dir")),
            ("completely.different", None),
        ] {
            assert_eq!(nearest(wrong), near, "{wrong}");
        }
    }

    #[test]
    fn paths_are_unique_and_have_one_section() {
        for (index, key) in ALL.iter().enumerate() {
            assert_eq!(key.path.matches('.').count(), 1, "{}", key.path);
            assert!(
                !ALL[..index].iter().any(|other| other.path == key.path),
                "{} twice",
                key.path
            );
        }
    }
}
