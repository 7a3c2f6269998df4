//! Conditions on metadata, such as `{"OR": [{"priority": {"gte": 3}}, {"status": {"in": ["open"]}}]}`.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Map, Value};
use waggle_domain::graph::attributes::Annotated;
use waggle_domain::graph::memory::Memory;

use super::metadata::{self, Ordered, metadata_tags};

const BYTES_MAX: usize = 16 * 1024;
/// Of `AND`, `OR` and `NOT` within each other.
const DEPTH_MAX: usize = 8;
const COMPARISONS_MAX: usize = 64;
const GROUPS: [&str; 3] = ["AND", "OR", "NOT"];
const OPERATORS: [&str; 8] = ["eq", "ne", "in", "nin", "gt", "gte", "lt", "lte"];

/// The tags of those members of an equality filter that look like conditions.
pub fn tags_like_conditions(metadata: &str) -> Vec<String> {
    let mut members: Map<String, Value> = serde_json::from_str(metadata).unwrap_or_default();
    members.retain(|key, value| GROUPS.contains(&key.as_str()) || has_operator(value));
    members.iter().map(|(key, value)| metadata::tag(key, value)).collect()
}

fn has_operator(value: &Value) -> bool {
    let mut names = value.as_object().into_iter().flat_map(Map::keys);
    names.any(|name| OPERATORS.contains(&name.trim_start_matches('$')))
}

/// The tags and the condition of a filter, for memories that are read without the index.
#[derive(Debug)]
pub struct TagFilter {
    tags: Vec<String>,
    condition: Option<Arc<Condition>>,
}

impl TagFilter {
    pub fn new(tags: &[String], condition: Option<Arc<Condition>>) -> Self {
        let tags = tags.iter().map(|tag| tag.to_lowercase()).collect();
        Self { tags, condition }
    }

    /// Whether a memory has all the tags and meets the condition.
    pub fn passes(&self, memory: &Memory) -> bool {
        if self.tags.is_empty() && self.condition.is_none() {
            return true;
        }
        let mut own = metadata_tags(&memory.metadata);
        own.extend(memory.visible_tags().iter().map(|tag| tag.to_lowercase()));
        self.tags.iter().all(|tag| own.contains(tag))
            && self
                .condition
                .as_ref()
                .is_none_or(|condition| condition.holds(&own.iter().map(String::as_str)))
    }
}

#[derive(Debug)]
pub enum Condition {
    All(Vec<Self>),
    Any(Vec<Self>),
    Not(Box<Self>),
    OneOf(BTreeSet<String>),
    /// The key whose tags have this prefix is present.
    Has(String),
    Range {
        prefix: String,
        bound: Ordered,
        accepts: fn(Ordering) -> bool,
    },
}

impl Condition {
    /// Whether it holds for a memory with these tags.
    pub(super) fn holds<'a>(&self, tags: &(impl Iterator<Item = &'a str> + Clone)) -> bool {
        match self {
            Self::All(parts) => parts.iter().all(|part| part.holds(tags)),
            Self::Any(parts) => parts.iter().any(|part| part.holds(tags)),
            Self::Not(part) => !part.holds(tags),
            Self::OneOf(wanted) => tags.clone().any(|tag| wanted.contains(tag)),
            Self::Has(prefix) => tags.clone().any(|tag| tag.starts_with(prefix)),
            Self::Range { prefix, bound, accepts } => {
                let value = tags
                    .clone()
                    .find(|tag| tag.starts_with(prefix))
                    .and_then(Ordered::of_tag);
                value.and_then(|value| value.compare(*bound)).is_some_and(accepts)
            }
        }
    }

    /// The error says what is wrong with it.
    pub fn parse(json: &str) -> Result<Self, String> {
        if json.len() > BYTES_MAX {
            return Err(format!("has {} bytes; the limit is {BYTES_MAX}", json.len()));
        }
        let value: Value = serde_json::from_str(json).map_err(|why| why.to_string())?;
        let condition = Self::of_object(&value, 0)?;
        match condition.comparisons() {
            ..=COMPARISONS_MAX => Ok(condition),
            count => Err(format!(
                "has {count} comparisons; the limit is {COMPARISONS_MAX}, and 'in' counts as one"
            )),
        }
    }

    fn comparisons(&self) -> usize {
        match self {
            Self::All(parts) | Self::Any(parts) => parts.iter().map(Self::comparisons).sum::<usize>().max(1),
            Self::Not(part) => part.comparisons(),
            _ => 1,
        }
    }

    fn of_object(value: &Value, depth: usize) -> Result<Self, String> {
        if depth > DEPTH_MAX {
            return Err(format!("nests AND, OR and NOT deeper than {DEPTH_MAX}"));
        }
        let members = value.as_object().ok_or("AND, OR and NOT take a list of objects")?;
        let mut parts = Vec::new();
        for (key, value) in members {
            match (key.as_str(), value) {
                ("AND", _) => parts.push(Self::All(Self::of_list(value, depth)?)),
                ("OR", _) => parts.push(Self::Any(Self::of_list(value, depth)?)),
                ("NOT", _) => parts.push(Self::Any(Self::of_list(value, depth)?).negated()),
                // Another spelling of a group must not be taken for a key that nothing has.
                (_, Value::Array(_)) => {
                    return Err(format!(
                        "{key:?} has a list; use AND, OR, NOT, 'in', or 'eq' to compare lists"
                    ));
                }
                // mem0's hosted service has conditions on metadata under this key.
                ("metadata", Value::Object(_)) if !has_operator(value) => {
                    parts.push(Self::of_object(value, depth + 1)?)
                }
                (_, Value::Object(operators)) if !operators.is_empty() => {
                    for (operator, operand) in operators {
                        parts.push(Self::comparison(key, operator, operand)?);
                    }
                }
                _ if value == "*" => parts.push(Self::Has(metadata::prefix_of(key))),
                _ => parts.push(Self::comparison(key, "eq", value)?),
            }
        }
        Ok(Self::All(parts))
    }

    fn of_list(value: &Value, depth: usize) -> Result<Vec<Self>, String> {
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        items.iter().map(|item| Self::of_object(item, depth + 1)).collect()
    }

    fn comparison(key: &str, operator: &str, operand: &Value) -> Result<Self, String> {
        let accepts = match operator {
            "eq" => return Ok(Self::OneOf([metadata::tag(key, operand)].into())),
            "ne" => return Ok(Self::comparison(key, "eq", operand)?.negated()),
            "in" => {
                let values = operand
                    .as_array()
                    .ok_or_else(|| format!("'in' and 'nin' of {key:?} take a list"))?;
                return Ok(Self::OneOf(
                    values.iter().map(|value| metadata::tag(key, value)).collect(),
                ));
            }
            "nin" => return Ok(Self::comparison(key, "in", operand)?.negated()),
            "gt" => Ordering::is_gt,
            "gte" => Ordering::is_ge,
            "lt" => Ordering::is_lt,
            "lte" => Ordering::is_le,
            _ => {
                return Err(format!(
                    "{key:?} has the unknown operator {operator:?}; use one of {}",
                    OPERATORS.join(", ")
                ));
            }
        };
        let bound = Ordered::of(operand)
            .ok_or_else(|| format!("'{operator}' of {key:?} takes a number or an ISO 8601 time"))?;
        let prefix = metadata::prefix_of(key);
        Ok(Self::Range { prefix, bound, accepts })
    }

    fn negated(self) -> Self {
        Self::Not(Box::new(self))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn conditions_compare_values_of_their_own_type() {
        let stored =
            json!({"id": 9_007_199_254_740_993_u64, "rank": 2.0, "due": "2026-03-01T23:00:00-08:00", "state": "Open"});
        let tags = metadata_tags(&stored.to_string());
        for (given, expected) in [
            (json!({"rank": 2, "state": "Open"}), true),
            (json!({"state": "open"}), false),
            (json!({"rank": {"gt": 1.5, "lte": 2}}), true),
            (json!({"rank": {"gt": 1.5, "lt": 2}}), false),
            (json!({"id": {"gt": 9_007_199_254_740_992_u64}}), true),
            (json!({"due": {"gte": "2026-03-02"}}), true),
            (json!({"due": {"gte": 0}}), false),
            (json!({"absent": {"ne": 1}, "state": "*"}), true),
            (json!({"absent": "*"}), false),
            (
                json!({"OR": [{"rank": {"in": []}}, {"metadata": {"state": {"nin": ["Done"]}}}]}),
                true,
            ),
            (
                json!({"AND": [{"rank": 2}], "NOT": [{"rank": 3}, {"state": "Open"}]}),
                false,
            ),
        ] {
            let condition = Condition::parse(&given.to_string()).unwrap();
            assert_eq!(condition.holds(&tags.iter().map(String::as_str)), expected, "{given}");
        }
    }

    #[test]
    fn an_error_names_its_cause() {
        let nested = |depth| (0..depth).fold(json!({"a": 1}), |inner, _| json!({"OR": [inner]}));
        assert!(Condition::parse(&nested(DEPTH_MAX).to_string()).is_ok());
        for (given, cause) in [
            (nested(DEPTH_MAX + 1), "deeper than 8"),
            (json!({"OR": vec![json!({"a": 1}); 65]}), "65 comparisons"),
            (json!({"a": {"like": "x"}}), "unknown operator"),
            (json!({"a": {"gte": "high"}}), "a number or"),
            (json!({"a": {"in": 1}}), "take a list"),
            (json!({"or": [{"a": 1}]}), "has a list"),
        ] {
            assert!(
                Condition::parse(&given.to_string()).unwrap_err().contains(cause),
                "{given}"
            );
        }
    }
}
