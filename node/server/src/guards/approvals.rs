//! What the leader adds to approvals, which apply holds and decides.

use waggle_domain::base::scope::namespace_of;
use waggle_domain::governance::approval::HOLD;
use waggle_domain::governance::policy::Policies;
use waggle_domain::query::approvals::texts;
use waggle_formats::redaction::Error;

use super::redaction::{policies, with_pass};
use crate::call::Call;
use crate::error::CallError;

pub(crate) fn holds(policies: &Policies, namespace: &str) -> bool {
    policies.number(HOLD, namespace) == Some(1)
}

/// Before format 3, a write with links takes several commands, and an approval would execute only the first.
pub(crate) async fn refuse_if_held(call: &Call, field: &str, project: &str) -> Result<(), CallError> {
    let namespace = namespace_of(project);
    if !holds(&policies(call).await?, &namespace) {
        return Ok(());
    }
    let why = format!(
        "'{namespace}' holds writes for approval, which can include this field only after `waggle cluster finalize-upgrade`; \
         leave it out"
    );
    Err(CallError::invalid(field, why))
}

/// Refuses to approve a write that the redaction rules would no longer let through. It cannot be masked now: memories, vectors
/// and fingerprints have been derived from its text.
pub(crate) async fn check_rules(call: &Call, id: u64) -> Result<(), CallError> {
    call.read(move |engine, rows| {
        let (policies, approvals) = (rows.settings(), rows.approvals());
        let Some((approval, held)) = approvals.find(id).zip(rows.held(id)) else {
            return Ok(());
        };
        let masked = with_pass(engine, &policies, |pass| -> Result<usize, Error> {
            for namespace in approval.projects.iter().map(|project| namespace_of(project)) {
                for (field, mut text) in texts(&held.command) {
                    match field {
                        "metadata" => pass.json_text(&namespace, field, &mut text)?,
                        _ => drop(pass.text(&namespace, field, &mut text)?),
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
