//! The ID of a message of a coding client. A hook does not learn the ID in the client's log, so hooks and imports both derive
//! one from what they share: who said what, and how often before in that conversation.

use std::collections::HashMap;

use waggle_memory::handoff::content_of;
use waggle_memory::kind::Role;

/// Hooks keep these in their state files.
pub(crate) fn fingerprint(role: Role, text: &str) -> String {
    format!("{role} {:016x}", content_of(role, text).0)
}

/// How often each fingerprint has occurred in one conversation.
#[derive(Default)]
pub(crate) struct MessageIds(HashMap<String, u64>);

impl MessageIds {
    pub(crate) fn next(&mut self, fingerprint: &str) -> String {
        let count = self.0.entry(fingerprint.to_owned()).or_default();
        *count += 1;
        format!("{fingerprint} {count}")
    }
}
