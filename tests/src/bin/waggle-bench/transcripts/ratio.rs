//! The compression ratio of a text, stored as turns of several sizes.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_tests::server::Dev;
use waggle_tests::site::Site;
use waggle_tests::turns::post;

use super::Figures;

const FILE_BYTES_MAX: usize = 4 << 20;
const BATCH_BYTES: usize = 128 << 10;
/// Each turn is compressed on its own, so the ratio depends on its size.
const TURN_BYTES: [usize; 3] = [512, 4 << 10, 64 << 10];

pub(crate) fn read(file: &str) -> Result<String> {
    let text = std::fs::read_to_string(file).with_context(|| format!("read {file}"))?;
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    ensure!(
        !text.trim().is_empty() && text.len() <= FILE_BYTES_MAX,
        "{file} must have some text, and at most {FILE_BYTES_MAX} bytes"
    );
    Ok(text)
}

/// Pieces of at most `bytes`, without blank ones, which the server refuses.
fn cut(mut text: &str, bytes: usize) -> Vec<Value> {
    let mut turns = Vec::new();
    while !text.is_empty() {
        let (turn, rest) = text.split_at(text.floor_char_boundary(bytes));
        if !turn.trim().is_empty() {
            turns.push(json!({"text": turn}));
        }
        text = rest;
    }
    turns
}

pub(crate) async fn measure(file: &str, text: &str) -> Result<Figures> {
    eprintln!("compressing {file}");
    let folder = tempfile::tempdir()?;
    let dev = Dev::start(&folder.path().join("data"))?;
    let site = Site::of(&dev.ready)?;
    let mut figures = Figures::new();
    for bytes in TURN_BYTES {
        let project = format!("turns-{bytes}");
        for turns in cut(text, bytes).chunks(BATCH_BYTES / bytes) {
            post(&site, "/batch", &json!({"project": project, "turns": turns})).await?;
        }
        while post(&site, "/sweep", &json!({})).await?["more"] == true {}
        let stats = site.get("/api/transcripts/stats", "").await?;
        let mut all = stats["namespaces"].as_array().into_iter().flatten();
        let totals = all
            .find(|totals| totals["namespace"] == project)
            .context("the totals")?;
        let sum = |name: &str| totals[name].as_f64().context("a size");
        let ratio = sum("original_bytes")? / sum("compressed_bytes")?;
        figures.push((format!("{file}: ratio with turns of {bytes} bytes"), ratio));
    }
    dev.stop()?;
    Ok(figures)
}
