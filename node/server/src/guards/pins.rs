//! Keeps an agent from undoing a person's choice. Many commands can change a line, some only through a merge or a conflict, so the
//! leader applies the command to a copy and looks at the result.

use waggle_domain::apply::apply;
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::Item;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::governance::approval::Review;
use waggle_domain::graph::attributes::Placement;
use waggle_domain::graph::memory::{Memory, State};
use waggle_domain::state::command::{Entry, NewMemory, TenantCommand};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::briefing::is_suggestion;

use super::new_memories;
use crate::call::Call;
use crate::error::CallError;

/// What a command would do to one memory.
struct Change<'a> {
    /// The rows before it.
    rows: TenantRows<'a>,
    old: Option<Memory>,
    new: Option<Memory>,
    now: Millis,
}

impl Change<'_> {
    fn is_closed(&self, memory: &Memory) -> bool {
        memory.state_at(self.now) == State::Closed
    }
}

/// Refuses an agent's command that pins a line, changes a pinned one, or reopens a retired rule. A statement that would end a
/// pinned line by its words alone is stored without that effect.
pub(crate) async fn protect(call: &Call, mut command: TenantCommand) -> Result<TenantCommand, CallError> {
    if !call.is_agent {
        return Ok(command);
    }
    let (caller, is_update) = (call.clone(), matches!(command, TenantCommand::UpdateMemory(_)));
    let objection = move |change: &Change<'_>| of_pin(change).or_else(|| of_retirement(change, &caller, is_update));
    if find(call, &command, objection.clone()).await?.is_none() {
        return Ok(command);
    }
    for new in new_memories(&mut command) {
        new.statement.ends.clear();
    }
    if let TenantCommand::UpdateMemory(update) = &mut command {
        update.statement.iter_mut().for_each(|statement| statement.ends.clear());
    }
    match find(call, &command, objection).await? {
        Some(why) => Err(CallError::rejected("authorization_failed", why)),
        None => Ok(command),
    }
}

/// Takes from the sentences of a coding conversation what would end a line. A suggestion ends only other suggestions.
pub(crate) async fn spare_lines(call: &Call, mut command: TenantCommand) -> Result<TenantCommand, CallError> {
    let may_end = |new: &NewMemory| !new.statement.ends.is_empty() || new.valid_to.is_some();
    let ends_line = |change: &Change<'_>| {
        let (old, new) = change.old.as_ref().zip(change.new.as_ref())?;
        (new.valid_to != old.valid_to && !is_suggestion(change.rows, old)).then_some(())
    };
    if new_memories(&mut command).iter().any(may_end) && find(call, &command, ends_line).await?.is_some() {
        for new in new_memories(&mut command) {
            (new.statement.ends, new.valid_to) = (Vec::new(), None);
        }
    }
    Ok(command)
}

/// The first result of `look` among the changes that a command would make, if need be after its approval.
async fn find<T: Send + 'static>(
    call: &Call,
    command: &TenantCommand,
    look: impl Fn(&Change<'_>) -> Option<T> + Send + 'static,
) -> Result<Option<T>, CallError> {
    let (shard, tenant, principal, command) =
        (call.shard, call.tenant.clone(), call.principal.clone(), command.clone());
    call.engine
        .blocking(move |engine| {
            let tried = engine.database.read(shard, |tables| {
                let (rows, mut copy) = (TenantRows::new(tables, &tenant), engine.trial_copy(tables));
                let now = engine.now(rows);
                let entry = Entry {
                    stamp: Stamp { wall: now, logical: 0 },
                    principal,
                    request: None,
                    command: TenantCommand::Reviewed(Review::Waived, Box::new(command)).into(),
                };
                let changed = apply(&mut copy, &entry).effects.changed;
                let after = TenantRows::new(&copy, &tenant);
                changed.into_iter().find_map(|item| {
                    let Item::Memory(id) = item else { return None };
                    let (old, new) = (rows.memory(id), after.memory(id));
                    look(&Change { rows, old, new, now })
                })
            });
            tried.map_err(|fault| CallError::unreadable("try a write", &fault))
        })
        .await
}

fn of_pin(change: &Change<'_>) -> Option<String> {
    let is_pinned = |memory: &&Memory| memory.attributes.placement() == Placement::Pinned && !change.is_closed(memory);
    let new = change.new.as_ref().filter(is_pinned);
    let Some(old) = change.old.as_ref().filter(is_pinned) else {
        return new.map(|_| {
            "only a person can pin a line, so nothing was changed; ask the user to run `waggle page pin`".to_owned()
        });
    };
    let is_kept = new.is_some_and(|new| {
        (&new.label, &new.content, new.valid_to) == (&old.label, &old.content, old.valid_to)
            && new.state_at(change.now) == old.state_at(change.now)
    });
    let handle = Handle::of(&old.id.bytes());
    (!is_kept).then(|| {
        format!("a person pinned {handle}, so nothing was changed; ask the user to change or unpin it, in Studio or with `waggle page`")
    })
}

/// An agent may take back its own user's superseding, by deleting the successor or resolving their conflict again.
fn of_retirement(change: &Change<'_>, call: &Call, is_update: bool) -> Option<String> {
    let (old, new) = change.old.as_ref().zip(change.new.as_ref())?;
    let was_own = || {
        let link = change
            .rows
            .conflict_between(change.rows.follow(old.superseded_by?), old.id)?;
        Some(call.is_own(&change.rows.link(link)?.resolution?.by?))
    };
    let is_reopened = change.is_closed(old) && !change.is_closed(new) && old.attributes.is_binding(old.kind);
    (is_reopened && !is_suggestion(change.rows, old) && (is_update || was_own() != Some(true))).then(|| {
        let handle = Handle::of(&old.id.bytes());
        format!("that would bring back the retired rule {handle}, so nothing was changed; ask the user whether it holds again")
    })
}
