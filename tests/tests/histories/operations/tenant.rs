//! What concerns the whole tenant: exports, backups, restarts and the passing of time.

use anyhow::{Context, Result};
use serde_json::json;
use waggle_tests::company::ALL;
use waggle_tests::site::eventually;

use super::{access, conversations, removal};
use crate::history::{DoesNotApply, History, applies_if, may_be_refused};
use crate::model::{ADMIN, Fate, Form, Mark, PATTERN, REPOSITORY, SERVICE, Statement, Who, is_personal};
use crate::step::Step;

const EXPORT: &str = "GET /api/graph/export?format=json";
const RETENTION_DAYS: i64 = 10;
/// Longer than retention's period. Two waits are longer than the trash's.
const WAIT_DAYS: i64 = 20;

fn export_by(history: &History, who: Who) -> Result<String> {
    history.servers.send(&history.callers[who], EXPORT, &json!({}))
}

fn import(history: &History, who: Who, file: &str) -> Result<()> {
    history
        .call(who, "POST /api/tools/import_graph_backup", &json!({"content": file}))
        .map(drop)
}

pub(super) fn export(history: &mut History, step: &Step) -> Result<()> {
    let file = export_by(history, step.who)?;
    history.export = Some((step.who, file));
    Ok(())
}

/// Importing an old export undoes no deletion and no correction.
pub(super) fn import_export(history: &mut History, _: &Step) -> Result<()> {
    let (who, file) = history.export.as_ref().context(DoesNotApply)?;
    let model = &history.model;
    let is_confined = *who == SERVICE && model.confined_to.is_some();
    let is_closed = |one: &Statement| !is_personal(one.home) && !model.adds_text(who, one.home);
    let may_lack_rights = is_confined || model.statements.iter().any(is_closed);
    may_be_refused(
        import(history, who, file),
        may_lack_rights,
        "its importer cannot write to all of its projects",
    )
}

fn operate(history: &History, words: &str) -> Result<String> {
    let words = format!("backup {words} --tenant {}", history.tenant);
    history.servers.command(&history.servers.operator(0)?, &words)
}

pub(super) fn back_up(history: &mut History, _: &Step) -> Result<()> {
    conversations::finish_all(history)?;
    operate(history, "create --data data-0 --to backups")?;
    history.backup = Some(history.model.clone());
    Ok(())
}

/// A rollback undoes everything since the backup, except erasures and changes of members.
pub(super) fn roll_back(history: &mut History, _: &Step) -> Result<()> {
    let saved = history.backup.clone().context(DoesNotApply)?;
    conversations::finish_all(history)?;
    operate(
        history,
        &format!(
            "restore-tenant --from backups --accept-missing --replace {}",
            history.tenant
        ),
    )?;
    let gone = history.model.new_mark(Fate::Cleared, None);
    let has_erasure = history.model.statements.iter().any(|one| one.has(Fate::Erased));
    let restore = |statement: &mut Statement| {
        let Some(then) = saved.named(&statement.name).filter(|then| !then.has(Fate::Unrecorded)) else {
            statement.marks.push(gone.clone());
            if statement.form != Form::Said && !saved.of_item(&statement.item).is_empty() {
                statement.doubt_marks(
                    &[Fate::Cleared, Fate::Deleted],
                    "a reverted edit stays in its note's history",
                );
                statement.marks.push(Mark {
                    fate: Fate::Reworded,
                    ..gone.clone()
                });
            }
            return;
        };
        let since = std::mem::replace(&mut statement.marks, then.marks.clone());
        // Its file has brought it again since the backup, and the manual sends what was added to the trash.
        if statement.form == Form::Section && since.iter().any(|mark| mark.doubt.is_some()) {
            statement.doubt_marks(
                &[Fate::Expired],
                "a rollback trashes what was imported after its backup",
            );
            for mark in statement.marks.iter_mut().filter(|mark| mark.fate == Fate::Cleared) {
                mark.is_purged = false;
            }
        }
        // A rollback does not refill the trash, so a section that had left its source starts again from its file.
        for mark in statement.marks.iter_mut().filter(|mark| mark.fate == Fate::Cleared) {
            mark.step = gone.step;
        }
        for mut mark in since {
            if mark.fate == Fate::Hidden && mark.depends_on.is_none() {
                mark.doubt = mark
                    .doubt
                    .or(Some("the private note that hid these words has gone with the rollback"));
            } else if has_erasure && (mark.is_purged || mark.fate == Fate::Expired) {
                mark.doubt = Some("an erasure could not search what had been purged, so that may stay out");
            } else if mark.fate != Fate::Erased {
                continue;
            }
            statement.marks.push(mark);
        }
    };
    history.model.change(|_| true, restore);
    // An item's present wording is its last in the list.
    history
        .model
        .statements
        .sort_by_key(|one| saved.named(&one.name).is_some());
    history.batches.clear();
    history.export = None;
    Ok(())
}

/// The company goes on in another tenant, whose people are new.
pub(super) fn change_tenant(history: &mut History, step: &Step) -> Result<()> {
    // An export has no settings, so two joined projects would be two again.
    applies_if(step.has("by-backup") || !history.is_joined)?;
    let copies_a_copy = history.tenant != "dev";
    conversations::finish_all(history)?;
    let tenant = format!("copy-{}", step.number);
    let mut file = None;
    if step.has("by-backup") {
        back_up(history, step)?;
        let printed = operate(history, &format!("restore-tenant --from backups --into {tenant}"))?;
        // A repository that is listed beside its pattern needs its own members in the copy, as the command says.
        if printed.contains(&format!("\"{REPOSITORY}\" has no members")) {
            access::copy_pattern(history);
        }
    } else {
        // Only an administrator's export has the records of erased texts, and a service's has nobody's personal memory.
        let operator = history.servers.operator(0)?;
        let key = json!({"tenant_id": history.tenant, "scopes": ALL, "service": true});
        let mover = history
            .servers
            .wait(operator.issue(&format!("Mover {}", step.number), key))?;
        file = Some(history.servers.send(&mover, EXPORT, &json!({}))?);
        history
            .servers
            .call(&operator, "POST /api/admin/tenants", &json!({"tenant_id": tenant}))?;
    }
    history.tenant = tenant;
    if copies_a_copy {
        let why = "an export does not say what was deleted or erased by ID, and its first import may not have come yet";
        for section in history
            .model
            .statements
            .clone()
            .iter()
            .filter(|one| one.form == Form::Section)
        {
            history.model.doubt_removal(section, why);
        }
    }
    // The model follows no step that is half done, so a refusal from here on fails the history.
    let entered = enter(history, file);
    entered.map_err(|error| anyhow::anyhow!("the new tenant cannot be used: {error:#}"))
}

fn enter(history: &mut History, file: Option<String>) -> Result<()> {
    history.hire()?;
    history.model.confined_to = None;
    history.masked = None;
    let before = history.model.clone();
    if let Some(file) = &file {
        import(history, ADMIN, file)?;
        history.renamed.clear();
        history.model.closed.clear();
    }
    let mut rules = Vec::from_iter(before.rules.clone());
    rules.sort_by_key(|(scope, _)| *scope != PATTERN);
    history.model.rules.clear();
    history.model.inherits = false;
    for (scope, rule) in rules {
        access::apply(history, scope, rule)?;
    }
    let left_behind = Mark {
        is_purged: true,
        ..history.model.new_mark(Fate::Cleared, None)
    };
    let stays = |one: &Statement| is_personal(one.home) || file.is_some() && before.is_private(one.home);
    history.model.change(stays, |one| one.marks = vec![left_behind.clone()]);
    history.model.change(|_| true, |one| one.author = "");
    // Neither a backup's copy nor an export has the trash.
    removal::purge(&mut history.model);
    history.batches.clear();
    history.handled.clear();
    history.export = None;
    history.backup = None;
    Ok(())
}

fn restart_after(history: &mut History, days: i64) -> Result<()> {
    history.servers.restart(days)?;
    for caller in history.callers.values_mut() {
        *caller = caller.at(&history.servers.sites[0]);
    }
    Ok(())
}

pub(super) fn restart(history: &mut History, _: &Step) -> Result<()> {
    conversations::lose_quotes(history);
    restart_after(history, 0)
}

pub(super) fn wait(history: &mut History, _: &Step) -> Result<()> {
    applies_if(history.servers.days < 2 * WAIT_DAYS)?;
    conversations::finish_all(history)?;
    restart_after(history, WAIT_DAYS)?;
    history.model.change(|_| true, |one| one.is_old = true);
    if history.servers.days > WAIT_DAYS {
        // A job empties the trash at a moment of its own.
        history.batches.clear();
        history.call(ADMIN, "POST /api/trash/empty", &json!({"confirm": true}))?;
        removal::purge(&mut history.model);
    }
    Ok(())
}

pub(super) fn prune(history: &mut History, _: &Step) -> Result<()> {
    applies_if(
        history
            .model
            .statements
            .iter()
            .any(|one| one.is_old && !one.has(Fate::Expired)),
    )?;
    let set = |enabled: bool| json!({"enabled": enabled, "retention_days": RETENTION_DAYS});
    history.call(ADMIN, "PUT /api/admin/retention", &set(true))?;
    // Switching it on starts a run, and only one runs at a time.
    let admin = &history.callers[ADMIN];
    history.servers.wait(eventually(async || {
        admin.call("POST /api/admin/retention/prune", json!({})).await
    }))?;
    history.call(ADMIN, "PUT /api/admin/retention", &set(false))?;
    let why = "retention takes what nobody has used within its period, which the model does not follow";
    history.model.mark(|one| one.is_old, Fate::Expired, Some(why));
    Ok(())
}
