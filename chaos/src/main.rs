//! `waggle-chaos`: one run on the command line. docs/develop/chaos.md is its manual.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tokio::signal::unix::{SignalKind, signal};
use waggle_chaos::nemesis::Kind;
use waggle_chaos::run::{Options, Report, Series, run};

const HELP: &str = "\
usage: waggle-chaos --waggle BINARY [--seconds N] [--seed S] [--runs N] [--keep DIRECTORY] [--json]
                    [--nodes N] [--gateways N] [--shards N] [--tenants N] [--clients N] [--faults KIND,KIND]
                    [--pace MILLISECONDS] [--replication N]
                    [--planted-bug apply-twice|skip-applied-id|ignore-dedupe|ack-before-sync|remove-before-add]

Starts a cluster of real processes on loopback, works on it as agents do, hurts it after a plan that follows from the
seed, and judges what the clients saw. Ends with 0: no violation found; 1: a violation; 2: nobody can say.
docs/develop/chaos.md explains faults and checks.
";

struct Settings {
    options: Options,
    /// So many runs, each with the next seed.
    runs: u64,
    json: bool,
    /// None: a temporary directory for each run, without the nodes' data when nothing was found.
    keep: Option<PathBuf>,
}

#[tokio::main]
async fn main() -> ExitCode {
    match work().await {
        Ok(code) => code.into(),
        Err(problem) => {
            eprintln!("waggle-chaos: {problem:#}");
            2.into()
        }
    }
}

async fn work() -> Result<u8> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    if words.iter().any(|word| word == "--help" || word == "-h") {
        say(HELP)?;
        return Ok(0);
    }
    let settings = settings(&words)?;
    let mut terminated = signal(SignalKind::terminate()).context("listen for SIGTERM")?;
    tokio::select! {
        ran = run_all(&settings) => ran,
        // Whoever is dropped kills its processes and takes its file systems away.
        _ = tokio::signal::ctrl_c() => bail!("interrupted"),
        _ = terminated.recv() => bail!("terminated"),
    }
}

async fn run_all(settings: &Settings) -> Result<u8> {
    let first = settings.options.seed;
    if settings.runs == 1 {
        let report = run_one(settings, first).await?;
        show(&report, &report.table(), settings.json)?;
        return Ok(report.exit_code());
    }
    let mut series = Series::default();
    for seed in first..first.saturating_add(settings.runs) {
        match run_one(settings, seed).await {
            Ok(report) => {
                eprintln!("seed {seed}: {}", report.verdict.word());
                if report.exit_code() != 0 {
                    eprintln!("{}", report.table());
                }
                series.add(&report);
            }
            Err(problem) => {
                eprintln!("seed {seed}: not run: {problem:#}");
                series.add_failed();
            }
        }
    }
    show(&series, &series.table(), settings.json)?;
    Ok(series.exit_code())
}

/// In a directory of its own.
async fn run_one(settings: &Settings, seed: u64) -> Result<Report> {
    let root = match &settings.keep {
        Some(folder) if settings.runs == 1 => folder.clone(),
        Some(folder) => folder.join(format!("seed-{seed}")),
        None => tempfile::Builder::new().prefix("waggle-chaos-").tempdir()?.keep(),
    };
    eprintln!("seed {seed}, in {}", root.display());
    let options = Options {
        seed,
        root: root.clone(),
        ..settings.options.clone()
    };
    let report = run(&options).await?;
    if settings.keep.is_none() && report.exit_code() == 0 {
        for node in 1..=options.nodes {
            let data = root.join(format!("node-{node}"));
            std::fs::remove_dir_all(&data).with_context(|| format!("remove {}", data.display()))?;
        }
    }
    Ok(report)
}

fn show(data: &impl serde::Serialize, table: &str, json: bool) -> Result<()> {
    if json {
        return say(&(serde_json::to_string(data)? + "\n"));
    }
    say(table)
}

fn say(text: &str) -> Result<()> {
    std::io::stdout()
        .write_all(text.as_bytes())
        .context("write to standard output")
}

fn settings(words: &[String]) -> Result<Settings> {
    let (mut binary, mut keep, mut json, mut runs) = (None, None, false, 1);
    let mut options = Options::new("waggle".as_ref(), "".as_ref());
    let mut rest = words.iter();
    while let Some(word) = rest.next() {
        if word == "--json" {
            json = true;
            continue;
        }
        let value = rest
            .next()
            .with_context(|| format!("{word} wants a value, or is unknown: --help"))?;
        let number = || {
            value
                .parse::<u64>()
                .with_context(|| format!("{word} {value}: not a number"))
        };
        let small = || {
            value
                .parse::<u32>()
                .with_context(|| format!("{word} {value}: not a number"))
        };
        match word.as_str() {
            "--waggle" => binary = Some(PathBuf::from(value)),
            "--keep" => keep = Some(PathBuf::from(value)),
            "--seconds" => options.time = Duration::from_secs(number()?),
            "--seed" => options.seed = number()?,
            "--runs" => runs = number()?.max(1),
            "--nodes" => options.nodes = number()?,
            "--replication" => options.replication = number()?,
            "--gateways" => options.gateways = number()?,
            "--shards" => options.shards = small()?,
            "--tenants" => options.tenants = small()?.max(1),
            "--clients" => options.clients = small()?,
            "--pace" => options.pace = Duration::from_millis(number()?),
            "--planted-bug" => options.bug = Some(bug(value)?),
            "--faults" => options.kinds = value.split(',').map(kind).collect::<Result<_>>()?,
            _ => bail!("{word} is unknown: --help"),
        }
    }
    if options.kinds.contains(&Kind::PartialPartition) && options.nodes.min(options.replication) < 5 {
        bail!("the fault partial-partition needs five replicas: add --nodes 5 --replication 5");
    }
    let needs_spare = |kind: &Kind| matches!(kind, Kind::ReturnDuringRepair | Kind::PermanentDeath);
    if options.kinds.iter().any(needs_spare) && options.nodes < options.replication + 2 {
        bail!("the faults return-during-repair and permanent-death need two spare nodes: add --nodes 5");
    }
    options.binary = binary.context("--waggle BINARY is missing: --help")?;
    Ok(Settings {
        options,
        runs,
        json,
        keep,
    })
}

fn bug(text: &str) -> Result<&'static str> {
    const BUGS: [&str; 5] = [
        "apply-twice",
        "skip-applied-id",
        "ignore-dedupe",
        "ack-before-sync",
        "remove-before-add",
    ];
    let known = BUGS.into_iter().find(|bug| *bug == text);
    known.with_context(|| format!("there is no bug '{text}'; there are {}", BUGS.join(", ")))
}

/// The word of reports, with any of ` `, `-` and `_` between its parts.
fn kind(text: &str) -> Result<Kind> {
    let plain = |text: &str| text.replace([' ', '-', '_'], "").to_lowercase();
    let known = Kind::ALL
        .into_iter()
        .find(|kind| plain(kind.word()) == plain(text) || plain(&format!("{kind:?}")) == plain(text));
    known.with_context(|| {
        let all: Vec<String> = Kind::ALL.iter().map(|kind| kind.word().replace(' ', "-")).collect();
        format!("there is no fault '{text}'; there are {}", all.join(", "))
    })
}
