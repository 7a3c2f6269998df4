//! Federation between real processes.

mod bad_peer;
mod chaos;
mod day_two;
mod erased_texts;
mod erasures;
mod fake_peer;
mod gauges;
mod guide;
mod offices;
mod operating;
mod sharing;

use std::fmt::Debug;

#[track_caller]
fn assert_fails<T: Debug>(result: anyhow::Result<T>, cause: &str) {
    let error = format!("{:#}", result.expect_err(cause));
    assert!(error.contains(cause), "{error}");
}
