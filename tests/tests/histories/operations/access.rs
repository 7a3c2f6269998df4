//! Members and renames, by the commands that an administrator types.

use std::collections::BTreeSet;

use anyhow::Result;

use crate::history::{History, applies_if};
use crate::model::{ADMIN, Access, CROSSING, Fate, PATTERN, REMOTE, REPOSITORY, Rule, Who};
use crate::step::Step;

fn scope_of(step: &Step) -> &'static str {
    if step.has("pattern") { PATTERN } else { step.project }
}

fn member_of(step: &Step) -> Who {
    step.options.last().copied().unwrap_or(ADMIN)
}

fn run(history: &mut History, verb: &str, scope: &'static str, options: &str) -> Result<()> {
    history.command(
        ADMIN,
        &format!("project {verb} {} {options} --yes", history.name_of(ADMIN, scope)),
    )?;
    let why = "who reads it has changed between a private note and the exchange that asked for it";
    let private = |one: &mut crate::model::Statement| {
        for mark in one
            .marks
            .iter_mut()
            .filter(|mark| mark.fate == Fate::Hidden && mark.depends_on.is_none())
        {
            mark.doubt = Some(why);
        }
    };
    history.model.change(|one| one.has(Fate::Unrecorded), private);
    Ok(())
}

pub(super) fn apply(history: &mut History, scope: &'static str, rule: Rule) -> Result<()> {
    let members = Vec::from_iter(rule.members.iter().copied()).join(",");
    match rule.access {
        Access::Open => run(history, "open", scope, "")?,
        Access::ReadOnly => run(history, "add", scope, &format!("--members {members} --everybody-reads"))?,
        Access::Restricted => run(history, "add", scope, &format!("--members {members}"))?,
    }
    if scope == REPOSITORY {
        history.model.guests.clear();
    }
    history.model.rules.insert(scope, rule);
    Ok(())
}

pub(super) fn restrict(history: &mut History, step: &Step) -> Result<()> {
    let scope = scope_of(step);
    // The copies at another site would stay there, which the command says.
    applies_if(!(history.has_second_site() && CROSSING.contains(&scope) && step.has("restricted")))?;
    let mut members = BTreeSet::from([step.who, member_of(step)]);
    members.remove(REMOTE);
    let access = if step.has("restricted") {
        Access::Restricted
    } else {
        Access::ReadOnly
    };
    apply(history, scope, Rule { access, members })
}

pub(super) fn add_member(history: &mut History, step: &Step) -> Result<()> {
    let (scope, member) = (scope_of(step), member_of(step));
    let rule = history.model.rule(scope);
    applies_if(rule.access != Access::Open && !rule.members.contains(member))?;
    run(history, "members", scope, &format!("--add {member}"))?;
    match history.model.rules.get_mut(scope) {
        Some(rule) => rule.members.insert(member),
        None => history.model.guests.insert(member),
    };
    Ok(())
}

pub(super) fn remove_member(history: &mut History, step: &Step) -> Result<()> {
    let (scope, member) = (scope_of(step), member_of(step));
    let rule = history.model.rules.get(scope);
    applies_if(rule.is_some_and(|rule| rule.members.contains(member) && rule.members.len() > 1))?;
    run(history, "members", scope, &format!("--remove {member}"))?;
    history
        .model
        .rules
        .entry(scope)
        .and_modify(|rule| rule.members.retain(|one| *one != member));
    Ok(())
}

pub(super) fn open(history: &mut History, step: &Step) -> Result<()> {
    let scope = scope_of(step);
    let model = &history.model;
    applies_if(model.rule(scope).access != Access::Open && (scope != PATTERN || model.guests.is_empty()))?;
    let is_exception = scope == REPOSITORY && model.rules.contains_key(PATTERN);
    let rule = Rule {
        access: Access::Open,
        members: BTreeSet::new(),
    };
    apply(history, scope, rule)?;
    if !is_exception {
        history.model.rules.remove(scope);
    }
    Ok(())
}

/// A new name changes nothing about who reads what.
pub(super) fn rename(history: &mut History, step: &Step) -> Result<()> {
    applies_if(!history.renamed.contains(step.project))?;
    history.command(ADMIN, &format!("project rename {0} new-{0}", step.project))?;
    history.renamed.insert(step.project);
    Ok(())
}
