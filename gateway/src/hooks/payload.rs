//! What a hook sees of each request, and what it may change.

use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use waggle_formats::check::{canonical_metadata, check_metadata};
use waggle_proto::wire::pending_write::Kind;
use waggle_proto::wire::{DecomposeRequest, PendingWrite, Scope, StoreMemoryRequest, TagList, UpdateMemoryRequest};

use crate::fault::Fault;

/// A request that passes through the `pre_store` hooks.
pub(crate) trait Hooked: Send + Sync {
    fn operation(&self) -> &'static str;

    /// `None` if only the node knows it.
    fn scope(&self) -> Option<&Scope>;

    fn to_pending(&self) -> PendingWrite;

    /// Takes over the node's redacted copy.
    fn replace(&mut self, write: PendingWrite) -> Result<(), Fault>;

    fn payload(&self) -> Value;

    /// Applies a JSON merge patch to the payload. An invalid patch changes nothing.
    fn modify(&mut self, delta: Map<String, Value>) -> Result<(), String>;
}

macro_rules! pending {
    ($variant:ident) => {
        fn to_pending(&self) -> PendingWrite {
            PendingWrite {
                kind: Some(Kind::$variant(self.clone())),
            }
        }

        fn replace(&mut self, write: PendingWrite) -> Result<(), Fault> {
            let Some(Kind::$variant(request)) = write.kind else {
                return Err(Fault::internal());
            };
            *self = request;
            Ok(())
        }
    };
}

impl Hooked for StoreMemoryRequest {
    pending!(Store);

    fn operation(&self) -> &'static str {
        "store_node"
    }

    fn scope(&self) -> Option<&Scope> {
        self.scope.as_ref()
    }

    fn payload(&self) -> Value {
        without_nulls(json!({
            "label": self.label,
            "content": self.content,
            "tags": self.tags,
            "metadata": object(&self.metadata),
            "transcript": self.transcript,
            "source_prompt": given(&self.source_prompt),
        }))
    }

    fn modify(&mut self, delta: Map<String, Value>) -> Result<(), String> {
        let allowed = ["label", "content", "tags", "metadata", "transcript", "source_prompt"];
        let payload = patched(self.payload(), delta, &allowed)?;
        let (label, content): (String, String) = (field(&payload, "label")?, field(&payload, "content")?);
        let tags: Option<Vec<String>> = field(&payload, "tags")?;
        let transcript: Option<String> = field(&payload, "transcript")?;
        let source_prompt: Option<String> = field(&payload, "source_prompt")?;
        self.metadata = metadata(&payload)?.unwrap_or_default();
        self.source_prompt = source_prompt.unwrap_or_default();
        (self.label, self.content, self.tags) = (label, content, tags.unwrap_or_default());
        if transcript != self.transcript {
            // The offsets referred to the old text.
            (self.transcript, self.span_start, self.span_end) = (transcript, None, None);
        }
        Ok(())
    }
}

impl Hooked for UpdateMemoryRequest {
    pending!(Update);

    fn operation(&self) -> &'static str {
        "update_node"
    }

    fn scope(&self) -> Option<&Scope> {
        None
    }

    fn payload(&self) -> Value {
        let tags = self.tags.as_ref().map(|list| &list.tags);
        let metadata = self.metadata.as_deref().map(object);
        without_nulls(json!({
            "label": self.label,
            "content": self.content,
            "tags": tags,
            "metadata": metadata,
            "reason": given(&self.note),
        }))
    }

    fn modify(&mut self, delta: Map<String, Value>) -> Result<(), String> {
        let payload = patched(
            self.payload(),
            delta,
            &["label", "content", "tags", "metadata", "reason"],
        )?;
        let label: Option<String> = field(&payload, "label")?;
        let content: Option<String> = field(&payload, "content")?;
        let tags: Option<Vec<String>> = field(&payload, "tags")?;
        let reason: Option<String> = field(&payload, "reason")?;
        self.metadata = metadata(&payload)?;
        self.note = reason.unwrap_or_default();
        (self.label, self.content) = (label, content);
        self.tags = tags.map(|tags| TagList { tags });
        Ok(())
    }
}

impl Hooked for DecomposeRequest {
    pending!(Decompose);

    fn operation(&self) -> &'static str {
        "decompose_and_store"
    }

    fn scope(&self) -> Option<&Scope> {
        self.scope.as_ref()
    }

    fn payload(&self) -> Value {
        without_nulls(json!({"content": self.content, "context": given(&self.about)}))
    }

    fn modify(&mut self, delta: Map<String, Value>) -> Result<(), String> {
        let payload = patched(self.payload(), delta, &["content", "context"])?;
        let context: Option<String> = field(&payload, "context")?;
        self.content = field(&payload, "content")?;
        self.about = context.unwrap_or_default();
        Ok(())
    }
}

fn given(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

fn object(metadata: &str) -> Value {
    serde_json::from_str(metadata).unwrap_or_else(|_| json!({}))
}

fn without_nulls(mut payload: Value) -> Value {
    if let Some(members) = payload.as_object_mut() {
        members.retain(|_, value| !value.is_null());
    }
    payload
}

pub(super) fn patched(mut payload: Value, delta: Map<String, Value>, allowed: &[&str]) -> Result<Value, String> {
    if delta.keys().any(|key| !allowed.contains(&key.as_str())) {
        return Err(format!("may change only {}", allowed.join(", ")));
    }
    merge(&mut payload, Value::Object(delta));
    Ok(payload)
}

/// JSON merge patch (RFC 7386). The parser has limited the depth of `patch`.
fn merge(target: &mut Value, patch: Value) {
    let changes = match patch {
        Value::Object(changes) => changes,
        other => {
            *target = other;
            return;
        }
    };
    let mut members = match target.take() {
        Value::Object(members) => members,
        _ => Map::new(),
    };
    for (key, change) in changes {
        if change.is_null() {
            members.shift_remove(&key);
        } else {
            merge(members.entry(key).or_insert(Value::Null), change);
        }
    }
    *target = Value::Object(members);
}

pub(super) fn field<T: DeserializeOwned>(payload: &Value, name: &str) -> Result<T, String> {
    T::deserialize(&payload[name]).map_err(|_| format!("removed {name} or gave it the wrong type"))
}

/// The node stores metadata as it receives it, so it is checked here.
fn metadata(payload: &Value) -> Result<Option<String>, String> {
    let text = payload.get("metadata").map(canonical_metadata);
    check_metadata(text.as_deref().unwrap_or_default()).map_err(|why| format!("returned invalid metadata: {why}"))?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delta_is_a_merge_patch_and_an_invalid_one_changes_nothing() {
        let original = StoreMemoryRequest {
            label: "L".to_owned(),
            content: "C".to_owned(),
            metadata: r#"{"a":1,"b":{"c":2}}"#.to_owned(),
            ..StoreMemoryRequest::default()
        };
        let modified = |delta: Value| {
            let mut request = original.clone();
            let result = request.modify(delta.as_object().cloned().unwrap());
            (request, result.is_ok())
        };
        let (request, is_ok) = modified(json!({"content": "B", "metadata": {"a": null, "b": {"a": 3}}}));
        assert!(is_ok && request.label == "L" && request.content == "B");
        assert_eq!(request.metadata, r#"{"b":{"a":3,"c":2}}"#);
        for delta in [
            json!({"content": "B", "namespace": "other"}),
            json!({"content": "B", "label": null}),
            json!({"content": "B", "tags": [1]}),
            json!({"content": "B", "metadata": "text"}),
        ] {
            assert_eq!(modified(delta), (original.clone(), false));
        }
    }
}
