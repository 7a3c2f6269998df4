//! The members of projects, by the commands that an administrator types.

use std::collections::BTreeSet;

use anyhow::Result;

use crate::history::{History, applies_if, may_be_refused};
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

/// Notes a new rule. A repository with a rule of its own loses what its pattern loses, and gains nothing unless it inherits.
fn note(history: &mut History, scope: &'static str, new: Rule) {
    let model = &mut history.model;
    let old = model.rule(PATTERN);
    if scope == PATTERN
        && let Some(own) = model.rules.get_mut(REPOSITORY)
    {
        if new.access != Access::Open {
            own.members = &own.members - &(&old.members - &new.members);
        }
        if model.inherits {
            own.members.extend(&new.members - &old.members);
        }
        if own.access == old.access {
            own.access = own.access.max(new.access);
        }
        model.inherits &= new.access != Access::Open;
    }
    model.rules.insert(scope, new);
    // An open rule matters only as an exception to a pattern.
    let has_pattern = model.rule(PATTERN).access != Access::Open;
    model
        .rules
        .retain(|scope, rule| rule.access != Access::Open || (*scope == REPOSITORY && has_pattern));
    if history.renamed.contains_key(REPOSITORY) {
        copy_pattern(history);
    }
}

/// With a guest or a name outside its pattern, the repository has a copy of the pattern's rule.
pub(super) fn copy_pattern(history: &mut History) {
    let model = &mut history.model;
    if !model.rules.contains_key(REPOSITORY) && model.rules.contains_key(PATTERN) {
        model.rules.insert(REPOSITORY, model.rule(PATTERN));
        model.inherits = true;
    }
}

pub(super) fn apply(history: &mut History, scope: &'static str, rule: Rule) -> Result<()> {
    let members = Vec::from_iter(rule.members.iter().copied()).join(",");
    match rule.access {
        Access::Open => run(history, "open", scope, "")?,
        Access::ReadOnly => run(history, "add", scope, &format!("--members={members} --everybody-reads"))?,
        Access::Restricted => run(history, "add", scope, &format!("--members={members}"))?,
    }
    if rule.access != Access::Open {
        history.model.closed.remove(scope);
    }
    history.model.inherits &= scope != REPOSITORY;
    note(history, scope, rule);
    Ok(())
}

pub(super) fn restrict(history: &mut History, step: &Step) -> Result<()> {
    let scope = scope_of(step);
    // The copies at another site would stay there, which the command says.
    applies_if(!(history.has_second_site() && CROSSING.contains(&scope) && step.has("restricted")))?;
    applies_if(history.is_agreed_at_once(scope))?;
    let mut members = BTreeSet::from([step.who, member_of(step)]);
    members.remove(REMOTE);
    let access = if step.has("restricted") {
        Access::Restricted
    } else {
        Access::ReadOnly
    };
    apply(history, scope, Rule { access, members })
}

fn change_members(history: &mut History, scope: &'static str, option: &str, rule: Rule) -> Result<()> {
    let is_unknown =
        scope == REPOSITORY && !history.model.rules.contains_key(REPOSITORY) && !history.model.is_used(REPOSITORY);
    let changed = run(history, "members", scope, option);
    may_be_refused(changed, is_unknown, "the repository is neither listed nor in use")?;
    if scope == REPOSITORY {
        copy_pattern(history);
    }
    note(history, scope, rule);
    Ok(())
}

pub(super) fn add_member(history: &mut History, step: &Step) -> Result<()> {
    let (scope, member) = (scope_of(step), member_of(step));
    let mut rule = history.model.rule(scope);
    applies_if(rule.access != Access::Open && rule.members.insert(member))?;
    change_members(history, scope, &format!("--add {member}"), rule)
}

pub(super) fn remove_member(history: &mut History, step: &Step) -> Result<()> {
    let (scope, member) = (scope_of(step), member_of(step));
    let mut rule = history.model.rule(scope);
    applies_if(rule.members.remove(member))?;
    change_members(history, scope, &format!("--remove {member}"), rule)
}

pub(super) fn inherit(history: &mut History, _: &Step) -> Result<()> {
    let pattern = history.model.rule(PATTERN);
    let mut rule = history.model.rule(REPOSITORY);
    applies_if(pattern.access != Access::Open)?;
    if rule.access == Access::Open {
        rule.access = pattern.access;
    }
    rule.members.extend(pattern.members);
    change_members(history, REPOSITORY, "--inherit", rule)?;
    history.model.inherits = true;
    Ok(())
}

pub(super) fn open(history: &mut History, step: &Step) -> Result<()> {
    let scope = scope_of(step);
    applies_if(history.model.rule(scope).access != Access::Open && history.is_agreed_at_once(scope))?;
    apply(history, scope, Rule::default())
}
