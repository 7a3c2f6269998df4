//! The messages of a hand-off, all checked before anything is written.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use waggle_domain::base::id::MessageId;
use waggle_domain::base::kind::Role;
use waggle_domain::base::removal_flag::RemovalFlag;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::speaker;
use waggle_domain::state::handoff::{
    Boundary, MESSAGE_BYTES_MAX, MESSAGE_ID_BYTES_MAX, MESSAGES_MAX, Named, content_of, identity_of,
};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::HandoffMessage;

use crate::call::Call;
use crate::error::CallError;

/// How far a timestamp may lie ahead.
const AHEAD_MAX: i64 = 5 * 60 * Millis::SECOND;

/// A message that may be stored.
pub(super) struct Given {
    /// Where it stood in the request.
    pub(super) index: usize,
    pub(super) identity: MessageId,
    pub(super) content: Fingerprint,
    /// The content of a prompt under the other of the roles `user` and `system`.
    pub(super) as_other_prompt: Option<Fingerprint>,
    /// Its content before masking, if a hook or an import derived its ID from that. Any text under that ID is the same message.
    pub(super) unmasked: Option<Fingerprint>,
    /// Its identity if another speaker has taken the first. A client derives IDs from the words, which two speakers may share.
    of_speaker: Option<MessageId>,
    /// Its identity from a release that did not read `created_at`.
    undated: Option<MessageId>,
    pub(super) role: Role,
    pub(super) text: String,
    pub(super) observed_at: Millis,
    pub(super) utc_offset_minutes: i32,
}

pub(super) fn boundary(tool_splits: bool) -> Boundary {
    if tool_splits {
        Boundary::Tool
    } else {
        Boundary::Neighbours
    }
}

pub(super) fn check_count(count: usize) -> Result<(), CallError> {
    if count > MESSAGES_MAX {
        let why = format!("{count} messages; at most {MESSAGES_MAX}, send the rest in another call");
        return Err(CallError::invalid("messages", why));
    }
    Ok(())
}

/// The texts of those messages that are stored with just that text, or were removed, by their index.
pub(super) async fn known(
    call: &Call,
    scope: &Scope,
    messages: Vec<Given>,
) -> Result<HashMap<usize, String>, CallError> {
    let mut known = HashMap::new();
    let mut rest = settle_identities(call, scope, messages).await?.into_iter();
    while rest.len() > 0 {
        let mut part: Vec<Given> = rest.by_ref().take(super::sequence::LOOKUPS_MAX).collect();
        let (project, session) = (scope.project_key(), scope.session_id.clone());
        let read = call.read(move |_, rows| {
            part.retain(|given| {
                let stored = rows
                    .message(&project, &session, given.identity)
                    .and_then(|turn| rows.message_of(turn));
                stored.is_some_and(|message| message.content == given.content)
                    || rows.has_flag(RemovalFlag::MessageGone(
                        &project,
                        &session,
                        given.identity,
                        given.content,
                    ))
            });
            Ok(part)
        });
        known.extend(read.await?.into_iter().map(|given| (given.index, given.text)));
    }
    Ok(known)
}

/// Checks every message that is not left out. Gives those that differ, in order, and how many repeated an earlier one.
pub(super) fn checked(
    messages: Vec<HandoffMessage>,
    first_position: u64,
    now: Millis,
) -> Result<(Vec<Given>, u32), CallError> {
    let mut seen: HashMap<MessageId, Fingerprint> = HashMap::with_capacity(messages.len());
    let mut given = Vec::with_capacity(messages.len());
    let mut repeated = 0;
    for (index, message) in messages
        .into_iter()
        .enumerate()
        .filter(|(_, message)| !message.is_left_out)
    {
        let one = check_one(index, message, first_position, now)?;
        match seen.entry(one.identity) {
            Entry::Vacant(place) => {
                place.insert(one.content);
                given.push(one);
            }
            Entry::Occupied(place) if *place.get() == one.content => repeated += 1,
            Entry::Occupied(_) => return Err(CallError::message_id_reused(index)),
        }
    }
    Ok((given, repeated))
}

/// Settles the identities that depend on what is stored.
pub(super) async fn settle_identities(
    call: &Call,
    scope: &Scope,
    messages: Vec<Given>,
) -> Result<Vec<Given>, CallError> {
    if messages
        .iter()
        .all(|message| message.of_speaker.is_none() && message.undated.is_none())
    {
        return Ok(messages);
    }
    let mut settled = Vec::with_capacity(messages.len());
    let mut rest = messages.into_iter();
    while rest.len() > 0 {
        let mut part: Vec<Given> = rest.by_ref().take(super::sequence::LOOKUPS_MAX).collect();
        let scope = scope.clone();
        let read = call.read(move |_, rows| {
            for message in &mut part {
                message.identity = settled_identity(rows, &scope, message);
            }
            Ok(part)
        });
        settled.extend(read.await?);
    }
    Ok(settled)
}

fn settled_identity(rows: TenantRows<'_>, scope: &Scope, message: &Given) -> MessageId {
    let project = scope.project_key();
    let stored = |identity| rows.turn(rows.message(&project, &scope.session_id, identity)?);
    if let Some(undated) = message.undated {
        // What was stored before this was said is another message.
        let was_stored = stored(undated).is_some_and(|turn| turn.recorded_at > message.observed_at);
        if was_stored
            || rows.has_flag(RemovalFlag::MessageGone(
                &project,
                &scope.session_id,
                undated,
                message.content,
            ))
        {
            return undated;
        }
    }
    if let Some(own) = message.of_speaker
        && let Some(turn) = stored(message.identity)
        && let Some(name) = speaker::of(&turn.text)
        && Some(name) != speaker::of(&message.text)
    {
        return own;
    }
    message.identity
}

/// `ROLE HASH COUNT`
fn derived_from(id: &str) -> Option<Fingerprint> {
    let parts: Vec<&str> = id.trim_end_matches('+').split(' ').collect();
    match parts.as_slice() {
        [role, hash, count] if role.parse::<Role>().is_ok() && hash.len() == 16 && count.parse::<u64>().is_ok() => {
            u64::from_str_radix(hash, 16).ok().map(Fingerprint)
        }
        _ => None,
    }
}

pub(super) fn check_one(
    index: usize,
    message: HandoffMessage,
    first_position: u64,
    now: Millis,
) -> Result<Given, CallError> {
    let wrong = |field: &str, why: String| Err(CallError::invalid(&format!("messages[{index}].{field}"), why));
    let role = u8::try_from(message.role).ok().and_then(Role::from_number);
    let Some(role) = role else {
        return wrong("role", "one of user, assistant, system, tool".to_owned());
    };
    let text = message.text;
    if text.trim().is_empty() {
        return wrong("content", "is blank".to_owned());
    }
    if text.len() > MESSAGE_BYTES_MAX {
        return wrong("content", format!("{} bytes; at most {MESSAGE_BYTES_MAX}", text.len()));
    }
    if text.contains('\0') {
        return wrong("content", "must not hold a NUL character".to_owned());
    }
    let id = message.message_id;
    if id.len() > MESSAGE_ID_BYTES_MAX {
        return wrong(
            "message_id",
            format!("{} bytes; at most {MESSAGE_ID_BYTES_MAX}", id.len()),
        );
    }
    let timestamp = message.timestamp.map(Millis);
    if timestamp.is_some_and(|at| at > now.plus(AHEAD_MAX)) {
        return wrong(
            "timestamp",
            "is in the future; at most 5 minutes ahead is allowed".to_owned(),
        );
    }
    let (name, words) = speaker::split(&text);
    let position = first_position.saturating_add(u64::try_from(index).unwrap_or(u64::MAX));
    let identity = |name, timestamp| {
        if id.is_empty() {
            identity_of(
                Named::ByPlace { position, timestamp },
                role,
                &speaker::attributed(name, words),
            )
        } else {
            identity_of(Named::ById(&speaker::attributed(name, &id)), role, words)
        }
    };
    Ok(Given {
        index,
        identity: identity(None, timestamp),
        of_speaker: name.map(|_| identity(name, timestamp)),
        undated: (id.is_empty() && timestamp.is_some()).then(|| identity(None, None)),
        content: content_of(role, &text),
        unmasked: derived_from(&id),
        as_other_prompt: match role {
            Role::User => Some(content_of(Role::System, &text)),
            Role::System => Some(content_of(Role::User, &text)),
            Role::Assistant | Role::Tool => None,
        },
        role,
        text,
        observed_at: timestamp.unwrap_or(now),
        utc_offset_minutes: message.utc_offset_minutes,
    })
}
