//! Downloads a model's files from Hugging Face, or from the mirror in `HF_ENDPOINT`.

use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use reqwest::StatusCode;
use waggle_client::client::is_loopback;
use waggle_client::failure::{self, Failure};
use waggle_client::output::print_error;
use waggle_encoder::folder::short_name;

const DEFAULT_ENDPOINT: &str = "https://huggingface.co";
/// The owner of a name without one, as in the sentence-transformers library.
const DEFAULT_OWNER: &str = "sentence-transformers";
/// The files, and whether each is required. The weights come last, so that a wrong name fails early.
const FILES: [(&str, bool); 6] = [
    ("config.json", true),
    ("modules.json", false),
    ("1_Pooling/config.json", false),
    ("sentence_bert_config.json", false),
    ("tokenizer.json", true),
    ("model.safetensors", true),
];
const FILE_BYTES_MAX: u64 = 2 << 30;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// Longest time without a byte, unless `HF_HUB_DOWNLOAD_TIMEOUT` gives another.
const READ_TIMEOUT_SECONDS: u64 = 60;
/// Progress is printed after this many bytes.
const PROGRESS_BYTES: u64 = 50 << 20;

pub(super) fn download(name: &str, into: &Path) -> Result<()> {
    let (owner, model) = name.split_once('/').unwrap_or((DEFAULT_OWNER, name));
    if model.contains('/') || short_name(owner).is_err() || short_name(model).is_err() {
        let what = format!("{name} is neither a directory nor a model name such as OWNER/MODEL");
        return Err(Failure::new(failure::NOT_FOUND, what).into());
    }
    let endpoint = variable("HF_ENDPOINT").unwrap_or_else(|| DEFAULT_ENDPOINT.to_owned());
    let base = format!("{}/{owner}/{model}/resolve/main", endpoint.trim_end_matches('/'));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let http = client(&endpoint)?;
        for (file, required) in FILES {
            let found = fetch(&http, &base, file, into)
                .await
                .with_context(|| format!("download {file} of {owner}/{model}"))?;
            if required && !found {
                let failure = Failure::new(failure::NOT_FOUND, format!("the hub has no {file} for {owner}/{model}"));
                return Err(failure
                    .next("check the name; the model needs safetensors weights")
                    .into());
            }
        }
        Ok::<(), anyhow::Error>(())
    })
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Trusts the system's authorities (`SSL_CERT_FILE` included), or the bundle that Python's clients would use.
fn client(endpoint: &str) -> Result<reqwest::Client> {
    let seconds = variable("HF_HUB_DOWNLOAD_TIMEOUT").and_then(|text| text.parse::<u32>().ok());
    let mut builder = reqwest::Client::builder()
        .user_agent(concat!("waggle/", env!("CARGO_PKG_VERSION")))
        .connect_timeout(CONNECT_TIMEOUT)
        .read_timeout(Duration::from_secs(seconds.map_or(READ_TIMEOUT_SECONDS, u64::from)));
    if is_loopback(endpoint) {
        builder = builder.no_proxy();
    }
    if let Some(path) = variable("REQUESTS_CA_BUNDLE").or_else(|| variable("CURL_CA_BUNDLE")) {
        let reading = || format!("read the CA bundle {path}");
        let pem = std::fs::read(&path).with_context(reading)?;
        builder = builder.tls_certs_only(reqwest::Certificate::from_pem_bundle(&pem).with_context(reading)?);
    }
    builder.build().context("set up HTTP")
}

/// False if the hub has no such file.
async fn fetch(http: &reqwest::Client, base: &str, file: &str, into: &Path) -> Result<bool> {
    let mut request = http.get(format!("{base}/{file}"));
    if let Some(token) = variable("HF_TOKEN") {
        request = request.bearer_auth(token);
    }
    let mut response = request.send().await?;
    let status = response.status();
    if status == StatusCode::NOT_FOUND {
        return Ok(false);
    }
    ensure!(
        status != StatusCode::UNAUTHORIZED && status != StatusCode::FORBIDDEN,
        "the hub returned {status}; check the name, and set HF_TOKEN for a private model"
    );
    ensure!(status.is_success(), "the hub returned {status}");
    let total = response.content_length();
    let path = into.join(file);
    std::fs::create_dir_all(path.parent().unwrap_or(into))?;
    let mut out = File::create(&path)?;
    print_error(&format!("downloading {file}"));
    let mut written = 0_u64;
    while let Some(chunk) = response.chunk().await.context("the download was interrupted")? {
        let step = written / PROGRESS_BYTES;
        written += chunk.len() as u64;
        ensure!(
            written.max(total.unwrap_or(0)) <= FILE_BYTES_MAX,
            "the file is larger than {FILE_BYTES_MAX} bytes"
        );
        out.write_all(&chunk)?;
        if written / PROGRESS_BYTES > step {
            let of = total.map(|total| format!(" of {}", total >> 20)).unwrap_or_default();
            print_error(&format!("  {}{of} MiB", written >> 20));
        }
    }
    Ok(true)
}
