//! The messages of conversations, which pass through the `pre_store` hooks one by one.

use serde_json::{Map, Value, json};
use waggle_domain::base::kind::Role;
use waggle_proto::wire::pending_write::Kind;
use waggle_proto::wire::{PendingMessage, PendingWrite, Scope};

use super::chain::pre_store;
use super::config::Program;
use super::payload::{Hooked, field, patched};
use crate::auth::Caller;
use crate::fault::Fault;
use crate::route::Call;
use crate::state::App;

pub(super) const OPERATION: &str = "store_message";

struct Message {
    pending: PendingMessage,
    role: Role,
    is_modified: bool,
}

pub(crate) fn has_programs(app: &App) -> bool {
    let installed = app.hooks.installed.load();
    installed
        .iter()
        .any(|hook| matches!(hook.program, Program::Exec { .. }))
}

/// Whether any hook may want to see the messages of a project.
pub(crate) async fn see_messages(app: &App, caller: &Caller, project: &str) -> Result<bool, Fault> {
    if !has_programs(app) {
        return Ok(false);
    }
    let names = super::chain::names_of(app, caller, project).await?;
    let installed = app.hooks.installed.load();
    let mut programs = installed
        .iter()
        .filter(|hook| matches!(hook.program, Program::Exec { .. }));
    Ok(programs.any(|hook| names.iter().any(|name| hook.covers(name))))
}

/// Returns whether a hook has changed the text. Otherwise it stays as it was given, and the node redacts it.
pub(crate) async fn pre_store_message(
    app: &App,
    caller: &Caller,
    call: &Call,
    (scope, role): (&Scope, Role),
    text: &mut String,
) -> Result<bool, Fault> {
    if text.trim().is_empty() || !see_messages(app, caller, &scope.project).await? {
        return Ok(false);
    }
    let message = Message {
        pending: PendingMessage {
            scope: Some(scope.clone()),
            text: text.clone(),
        },
        role,
        is_modified: false,
    };
    let message = pre_store(app, caller, call, message).await?;
    if message.is_modified {
        *text = message.pending.text;
    }
    Ok(message.is_modified)
}

impl Hooked for Message {
    fn operation(&self) -> &'static str {
        OPERATION
    }

    fn scope(&self) -> Option<&Scope> {
        self.pending.scope.as_ref()
    }

    fn to_pending(&self) -> PendingWrite {
        PendingWrite {
            kind: Some(Kind::Message(self.pending.clone())),
        }
    }

    fn replace(&mut self, write: PendingWrite) -> Result<(), Fault> {
        let Some(Kind::Message(pending)) = write.kind else {
            return Err(Fault::internal());
        };
        self.pending = pending;
        Ok(())
    }

    fn payload(&self) -> Value {
        json!({"role": self.role.word(), "content": self.pending.text})
    }

    /// A hook that was written for notes may also set their tags or label. A message has none, and must not fail for that.
    fn modify(&mut self, mut delta: Map<String, Value>) -> Result<(), String> {
        delta.retain(|name, _| name == "content");
        let content: String = field(&patched(self.payload(), delta, &["content"])?, "content")?;
        self.is_modified |= content != self.pending.text;
        self.pending.text = content;
        Ok(())
    }
}
