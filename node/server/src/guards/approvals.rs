//! What the leader adds to approvals, which apply holds and decides.

use waggle_domain::query::approvals::texts;
use waggle_formats::redaction::{Error, Texts};

use super::redaction::with_pass;
use crate::call::Call;
use crate::error::CallError;

/// Refuses to approve a write that the redaction rules would no longer let through. It cannot be masked now: memories, vectors
/// and fingerprints have been derived from its text.
pub(crate) async fn check_rules(call: &Call, id: u64) -> Result<(), CallError> {
    call.read(move |engine, rows| {
        let (policies, approvals) = (rows.policy_view(), rows.approvals());
        let Some((approval, held)) = approvals.find(id).zip(rows.held(id)) else {
            return Ok(());
        };
        let masked = with_pass(engine, &policies, Texts::Shown, |pass| -> Result<usize, Error> {
            for project in &approval.projects {
                for (field, mut text) in texts(&held.command) {
                    match field {
                        "metadata" => pass.json_text(project, field, &mut text)?,
                        _ => drop(pass.text(project, field, &mut text)?),
                    }
                }
            }
            Ok(pass.masked())
        })?;
        if masked == 0 {
            return Ok(());
        }
        let why = "the held write has text that the redaction rules now mask; reject it, and have it sent again";
        Err(CallError::rejected("redaction_refused", why))
    })
    .await
}
