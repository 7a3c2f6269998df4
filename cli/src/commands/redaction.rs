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
use waggle_domain::base::scope::namespace_of;
use waggle_domain::governance::policy::{Pattern, Policies, Policy};
use waggle_domain::governance::redaction::Action;
use waggle_formats::redaction::{ImportRedactor, Pass, covers};
use waggle_formats::{backup, check};

const SAMPLE_BYTES_MAX: usize = 16 << 20;
/// How many records a scan names.
const LISTED_MAX: usize = 1_000;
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
    /// The namespace whose rules apply.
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
    /// Only these namespaces: NAME, PREFIX/* or *.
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
    if !covers(&policies, &namespace) {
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
    let mut pass = Pass::for_report(&policies);
    pass.text(&namespace, "the sample", &mut text)?;
    let rules = rules_json(pass.counts());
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

#[derive(Default)]
struct Findings<'a> {
    counts: BTreeMap<(&'a str, Action), u64>,
    scanned: u64,
    /// Records with a match of any rule, and the names of the first of them.
    matching: u64,
    listed: Vec<String>,
}

impl<'a> Findings<'a> {
    fn add(&mut self, pass: &Pass<'a>, name: impl FnOnce() -> String) {
        self.scanned += 1;
        for (rule, count) in pass.counts() {
            *self.counts.entry(*rule).or_default() += *count;
        }
        if !pass.counts().is_empty() {
            self.matching += 1;
            self.listed.extend((self.listed.len() < LISTED_MAX).then(name));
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

fn search<'a>(export: impl Read, policies: &'a Policies, wanted: &Pattern) -> Result<Findings<'a>> {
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
            .namespaces_of(&record, &|_| None)
            .iter()
            .any(|namespace| is_wanted(policies, wanted, namespace))
        {
            continue;
        }
        let mut pass = Pass::for_report(policies);
        redactor.redact(&mut pass, &mut record, &|_| None)?;
        found.add(&pass, || check::name(&record));
    }
    Ok(found)
}

fn is_wanted(policies: &Policies, wanted: &Pattern, namespace: &str) -> bool {
    covers(policies, namespace) && Pattern::covering(namespace).any(|pattern| pattern == *wanted)
}

fn search_trash<'a>(client: &Client, policies: &'a Policies, wanted: &Pattern, found: &mut Findings<'a>) -> Result<()> {
    let mut after = String::new();
    loop {
        let page = match client.get(&format!("/api/trash?with_texts=true&limit=200{after}")) {
            // A gateway of an earlier release, or a cluster that has no trash yet.
            Err(error)
                if matches!(
                    Failure::from_error(&error).code.as_deref(),
                    Some("validation_failed" | "not_found")
                ) =>
            {
                print_error("warning: the trash was not searched, because the cluster's upgrade is not complete");
                return Ok(());
            }
            page => page?,
        };
        for item in page["items"].as_array().into_iter().flatten() {
            let (namespace, mut pass) = (
                namespace_of(item["project"].as_str().unwrap_or_default()),
                Pass::for_report(policies),
            );
            if is_wanted(policies, wanted, &namespace) {
                for text in item["texts"].as_array().into_iter().flatten().filter_map(Value::as_str) {
                    match serde_json::from_str::<Value>(text) {
                        Ok(Value::Object(_)) => pass.json_text(&namespace, "metadata", &mut text.to_owned())?,
                        _ => drop(pass.text(&namespace, "text", &mut text.to_owned())?),
                    }
                }
                found.add(&pass, || {
                    format!("{} {} in the trash", cell(&item["kind"]), cell(&item["id"]))
                });
            }
        }
        let Some(next) = page["next"].as_str() else {
            return Ok(());
        };
        after = format!("&after={next}");
    }
}

fn rules_json(counts: &BTreeMap<(&str, Action), u64>) -> Vec<Value> {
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

fn policies_of(path: &Path) -> Result<Policies> {
    parse(&read_file(path, FILE_BYTES_MAX)?, &path.display().to_string())
}

fn parse(text: &str, name: &str) -> Result<Policies> {
    let file = policy_file::parse(text, Owner::Cluster).map_err(|problems| {
        Failure::new(
            failure::USAGE,
            format!("{name} is invalid:\n  {}", problems.join("\n  ")),
        )
    })?;
    Ok(Policies {
        tenant: Policy::default(),
        cluster: file.policy,
    })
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
