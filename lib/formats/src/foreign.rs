//! Files of other products, converted to the two forms that a cluster accepts: conversations to the messages of a
//! hand-off, memories to Waggle's JSON backup.
//!
//! Input is UTF-8 (see [`crate::text`]) and is read one record at a time. An unreadable record is skipped and named.

mod activity;
mod author;
mod background;
mod chatgpt;
mod claude_code;
mod cline;
mod codex;
mod copilot;
mod copilot_cli;
mod detect;
mod dialog;
mod episodes;
mod events;
mod explanation;
mod letta;
mod markdown_logs;
mod memories;
mod message_id;
mod messages;
mod opencode;
mod private;
mod prompt;
mod qwen;
mod records;
mod sessions;
mod shell;
mod skipped;

pub use author::{LogHeader, PromptAuthor, counted_role, is_headless_entrypoint};
pub use chatgpt::{is_unknown_archive, unpack_chatgpt, unpack_memories};
pub use detect::{Detected, Format, detect};
pub use events::{DIALOG_SUFFIX, INTERJECTION_SUFFIX};
pub use letta::unquoted;
pub use memories::{application_of_users, convert_memories};
pub use message_id::{MessageIds, fingerprint};
pub(crate) use messages::role_of;
pub use messages::{Conversation, convert_conversations, convert_episodes};
pub use opencode::{opencode_activity, opencode_answers};
pub use private::PrivateWords;
pub use prompt::{has_unclosed_private, private_ranges, typed_text, without_private, without_private_ranges};
pub use shell::without_secrets;
pub use skipped::Skipped;

use serde_json::Value;

/// A member that is a string; empty otherwise.
fn string<'a>(value: &'a Value, name: &str) -> &'a str {
    value[name].as_str().unwrap_or_default()
}

/// A member that is a list; empty otherwise.
fn list<'a>(value: &'a Value, name: &str) -> &'a [Value] {
    value[name].as_array().map(Vec::as_slice).unwrap_or_default()
}

/// A string, or the texts of a list of blocks.
fn text_of(content: &Value) -> String {
    match content {
        Value::Array(blocks) => blocks
            .iter()
            .map(|block| string(block, "text"))
            .collect::<Vec<_>>()
            .join("\n"),
        other => other.as_str().unwrap_or_default().to_owned(),
    }
}

/// An id that may be a string or a number; empty otherwise.
fn id_of(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        _ => String::new(),
    }
}

/// A time as ISO 8601, or as seconds or milliseconds since 1970.
fn time_of(value: &Value) -> Option<waggle_domain::base::time::Millis> {
    /// As seconds this is the year 5138, as milliseconds 1973.
    const SECONDS_MAX: f64 = 1e11;
    const MILLIS_MAX: f64 = 1e14;
    if let Some(number) = value.as_f64() {
        let millis = if number < SECONDS_MAX { number * 1e3 } else { number };
        let in_range = (0.0..MILLIS_MAX).contains(&millis);
        return in_range.then(|| waggle_domain::base::time::Millis(millis.round() as i64));
    }
    let field = serde_json::Map::from_iter([("at".to_owned(), value.clone())]);
    crate::waggle::fields::time(&field, "at").ok().flatten()
}
