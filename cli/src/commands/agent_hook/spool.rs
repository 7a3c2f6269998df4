//! Hand-offs that wait for the gateway, one file each. Every message has an id, so sending a file twice is harmless and
//! concurrent hooks need no lock.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use uuid::Uuid;
use waggle_config::identity::{self, Access};

use crate::client::{Client, Credential, Known, SignIn};

const FILES_MAX: usize = 10_000;
const BYTES_MAX: u64 = 256 * 1024 * 1024;
/// How long rejected hand-offs and the state of idle sessions are kept.
const RETENTION: Duration = Duration::from_secs(30 * 24 * 60 * 60);

pub(super) struct Spool {
    dir: PathBuf,
}

impl Spool {
    /// Each credential has its own spool, so that messages never reach another tenant. A key file keeps its spool when
    /// the key in it is rotated.
    pub(super) fn open(known: &Known) -> Result<Self> {
        let mut credential = match &known.key_file {
            Some(file) => std::path::absolute(file)?.display().to_string(),
            None => known
                .key()
                .map(str::to_owned)
                .context("no API key is known; give --key-file or set WAGGLE_KEY")?,
        };
        // The next user who signs in gets the same file.
        if let Some(Credential::SignIn(file)) = &known.credential {
            credential += &SignIn::load(file)?.user;
        }
        let variable = |name: &str| {
            std::env::var_os(name)
                .filter(|value| !value.is_empty())
                .map(PathBuf::from)
        };
        let state = variable("XDG_STATE_HOME").or_else(|| variable("HOME").map(|home| home.join(".local/state")));
        let state = state.context("there is no directory for the spool; set HOME")?;
        Ok(Self {
            dir: state.join("waggle/hooks").join(file_name(&credential)),
        })
    }

    pub(super) fn session_file(&self, session: &str) -> PathBuf {
        self.dir.join("sessions").join(file_name(session))
    }

    /// Stores hand-offs durably, in order.
    pub(super) fn push(&self, handoffs: &[Value]) -> Result<()> {
        let pending = self.pending();
        let mut bytes: u64 = pending
            .iter()
            .filter_map(|path| path.metadata().ok())
            .map(|file| file.len())
            .sum();
        for (index, handoff) in handoffs.iter().enumerate() {
            let text = handoff.to_string();
            bytes += text.len() as u64;
            ensure!(
                pending.len() + index < FILES_MAX && bytes <= BYTES_MAX,
                "the spool {} is full; this message is not recorded",
                self.dir.display()
            );
            // Version 7 ids sort by time.
            let path = self.dir.join(format!("pending/{}.json", Uuid::now_v7()));
            identity::write(&path, text.as_bytes(), Access::Owner)?;
        }
        Ok(())
    }

    /// Sends the oldest hand-offs first, and starts none after `until`.
    pub(super) fn deliver(&self, client: &Client, until: Instant) -> Result<()> {
        for path in self.pending() {
            if Instant::now() >= until {
                break;
            }
            let bytes = match fs::read(&path) {
                // Another hook delivered it.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                other => other?,
            };
            let Ok(handoff) = serde_json::from_slice::<Value>(&bytes) else {
                self.reject(&path, "it is corrupt")?;
                continue;
            };
            let (status, body) = client.exchange("/api/transcripts/handoff", &handoff)?;
            match (status, body["error"].as_str()) {
                // A proxy's login page is a 200 too.
                (200, None) if body.is_object() => drop(fs::remove_file(&path)),
                (400 | 409 | 413 | 422, Some(why)) => self.reject(&path, why)?,
                (_, why) => bail!("unexpected response {status}: {}", why.unwrap_or("no reason given")),
            }
        }
        Ok(())
    }

    /// Sets aside a hand-off that can never succeed, so that it does not hold up the later ones.
    fn reject(&self, path: &Path, why: &str) -> Result<()> {
        let rejected = self.dir.join("rejected");
        fs::create_dir_all(&rejected)?;
        let kept = rejected.join(path.file_name().unwrap_or_default());
        fs::rename(path, &kept)?;
        super::warn(&anyhow::anyhow!("{} was rejected: {why}", kept.display()));
        Ok(())
    }

    /// A file that cannot be removed now is tried again at the next start.
    pub(super) fn prune(&self) {
        for path in ["sessions", "rejected"].into_iter().flat_map(|name| self.files(name)) {
            let modified = path.metadata().and_then(|file| file.modified());
            if modified.is_ok_and(|at| at.elapsed().is_ok_and(|age| age > RETENTION)) {
                drop(fs::remove_file(path));
            }
        }
    }

    fn pending(&self) -> Vec<PathBuf> {
        let mut files = self.files("pending");
        files.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
        files.sort();
        files
    }

    fn files(&self, folder: &str) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.dir.join(folder)).into_iter().flatten().flatten();
        entries.map(|entry| entry.path()).collect()
    }
}

fn file_name(text: &str) -> String {
    let digest = Sha256::digest(text.as_bytes());
    digest.iter().take(16).map(|byte| format!("{byte:02x}")).collect()
}
