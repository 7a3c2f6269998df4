//! Offers the day's mix at a fixed rate. A call is sent when it is due, however many are still unanswered.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::Result;
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::Instant;
use waggle_tests::machine::quantile;
use waggle_tests::texts::Dice;

use super::staff::{Call, DAY, Staff};

pub(super) const P99_MAX: Duration = Duration::from_millis(500);

#[derive(Serialize)]
pub(super) struct Step {
    pub(super) rate: u32,
    pub(super) calls: usize,
    pub(super) p50_ms: f64,
    pub(super) p99_ms: f64,
}

impl Step {
    pub(super) fn holds(&self) -> bool {
        self.p99_ms < P99_MAX.as_secs_f64() * 1_000.0
    }
}

/// Whole days of one person, each in another order.
fn schedule(count: usize, seed: u64) -> Vec<Call> {
    let mut dice = Dice::new(seed);
    let mut calls = Vec::new();
    while calls.len() < count {
        let mut day = Vec::new();
        for (call, times) in DAY {
            day.extend((0..times).map(|_| call));
        }
        day.sort_by_cached_key(|_| dice.roll());
        calls.extend(day);
    }
    calls
}

pub(super) async fn offer(staff: &Arc<Staff>, rate: u32, seconds: u64) -> Result<Step> {
    let calls = schedule(rate as usize * seconds as usize, rate.into());
    let late = Arc::new(AtomicUsize::new(0));
    let mut running = JoinSet::new();
    let mut due = Instant::now();
    for call in calls.iter().copied() {
        // The step has failed by now, and more calls would only pile up.
        if late.load(Ordering::Relaxed) * 100 > calls.len() {
            break;
        }
        due += Duration::from_secs(1) / rate;
        tokio::time::sleep_until(due).await;
        let staff = Arc::clone(staff);
        let late = Arc::clone(&late);
        running.spawn(async move {
            staff.make(call).await?;
            // From when it was due, so that a late generator hides no delay.
            let taken = due.elapsed();
            late.fetch_add(usize::from(taken >= P99_MAX), Ordering::Relaxed);
            anyhow::Ok(taken.as_micros() as u64)
        });
    }
    let mut micros = Vec::new();
    while let Some(taken) = running.join_next().await {
        micros.push(taken??);
    }
    micros.sort_unstable();
    Ok(Step {
        rate,
        calls: micros.len(),
        p50_ms: quantile(&micros, 50),
        p99_ms: quantile(&micros, 99),
    })
}
