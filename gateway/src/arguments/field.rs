//! The fields of an input type, read from its JSON schema.

use schemars::generate::SchemaSettings;
use schemars::{Schema, SchemaGenerator};
use serde_json::Value;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Visibility {
    Listed,
    /// Accepted, but not advertised over MCP, where every conversation pays for the list.
    Hidden,
}

#[derive(Debug)]
pub(crate) struct Field {
    pub(crate) name: String,
    pub(crate) kind: FieldKind,
    pub(crate) required: bool,
    pub(crate) default: Option<Value>,
    pub(crate) description: String,
    pub(crate) visibility: Visibility,
    pub(super) keeps_empty: bool,
    pub(super) ends_period: bool,
    pub(super) positions_page: bool,
    /// Nothing may be stored of it, not even as a part of the call's fingerprint.
    pub(super) is_secret: bool,
    /// The complete schema, limits included.
    pub(crate) schema: Value,
}

#[derive(Debug)]
pub(crate) enum FieldKind {
    Text {
        bytes_max: usize,
        is_name: bool,
    },
    Word {
        allowed: Vec<String>,
        aliases: Vec<(String, String)>,
    },
    Integer {
        min: i64,
        max: i64,
    },
    Depth,
    Number {
        min: f64,
        max: f64,
    },
    Flag,
    List {
        item: Box<FieldKind>,
        items_max: usize,
    },
    Metadata {
        bytes_max: usize,
    },
    Id,
    Time,
    /// A nested object, which its type's `Deserialize` checks.
    Object,
}

/// In declaration order.
pub(crate) fn fields_of(input: fn(&mut SchemaGenerator) -> Schema) -> Vec<Field> {
    let settings = SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true);
    let root = input(&mut settings.into_generator()).to_value();
    let properties = root["properties"].as_object().into_iter().flatten();
    let required = strings(&root["required"]);
    properties
        .map(|(name, schema)| Field::new(name, schema.clone(), required.contains(name)))
        .collect()
}

impl Field {
    fn new(name: &str, mut schema: Value, required: bool) -> Self {
        let kind = FieldKind::of(&schema);
        if matches!(kind, FieldKind::Flag) && schema["default"].is_null() && required {
            schema["default"] = false.into();
        }
        let default = Some(schema["default"].clone()).filter(|default| !default.is_null());
        let is_set = |key: &str| schema[key] == true;
        Self {
            name: name.to_owned(),
            kind,
            required: required && default.is_none(),
            default,
            description: schema["description"].as_str().unwrap_or_default().to_owned(),
            visibility: if is_set("x-hidden") {
                Visibility::Hidden
            } else {
                Visibility::Listed
            },
            keeps_empty: is_set("x-keep-empty"),
            ends_period: is_set("x-period-end"),
            positions_page: is_set("x-page-position"),
            is_secret: is_set("x-secret"),
            schema,
        }
    }

    pub(super) fn is_default(&self, value: &Value) -> bool {
        self.default.as_ref().is_some_and(|default| match self.kind {
            FieldKind::Number { .. } => default.as_f64() == value.as_f64(),
            _ => default == value,
        })
    }
}

impl FieldKind {
    fn of(schema: &Value) -> Self {
        // An optional field has the types `[T, "null"]`.
        let kind = schema["type"].as_str().or(schema["type"][0].as_str());
        let size = |key: &str| schema[key].as_u64().and_then(|size| usize::try_from(size).ok());
        match (kind.unwrap_or_default(), size("x-max-bytes")) {
            ("string", _) if schema["enum"].is_array() => Self::Word {
                allowed: strings(&schema["enum"]),
                aliases: (schema["x-aliases"].as_object().into_iter().flatten())
                    .filter_map(|(alias, word)| Some((alias.clone(), word.as_str()?.to_owned())))
                    .collect(),
            },
            ("string", _) if schema["format"] == "uuid" => Self::Id,
            ("string", _) if schema["x-time"] == true => Self::Time,
            ("string", bytes_max) => Self::Text {
                bytes_max: bytes_max.unwrap_or(usize::MAX),
                is_name: schema["x-name"] == true,
            },
            ("integer", _) if schema["x-clamped"] == true => Self::Depth,
            ("integer", _) => {
                let type_max = if schema["format"] == "uint32" {
                    u32::MAX.into()
                } else {
                    i64::MAX
                };
                Self::Integer {
                    min: schema["minimum"].as_i64().unwrap_or(i64::MIN),
                    max: schema["maximum"].as_i64().unwrap_or(type_max),
                }
            }
            ("number", _) => Self::Number {
                min: schema["minimum"].as_f64().unwrap_or(f64::MIN),
                max: schema["maximum"].as_f64().unwrap_or(f64::MAX),
            },
            ("boolean", _) => Self::Flag,
            ("array", _) => Self::List {
                item: Box::new(Self::of(&schema["items"])),
                items_max: size("maxItems").unwrap_or(usize::MAX),
            },
            ("object", Some(bytes_max)) => Self::Metadata { bytes_max },
            _ => Self::Object,
        }
    }
}

fn strings(array: &Value) -> Vec<String> {
    let items = array.as_array().into_iter().flatten();
    items.filter_map(Value::as_str).map(str::to_owned).collect()
}
