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

    /// A filter's tags. Traps are few among the facts, so the node picks them where it can.
    pub(crate) fn with_tag(types: &[Self], mut tags: Vec<String>) -> Vec<String> {
        let trap = Category::Trap.tag().to_owned();
        tags.extend((types == [Self::Trap] && !tags.contains(&trap)).then_some(trap));
        tags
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

    /// Drops the hits that only share a stored kind with a rule or a trap.
    pub(crate) fn retain(types: &[Self], found: &mut wire::QueryReply) {
        if types.iter().all(|wanted| matches!(wanted, Self::Stored(_))) {
            return;
        }
        let is_other = |hit: &mut wire::NodeHit| hit.memory.as_ref().is_some_and(|memory| !Self::admits(types, memory));
        for dropped in found.nodes.extract_if(.., is_other).filter_map(|hit| hit.memory) {
            found.ranking.retain(|hit| hit.id != dropped.id);
        }
    }
}
