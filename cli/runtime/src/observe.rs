//! The process's metrics: one recorder for all crates, rendered by whoever serves /metrics.

use std::time::Duration;

use anyhow::{Context as _, Result};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use metrics_util::MetricKindMask;
use tokio::time::Instant;
use waggle_config::runtime::tasks::{Kind, Tasks};

/// Seconds; half a millisecond to ten seconds.
const BUCKETS: &[f64] = &[
    0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
];
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);
/// A gauge that nobody has set for so long is gone, such as those of a shard that left this node. All others are set every
/// few seconds, or when somebody scrapes.
const GAUGE_AGE_MAX: Duration = Duration::from_secs(300);
/// How often the runtime is asked to go on with something. More often would wake an idle machine for nothing.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// A debug build takes another age, so that a test sees within a minute which gauges are not kept up.
fn gauge_age_max() -> Duration {
    let given = std::env::var("WAGGLE_GAUGE_SECONDS")
        .ok()
        .filter(|_| cfg!(debug_assertions));
    given
        .and_then(|seconds| seconds.parse().ok())
        .map_or(GAUGE_AGE_MAX, Duration::from_secs)
}

pub fn start(tasks: &Tasks) -> Result<PrometheusHandle> {
    let handle = PrometheusBuilder::new()
        .set_buckets(BUCKETS)
        .map(|builder| builder.idle_timeout(MetricKindMask::GAUGE, Some(gauge_age_max())))
        .and_then(PrometheusBuilder::install_recorder)
        .context("start the metrics")?;
    describe();
    let process = metrics_process::Collector::default();
    process.describe();
    let kept = handle.clone();
    tasks.spawn(Kind::Job, "metrics upkeep", async move {
        let mut interval = tokio::time::interval(UPKEEP_INTERVAL);
        loop {
            interval.tick().await;
            // Moves samples from buffers into buckets; without it they pile up while nobody scrapes.
            kept.run_upkeep();
            process.collect();
        }
    });
    tasks.spawn(Kind::Job, "runtime lateness", async move {
        loop {
            let due = Instant::now() + LOOK_EVERY;
            tokio::time::sleep_until(due).await;
            // Threads that are blocked by work that belongs elsewhere, or have no processor: answers, heartbeats and
            // timeouts come as late as this.
            metrics::histogram!("waggle_runtime_late_seconds").record(due.elapsed());
        }
    });
    Ok(handle)
}

/// Help texts for the metrics that both roles export.
fn describe() {
    metrics::describe_gauge!(
        "waggle_certificate_expires_at_seconds",
        "Expiry of a certificate as Unix time, by kind: own, authority or https."
    );
    metrics::describe_gauge!(
        "waggle_certificate_overdue_at_seconds",
        "When three quarters of the HTTPS certificate's life are over."
    );
    metrics::describe_gauge!("waggle_format_version_active", "Format version of the cluster.");
    metrics::describe_gauge!(
        "waggle_format_version_supported_max",
        "Newest format version that this binary supports."
    );
    metrics::describe_histogram!(
        "waggle_runtime_late_seconds",
        "Scheduler lag of the async runtime, which indicates CPU starvation."
    );
}
