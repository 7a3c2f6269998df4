//! `waggle debug bundle`: what a maintainer needs to know about a cluster, without secrets or stored text.

use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_client::client::{Client, ClientArgs, block_on, http_for_third_party};
use waggle_client::commands::transfer::progress::Progress;
use waggle_client::failure::{self, Failure};
use waggle_client::output::print;
use waggle_config::explain;
use waggle_config::keys::Role;
use waggle_domain::base::encoding::{LineEndings, decode};
use waggle_language::extract::secrets::masked;
use zip::write::SimpleFileOptions;

/// Files of the bundle, and the routes of the admin listener that they come from.
const ROUTES: [(&str, &str); 5] = [
    ("status.json", "/status"),
    ("placement.json", "/api/admin/cluster"),
    ("moves.json", "/api/admin/moves"),
    ("sites.json", "/api/admin/sites"),
    ("gateway-metrics.txt", "/metrics"),
];
const METRICS_BYTES_MAX: usize = 32 << 20;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Write status, placement, metrics, versions and configuration to a ZIP file, for a bug report.
    Bundle(Bundle),
}

#[derive(clap::Args)]
pub(crate) struct Bundle {
    /// The file to create.
    #[arg(long, value_name = "FILE", default_value = "waggle-debug.zip")]
    out: PathBuf,
    /// Add the settings of this node's or gateway's configuration file. May be repeated.
    #[arg(long = "config", value_name = "FILE")]
    configs: Vec<PathBuf>,
    /// Add a node's metrics from this URL, such as `http://127.0.0.1:7711/metrics`. May be repeated.
    #[arg(long = "metrics-url", value_name = "URL")]
    metrics_urls: Vec<String>,
    #[command(flatten)]
    client: ClientArgs,
    /// Print the list of files as JSON.
    #[arg(long)]
    json: bool,
}

/// A bundle is wanted most when things are broken, so it has whatever can be reached, and names the rest.
pub(crate) fn run(Verb::Bundle(args): &Verb) -> Result<()> {
    let (client, progress) = (args.client.admin()?, Progress::start());
    let file = File::create_new(&args.out).with_context(|| format!("create {}", args.out.display()))?;
    let (mut zip, mut files, mut problems) = (zip::ZipWriter::new(file), Vec::new(), Vec::new());
    let mut add = |name: &str, read: &dyn Fn() -> Result<String>| -> Result<()> {
        progress.step(&format!("collecting {name}"), None);
        match read() {
            Ok(text) => {
                zip.start_file(name, SimpleFileOptions::default())?;
                zip.write_all(text.as_bytes())?;
                files.push(name.to_owned());
            }
            Err(error) => problems.push(masked(&format!("{name}: {error:#}"))),
        }
        Ok(())
    };
    let version = json!({"version": env!("CARGO_PKG_VERSION"), "os": std::env::consts::OS, "architecture": std::env::consts::ARCH});
    add("version.json", &|| Ok(version.to_string()))?;
    for (name, route) in ROUTES {
        add(name, &|| fetch(&client, route))?;
    }
    for (number, url) in (1..).zip(&args.metrics_urls) {
        add(&format!("metrics-{number}.txt"), &|| block_on(scrape(url)))?;
    }
    for (number, path) in (1..).zip(&args.configs) {
        add(&format!("config-{number}.json"), &|| settings(path))?;
    }
    zip.start_file("problems.txt", SimpleFileOptions::default())?;
    zip.write_all(problems.join("\n").as_bytes())?;
    zip.finish()?.sync_all()?;
    drop(progress);
    let report = json!({"file": args.out, "files": files, "problems": problems});
    let text = format!("Wrote {} with {}.\n", args.out.display(), files.join(", "));
    print(&if args.json { format!("{report:#}\n") } else { text })?;
    match problems.as_slice() {
        [] => Ok(()),
        _ => Err(Failure::new(failure::PARTIAL, format!("the bundle lacks {}", problems.join("; "))).into()),
    }
}

fn fetch(client: &Client, route: &str) -> Result<String> {
    let mut bytes = Vec::new();
    client.download(route, &[], &mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

async fn scrape(url: &str) -> Result<String> {
    let sent = http_for_third_party(url)?.get(url).send().await;
    let mut response = sent
        .and_then(reqwest::Response::error_for_status)
        .map_err(reqwest::Error::without_url)?;
    let mut bytes = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(reqwest::Error::without_url)? {
        bytes.extend_from_slice(&chunk);
        anyhow::ensure!(
            bytes.len() <= METRICS_BYTES_MAX,
            "it has more than {METRICS_BYTES_MAX} bytes"
        );
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Only known keys, so neither comments nor a misplaced secret get in. Secrets themselves are in other files.
fn settings(path: &Path) -> Result<String> {
    let bytes = std::fs::read(path).with_context(|| format!("read {}", path.display()))?;
    // The parser's own error would quote the file.
    let is_valid = decode(&bytes, LineEndings::Keep).is_ok_and(|text| text.parse::<toml_edit::DocumentMut>().is_ok());
    anyhow::ensure!(is_valid, "it is not valid TOML; run `waggle config check`");
    let raw = crate::config_file::load(path);
    let rows = explain::rows(&raw, raw.role().unwrap_or(Role::Node)).into_iter();
    let values = rows.map(|row| {
        (
            row.key.to_string(),
            json!(row.value.map(|value| without_secrets(&value.to_string()))),
        )
    });
    Ok(format!("{:#}", Value::Object(values.collect())))
}

fn without_secrets(value: &str) -> String {
    match reqwest::Url::parse(value.trim_matches('"')) {
        Ok(url) if url.has_host() => url.origin().ascii_serialization(),
        _ => masked(value),
    }
}
