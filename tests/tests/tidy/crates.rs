//! Which crate may use which, and what may be linked at all.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;

use super::cargo::{dependencies, metadata, only_for_tests, our_packages, resolved_names};
use super::repository::{read, report};

/// Our crates and what each may use of ours. The arrows point down; whoever needs a new one changes the design first.
const ARROWS: &[(&str, &[&str])] = &[
    ("waggle-domain", &[]),
    ("waggle-language", &["waggle-domain"]),
    ("waggle-proto", &["waggle-domain", "waggle-compress"]),
    ("waggle-config", &["waggle-domain"]),
    ("waggle-cache", &[]),
    ("waggle-cipher", &[]),
    ("waggle-compress", &[]),
    ("waggle-vectors", &["waggle-domain"]),
    ("waggle-convert", &["waggle-domain"]),
    ("pdf-inspector", &[]),
    (
        "waggle-formats",
        &["waggle-language", "waggle-domain", "waggle-compress"],
    ),
    (
        "waggle-documents",
        &["waggle-language", "waggle-domain", "waggle-formats"],
    ),
    ("waggle-shard", &["waggle-domain", "waggle-proto", "waggle-config"]),
    ("waggle-encoder", &["waggle-config"]),
    (
        "waggle-recall",
        &[
            "waggle-cache",
            "waggle-language",
            "waggle-domain",
            "waggle-config",
            "waggle-encoder",
            "waggle-vectors",
        ],
    ),
    (
        "waggle-store",
        &[
            "waggle-cache",
            "waggle-domain",
            "waggle-proto",
            "waggle-config",
            "waggle-shard",
            "waggle-compress",
        ],
    ),
    (
        "waggle-federation",
        &[
            "waggle-domain",
            "waggle-proto",
            "waggle-config",
            "waggle-shard",
            "waggle-compress",
        ],
    ),
    (
        "waggle-node",
        &[
            "waggle-cache",
            "waggle-language",
            "waggle-domain",
            "waggle-proto",
            "waggle-config",
            "waggle-shard",
            "waggle-encoder",
            "waggle-recall",
            "waggle-store",
            "waggle-formats",
            "waggle-documents",
            "waggle-federation",
            "waggle-compress",
        ],
    ),
    // Never shard, store, recall or federation: a gateway reaches them over the network only.
    (
        "waggle-gateway",
        &[
            "waggle-cache",
            "waggle-cipher",
            "waggle-language",
            "waggle-domain",
            "waggle-proto",
            "waggle-config",
            "waggle-formats",
        ],
    ),
    (
        "waggle-client",
        &[
            "waggle-domain",
            "waggle-language",
            "waggle-config",
            "waggle-formats",
            "waggle-convert",
        ],
    ),
    (
        "waggle-fuzz",
        &[
            "waggle-convert",
            "waggle-language",
            "waggle-compress",
            "waggle-federation",
            "waggle-formats",
            "waggle-domain",
            "waggle-proto",
            "waggle-encoder",
            "waggle-recall",
        ],
    ),
    ("waggle-runtime", &["waggle-config"]),
    // The encoder for `waggle model`, memory and proto for the admin commands.
    (
        "waggle",
        &[
            "waggle-client",
            "waggle-runtime",
            "waggle-federation",
            "waggle-language",
            "waggle-gateway",
            "waggle-formats",
            "waggle-node",
            "waggle-config",
            "waggle-domain",
            "waggle-proto",
            "waggle-encoder",
        ],
    ),
    (
        "waggle-chaos",
        &[
            "waggle-launcher",
            "waggle-domain",
            "waggle-proto",
            "waggle-config",
            "waggle-gateway",
        ],
    ),
    ("waggle-launcher", &[]),
    (
        "waggle-tests",
        &[
            "waggle-launcher",
            "waggle-language",
            "waggle-encoder",
            "waggle-recall",
            "waggle-domain",
            "waggle-proto",
            "waggle-config",
            "waggle-gateway",
            "waggle-federation",
            "waggle-shard",
            "waggle-store",
        ],
    ),
];

/// Further arrows that only a crate's tests may follow.
const FOR_TESTS: &[(&str, &str)] = &[
    ("waggle-domain", "waggle-language"),
    ("waggle-language", "waggle-config"),
    ("waggle", "waggle-launcher"),
    ("waggle-tests", "waggle-chaos"),
    ("waggle-tests", "waggle-formats"),
];

/// Libraries that only some of our crates may name, so that each can be replaced in one place.
const KEPT: &[(&str, &[&str])] = &[
    ("moka", &["waggle-cache"]),
    ("rocksdb", &["waggle-store"]),
    ("openraft", &["waggle-shard", "waggle-store"]),
    ("quinn", &["waggle-federation"]),
    ("rmcp", &["waggle-gateway"]),
    ("anydoc", &["waggle-convert"]),
    ("tokenizers", &["waggle-encoder"]),
    ("clap", &["waggle", "waggle-client"]),
    ("rusqlite", &["waggle", "waggle-client"]),
];

/// What would let time, chance, IO or the wire into the pure domain.
const NOT_IN_MEMORY: &[&str] = &[
    "tokio",
    "futures",
    "serde",
    "serde_json",
    "prost",
    "rocksdb",
    "tracing",
    "log",
    "rand",
    "getrandom",
    "chrono",
];

/// A second TLS provider can make a process panic at its start; the others are unmaintained.
pub(crate) const BANNED_CRATES: &[&str] = &[
    "aws-lc-rs",
    "aws-lc-sys",
    "aws-lc-fips-sys",
    "openssl",
    "openssl-sys",
    "native-tls",
    "backoff",
    "instant",
];
pub(crate) const TARGETS: &[&str] = &[
    "x86_64-unknown-linux-gnu",
    "aarch64-unknown-linux-gnu",
    "aarch64-apple-darwin",
    "x86_64-pc-windows-gnu",
];

#[test]
fn our_crates_use_each_other_only_along_the_arrows() -> Result<()> {
    let arrows: BTreeMap<&str, &[&str]> = ARROWS.iter().copied().collect();
    let mut problems = Vec::new();
    for (name, package) in our_packages(&metadata(&["--no-deps"])?)? {
        let Some(allowed) = arrows.get(name.as_str()) else {
            problems.push(format!("{name} is not in the table of arrows"));
            continue;
        };
        for dependency in dependencies(&package) {
            let is_for_tests = FOR_TESTS.contains(&(&name, &dependency)) && only_for_tests(&package, &dependency);
            if arrows.contains_key(dependency.as_str()) && !allowed.contains(&dependency.as_str()) && !is_for_tests {
                problems.push(format!("{name} uses {dependency}"));
            }
            if KEPT
                .iter()
                .any(|(library, users)| *library == dependency && !users.contains(&name.as_str()))
            {
                problems.push(format!(
                    "{name} uses {dependency}, which other crates keep to themselves"
                ));
            }
            if name == "waggle-domain"
                && NOT_IN_MEMORY.contains(&dependency.as_str())
                && !only_for_tests(&package, &dependency)
            {
                problems.push(format!("{name} is pure and uses {dependency}"));
            }
        }
    }
    report(problems)
}

#[test]
fn one_tls_provider_and_no_banned_crate_on_any_platform() -> Result<()> {
    let mut problems = Vec::new();
    for target in TARGETS {
        let metadata = metadata(&["--filter-platform", target])?;
        let names = resolved_names(&metadata)?;
        for banned in BANNED_CRATES {
            if names.contains(*banned) {
                problems.push(format!(
                    "{target}: {banned} (find out why with: cargo tree -i {banned} --target {target})"
                ));
            }
        }
        if !names.contains("ring") {
            problems.push(format!("{target}: ring, our TLS provider, is missing"));
        }
    }
    report(problems)
}

/// What `cargo tree` lists for a package, without the dependencies of its tests.
fn linked(package: &str) -> Result<Vec<String>> {
    let output = std::process::Command::new(env!("CARGO"))
        .args([
            "tree",
            "--locked",
            "--edges",
            "normal",
            "--prefix",
            "none",
            "--package",
            package,
        ])
        .output()?;
    anyhow::ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout)?;
    Ok(tree
        .lines()
        .filter_map(|line| Some(line.split_once(' ')?.0.to_owned()))
        .collect())
}

#[test]
fn the_domain_links_no_language_rule_and_the_client_no_server() -> Result<()> {
    let server = [
        "rocksdb",
        "openraft",
        "tokenizers",
        "rmcp",
        "waggle-recall",
        "waggle-gateway",
        "anydoc",
    ];
    let mut problems = Vec::new();
    for (package, banned) in [
        (
            "waggle-domain",
            &[NOT_IN_MEMORY, &["waggle-language", "rust-stemmers"]].concat()[..],
        ),
        ("waggle-client", &server),
        ("waggle", &["lopdf"]),
    ] {
        let linked = linked(package)?;
        assert!(linked.iter().any(|name| name == "uuid"), "{linked:?}");
        let found = linked.iter().filter(|name| banned.contains(&name.as_str()));
        problems.extend(found.map(|name| format!("{package} links {name}")));
    }
    report(problems)
}

#[test]
fn the_server_links_no_crate_that_the_quick_profile_leaves_unoptimised() -> Result<()> {
    let manifest: toml::Table = read(Path::new("Cargo.toml"))?.parse()?;
    let overrides = &manifest["profile"]["quick"]["package"];
    let is_unoptimised = |name: &str| {
        let level = overrides.get(name).and_then(|settings| settings.get("opt-level"));
        level == Some(&toml::Value::Integer(0))
    };
    assert!(is_unoptimised("waggle"));
    let mut problems = Vec::new();
    for package in ["waggle-node", "waggle-gateway", "waggle-runtime"] {
        for name in linked(package)? {
            if is_unoptimised(&name) {
                problems.push(format!("{package} links {name}, which has opt-level 0"));
            }
        }
    }
    report(problems)
}
