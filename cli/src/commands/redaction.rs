//! `waggle redaction`: tries rules on a sample, and searches stored data with them.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::{Value, json};
use waggle_client::client::{Client, ClientArgs};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, cell, print_error, table};
use waggle_config::policy_file::{self, FILE_BYTES_MAX, Owner};
use waggle_domain::base::encoding::{LineEndings, decode};
use waggle_domain::base::scope::{name_key, namespace_of};
use waggle_domain::governance::policy::{Pattern, Policies, Policy};
use waggle_domain::governance::projects::PolicyView;
use waggle_domain::governance::redaction::Action;
use waggle_domain::graph::deleted_source::DeletedSource;
use waggle_domain::graph::record::Record;
use waggle_formats::redaction::{ImportRedactor, Pass};
use waggle_formats::{backup, check};

const SAMPLE_BYTES_MAX: usize = 16 << 20;
/// How many records a scan names.
const LISTED_MAX: usize = 1_000;
const HIDDEN_TURNS_PER_CALL: usize = 100;
const PROGRESS_EVERY: u64 = 100_000;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Show what a policy file would do to a sample text, without a server.
    Test(Test),
    /// Count the matches in the tenant's stored data and its trash. Exits with 9 if there is text to mask or refuse.
    Scan(Scan),
}

#[derive(clap::Args)]
pub(crate) struct Test {
    /// The policy file.
    file: PathBuf,
    /// The project whose rules apply.
    #[arg(long, default_value = "default")]
    namespace: String,
    /// The sample text. Default: stdin.
    #[arg(long, value_name = "FILE")]
    input: Option<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Scan {
    /// The policy file whose rules are used. Default: the sets credentials and baseline.
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Only these projects: NAME, PREFIX/* or *.
    #[arg(long, value_name = "PATTERN", default_value = "*")]
    namespace: Pattern,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Test(args) => try_sample(&args),
        Verb::Scan(args) => scan(&args),
    }
}

fn try_sample(args: &Test) -> Result<()> {
    let policies = policies_of(&args.file)?;
    let namespace = namespace_of(&args.namespace);
    let mut pass = Pass::for_report(&policies);
    if !pass.covers(&args.namespace) {
        let what = format!(
            "{} has no redaction rule for the namespace '{namespace}'",
            args.file.display()
        );
        return Err(Failure::new(failure::USAGE, what)
            .next("choose one with --namespace")
            .into());
    }
    let mut text = match &args.input {
        Some(path) => read_file(path, SAMPLE_BYTES_MAX)?,
        None => read_text(io::stdin().lock(), SAMPLE_BYTES_MAX).context("read stdin")?,
    };
    pass.text(&args.namespace, "the sample", &mut text)?;
    let rules = rules_json(&counts_of(&pass));
    let refused = pass.counts().keys().any(|(_, action)| *action == Action::Refuse);
    let report = json!({"namespace": namespace, "text": text, "refused": refused, "rules": rules});
    args.output.show(&report, || {
        let verdict = if refused {
            "A write of this text would be refused.\n"
        } else {
            ""
        };
        format!("{}\n\n{}{verdict}", text.trim_end(), rules_table(&rules))
    })
}

/// Matches by the name and the action of their rule.
type Counts = BTreeMap<(String, Action), u64>;

fn counts_of(pass: &Pass<'_>) -> Counts {
    let counts = pass.counts().iter();
    counts
        .map(|((rule, action), count)| (((*rule).to_owned(), *action), *count))
        .collect()
}

#[derive(Default)]
struct Findings {
    counts: Counts,
    scanned: u64,
    /// Records with a match of any rule, and the names of the first of them.
    matching: u64,
    listed: Vec<String>,
    /// The names of the turns whose hidden words the export lacks, by ID.
    with_hidden_words: Vec<(String, String)>,
}

impl Findings {
    fn add(&mut self, counts: Counts, name: impl FnOnce() -> String) {
        self.scanned += 1;
        if !counts.is_empty() {
            self.matching += 1;
            self.listed.extend((self.listed.len() < LISTED_MAX).then(name));
        }
        for (rule, count) in counts {
            *self.counts.entry(rule).or_default() += count;
        }
    }
}

fn scan(args: &Scan) -> Result<()> {
    let policies = match &args.policy {
        Some(path) => policies_of(path)?,
        None => parse("[redaction]\nmask = ['credentials', 'baseline']", "the default policy")?,
    };
    let client = args.client.public()?;
    // A pipe keeps the unredacted export off this machine's disk.
    let (reader, mut writer) = io::pipe().context("create a pipe")?;
    let download = std::thread::spawn(move || {
        let query = [("format", "json".to_owned()), ("secrets", "include".to_owned())];
        client.download("/api/graph/export", &query, &mut writer)
    });
    let searched = search(reader, &policies, &args.namespace);
    let downloaded = download.join().map_err(|_| anyhow!("the download panicked"))?;
    // When either side fails, the other sees only a closed pipe. A `Failure` comes from the server.
    let mut found = match downloaded {
        Err(error) if error.is::<Failure>() => return Err(error),
        _ => searched?,
    };
    search_trash(&args.client.public()?, &policies, &args.namespace, &mut found)?;
    search_hidden_words(&args.client.public()?, &policies, &mut found)?;
    let rules = rules_json(&found.counts);
    let report = json!({
        "records_scanned": found.scanned,
        "records_matching": found.matching,
        "rules": rules,
        "records": found.listed,
    });
    args.output.show(&report, || {
        let rows: Vec<Vec<String>> = found.listed.iter().map(|name| vec![name.clone()]).collect();
        let summary = format!("{} of {} records match.\n", found.matching, found.scanned);
        if rows.is_empty() {
            return summary;
        }
        let head = format!("RECORD (first {})", rows.len());
        format!("{summary}\n{}\n{}", rules_table(&rules), table(&[head.as_str()], &rows))
    })?;
    if found.counts.keys().all(|(_, action)| *action == Action::Flag) {
        return Ok(());
    }
    let failure = Failure::new(
        failure::CHECK_FAILED,
        "stored data has text that the rules mask or refuse",
    );
    Err(failure.next("see the runbook in docs/operate/redaction.md").into())
}

fn search(export: impl Read, policies: &PolicyView, wanted: &Pattern) -> Result<Findings> {
    let mut reader =
        backup::Reader::open(export, backup::Options { allow_dangling: true }).context("read the export")?;
    let (mut redactor, mut found) = (ImportRedactor::default(), Findings::default());
    let mut read: u64 = 0;
    while let Some(mut record) = reader.next_record().context("read the export")? {
        read += 1;
        if read.is_multiple_of(PROGRESS_EVERY) {
            print_error(&format!("{read} records read"));
        }
        if !redactor
            .projects_of(&record, &|_| None)
            .iter()
            .any(|project| is_wanted(policies, wanted, project))
        {
            continue;
        }
        if let Record::Turn(turn, _) = &mut record
            && !DeletedSource::detach(turn).is_empty()
        {
            found
                .with_hidden_words
                .push((turn.id.to_string(), check::name(&record)));
            continue;
        }
        let mut pass = Pass::for_report(policies);
        redactor.redact(&mut pass, &mut record, &|_| None)?;
        found.add(counts_of(&pass), || check::name(&record));
    }
    Ok(found)
}

fn is_wanted(policies: &PolicyView, wanted: &Pattern, project: &str) -> bool {
    let is_covered = |name: &String| Pattern::covering(name).any(|pattern| pattern == *wanted);
    Pass::for_report(policies).covers(project) && [namespace_of(project), name_key(project)].iter().any(is_covered)
}

/// Only the server has those, so it counts their matches.
fn search_hidden_words(client: &Client, policies: &PolicyView, found: &mut Findings) -> Result<()> {
    let policy = policy_file::render(&policies.settings.cluster);
    for turns in std::mem::take(&mut found.with_hidden_words).chunks(HIDDEN_TURNS_PER_CALL) {
        let ids = Vec::from_iter(turns.iter().map(|(id, _)| id));
        let response = client.post(
            "/api/transcripts/matches",
            &json!({"policy": policy, "transcript_ids": ids}),
        )?;
        let matches = response["found"].as_array().context("read the response")?;
        for (id, name) in turns {
            let mut counts = Counts::new();
            for one in matches.iter().filter(|one| one["transcript_id"] == *id) {
                let action = Action::ALL.into_iter().find(|action| one["action"] == action.word());
                let rule = (cell(&one["rule"]), action.context("read the response")?);
                counts.insert(rule, one["matches"].as_u64().unwrap_or_default());
            }
            found.add(counts, || name.clone());
        }
    }
    Ok(())
}

fn search_trash(client: &Client, policies: &PolicyView, wanted: &Pattern, found: &mut Findings) -> Result<()> {
    let mut after = String::new();
    loop {
        let page = client.get(&format!("/api/trash?with_texts=true&limit=200{after}"))?;
        for item in page["items"].as_array().into_iter().flatten() {
            let project = item["project"].as_str().unwrap_or_default();
            let mut pass = Pass::for_report(policies);
            if !is_wanted(policies, wanted, project) {
                continue;
            }
            let name = format!("{} {} in the trash", cell(&item["kind"]), cell(&item["id"]));
            if item["kind"] == "turn" {
                found.with_hidden_words.push((cell(&item["id"]), name));
                continue;
            }
            for text in item["texts"].as_array().into_iter().flatten().filter_map(Value::as_str) {
                match serde_json::from_str::<Value>(text) {
                    Ok(Value::Object(_)) => pass.json_text(project, "metadata", &mut text.to_owned())?,
                    _ => drop(pass.text(project, "text", &mut text.to_owned())?),
                }
            }
            found.add(counts_of(&pass), || name);
        }
        let Some(next) = page["next"].as_str() else {
            return Ok(());
        };
        after = format!("&after={next}");
    }
}

fn rules_json(counts: &Counts) -> Vec<Value> {
    counts
        .iter()
        .map(|((rule, action), matches)| json!({"rule": rule, "action": action.word(), "matches": matches}))
        .collect()
}

fn rules_table(rules: &[Value]) -> String {
    let row = |rule: &Value| ["rule", "action", "matches"].map(|field| cell(&rule[field])).to_vec();
    let rows: Vec<Vec<String>> = rules.iter().map(row).collect();
    table(&["RULE", "ACTION", "MATCHES"], &rows)
}

fn policies_of(path: &Path) -> Result<PolicyView> {
    parse(&read_file(path, FILE_BYTES_MAX)?, &path.display().to_string())
}

fn parse(text: &str, name: &str) -> Result<PolicyView> {
    let file = policy_file::parse(text, Owner::Cluster).map_err(|problems| {
        Failure::new(
            failure::USAGE,
            format!("{name} is invalid:\n  {}", problems.join("\n  ")),
        )
    })?;
    Ok(PolicyView::new(Policies {
        tenant: Policy::default(),
        cluster: file.policy,
    }))
}

fn read_file(path: &Path, bytes_max: usize) -> Result<String> {
    let context = || format!("read {}", path.display());
    read_text(File::open(path).with_context(context)?, bytes_max).with_context(context)
}

fn read_text(input: impl Read, bytes_max: usize) -> Result<String> {
    let mut bytes = Vec::new();
    input.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= bytes_max, "it is larger than {bytes_max} bytes");
    Ok(decode(&bytes, LineEndings::Keep)?)
}
