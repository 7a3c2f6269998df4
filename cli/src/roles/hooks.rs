//! A gateway's hooks file: loaded at startup, and again on SIGHUP.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use tokio::signal::unix::{SignalKind, signal};
use waggle_client::failure::{self, Failure};
use waggle_config::runtime::tasks::{Kind, Tasks};
use waggle_gateway::hooks::Hooks;

/// Returns the number of enabled hooks.
pub(super) fn load(hooks: &Hooks, file: &Path) -> Result<usize> {
    let count = hooks.load(file).map_err(|problems| {
        let what = format!("{} is invalid:\n  {}", file.display(), problems.join("\n  "));
        Failure::new(failure::CONFIGURATION, what).next("see docs/operate/hooks.md")
    })?;
    Ok(count)
}

/// Fails if the file has problems now. Later problems are logged, and leave the loaded hooks in force.
pub(super) fn load_and_watch(hooks: Arc<Hooks>, file: Option<PathBuf>, tasks: &Tasks) -> Result<()> {
    let Some(file) = file else { return Ok(()) };
    let mut hangup = signal(SignalKind::hangup()).context("listen for SIGHUP")?;
    let count = load(&hooks, &file)?;
    tracing::info!(count, file = %file.display(), "loaded the hooks");
    let stopping = tasks.stopping();
    tasks.spawn(Kind::Service, "hooks file", async move {
        while let Some(Some(())) = stopping.run_until_cancelled(hangup.recv()).await {
            let (hooks, path) = (Arc::clone(&hooks), file.clone());
            let loaded = tokio::task::spawn_blocking(move || hooks.load(&path)).await;
            match loaded.unwrap_or_else(|error| Err(vec![error.to_string()])) {
                Ok(count) => tracing::info!(count, file = %file.display(), "reloaded the hooks"),
                Err(problems) => {
                    let problems = problems.join("; ");
                    tracing::error!(%problems, file = %file.display(), "the hooks file is invalid; keeping the old hooks");
                }
            }
        }
    });
    Ok(())
}
