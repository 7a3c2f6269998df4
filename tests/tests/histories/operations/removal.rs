//! Deleting, clearing and the trash.

use anyhow::{Context, Result};
use serde_json::json;

use crate::history::{DoesNotApply, History, applies_if};
use crate::model::{ADMIN, Fate, Form, Mark, Model, REMOTE, SERVICE, Statement, Who};
use crate::step::Step;

fn newest_batch(history: &History, who: Who) -> Result<u64> {
    let trash = history.servers.get(&history.callers[who], "/api/trash")?;
    let items = trash["items"].as_array().context("the items of the trash")?;
    Ok(items
        .iter()
        .filter_map(|item| item["batch"].as_u64())
        .max()
        .unwrap_or(0))
}

/// Makes a call, and keeps the batch that it puts into the trash for an undo.
fn to_trash<T>(history: &mut History, who: Who, call: impl FnOnce(&History) -> Result<T>) -> Result<()> {
    let before = newest_batch(history, who)?;
    call(history)?;
    let batch = newest_batch(history, who)?;
    if batch > before {
        history.batches.insert(history.model.step, (who, batch));
    }
    Ok(())
}

/// A deleted note takes its words from the exchange that it came from.
pub(super) fn hide_repetitions(model: &mut Model, item: &str) {
    for wording in model.of_item(item) {
        let repeats = |one: &Statement| one.form == Form::Said && one.word == wording.word;
        let is_origin = |one: &Statement| wording.extracted_from.as_ref() == Some(&one.item);
        let mut hidden = Mark {
            depends_on: Some(item.to_owned()),
            ..model.new_mark(Fate::Hidden, None)
        };
        model.add_mark(|one| repeats(one) && is_origin(one), &hidden);
        hidden.doubt = Some("another exchange says the same, and whoever deletes is shown it and decides");
        model.add_mark(|one| repeats(one) && !is_origin(one), &hidden);
    }
}

pub(super) fn delete_by<T>(
    history: &mut History,
    step: &Step,
    note: &Statement,
    call: impl FnOnce(&History) -> Result<T>,
) -> Result<()> {
    to_trash(history, step.who, |history| {
        history.permitted(step.who, note.home, call(history))
    })?;
    history.model.mark(|one| one.item == note.item, Fate::Deleted, None);
    hide_repetitions(&mut history.model, &note.item);
    doubt_twins(&mut history.model, note, step.who);
    Ok(())
}

/// The words of twins are no names, so a chat from just before a note may have been its source in other words.
fn doubt_twins(model: &mut Model, note: &Statement, who: Who) {
    let why = "a sentence that differs from a note in one ordinary word may be the note's source";
    for wording in model.of_item(&note.item) {
        let is_twin = |one: &Statement| one.key == wording.key && one.word != wording.word && one.author == who;
        let hidden = Mark {
            depends_on: Some(note.item.clone()),
            ..model.new_mark(Fate::Hidden, Some(why))
        };
        if wording.author == who {
            model.add_mark(|one| is_twin(one) && one.form == Form::Said, &hidden);
            model.mark(
                |one| is_twin(one) && one.extracted_from.is_some(),
                Fate::Deleted,
                Some(why),
            );
        }
    }
}

/// As a person does in Studio.
pub(super) fn delete(history: &mut History, step: &Step) -> Result<()> {
    let note = history.target(step)?;
    let route = format!("DELETE /api/graph/nodes/{}", history.id_of(step.who, &note)?);
    delete_by(history, step, &note, |history| {
        history.call(step.who, &route, &json!({}))
    })
}

/// An exchange takes along the note that was extracted from it.
fn remove_exchange(model: &mut Model, exchange: &str) {
    model.mark(|one| one.item == exchange, Fate::Deleted, None);
    let mut words = Vec::from_iter(model.of_item(exchange).into_iter().map(|said| said.word));
    for note in &model.statements {
        if note.extracted_from.as_deref() == Some(exchange) {
            words.extend(model.of_item(&note.item).into_iter().map(|wording| wording.word));
        }
    }
    let elsewhere = model
        .statements
        .iter()
        .filter(|one| one.name.contains('.') && words.contains(&one.word));
    let moved = Vec::from_iter(elsewhere.map(|one| one.item.clone()));
    let why = "a note that has moved still came from the conversation";
    model.mark(|one| moved.contains(&one.item), Fate::Deleted, Some(why));
    let extracted = model
        .statements
        .iter()
        .find(|one| one.extracted_from.as_deref() == Some(exchange));
    if let Some(note) = extracted.cloned() {
        let doubt = (!note.marks.is_empty()).then_some("somebody has worked on the note since, and may want it kept");
        model.mark(|one| one.item == note.item, Fate::Deleted, doubt);
        hide_repetitions(model, &note.item);
    }
}

pub(super) fn delete_exchange(history: &mut History, step: &Step) -> Result<()> {
    let said = history.target(step)?;
    let arguments = json!({"node_id": history.id_of(step.who, &said)?, "reason": "wrong_or_outdated"});
    to_trash(history, step.who, |history| {
        history.permitted(step.who, said.home, history.agent(step.who, "delete_node", arguments))
    })?;
    remove_exchange(&mut history.model, &said.item);
    Ok(())
}

/// As a person deletes a question in Studio. Its answer goes with it.
pub(super) fn delete_message(history: &mut History, step: &Step) -> Result<()> {
    let said = history.target(step)?;
    // The letters before `m` are the user's.
    applies_if(said.name.ends_with(|letter| letter < 'm'))?;
    let route = format!("DELETE /api/transcripts/{}", history.id_of(step.who, &said)?);
    to_trash(history, step.who, |history| {
        history.permitted(step.who, said.home, history.call(step.who, &route, &json!({})))
    })?;
    remove_exchange(&mut history.model, &said.item);
    Ok(())
}

pub(super) fn clear_session(history: &mut History, step: &Step) -> Result<()> {
    let said = history.target(step)?;
    let mut arguments = json!({"session_id": said.item, "confirm": true});
    // The manual asks a confined key to name the project.
    if step.who == SERVICE && history.model.confined_to.is_some() {
        arguments["project"] = json!(history.name_of(step.who, said.home));
    }
    to_trash(history, step.who, |history| {
        history.permitted(
            step.who,
            said.home,
            history.call(step.who, "POST /api/tools/clear_session", &arguments),
        )
    })?;
    remove_exchange(&mut history.model, &said.item);
    Ok(())
}

pub(super) fn clear_project(history: &mut History, step: &Step) -> Result<()> {
    applies_if(
        history
            .model
            .statements
            .iter()
            .any(|one| one.home == step.project && one.marks.is_empty()),
    )?;
    let arguments = json!({"project": history.name_of(ADMIN, step.project), "confirm": true});
    to_trash(history, ADMIN, |history| {
        history.call(ADMIN, "POST /api/tools/clear_project", &arguments)
    })?;
    history.model.mark(|one| one.home == step.project, Fate::Cleared, None);
    Ok(())
}

fn is_rewritten_since(section: &Statement, step: u32) -> bool {
    let is_rewrite = |mark: &Mark| mark.fate == Fate::Reworded && mark.step > step && mark.doubt.is_some();
    section.marks.iter().any(is_rewrite)
}

/// The sentences in other projects that are hidden while this note is gone.
fn hidden_elsewhere(model: &Model, note: &Statement) -> Vec<String> {
    let is_its = |mark: &Mark| mark.fate == Fate::Hidden && mark.depends_on.as_ref() == Some(&note.item);
    let others = model
        .statements
        .iter()
        .filter(|one| one.home != note.home && one.marks.iter().any(is_its));
    Vec::from_iter(others.map(|one| one.name.clone()))
}

pub(super) fn undo(history: &mut History, step: &Step) -> Result<()> {
    let number = step.target.as_deref().unwrap_or_default().parse()?;
    let (who, batch) = history.batches.remove(&number).context(DoesNotApply)?;
    let model = &history.model;
    let is_its = |mark: &Mark| mark.step == number && mark.fate != Fate::Hidden;
    let removed = Vec::from_iter(model.statements.iter().filter(|one| one.marks.iter().any(is_its)));
    applies_if(removed.iter().all(|one| model.writes(who, one.home)))?;
    let elsewhere = Vec::from_iter(removed.iter().flat_map(|note| hidden_elsewhere(model, note)));
    let said = removed.iter().filter(|one| one.form == Form::Said);
    let words = Vec::from_iter(said.map(|one| one.word.clone()));
    let exchanges = Vec::from_iter(removed.iter().map(|one| Some(one.item.clone())));
    let private = removed
        .iter()
        .filter(|one| one.form != Form::Said && model.is_private(one.home));
    let private_items = Vec::from_iter(private.map(|one| one.item.clone()));
    history.call(who, "POST /api/trash/restore", &json!({"batch": batch}))?;
    // The file's later text was stored anew while the section was in the trash, so there are two memories now.
    history.model.change(
        |one| one.form == Form::Section && one.marks.iter().any(is_its) && is_rewritten_since(one, number),
        |one| one.item = format!("{} restored", one.name),
    );
    history.model.undo(number);
    let why = "the words of a request return only for those who can read the restored note";
    history
        .model
        .mark(|one| elsewhere.contains(&one.name), Fate::Hidden, Some(why));
    let tells_of_private = |mark: &Mark| {
        mark.depends_on
            .as_ref()
            .is_some_and(|item| private_items.contains(item))
    };
    history.model.mark(
        |one| one.form == Form::Said && one.marks.iter().any(tells_of_private),
        Fate::Hidden,
        Some("the words of a note that has become private may stay hidden after an undo"),
    );
    let why =
        "an exchange returns with the note that was extracted from it, which may repeat one that was changed since";
    history.model.change(
        |one| one.form == Form::Note && one.extracted_from.is_none() && words.contains(&one.word),
        |one| {
            for mark in &mut one.marks {
                let is_change = matches!(mark.fate, Fate::Deleted | Fate::Cleared | Fate::Reworded | Fate::Ended);
                if is_change && mark.step > number {
                    mark.doubt = Some(why);
                }
            }
        },
    );
    history.model.change(
        |one| exchanges.contains(&one.extracted_from),
        |one| {
            for mark in &mut one.marks {
                if mark.fate == Fate::Cleared && mark.step > number {
                    mark.doubt = Some("a note that a later clear took returns with the exchange that it came from");
                }
            }
        },
    );
    Ok(())
}

pub(super) fn purge(model: &mut Model) {
    let is_removal = |mark: &Mark| matches!(mark.fate, Fate::Deleted | Fate::Cleared);
    let purge = |statement: &mut Statement| {
        for mark in statement.marks.iter_mut().filter(|mark| is_removal(mark)) {
            mark.is_purged = true;
        }
    };
    model.change(|one| one.marks.iter().any(is_removal), purge);
}

pub(super) fn empty_trash(history: &mut History, _: &Step) -> Result<()> {
    applies_if(!history.batches.is_empty() && !history.callers.contains_key(REMOTE))?;
    history.call(ADMIN, "POST /api/trash/empty", &json!({"confirm": true}))?;
    history.batches.clear();
    purge(&mut history.model);
    Ok(())
}
