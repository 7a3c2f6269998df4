//! A redaction rule and a confined key, which must hold whatever becomes of their project's name.

use anyhow::Result;
use serde_json::json;

use super::notes;
use crate::history::{History, applies_if};
use crate::model::{ADMIN, CROSSING, Fate, Form, SERVICE, Statement};
use crate::step::Step;

/// The service gets a new key that has one project alone, under the name that people use for that project today.
pub(super) fn confine(history: &mut History, step: &Step) -> Result<()> {
    applies_if(history.model.confined_to.is_none() && !history.is_joined)?;
    let name = history.name_of(ADMIN, step.project);
    let key = json!({
        "tenant_id": history.tenant,
        "person": history.callers[SERVICE].id,
        "scopes": ["graph:read", "graph:write"],
        "permissions": [format!("write={name}"), format!("transcripts={name}")],
    });
    let operator = history.servers.operator(0)?;
    let confined = history.servers.wait(operator.issue(SERVICE, key))?;
    history.callers.insert(SERVICE, confined);
    history.model.confined_to = Some(step.project);
    Ok(())
}

/// Masks PINs in a project. The rule has the stored name, as the manual says.
pub(super) fn mask_pins(history: &mut History, step: &Step) -> Result<()> {
    applies_if(history.masked.is_none() && !history.is_joined && !history.has_second_site())?;
    let policy = format!(
        "[redaction.namespaces.\"{}\"]\nmask = ['pin=pin-[a-z]+']\n",
        step.project
    );
    let show = format!("policy show --tenant {}", history.tenant);
    let listed = history.servers.command(&history.servers.operator(0)?, &show)?;
    history.administer(0, "POST /api/admin/policy", &json!({"policy": policy + &listed}))?;
    history.masked = Some(step.project);
    Ok(())
}

/// A note with a PIN, which nobody may ever read.
pub(super) fn store_pin(history: &mut History, step: &Step) -> Result<()> {
    let Some(home) = history.masked else {
        return applies_if(false);
    };
    let home = if history.is_joined && CROSSING.contains(&home) {
        CROSSING[0]
    } else {
        home
    };
    applies_if(history.model.adds_text(step.who, home))?;
    let note = history.invent('a', Form::Note, home, step.who);
    let pin = history.invent('b', Form::Note, home, step.who);
    let with_pin = Statement {
        text: format!("{} with pin-{}", note.text, pin.word),
        ..note.clone()
    };
    notes::write(history, step, &with_pin, json!({}))?;
    history
        .model
        .change(|one| one.name == note.name, |one| one.text.clone_from(&note.text));
    let marks = vec![history.model.new_mark(Fate::Erased, None)];
    history.model.never_stored.push(Statement { marks, ..pin });
    Ok(())
}
