//! Runs an operation: authorisation, rate limit, arguments, the operation itself, the token budget, then the audit log.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::body::Body;
use futures::FutureExt as _;
use http::StatusCode;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::time::Instant;
use uuid::Uuid;
use waggle_domain::base::scope::Scope;
use waggle_formats::handoff::utc_offset_minutes;
use waggle_formats::redaction::MASKED;

use super::audience::{self, Resolved};
use super::context::{Context, Request, Surface, select_tenant};
use super::operation::{Access, Entry, ProjectUse};
use super::{agent, attribution, audited, directory, end_user, handles, members, registry, screening};
use crate::arguments::{Arguments, FieldKind, RecallFormat, drop_placeholders, fingerprint, normalize, validate};
use crate::auth::Caller;
use crate::cursor::{Left, Walk};
use crate::fault::Fault;
use crate::limits::Cost;
use crate::response::{Answer, CURSOR_BYTES_PER_ITEM, Fitted, UNPAGED_TOKENS_MAX};
use crate::route::Call;
use crate::state::App;
use crate::trace::{self, Phase};

pub(crate) struct Response {
    pub(crate) content: Fitted,
    /// Overrides the route's status.
    pub(crate) status: Option<StatusCode>,
    /// Replaces `content` for a download.
    pub(crate) file: Option<http::Response<Body>>,
}

/// `request` is awaited only once the caller is admitted, so that a refused caller's body is never read.
pub(crate) async fn execute(
    app: &Arc<App>,
    caller: &Caller,
    entry: &'static Entry,
    request: impl Future<Output = Result<Request, Fault>>,
) -> Result<Response, Fault> {
    let (caller, mut named) = (&*caller.for_scopes(entry.scopes()), None);
    trace::operation(entry.name);
    let running = AssertUnwindSafe(Box::pin(run(app, caller, entry, request, &mut named)));
    let result = running.catch_unwind().await.unwrap_or_else(|_| {
        tracing::error!(operation = entry.name, "a call panicked");
        metrics::counter!("waggle_call_panics_total").increment(1);
        Err(Fault::internal())
    });
    let content = result.as_ref().map(|response| &response.content);
    trace::outcome(result.as_ref().err());
    audited::record(app, caller, entry, named, content);
    result
}

/// Sets `named_id` to the memory, link or turn that the arguments name.
async fn run(
    app: &Arc<App>,
    caller: &Caller,
    entry: &'static Entry,
    request: impl Future<Output = Result<Request, Fault>>,
    named_id: &mut Option<[u8; 16]>,
) -> Result<Response, Fault> {
    caller.require(entry.scopes())?;
    caller.require_reach(entry.name, entry.reach)?;
    let cost = if entry.is_read_only() { Cost::Read } else { Cost::Write };
    let waiting = trace::time(Phase::Queue);
    let permit = Arc::new(app.rates.enter(caller, cost).await?);
    // An overloaded tenant's administrator must still be able to revoke a key.
    let _admitted = if entry.is_admin() {
        None
    } else {
        Some(app.rates.admit(caller).await?)
    };
    drop(waiting);
    if matches!(entry.access, Access::Operator(_)) {
        caller.require_operator()?;
    }
    let Request {
        surface,
        mut arguments,
        defaults,
        request_id,
        base_url,
        tenants,
        bounded,
        read_after,
        body,
    } = request.await?;
    let selected_tenant = tenants
        .iter()
        .try_fold(None, |selected, named| select_tenant(caller, selected, named))?;

    let caller = &*end_user::take(app, caller, entry, &defaults, &mut arguments).await?;
    normalize(&entry.fields, &mut arguments);
    if entry.is_tool {
        drop_placeholders(&entry.fields, &mut arguments);
    }
    let names_project = is_given(&arguments, "project") && arguments.get("project") != defaults.get("project");
    let names_budget = is_given(&arguments, "token_budget");
    add_defaults(entry, caller, defaults, &mut arguments);
    let asked_project = text_of(&arguments, "project").to_owned();
    let private = screening::screen(entry, &mut arguments)?;
    let is_agent = surface == Surface::Agent;
    let Resolved { caller, is_for_team } =
        Box::pin(audience::resolve(app, caller, entry, is_agent, bounded, &mut arguments)).await?;
    let caller = &*caller;
    let format = agent::choose_format(entry, surface, &mut arguments);
    // Programs read pages of any size; models do not.
    if let (Surface::Rest, Some(FieldKind::Integer { max, .. })) =
        (surface, entry.field("token_budget").map(|field| &field.kind))
        && !entry.is_for_model
        && format == RecallFormat::Json
    {
        arguments.entry("token_budget").or_insert((*max).into());
    }
    let now = app.clock.wall();
    let mut checked = validate(&entry.fields, &arguments, now)?;
    *named_id = id_named_by(&checked);
    let fingerprint = fingerprint(entry.name, &entry.fields, &arguments);
    let deadline = Instant::now() + app.limits.call_time_default();
    let mut cx = Context {
        app,
        caller,
        entry,
        registry: registry::all(),
        call: Call {
            is_agent,
            is_for_team,
            ..Call::new(request_id, fingerprint, deadline, !entry.is_read_only())
        },
        now,
        walk: None,
        scope: Scope {
            project: text_of(&arguments, "project").to_owned(),
            agent_id: text_of(&arguments, "agent_id").to_owned(),
            ..Scope::default()
        },
        names_project,
        names_budget,
        format,
        utc_offset_minutes: arguments
            .get("observed_at")
            .or_else(|| arguments.get("valid_from"))
            .and_then(Value::as_str)
            .map_or(0, utc_offset_minutes),
        base_url,
        selected_tenant,
        bounded: None,
        body: Mutex::new(body),
        permit,
    };
    if let Some(cursor) = checked.get("cursor").and_then(Value::as_str) {
        let walk = app.cursors.open(cursor, cx.cursor_binding(), now)?;
        // Relative times mean what they meant on the first page.
        checked = validate(&entry.fields, &arguments, walk.started)?;
        cx.walk = Some(walk);
    }
    let skipped = Box::pin(handles::resolve(&cx, &mut checked)).await?;
    *named_id = id_named_by(&checked);
    let owner = app.cluster.shard_of_tenant(&caller.tenant);
    let index = match read_after {
        Some(read_at) => app.read_points.open(&read_at, cx.tenant(), owner)?,
        None => Some(0),
    };
    // Replicas lag by different amounts, so later pages come from the leader.
    cx.bounded = owner.zip(index).filter(|_| bounded && cx.walk.is_none());

    let budget = checked.get("token_budget").and_then(Value::as_u64);
    let mut reply = match (entry.run)(&cx, checked).await {
        Err(fault) if fault.code == "not_a_member" => return Err(Box::pin(members::with_names(&cx, fault)).await),
        reply => reply?,
    };
    Box::pin(members::name_readers(&cx, &mut reply.answer)).await;
    let not_a_member = Box::pin(members::read_warning(&cx, &reply.answer)).await;
    reply.answer.warn(not_a_member);
    reply
        .answer
        .warn(Box::pin(members::rename_warning(&cx, &asked_project)).await);
    reply.answer.warn(private);
    reply
        .answer
        .warn(cx.call.is_masked.load(Ordering::Relaxed).then(|| MASKED.to_owned()));
    reply.answer.warn(skipped);
    if entry.project_use == ProjectUse::Stores {
        reply
            .answer
            .warn(Box::pin(directory::advice(&cx, &asked_project)).await);
    }
    Box::pin(attribution::add(&cx, &mut reply.answer)).await;
    let (link, counts_as_use) = (reply.answer.link.clone(), reply.answer.counts_as_use);
    let budget = budget.and_then(|budget| usize::try_from(budget).ok());
    let mut content = match reply.answer.token_budget.or(budget) {
        Some(tokens) if entry.is_paginated() => paginate(&cx, reply.answer, tokens),
        Some(tokens) => reply.answer.fit(tokens, None),
        None if format == RecallFormat::Text => agent::confirm(&cx, reply.answer.complete()),
        None if surface == Surface::Rest => reply.answer.complete(),
        None => reply.answer.fit(UNPAGED_TOKENS_MAX, None),
    };
    content.link = link;
    content.read_at = cx.call.write_point.lock().take().map(|point| cx.read_at(Some(&point)));
    if counts_as_use {
        app.uses.note(&caller.tenant, &content.shown);
    }
    Ok(Response {
        content,
        status: reply.status,
        file: reply.file,
    })
}

fn text_of<'a>(arguments: &'a Arguments, name: &str) -> &'a str {
    arguments.get(name).and_then(Value::as_str).unwrap_or_default()
}

fn is_given(arguments: &Arguments, name: &str) -> bool {
    match arguments.get(name) {
        None | Some(Value::Null) => false,
        Some(Value::String(text)) => !text.trim().is_empty(),
        Some(_) => true,
    }
}

fn add_defaults(entry: &Entry, caller: &Caller, defaults: Arguments, arguments: &mut Arguments) {
    for (name, value) in defaults {
        let applies = match name.as_str() {
            // A call for an end user has that user's project.
            "project" => entry.takes_defaults() && caller.identity.end_user.is_none(),
            // In a list, an agent would be a filter.
            _ => entry.project_use == ProjectUse::Stores,
        };
        if applies && entry.field(&name).is_some() && !is_given(arguments, &name) {
            arguments.insert(name, value);
        }
    }
}

fn id_named_by(arguments: &Arguments) -> Option<[u8; 16]> {
    ["node_id", "edge_id", "transcript_id"]
        .into_iter()
        .find_map(|field| Uuid::try_parse(arguments.get(field)?.as_str()?).ok())
        .map(Uuid::into_bytes)
}

fn paginate(cx: &Context<'_>, answer: Answer, tokens: usize) -> Fitted {
    let previous = cx.walk.clone().unwrap_or_else(|| Walk {
        started: cx.now,
        ..Walk::default()
    });
    let is_news = answer.is_news || previous.is_news;
    let seal = |shown: &[u32], left: Left, read_stamp: i64| {
        let walk = Walk {
            started: previous.started,
            read_stamp: cx.first_page_stamp().unwrap_or(read_stamp),
            left,
            is_news,
            // The cursor's list of shown items takes at most a quarter of the budget.
            position: previous.position.after(shown, tokens / CURSOR_BYTES_PER_ITEM),
        };
        cx.app.cursors.seal(&walk, cx.cursor_binding(), cx.now)
    };
    answer.fit(tokens, Some(&seal))
}
