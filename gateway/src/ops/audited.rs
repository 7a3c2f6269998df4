//! What a finished call leaves in the audit log. Arguments and responses are never recorded, only IDs.

use waggle_domain::base::id::TenantId;
use waggle_domain::governance::audit::Chain;

use super::operation::{Access, Entry};
use super::registry::QUERIED;
use crate::audit::recorder::Group;
use crate::auth::Caller;
use crate::fault::Fault;
use crate::response::Fitted;
use crate::state::App;

/// `named` is the memory, link or turn that the arguments name.
pub(super) fn record(
    app: &App,
    caller: &Caller,
    entry: &Entry,
    named: Option<[u8; 16]>,
    result: Result<&Fitted, &Fault>,
) {
    let chain = if entry.is_admin() { Chain::Control } else { Chain::Data };
    let is_operator_call = matches!(entry.access, Access::Operator(_));
    let is_denied = result.is_err_and(|fault| matches!(fault.status, 403 | 429));
    // Cluster status and capabilities hold no tenant data, and monitoring polls them.
    if !is_denied && entry.is_read_only() && (is_operator_call || entry.scopes().words().is_empty()) {
        return;
    }
    let response = result
        .ok()
        .filter(|_| entry.is_admin())
        .map(|content| &content.structured);
    let named_tenant = response.and_then(|response| response["tenant_id"].as_str()?.parse::<TenantId>().ok());
    if let Some(tenant) = &named_tenant {
        for chain in Chain::ALL {
            app.audit.touch(tenant, chain);
        }
    }
    // It proposes nothing, but has searched the tenant's text.
    let is_search = entry.has_searching_dry_run && response.is_some_and(|response| response["dry_run"] == true);
    let tenant = named_tenant.as_ref().filter(|_| is_search).unwrap_or(&caller.tenant);
    let (status, (event_type, resource_type)) = match result {
        Err(_) if is_denied => ("denied", ("permission.denied", "operation")),
        Err(_) => ("failed", ("operation.failed", "operation")),
        Ok(_) if is_search => ("ok", ("erase.searched", "graph")),
        Ok(_) if caller.identity.is_viewer && entry.read_event == QUERIED => ("ok", (QUERIED.0, "view")),
        Ok(_) if entry.is_read_only() => ("ok", entry.read_event),
        // Nodes carry these out under their own name, or without any command.
        Ok(_) if is_operator_call => ("ok", ("cluster.operation", "cluster")),
        // Apply has written the event.
        Ok(_) => return app.audit.touch(&caller.tenant, chain),
    };
    let group = Group {
        actor: caller.principal.clone(),
        operation: entry.name,
        event_type,
        resource_type,
        status,
        error_code: result.err().map_or("", |fault| fault.code),
    };
    let shown = result
        .iter()
        .flat_map(|content| content.shown.iter().chain(&content.shown_turns));
    let ids = named.into_iter().chain(shown.copied());
    app.audit.note(tenant, chain, group, app.clock.wall(), ids);
}
