//! `waggle backup create --follow`: continues the stored log, takes a base on schedule and after a gap, and archives the log behind
//! each one.
//!
//! A base and its log are one folder that needs no other, so any folder can be deleted whole. The log of the old base is followed
//! until the new base is complete, so that no moment between them is lost, and none while a base keeps failing.

mod base;
pub(super) mod keep;
mod log;
mod shard;
pub(super) mod stop;
pub(super) mod writer;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread::Scope;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use base::Begun;
use log::{Shared, Trouble};
use waggle_client::output::{OutputArgs, print_error};

use super::encryption::Recipient;
use super::findings::Monitor;
use super::lines::Continues;
use super::location::Location;
use super::report::{describe, summary};
use super::retry::Retry;
use crate::roles::shard_reader::ShardReader;

/// Gaps that follow each other sooner are waited out like failures, so that bases do not pile up.
const GAPS_APART_MIN: Duration = Duration::from_secs(600);
/// How soon a change in the location shows in the conditions.
const SURVEY_EVERY: Duration = Duration::from_secs(30);
/// How soon a failure to store the log does.
const FAILURE_CHECK_EVERY: Duration = Duration::from_secs(5);
/// The files of a base begin with it.
const BASE_PREFIX: &str = "base-";

pub(super) type Connect<'a> = &'a (dyn Fn() -> Result<ShardReader> + Sync);

pub(super) struct Settings<'a> {
    pub(super) location: &'a Location,
    /// Connects, and records in the audit log that a backup begins.
    pub(super) begin: Connect<'a>,
    /// Only connects.
    pub(super) find: Connect<'a>,
    pub(super) recipients: &'a [Recipient],
    pub(super) every: Duration,
    pub(super) keep: Option<u32>,
    pub(super) output: OutputArgs,
}

/// A log that a thread follows. The thread ends when this is dropped.
struct Following {
    shared: Arc<Shared>,
    due: Instant,
    troubles: Receiver<Trouble>,
}

impl Drop for Following {
    fn drop(&mut self) {
        self.shared.is_replaced.store(true, Ordering::Relaxed);
    }
}

impl Following {
    fn start<'s, 'a: 's>(scope: &'s Scope<'s, '_>, settings: &Settings<'a>, begun: Begun<'a>, is_new: bool) -> Self {
        let shared = Arc::new(Shared {
            manifest: begun.manifest,
            is_replaced: AtomicBool::new(false),
            failure: None.into(),
        });
        let (tell, troubles) = mpsc::sync_channel(1);
        let (log, reader, find, theirs) = (begun.log, begun.reader, settings.find, Arc::clone(&shared));
        scope.spawn(move || log.follow(reader, find, &theirs, &tell));
        let (mut fields, verb) = (
            describe(&shared.manifest),
            if is_new { "Created" } else { "Continuing" },
        );
        fields["continued"] = (!is_new).into();
        // A closed output must not end the backups.
        let _ = settings
            .output
            .show(&fields, || format!("{verb} {}\n", summary(&shared.manifest)));
        Self {
            shared,
            due: begun.due,
            troubles,
        }
    }

    /// Returns when the next base is due, or earlier with the reason for one.
    fn wait(&self, location: &Location, monitor: &mut Monitor<'_>) -> Option<Trouble> {
        let (mut surveyed_at, mut was_failing) = (None, false);
        loop {
            let failure = self.shared.failure.lock().clone();
            let has_changed = failure.is_some() != std::mem::replace(&mut was_failing, failure.is_some());
            if has_changed || surveyed_at.is_none_or(|at: Instant| at.elapsed() >= SURVEY_EVERY) {
                match failure {
                    Some(cause) => monitor.failed(&anyhow!(cause)),
                    None => monitor.succeeded(),
                }
                monitor.survey(location, &self.shared.manifest.line());
                surveyed_at = Some(Instant::now());
                // Entries behind a corrupt file could never be restored.
                if monitor.has_new_corruption(self.shared.manifest.started_at) {
                    return Some(Trouble::Ended("a drill has found the archive corrupt".to_owned()));
                }
            }
            let left = self.due.saturating_duration_since(Instant::now());
            match self.troubles.recv_timeout(left.min(FAILURE_CHECK_EVERY)) {
                Ok(trouble) => return Some(trouble),
                Err(RecvTimeoutError::Timeout) if left > FAILURE_CHECK_EVERY => {}
                Err(_) => return None,
            }
        }
    }
}

pub(super) fn run(settings: &Settings<'_>, monitor: &mut Monitor<'_>) -> ! {
    std::thread::scope(|scope| {
        let mut retry = Retry::new(settings.every);
        let (mut known, stored) = loop {
            match base::resume(settings, monitor) {
                Ok(stored) => break stored,
                Err(error) => pause(&mut retry, monitor, error),
            }
        };
        monitor.succeeded();
        let (mut following, mut fallback, mut trouble) = (None, None, None);
        if let Some(begun) = stored {
            // Without conditional writes, two followers could spoil one log, so it is continued only if no base can be taken.
            if monitor.abilities(settings.location).is_ok_and(|it| it.can_fence) {
                let continued = following.insert(Following::start(scope, settings, begun, false));
                trouble = continued.wait(settings.location, monitor);
            } else {
                fallback = Some(begun);
            }
        }
        loop {
            while stop::is_asked() {
                std::thread::park();
            }
            let late = following.iter().flat_map(|it| it.troubles.try_iter().take(2));
            if late.chain(trouble.take()).any(|it| matches!(it, Trouble::Diverged(_))) {
                known = Continues::NoneOf(Vec::from_iter(following.take().map(|it| it.shared.manifest.line())));
            }
            let begun = match base::take(settings, monitor, &known) {
                Ok(begun) => begun,
                Err(error) => {
                    if let Some(begun) = fallback.take() {
                        following = Some(Following::start(scope, settings, begun, false));
                    }
                    pause(&mut retry, monitor, error);
                    continue;
                }
            };
            (fallback, known) = (None, Continues::Line(begun.manifest.line()));
            monitor.succeeded();
            let current = following.insert(Following::start(scope, settings, begun, true));
            let prune = |keep| keep::prune(settings.location, &current.shared.manifest, settings.every, keep);
            if let Some(Err(error)) = settings.keep.map(prune) {
                print_error(&format!("warning: older backups were not deleted: {error:#}"));
            }
            let waiting_since = Instant::now();
            trouble = current.wait(settings.location, monitor);
            if trouble.is_none() || waiting_since.elapsed() >= GAPS_APART_MIN {
                retry = Retry::new(settings.every);
            }
            if let Some(why) = &trouble {
                sleep(retry.after(Err(anyhow!("{why}, so it needs a new base"))));
            }
        }
    })
}

fn pause(retry: &mut Retry, monitor: &mut Monitor<'_>, error: anyhow::Error) {
    monitor.failed(&error);
    sleep(retry.after(Err(error)));
}

#[expect(clippy::disallowed_methods, reason = "a schedule waits for a time")]
fn sleep(time: Option<Duration>) {
    std::thread::sleep(time.unwrap_or_default());
}
