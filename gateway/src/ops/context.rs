//! What an adapter passes to `execute`, and what a running operation can use.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use http::{HeaderMap, Uri};
use parking_lot::Mutex;
use waggle_domain::base::id::{BadTenantId, TenantId};
use waggle_domain::base::time::Millis;
use waggle_proto::wire::{CallContext, ReadPoint};

use super::operation::Entry;
use crate::arguments::{Arguments, RecallFormat};
use crate::auth::Caller;
use crate::cursor::{Binding, Position, Walk};
use crate::fault::Fault;
use crate::limits::Pass;
use crate::response::Item;
use crate::route::{Call, MetaRpc, TenantRpc};
use crate::state::App;

/// Where a call arrived. That decides only its default format, its default page size, and whether a model is known to make it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Surface {
    Mcp,
    /// MCP, at the endpoint whose default format is text, and whose deletions also hide what repeats the item.
    Agent,
    Rest,
}

/// A call as an adapter received it.
pub(crate) struct Request {
    pub(crate) surface: Surface,
    pub(crate) arguments: Arguments,
    /// What the connection gives where the call does not.
    pub(crate) defaults: Arguments,
    /// The caller's idempotency key, or the id of the HTTP request.
    pub(crate) request_id: String,
    /// Where the caller reaches this gateway.
    pub(crate) base_url: String,
    /// Tenants that the query string of an admin request selects.
    pub(crate) tenants: Vec<String>,
    /// Any replica may respond.
    pub(crate) bounded: bool,
    /// The `read_at` that a bounded response must not precede.
    pub(crate) read_after: Option<String>,
    pub(crate) body: Option<RawBody>,
}

impl Request {
    pub(crate) fn new(surface: Surface, arguments: Arguments, request_id: String) -> Self {
        Self {
            surface,
            arguments,
            defaults: Arguments::new(),
            request_id,
            base_url: String::new(),
            tenants: Vec::new(),
            bounded: false,
            read_after: None,
            body: None,
        }
    }
}

/// The unread body of an upload.
#[derive(Default)]
pub(crate) struct RawBody {
    pub(crate) uri: Uri,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Body,
}

/// An authorised call with valid arguments.
pub(crate) struct Context<'a> {
    pub(super) app: &'a Arc<App>,
    pub(super) caller: &'a Caller,
    pub(super) entry: &'static Entry,
    /// Every registered operation.
    pub(super) registry: &'static [Entry],
    pub(super) call: Call,
    pub(super) now: Millis,
    /// How the reply is laid out.
    pub(super) format: RecallFormat,
    /// The project and the agent that the call means.
    pub(super) scope: waggle_domain::base::scope::Scope,
    /// Whether the caller named a project, other than the connection's default.
    pub(super) names_project: bool,
    /// Whether the caller named a token budget.
    pub(super) names_budget: bool,
    /// The offset with which the argument `observed_at` was written.
    pub(super) utc_offset_minutes: i32,
    /// Where the previous page ended; None on the first page.
    pub(super) walk: Option<Walk>,
    pub(super) base_url: String,
    pub(super) selected_tenant: Option<TenantId>,
    /// The shard that may respond from any replica, and the log index which that replica must have applied.
    pub(super) bounded: Option<(u32, u64)>,
    pub(super) body: Mutex<Option<RawBody>>,
    /// The call's concurrency permit. A streamed response holds it until it ends.
    pub(super) permit: Arc<Pass>,
}

impl Context<'_> {
    /// A page of Studio by its title, with its link. A chat user has installed no command line.
    pub(super) fn studio_page(&self, title: &str) -> String {
        format!(
            "Studio's {title} ({}/studio/#page={})",
            self.base_url,
            title.to_lowercase()
        )
    }

    /// The same call on behalf of another caller, without its body.
    pub(super) fn for_caller<'b>(&'b self, caller: &'b Caller) -> Context<'b> {
        Context {
            caller,
            call: self.call.clone(),
            scope: self.scope.clone(),
            walk: self.walk.clone(),
            base_url: self.base_url.clone(),
            selected_tenant: self.selected_tenant.clone(),
            body: Mutex::new(None),
            permit: Arc::clone(&self.permit),
            ..*self
        }
    }

    /// Sends a request to the tenant's shard.
    pub(super) async fn send<R: TenantRpc>(&self, request: R) -> Result<R::Response, Fault> {
        self.app.cluster.call(self.caller, &self.call, request).await
    }

    /// Sends a read that any replica may serve if the caller allows it. `request` gets whether the attempt is bounded, and
    /// the log index to wait for.
    pub(super) async fn send_read<R: TenantRpc>(
        &self,
        request: impl Fn(bool, u64) -> R + Sync,
    ) -> Result<R::Response, Fault> {
        let call = Call {
            bounded: self.bounded.is_some(),
            is_recall: self.bounded.is_none(),
            ..self.call.clone()
        };
        let (shard, index) = self.bounded.unzip();
        let attempt = |context: &CallContext, _| request(shard == Some(context.shard), index.unwrap_or(0));
        self.app.cluster.call_with(self.caller, &call, attempt).await
    }

    /// Sends a request to the meta shard.
    pub(super) async fn send_meta<R: MetaRpc>(&self, request: R) -> Result<R::Response, Fault> {
        self.app.cluster.meta(request).await
    }

    /// As [`Self::send_meta`], for a request that takes longer than a lookup.
    pub(super) async fn send_meta_within<R: MetaRpc>(
        &self,
        timeout: Duration,
        request: R,
    ) -> Result<R::Response, Fault> {
        let timeout = timeout.min(self.app.limits.call_time_max());
        self.app.cluster.meta_within(timeout, request).await
    }

    pub(super) fn tenant(&self) -> &str {
        self.caller.tenant.as_str()
    }

    pub(super) fn principal(&self) -> String {
        self.caller.principal.clone()
    }

    /// The tenant of an admin call: `named`, else the one in the query string, else the caller's.
    pub(super) fn admin_tenant(&self, named: &str) -> Result<TenantId, Fault> {
        let tenant = select_tenant(self.caller, self.selected_tenant.clone(), named)?;
        Ok(tenant.unwrap_or_else(|| self.caller.tenant.clone()))
    }

    pub(super) fn take_body(&self) -> RawBody {
        self.body.lock().take().unwrap_or_default()
    }

    pub(super) fn read_at(&self, point: Option<&ReadPoint>) -> String {
        point
            .map(|point| self.app.read_points.seal(point, self.tenant()))
            .unwrap_or_default()
    }

    /// The time as of which the first page was read; later pages read the same state.
    pub(super) fn first_page_stamp(&self) -> Option<i64> {
        self.walk
            .as_ref()
            .map(|walk| walk.read_stamp)
            .filter(|stamp| *stamp != 0)
    }

    /// Removes the items that earlier pages showed.
    pub(super) fn unseen(&self, items: impl IntoIterator<Item = Item>) -> Vec<Item> {
        let items = items.into_iter();
        match self.walk.as_ref().map(|walk| &walk.position) {
            None => items.collect(),
            Some(Position::Shown(shown)) => items.filter(|item| !shown.contains(&item.hash)).collect(),
            Some(Position::Offset(offset)) => items.skip(*offset as usize).collect(),
            // Only listings issue such cursors.
            Some(Position::Behind(..)) => Vec::new(),
        }
    }

    /// How many items the earlier pages had.
    pub(super) fn shown_count(&self) -> u32 {
        match self.walk.as_ref().map(|walk| &walk.position) {
            Some(Position::Shown(shown)) => shown.len() as u32,
            Some(Position::Offset(offset)) => *offset,
            None | Some(Position::Behind(..)) => 0,
        }
    }

    pub(super) fn cursor_binding(&self) -> Binding<'_> {
        Binding {
            tenant: self.tenant(),
            key_id: &self.caller.key_id,
            tool: self.entry.name,
            arguments: self.call.fingerprint,
        }
    }
}

/// Adds `named` to the tenant selected so far. Both must agree, and only an operator may select another tenant.
pub(super) fn select_tenant(
    caller: &Caller,
    selected: Option<TenantId>,
    named: &str,
) -> Result<Option<TenantId>, Fault> {
    if named.is_empty() {
        return Ok(selected);
    }
    if let Some(other) = selected.filter(|other| other.as_str() != named) {
        let what = format!("the request names tenant '{other}' and another one; name only one");
        return Err(Fault::validation("tenant_id", what));
    }
    let tenant: TenantId = named
        .parse()
        .map_err(|why: BadTenantId| Fault::validation("tenant_id", why.to_string()))?;
    if tenant != caller.tenant {
        caller.require_operator()?;
    }
    Ok(Some(tenant))
}
