//! Keeps a copy of an API key, for programs that start without the shell's variables.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use waggle_config::identity::{self, Access};

use super::Connect;
use super::report::Line;
use crate::client::variable_text;
use crate::context;

pub(super) fn save(url: &str, key: &str) -> Result<PathBuf> {
    let file = context::saved_key(url).context("find a home directory for the key; set WAGGLE_CONFIG_HOME")?;
    identity::write(&file, format!("{}\n", key.trim()).as_bytes(), Access::Owner)?;
    Ok(file)
}

/// Hooks prefer the variable, so that a rotated key takes effect, and fall back on the copy.
pub(super) fn keep_for_hooks(args: &Connect, lines: &mut [Line]) -> Result<()> {
    let known = args.client.known()?;
    if let Some(key) = variable_text(&args.key_env).filter(|_| known.key_file.is_none())
        && let Some(line) = lines.iter_mut().find(|line| line.exit == 0)
    {
        let file = save(&known.base, &key)?;
        line.next.push(format!(
            "its bridge reads the key from {}, and so do its hooks without the variable",
            file.display()
        ));
    }
    Ok(())
}
