//! The ID of a message of a coding client. A hook does not learn the ID in the client's log, so hooks and imports both derive
//! one from what they share: who said what, and how often before in that conversation.

use std::collections::HashMap;

use waggle_domain::base::kind::Role;
use waggle_domain::graph::episode::without_explanations;
use waggle_domain::state::handoff::content_of;

/// Hooks keep these in their state files.
pub fn fingerprint(role: Role, text: &str) -> String {
    let text = if role == Role::Tool {
        without_explanations(text)
    } else {
        text.into()
    };
    format!("{role} {:016x}", content_of(role, &text).0)
}

/// How often each fingerprint has occurred in one conversation.
#[derive(Default)]
pub struct MessageIds(HashMap<String, u64>);

impl MessageIds {
    /// The ID of the next message with this fingerprint.
    pub fn next(&mut self, fingerprint: &str) -> String {
        let count = self.0.entry(fingerprint.to_owned()).or_default();
        *count += 1;
        format!("{fingerprint} {count}")
    }

    /// The text and ID of a logged message, as a hook would have recorded it. `None` for a prompt without any of the user's words.
    pub fn as_recorded(&mut self, role: Role, mut text: String) -> Option<(String, String)> {
        if role == Role::User {
            text = Some(super::typed_text(&text)).filter(|typed| !typed.trim().is_empty())?;
        }
        let id = self.next(&fingerprint(role, &text));
        Some((text, id))
    }
}
