//! Time limits and retries of a location's requests, and the error that says that a file was not reached.

use std::error::Error;
use std::io::ErrorKind;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::Result;
use backon::{BlockingRetryable as _, ExponentialBuilder};
use futures::future::BoxFuture;
use waggle_client::output::print_error;

use super::Location;

/// A request may take this long, and in addition the time of its bytes at the slowest rate.
const REQUEST_TIME: Duration = Duration::from_secs(20);
const BYTES_PER_SECOND_MIN: u64 = 32 << 10;
/// For how long a patient command repeats a request.
const OUTAGE_MAX: Duration = Duration::from_secs(300);
/// The same before the location has ever answered, when a wrong address is more likely than an outage.
const FIRST_OUTAGE_MAX: Duration = Duration::from_secs(30);
const PAUSE_MAX: Duration = Duration::from_secs(15);

type Call<'a, T> = BoxFuture<'a, object_store::Result<T>>;

/// The location did not carry out a request. That says nothing about the state of the file.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub(in crate::commands::backup) struct Unavailable {
    text: String,
    /// Repeating the request will not help.
    is_refusal: bool,
}

impl Unavailable {
    pub(super) fn new(what: &str, cause: &(dyn Error + 'static)) -> Self {
        let mut text = what.to_owned();
        let mut is_refusal = false;
        for cause in std::iter::successors(Some(cause), |cause| (*cause).source()) {
            let said = cause.to_string();
            is_refusal |= refuses(cause, &said);
            if !text.contains(&said) {
                text = format!("{text}: {said}");
            }
        }
        Self { text, is_refusal }
    }
}

fn refuses(cause: &(dyn Error + 'static), said: &str) -> bool {
    use ErrorKind::{NotADirectory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull};
    if let Some(error) = cause.downcast_ref::<std::io::Error>() {
        // A bad sector does not pass like an outage.
        let is_unreadable = error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error());
        let lasting = [
            NotADirectory,
            PermissionDenied,
            QuotaExceeded,
            ReadOnlyFilesystem,
            StorageFull,
        ];
        return is_unreadable || lasting.contains(&error.kind());
    }
    // The client gives the status of a failed listing only as text.
    let status = said.split_once("status code: ").and_then(|(_, rest)| rest.get(..3));
    status.is_some_and(|status| status.starts_with('4') && !["408", "409", "429"].contains(&status))
}

/// Whether the location has refused a request, as for a lack of permission.
pub(in crate::commands::backup) fn is_refusal(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Unavailable>().is_some_and(|it| it.is_refusal)
}

impl Location {
    /// Makes every request wait out an outage. A follower must not, because it has to go on reading the nodes' logs.
    pub(in crate::commands::backup) fn set_patient(&self, is_patient: bool) {
        self.is_patient.store(is_patient, Ordering::Relaxed);
    }

    pub(super) fn request<'a, T>(&self, what: &str, bytes: u64, call: &dyn Fn() -> Call<'a, T>) -> Result<T> {
        self.patiently(&mut || self.attempt(what, bytes, call()))
    }

    pub(super) fn attempt<T>(&self, what: &str, bytes: u64, call: Call<'_, T>) -> Result<T> {
        let limit = REQUEST_TIME + Duration::from_secs(bytes / BYTES_PER_SECOND_MIN);
        let Ok(done) = self.runtime.block_on(async { tokio::time::timeout(limit, call).await }) else {
            let text = format!("{what}: no response within {} s", limit.as_secs());
            let is_refusal = false;
            return Err(Unavailable { text, is_refusal }.into());
        };
        let value = done.map_err(|cause| Unavailable::new(what, &cause))?;
        self.has_answered.store(true, Ordering::Relaxed);
        Ok(value)
    }

    pub(super) fn patiently<T>(&self, attempt: &mut dyn FnMut() -> Result<T>) -> Result<T> {
        let mut failing_since = None;
        let may_pass = |error: &anyhow::Error| {
            let outage_max = if self.has_answered.load(Ordering::Relaxed) {
                OUTAGE_MAX
            } else {
                FIRST_OUTAGE_MAX
            };
            let lasted = failing_since.get_or_insert_with(Instant::now).elapsed();
            error.is::<Unavailable>()
                && !is_refusal(error)
                && lasted < outage_max
                && self.is_patient.load(Ordering::Relaxed)
        };
        let pauses = ExponentialBuilder::new().with_max_delay(PAUSE_MAX).without_max_times();
        attempt
            .retry(pauses)
            .when(may_pass)
            .notify(|error, pause| print_error(&format!("warning: {error:#}; trying again in {} s", pause.as_secs())))
            .call()
    }
}
