//! One step of a history, and its line of text, such as `7 forget by=Ana in=shop of=3 reworded hooks later`.

use std::fmt;

use anyhow::{Context, Result};

use crate::model::{ADMIN, ANA, BEN, CROSSING, Home, REMOTE, REPOSITORY, SERVICE, Who};
use crate::operations::{self, Operation};

pub(crate) const CALLERS: [Who; 5] = [ANA, BEN, SERVICE, ADMIN, REMOTE];
pub(crate) const PROJECTS: [Home; 3] = [CROSSING[0], CROSSING[1], REPOSITORY];

#[derive(Clone)]
pub(crate) struct Step {
    /// It stays when other steps are left out, and names the statements that this one makes.
    pub number: u32,
    pub operation: &'static Operation,
    pub who: Who,
    pub project: Home,
    /// The name of a statement, or the number of a step.
    pub target: Option<String>,
    /// One from each of the operation's groups.
    pub options: Vec<&'static str>,
}

impl Step {
    pub(crate) fn has(&self, option: &str) -> bool {
        self.options.contains(&option)
    }

    fn parse(line: &str) -> Result<Self> {
        let mut words = line.split_whitespace();
        let number = words.next().context("a number")?.parse()?;
        let operation = operations::named(words.next().context("an operation")?)?;
        let mut step = Self {
            number,
            operation,
            who: ANA,
            project: PROJECTS[0],
            target: None,
            options: Vec::new(),
        };
        for word in words {
            match word.split_once('=') {
                Some(("by", name)) => step.who = one_of(&CALLERS, name)?,
                Some(("in", name)) => step.project = one_of(&PROJECTS, name)?,
                Some(("of", name)) => step.target = Some(name.to_owned()),
                _ => step.options.push(one_of(&operation.options.concat(), word)?),
            }
        }
        Ok(step)
    }
}

fn one_of(names: &[&'static str], name: &str) -> Result<&'static str> {
    let found = names.iter().find(|known| **known == name);
    found.copied().with_context(|| format!("{name} is none of {names:?}"))
}

impl fmt::Display for Step {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "{} {} by={} in={}",
            self.number, self.operation.name, self.who, self.project
        )?;
        if let Some(target) = &self.target {
            write!(out, " of={target}")?;
        }
        for option in &self.options {
            write!(out, " {option}")?;
        }
        Ok(())
    }
}

pub(crate) fn parse(history: &str) -> Result<Vec<Step>> {
    let mut steps = Vec::new();
    for line in history.lines().filter(|line| !line.trim().is_empty()) {
        steps.push(Step::parse(line).with_context(|| format!("read the step {line:?}"))?);
    }
    Ok(steps)
}

pub(crate) fn print(steps: &[Step]) -> String {
    Vec::from_iter(steps.iter().map(|step| format!("        {step}\n"))).concat()
}
