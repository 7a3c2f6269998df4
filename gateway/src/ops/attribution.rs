//! Names the people behind the authors of a response, and marks recalled text as records.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Map, Value, json};

use super::prelude::*;
use crate::people::site_in;
use crate::response::Answer;

/// Of the ID that follows a name which two people have.
const ID_CHARS_SHOWN: usize = 6;

impl Context<'_> {
    pub(super) async fn names<'n>(&self, authors: impl IntoIterator<Item = &'n String>) -> Names<'_> {
        let is_other = |author: &&String| !author.is_empty() && !self.caller.is_own(author);
        let others: BTreeSet<String> = authors.into_iter().filter(is_other).cloned().collect();
        // An end user learns no employee's name.
        let others = if self.caller.identity.end_user.is_none() {
            others
        } else {
            BTreeSet::new()
        };
        let mut owners = self.app.auth.people.names(&self.caller.tenant, others).await;
        if !owners.is_empty()
            && let Ok(sharing) = self.app.sharing.of(self.app, &self.caller.tenant).await
        {
            for owner in owners
                .values_mut()
                .filter(|owner| sharing.common_names.contains(&owner.name.to_lowercase()))
            {
                let start: String = owner.id.chars().take(ID_CHARS_SHOWN).collect();
                Arc::make_mut(owner).name += &format!(" ({start})");
            }
        }
        let mut names = Names::new(self.caller, owners);
        if self.entry.is_tool && self.caller.identity.end_user.is_none() {
            names.sharing = self.app.sharing.of(self.app, &self.caller.tenant).await.ok();
        }
        // The page and the hooks serve one project.
        if self.entry.is_tool && self.entry.field("project").is_some() && self.caller.identity.end_user.is_none() {
            names.scope = Some(&self.scope);
        }
        names
    }

    /// The names for the lines of a result and of its threads.
    pub(super) async fn names_in(&self, found: &wire::QueryReply) -> Names<'_> {
        let notes = found.threads.iter().flat_map(|thread| &thread.notes);
        let nodes: Vec<wire::NodeHit> = found.nodes.iter().chain(notes).cloned().collect();
        let threads = found.threads.iter().map(|thread| thread.turns.as_slice());
        let turns: Vec<&[wire::TurnHit]> = threads.chain([found.turns.as_slice()]).collect();
        self.names_of(&nodes, &turns, &found.closest).await
    }

    /// The names for the lines of these hits.
    pub(super) async fn names_of(
        &self,
        nodes: &[wire::NodeHit],
        turns: &[&[wire::TurnHit]],
        weak: &[wire::WeakHit],
    ) -> Names<'_> {
        let mut authors = Vec::new();
        for memory in nodes
            .iter()
            .chain(weak.iter().flat_map(|hit| &hit.node))
            .flat_map(|hit| &hit.memory)
        {
            authors.extend([&memory.author, &memory.editor, &memory.speaker]);
        }
        for turn in turns
            .iter()
            .copied()
            .flatten()
            .chain(weak.iter().flat_map(|hit| &hit.turn))
        {
            authors.push(&turn.author);
        }
        self.names(authors).await
    }
}

/// Adds `person` beside every `author`, and turns the author in `written_by` into a name, or drops it if it is the reader.
pub(super) async fn add(cx: &Context<'_>, answer: &mut Answer) {
    if cx.entry.is_admin() {
        return;
    }
    answer.is_context = cx.entry.is_context;
    add_shown_names(cx, answer).await;
    let mut authors = BTreeSet::new();
    each_object(answer, &mut |object| {
        authors.extend(
            ["author", "written_by", "submitted_by"]
                .iter()
                .filter_map(|field| Some(object.get(*field)?.as_str()?.to_owned())),
        );
    });
    if authors.is_empty() {
        return;
    }
    let names = cx.names(&authors).await;
    // Evidence, aliases and links repeat their authors so often that names there would crowd out the text.
    let is_named = |object: &Map<String, Value>| {
        ["node_type", "transcript_id", "turns", "section"]
            .iter()
            .any(|field| object.contains_key(*field))
    };
    each_object(answer, &mut |object| {
        // A peer's record can name a local person, so there only the names that end in a site are shown.
        let is_local = !object.contains_key("origin_site");
        let may_name = |author: &str| match site_in(author) {
            Some(_) => is_local || names.person(author).is_some(),
            None => is_local,
        };
        if let [Some(submitter), Some(speaker)] =
            ["submitted_by", "written_by"].map(|field| object.get(field)?.as_str())
        {
            match names.submitter(submitter, speaker) {
                Some(name) => object.insert("submitted_by".to_owned(), name.into()),
                None => object.shift_remove("submitted_by"),
            };
        }
        if let Some(writer) = object.get("written_by").and_then(Value::as_str) {
            match names.other(writer).filter(|_| may_name(writer)) {
                Some(name) => object.insert("written_by".to_owned(), name.into()),
                None => object.shift_remove("written_by"),
            };
        }
        let author = object
            .get("author")
            .and_then(Value::as_str)
            .filter(|author| may_name(author) && is_named(object));
        if let Some(person) = author.and_then(|author| names.person(author)) {
            object.insert("person".to_owned(), json!(person));
        }
    });
}

/// Adds `shown_name` beside every `project` that has been renamed. Programs keep getting the name under which it is stored.
/// A recalled item of a finished project gets `finished_project`.
async fn add_shown_names(cx: &Context<'_>, answer: &mut Answer) {
    let mut names_project = false;
    each_object(answer, &mut |object| names_project |= object.contains_key("project"));
    if !names_project {
        return;
    }
    let Some(sharing) = cx.app.sharing.if_available(cx.app, &cx.caller.tenant).await else {
        return;
    };
    each_object(answer, &mut |object| {
        let Some(project) = object.get("project").and_then(Value::as_str) else {
            return;
        };
        let is_finished = cx.entry.is_context && sharing.projects.is_finished(project);
        if let Some(name) = sharing.projects.shown_name(project) {
            object.insert("shown_name".to_owned(), name.into());
        }
        if is_finished {
            object.insert("finished_project".to_owned(), true.into());
        }
    });
}

type Visitor<'a> = &'a mut (dyn FnMut(&mut Map<String, Value>) + Send);

fn each_object(answer: &mut Answer, visit: Visitor<'_>) {
    in_object(&mut answer.head, visit);
    for item in &mut answer.items {
        in_value(&mut item.value, visit);
        item.also.iter_mut().for_each(|(_, value)| in_value(value, visit));
    }
    answer
        .attached
        .iter_mut()
        .for_each(|attached| in_value(&mut attached.value, visit));
}

/// Metadata is the user's own JSON.
fn in_object(object: &mut Map<String, Value>, visit: Visitor<'_>) {
    visit(object);
    object
        .iter_mut()
        .filter(|(name, _)| *name != "metadata")
        .for_each(|(_, value)| in_value(value, visit));
}

fn in_value(value: &mut Value, visit: Visitor<'_>) {
    match value {
        Value::Object(object) => in_object(object, visit),
        Value::Array(items) => items.iter_mut().for_each(|item| in_value(item, visit)),
        _ => {}
    }
}
