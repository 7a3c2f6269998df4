//! The server's memory while it refuses many oversized transcripts at once.

use anyhow::{Result, ensure};
use futures::future::{join_all, try_join_all};
use reqwest::Method;
use serde_json::json;
use waggle_tests::machine::{peak_resident_bytes, resident_bytes};
use waggle_tests::server::Dev;
use waggle_tests::site::Site;
use waggle_tests::turns::{compressed_turn, oversized_frame, post, request};

use super::{Figures, apply_policy};

const CLIENTS: usize = 64;
const CAP_EXCEEDED: &str = "decompression_cap_exceeded";

pub(crate) async fn measure() -> Result<Figures> {
    eprintln!("sending {CLIENTS} oversized requests at once");
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    let dev = Dev::start(&data)?;
    let site = Site::of(&dev.ready)?;
    let memory = site.store("small", "The build log is kept").await?;

    let body = compressed_turn("default-cap", &oversized_frame()).to_string();
    let before = resident_bytes(dev.pid())?;
    let responses = try_join_all((0..CLIENTS).map(|_| request(&site, Method::POST, "", &body))).await?;
    let frames = growth_mib(&dev, before)?;
    let decoded = responses
        .iter()
        .filter(|(_, error)| error.to_string().contains(CAP_EXCEEDED))
        .count();
    ensure!(
        decoded > 0 && responses.iter().all(|(status, _)| !status.is_success()),
        "{responses:?}"
    );

    let text = "connection reset by peer\n".repeat(40_000);
    post(
        &site,
        "",
        &json!({"project": "small", "text": text, "links": [{"memory_id": memory}]}),
    )
    .await?;
    post(&site, "/sweep", &json!({})).await?;
    apply_policy(&dev, &data, "[transcripts]\nmax_decompressed_bytes = 65536\n").await?;
    // A new process has a new peak.
    dev.stop()?;
    let dev = Dev::start(&data)?;
    let site = Site::of(&dev.ready)?;
    let before = resident_bytes(dev.pid())?;
    let replays = (0..CLIENTS).map(|_| site.tool("memory_replay", json!({"memory_id": memory})));
    // A replay whose only turn is over the cap fails as a whole.
    for replay in join_all(replays).await {
        ensure!(
            replay
                .as_ref()
                .is_err_and(|error| error.to_string().contains(CAP_EXCEEDED)),
            "{replay:?}"
        );
    }
    let fetches = growth_mib(&dev, before)?;
    dev.stop()?;
    Ok(vec![
        (
            format!("{CLIENTS} frames of 100 MiB: decoded up to the cap"),
            decoded as f64,
        ),
        (
            format!("{CLIENTS} frames of 100 MiB: peak growth, MiB (budget: 128)"),
            frames,
        ),
        (
            format!("{CLIENTS} fetches above the cap: peak growth, MiB (budget: 128)"),
            fetches,
        ),
    ])
}

/// An upper bound: the peak may be an earlier one.
fn growth_mib(dev: &Dev, before: u64) -> Result<f64> {
    Ok(peak_resident_bytes(dev.pid())?.saturating_sub(before) as f64 / f64::from(1 << 20))
}
