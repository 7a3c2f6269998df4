//! Repairs arguments as models and clients really send them. Only values with one possible meaning are rewritten, and a
//! valid value is never changed. Anything else is left for validation to refuse.

use serde_json::Value;

use super::{Arguments, Field, FieldKind};

/// Added to every call by n8n (`toolCallId`, `chatInput`) and Gemini CLI (`wait_for_previous`).
const CLIENT_FIELDS: [&str; 3] = ["toolCallId", "chatInput", "wait_for_previous"];
/// Also added by n8n. Without its other fields, `sessionId` is a misspelt `session_id` and must be reported.
const N8N_FIELDS: [&str; 2] = ["action", "sessionId"];

pub(crate) fn normalize(fields: &[Field], arguments: &mut Arguments) {
    let from_n8n = arguments.contains_key("toolCallId") || arguments.contains_key("chatInput");
    arguments.retain(|name, value| {
        let Some(field) = fields.iter().find(|field| field.name == *name) else {
            let name = name.as_str();
            return !(CLIENT_FIELDS.contains(&name) || from_n8n && N8N_FIELDS.contains(&name));
        };
        if !field.required && (value.is_null() || *value == "" && !field.keeps_empty) {
            return false;
        }
        repair(&field.kind, value);
        true
    });
}

/// Some clients fill every optional argument with a zero or an empty value. One that the field would refuse counts as absent.
pub(crate) fn drop_placeholders(fields: &[Field], arguments: &mut Arguments) {
    arguments.retain(|name, value| {
        let Some(field) = fields.iter().find(|field| field.name == *name && !field.required) else {
            return true;
        };
        let is_zero = value.as_f64() == Some(0.0);
        let is_empty =
            value.as_array().is_some_and(Vec::is_empty) || value.as_object().is_some_and(|all| all.is_empty());
        let is_blank = is_empty || value.as_str().is_some_and(|text| text.trim().is_empty());
        match &field.kind {
            FieldKind::Integer { min, .. } => !(is_blank || (is_zero && *min > 0)),
            FieldKind::Number { min, .. } => !(is_blank || (is_zero && *min > 0.0)),
            FieldKind::Depth | FieldKind::Flag => !is_blank,
            FieldKind::Word { .. } | FieldKind::Id | FieldKind::Time => !(is_blank || is_zero),
            FieldKind::Text { .. } => !is_empty,
            FieldKind::List { item, .. } => {
                if let (FieldKind::Id | FieldKind::Word { .. }, Value::Array(ids)) = (&**item, &mut *value) {
                    ids.retain(|id| *id != "");
                }
                true
            }
            FieldKind::Metadata { .. } | FieldKind::Object => true,
        }
    });
}

fn repair(kind: &FieldKind, value: &mut Value) {
    if let Some(repaired) = value.as_str().and_then(|text| from_text(kind, text.trim())) {
        *value = repaired;
    }
    if let (FieldKind::List { item, .. }, Value::Array(items)) = (kind, value) {
        items.iter_mut().for_each(|value| repair(item, value));
    }
}

fn from_text(kind: &FieldKind, text: &str) -> Option<Value> {
    let json = || serde_json::from_str::<Value>(text).ok();
    match kind {
        FieldKind::Integer { .. } | FieldKind::Depth | FieldKind::Number { .. } => {
            let number = || serde_json::Number::from_f64(text.parse().ok()?).map(Value::Number);
            text.parse::<i64>().map(Value::from).ok().or_else(number)
        }
        FieldKind::Flag => match text.to_ascii_lowercase().as_str() {
            "true" | "1" => Some(true.into()),
            "false" | "0" => Some(false.into()),
            _ => None,
        },
        FieldKind::Word { allowed, aliases } => (allowed.iter().chain(aliases.iter().map(|(alias, _)| alias)))
            .find(|word| word.eq_ignore_ascii_case(text))
            .map(|word| word.as_str().into()),
        // JSON, or the way Python prints a list.
        FieldKind::List { .. } if text.starts_with('[') => {
            json().or_else(|| serde_json::from_str(&text.replace('\'', "\"")).ok())
        }
        FieldKind::List { .. } => Some(text.split(',').map(str::trim).filter(|item| !item.is_empty()).collect()),
        FieldKind::Metadata { .. } | FieldKind::Object => json().filter(Value::is_object),
        FieldKind::Text { .. } | FieldKind::Id | FieldKind::Time => None,
    }
}
