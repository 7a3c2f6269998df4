//! Storing, correcting and moving notes.

use anyhow::Result;
use serde_json::{Value, json};

use crate::history::{History, applies_if, may_be_refused};
use crate::model::{Fate, Form, Home, Mark, Model, SERVICE, Statement};
use crate::step::Step;

/// Where a step's new note goes.
pub(super) fn home_of(history: &History, step: &Step) -> Result<Home> {
    let home = if step.has("personal") { step.who } else { step.project };
    applies_if(home != SERVICE && history.model.adds_text(step.who, home))?;
    Ok(home)
}

/// Stores a note with further arguments. A step's first option is the note's kind.
pub(super) fn write(history: &mut History, step: &Step, note: &Statement, mut arguments: Value) -> Result<()> {
    arguments["label"] = json!(note.text);
    arguments["content"] = json!(note.text);
    arguments["node_type"] = json!(step.options.first().unwrap_or(&"fact"));
    arguments["project"] = json!(history.name_of(step.who, note.home));
    history.agent(step.who, "store_node", arguments)?;
    if step.has("rule") || step.has("preference") {
        let why = "a rule is linked to a prompt on its topic during which it was stored, and takes that along";
        let mark = Mark {
            depends_on: Some(note.item.clone()),
            ..history.model.new_mark(Fate::Hidden, Some(why))
        };
        let is_running = |one: &Statement| one.author == step.who && one.has(Fate::Unrecorded);
        history.model.add_mark(is_running, &mark);
    }
    history.model.statements.push(note.clone());
    Ok(())
}

pub(super) fn store(history: &mut History, step: &Step) -> Result<()> {
    let note = history.invent('a', Form::Note, home_of(history, step)?, step.who);
    write(history, step, &note, json!({}))
}

/// A note that differs from another in one word, as two notes about two colleagues do. Neither takes the other's fate.
pub(super) fn store_twin(history: &mut History, step: &Step) -> Result<()> {
    let first = history.target(step)?;
    applies_if(history.model.adds_text(step.who, first.home))?;
    let mut twin = history.invent('a', Form::Note, first.home, step.who);
    twin.text = first.text.replace(&first.word, &twin.word);
    twin.key = first.key;
    write(history, step, &twin, json!({}))
}

/// Its text is exactly that of its statement.
fn is_own_note(statement: &Statement) -> bool {
    statement.form == Form::Note && statement.extracted_from.is_none()
}

/// Gives a note or section a new wording, which it returns. `request` makes the user's words from that.
pub(super) fn reword(history: &mut History, step: &Step, request: Option<fn(&str) -> String>) -> Result<Statement> {
    let old = history.target(step)?;
    let mut new = history.invent('a', old.form, old.home, step.who);
    new.item.clone_from(&old.item);
    let mut arguments = json!({"node_id": history.id_of(step.who, &old)?, "label": new.text, "content": new.text});
    let is_passage = is_own_note(&old) && step.number % 2 == 1;
    if is_passage {
        arguments = json!({"node_id": arguments["node_id"], "label": new.text, "old": old.text, "new": new.text});
    }
    if let Some(request) = request {
        arguments["request"] = json!(request(&new.text));
    }
    let edited = history.agent(step.who, "update_node", arguments);
    let edited = may_be_refused(edited, history.model.closed.contains(old.home), "its project is closed");
    let may_be_unknown = is_passage && history.is_from_this_outage(&old);
    let edited = may_be_refused(edited, may_be_unknown, "this site may have an earlier wording");
    history.permitted(step.who, old.home, edited)?;
    history.model.mark(|one| one.name == old.name, Fate::Reworded, None);
    history.model.statements.push(new.clone());
    Ok(new)
}

pub(super) fn edit(history: &mut History, step: &Step) -> Result<()> {
    reword(history, step, None).map(drop)
}

pub(super) fn replace(history: &mut History, step: &Step) -> Result<()> {
    let old = history.target(step)?;
    applies_if(history.model.adds_text(step.who, old.home))?;
    let new = history.invent('a', Form::Note, old.home, step.who);
    let arguments = json!({"supersedes": [history.id_of(step.who, &old)?]});
    write(history, step, &new, arguments)?;
    let ended = Mark {
        depends_on: Some(new.item),
        ..history.model.new_mark(Fate::Ended, None)
    };
    history.model.add_mark(|one| one.name == old.name, &ended);
    Ok(())
}

pub(super) fn retire(history: &mut History, step: &Step) -> Result<()> {
    let old = history.target(step)?;
    let mut arguments = json!({"node_id": history.id_of(step.who, &old)?, "valid_to": "now"});
    let model = &history.model;
    let is_beside = |one: &&Statement| {
        is_own_note(one) && one.home == old.home && one.item != old.item && model.marks_of(one).is_empty()
    };
    let mut retired = vec![old.name.clone()];
    if step.number % 2 == 1
        && let Some(other) = model.statements.iter().find(is_beside).cloned()
        && let Ok(id) = history.id_of(step.who, &other)
    {
        arguments["also"] = json!([id]);
        retired.push(other.name);
    }
    history.permitted(step.who, old.home, history.agent(step.who, "update_node", arguments))?;
    history.model.mark(|one| retired.contains(&one.name), Fate::Ended, None);
    Ok(())
}

/// An item, and those that it has replaced.
fn with_replaced(model: &Model, item: &str) -> Vec<String> {
    let mut items = vec![item.to_owned()];
    let is_its_mark = |mark: &Mark| mark.fate == Fate::Ended && mark.depends_on.as_deref() == Some(item);
    for old in model.statements.iter().filter(|one| one.marks.iter().any(is_its_mark)) {
        items.extend(with_replaced(model, &old.item));
    }
    items
}

pub(super) fn relocate(history: &mut History, step: &Step) -> Result<()> {
    let note = history.target(step)?;
    applies_if(note.home != step.project && !history.model.closed.contains(step.project))?;
    let route = format!("POST /api/graph/nodes/{}/scope", history.id_of(step.who, &note)?);
    let moved = history.call(
        step.who,
        &route,
        &json!({"project": history.name_of(step.who, step.project)}),
    );
    let has_moved_unseen = history.outage.is_some() && note.name.contains('.');
    let moved = may_be_refused(
        moved,
        has_moved_unseen,
        "this site may not have heard of the earlier move",
    );
    history.permitted(step.who, note.home, history.permitted(step.who, step.project, moved))?;

    let has_rival = has_moved_unseen && history.is_from_this_outage(&note);
    let model = &mut history.model;
    let items = with_replaced(model, &note.item);
    let is_exposed = model.exposes(note.home, step.project);
    let doubt = model
        .is_private(note.home)
        .then_some("the new project may get readers later, so a private note's history may stay");
    let copy_of = |name: &str| format!("{}.{name}", step.number);
    let mut words = Vec::new();
    for mut copy in items.iter().flat_map(|item| model.of_item(item)).collect::<Vec<_>>() {
        words.push(copy.word.clone());
        let is_history = copy.name != note.name;
        if is_history && is_exposed {
            continue;
        }
        for mark in &mut copy.marks {
            mark.depends_on = mark.depends_on.as_deref().map(copy_of);
        }
        if is_history && (doubt.is_some() || copy.form == Form::Section || !copy.marks.iter().all(is_outdated)) {
            copy.marks.push(model.new_mark(
                Fate::Expired,
                doubt.or(Some(
                    "a section stays with its source, and a removed note does not move",
                )),
            ));
        }
        copy.name = copy_of(&copy.name);
        copy.item = copy_of(&copy.item);
        copy.home = step.project;
        copy.extracted_from = None;
        copy.steps.insert(step.number);
        model.statements.push(copy);
    }
    if doubt.is_some() {
        model.mark(|one| one.name == note.name, Fate::Ended, None);
    }
    if !is_exposed {
        let rival = has_rival.then_some("two sites that move one note during an outage each make a copy");
        model.mark(|one| items.contains(&one.item), Fate::Deleted, doubt.or(rival));
    }
    if model.is_private(step.project) || doubt.is_some() {
        let why = Some("a note that gets fewer readers may take its words from conversations");
        model.mark(
            |one| one.form == Form::Said && words.contains(&one.word),
            Fate::Hidden,
            why,
        );
    }
    Ok(())
}

fn is_outdated(mark: &Mark) -> bool {
    matches!(mark.fate, Fate::Reworded | Fate::Ended)
}
