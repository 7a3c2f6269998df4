//! What a caller with namespace permissions may call and hand on. Nodes enforce the permissions themselves.

use waggle_domain::governance::permissions::Permissions;
use waggle_proto::wire::KeyInfo;

use super::Caller;
use crate::fault::Fault;
use crate::ops::{Entry, Reach};

impl Caller {
    /// Whether scopes and namespace permissions allow an operation.
    pub(crate) fn is_allowed(&self, entry: &Entry) -> bool {
        let caller = self.for_scopes(entry.scopes());
        self.scopes.contains(entry.scopes()) && caller.require_reach(entry.name, entry.reach).is_ok()
    }

    /// Refuses an operation that would not respect the caller's namespace permissions. Scopes are checked separately.
    pub(crate) fn require_reach(&self, operation: &str, reach: Reach) -> Result<(), Fault> {
        let is_allowed = match reach {
            Reach::Tenant => self.permissions.is_none() && self.identity.end_user.is_none(),
            Reach::Team => self.identity.end_user.is_none(),
            Reach::Namespaces => true,
        };
        if is_allowed {
            return Ok(());
        }
        let next = match self.identity.end_user {
            Some(_) => "leave out user_id and the header Waggle-User",
            None => "use a credential without namespace permissions",
        };
        let what = format!("{operation} acts on the whole tenant; {next}");
        Err(Fault::new("authorization_failed", what))
    }

    /// Whether a key reaches no further than the caller. Only such a key can be created, listed, rotated or revoked.
    pub(crate) fn covers(&self, key: &KeyInfo) -> bool {
        let is_within = |own: &Permissions| matches!(key.permissions(), Ok(Some(its)) if own.includes(&its));
        self.permissions.as_ref().is_none_or(is_within)
    }
}
