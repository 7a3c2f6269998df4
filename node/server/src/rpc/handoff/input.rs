//! The messages of a hand-off, all checked before anything is written.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use waggle_domain::base::id::{ErasedId, MessageId};
use waggle_domain::base::kind::Role;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::speaker;
use waggle_domain::state::handoff::{
    Boundary, MESSAGE_BYTES_MAX, MESSAGE_ID_BYTES_MAX, MESSAGES_MAX, Named, content_of, identity_of,
};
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
    /// The identities that earlier releases may have given it. They read no speaker and no `created_at`.
    former_identities: Vec<MessageId>,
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

/// Checks every message. Gives those that differ, in order, and how many repeated an earlier one.
pub(super) fn checked(
    messages: Vec<HandoffMessage>,
    first_position: u64,
    now: Millis,
) -> Result<(Vec<Given>, u32), CallError> {
    if messages.len() > MESSAGES_MAX {
        return Err(CallError::invalid(
            "messages",
            format!(
                "{} messages; at most {MESSAGES_MAX}, send the rest in another call",
                messages.len()
            ),
        ));
    }
    let mut seen: HashMap<MessageId, Fingerprint> = HashMap::with_capacity(messages.len());
    let mut given = Vec::with_capacity(messages.len());
    let mut repeated = 0;
    for (index, message) in messages.into_iter().enumerate() {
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

/// Gives each message the identity under which an earlier release stored or cleared it, so that it is not stored again.
pub(super) async fn adopt_former_identities(
    call: &Call,
    scope: &Scope,
    messages: &mut [Given],
) -> Result<(), CallError> {
    for part in messages.chunks_mut(super::sequence::LOOKUPS_MAX) {
        let mut candidates = Vec::new();
        for (at, message) in part.iter().enumerate() {
            for identity in &message.former_identities {
                candidates.push((at, *identity, content_of(message.role, speaker::split(&message.text).1)));
            }
        }
        if candidates.is_empty() {
            continue;
        }
        let project = scope.project_key();
        let session = scope.session_id.clone();
        let known = call.read(move |_, rows| {
            candidates.retain(
                |(_, identity, content)| match rows.message(&project, &session, *identity) {
                    Some(turn) => rows.message_of(turn).is_some_and(|stored| stored.content == *content),
                    None => rows.is_erased(ErasedId::of_message(&project, &session, *identity, *content)),
                },
            );
            Ok(candidates)
        });
        for (at, identity, content) in known.await? {
            part[at].identity = identity;
            part[at].content = content;
        }
    }
    Ok(())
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

fn check_one(index: usize, message: HandoffMessage, first_position: u64, now: Millis) -> Result<Given, CallError> {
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
    let mut former_identities = Vec::new();
    let identity = if id.is_empty() {
        let position = first_position.saturating_add(u64::try_from(index).unwrap_or(u64::MAX));
        let by_place = |timestamp, text| identity_of(Named::ByPlace { position, timestamp }, role, text);
        former_identities.extend(name.map(|_| by_place(timestamp, words)));
        former_identities.extend(timestamp.map(|_| by_place(None, words)));
        by_place(timestamp, &text)
    } else {
        former_identities.extend(name.map(|_| identity_of(Named::ById(&id), role, words)));
        // A client derives IDs from the words, which two speakers may share.
        identity_of(Named::ById(&speaker::attributed(name, &id)), role, &text)
    };
    Ok(Given {
        index,
        identity,
        former_identities,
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
