//! `waggle transcript`: the stored turns of the key's tenant.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_client::client::ClientArgs;
use waggle_client::client::percent;
use waggle_client::input;
use waggle_client::output::short_id;
use waggle_client::output::{OutputArgs, cell, print_error, table};
use waggle_config::limits::MESSAGE_BYTES_MAX;
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::MemoryId;

const PATH: &str = "/api/transcripts";
const PAGE_MAX: usize = 1_000;
const SWEEP_COUNTS: [&str; 4] = ["archived", "pruned", "pruned_bytes", "compressed"];

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Store a text as one message, without extracting memories from it.
    Put(Put),
    /// List messages with their sizes, without their text.
    List(List),
    /// Show counts and sizes by project.
    Stats(Common),
    /// Prune, archive and compress what is due now.
    Sweep {
        /// Count what is due, but change nothing.
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        common: Common,
    },
    /// Delete a message, with its answer and the memories that came only from them.
    Delete {
        /// Its ID, as printed by `list`.
        id: String,
        #[command(flatten)]
        common: Common,
    },
}

#[derive(clap::Args)]
pub(crate) struct Common {
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Put {
    /// A UTF-8 file of up to 1 MiB, or - for standard input.
    file: PathBuf,
    /// The project.
    #[arg(long, default_value = "")]
    project: String,
    /// The conversation that the message is appended to.
    #[arg(long, default_value = "")]
    session_id: String,
    /// Who spoke.
    #[arg(long, default_value = "user", value_parser = ["user", "assistant", "system", "tool"])]
    role: String,
    /// A memory of the same project that rests on the message, or on a byte range of it. May be repeated.
    #[arg(long = "link", value_name = "MEMORY_ID[:START-END]", value_parser = parse_link)]
    links: Vec<Value>,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args)]
pub(crate) struct List {
    /// NAME, PREFIX/* or *.
    #[arg(long, value_name = "PATTERN")]
    namespace: Option<String>,
    /// Only messages of at least this size.
    #[arg(long, value_name = "BYTES")]
    min_original_size: Option<u64>,
    /// Only messages that are archived, or are not.
    #[arg(long, value_name = "BOOL")]
    archived: Option<bool>,
    /// Only messages that a memory rests on, or that none does.
    #[arg(long, value_name = "BOOL")]
    linked: Option<bool>,
    /// The most messages to show.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    limit: u32,
    #[command(flatten)]
    common: Common,
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Put(args) => {
            let client = args.common.client.public()?;
            let mut links = args.links;
            for link in &mut links {
                let given = cell(&link["memory_id"]);
                if Handle::parse(&given).is_some() {
                    link["memory_id"] = client.get(&format!("/api/graph/nodes/{}", percent(&given)))?["id"].take();
                }
            }
            let body = json!({
                "text": read_text(&args.file, MESSAGE_BYTES_MAX)?,
                "project": args.project,
                "session_id": args.session_id,
                "role": args.role,
                "links": links,
            });
            let stored = client.post(PATH, &body)?;
            args.common.output.show(&stored, || turns_table(&json!([&stored])))
        }
        Verb::List(args) => list(&args),
        Verb::Stats(common) => {
            let stats = common.client.public()?.get(&format!("{PATH}/stats"))?;
            common.output.show(&stats, || stats_table(&stats))
        }
        Verb::Sweep { dry_run, common } => sweep(dry_run, &common),
        Verb::Delete { id, common } => {
            let reply = common.client.public()?.delete(&format!("{PATH}/{}", percent(&id)))?;
            common.output.show(&reply, || match reply["also_deleted"].as_array() {
                Some(others) => format!(
                    "Deleted {}, and {} more that came only from it.\n",
                    short_id(&id),
                    others.len()
                ),
                None => format!("Deleted {}.\n", short_id(&id)),
            })
        }
    }
}

fn parse_link(text: &str) -> Result<Value, String> {
    let (id, span) = text.split_once(':').map_or((text, None), |(id, span)| (id, Some(span)));
    if Handle::parse(id).is_none() && id.parse::<MemoryId>().is_err() {
        return Err("not a memory id".to_owned());
    }
    let Some(span) = span else {
        return Ok(json!({"memory_id": id}));
    };
    let offsets = span
        .split_once('-')
        .and_then(|(start, end)| start.parse::<u32>().ok().zip(end.parse::<u32>().ok()));
    let (start, end) = offsets.ok_or("the span must be START-END in bytes, such as 10-96")?;
    Ok(json!({"memory_id": id, "span_start": start, "span_end": end}))
}

/// Reads a UTF-8 or UTF-16 file, or standard input for `-`, without its byte order mark.
pub(super) fn read_text(path: &Path, bytes_max: usize) -> Result<String> {
    if path == Path::new(input::STDIN) {
        return input::read_text(io::stdin(), "standard input", bytes_max);
    }
    let name = path.display().to_string();
    let file = File::open(path).with_context(|| format!("read {name}"))?;
    input::read_text(file, &name, bytes_max)
}

/// A path with those parameters that have a value.
pub(super) fn query<const N: usize>(path: &str, parameters: [(&str, Option<String>); N]) -> Result<String> {
    let given = parameters.into_iter().filter_map(|(name, value)| Some((name, value?)));
    let url = reqwest::Url::parse_with_params("http://localhost", given)?;
    Ok(match url.query() {
        None | Some("") => path.to_owned(),
        Some(encoded) => format!("{path}?{encoded}"),
    })
}

/// The cells of these fields for each element of a list.
pub(super) fn rows_of(list: &Value, fields: &[&str]) -> Vec<Vec<String>> {
    let row = |item: &Value| -> Vec<String> { fields.iter().map(|field| cell(&item[*field])).collect() };
    list.as_array().into_iter().flatten().map(row).collect()
}

fn turns_table(turns: &Value) -> String {
    let fields = [
        "transcript_id",
        "namespace",
        "role",
        "created_at",
        "original_size",
        "compressed_size",
        "archived_at",
    ];
    let head = ["ID", "NAMESPACE", "ROLE", "CREATED", "BYTES", "STORED", "ARCHIVED"];
    let mut rows = rows_of(turns, &fields);
    for row in &mut rows {
        row[0] = short_id(&row[0]);
    }
    table(&head, &rows)
}

fn stats_table(stats: &Value) -> String {
    let fields = [
        "namespace",
        "rows",
        "linked",
        "archived",
        "original_bytes",
        "compressed_bytes",
    ];
    let head = ["NAMESPACE", "MESSAGES", "LINKED", "ARCHIVED", "BYTES", "STORED"];
    let mut text = table(&head, &rows_of(&stats["namespaces"], &fields));
    if let Some(count) = stats["unindexed"].as_u64().filter(|count| *count > 0) {
        text.push_str(&format!(
            "{count} older messages are not counted until the next sweep\n"
        ));
    }
    text + ageing_note(stats)
}

fn ageing_note(reply: &Value) -> &'static str {
    if reply["ageing"] == true {
        ""
    } else {
        "ageing is off: no policy sets default_ttl_secs under [transcripts]\n"
    }
}

fn list(args: &List) -> Result<()> {
    let (client, limit) = (args.common.client.for_reading()?, args.limit as usize);
    let (mut turns, mut cursor): (Vec<Value>, Option<String>) = (Vec::new(), None);
    loop {
        let parameters = [
            ("namespace", args.namespace.clone()),
            ("min_original_size", args.min_original_size.map(|size| size.to_string())),
            ("archived", args.archived.map(|flag| flag.to_string())),
            ("linked", args.linked.map(|flag| flag.to_string())),
            ("limit", Some(PAGE_MAX.min(limit - turns.len()).to_string())),
            ("after", cursor),
        ];
        let page = client.get(&query(PATH, parameters)?)?;
        turns.extend(page["transcripts"].as_array().into_iter().flatten().cloned());
        cursor = page["next_after"].as_str().map(str::to_owned);
        if cursor.is_none() || turns.len() >= limit {
            break;
        }
    }
    if cursor.is_some() {
        print_error(&format!("stopped at {limit} messages; raise --limit to see more"));
    }
    let all = json!({"transcripts": turns, "truncated": cursor.is_some()});
    args.common.output.show(&all, || turns_table(&all["transcripts"]))
}

/// One call sweeps for a few seconds, so this repeats it while it makes progress.
fn sweep(dry_run: bool, common: &Common) -> Result<()> {
    let client = common.client.public()?;
    let mut totals = [0_u64; 4];
    let report = loop {
        let mut report = client.post(&format!("{PATH}/sweep"), &json!({"dry_run": dry_run}))?;
        let before = totals;
        for (total, name) in totals.iter_mut().zip(SWEEP_COUNTS) {
            *total += report[name].as_u64().unwrap_or(0);
            report[name] = json!(*total);
        }
        if dry_run || report["more"] != true || totals == before {
            break report;
        }
        let [archived, pruned, _, compressed] = totals;
        print_error(&format!(
            "so far: {archived} archived, {pruned} pruned, {compressed} compressed"
        ));
    };
    common.output.show(&report, || {
        let [archived, pruned, bytes, compressed] = totals;
        let counts = if dry_run {
            format!("due: {archived} to archive, {pruned} to prune ({bytes} bytes of text)")
        } else {
            format!("{archived} archived, {pruned} pruned ({bytes} bytes of text), {compressed} compressed")
        };
        let more = if report["more"] == true {
            "; more may be due"
        } else {
            ""
        };
        format!("{counts}{more}\n{}", ageing_note(&report))
    })
}
