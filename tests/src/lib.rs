//! What the tests of the real binary share: starting `waggle dev`, talking MCP to it, ending it.
//!
//! Tests here see Waggle as its users do, through the process and its URL; of our crates they use none, but for the load
//! on a cluster, which calls nodes as gateways do. They wait for a state, with a deadline, and never for a span of time.

pub mod balancer;
pub mod busy;
pub mod cluster;
pub mod company;
pub mod disk;
pub mod machine;
pub mod mcp;
pub mod metrics;
pub mod offline;
pub mod operator;
pub mod site;
pub mod texts;
pub mod turns;
pub mod wan;
pub mod workspace;
pub mod world;

pub use waggle_launcher as server;

/// reqwest is built without a TLS provider of its own and wants one even for plain http.
pub fn install_tls_provider() {
    waggle_config::certificates::install_provider();
}

/// For plain HTTP on loopback. It trusts no certificate, because reading the system's takes longer than most requests.
pub fn http_builder() -> reqwest::ClientBuilder {
    install_tls_provider();
    reqwest::Client::builder().no_proxy().tls_certs_only([])
}
