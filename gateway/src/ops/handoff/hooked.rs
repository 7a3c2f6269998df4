//! Runs the pre-store hooks on the new messages of a hand-off.
//!
//! A client sends its whole conversation again and again. A denial therefore leaves out only that message, or it would block all that
//! follows.

use std::time::Duration;

use tokio::time::Instant;
use waggle_domain::base::kind::Role;

use waggle_formats::foreign::PrivateWords;

use crate::hooks::{has_programs, pre_store_message, see_messages};
use crate::ops::prelude::*;
use crate::route::Call;

#[derive(Default)]
pub(super) struct Judged {
    /// A warning for each denied message, up to [`WARNINGS_MAX`].
    pub(super) warnings: Vec<String>,
    /// The messages at the end for which there was no time. They are cut from the request.
    pub(super) left: usize,
}

const WARNINGS_MAX: usize = 20;

/// Answers repeat the private words of a question. The node cannot know those once a hook has denied or changed the question.
fn remove_repeated_private_words(messages: &mut [wire::HandoffMessage], new: &[u32]) {
    let mut private = PrivateWords::default();
    for (index, message) in (0..).zip(messages) {
        if message.role == u32::from(Role::User.number()) {
            private.note(&message.text);
        } else if new.binary_search(&index).is_ok() {
            message.text = private.remove_from(&message.text);
        }
    }
}

pub(super) async fn judge(cx: &Context<'_>, request: &mut wire::HandoffRequest) -> Result<Judged, Fault> {
    let mut judged = Judged::default();
    if request.dry_run || !has_programs(cx.app) {
        return Ok(judged);
    }
    let mut scope = request.scope.clone().unwrap_or_default();
    let time = cx.app.limits.call_time_default();
    let read = || Call::new(cx.call.request_id.clone(), 0, Instant::now() + time, false);
    let listing = wire::HandoffRequest {
        lists_new: true,
        ..request.clone()
    };
    let attempt = |_: &wire::CallContext, _: Duration| listing.clone();
    let listed = cx.app.cluster.call_with(cx.caller, &read(), attempt).await?;
    if listed.is_elsewhere {
        scope.project = super::home(cx, request.scope.clone()).await?;
    }
    if !see_messages(cx.app, cx.caller, &scope.project).await? {
        return Ok(judged);
    }
    let new = listed.new_messages;
    remove_repeated_private_words(&mut request.messages, &new);
    // The messages must still be stored before the caller gives up.
    let until = Instant::now() + time / 2;
    let mut is_progress = false;
    for index in new.into_iter().map(|index| index as usize) {
        if is_progress && Instant::now() >= until {
            judged.left = request.messages.split_off(index).len();
            break;
        }
        let message = request.messages.get_mut(index).ok_or_else(Fault::internal)?;
        let role = u8::try_from(message.role)
            .ok()
            .and_then(Role::from_number)
            .ok_or_else(Fault::internal)?;
        match pre_store_message(cx.app, cx.caller, &read(), (&scope, role), &mut message.text).await {
            Ok(is_modified) => {
                message.is_left_out = message.text.trim().is_empty();
                // A denied or modified message looks new each time, so only another lets the next call get further.
                is_progress |= !is_modified;
            }
            Err(fault) if fault.code == "hook_denied" => {
                message.text.clear();
                message.is_left_out = true;
                if judged.warnings.len() < WARNINGS_MAX {
                    judged.warnings.push(format!(
                        "hook_denied: messages[{index}] was left out, because {}",
                        fault.what
                    ));
                }
            }
            Err(fault) => return Err(fault),
        }
    }
    Ok(judged)
}
