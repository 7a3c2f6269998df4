//! Checks arguments against their fields. An error names the field, the limit and the value, and suggests the nearest
//! known name for an unknown one.

use std::fmt::Display;

use serde_json::Value;
use uuid::Uuid;
use waggle_domain::base::handle::Handle;
use waggle_domain::base::time::Millis;
use waggle_formats::check::{canonical_metadata, check_metadata};

use super::{Arguments, Field, FieldKind, Visibility, times};
use crate::fault::Fault;

/// How much of a caller's value an error repeats.
const QUOTED_CHARS_MAX: usize = 80;

/// Returns the arguments in the form that the input type deserialises: defaults filled in, times resolved against `now`.
pub(crate) fn validate(fields: &[Field], given: &Arguments, now: Millis) -> Result<Arguments, Fault> {
    let names = |wanted: &dyn Fn(&Field) -> bool| -> Vec<&str> {
        let fields = fields.iter().filter(|field| wanted(field));
        fields.map(|field| field.name.as_str()).collect()
    };
    let known = names(&|_| true);
    if let Some(name) = given.keys().find(|name| !known.contains(&name.as_str())) {
        return Err(unknown_field(
            name,
            &names(&|field| field.visibility != Visibility::Hidden),
        ));
    }
    let mut checked = Arguments::new();
    for field in fields {
        let name = &field.name;
        let value = match (given.get(name), &field.default) {
            (Some(Value::String(text)), _)
                if field.ends_period
                    && let Ok(end) = times::parse_end(text, now) =>
            {
                end.0.into()
            }
            (Some(value), _) => check(name, &field.kind, value, now)?,
            (None, Some(default)) => default.clone(),
            (None, None) if field.required => {
                let required = names(&|field| field.required).join(", ");
                return Err(invalid(name, format!("is missing; required: {required}")));
            }
            (None, None) => continue,
        };
        checked.insert(name.clone(), value);
    }
    Ok(checked)
}

fn check(name: &str, kind: &FieldKind, value: &Value, now: Millis) -> Result<Value, Fault> {
    let expected = |what: &str| wrong_type(name, what, value);
    let string = || value.as_str().ok_or_else(|| expected("a string"));
    Ok(match kind {
        FieldKind::Text { bytes_max, is_name } => {
            let code = if *is_name {
                "validation_failed"
            } else {
                "payload_too_large"
            };
            check_size(name, string()?.len(), *bytes_max, code)?;
            check_no_nul(name, value)?;
            value.clone()
        }
        FieldKind::Word { allowed, aliases } => {
            let word = string()?;
            let word = aliases
                .iter()
                .find(|(alias, _)| alias == word)
                .map_or(word, |(_, word)| word);
            let allowed: Vec<&str> = allowed.iter().map(String::as_str).collect();
            if !allowed.contains(&word) {
                return Err(invalid(
                    name,
                    format!("is '{}';{}", quoted(word), suggest(word, &allowed)),
                ));
            }
            word.into()
        }
        FieldKind::Integer { min, max } => {
            in_range(name, integer(value).ok_or_else(|| expected("an integer"))?, *min, *max)?.into()
        }
        FieldKind::Number { min, max } => {
            in_range(name, value.as_f64().ok_or_else(|| expected("a number"))?, *min, *max)?.into()
        }
        FieldKind::Depth => {
            let depth =
                integer(value).ok_or_else(|| Fault::validation(name, format!("{name} must be an integer or null")));
            depth?.clamp(0, u32::MAX.into()).into()
        }
        FieldKind::Flag => value.as_bool().ok_or_else(|| expected("true or false"))?.into(),
        FieldKind::List { item, items_max } => {
            let items = value.as_array().ok_or_else(|| expected("an array of strings"))?;
            if items.len() > *items_max {
                return Err(invalid(
                    name,
                    format!("has {} entries; the limit is {items_max}", items.len()),
                ));
            }
            items
                .iter()
                .map(|value| check(name, item, value, now))
                .collect::<Result<_, _>>()?
        }
        FieldKind::Metadata { bytes_max } => {
            value.as_object().ok_or_else(|| expected("an object"))?;
            let text = canonical_metadata(value);
            check_size(name, text.len(), *bytes_max, "payload_too_large")?;
            check_no_nul(name, value)?;
            let advice = "a search or a list takes conditions in 'filters'";
            check_metadata(&text).map_err(|why| Fault::validation(name, format!("field '{name}': {why}; {advice}")))?;
            text.into()
        }
        FieldKind::Id => {
            let text = string()?;
            // The length excludes the braced, URN and unhyphenated forms.
            if (text.len() != 36 || Uuid::try_parse(text).is_err()) && Handle::parse(text).is_none() {
                let example = "use an id from a response, such as 0197c1f2-7a64-7000-8000-2f1d3c5e7a90";
                return Err(invalid(name, format!("is '{}', not an id; {example}", quoted(text))));
            }
            value.clone()
        }
        FieldKind::Time => {
            let text = string()?;
            // An end that is given as "3 weeks" lies ahead.
            let ahead =
                matches!(name, "valid_to" | "expires_at").then(|| times::parse(&format!("in {text}"), now).ok());
            let time = ahead
                .flatten()
                .map_or_else(|| times::parse(text, now), Ok)
                .map_err(|why| invalid(name, format!("is '{}', which {why}", quoted(text))));
            time?.0.into()
        }
        FieldKind::Object => value.as_object().ok_or_else(|| expected("an object"))?.clone().into(),
    })
}

fn invalid(name: &str, problem: impl Display) -> Fault {
    Fault::validation(name, format!("field '{name}' {problem}"))
}

fn check_size(name: &str, bytes: usize, bytes_max: usize, code: &str) -> Result<(), Fault> {
    if bytes <= bytes_max {
        return Ok(());
    }
    let advice = match name {
        "content" => "store one statement at a time, and import a long text as a document",
        "user_message" | "assistant_response" => "split the text into several messages",
        "metadata" => "store large data elsewhere and its address here",
        _ => "shorten it",
    };
    let what = format!("field '{name}' has {bytes} bytes; the limit is {bytes_max}; {advice}");
    Err(Fault::new(code, what).with_field(name))
}

fn check_no_nul(name: &str, value: &Value) -> Result<(), Fault> {
    fn has_nul(value: &Value) -> bool {
        match value {
            Value::String(text) => text.contains('\0'),
            Value::Array(items) => items.iter().any(has_nul),
            Value::Object(members) => members.iter().any(|(key, value)| key.contains('\0') || has_nul(value)),
            Value::Null | Value::Bool(_) | Value::Number(_) => false,
        }
    }
    if has_nul(value) {
        return Err(invalid(name, "has a NUL character; remove it"));
    }
    Ok(())
}

fn in_range<T: PartialOrd + Display>(name: &str, number: T, min: T, max: T) -> Result<T, Fault> {
    if number < min || number > max {
        return Err(invalid(name, format!("is {number}; the limit is {min} to {max}")));
    }
    Ok(number)
}

/// 5 and 5.0 are the same number in JSON.
fn integer(value: &Value) -> Option<i64> {
    let float = || {
        value
            .as_f64()
            .filter(|number| number.fract() == 0.0 && number.abs() < 1e15)
    };
    value.as_i64().or_else(|| float().map(|number| number as i64))
}

fn wrong_type(name: &str, expected: &str, value: &Value) -> Fault {
    let actual = match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "an array",
        Value::Object(_) => "an object",
    };
    invalid(name, format!("must be {expected}, not {actual}"))
}

/// `unknown field 'user_text'; did you mean 'user_message'? Allowed: ...`.
pub(crate) fn unknown_field(name: &str, allowed: &[&str]) -> Fault {
    let field: String = name.chars().take(QUOTED_CHARS_MAX).collect();
    Fault::validation(
        &field,
        format!("unknown field '{}';{}", quoted(name), suggest(name, allowed)),
    )
}

/// The allowed words, after the nearest of them if it looks like a slip. A faint likeness would turn `user_id` into `agent_id`.
fn suggest(word: &str, allowed: &[&str]) -> String {
    let word: String = word.chars().take(64).collect();
    let scored = allowed
        .iter()
        .map(|candidate| (strsim::levenshtein(&word, candidate), candidate));
    let nearest = scored
        .min_by_key(|(distance, _)| *distance)
        .filter(|(distance, candidate)| {
            let begins_alike = word.split('_').next() == candidate.split('_').next();
            let parts = if begins_alike { 3 } else { 5 };
            distance * parts <= word.chars().count().max(candidate.len()) * 2
        });
    let hint = nearest.map(|(_, candidate)| format!(" did you mean '{candidate}'?"));
    format!("{} Allowed: {}", hint.unwrap_or_default(), allowed.join(", "))
}

fn quoted(text: &str) -> String {
    let mut short: String = text
        .chars()
        .take(QUOTED_CHARS_MAX)
        .flat_map(char::escape_debug)
        .collect();
    if text.chars().nth(QUOTED_CHARS_MAX).is_some() {
        short.push('…');
    }
    short
}
