//! The settings that a tenant's own administrators change: its projects, their members, and who administers it.

use waggle_domain::base::id::TenantId;
use waggle_domain::governance::policy::{Pattern, Policy};
use waggle_domain::governance::projects::Edit;
use waggle_proto::wire::PolicyReply;
use waggle_proto::wire::team_change::Change;

use super::Site;
use super::projects::Request;
use crate::error::CallError;

/// No section of a policy file has this name, so applying a file keeps it.
pub(crate) const ADMINISTRATORS: &str = "people.administrators";
const ADMINISTRATORS_MAX: usize = 64;

/// The IDs of the people who were promoted.
pub(crate) fn administrators(policy: &Policy) -> Vec<String> {
    policy
        .find_texts(ADMINISTRATORS, "")
        .map(|(_, ids)| ids.clone())
        .unwrap_or_default()
}

fn set_administrator(policy: &mut Policy, id: &str, is_one: bool) {
    let mut ids = administrators(policy);
    ids.retain(|other| other != id);
    ids.extend(is_one.then(|| id.to_owned()));
    policy.texts.remove(ADMINISTRATORS);
    if !ids.is_empty() {
        policy
            .texts
            .insert(ADMINISTRATORS.to_owned(), [(Pattern::document(), ids)].into());
    }
}

impl Site {
    pub(super) async fn change_team(
        &self,
        by: &str,
        tenant: &TenantId,
        change: Change,
        dry_run: bool,
    ) -> Result<PolicyReply, CallError> {
        let edit = async |edits: Vec<Edit>| {
            let request = Request {
                edits: &edits,
                dry_run,
                ..Request::default()
            };
            self.edit_and_report(by, tenant, request).await
        };
        let changed = match change {
            Change::Members(asked) => return edit(vec![Edit::Members(asked.name.clone(), asked.read()?)]).await,
            Change::Confirm(name) => return edit(vec![Edit::Confirm(name)]).await,
            Change::Promote(id) => {
                let known = self
                    .refresh()
                    .await?
                    .policies
                    .get(tenant)
                    .map(administrators)
                    .unwrap_or_default();
                if known.len() >= ADMINISTRATORS_MAX && !known.contains(&id) {
                    return Err(CallError::invalid(
                        "id",
                        format!("a tenant has at most {ADMINISTRATORS_MAX} administrators"),
                    ));
                }
                self.change_policy(by, tenant, |policy| set_administrator(policy, &id, true))
                    .await
            }
            Change::Demote(id) => {
                self.change_policy(by, tenant, |policy| set_administrator(policy, &id, false))
                    .await
            }
        };
        Ok(PolicyReply {
            version: changed?.version,
            applied: true,
            ..PolicyReply::default()
        })
    }
}
