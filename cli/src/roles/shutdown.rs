//! When to stop: SIGTERM and SIGINT mean drain and end with 0. A second signal does not wait any longer.

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context as _, Result};
use tokio::signal::unix::{SignalKind, signal};
use waggle_config::runtime::tasks::{Kind, Reason, Tasks};

/// Exit code of an impatient second signal.
const INTERRUPTED: i32 = 130;

/// Whoever started this process with a pipe at its stdin has let go of it.
static STDIN_ENDED: AtomicBool = AtomicBool::new(false);

static WAS_SIGNALLED: AtomicBool = AtomicBool::new(false);

/// Whether a signal has asked for the end.
pub(crate) fn was_signalled() -> bool {
    WAS_SIGNALLED.load(Ordering::SeqCst)
}

/// Begins the shutdown at the first signal, and ends the process at the second, whatever it is doing then: reading its log, or
/// draining.
pub(crate) fn on_signals(tasks: &Tasks) -> Result<()> {
    let mut terminate = signal(SignalKind::terminate()).context("listen for SIGTERM")?;
    let mut interrupt = signal(SignalKind::interrupt()).context("listen for SIGINT")?;
    let owner = tasks.clone();
    tasks.spawn(Kind::Connection, "signals", async move {
        let stopping = owner.stopping();
        let name = tokio::select! {
            _ = terminate.recv() => "SIGTERM",
            _ = interrupt.recv() => "SIGINT",
            () = stopping.cancelled() => "",
        };
        if !name.is_empty() {
            tracing::info!(signal = name, "draining");
            WAS_SIGNALLED.store(true, Ordering::SeqCst);
            owner.stop_because(Reason::Asked);
        }
        #[expect(
            clippy::disallowed_methods,
            reason = "nobody waits for it: it lasts as long as the process"
        )]
        tokio::spawn(second_signal());
    });
    Ok(())
}

/// Begins the shutdown when stdin ends. On a thread of its own that nobody waits for: a read of stdin cannot be given up.
pub(crate) fn on_end_of_stdin(tasks: &Tasks) -> Result<()> {
    let owner = tasks.clone();
    std::thread::Builder::new()
        .name("stdin".to_owned())
        .spawn(move || {
            // Whatever comes is ignored, and an error is an end, too.
            let _ = std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink());
            STDIN_ENDED.store(true, Ordering::SeqCst);
            tracing::info!("stdin ended: draining");
            owner.stop_because(Reason::Asked);
        })
        .context("watch stdin")?;
    Ok(())
}

/// From the start of the drain on: whoever asks again wants it now.
async fn second_signal() {
    let (Ok(mut terminate), Ok(mut interrupt)) = (signal(SignalKind::terminate()), signal(SignalKind::interrupt()))
    else {
        return std::future::pending().await;
    };
    let mut is_first = true;
    loop {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        // Who ends us by a signal and lets go of our stdin at the same moment has asked once.
        if !(std::mem::take(&mut is_first) && STDIN_ENDED.load(Ordering::SeqCst)) {
            break;
        }
    }
    tracing::warn!("second signal: exiting without waiting for calls in flight");
    // Everything acknowledged is on the disk already; the log repeats the rest.
    std::process::exit(INTERRUPTED);
}
