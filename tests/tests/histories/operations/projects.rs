//! Renaming, joining, finishing, removing and resuming projects, none of which changes who reads what.

use anyhow::{Result, ensure};

use super::{access, conversations};
use crate::history::{History, applies_if};
use crate::model::{ADMIN, Access, CROSSING, REPOSITORY};
use crate::step::Step;

/// A second rename returns to the first name.
pub(super) fn rename(history: &mut History, step: &Step) -> Result<()> {
    let old = history.name_of(ADMIN, step.project);
    let new = match old == step.project {
        true => format!("new-{old}"),
        false => step.project.to_owned(),
    };
    history.command(ADMIN, &format!("project rename {old} {new}"))?;
    history.renamed.insert(step.project, new);
    if step.project == REPOSITORY {
        access::copy_pattern(history);
    }
    Ok(())
}

/// The second project becomes a part of the first. If the product joins two with different readers, reading shows that.
pub(super) fn join(history: &mut History, _: &Step) -> Result<()> {
    let [kept, taken] = CROSSING;
    let model = &history.model;
    let is_used = |home| {
        model
            .statements
            .iter()
            .any(|one| one.home == home && one.marks.is_empty())
    };
    applies_if(is_used(kept) && is_used(taken) && model.closed.is_empty() && !history.is_joined)?;
    // The model has one folder for each project, and one name for each at the second site.
    applies_if(!history.folders.contains_key(taken) && !history.has_second_site())?;
    conversations::finish_all(history)?;
    history.command(ADMIN, &format!("project rename {kept} {taken}"))?;
    let model = &mut history.model;
    let rules = CROSSING.map(|home| model.rule(home));
    let readers = rules
        .clone()
        .map(|rule| (rule.access == Access::Restricted).then_some(rule.members));
    ensure!(readers[0] == readers[1], "projects with different readers were joined");
    let [mut rule, other] = rules;
    rule.access = rule.access.max(other.access);
    rule.members.extend(other.members);
    model.rules.remove(taken);
    model
        .rules
        .extend((rule.access != Access::Open).then_some((kept, rule)));
    for model in [Some(model), history.backup.as_mut()].into_iter().flatten() {
        model.change(|one| one.home == taken, |one| one.home = kept);
    }
    history.renamed.insert(kept, taken.to_owned());
    history.is_joined = true;
    Ok(())
}

fn close(history: &mut History, step: &Step, verb: &str) -> Result<()> {
    applies_if(!history.model.closed.contains(step.project) && history.is_agreed_at_once(step.project))?;
    conversations::finish_all(history)?;
    history.command(
        ADMIN,
        &format!("project {verb} {}", history.name_of(ADMIN, step.project)),
    )?;
    history.model.closed.insert(step.project);
    Ok(())
}

pub(super) fn finish(history: &mut History, step: &Step) -> Result<()> {
    close(history, step, "finish")
}

pub(super) fn remove(history: &mut History, step: &Step) -> Result<()> {
    close(history, step, "remove")
}

pub(super) fn resume(history: &mut History, step: &Step) -> Result<()> {
    applies_if(history.model.closed.contains(step.project) && history.is_agreed_at_once(step.project))?;
    history.command(ADMIN, &format!("project add {}", history.name_of(ADMIN, step.project)))?;
    history.model.closed.remove(step.project);
    Ok(())
}
