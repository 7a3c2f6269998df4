//! Masks the messages of a hand-off, and leaves out their private text.
//!
//! A client sends its conversation again and again, and a message is known by its text. One that was stored before a rule applied
//! would look new once it is masked, so it keeps the text under which it is known. That text is not stored again.

use std::sync::Arc;

use waggle_domain::base::kind::Role;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_formats::foreign::PrivateWords;
use waggle_formats::redaction::{ErasedTexts, Error, Pass, Texts};
use waggle_proto::wire::{HandoffMessage, HandoffReply};

use super::{count, input};
use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::erased_texts;
use crate::guards::redaction::{policies, with_pass};

/// A message that cleaning has changed.
struct Changed {
    index: usize,
    /// The texts that it may have been stored with.
    earlier: Vec<String>,
    has_private: bool,
    is_masked: bool,
}

pub(super) async fn clean(
    call: &Call,
    scope: &Scope,
    (mut messages, first_position): (Vec<HandoffMessage>, u64),
    is_stored: bool,
    reply: &mut HandoffReply,
) -> Result<Vec<HandoffMessage>, CallError> {
    let view = policies(call).await?;
    let project = scope.project.clone();
    let bytes = messages.iter().map(|message| message.text.len()).sum();
    let erased = erased_texts::load(call, is_stored && may_have_erased_text(call, &messages).await?).await?;
    let texts = Arc::clone(&erased);
    let is_import = call.is_import;
    let work = move |engine: &Engine| -> Result<_, CallError> {
        let mut changed = with_pass(engine, &view, Texts::New, |pass| {
            redact(pass, &project, &mut messages, &texts, is_import)
        })?;
        for texts in [Texts::Stored, Texts::Shown] {
            let mut pass = Pass::new(&view, texts, &|| false);
            for one in &mut changed {
                let mut text = one.earlier[0].clone();
                if pass.text(&project, "content", &mut text).is_ok() && !one.earlier.contains(&text) {
                    one.earlier.push(text);
                }
            }
        }
        Ok((messages, changed))
    };
    let (mut messages, changed) = call.engine.with_text(&call.flow, bytes, work).await?;

    erased_texts::audit(call, &erased).await?;
    let now = call.engine.clock.wall();
    let mut candidates = Vec::new();
    for one in &changed {
        for text in one.earlier.iter().filter(|text| **text != messages[one.index].text) {
            let message = HandoffMessage {
                text: text.clone(),
                ..messages[one.index].clone()
            };
            candidates.push(input::check_one(one.index, message, first_position, now)?);
        }
    }
    let mut known = input::known(call, scope, candidates).await?;
    for one in changed {
        let message = &mut messages[one.index];
        if let Some(text) = known.remove(&one.index) {
            message.text = text;
            continue;
        }
        message.is_left_out = message.text.trim().is_empty();
        reply.with_private_text += u32::from(one.has_private);
        reply.masked += u32::from(one.is_masked);
    }
    reply.records_skipped += count(messages.iter().filter(|message| message.is_left_out).count());
    Ok(messages)
}

/// A hook may deliver a message days late. It then was not typed anew, so later erasures count for it as for a file.
async fn may_have_erased_text(call: &Call, messages: &[HandoffMessage]) -> Result<bool, CallError> {
    let oldest = messages.iter().filter_map(|message| message.timestamp).min();
    let Some(oldest) = oldest.filter(|_| !call.is_import) else {
        return Ok(call.is_import);
    };
    let all = call.with_access(ReadAccess::WholeTenant);
    all.read_few(move |_, rows| Ok(rows.guards_changed_at() >= Millis(oldest)))
        .await
}

fn redact(
    pass: &mut Pass<'_>,
    project: &str,
    messages: &mut [HandoffMessage],
    erased: &Arc<ErasedTexts>,
    is_import: bool,
) -> Result<Vec<Changed>, Error> {
    let mut changed = Vec::new();
    // Later answers repeat the private words of a question without their tags.
    let mut private = PrivateWords::default();
    for (index, message) in messages
        .iter_mut()
        .enumerate()
        .filter(|(_, message)| !message.is_left_out)
    {
        let said_at = if is_import {
            0
        } else {
            message.timestamp.unwrap_or(i64::MAX)
        };
        pass.mask_erased(erased, Millis(said_at));
        let given = message.text.clone();
        let (places_before, private_before) = (pass.masked(), pass.private());
        pass.text(project, &format!("messages[{index}].content"), &mut message.text)?;
        let private_places = pass.private() - private_before;
        if message.role != u32::from(Role::User.number()) {
            message.text = private.remove_from(&message.text);
        }
        if private_places > 0 {
            private.note(&given);
        }
        if message.text != given {
            changed.push(Changed {
                index,
                earlier: vec![given],
                has_private: private_places > 0,
                is_masked: pass.masked() - places_before > private_places,
            });
        }
    }
    Ok(changed)
}
