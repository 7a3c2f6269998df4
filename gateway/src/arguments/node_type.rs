//! The kind of a memory as an argument. Beside the stored kinds, it may be one of the project page's words.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};
use waggle_domain::base::kind::Kind;
use waggle_domain::graph::attributes::{Category, MemoryAttributes};
use waggle_proto::wire;

use super::types::schema;

const RULE: &str = "rule";
const TRAP: &str = "trap";

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum NodeType {
    Stored(Kind),
    /// A concept in that category. As a filter, also a requirement or a preference.
    Rule,
    /// A fact in that category.
    Trap,
}

schema!([] NodeType, |_| {
    let words: Vec<&str> = Kind::ALL.iter().map(|kind| kind.word()).chain([RULE, TRAP]).collect();
    json!({"type": "string", "enum": words})
});

impl<'de> Deserialize<'de> for NodeType {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match String::deserialize(deserializer)?.as_str() {
            RULE => Ok(Self::Rule),
            TRAP => Ok(Self::Trap),
            other => other.parse().map(Self::Stored).map_err(D::Error::custom),
        }
    }
}

impl NodeType {
    /// The number under which it is stored.
    pub(crate) fn kind(self) -> u32 {
        let kind = match self {
            Self::Stored(kind) => kind,
            Self::Rule => Kind::Concept,
            Self::Trap => Kind::Fact,
        };
        kind.number().into()
    }

    /// The attributes with which it is stored.
    pub(crate) fn attributes(self) -> MemoryAttributes {
        match self {
            Self::Stored(_) => MemoryAttributes::default(),
            Self::Rule => MemoryAttributes::default().in_category(Category::Rule),
            Self::Trap => MemoryAttributes::default().in_category(Category::Trap),
        }
    }

    /// The stored kinds among which a node looks for these. [`Self::admits`] has the last word.
    pub(crate) fn kinds(types: &[Self]) -> Vec<u32> {
        // An imported rule is a note.
        let others = [Kind::Preference, Kind::Note].map(Self::Stored).into_iter();
        let others = others.filter(|_| types.contains(&Self::Rule));
        types.iter().copied().chain(others).map(Self::kind).collect()
    }

    /// A search for only these types.
    pub(crate) fn search(types: &[Self]) -> wire::QueryRequest {
        let mut request = wire::QueryRequest::default();
        for wanted in types {
            match wanted {
                Self::Stored(_) => request.kinds.push(wanted.kind()),
                Self::Rule => {
                    request.kinds.push(Self::Stored(Kind::Preference).kind());
                    request.rules = true;
                }
                Self::Trap => request.traps = true,
            }
        }
        request
    }

    pub(crate) fn admits(types: &[Self], memory: &wire::Memory) -> bool {
        let attributes = crate::model::attributes(memory);
        let is = |kind: Kind| memory.kind == u32::from(kind.number());
        types.is_empty()
            || types.iter().any(|wanted| match wanted {
                Self::Stored(kind) => is(*kind),
                Self::Rule => is(Kind::Preference) || attributes.is(Category::Rule),
                Self::Trap => attributes.is(Category::Trap),
            })
    }
}
