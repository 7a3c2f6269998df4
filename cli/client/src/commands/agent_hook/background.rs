//! Runs the curator on this person's conversations after they end or go idle. A hook only writes a file and starts a
//! process, so a model never delays a prompt. The cluster keeps the progress, so a failed run loses nothing.
//!
//! Each account of a coding client has its own queue. Its worker is started by a hook of that account and inherits that
//! hook's environment, so no credential is ever written down.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use waggle_config::identity::{self, Access};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::time::Millis;

use super::spool::{Spool, file_name};
use crate::client::Client;
use crate::commands::curate::{self, Budget, Conversation, Preset, Stop};

const WAITING_MAX: usize = 1_000;
const POLL: Duration = Duration::from_millis(500);
const DELIVERY_TIME_MAX: Duration = Duration::from_secs(60);
/// The pause after a failure doubles from this, up to a day.
const RETRY_MILLIS: i64 = 60 * Millis::SECOND;
/// The pause of an account that has reached its usage limit.
const LIMIT_MILLIS: i64 = 60 * 60 * Millis::SECOND;
/// Conversations in a row for which the model fails before their account is paused.
const FAILURES_MAX: u32 = 3;
/// How long a conversation waits for its account to be used again.
const WAIT_MAX: i64 = 30 * Millis::DAY;
/// How long a refused note is reported.
const REFUSAL_MILLIS: i64 = 7 * Millis::DAY;

#[derive(PartialEq, Serialize, Deserialize)]
struct Job {
    conversation: Conversation,
    due_at: i64,
    failures: u32,
    cause: String,
    /// Some of its messages wait for an approval.
    #[serde(default)]
    is_held: bool,
}

/// How an account's model has fared.
#[derive(Default, Serialize, Deserialize)]
struct Health {
    failures: u32,
    paused_until: i64,
    cause: String,
}

/// The count and the latest time of each reason for which notes were refused.
type Refusals = BTreeMap<String, (u64, i64)>;

/// The conversations of one account that wait for the curator, one file each.
pub(super) struct Queue<'a> {
    spool: &'a Spool,
    dir: PathBuf,
    preset: Preset,
}

/// What `waggle doctor` says about all queues of a spool.
pub(in crate::commands) struct Status {
    pub(in crate::commands) waiting: usize,
    /// Why conversations are waiting longer than usual.
    pub(in crate::commands) causes: Vec<String>,
    pub(in crate::commands) refusals: Vec<String>,
}

fn now() -> i64 {
    System::new().wall().0
}

fn load<T: DeserializeOwned>(file: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(file).ok()?).ok()
}

fn save(file: &Path, value: &impl Serialize) -> Result<()> {
    Ok(identity::write(file, &serde_json::to_vec(value)?, Access::Owner)?)
}

fn entries(dir: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(dir)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
}

fn jobs(dir: &Path) -> Vec<(PathBuf, Job)> {
    let files = entries(dir).filter(|file| file.extension().is_some_and(|extension| extension == "job"));
    files.filter_map(|file| load(&file).map(|job| (file, job))).collect()
}

/// The folder of each account.
fn folders(spool: &Spool) -> Vec<PathBuf> {
    entries(&spool.curator_dir()).filter(|entry| entry.is_dir()).collect()
}

fn retry_at(failures: u32) -> i64 {
    now() + (RETRY_MILLIS << failures.min(11)).min(Millis::DAY)
}

/// Ends every wait, for a person who has withdrawn their agreement.
pub(in crate::commands) fn cancel(spool: &Spool, client: &str) {
    let all = folders(spool).into_iter().flat_map(|dir| jobs(&dir));
    all.filter(|(_, job)| job.conversation.client == client)
        .for_each(|(file, _)| drop(fs::remove_file(file)));
}

/// Forgets the conversations of accounts that are no longer used. They stay stored, and `waggle curate` finds them.
pub(super) fn prune(spool: &Spool) {
    let all = folders(spool).into_iter().flat_map(|dir| jobs(&dir));
    all.filter(|(_, job)| job.due_at + WAIT_MAX < now())
        .for_each(|(file, _)| drop(fs::remove_file(file)));
}

/// `None` if the curator was never on.
pub(in crate::commands) fn status(spool: &Spool) -> Option<Status> {
    if !spool.curator_dir().is_dir() {
        return None;
    }
    let (mut waiting, mut causes, mut refused) = (0, Vec::new(), BTreeMap::<String, u64>::new());
    for dir in folders(spool) {
        let jobs = jobs(&dir);
        let health: Health = load(&dir.join("health")).unwrap_or_default();
        let failed = jobs.iter().filter(|(_, job)| job.failures > 0 || job.is_held);
        let latest = failed.max_by_key(|(file, _)| file.metadata().and_then(|file| file.modified()).ok());
        causes.extend(match latest {
            _ if jobs.is_empty() => None,
            _ if health.paused_until > now() => Some(format!(
                "an account is paused until {}: {}",
                Millis(health.paused_until),
                health.cause
            )),
            Some((_, job)) => Some(job.cause.clone()),
            None => jobs
                .iter()
                .any(|(_, job)| job.due_at + Millis::DAY < now())
                .then(|| "their account has not been used since".to_owned()),
        });
        waiting += jobs.len();
        for (reason, (count, _)) in recent_refusals(&dir) {
            *refused.entry(reason).or_default() += count;
        }
    }
    let refusals = refused
        .iter()
        .map(|(reason, count)| format!("{count} because {reason}"));
    Some(Status {
        waiting,
        causes,
        refusals: refusals.collect(),
    })
}

fn recent_refusals(dir: &Path) -> Refusals {
    let mut refusals: Refusals = load(&dir.join("refusals")).unwrap_or_default();
    refusals.retain(|_, (_, at)| *at + REFUSAL_MILLIS > now());
    refusals
}

impl<'a> Queue<'a> {
    /// The queue of the account that this process would use.
    pub(super) fn of(spool: &'a Spool, preset: Preset) -> Self {
        let dir = spool.curator_dir().join(preset.account());
        Self { spool, dir, preset }
    }

    /// Each call for a conversation replaces its time, and takes it from any account under which it ran before.
    pub(super) fn schedule(&self, conversation: Conversation, delay_seconds: u32) -> Result<()> {
        let name = format!(
            "{}.job",
            file_name(&format!("{}\0{}", conversation.project, conversation.session_id))
        );
        let file = self.dir.join(&name);
        ensure!(
            file.exists() || jobs(&self.dir).len() < WAITING_MAX,
            "{WAITING_MAX} conversations wait for the curator; run `waggle curate`"
        );
        for other in folders(self.spool).iter().filter(|other| **other != self.dir) {
            drop(fs::remove_file(other.join(&name)));
        }
        let job = Job {
            conversation,
            due_at: now() + i64::from(delay_seconds) * Millis::SECOND,
            failures: 0,
            cause: String::new(),
            is_held: false,
        };
        save(&file, &job)
    }

    /// Starts this hook's command again as the worker, unless one is running or there is no work.
    pub(super) fn wake(&self) -> Result<()> {
        if self.next().is_none() || self.lock()?.is_none() {
            return Ok(());
        }
        let mut worker = Command::new(std::env::current_exe()?);
        worker.args(std::env::args_os().skip(1)).arg("--worker");
        crate::platform::detach(&mut worker)
            .map(drop)
            .context("start the curator")
    }

    /// Works until only failed conversations are left. A later hook starts the worker again for those.
    pub(super) fn work(&self, client: &Client, daily_tokens: u64) -> Result<()> {
        // A hook that found the lock taken relies on this look at the queue after its release.
        while self.next().is_some()
            && let Some(_lock) = self.lock()?
        {
            while let Some((file, job)) = self.next() {
                if job.due_at > now() {
                    curate::pause(POLL);
                    continue;
                }
                let delivery = self.spool.deliver(client, Instant::now() + DELIVERY_TIME_MAX);
                // The person has signed in to another account meanwhile.
                if !self.dir.ends_with(self.preset.account()) {
                    return Ok(());
                }
                // Conversations that fail again and again leave half of the day's tokens to the others.
                let limit = if job.failures > 0 {
                    daily_tokens / 2
                } else {
                    daily_tokens
                };
                let budget = Budget::kept_in(self.spool.curator_dir().join("budget"), limit);
                let is_held = self.spool.holds(&job.conversation.session_id);
                let (result, refused) = curate::one_conversation(client, &job.conversation, budget);
                self.note_refusals(refused)?;
                self.note_health(&result)?;
                // Otherwise the conversation went on meanwhile.
                if load(&file).as_ref() == Some(&job) {
                    finish(&file, job, result.and(delivery.map_err(Stop::Unreachable)), is_held)?;
                }
            }
        }
        Ok(())
    }

    fn note_refusals(&self, reasons: Vec<String>) -> Result<()> {
        if reasons.is_empty() {
            return Ok(());
        }
        let mut refusals = recent_refusals(&self.dir);
        for reason in reasons {
            let (count, at) = refusals.entry(reason).or_default();
            (*count, *at) = (*count + 1, now());
        }
        save(&self.dir.join("refusals"), &refusals)
    }

    /// A timeout or an unusable reply is the fault of one conversation, and pauses no other.
    fn note_health(&self, result: &Result<(), Stop>) -> Result<()> {
        let file = self.dir.join("health");
        let failures = load::<Health>(&file).unwrap_or_default().failures + 1;
        let (paused_until, stop) = match result {
            Ok(()) => {
                drop(fs::remove_file(file));
                return Ok(());
            }
            Err(stop @ Stop::UsageLimit(_)) => (now() + LIMIT_MILLIS, stop),
            Err(stop @ Stop::Unreachable(_)) => (failures.checked_sub(FAILURES_MAX).map_or(0, retry_at), stop),
            Err(Stop::Budget | Stop::TimedOut(_) | Stop::Failed(_)) => return Ok(()),
        };
        let health = Health {
            failures,
            paused_until,
            cause: stop.to_string(),
        };
        save(&file, &health)
    }

    /// Of the conversations that are due, those come first that have not failed.
    fn next(&self) -> Option<(PathBuf, Job)> {
        let (now, health) = (now(), load::<Health>(&self.dir.join("health")).unwrap_or_default());
        let ready = jobs(&self.dir).into_iter().filter(|(_, job)| {
            health.paused_until <= now
                && (job.failures == 0 || job.due_at <= now)
                && !(job.is_held && self.spool.holds(&job.conversation.session_id))
        });
        ready.min_by_key(|(_, job)| (job.due_at > now, job.failures, job.due_at))
    }

    fn lock(&self) -> Result<Option<File>> {
        let file = File::create(self.dir.join("lock")).context("open the curator's lock")?;
        Ok(file.try_lock().is_ok().then_some(file))
    }
}

fn finish(file: &Path, job: Job, result: Result<(), Stop>, is_held: bool) -> Result<()> {
    let (failures, cause) = match result {
        Ok(()) if !is_held => return Ok(fs::remove_file(file)?),
        Ok(()) => {
            let cause = "their messages wait for approval".to_owned();
            return save(file, &Job { cause, is_held, ..job });
        }
        // Failed attempts may be what used it up.
        Err(Stop::Budget) if job.failures > 0 => (job.failures + 1, job.cause),
        Err(stop) => (job.failures + 1, stop.to_string()),
    };
    let retry = Job {
        due_at: retry_at(job.failures),
        failures,
        cause,
        is_held: false,
        conversation: job.conversation,
    };
    save(file, &retry)
}
