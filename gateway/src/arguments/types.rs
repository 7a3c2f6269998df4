//! Field types of operation inputs. Each puts its limits into its JSON schema, which validation then enforces.
//!
//! Schema extensions for `#[schemars(extend(...))]`:
//!
//! | Key | Meaning |
//! |---|---|
//! | `default` | Filled in when the field is absent. Booleans default to false |
//! | `x-hidden` | Accepted, but left out of MCP tool schemas |
//! | `x-keep-empty` | `""` is a value, not an absent field |
//! | `x-period-end` | A time that names a day, a week or a month means its last moment |
//! | `x-page-position` | May change between the pages of one listing |
//! | `x-aliases` | Further spellings of enum values |

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};
use uuid::Uuid;
use waggle_config::limits::{
    CURSOR_BYTES_MAX, LABEL_BYTES_MAX, METADATA_BYTES_MAX, SCOPE_PART_BYTES_MAX, TAG_BYTES_MAX, TAGS_MAX,
    TOKEN_BUDGET_DEFAULT, TOKEN_BUDGET_MAX, TOKEN_BUDGET_MIN,
};
use waggle_domain::base::kind::Relationship;
use waggle_domain::base::time::Millis;
use waggle_proto::wire;

use crate::model::BRIEF_CONTENT_BYTES;

macro_rules! schema {
    ([$($generics:tt)*] $type:ty, |$generator:pat_param| $schema:expr) => {
        impl<$($generics)*> JsonSchema for $type {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                std::any::type_name::<Self>().into()
            }

            fn json_schema($generator: &mut SchemaGenerator) -> Schema {
                let schema: Value = $schema;
                Schema::try_from(schema).unwrap_or_default()
            }
        }
    };
}

pub(super) use schema;

/// At most `MAX` bytes of UTF-8.
#[derive(Deserialize)]
pub(crate) struct Text<const MAX: usize>(pub(crate) String);
schema!([const MAX: usize] Text<MAX>, |_| json!({"type": "string", "x-max-bytes": MAX}));

/// [`Text`] that defaults to `""`.
#[derive(Deserialize)]
pub(crate) struct OptionalText<const MAX: usize>(pub(crate) String);
schema!([const MAX: usize] OptionalText<MAX>, |_| json!({"type": "string", "x-max-bytes": MAX, "default": ""}));

/// [`OptionalText`] for names and query parameters, where too long a value is a 400 and not a 413.
#[derive(Deserialize)]
pub(crate) struct Name<const MAX: usize>(pub(crate) String);
schema!([const MAX: usize] Name<MAX>, |_| {
    json!({"type": "string", "x-max-bytes": MAX, "x-name": true, "default": ""})
});

/// One line without control characters.
#[derive(Deserialize)]
#[serde(from = "String")]
pub(crate) struct Label(pub(crate) String);
schema!([] Label, |_| json!({"type": "string", "x-max-bytes": LABEL_BYTES_MAX}));

impl From<String> for Label {
    fn from(text: String) -> Self {
        let line = text.replace(['\n', '\r', '\t'], " ").replace(char::is_control, "");
        Self(line.trim().to_owned())
    }
}

const NO_DEFAULT: usize = usize::MAX;

#[derive(Clone, Copy, Deserialize)]
pub(crate) struct Int<const MIN: usize, const MAX: usize, const DEFAULT: usize = NO_DEFAULT>(pub(crate) u32);
schema!([const MIN: usize, const MAX: usize, const DEFAULT: usize] Int<MIN, MAX, DEFAULT>, |_| {
    let default = (DEFAULT != NO_DEFAULT).then_some(DEFAULT);
    json!({"type": "integer", "minimum": MIN, "maximum": MAX, "default": default})
});

/// The version of a memory or link.
pub(crate) type Version = Int<1, { u32::MAX as usize }>;
pub(crate) type TokenBudget = Int<TOKEN_BUDGET_MIN, TOKEN_BUDGET_MAX, TOKEN_BUDGET_DEFAULT>;

/// Steps of a traversal. A negative number means 0.
#[derive(Deserialize)]
pub(crate) struct Depth(pub(crate) u32);
schema!([] Depth, |_| json!({"type": "integer", "x-clamped": true}));

#[derive(Deserialize)]
pub(crate) struct List<T, const MAX: usize>(pub(crate) Vec<T>);
schema!([T: JsonSchema, const MAX: usize] List<T, MAX>, |generator| {
    json!({"type": "array", "items": generator.subschema_for::<T>(), "maxItems": MAX})
});

pub(crate) type Tags = List<Text<TAG_BYTES_MAX>, TAGS_MAX>;

impl<const BYTES: usize, const MAX: usize> List<Text<BYTES>, MAX> {
    pub(crate) fn into_strings(self) -> Vec<String> {
        self.0.into_iter().map(|text| text.0).collect()
    }
}

/// A hyphenated UUID. `execute` has replaced a handle by then.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Id(pub(crate) [u8; 16]);
schema!([] Id, |_| json!({"type": "string", "format": "uuid"}));

impl Id {
    pub(crate) fn to_vec(self) -> Vec<u8> {
        self.0.to_vec()
    }
}

impl<'de> Deserialize<'de> for Id {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let id = Uuid::try_parse(&String::deserialize(deserializer)?).map_err(D::Error::custom)?;
        Ok(Self(id.into_bytes()))
    }
}

/// Unix milliseconds. Validation resolves the spellings of [`super::times`].
#[derive(Clone, Copy, Deserialize)]
pub(crate) struct Time(pub(crate) i64);
schema!([] Time, |_| json!({"type": "string", "x-time": true}));

impl Time {
    pub(crate) const fn millis(self) -> Millis {
        Millis(self.0)
    }
}

/// An opaque JSON object, in the canonical text form that is stored.
#[derive(Deserialize)]
pub(crate) struct Metadata(pub(crate) String);
schema!([] Metadata, |_| json!({"type": "object", "x-max-bytes": METADATA_BYTES_MAX}));

/// A word of a domain vocabulary, as its stored number.
macro_rules! vocabulary {
    ($name:ident, $domain:ty) => {
        pub(crate) struct $name(pub(crate) u32);
        schema!([] $name, |_| {
            json!({"type": "string", "enum": <$domain>::ALL.iter().map(|value| value.word()).collect::<Vec<_>>()})
        });

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let value: $domain = String::deserialize(deserializer)?.parse().map_err(D::Error::custom)?;
                Ok(Self(value.number().into()))
            }
        }
    };
}

vocabulary!(EdgeType, Relationship);

pub(crate) type ScopePart = OptionalText<SCOPE_PART_BYTES_MAX>;

// Where a memory belongs.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct Scope<T = ScopePart> {
    project: T,
    agent_id: T,
    session_id: T,
}

/// A scope in a query string.
pub(crate) type ScopeFilter = Scope<Name<SCOPE_PART_BYTES_MAX>>;

impl Scope {
    pub(crate) fn into_wire(self) -> wire::Scope {
        let (project, agent_id, session_id) = (self.project.0, self.agent_id.0, self.session_id.0);
        wire::Scope {
            project,
            agent_id,
            session_id,
        }
    }
}

impl ScopeFilter {
    pub(crate) fn into_wire(self) -> wire::Scope {
        let (project, agent_id, session_id) = (self.project.0, self.agent_id.0, self.session_id.0);
        wire::Scope {
            project,
            agent_id,
            session_id,
        }
    }
}

/// The `next_cursor` of the previous page. `execute` opens it.
#[derive(Deserialize)]
pub(crate) struct Cursor(#[expect(dead_code, reason = "read from the arguments by `execute`")] String);
schema!([] Cursor, |_| json!({"type": "string", "x-max-bytes": CURSOR_BYTES_MAX, "x-page-position": true}));

// Makes an operation paginated.
#[derive(Deserialize, JsonSchema)]
#[expect(dead_code, reason = "read from the arguments by `execute`")]
pub(crate) struct Paging<Budget = TokenBudget> {
    token_budget: Budget,
    cursor: Option<Cursor>,
}

impl<const MIN: usize, const MAX: usize, const DEFAULT: usize> Paging<Int<MIN, MAX, DEFAULT>> {
    pub(crate) const fn bytes(&self) -> u32 {
        self.token_budget.0 * crate::response::BYTES_PER_TOKEN as u32
    }
}

impl Paging {
    /// Bytes that a long turn is cut to. They grow with a budget above the default.
    pub(crate) fn excerpt_bytes(&self) -> u32 {
        let budget = TOKEN_BUDGET_DEFAULT.max(self.token_budget.0 as usize);
        (BRIEF_CONTENT_BYTES * budget / TOKEN_BUDGET_DEFAULT) as u32
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(extend("default" = "json"))]
pub(crate) enum RecallFormat {
    Json,
    Text,
}
