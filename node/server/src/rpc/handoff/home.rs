//! A coding client's conversation has one home: the project that took its first message.

use waggle_domain::base::owner::is_end_user;
use waggle_domain::base::scope::Scope;
use waggle_domain::graph::episode::is_conversation;

use crate::call::Call;
use crate::error::CallError;

/// Projects that are looked through, after the caller's personal ones.
const PROJECTS_MAX: usize = 50_000;
const PERSONAL_MAX: usize = 1_000;

/// The project in which the caller has stored this conversation, if that is another than the scope names.
pub(in crate::rpc) async fn elsewhere(call: &Call, scope: &Scope) -> Result<Option<String>, CallError> {
    if !is_conversation(scope) || call.viewer.end_user.is_some() {
        return Ok(None);
    }
    let (caller, scope) = (call.clone(), scope.clone());
    // A home that the caller may no longer write to must refuse the rest, and not send it somewhere else.
    let unfiltered = call.unfiltered();
    let found = unfiltered.read(move |_, rows| {
        let session_in = |key: &str| {
            let session = rows.session(key, &scope.session_id)?;
            let (_, first) = rows.turns_of_session(key, &scope.session_id, 1).pop()?;
            (caller.viewer.reads(key) && caller.is_own(&rows.turn_row(first)?.author)).then_some(session.project)
        };
        if session_in(&scope.project_key()).is_some() {
            return Ok(None);
        }
        let personal = caller
            .viewer
            .person
            .iter()
            .flat_map(|person| rows.project_keys(&person.project(), PERSONAL_MAX));
        let keys = personal.chain(rows.project_keys("", PROJECTS_MAX));
        Ok(keys.filter(|key| !is_end_user(key)).find_map(|key| session_in(&key)))
    });
    found.await
}
