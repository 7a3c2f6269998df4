//! Operation arguments: the field types that inputs are declared with, and the one path from a client's JSON to a typed
//! input. [`normalize`] repairs how a value is spelled; [`validate`] enforces the schema and fills in defaults.

mod field;
mod node_type;
mod normalize;
pub(crate) mod times;
mod types;
mod validate;

use serde_json::{Map, Value};
use waggle_domain::base::order::Order as _;
use waggle_formats::check::canonical_metadata;
use xxhash_rust::xxh3::Xxh3;

pub(crate) use field::{Field, FieldKind, Visibility, fields_of};
pub(crate) use node_type::NodeType;
pub(crate) use normalize::{drop_placeholders, normalize};
pub(crate) use types::*;
pub(crate) use validate::{unknown_field, validate};

pub(crate) type Arguments = Map<String, Value>;

/// Identifies a call for cursors and idempotent retries. Field order, explicit defaults and the page position do not
/// count. Nodes store the result with the request id, so it must stay the same across releases.
pub(crate) fn fingerprint(operation: &str, fields: &[Field], arguments: &Arguments) -> u64 {
    let counts = |name: &str, value: &Value| {
        let field = fields.iter().find(|field| field.name == name);
        !field.is_some_and(|field| field.positions_page || field.is_secret || field.is_default(value))
    };
    let mut counted: Vec<_> = arguments.iter().filter(|(name, value)| counts(name, value)).collect();
    counted.order_by_key(|(name, _)| *name);
    let mut hasher = Xxh3::new();
    hasher.update(operation.as_bytes());
    for (name, value) in counted {
        let text = match value {
            Value::Object(_) => canonical_metadata(value),
            _ => value.to_string(),
        };
        hasher.update(format!("\0{name}\0{text}").as_bytes());
    }
    hasher.digest()
}
