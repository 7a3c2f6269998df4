//! Listing, deciding and following approvals. An administrator sees the tenant's; anyone else sees their own.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use futures::{StreamExt as _, stream};
use http::HeaderValue;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use tokio::time::Instant;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::KeyScopes;
use waggle_domain::governance::approval as domain;
use waggle_domain::governance::approval::{Approvals, Status};
use waggle_domain::state::tables::Row;
use waggle_proto::log::{RowKind, decode_row};

use super::prelude::*;
use crate::auth::Caller;
use crate::limits::Pass;
use crate::route::Call;
use crate::state::App;

const POLL_EVERY: Duration = Duration::from_secs(1);
const POLL_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListApprovals {
    /// pending, executed, failed, rejected or expired. Default: all
    status: Option<Text<16>>,
    /// The next_after of the previous page
    after: Option<Text<20>>,
    /// Approvals per page
    limit: Int<1, 200, 50>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct GetApproval {
    /// The approval
    id: Text<20>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct DecideApproval {
    /// The approval
    id: Text<20>,
    /// What to do with the held write
    decision: Decision,
    /// Why; the requester can read it
    note: OptionalText<{ domain::Approval::NOTE_BYTES_MAX }>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Decision {
    Approve,
    Reject,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct StreamApprovals {
    /// The last event that was received, or the Last-Event-ID header. Default: start with the oldest that is kept
    after: Option<Text<20>>,
    /// Seconds to wait for further events before the response ends
    wait: Int<0, 60, 0>,
}

output! {
    pub(super) struct Approval {
        id: String,
        /// pending, executed, failed, rejected or expired.
        status: String,
        operation: String,
        namespace: String,
        requester: String,
        created_at: String,
        expires_at: String,
        /// What a pending write says, as `name: value`.
        preview?: Vec<String>,
        /// Get the approval by its id to read all of it.
        preview_truncated?: bool,
        decided_by?: String,
        note?: String,
        failure?: String,
    }

    pub(super) struct ApprovalPage {
        approvals: Vec<Approval>,
        next_after?: String,
    }
}

impl Operation for ListApprovals {
    type Output = ApprovalPage;
    const TITLE: &str = "List approvals";
    const DESCRIPTION: &str = "Held writes and the latest decisions, oldest first.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let status = self.status.map(|word| parse_status(&word.0)).transpose()?;
        let after = self.after.map_or(Ok(0), |after| number("after", &after.0))?;
        let limit = self.limit.0 as usize;
        let mut page = decode(&cx.send(wire::ApprovalsRequest::default()).await?)?.all;
        page.retain(|one| {
            one.id > after && may_see(cx.caller, one) && status.is_none_or(|status| one.status_at(cx.now) == status)
        });
        let has_more = page.len() > limit;
        page.truncate(limit);
        let request = wire::ApprovalsRequest {
            previews: page.iter().map(|one| one.id).collect(),
            ..wire::ApprovalsRequest::default()
        };
        let reply = cx.send(request).await?;
        let last = page.last().filter(|_| has_more);
        Ok(Reply::from(ApprovalPage {
            approvals: page.iter().map(|one| with_preview(one, &reply, cx.now)).collect(),
            next_after: last.map(|last| last.id.to_string()).unwrap_or_default(),
        }))
    }
}

impl Operation for GetApproval {
    type Output = Approval;
    const TITLE: &str = "Get an approval";
    const DESCRIPTION: &str = "One approval, with the whole held write while it is pending.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let id = number("id", &self.id.0)?;
        let request = wire::ApprovalsRequest {
            previews: vec![id],
            complete: true,
            ..wire::ApprovalsRequest::default()
        };
        let reply = cx.send(request).await?;
        one(cx, &reply, id)
    }
}

impl Operation for DecideApproval {
    type Output = Approval;
    const TITLE: &str = "Decide an approval";
    const DESCRIPTION: &str = "Execute or discard a held write. The first decision stands; check the returned status.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let id = number("id", &self.id.0)?;
        if self.decision == Decision::Approve {
            refuse_if_own(cx, id).await?;
        }
        let request = wire::DecideApprovalRequest {
            context: None,
            id,
            approve: self.decision == Decision::Approve,
            note: self.note.0,
        };
        let reply = cx.send(request).await?;
        one(cx, &reply, id)
    }
}

/// A node learns only some of the caller's credentials, so the owners of the two are compared here.
async fn refuse_if_own(cx: &Context<'_>, id: u64) -> Result<(), Fault> {
    let Some(own) = cx.caller.identity.owner.as_ref().filter(|own| !own.id.is_empty()) else {
        return Ok(());
    };
    let approvals = decode(&cx.send(wire::ApprovalsRequest::default()).await?)?;
    // Apply refuses the very same credential.
    let is_open = |one: &&domain::Approval| one.status == Status::Pending && one.requester.0 != cx.caller.principal;
    let Some(approval) = approvals.find(id).filter(is_open) else {
        return Ok(());
    };
    let request = wire::PeopleRequest {
        tenant: cx.tenant().to_owned(),
        authors: vec![approval.requester.0.clone()],
        ..Default::default()
    };
    if cx
        .send_meta(request)
        .await?
        .owners
        .values()
        .any(|owner| owner.id == own.id)
    {
        let what = "id: a write cannot be approved by its requester, under any credential; ask another administrator";
        return Err(Fault::validation("id", what));
    }
    Ok(())
}

impl Operation for StreamApprovals {
    type Output = ApprovalPage;
    const TITLE: &str = "Follow approvals";
    const DESCRIPTION: &str = "Server-sent events: approval_requested, approval_decided and lagged.";
    const EFFECT: Effect = Effect::Read;
    const PAYLOAD: Payload = Payload::Download;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let after = self.after.map(|after| number("after", &after.0)).transpose()?;
        let approvals = decode(&cx.send(wire::ApprovalsRequest::default()).await?)?;
        let first = format!("retry: 1000\n\n{}", events(&approvals, after, cx.caller));
        let follower = Follower {
            app: Arc::clone(cx.app),
            caller: cx.caller.clone(),
            last_event: approvals.last_event,
            end: Instant::now() + Duration::from_secs(self.wait.0.into()),
            _permit: Arc::clone(&cx.permit),
        };
        let chunks = stream::iter([first]).chain(stream::unfold(follower, |follower| Box::pin(follower.poll())));
        let mut response = http::Response::new(Body::from_stream(chunks.map(Ok::<String, Infallible>)));
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
        let mut reply = Reply::from(ApprovalPage::default());
        reply.file = Some(response);
        Ok(reply)
    }
}

/// An open stream. It is short, so that a client reconnects and its credential is checked again.
struct Follower {
    app: Arc<App>,
    caller: Caller,
    last_event: u64,
    end: Instant,
    _permit: Arc<Pass>,
}

impl Follower {
    /// The next chunk. A failure ends the stream, and the client's next request reports it.
    async fn poll(mut self) -> Option<(String, Self)> {
        if Instant::now() >= self.end || self.app.draining.is_cancelled() {
            return None;
        }
        tokio::time::sleep(POLL_EVERY).await;
        let request = wire::ApprovalsRequest {
            known_event: Some(self.last_event),
            ..wire::ApprovalsRequest::default()
        };
        let call = Call::new(String::new(), 0, Instant::now() + POLL_TIMEOUT, false);
        let reply = self.app.cluster.call(&self.caller, &call, request).await.ok()?;
        let mut chunk = ":\n\n".to_owned();
        if !reply.row.is_empty() {
            let approvals = decode(&reply).ok()?;
            chunk.push_str(&events(&approvals, Some(self.last_event), &self.caller));
            self.last_event = approvals.last_event;
        }
        Some((chunk, self))
    }
}

/// The events after a number. Each carries the approval as it is now.
fn events(approvals: &Approvals, after: Option<u64>, caller: &Caller) -> String {
    let mut text = String::new();
    let known = approvals.forgotten_event..=approvals.last_event;
    let resumed = after.filter(|after| known.contains(after));
    if resumed != after {
        text.push_str("event: lagged\ndata: {}\n\n");
    }
    let mut all = BTreeMap::new();
    for approval in approvals.all.iter().filter(|approval| may_see(caller, approval)) {
        all.insert(approval.id, ("approval_requested", approval));
        all.insert(approval.ended_event, ("approval_decided", approval));
    }
    // A pending approval's `ended_event` is 0, which is never in this range.
    for (event, (name, approval)) in all.range(resumed.unwrap_or(0).saturating_add(1)..) {
        let data = serde_json::json!(shown(approval, approval.status));
        text.push_str(&format!("id: {event}\nevent: {name}\ndata: {data}\n\n"));
    }
    // Otherwise a client would resume from before what is forgotten, and lag again.
    if all
        .last_key_value()
        .is_none_or(|(event, _)| *event < approvals.forgotten_event)
        && approvals.forgotten_event > 0
    {
        text.push_str(&format!("id: {}\n\n", approvals.forgotten_event));
    }
    text
}

fn may_see(caller: &Caller, approval: &domain::Approval) -> bool {
    caller.scopes.contains(KeyScopes::ADMIN_READ)
        || caller.scopes.contains(KeyScopes::ADMIN_WRITE)
        || approval.requester.0 == caller.principal
}

fn one(cx: &Context<'_>, reply: &wire::ApprovalsReply, id: u64) -> Result<Reply<Approval>, Fault> {
    let approvals = decode(reply)?;
    let found = approvals.find(id).filter(|approval| may_see(cx.caller, approval));
    let found = found.ok_or_else(|| Fault::new("not_found", format!("no approval '{id}'")))?;
    Ok(Reply::from(with_preview(found, reply, cx.now)))
}

fn with_preview(approval: &domain::Approval, reply: &wire::ApprovalsReply, now: Millis) -> Approval {
    let status = approval.status_at(now);
    let mut output = shown(approval, status);
    let preview = reply.previews.iter().find(|preview| preview.id == approval.id);
    if let Some(preview) = preview.filter(|_| status == Status::Pending) {
        output.preview.clone_from(&preview.lines);
        output.preview_truncated = preview.truncated;
    }
    output
}

fn shown(approval: &domain::Approval, status: Status) -> Approval {
    Approval {
        id: approval.id.to_string(),
        status: status.word().to_owned(),
        operation: approval.operation.clone(),
        namespace: approval.namespace.clone(),
        requester: approval.requester.0.clone(),
        created_at: approval.created_at.to_string(),
        expires_at: approval.expires_at().to_string(),
        decided_by: approval.decided_by.clone(),
        note: approval.note.clone(),
        failure: approval.failure.clone(),
        ..Approval::default()
    }
}

fn decode(reply: &wire::ApprovalsReply) -> Result<Approvals, Fault> {
    match decode_row(RowKind::Approvals, &reply.row) {
        Ok(Row::Approvals(approvals)) => Ok(approvals),
        _ => Err(Fault::internal()),
    }
}

fn number(field: &str, text: &str) -> Result<u64, Fault> {
    text.parse()
        .map_err(|_| Fault::validation(field, format!("field '{field}' is {text:?}, not a whole number")))
}

fn parse_status(word: &str) -> Result<Status, Fault> {
    Status::ALL
        .into_iter()
        .find(|status| status.word() == word)
        .ok_or_else(|| {
            let known = Status::ALL.map(Status::word).join(", ");
            Fault::validation("status", format!("field 'status' is {word:?}; use one of {known}"))
        })
}
