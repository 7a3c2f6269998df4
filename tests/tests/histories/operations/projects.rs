//! Renaming, joining, finishing, removing and resuming projects, none of which changes who reads what.

use anyhow::{Result, ensure};

use super::{access, conversations};
use crate::history::{History, applies_if, may_be_refused};
use crate::model::{ADMIN, Access, CROSSING, Fate, Form, REPOSITORY, Statement};
use crate::step::Step;

/// A second rename returns to the first name.
pub(super) fn rename(history: &mut History, step: &Step) -> Result<()> {
    let old = history.name_of(ADMIN, step.project);
    let new = match old == step.project {
        true => format!("new-{old}"),
        false => step.project.to_owned(),
    };
    let model = &history.model;
    let is_unlisted = step.project == REPOSITORY || model.closed.contains(step.project);
    let renamed = history.command(ADMIN, &format!("project rename {old} {new}"));
    may_be_refused(
        renamed,
        is_unlisted && !model.is_used(step.project),
        "the project is neither listed nor in use",
    )?;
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
    applies_if(model.is_used(kept) && model.is_used(taken) && model.closed.is_empty() && !history.is_joined)?;
    // The model has one folder for each project, and one name for each at the second site.
    applies_if(!history.folders.contains_key(taken) && !history.has_second_site())?;
    // A key's rule names one half, and the model has no halves.
    applies_if(model.confined_to.is_none())?;
    conversations::finish_all(history)?;
    let readers = CROSSING.map(|home| {
        let rule = history.model.rule(home);
        (rule.access == Access::Restricted).then_some(rule.members)
    });
    let has_rule = history.masked.is_some_and(|home| CROSSING.contains(&home));
    let joined = history.command(ADMIN, &format!("project rename {kept} {taken} --yes"));
    let was_renamed = history.renamed.contains_key(taken);
    let joined = may_be_refused(
        joined,
        was_renamed,
        "the new name is one of several names of another project",
    );
    let differ = readers[0] != readers[1] || has_rule;
    may_be_refused(joined, differ, "the two projects have different readers or rules")?;
    ensure!(!differ, "projects with different readers or rules were joined");
    let model = &mut history.model;
    let told = Vec::from_iter(model.statements.iter().filter(|one| one.form == Form::Said).cloned());
    let is_told_in_other_half = |one: &Statement| {
        let tells = |said: &Statement| said.word == one.word && said.home != one.home && CROSSING.contains(&said.home);
        one.form != Form::Said && told.iter().any(tells)
    };
    let why = "the other half may have extracted its own note from an exchange that told of this one";
    model.change(is_told_in_other_half, |one| {
        one.doubt_marks(&[Fate::Reworded, Fate::Ended, Fate::Deleted, Fate::Cleared], why);
    });
    let [mut rule, other] = CROSSING.map(|home| model.rule(home));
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
    let is_unknown = step.project == REPOSITORY && !history.model.is_used(REPOSITORY);
    may_be_refused(
        close(history, step, "finish"),
        is_unknown,
        "the repository is neither listed nor in use",
    )
}

pub(super) fn remove(history: &mut History, step: &Step) -> Result<()> {
    let removed = close(history, step, "remove");
    may_be_refused(
        removed,
        step.project == REPOSITORY,
        "only its pattern may be on the list",
    )
}

pub(super) fn resume(history: &mut History, step: &Step) -> Result<()> {
    applies_if(history.model.closed.contains(step.project) && history.is_agreed_at_once(step.project))?;
    history.command(ADMIN, &format!("project add {}", history.name_of(ADMIN, step.project)))?;
    history.model.closed.remove(step.project);
    Ok(())
}
