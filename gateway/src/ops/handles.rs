//! Replaces the short handles of the plain-text form by ids, so that every operation accepts them.

use serde_json::Value;
use waggle_domain::base::handle::Handle;
use waggle_proto::wire::ResolveHandlesRequest;

use super::context::Context;
use crate::arguments::{Arguments, FieldKind};
use crate::fault::Fault;
use crate::model::id;
use crate::route::Call;

/// Asks the tenant's shard only if `arguments` contain a handle.
pub(super) async fn resolve(cx: &Context<'_>, arguments: &mut Arguments) -> Result<(), Fault> {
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
    let request = ResolveHandlesRequest {
        context: None,
        recalled_in: None,
        handles: found.iter().map(|(handle, _)| handle.0).collect(),
    };
    // A read of its own, whatever the operation is.
    let call = Call::new(cx.call.request_id.clone(), cx.call.fingerprint, cx.call.deadline, false);
    let resolved = cx.app.cluster.call(cx.caller, &call, request).await?;
    for ((_, value), bytes) in found.into_iter().zip(&resolved.ids) {
        *value = id(bytes).into();
    }
    Ok(())
}
