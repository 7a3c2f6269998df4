//! Reads the configuration of a node or a gateway.

use std::path::Path;

use waggle_config::raw::Raw;

/// A file with the environment over it: what a start would see.
pub(crate) fn load(file: &Path) -> Raw {
    let mut raw = Raw::load(file);
    raw.overlay_environment(variables());
    raw
}

/// What of the environment is text; a variable of ours that is not would be unreadable anyway.
pub(crate) fn variables() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
}
