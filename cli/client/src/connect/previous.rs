//! An entry named `waggle` that the user had before `connect`: recognising it and putting it back.

use serde_json::Value;

use super::clients::Client;
use super::malformed::Malformed;
use super::target::{Target, Way};

/// Who wrote the entry in a file, judging by its shape.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// There is no entry.
    Absent,
    /// It has exactly the fields that `connect` writes.
    Generated,
    /// It has those fields and more, or another kind of credential.
    Customized,
    /// It is something else.
    Foreign,
}

pub(crate) fn origin(client: &Client, target: &Target, text: &str) -> Origin {
    let Ok(Some(found)) = client.entry(target, text).place.read(text) else {
        return Origin::Absent;
    };
    let templates = [Way::Reference, Way::KeyInFile, Way::Bridge]
        .map(|way| client.entry(&Target { way, ..target.clone() }, text).value);
    let fits = |exact: bool| templates.iter().any(|template| has_shape(&found, template, exact));
    if fits(true) {
        Origin::Generated
    } else if fits(false) {
        Origin::Customized
    } else {
        Origin::Foreign
    }
}

fn has_shape(found: &Value, template: &Value, exact: bool) -> bool {
    match (found, template) {
        (Value::Object(found), Value::Object(template)) => {
            (!exact || found.len() == template.len())
                && template
                    .iter()
                    .all(|(name, inner)| found.get(name).is_some_and(|value| has_shape(value, inner, exact)))
        }
        (Value::String(found), Value::String(template)) if exact && template.starts_with("Bearer ") => {
            found.starts_with("Bearer wg_") || found.ends_with('}')
        }
        (Value::String(_), Value::String(_)) => true,
        (Value::Array(found), Value::Array(template)) if is_bridge(template) => is_bridge(found),
        (Value::Array(_), Value::Array(_)) if !exact => true,
        _ => found == template,
    }
}

fn is_bridge(words: &[Value]) -> bool {
    words.windows(2).any(|pair| pair[0] == "mcp" && pair[1] == "--url")
}

/// Whether `text` is exactly what writing its entry into `before` gives.
pub(crate) fn is_made_from(client: &Client, target: &Target, text: &str, before: &str) -> bool {
    [Way::Reference, Way::Bridge].into_iter().any(|way| {
        let mut entry = client.entry(&Target { way, ..target.clone() }, text);
        entry.value = entry.place.read(text).ok().flatten().unwrap_or_default();
        entry.write(before).is_ok_and(|made| made == text)
    })
}

/// The text with the entry of `before` back in place. Other changes made since then are kept.
pub(crate) fn restore(client: &Client, target: &Target, text: &str, before: &str) -> Result<String, Malformed> {
    let entry = client.entry(target, text);
    match entry.place.read(before)? {
        None => entry.remove(text, Some(before)),
        earlier if earlier == entry.place.read(text)? => Ok(text.to_owned()),
        _ if is_made_from(client, target, text, before) => Ok(before.to_owned()),
        _ => entry.restore(text, before),
    }
}
