//! What the reader of any coding client's log reports. [`super::episodes`] makes episodes from these events.

use serde_json::Value;
use waggle_domain::base::time::Millis;

/// Ends the ID of a message inside an episode, which no hook event delivers.
pub const INTERJECTION_SUFFIX: &str = ":typed";
/// Ends the ID of an interjection that came from a dialog: an answer to the agent's question, or an approved plan.
pub const DIALOG_SUFFIX: &str = ":dialog:typed";

/// Who wrote a prompt, by the client's own fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Sender {
    #[default]
    Person,
    /// A model: its plan, or its brief for a subagent.
    Agent,
    /// A script, a CI job or a schedule.
    Program,
}

/// What the client says about a tool call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Succeeded,
    Failed,
    /// The client has no field for it, and prints the exit code with the output.
    InOutput,
    /// It has not ended.
    Running,
}

impl Verdict {
    pub(super) fn of(is_failure: bool) -> Self {
        if is_failure { Self::Failed } else { Self::Succeeded }
    }
}

pub(super) struct Message {
    pub(super) text: String,
    pub(super) id: String,
    pub(super) at: Option<Millis>,
}

pub(super) enum Event<'a> {
    /// A message in the user's role, with whatever the client added to it.
    Prompt(Sender, Message),
    /// What was sent while the agent was working.
    Interjection(Sender, Message),
    /// A message that the client itself gave to the model.
    Notice,
    Response(Message),
    Call {
        id: &'a str,
        tool: &'a str,
        arguments: &'a Value,
    },
    Result {
        id: &'a str,
        output: &'a str,
        verdict: Verdict,
        /// The client's structured form of the result, or null.
        details: &'a Value,
        at: Option<Millis>,
    },
    Edited(&'a str),
}
