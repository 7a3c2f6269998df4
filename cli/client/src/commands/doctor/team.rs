//! What a tenant's administrator should know about who reads what.

use super::Check;
use crate::client::ClientArgs;
use crate::commands::audience::{NOTES_PATH, REDACTION_ADVICE};

/// Nothing for other people, and for an operator, who has named no tenant.
pub(super) fn checks(client: &ClientArgs) -> Vec<Check> {
    let Some((client, team)) = client.admin().ok().and_then(|client| {
        let team = client.get("/api/admin/team").ok()?;
        Some((client, team))
    }) else {
        return Vec::new();
    };
    let unmasked = (team["has_redaction"] == false).then(|| {
        Check::warn(
            "redaction",
            "the server stores a credential that an agent saves in a note",
            REDACTION_ADVICE,
        )
    });
    let page = client.get(NOTES_PATH).unwrap_or_default();
    let notes = page["notes"].as_array().filter(|notes| !notes.is_empty()).map(|notes| {
        let more = if page["next"].is_null() { "" } else { " or more" };
        let detail = format!(
            "{}{more} memories of an earlier release have no project, so every end user can read them",
            notes.len()
        );
        Check::warn("end_users", detail, "review them with `waggle audience list`")
    });
    unmasked.into_iter().chain(notes).collect()
}
