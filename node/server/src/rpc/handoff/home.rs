//! A coding client's conversation has one home: the project that took its first message.

use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::{is_end_user, person_of};
use waggle_domain::base::scope::Scope;
use waggle_domain::graph::episode::is_conversation;

use crate::call::{Call, ReadAccess};
use crate::error::CallError;
use crate::guards::access::WriteAccess;

/// The project in which the caller has stored this conversation, if that is another than the scope names.
pub(in crate::rpc) async fn elsewhere(call: &Call, scope: &Scope) -> Result<Option<String>, CallError> {
    if !is_conversation(scope) || call.rights.viewer.end_user.is_some() {
        return Ok(None);
    }
    let named = scope.project_key();
    let (caller, scope) = (call.clone(), scope.clone());
    // A home that the caller may no longer write to must refuse the rest, and not send it somewhere else. So it is sought
    // without regard to rules and members.
    let unfiltered = call.with_access(ReadAccess::WholeTenant);
    let access = WriteAccess::of(call).await?;
    let found = unfiltered.read(move |engine, rows| {
        let session_in = |key: &str| {
            let session = rows.session(key, &scope.session_id)?;
            let (_, first) = rows.turns_of_session(key, &scope.session_id, 1).pop()?;
            (caller.rights.viewer.reads(key) && caller.is_own(&rows.turn_row(first)?.author)).then_some(session.project)
        };
        let is_here = session_in(&named).is_some();
        if is_here && !access.has_members() {
            return Ok(None);
        }
        let failed = |fault| CallError::unreadable("look for a conversation", &fault);
        let mut keys = match engine.database.lookups(caller.shard, rows.tenant()).map_err(failed)? {
            Some(lookups) => lookups.projects_with(&scope.session_id).map_err(failed)?,
            None => rows.project_keys("", usize::MAX),
        };
        keys.retain(|key| !is_end_user(key) && caller.rights.viewer.reads(key));
        // A conversation that has entered a restricted project stays there, also when its log is imported.
        let is_narrower = |key: &String| person_of(key).is_none() && access.would_expose(key, &named);
        keys.retain(|key| !is_here || is_narrower(key));
        keys.order_by_key(|key| (person_of(key).is_none(), !is_narrower(key)));
        let home = keys.iter().find_map(|key| session_in(key));
        // What is said in a restricted project must not follow its conversation to other readers.
        Ok(home.filter(|home| person_of(&named).is_some() || !access.would_expose(&named, home)))
    });
    found.await
}
