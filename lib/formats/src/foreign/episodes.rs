//! Makes episodes from the events of a log, for hooks and imports alike.

use std::collections::VecDeque;

use serde_json::Value;
use waggle_domain::base::kind::Role;
use waggle_domain::base::time::Millis;
use waggle_domain::state::handoff::content_of;

use super::activity::Collector;
use super::author::PromptAuthor;
use super::events::{DIALOG_SUFFIX, Event, Message, Sender, Verdict};
use super::prompt::{bare_command, is_command_output, without_private};
use super::{Skipped, dialog, typed_text};

/// Dialogs that wait for the person.
const DIALOGS_MAX: usize = 16;

#[derive(Default)]
pub(super) struct Builder {
    author: PromptAuthor,
    pub(super) activity: Collector,
    /// The agent's latest message, which is the answer unless another follows.
    answer: Option<Message>,
    /// The agent has called a tool since then, so that message did not end its turn.
    is_working: bool,
    /// A command without arguments. It is a prompt only if the agent acts on it.
    command: Option<(Role, Message)>,
    /// The ID, tool and arguments of each open dialog.
    dialogs: VecDeque<(String, String, Value)>,
    has_turns: bool,
    latest: Option<Millis>,
    /// The turns that are complete, in order.
    pub(super) turns: Vec<(Role, Message)>,
}

impl Builder {
    pub(super) fn new(author: PromptAuthor) -> Self {
        Self {
            author,
            ..Self::default()
        }
    }

    pub(super) fn push(&mut self, event: Event<'_>, skipped: &mut Skipped) {
        match event {
            Event::Prompt(sender, message) => self.prompt(sender, message, skipped),
            Event::Interjection(sender, message) => {
                let text = typed_text(&message.text);
                self.add(self.role_of(sender, &text), Message { text, ..message });
            }
            Event::Notice => self.notice(skipped),
            Event::Response(message) => {
                self.start_command();
                self.activity.remark(&message.text);
                (self.is_working, self.latest) = (false, message.at);
                if self.answer.replace(message).is_some() {
                    skipped.leave_out("intermediate_messages");
                }
            }
            Event::Call { id, tool, arguments } => {
                self.start_command();
                self.is_working = true;
                if dialog::is_dialog(tool) {
                    self.dialogs.truncate(DIALOGS_MAX - 1);
                    self.dialogs
                        .push_front((id.to_owned(), tool.to_owned(), arguments.clone()));
                } else {
                    self.activity.call(id, tool, arguments);
                }
            }
            Event::Result {
                id,
                output,
                verdict,
                details,
                at,
            } => {
                let position = self.dialogs.iter().position(|(open, ..)| open == id);
                let Some((_, tool, arguments)) = position.and_then(|at| self.dialogs.remove(at)) else {
                    return self.activity.result(id, output, verdict);
                };
                let outcome = dialog::outcome(&tool, &arguments, output, details);
                if let Some((role, text)) = outcome.filter(|_| verdict != Verdict::Failed) {
                    let (text, at) = (without_private(&text).replace('\0', "\u{fffd}"), at.or(self.latest));
                    let id = format!(
                        "{}:{:x}{DIALOG_SUFFIX}",
                        at.map_or(0, |at| at.0),
                        content_of(role, &text).0
                    );
                    self.add(role, Message { text, id, at });
                }
            }
            Event::Edited(path) => self.activity.edited(path),
        }
    }

    fn role_of(&self, sender: Sender, prompt: &str) -> Role {
        match sender {
            Sender::Agent => Role::System,
            Sender::Person | Sender::Program => self.author.role(prompt, sender == Sender::Program),
        }
    }

    fn prompt(&mut self, sender: Sender, message: Message, skipped: &mut Skipped) {
        let text = typed_text(&message.text);
        let role = self.role_of(sender, &text);
        if !text.trim().is_empty() {
            self.command = None;
            self.end();
            return self.add(role, Message { text, ..message });
        }
        if is_command_output(&message.text) {
            self.command = None;
        } else if let Some(text) = bare_command(&message.text) {
            self.command = Some((role, Message { text, ..message }));
        }
        self.notice(skipped);
    }

    /// What the agent says about a background task must not replace the answer with which it had ended its turn.
    fn notice(&mut self, skipped: &mut Skipped) {
        skipped.leave_out("client_messages");
        if let Some(answer) = self.answer.take_if(|_| !self.is_working) {
            self.add(Role::Assistant, answer);
        }
    }

    fn start_command(&mut self) {
        if let Some((role, command)) = self.command.take() {
            self.end();
            self.add(role, command);
        }
    }

    fn add(&mut self, role: Role, message: Message) {
        if !message.text.trim().is_empty() {
            (self.has_turns, self.latest) = (true, message.at);
            self.turns.push((role, message));
        }
    }

    /// Ends the open episode with its answer and its activity.
    pub(super) fn end(&mut self) {
        if let Some(answer) = self.answer.take() {
            self.add(Role::Assistant, answer);
        }
        if let Some(activity) = self.activity.finish().filter(|_| self.has_turns) {
            let (text, id, at) = (activity.to_string(), String::new(), self.latest);
            self.add(Role::Tool, Message { text, id, at });
        }
    }

    /// Forgets the conversation so far. Returns whether that held an answer.
    pub(super) fn discard(&mut self) -> bool {
        self.activity.finish();
        (self.has_turns, self.command) = (false, None);
        self.answer.take().is_some()
    }
}
