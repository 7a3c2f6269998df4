//! A main office's decisions on projects: it serves them beside its authors' names, and its branches apply them.

use prost::Message as _;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::federation::{OfficeRole, Sharing};
use waggle_domain::governance::policy::Policy;
use waggle_domain::governance::projects::{Decisions, Edit, PROJECTS_MAX};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_federation::{Code, convert};
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::federation::{self as wire, Reply};

use super::projects::Request;
use super::shard::Feed;
use super::terms::{covers, crosses};
use super::{Site, call, refusal};
use crate::engine::SYSTEM;
use crate::error::CallError;

/// Enough for every project that a tenant can have.
const DECODING_STEPS_MAX: usize = 256 * PROJECTS_MAX;

impl Feed<'_> {
    /// `known` is absent if the peer does not follow this site. Returns what the peer is sent.
    pub(super) async fn decisions(&self, known: Option<u64>) -> Result<Vec<u8>, CallError> {
        let read = self.read(move |_, rows, peer| {
            let sharing = rows.sharing(peer);
            // A branch sends no settings, so none can circle.
            let role = sharing.role().filter(|_| sharing.main_office().is_none());
            (role, role.and(known).map(|known| encode(rows, &sharing, known)))
        });
        let (role, decisions) = read.await?;
        if role.is_some_and(|role| (role == OfficeRole::Branch) != known.is_some()) {
            self.site
                .at_leader(call(&self.tenant, &self.peer, Kind::IsBranch(known.is_some())))
                .await?;
        }
        Ok(decisions.unwrap_or_default())
    }
}

fn encode(rows: TenantRows<'_>, sharing: &Sharing, known: u64) -> Vec<u8> {
    let view = rows.policy_view();
    let rules = convert::rules(sharing);
    let digest = Fingerprint::of("decisions", &format!("{} {rules:?}", view.digest)).0;
    if digest == known {
        return Vec::new();
    }
    let patterns = Vec::from_iter(rules.iter().map(|rule| rule.pattern.clone()));
    let projects = view.projects.decisions(&patterns, |name| covers(sharing, name));
    let projects = projects.into_iter().map(Into::into).collect();
    wire::Decisions {
        projects,
        rules,
        digest,
    }
    .encode_to_vec()
}

impl Site {
    /// Replies to administrators can then say which sites follow, also while a link is down.
    pub(super) async fn note_branch(&self, tenant: &TenantId, peer: &str, is_branch: bool) -> Result<Reply, CallError> {
        let note = |policy: &mut Policy| {
            let mut sharing = Sharing::new(std::mem::take(policy), peer);
            if matches!(sharing.role(), Some(OfficeRole::Invited | OfficeRole::Branch)) {
                sharing.set_role(Some(if is_branch {
                    OfficeRole::Branch
                } else {
                    OfficeRole::Invited
                }));
            }
            *policy = sharing.into_policy();
        };
        self.change_policy(SYSTEM, tenant, note).await?;
        Ok(Reply::default())
    }

    pub(super) async fn follow(&self, tenant: &TenantId, peer: &str, encoded: &[u8]) -> Result<Reply, CallError> {
        let ours = self.refresh().await?.sharing(tenant, peer);
        if ours.role() != Some(OfficeRole::Main) {
            return Ok(Reply::default());
        }
        let sent: wire::Decisions = match waggle_proto::metered::decode(encoded, &mut { DECODING_STEPS_MAX }) {
            Ok(sent) => sent,
            Err(error) => return Ok(refusal(Code::Malformed.with(error))),
        };
        let further_names: usize = sent.projects.iter().map(|one| one.other_names.len()).sum();
        if sent.rules.len() > Policy::VALUES_MAX
            || further_names > PROJECTS_MAX
            || sent.projects.len() > 4 * PROJECTS_MAX
        {
            return Ok(refusal(
                Code::Malformed.with("it names more projects or rules than a tenant can have"),
            ));
        }
        let theirs = Sharing::from_rules(sent.rules.iter().filter_map(|rule| convert::rule_of(rule).ok()));
        let said = sent.projects.into_iter().map(Into::into).collect();
        let projects = self.projects(tenant).await?;
        let rules = Vec::from_iter(ours.rules().map(|(pattern, _)| pattern.to_string()));
        let decisions = Decisions::among(peer, said, &projects, &rules, |name| {
            crosses(&ours, name) && covers(&theirs, name)
        });
        let edits = &[Edit::Follow(decisions)];
        self.edit_projects(
            &format!("site:{peer}"),
            tenant,
            Request {
                edits,
                ..Request::default()
            },
        )
        .await?;
        Ok(Reply {
            followed: sent.digest,
            ..Reply::default()
        })
    }
}
