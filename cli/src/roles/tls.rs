//! The certificates of a running role: read at the start, taken into use again when the files change or at SIGHUP.

use std::sync::Arc;

use anyhow::{Context as _, Result};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Notify;
use waggle_config::certificates::https::HttpsCertificate;
use waggle_config::peer_tls::PeerTls;
use waggle_config::runtime::tasks::{Kind, Tasks};

/// Watches the files for the life of the process.
pub(super) fn watch(tls: &PeerTls, tasks: &Tasks) -> Result<()> {
    let now = on_hangup(tasks)?;
    tasks.spawn(Kind::Service, "certificates", tls.clone().watch(now, tasks.stopping()));
    Ok(())
}

/// The same for the certificate that a gateway presents to its clients.
pub(super) fn watch_https(certificate: Arc<HttpsCertificate>, tasks: &Tasks) -> Result<()> {
    let now = on_hangup(tasks)?;
    tasks.spawn(
        Kind::Service,
        "HTTPS certificate",
        certificate.watch(now, tasks.stopping()),
    );
    Ok(())
}

/// Notified at every SIGHUP, which no longer ends the process.
pub(super) fn on_hangup(tasks: &Tasks) -> Result<Arc<Notify>> {
    let mut hangup = signal(SignalKind::hangup()).context("listen for SIGHUP")?;
    let notified = Arc::new(Notify::new());
    let now = Arc::clone(&notified);
    let stopping = tasks.stopping();
    tasks.spawn(Kind::Service, "hangup signals", async move {
        loop {
            tokio::select! {
                Some(()) = hangup.recv() => {
                    tracing::info!(signal = "SIGHUP", "reloading the certificates");
                    now.notify_one();
                }
                () = stopping.cancelled() => return,
            }
        }
    });
    Ok(notified)
}
