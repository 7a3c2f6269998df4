//! A planned stop archives the last writes first.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use parking_lot::{RwLock, RwLockReadGuard};
use tokio::signal::unix::{SignalKind, signal};
use waggle_client::output::print_error;

const FINISH_TIME_MAX: Duration = Duration::from_secs(20);

static IS_ASKED: AtomicBool = AtomicBool::new(false);
/// Every log that is followed holds it for reading.
static FOLLOWING: RwLock<()> = RwLock::new(());

pub(super) fn is_asked() -> bool {
    IS_ASKED.load(Ordering::Relaxed)
}

pub(super) fn hold() -> RwLockReadGuard<'static, ()> {
    FOLLOWING.read()
}

/// Blocks until each log has been archived once more.
pub(crate) fn finish() {
    IS_ASKED.store(true, Ordering::Relaxed);
    if FOLLOWING.try_write_for(FINISH_TIME_MAX).is_none() {
        print_error(
            "warning: the last writes were not archived; `waggle backup list` shows the last restorable moment",
        );
    }
}

/// Ends the process at SIGTERM or SIGINT, after [`finish`].
pub(crate) fn on_signals() -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let listen = || Ok::<_, std::io::Error>((signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?));
    let (mut terminate, mut interrupt) = runtime.block_on(async { listen() }).context("listen for signals")?;
    std::thread::spawn(move || {
        runtime.block_on(async {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
        });
        finish();
        std::process::exit(0);
    });
    Ok(())
}
