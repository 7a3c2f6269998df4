//! Runs the curator on this person's conversations after they end or go idle. A hook only writes a file and starts a
//! process, so a model never delays a prompt. The cluster keeps the progress, so a failed run loses nothing.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};
use waggle_config::identity::{self, Access};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::time::Millis;

use super::spool::{Spool, file_name};
use crate::client::Client;
use crate::commands::curate::{self, Budget, Conversation, Stop};

const WAITING_MAX: usize = 1_000;
const POLL: Duration = Duration::from_millis(500);
const DELIVERY_TIME_MAX: Duration = Duration::from_secs(60);
/// The pause after a failure doubles from this, up to a day.
const RETRY_MILLIS: i64 = 60 * Millis::SECOND;

#[derive(PartialEq, Serialize, Deserialize)]
struct Job {
    conversation: Conversation,
    due_at: i64,
    failures: u32,
    cause: String,
}

/// The conversations that wait for the curator, one file each.
pub(in crate::commands) struct Queue {
    dir: PathBuf,
}

fn now() -> i64 {
    System::new().wall().0
}

fn load(file: &Path) -> Option<Job> {
    serde_json::from_slice(&fs::read(file).ok()?).ok()
}

fn save(file: &Path, job: &Job) -> Result<()> {
    Ok(identity::write(file, &serde_json::to_vec(job)?, Access::Owner)?)
}

impl Queue {
    pub(in crate::commands) fn of(spool: &Spool) -> Self {
        Self {
            dir: spool.curator_dir(),
        }
    }

    /// Each call for a conversation replaces its time.
    pub(super) fn schedule(&self, conversation: Conversation, delay_seconds: u32) -> Result<()> {
        let file = self
            .dir
            .join(file_name(&format!(
                "{}\0{}",
                conversation.project, conversation.session_id
            )))
            .with_extension("job");
        ensure!(
            file.exists() || self.jobs().len() < WAITING_MAX,
            "{WAITING_MAX} conversations wait for the curator; run `waggle curate`"
        );
        let due_at = now() + i64::from(delay_seconds) * Millis::SECOND;
        save(
            &file,
            &Job {
                conversation,
                due_at,
                failures: 0,
                cause: String::new(),
            },
        )
    }

    /// Ends every wait, for a person who has withdrawn their agreement.
    pub(in crate::commands) fn cancel(&self, client: &str) {
        for (file, _) in self.jobs().iter().filter(|(_, job)| job.conversation.client == client) {
            drop(fs::remove_file(file));
        }
    }

    /// Starts this hook's command again as the worker, unless one is running or there is no work.
    pub(super) fn wake(&self) -> Result<()> {
        if self.next().is_none() || self.lock()?.is_none() {
            return Ok(());
        }
        let mut worker = Command::new(std::env::current_exe()?);
        worker.args(std::env::args_os().skip(1)).arg("--worker");
        crate::platform::detach(&mut worker).context("start the curator")
    }

    /// Works until only failed conversations are left. A later hook starts the worker again for those.
    pub(super) fn work(&self, spool: &Spool, client: &Client, daily_tokens: u64) -> Result<()> {
        // A hook that found the lock taken relies on this look at the queue after its release.
        while self.next().is_some()
            && let Some(_lock) = self.lock()?
        {
            while let Some((file, job)) = self.next() {
                if job.due_at > now() {
                    curate::pause(POLL);
                    continue;
                }
                let delivery = spool.deliver(client, Instant::now() + DELIVERY_TIME_MAX);
                let budget = Budget::kept_in(self.dir.join("budget"), daily_tokens);
                let result = curate::one_conversation(client, &job.conversation, budget);
                match result.and(delivery.map_err(Stop::Unreachable)) {
                    // The conversation went on meanwhile.
                    _ if load(&file).as_ref() != Some(&job) => {}
                    Ok(()) => fs::remove_file(&file)?,
                    Err(stop) => {
                        let due_at = now() + (RETRY_MILLIS << job.failures.min(11)).min(Millis::DAY);
                        save(
                            &file,
                            &Job {
                                due_at,
                                failures: job.failures + 1,
                                cause: match stop {
                                    // Failed attempts may be what used it up.
                                    Stop::Budget if job.failures > 0 => job.cause,
                                    stop => stop.to_string(),
                                },
                                ..job
                            },
                        )?;
                    }
                }
            }
        }
        Ok(())
    }

    /// `None` if the curator was never on. Otherwise the number of waiting conversations, and why the last one failed.
    pub(in crate::commands) fn status(&self) -> Option<(usize, Option<String>)> {
        let jobs = self.jobs();
        let failed = jobs.iter().filter(|(_, job)| job.failures > 0);
        let latest = failed.max_by_key(|(file, _)| file.metadata().and_then(|file| file.modified()).ok());
        self.dir
            .is_dir()
            .then(|| (jobs.len(), latest.map(|(_, job)| job.cause.clone())))
    }

    fn next(&self) -> Option<(PathBuf, Job)> {
        let jobs = self
            .jobs()
            .into_iter()
            .filter(|(_, job)| job.failures == 0 || job.due_at <= now());
        jobs.min_by_key(|(_, job)| job.due_at)
    }

    fn jobs(&self) -> Vec<(PathBuf, Job)> {
        let files = fs::read_dir(&self.dir)
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path());
        let files = files.filter(|file| file.extension().is_some_and(|extension| extension == "job"));
        files.filter_map(|file| load(&file).map(|job| (file, job))).collect()
    }

    fn lock(&self) -> Result<Option<File>> {
        let file = File::create(self.dir.join("lock")).context("open the curator's lock")?;
        Ok(file.try_lock().is_ok().then_some(file))
    }
}
