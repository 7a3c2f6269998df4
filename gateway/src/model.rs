//! Response types that several operations share. They use the terms that agents know: node and edge.

mod edge;
mod hit;
mod line;
mod node;
pub(crate) mod outline;
pub(crate) mod person;
mod readers;

use uuid::Uuid;
use waggle_domain::base::kind::{Confidence, Kind, Origin, Relationship, Role};
use waggle_domain::base::time::Millis;

pub(crate) use edge::*;
pub(crate) use hit::*;
pub(crate) use line::*;
pub(crate) use node::*;
pub(crate) use person::*;
pub(crate) use readers::*;

/// Declares response structs. A field written `name?: Type` is omitted while it has its default value: empty, 0, false
/// or `None`. Fields are serialised in declaration order.
macro_rules! output {
    ($($(#[$meta:meta])* $vis:vis struct $name:ident {
        $($(#[$field_meta:meta])* $field:ident $(? $([$optional:tt])?)?: $type:ty),* $(,)?
    })*) => {$(
        #[derive(Clone, Debug, Default, PartialEq, serde::Serialize, schemars::JsonSchema)]
        $(#[$meta])*
        $vis struct $name {$(
            $(#[$field_meta])*
            $($($optional)? #[serde(default, skip_serializing_if = "crate::model::is_default")])?
            $vis $field: $type,
        )*}
    )*};
}
pub(crate) use output;

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Empty for an absent id.
pub(crate) fn id(bytes: &[u8]) -> String {
    Uuid::from_slice(bytes).map(|uuid| uuid.to_string()).unwrap_or_default()
}

pub(crate) fn ids(list: &[Vec<u8>]) -> Vec<String> {
    list.iter().map(|bytes| id(bytes)).collect()
}

pub(crate) fn time(millis: i64) -> String {
    Millis(millis).to_string()
}

pub(crate) fn from_thousandths(value: u32) -> f64 {
    f64::from(value) / 1000.0
}

pub(crate) fn to_thousandths(value: f64) -> u32 {
    (value * 1000.0).round() as u32
}

/// Three decimals: more would only cost tokens.
pub(crate) fn score(value: f32) -> f64 {
    let rounded = (f64::from(value) * 1000.0).round() / 1000.0;
    if rounded.is_finite() { rounded } else { 0.0 }
}

/// The warnings whose condition holds.
pub(crate) fn warnings<const N: usize>(candidates: [(bool, &'static str); N]) -> Vec<&'static str> {
    candidates
        .into_iter()
        .filter_map(|(holds, warning)| holds.then_some(warning))
        .collect()
}

macro_rules! words {
    ($($name:ident: $domain:ty),*) => {$(
        pub(crate) fn $name(number: u32) -> &'static str {
            u8::try_from(number).ok().and_then(<$domain>::from_number).map_or("unknown", <$domain>::word)
        }
    )*};
}

words!(node_type: Kind, confidence: Confidence, relationship: Relationship, origin: Origin, role: Role);
