//! Chooses the steps of a seed, reads after each, and shrinks a history that breaks a promise.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use anyhow::{Context, Result};
use waggle_chaos::dice::Dice;

use crate::history::{History, Outcome};
use crate::model::{ANA, CROSSING, Promise, REMOTE, Who};
use crate::operations::{self, AT_ONE_SITE, FEATURES, OPERATIONS, Operation, Target};
use crate::readers::{READERS, Reader};
use crate::step::{self, PROJECTS, Step};

const STEPS: u32 = 24;

#[derive(Clone)]
pub(crate) struct Failure {
    pub promise: Promise,
    pub who: Who,
    pub reader: &'static Reader,
    pub statement: String,
    word: String,
    /// What the model says about the statement.
    marks: String,
    /// The steps until it was seen.
    pub steps: Vec<Step>,
    /// The numbers of those that concerned its word.
    concerned: BTreeSet<u32>,
}

impl Failure {
    /// The steps that concerned its word, or the whole tenant.
    pub(crate) fn likely_steps(&self) -> Vec<Step> {
        let makes_statements =
            |step: &Step| ["store", "talk", "decide", "remember", "add_page"].contains(&step.operation.name);
        let is_general = |step: &Step| step.target.is_none() && !makes_statements(step);
        let likely = self
            .steps
            .iter()
            .filter(|step| self.concerned.contains(&step.number) || is_general(step));
        likely.cloned().collect()
    }

    pub(crate) fn with_likely_steps(&self) -> Self {
        Self {
            steps: self.likely_steps(),
            ..self.clone()
        }
    }

    /// As a test for `regressions.rs`.
    pub(crate) fn describe(&self, sites: usize) -> String {
        let Self {
            promise,
            who,
            statement,
            marks,
            ..
        } = self;
        let steps = step::print(&self.steps);
        format!(
            "{promise:?} in {} for {who}: {statement} has the marks [{marks}]\n    holds({sites}, \"\n{steps}    \")",
            self.reader.name
        )
    }
}

/// A history, and what it has shown so far. Each word fails once.
pub(crate) struct Run {
    history: History,
    pub steps: Vec<Step>,
    pub failures: Vec<Failure>,
    /// How often each operation succeeded.
    pub done: BTreeMap<&'static str, u32>,
    /// Every step with its outcome, to compare two runs.
    pub log: String,
}

impl Run {
    fn start(sites: usize) -> Result<Self> {
        Ok(Self {
            history: History::start(sites)?,
            steps: Vec::new(),
            failures: Vec::new(),
            done: BTreeMap::new(),
            log: String::new(),
        })
    }

    pub(crate) fn sites(&self) -> usize {
        self.history.servers.sites.len()
    }

    /// Returns whether the step applied.
    fn take(&mut self, step: Step) -> Result<bool> {
        match self.history.run(&step)? {
            Outcome::DoesNotApply => return Ok(false),
            Outcome::Done => {
                *self.done.entry(step.operation.name).or_default() += 1;
                writeln!(self.log, "{step}")?;
            }
            Outcome::Refused(why) => {
                if std::env::var_os("HISTORY_REFUSALS").is_some() {
                    println!("{step}: {why}");
                }
                writeln!(self.log, "{step}: refused")?;
            }
        }
        self.steps.push(step);
        Ok(true)
    }

    /// During an outage the sites rightly differ, so nobody reads.
    fn read(&mut self, who: Who, reader: &'static Reader) -> Result<()> {
        if self.history.outage.is_some() {
            return Ok(());
        }
        let reply = (reader.read)(&self.history, who)?;
        let model = &self.history.model;
        for (promise, statement) in model.judge(who, &reader.view, &reply) {
            if self.failures.iter().any(|failure| failure.word == statement.word) {
                continue;
            }
            let kin = model
                .statements
                .iter()
                .filter(|one| one.word == statement.word || one.item == statement.item);
            let marks = model
                .marks_of(statement)
                .into_iter()
                .map(|mark| format!("{:?} by step {}", mark.fate, mark.step));
            writeln!(self.log, "{promise:?} of {}", statement.name)?;
            self.failures.push(Failure {
                promise,
                who,
                reader,
                statement: statement.name.clone(),
                word: statement.word.clone(),
                marks: Vec::from_iter(marks).join(", "),
                steps: self.steps.clone(),
                concerned: kin.flat_map(|one| one.steps.iter().copied()).collect(),
            });
        }
        Ok(())
    }

    fn callers(&self) -> Vec<Who> {
        self.history.callers.keys().copied().collect()
    }

    /// Runs given steps.
    fn of(sites: usize, steps: &[Step]) -> Result<Self> {
        let mut run = Self::start(sites)?;
        for step in steps {
            run.take(step.clone())?;
        }
        Ok(run)
    }
}

/// Runs given steps, each of which must apply. Then everybody reads in every way.
pub(crate) fn replay(sites: usize, steps: &[Step]) -> Result<Run> {
    let mut run = Run::of(sites, steps)?;
    anyhow::ensure!(run.steps.len() == steps.len(), "only these steps applied:\n{}", run.log);
    for reader in READERS {
        for who in run.callers() {
            run.read(who, reader)?;
        }
    }
    Ok(run)
}

fn pick<T: Clone>(dice: &mut Dice, list: &[T]) -> Option<T> {
    list.get(dice.index(list.len())).cloned()
}

fn features_of(dice: &mut Dice) -> Vec<&'static str> {
    let mut features = FEATURES.to_vec();
    dice.shuffle(&mut features);
    let count = 3 + dice.index(2);
    if features[..count].contains(&"site") {
        features.retain(|feature| !AT_ONE_SITE.contains(feature));
    }
    // Sources meet every other feature in ways of their own, so they get a third of the seeds besides their share.
    if dice.index(3) == 0 && !features[..count].contains(&"sources") {
        features[count - 1] = "sources";
    }
    features.truncate(count);
    features
}

/// Most steps go to one project and to the statements that most has happened to, so that long chains occur.
fn choose(
    dice: &mut Dice,
    history: &History,
    operations: &[&'static Operation],
    busiest: &'static str,
    number: u32,
) -> Option<Step> {
    let operation = pick(dice, operations)?;
    let model = &history.model;
    let mut project = pick(dice, &[&PROJECTS[..], &[busiest; 4]].concat())?;
    let mut home = project;
    let target = match operation.target {
        Target::Nothing => None,
        Target::Conversation => Some(pick(dice, &Vec::from_iter(history.conversations.keys()))?.to_string()),
        Target::Removal => Some(pick(dice, &Vec::from_iter(history.batches.keys()))?.to_string()),
        _ => {
            let all = Vec::from_iter(model.statements.iter().filter(|one| operation.takes(history, one)));
            let contenders = [pick(dice, &all)?, pick(dice, &all)?, pick(dice, &all)?];
            let statement = contenders
                .into_iter()
                .max_by_key(|one| (one.marks.len(), one.steps.len()))?;
            home = statement.home;
            Some(statement.name.clone())
        }
    };
    let mut callers = Vec::from_iter(history.callers.keys().copied());
    // One person does much, so that their conversations overlap. So does the second site.
    callers.extend([ANA, ANA]);
    callers.extend([REMOTE; 2].into_iter().filter(|_| history.has_second_site()));
    // Now and then somebody tries what they may not.
    if target.is_none() || dice.index(6) > 0 {
        callers.retain(|who| model.writes(who, home));
    }
    let who = pick(dice, &callers)?;
    if who == REMOTE && !CROSSING.contains(&project) {
        project = CROSSING[0];
    }
    let options = operation
        .options
        .iter()
        .map(|group| pick(dice, group))
        .collect::<Option<_>>()?;
    Some(Step {
        number,
        operation,
        who,
        project,
        target,
        options,
    })
}

pub(crate) fn explore(seed: u64) -> Result<Run> {
    let mut dice = Dice::new(seed);
    let features = features_of(&mut dice);
    let has_site = features.contains(&"site");
    let busiest = if has_site {
        CROSSING[0]
    } else {
        PROJECTS[1 + dice.index(2)]
    };
    let mut operations = Vec::new();
    for operation in OPERATIONS {
        if operation.features.is_empty() || operation.features.iter().any(|feature| features.contains(feature)) {
            operations.extend((0..operation.weight).map(|_| operation));
        }
    }
    let mut run = Run::start(1 + usize::from(has_site))?;
    let callers = run.callers();
    let mut number = 1;
    while number <= STEPS {
        let Some(step) = choose(&mut dice, &run.history, &operations, busiest, number) else {
            continue;
        };
        if run
            .take(step)
            .with_context(|| format!("after these steps:\n{}", run.log))?
        {
            number += 1;
            let who = callers[dice.index(callers.len())];
            run.read(who, &READERS[0])?;
            run.read(
                who,
                &READERS[1 + dice.index(READERS.len() - 1) * usize::from(number % 3 == 0)],
            )?;
        }
    }
    let mut last = Vec::from_iter(
        run.history
            .conversations
            .keys()
            .map(|began| ("finish", Some(began.to_string()))),
    );
    last.push(("reconnect", None));
    for (name, target) in last {
        let operation = operations::named(name)?;
        run.take(Step {
            number,
            operation,
            who: ANA,
            project: busiest,
            target,
            options: Vec::new(),
        })?;
        number += 1;
    }
    for (position, reader) in READERS.iter().enumerate() {
        let mut readers = callers.clone();
        dice.shuffle(&mut readers);
        for who in readers.into_iter().take(if position < 3 { callers.len() } else { 2 }) {
            run.read(who, reader)?;
        }
    }
    Ok(run)
}

/// The same failure after these steps, if they show it.
fn recurs(sites: usize, steps: &[Step], failure: &Failure) -> Result<Option<Failure>> {
    let mut run = Run::of(sites, steps)?;
    run.read(failure.who, failure.reader)?;
    let is_same = |other: &Failure| other.promise == failure.promise && other.word == failure.word;
    Ok(run.failures.into_iter().find(is_same))
}

/// Every attempt starts new servers, so the likely steps are tried first. Then runs of steps are left out, and then single ones.
pub(crate) fn shrink(sites: usize, failure: &Failure) -> Result<Failure> {
    let mut shortest = recurs(sites, &failure.likely_steps(), failure)?.unwrap_or_else(|| failure.clone());
    let mut length = shortest.steps.len().div_ceil(4);
    while length > 0 {
        let mut end = shortest.steps.len();
        while end > 0 {
            let start = end.saturating_sub(length);
            let fewer = [&shortest.steps[..start], &shortest.steps[end..]].concat();
            let has_its_maker = fewer
                .iter()
                .any(|step| failure.statement.starts_with(&step.number.to_string()));
            if has_its_maker && let Some(shorter) = recurs(sites, &fewer, failure)? {
                shortest = shorter;
            }
            end = start.min(shortest.steps.len());
        }
        length /= 2;
    }
    Ok(shortest)
}
