//! Replaces the short handles of the plain-text form by ids, so that every operation accepts them.

use serde_json::Value;
use waggle_domain::base::handle::Handle;
use waggle_proto::wire::ResolveHandlesRequest;

use super::context::Context;
use crate::arguments::{Arguments, FieldKind};
use crate::fault::Fault;
use crate::model::id;
use crate::route::Call;

/// Asks the tenant's shard only if `arguments` contain a handle. Returns a warning if a deletion goes on without some of them.
pub(super) async fn resolve(cx: &Context<'_>, arguments: &mut Arguments) -> Result<Option<String>, Fault> {
    match resolve_all(cx, arguments).await {
        Err(fault) if fault.code == "not_found" && cx.entry.name == "delete_node" && arguments.contains_key("also") => {
            resolve_each(cx, arguments).await?.map(Some).ok_or(fault)
        }
        resolved => resolved.map(|()| None),
    }
}

/// An earlier deletion may have taken some of the lines that an agent still has, and that must not keep the others. Returns the
/// warning, or `None` if no item is left.
async fn resolve_each(cx: &Context<'_>, arguments: &mut Arguments) -> Result<Option<String>, Fault> {
    let mut named = Vec::from_iter(arguments.get("node_id").cloned());
    named.extend(arguments["also"].as_array().into_iter().flatten().cloned());
    let mut ids = Vec::new();
    let mut unknown = Vec::new();
    for value in named {
        let Some(handle) = value.as_str().and_then(Handle::parse) else {
            ids.push(value);
            continue;
        };
        match look_up(cx, vec![handle.0]).await {
            Ok(found) => ids.extend(found.iter().map(|bytes| Value::from(id(bytes)))),
            Err(fault) if fault.code == "not_found" => unknown.push(handle.to_string()),
            Err(fault) => return Err(fault),
        }
    }
    if ids.is_empty() {
        return Ok(None);
    }
    arguments.insert("node_id".to_owned(), ids.remove(0));
    arguments.insert("also".to_owned(), ids.into());
    Ok(Some(format!(
        "skipped: {} named nothing, so it is gone already or was miscopied",
        unknown.join(", ")
    )))
}

async fn look_up(cx: &Context<'_>, handles: Vec<u64>) -> Result<Vec<Vec<u8>>, Fault> {
    let request = ResolveHandlesRequest {
        handles,
        ..Default::default()
    };
    // A read of its own, whatever the operation is.
    let call = Call::new(cx.call.request_id.clone(), cx.call.fingerprint, cx.call.deadline, false);
    let mut caller = std::borrow::Cow::Borrowed(cx.caller);
    if cx.entry.is_admin() {
        caller = std::borrow::Cow::Owned(cx.caller.on_tenant(&cx.admin_tenant("")?));
    }
    Ok(cx.app.cluster.call(&caller, &call, request).await?.ids)
}

async fn resolve_all(cx: &Context<'_>, arguments: &mut Arguments) -> Result<(), Fault> {
    let mut found: Vec<(Handle, &mut Value)> = Vec::new();
    for (name, value) in arguments.iter_mut() {
        let values = match (cx.entry.field(name).map(|field| &field.kind), value) {
            (Some(FieldKind::Id), value) => std::slice::from_mut(value),
            (Some(FieldKind::List { item, .. }), Value::Array(values)) if matches!(**item, FieldKind::Id) => values,
            _ => continue,
        };
        found.extend(
            values
                .iter_mut()
                .filter_map(|value| Some((Handle::parse(value.as_str()?)?, value))),
        );
    }
    if found.is_empty() {
        return Ok(());
    }
    let resolved = look_up(cx, found.iter().map(|(handle, _)| handle.0).collect()).await?;
    for ((_, value), bytes) in found.into_iter().zip(&resolved) {
        *value = id(bytes).into();
    }
    Ok(())
}
