//! The person behind a credential, and the end user for whom they call.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use http::HeaderMap;
use waggle_config::limits::SCOPE_PART_BYTES_MAX;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::owner::{PERSONAL, PersonId, is_end_user};
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::people::PersonKind;
use waggle_domain::governance::members::Member;
use waggle_domain::graph::episode::ENTERED_PROJECTS_MAX;
use waggle_proto::wire::{self, PersonInfo};

use super::Caller;
use crate::fault::Fault;

/// Confines a request to one end user. Its value is that user's project, percent-encoded.
const USER_HEADER: &str = "waggle-user";
/// Names the repository in which hooks may record the answers. Its value is percent-encoded.
const REPOSITORY_HEADER: &str = "Waggle-Repository";
/// Each names another project that the conversation of a hand-off has been in.
const ENTERED_HEADER: &str = "Waggle-Entered";
/// A person who has left a group is a member through it for no longer than this.
const GROUPS_AGE_MAX: Duration = Duration::from_secs(5);
const EXPIRY_NOTICE: i64 = 7 * Millis::DAY;

#[derive(Clone, Debug, Default)]
pub(crate) struct Identity {
    pub(crate) owner: Option<Arc<PersonInfo>>,
    /// When the meta shard last confirmed the owner's groups, on the monotonic clock.
    pub(crate) confirmed_at: Option<Duration>,
    /// That was too long before this request began.
    pub(crate) are_groups_unconfirmed: bool,
    /// The groups that the identity provider names for this sign-in.
    pub(crate) provider_groups: Vec<String>,
    /// An operator calls on another tenant, and is a member of nothing there.
    pub(crate) is_visitor: bool,
    /// The repository in which the caller's bridge runs.
    pub(crate) repository: Option<String>,
    /// The other projects that the conversation of a hand-off has been in.
    pub(crate) entered: Vec<String>,
    /// The projects in which the result will be recorded or filed. It then has nothing of any other restricted project.
    pub(crate) destinations: Vec<String>,
    pub(crate) key_expires_at: Option<i64>,
    /// The project of the end user for whom the call is made.
    pub(crate) end_user: Option<String>,
    /// The call searches, lists or stores, and has named no end user.
    pub(crate) hides_end_users: bool,
    /// Hooks record the answer for the team, and the call has not named the personal project.
    pub(crate) hides_personal: bool,
    /// Set by an operation that covers every personal project and returns none of their text.
    pub(crate) is_privileged: bool,
    /// The call comes from the curator of this process.
    pub(crate) is_server_curator: bool,
    /// The grant of a token that this cluster issued.
    pub(crate) grant: Option<Arc<str>>,
    /// That grant is for an agent or another application, and not for Studio or the CLI.
    pub(crate) is_other_client: bool,
    /// The grant rests on an API key, and not on an invitation or an account.
    pub(crate) has_secret: bool,
    /// A person is looking at the result, so it is no recall by an agent.
    pub(crate) is_viewer: bool,
    /// When the notice that this grant will end is due, and when it ends.
    pub(crate) grant_end: Option<(Millis, Millis)>,
}

impl Identity {
    /// Completes a cached identity for one request, which began at `now` on the monotonic clock.
    pub(super) fn begin_request(&mut self, headers: &HeaderMap, now: Duration) -> Result<(), Fault> {
        self.end_user = end_user(headers)?;
        self.repository = projects_in(headers, REPOSITORY_HEADER, 1)?.pop();
        self.entered = projects_in(headers, ENTERED_HEADER, ENTERED_PROJECTS_MAX)?;
        self.are_groups_unconfirmed = self
            .confirmed_at
            .is_none_or(|at| now.saturating_sub(at) > GROUPS_AGE_MAX);
        Ok(())
    }

    fn membership(&self) -> wire::Membership {
        let mut member_as = Vec::new();
        if let Some(owner) = self.owner.as_ref().filter(|_| !self.is_visitor) {
            member_as.push(owner.id.clone());
            for group in owner.groups.iter().filter(|_| !self.are_groups_unconfirmed) {
                member_as.push(Member::Group(name_key(group)).to_string());
            }
            for group in &self.provider_groups {
                member_as.push(Member::ProviderGroup(group.clone()).to_string());
            }
        }
        wire::Membership {
            member_as,
            are_groups_unconfirmed: self.are_groups_unconfirmed && !self.is_visitor,
            destinations: self.destinations.clone(),
        }
    }
}

fn projects_in(headers: &HeaderMap, header: &str, count_max: usize) -> Result<Vec<String>, Fault> {
    let mut names = Vec::new();
    // A proxy may join the lines of a header with commas.
    let values = headers.get_all(header).iter();
    for value in values.flat_map(|value| value.as_bytes().split(|byte| *byte == b',')) {
        let name = percent_encoding::percent_decode(value.trim_ascii())
            .decode_utf8()
            .unwrap_or_default();
        if names.len() == count_max || name.len() > SCOPE_PART_BYTES_MAX || name.trim().is_empty() {
            let what = format!(
                "the header {header} takes percent-encoded names of projects: at most {count_max}, of at most \
                 {SCOPE_PART_BYTES_MAX} bytes each"
            );
            return Err(Fault::validation(header, what));
        }
        names.push(name.into_owned());
    }
    Ok(names)
}

fn end_user(headers: &HeaderMap) -> Result<Option<String>, Fault> {
    let mut values = headers.get_all(USER_HEADER).iter();
    let Some(value) = values.next() else {
        return Ok(None);
    };
    let project = percent_encoding::percent_decode(value.as_bytes())
        .decode_utf8()
        .unwrap_or_default();
    if values.next().is_none() && project.len() <= SCOPE_PART_BYTES_MAX && is_end_user(&name_key(&project)) {
        return Ok(Some(project.into_owned()));
    }
    let what = format!("the header Waggle-User must be one PROJECT/users/ID of at most {SCOPE_PART_BYTES_MAX} bytes");
    Err(Fault::validation("Waggle-User", what))
}

impl Caller {
    pub(crate) fn kind(&self) -> Option<PersonKind> {
        PersonKind::from_number(self.identity.owner.as_ref()?.kind)
    }

    /// Set if the caller has personal memory.
    pub(crate) fn person(&self) -> Option<PersonId> {
        let owner = self
            .identity
            .owner
            .as_ref()
            .filter(|_| self.kind() == Some(PersonKind::Person));
        owner?.id.parse().ok()
    }

    pub(crate) fn authors(&self) -> impl Iterator<Item = &String> {
        let known = self
            .identity
            .owner
            .iter()
            .flat_map(|owner| &owner.credentials)
            .map(|credential| &credential.author);
        known
            .filter(|author| **author != self.principal)
            .chain([&self.principal])
    }

    pub(crate) fn is_own(&self, author: &str) -> bool {
        self.authors().any(|own| own == author)
    }

    pub(crate) fn viewer(&self) -> wire::Viewer {
        wire::Viewer {
            person: self
                .person()
                .filter(|_| !self.identity.hides_personal)
                .map(|id| id.to_string())
                .unwrap_or_default(),
            authors: self.authors().cloned().collect(),
            end_user: self.identity.end_user.as_deref().map(name_key).unwrap_or_default(),
            hides_end_users: self.identity.hides_end_users,
            is_privileged: self.identity.is_privileged || self.kind() == Some(PersonKind::Restore),
            membership: Some(self.identity.membership()),
        }
    }

    /// The same caller on a tenant that an admin call has selected.
    pub(crate) fn on_tenant(&self, tenant: &TenantId) -> Self {
        let mut caller = self.clone();
        caller.identity.is_visitor |= *tenant != self.tenant;
        caller.tenant = tenant.clone();
        caller
    }

    /// Replaces the alias of the personal project, and gives an end user's call that user's project.
    pub(crate) fn resolve_project(&self, project: &mut String) -> Result<(), Fault> {
        let refused = |what: &str| Fault::new("authorization_failed", what).with_field("project");
        match (&self.identity.end_user, name_key(project)) {
            (Some(user), key) if key.is_empty() => project.clone_from(user),
            (Some(user), key) if key != name_key(user) => {
                return Err(refused("the project is not the one that Waggle-User names"));
            }
            (None, key) if key == PERSONAL => {
                let why = "this credential has no personal memory; `waggle whoami` says why";
                *project = self.person().ok_or_else(|| refused(why))?.project();
            }
            _ => {}
        }
        Ok(())
    }

    /// A call that names an end user's project is a call for that user.
    pub(crate) fn in_project(&self, project: &str) -> Cow<'_, Self> {
        let mut caller = Cow::Borrowed(self);
        if self.identity.end_user.is_none() && is_end_user(&name_key(project)) {
            caller.to_mut().identity.end_user = Some(project.to_owned());
        }
        caller
    }

    /// An end user is not told: they can do nothing about it.
    pub(crate) fn expiry_warnings(&self, now: Millis) -> impl Iterator<Item = String> {
        let key = self.identity.key_expires_at.filter(|end| end - now.0 < EXPIRY_NOTICE);
        let key = key.map(|end| {
            format!(
                "key_expiring: this key expires at {}; ask an administrator to rotate it",
                Millis(end)
            )
        });
        key.filter(|_| self.identity.end_user.is_none())
            .into_iter()
            .chain(self.sign_in_warning(now))
    }

    pub(crate) fn sign_in_warning(&self, now: Millis) -> Option<String> {
        let (_, end) = self
            .identity
            .grant_end
            .filter(|(due, _)| *due <= now && self.identity.end_user.is_none())?;
        Some(format!(
            "sign_in_expiring: sign in again before {end}, or your memory will stop"
        ))
    }
}
