//! What a call may read, and every reason for which it reads more than its caller may.

use std::sync::Arc;

use waggle_domain::base::owner::PersonId;
use waggle_domain::governance::members::Member;
use waggle_domain::governance::permissions::Permissions;
use waggle_domain::governance::projects::Membership;
use waggle_domain::governance::viewer::Viewer;
use waggle_domain::state::tables::typed::TenantRows;

/// Four things can each hide a project from a caller: the credential's rules, another person's or end user's ownership, the end users
/// that an agent is not shown, and the members of a restricted project.
#[derive(Clone)]
pub(crate) struct Rights {
    /// The credential's rules. `None` if it has none.
    pub(crate) permissions: Option<Permissions>,
    /// For whom the call is made, which decides about personal and end-user projects.
    pub(crate) viewer: Arc<Viewer>,
    pub(super) hides_end_users: bool,
    /// Who the caller is among the members of projects. `None` if members do not matter.
    pub(super) membership: Option<Arc<Membership>>,
}

/// A reason to read beyond the caller's rights. The test below states what each reveals.
///
/// Whoever widens a call must keep the further text out of the reply.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ReadAccess {
    /// An erasure, a count or upkeep must cover personal and restricted projects too. The credential's rules still hold. A write of
    /// such a call waits for no approval.
    Upkeep,
    /// A guard or a plan must know what the caller cannot read, such as the project of an item that the caller names.
    WholeTenant,
    /// An approver completes a write that a member asked for, and need not be a member too.
    ApprovedWrite,
    /// A move copies a note by an import, which refuses any credential with rules. The rules have been checked for both projects.
    CheckedMove,
    /// An agent is not shown the words of end users, but may delete an item of theirs by its ID.
    ItemNamedById,
    /// A credential may write conversations without reading them. Its write must still look at the turns around the new ones.
    WritableTranscripts,
    /// The records of deletions belong to no namespace, so any rule hides them. A caller who may write to the project needs them, and
    /// any other caller gains nothing.
    DeletionRecords { may_write: bool },
}

impl Rights {
    pub(super) fn widen(&mut self, reason: ReadAccess) {
        match reason {
            ReadAccess::Upkeep => Arc::make_mut(&mut self.viewer).is_privileged = true,
            ReadAccess::WholeTenant | ReadAccess::DeletionRecords { may_write: true } => {
                self.permissions = None;
                Arc::make_mut(&mut self.viewer).is_privileged = true;
            }
            ReadAccess::DeletionRecords { may_write: false } => {}
            ReadAccess::ApprovedWrite => self.membership = None,
            ReadAccess::CheckedMove => self.permissions = None,
            ReadAccess::ItemNamedById => self.hides_end_users = false,
            ReadAccess::WritableTranscripts => {
                self.permissions = self.permissions.as_ref().map(Permissions::with_writable_transcripts);
            }
        }
    }

    /// The person or service whose credential made the call.
    pub(crate) fn holder(&self) -> Option<&PersonId> {
        self.membership
            .as_ref()?
            .member_as
            .iter()
            .find_map(|member| match member {
                Member::Person(id) => Some(id),
                Member::Group(_) | Member::ProviderGroup(_) => None,
            })
    }

    /// The projects in which hooks or a file will record the result of the call.
    pub(crate) fn destinations(&self) -> &[String] {
        self.membership
            .as_ref()
            .map_or(&[], |membership| &membership.destinations)
    }

    /// What reads are filtered by. Members are read with the rows, so a change of members applies to the very next call.
    pub(super) fn view(&self, rows: TenantRows<'_>) -> Option<Permissions> {
        if self.viewer.is_privileged {
            return self.permissions.clone();
        }
        Some(self.unprivileged_view(rows))
    }

    /// What a privileged call may show to its caller, whatever the call may change.
    pub(crate) fn unprivileged_view(&self, rows: TenantRows<'_>) -> Permissions {
        let mut viewer = Arc::clone(&self.viewer);
        if viewer.is_privileged {
            Arc::make_mut(&mut viewer).is_privileged = false;
        }
        let standings = self.membership.as_ref().and_then(|caller| rows.standings(caller));
        Permissions::of_viewer(self.permissions.as_ref(), &viewer)
            .hiding_end_users(self.hides_end_users)
            .with_standings(standings.map(Arc::new))
    }
}

#[cfg(test)]
mod tests {
    use waggle_domain::base::id::TenantId;
    use waggle_domain::base::owner::PersonId;
    use waggle_domain::governance::members::{Access, Entries, Entry};
    use waggle_domain::governance::permissions::Right;
    use waggle_domain::governance::policy::Policy;
    use waggle_domain::state::tables::model::Model;
    use waggle_domain::state::tables::{Key, Row, Tables as _, TenantKey};

    use super::*;

    /// The names of the things that an agent reads. Its rules cover all but `finance`, and transcripts nowhere.
    fn revealed(reason: Option<ReadAccess>) -> String {
        let tenant: TenantId = "acme".parse().unwrap();
        let restricted = Entry {
            name: "hr".to_owned(),
            access: Access::Restricted,
            ..Entry::default()
        };
        let mut policy = Policy::default();
        Entries::from_iter([restricted]).store(&mut policy);
        let mut model = Model::default();
        model.put(Key::Tenant(tenant.clone(), TenantKey::Policy), Row::Policy(policy));

        let colleague = PersonId::derived("key:colleague");
        let rules = Permissions::parse(&["write=sales/*", "write=hr"]).unwrap();
        let mut rights = Rights {
            permissions: Some(rules.with_personal(&colleague)),
            viewer: Arc::default(),
            hides_end_users: true,
            membership: Some(Arc::new(Membership {
                is_stated: true,
                ..Membership::default()
            })),
        };
        if let Some(reason) = reason {
            rights.widen(reason);
        }
        let view = rights.view(TenantRows::new(&model, &tenant));
        let mut names = Vec::new();
        for (name, right, project) in [
            ("own", Right::Read, "sales"),
            ("turns", Right::Transcripts, "sales"),
            ("end-user", Right::Read, "sales/users/kim"),
            ("restricted", Right::Read, "hr"),
            ("personal", Right::Read, &colleague.project()),
            ("beyond-rules", Right::Read, "finance"),
        ] {
            if view.as_ref().is_none_or(|view| view.allows_project(right, project)) {
                names.push(name);
            }
        }
        names.join(" ")
    }

    #[test]
    fn each_reason_reveals_only_this() {
        const ALL: &str = "own turns end-user restricted personal beyond-rules";
        assert_eq!(revealed(None), "own");
        for (reason, expected) in [
            (ReadAccess::Upkeep, "own end-user restricted personal"),
            (ReadAccess::WholeTenant, ALL),
            (ReadAccess::ApprovedWrite, "own restricted"),
            (ReadAccess::CheckedMove, "own turns beyond-rules"),
            (ReadAccess::ItemNamedById, "own end-user"),
            (ReadAccess::WritableTranscripts, "own turns"),
            (ReadAccess::DeletionRecords { may_write: true }, ALL),
            (ReadAccess::DeletionRecords { may_write: false }, "own"),
        ] {
            assert_eq!(revealed(Some(reason)), expected, "{reason:?}");
        }
    }
}
