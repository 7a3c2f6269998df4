//! The pass rule: all histories linearizable, nothing lost, nothing twice, equal digests, enough faults that really
//! happened, service during faults and after healing, clean logs.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::Value;

use super::report::{Coverage, Report};
use super::{Evidence, Options};
use crate::checker::{Verdict, availability, domain, linear, lists, register};
use crate::cluster::{Cluster, STOP_MAX};
use crate::history::{Operation, Outcome};
use crate::nemesis::{Capability, Kind, Phase};

/// Of the operations under faults at least this part must succeed, or the faults left nothing to judge.
const SUCCEEDED_PERCENT_MIN: u64 = 30;

/// What the MCP library says, as an error, when a client did not wait for its answer. Impatient clients do not.
const HUNG_UP: [&str; 2] = ["\"target\":\"rmcp::service\"", "channel closed"];

pub(super) fn judge(options: &Options, capabilities: Vec<Capability>, evidence: &Evidence) -> Result<Report> {
    let history = &evidence.history;
    let mut checks = vec![
        ("every memory linearizable", register::check(history, linear::STEPS_MAX)),
        ("versions as a list", lists::check_versions(history)),
        ("rivals leave one successor", evidence.races.clone()),
    ];
    match &evidence.graph {
        Some(graph) => checks.extend(domain::check(history, graph)),
        None => checks.push(("what is there at the end", Verdict::unknown("nobody could look"))),
    }
    checks.push((
        "equal digests",
        match &evidence.digests {
            // The meta shard is one, too.
            Ok(seen) => domain::digests(
                seen,
                options.shards as usize + 1,
                usize::try_from(options.replicas()).unwrap_or(3),
            ),
            Err(problem) => Verdict::unknown(problem.clone()),
        },
    ));
    let coverage = coverage(evidence);
    let (under_faults, succeeded) = under_faults(evidence);
    checks.push(("coverage", covered(&coverage, &options.kinds, under_faults, succeeded)));
    if options.replicas() >= 3
        && let Some(verdict) = availability::check(history, &evidence.events)
    {
        checks.push(("a healthy majority serves", verdict));
    }
    checks.push((
        "no shard loses a voter before it has a new one",
        kept_voters(options, evidence)?,
    ));
    checks.push(("full service after healing", evidence.service.clone()));
    checks.push(("processes end as they should", evidence.ends.clone()));
    checks.push(("no unexpected answer", expected_answers(history)));
    checks.push(("no panic, no unexpected ERROR line", clean_logs(evidence)?));
    let verdict = checks
        .iter()
        .fold(Verdict::Pass, |sum, (_, verdict)| sum.and(verdict.clone()));
    Ok(Report {
        seed: options.seed,
        seconds: options.time.as_secs(),
        nodes: options.nodes,
        shards: options.shards,
        binary: options.binary.display().to_string(),
        operations: counts(history),
        under_faults,
        succeeded_under_faults: succeeded,
        coverage,
        capabilities,
        checks,
        verdict,
        kept: Some(options.root.display().to_string()),
    })
}

/// How many operations of each kind, and how they came out: ok, fail, unknown.
fn counts(history: &[Operation]) -> BTreeMap<&'static str, [u64; 3]> {
    let mut counts: BTreeMap<&'static str, [u64; 3]> = BTreeMap::new();
    for operation in history {
        let count = counts.entry(operation.action.word()).or_default();
        match operation.outcome {
            Outcome::Ok { .. } => count[0] += 1,
            Outcome::Fail { .. } => count[1] += 1,
            Outcome::Unknown { .. } => count[2] += 1,
        }
    }
    counts
}

fn coverage(evidence: &Evidence) -> Vec<Coverage> {
    let empty = |kind| Coverage {
        kind,
        planned: 0,
        happened: 0,
        problems: Vec::new(),
    };
    // A short run has no time for all that were possible.
    let mut kinds: BTreeMap<Kind, Coverage> = evidence.possible.iter().map(|kind| (*kind, empty(*kind))).collect();
    for planned in &evidence.plan.faults {
        let entry = kinds.entry(planned.kind).or_insert_with(|| empty(planned.kind));
        entry.planned += 1;
        let own = || evidence.events.iter().filter(|event| event.number == planned.number);
        let failed: Vec<String> = own()
            .filter(|event| event.phase == Phase::Failed)
            .map(|event| event.note.clone())
            .collect();
        let began = own().any(|event| event.phase == Phase::Begin);
        entry.happened += u32::from(began && failed.is_empty());
        entry.problems.extend(failed);
    }
    kinds.into_values().collect()
}

/// Operations that overlap a fault, and how many of them succeeded.
fn under_faults(evidence: &Evidence) -> (u64, u64) {
    let mut windows: BTreeMap<usize, (u64, u64)> = BTreeMap::new();
    for event in &evidence.events {
        let window = windows.entry(event.number).or_insert((event.at, event.at));
        window.0 = window.0.min(event.at);
        window.1 = window.1.max(event.at);
    }
    let hurt = evidence.history.iter().filter(|operation| {
        let end = operation.end.unwrap_or(operation.start);
        windows
            .values()
            .any(|(from, to)| operation.start <= *to && end >= *from)
    });
    hurt.fold((0, 0), |(all, ok), operation| {
        (all + 1, ok + u64::from(operation.is_ok()))
    })
}

/// Each kind that was planned, or asked for by its name, has to happen at least once. That one fault of several came to nothing is for the table: a leader
/// that is cut off while another fault has it stopped hears of nothing that could be held back.
fn covered(coverage: &[Coverage], wanted: &[Kind], under_faults: u64, succeeded: u64) -> Verdict {
    let mut missing: Vec<String> = coverage
        .iter()
        .filter(|kind| kind.happened == 0 && (kind.planned > 0 || wanted.contains(&kind.kind)))
        .map(|kind| {
            let why = kind.problems.join("; ");
            format!(
                "{}: {} of {} happened ({why})",
                kind.kind.word(),
                kind.happened,
                kind.planned
            )
        })
        .collect();
    if coverage.iter().all(|kind| kind.planned == 0) {
        missing.push("no fault was planned".to_owned());
    }
    if succeeded * 100 < under_faults * SUCCEEDED_PERCENT_MIN || under_faults == 0 {
        missing.push(format!(
            "{succeeded} of {under_faults} operations under faults succeeded"
        ));
    }
    if missing.is_empty() {
        return Verdict::Pass;
    }
    // What was not tried was not seen to fail.
    Verdict::unknown(missing.join("; "))
}

/// Clients know what to do with every refusal that a fault may cause; any other one is a fault of ours.
fn expected_answers(history: &[Operation]) -> Verdict {
    let mut violations = Vec::new();
    for operation in history {
        if let Outcome::Fail { code } | Outcome::Unknown { why: code } = &operation.outcome
            && code.starts_with("unexpected")
        {
            violations.push(format!("{} of {}: {code}", operation.action.word(), operation.key));
        }
    }
    Verdict::of(violations)
}

/// A leader logs each set of voters that it changes to. A repair in place removes one first.
fn kept_voters(options: &Options, evidence: &Evidence) -> Result<Verdict> {
    let is_in_place = options.nodes == options.replicas() && options.kinds.iter().any(|kind| kind.needs_repair());
    let fewest = options.replicas().min(3) - u64::from(is_in_place);
    let mut violations = Vec::new();
    for (log, _) in &evidence.logs {
        let text = fs::read_to_string(log).with_context(|| format!("read {}", log.display()))?;
        let has_too_few = |line: &&str| {
            let voters = line
                .split_once("SetVoters([")
                .and_then(|(_, rest)| rest.split_once(']'));
            voters.is_some_and(|(voters, _)| (voters.split(',').count() as u64) < fewest)
        };
        violations.extend(text.lines().filter(has_too_few).map(str::to_owned));
    }
    Ok(Verdict::of(violations))
}

fn clean_logs(evidence: &Evidence) -> Result<Verdict> {
    let mut violations = Vec::new();
    for (log, excused) in &evidence.logs {
        let name = log.file_name().unwrap_or_default().to_string_lossy().into_owned();
        for (at, line) in lines_of_errors(log)? {
            if HUNG_UP.iter().all(|part| line.contains(part)) {
                continue;
            }
            // A node that cannot write says so.
            if excused.iter().any(|part| part.contains(&at)) && !line.contains("panic") {
                continue;
            }
            violations.push(format!("{name}: {}", line.chars().take(600).collect::<String>()));
        }
    }
    Ok(Verdict::of(violations))
}

/// Lines that mean that a person must look, with the places at which they begin.
fn lines_of_errors(log: &Path) -> Result<Vec<(u64, String)>> {
    let text = fs::read_to_string(log).with_context(|| format!("read {}", log.display()))?;
    let mut at = 0;
    let mut bad = Vec::new();
    for line in text.split_inclusive('\n') {
        let is_bad = match serde_json::from_str::<Value>(line) {
            Ok(entry) => entry["level"]
                .as_str()
                .is_some_and(|level| level.eq_ignore_ascii_case("error")),
            // kill -9 may leave half a line.
            Err(_) => line.contains("panicked at") || line.starts_with("error"),
        };
        if is_bad {
            bad.push((at, line.trim_end().to_owned()));
        }
        at += line.len() as u64;
    }
    Ok(bad)
}

/// Nobody died of a fault that leaves it alive, and SIGTERM ended everybody in time, now and in between.
pub(super) async fn ends(cluster: &mut Cluster) -> Verdict {
    let mut violations = Vec::new();
    for member in cluster.gateways.values_mut().chain(cluster.nodes.values_mut()) {
        // One that does not end notes that itself.
        let _ = member.process.stop(STOP_MAX).await;
        violations.extend(member.process.take_faults());
    }
    Verdict::of(violations)
}
