//! What a company does. Each operation acts on the servers, and then tells the model what was asked for.

mod access;
pub(crate) mod conversations;
mod erasure;
mod notes;
mod projects;
mod removal;
mod rules;
mod sites;
pub(crate) mod sources;
mod tenant;

use anyhow::{Context, Result};

use crate::history::History;
use crate::model::{Fate, Form, Statement};
use crate::step::Step;

/// What a step names with `of=`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target {
    Nothing,
    /// A note or section that is certainly current.
    Current,
    /// The same, or one that has ended.
    Stored,
    CurrentNote,
    /// A readable sentence of a conversation.
    Said,
    /// Any statement that has been recorded and not erased.
    Any,
    /// A section that a folder has or once had.
    Filed,
    /// The step that began a conversation which is not yet recorded.
    Conversation,
    /// The step of a removal that the trash can undo.
    Removal,
}

pub(crate) struct Operation {
    pub name: &'static str,
    /// The operation is used if a history has one of these features, or if there are none.
    pub features: &'static [&'static str],
    pub weight: u64,
    pub target: Target,
    pub options: &'static [&'static [&'static str]],
    pub run: fn(&mut History, &Step) -> Result<()>,
}

impl Operation {
    pub(crate) fn takes(&self, history: &History, statement: &Statement) -> bool {
        let marks = history.model.marks_of(statement);
        let is_memory = statement.form != Form::Said;
        match self.target {
            Target::Current => is_memory && marks.is_empty(),
            Target::Stored => is_memory && marks.iter().all(|mark| mark.fate == Fate::Ended),
            Target::CurrentNote => statement.form == Form::Note && marks.is_empty(),
            Target::Said => !is_memory && marks.is_empty(),
            Target::Any => !statement.has(Fate::Erased) && !statement.has(Fate::Unrecorded),
            Target::Filed => history
                .folders
                .get(statement.home)
                .is_some_and(|folder| folder.has(statement)),
            Target::Nothing | Target::Conversation | Target::Removal => false,
        }
    }
}

pub(crate) const FEATURES: [&str; 16] = [
    "chats", "correct", "forget", "delete", "clear", "erase", "members", "rename", "move", "sources", "export",
    "backup", "copy", "time", "site", "rules",
];
/// These replace the tenant or restart its server, which would end the link to a second site.
pub(crate) const AT_ONE_SITE: [&str; 3] = ["backup", "copy", "time"];

const KINDS: &[&str] = &["fact", "fact", "decision", "rule", "preference", "entity"];
const PLACES: &[&str] = &["shared", "shared", "personal"];
const CHANNELS: &[&str] = &["chat", "hooks"];
const ENDINGS: &[&str] = &["now", "later"];
const SCOPES: &[&str] = &["project", "pattern"];
const MEMBERS: &[&str] = &["Ana", "Ben", "Bot"];

const fn operation(
    name: &'static str,
    features: &'static [&'static str],
    weight: u64,
    target: Target,
    options: &'static [&'static [&'static str]],
    run: fn(&mut History, &Step) -> Result<()>,
) -> Operation {
    Operation {
        name,
        features,
        weight,
        target,
        options,
        run,
    }
}

#[rustfmt::skip]
pub(crate) static OPERATIONS: &[Operation] = &[
    operation("store", &[], 3, Target::Nothing, &[KINDS, PLACES], notes::store),
    operation("store_twin", &["correct", "forget", "delete"], 2, Target::CurrentNote, &[], notes::store_twin),
    operation("edit", &["correct", "move"], 3, Target::Current, &[], notes::edit),
    operation("replace", &["correct"], 3, Target::Current, &[], notes::replace),
    operation("retire", &["correct"], 2, Target::Current, &[], notes::retire),
    operation("move", &["move"], 5, Target::CurrentNote, &[], notes::relocate),

    operation("talk", &["chats", "forget"], 2, Target::Nothing, &[CHANNELS, ENDINGS], conversations::talk),
    operation("decide", &["chats", "delete", "move"], 3, Target::Nothing, &[], conversations::decide),
    operation("remember", &["chats", "forget"], 3, Target::Nothing, &[KINDS, PLACES, CHANNELS, ENDINGS], conversations::remember),
    operation("correct_in_chat", &["chats"], 3, Target::CurrentNote, &[CHANNELS, ENDINGS], conversations::correct),
    operation("forget", &["forget"], 5, Target::Stored, &[&["verbatim", "reworded"], &["alone", "with-task"], CHANNELS, ENDINGS], conversations::forget),
    operation("drop_stale", &["forget"], 2, Target::Stored, &[CHANNELS, ENDINGS], conversations::drop_stale),
    operation("finish", &[], 4, Target::Conversation, &[], conversations::finish),

    operation("delete", &["delete"], 4, Target::Stored, &[], removal::delete),
    operation("delete_exchange", &["delete", "forget"], 1, Target::Said, &[], removal::delete_exchange),
    operation("delete_message", &["delete"], 1, Target::Said, &[], removal::delete_message),
    operation("clear_session", &["clear"], 2, Target::Said, &[], removal::clear_session),
    operation("clear_project", &["clear"], 3, Target::Nothing, &[], removal::clear_project),
    operation("undo", &[], 4, Target::Removal, &[], removal::undo),
    operation("empty_trash", &["delete", "forget", "clear"], 1, Target::Nothing, &[], removal::empty_trash),

    operation("erase_text", &["erase"], 3, Target::Any, &[], erasure::by_text),
    operation("lift_text", &["erase"], 1, Target::Nothing, &[], erasure::lift),
    operation("erase_memory", &["erase"], 1, Target::Stored, &[], erasure::by_memory),
    operation("erase_session", &["erase"], 1, Target::Said, &[], erasure::by_session),
    operation("erase_person", &["erase"], 1, Target::Nothing, &[], erasure::by_person),

    operation("restrict", &["members"], 3, Target::Nothing, &[SCOPES, &["restricted", "restricted", "read-only"], MEMBERS], access::restrict),
    operation("add_member", &["members"], 3, Target::Nothing, &[SCOPES, MEMBERS], access::add_member),
    operation("remove_member", &["members"], 3, Target::Nothing, &[SCOPES, MEMBERS], access::remove_member),
    operation("open", &["members"], 1, Target::Nothing, &[SCOPES], access::open),
    operation("inherit", &["members"], 1, Target::Nothing, &[], access::inherit),

    operation("confine", &["rules"], 2, Target::Nothing, &[], rules::confine),
    operation("mask_pins", &["rules"], 3, Target::Nothing, &[], rules::mask_pins),
    operation("store_pin", &["rules"], 3, Target::Nothing, &[], rules::store_pin),

    operation("rename", &["rename", "rules"], 3, Target::Nothing, &[], projects::rename),
    operation("join_projects", &["rename"], 2, Target::Nothing, &[], projects::join),
    operation("finish_project", &["rename"], 1, Target::Nothing, &[], projects::finish),
    operation("remove_project", &["rename"], 1, Target::Nothing, &[], projects::remove),
    operation("resume_project", &["rename"], 3, Target::Nothing, &[], projects::resume),

    operation("add_page", &["sources"], 3, Target::Nothing, &[], sources::add_page),
    operation("import_again", &["sources"], 3, Target::Filed, &[], sources::import_again),
    operation("change_page", &["sources"], 5, Target::Filed, &[&["rewrite", "change-beside", "change-beside", "move-section", "rename-page"]], sources::change_page),
    operation("release", &["sources"], 1, Target::Filed, &[], sources::release),
    operation("drop_or_return_page", &["sources"], 1, Target::Filed, &[], sources::drop_or_return_page),
    operation("remove_source", &["sources"], 1, Target::Filed, &[], sources::remove_source),

    operation("export", &["export"], 2, Target::Nothing, &[], tenant::export),
    operation("import_export", &["export"], 2, Target::Nothing, &[], tenant::import_export),
    operation("back_up", &["backup"], 1, Target::Nothing, &[], tenant::back_up),
    operation("roll_back", &["backup"], 2, Target::Nothing, &[], tenant::roll_back),
    operation("change_tenant", &["copy"], 2, Target::Nothing, &[&["by-backup", "by-export"]], tenant::change_tenant),
    operation("restart", &["time"], 1, Target::Nothing, &[], tenant::restart),
    operation("wait", &["time"], 2, Target::Nothing, &[], tenant::wait),
    operation("prune", &["time"], 3, Target::Nothing, &[], tenant::prune),

    operation("disconnect", &["site"], 3, Target::Nothing, &[], sites::disconnect),
    operation("reconnect", &["site"], 2, Target::Nothing, &[], sites::reconnect),
];

pub(crate) fn named(name: &str) -> Result<&'static Operation> {
    let found = OPERATIONS.iter().find(|operation| operation.name == name);
    found.with_context(|| format!("no operation is called {name}"))
}
