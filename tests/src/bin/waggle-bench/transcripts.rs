//! `make bench-transcripts`: the cost of a sweep, decode memory, the extractor hook's latency and compression ratios.

#![expect(clippy::print_stdout, reason = "a benchmark prints its results")]

mod decode;
mod hook;
mod ratio;
mod sweep;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::{Map, Value};
use tokio::process::Command;
use waggle_config::identity::DataDir;
use waggle_tests::machine::round;
use waggle_tests::server::Dev;
use waggle_tests::workspace;

/// Named figures, in the order of their measurement.
type Figures = Vec<(String, f64)>;

async fn apply_policy(dev: &Dev, data: &Path, text: &str) -> Result<()> {
    let file = data.with_extension("toml");
    std::fs::write(&file, text)?;
    let mut command = Command::new(workspace::binary()?);
    command.args(["policy", "apply"]).arg(file);
    command.args(["--url", dev.admin_url.as_str(), "--key-file"]);
    let output = command
        .arg(DataDir::new(data.to_owned()).operator_key())
        .output()
        .await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

#[tokio::main]
pub(crate) async fn main() -> Result<()> {
    let (flags, files): (Vec<String>, Vec<String>) = std::env::args().skip(2).partition(|word| word == "--json");
    let corpora = files.iter().map(|file| ratio::read(file)).collect::<Result<Vec<_>>>()?;
    let sizes = std::env::var("BENCH_SIZES").unwrap_or_else(|_| "100000,1000000".to_owned());
    let sizes = sizes.split([',', ' ']).map(str::parse).collect::<Result<Vec<u64>, _>>();
    let sizes = sizes.context("BENCH_SIZES is a list of numbers")?;

    let mut figures = Box::pin(sweep::measure(&sizes)).await?;
    figures.extend(Box::pin(decode::measure()).await?);
    figures.extend(Box::pin(hook::measure()).await?);
    for (file, text) in files.iter().zip(&corpora) {
        figures.extend(Box::pin(ratio::measure(file, text)).await?);
    }
    if flags.is_empty() {
        for (name, value) in figures {
            println!("{value:>10.2}  {name}");
        }
    } else {
        let fields = figures
            .into_iter()
            .map(|(name, value)| (name, Value::from(round(value))));
        println!("{}", Value::Object(fields.collect::<Map<_, _>>()));
    }
    Ok(())
}
