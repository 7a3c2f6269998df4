//! A row as the record that Waggle's own JSON backup has for it. Values of another type than Waggle writes are refused by
//! name, and JSON in a column that cannot be read is left out and counted: Waggle reads it as empty, too.

use rusqlite::Row;
use rusqlite::types::ValueRef;
use serde_json::{Map, Number, Value};

/// Nesting of JSON in a column.
const DEPTH_MAX: usize = 16;

/// What a column holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    Text,
    /// A time that must be there: one that is made up would be another one at every import.
    Time,
    Number,
    /// JSON: a list of texts, a list of objects, an object.
    Texts,
    Objects,
    Object,
}

/// A field of a record, and the column of the same name that it comes from.
pub(super) type Field = (&'static str, Form);

/// The record of a row, whose columns are those of the fields in their order. Counts values that cannot be read.
pub(super) fn line(row: &Row<'_>, fields: &[Field], unreadable: &mut u64) -> Result<Map<String, Value>, LineError> {
    let mut line = Map::new();
    for (index, (name, form)) in fields.iter().enumerate() {
        let cell = row.get_ref(index)?;
        let wrong = |what: &str| LineError::Wrong(format!("{name}: {what}"));
        let value = match form {
            Form::Text => text(cell).map_err(wrong)?,
            Form::Time => match text(cell).map_err(wrong)? {
                Value::String(text) if !text.trim().is_empty() => Value::String(text),
                _ => return Err(wrong("a time is missing")),
            },
            Form::Number => number(cell).map_err(wrong)?,
            Form::Texts | Form::Objects | Form::Object => json(text(cell).map_err(wrong)?, *form, unreadable),
        };
        line.insert((*name).to_owned(), value);
    }
    Ok(line)
}

/// Why a row is no record.
#[derive(Debug, thiserror::Error)]
pub(super) enum LineError {
    #[error("{0}")]
    Wrong(String),
    #[error(transparent)]
    Sqlite(#[from] rusqlite::Error),
}

fn text(cell: ValueRef<'_>) -> Result<Value, &'static str> {
    match cell {
        ValueRef::Null => Ok(Value::Null),
        ValueRef::Integer(number) => Ok(Value::String(number.to_string())),
        ValueRef::Real(number) => Ok(Value::String(number.to_string())),
        ValueRef::Text(bytes) => Ok(Value::String(String::from_utf8_lossy(bytes).into_owned())),
        ValueRef::Blob(_) => Err("expected text, found a blob"),
    }
}

fn number(cell: ValueRef<'_>) -> Result<Value, &'static str> {
    match cell {
        ValueRef::Null => Ok(Value::Null),
        ValueRef::Integer(number) => Ok(number.into()),
        ValueRef::Real(number) => Number::from_f64(number).map(Value::Number).ok_or("it is not finite"),
        ValueRef::Text(_) | ValueRef::Blob(_) => Err("expected a number"),
    }
}

/// JSON of a column, or null.
fn json(cell: Value, form: Form, unreadable: &mut u64) -> Value {
    let Value::String(text) = cell else { return Value::Null };
    if text.trim().is_empty() {
        return Value::Null;
    }
    let read: Option<Value> = serde_json::from_str(&text).ok();
    let shallow = read.filter(|value| depth(value) <= DEPTH_MAX);
    match (shallow, form) {
        (Some(Value::Null), _) => Value::Null,
        (Some(Value::Object(members)), Form::Object) => Value::Object(members),
        (Some(Value::Array(items)), Form::Texts | Form::Objects) => {
            let count = items.len();
            let kept: Vec<Value> = items.into_iter().filter_map(|item| item_of(item, form)).collect();
            *unreadable += u64::try_from(count - kept.len()).unwrap_or(u64::MAX);
            Value::Array(kept)
        }
        _ => {
            *unreadable += 1;
            Value::Null
        }
    }
}

/// An item of a list, if it is what the list is of. Waggle turns numbers in lists of texts into texts.
fn item_of(item: Value, form: Form) -> Option<Value> {
    match (item, form) {
        (Value::Number(number), Form::Texts) => Some(Value::String(number.to_string())),
        (item @ Value::String(_), Form::Texts) | (item @ Value::Object(_), Form::Objects) => Some(item),
        _ => None,
    }
}

fn depth(value: &Value) -> usize {
    match value {
        Value::Object(members) => 1 + members.values().map(depth).max().unwrap_or(0),
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use rusqlite::Connection;
    use serde_json::json;

    use super::*;

    fn read(cell: &str, form: Form) -> (Result<Value, String>, u64) {
        let connection = Connection::open_in_memory().expect("a database");
        let mut unreadable = 0;
        let line = connection.query_row(&format!("SELECT {cell}"), (), |row| {
            Ok(line(row, &[("f", form)], &mut unreadable))
        });
        let line = line.expect("a row").map_err(|error| error.to_string());
        (line.map(|line| line["f"].clone()), unreadable)
    }

    #[test]
    fn cells_become_values_or_are_refused_or_counted() {
        let deep = format!("'{}{}'", "[".repeat(60), "]".repeat(60));
        for (cell, form, expect, unreadable) in [
            ("NULL", Form::Text, Ok(Value::Null), 0),
            ("'a'", Form::Text, Ok(json!("a")), 0),
            ("17", Form::Text, Ok(json!("17")), 0),
            ("CAST(x'41ff' AS TEXT)", Form::Text, Ok(json!("A\u{fffd}")), 0),
            ("x'41'", Form::Text, Err("f: expected text, found a blob"), 0),
            ("' '", Form::Time, Err("f: a time is missing"), 0),
            ("NULL", Form::Time, Err("f: a time is missing"), 0),
            ("0.25", Form::Number, Ok(json!(0.25)), 0),
            ("9e999", Form::Number, Err("f: it is not finite"), 0),
            ("'3'", Form::Number, Err("f: expected a number"), 0),
            ("'[\"a\",3,null,{}]'", Form::Texts, Ok(json!(["a", "3"])), 2),
            ("'[{\"a\":1},7]'", Form::Objects, Ok(json!([{"a": 1}])), 1),
            ("'{\"a\":1}'", Form::Object, Ok(json!({"a": 1})), 0),
            ("'null'", Form::Object, Ok(Value::Null), 0),
            ("''", Form::Texts, Ok(Value::Null), 0),
            ("'[1]'", Form::Object, Ok(Value::Null), 1),
            ("'{\"a\"'", Form::Object, Ok(Value::Null), 1),
            (deep.as_str(), Form::Texts, Ok(Value::Null), 1),
        ] {
            let (value, counted) = read(cell, form);
            assert_eq!(
                value.as_ref().map_err(String::as_str),
                expect.as_ref().map_err(|e| *e),
                "{cell}"
            );
            assert_eq!(counted, unreadable, "{cell}");
        }
    }
}
