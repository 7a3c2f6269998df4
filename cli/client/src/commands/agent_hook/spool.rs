//! Hand-offs that wait for the gateway, one file each. Every message has an id, so sending a file twice is harmless and
//! delivery needs no lock.

use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use uuid::Uuid;
use waggle_config::identity::{self, Access};

use super::saved_page;
use crate::client::proxy::{Cause, ProxyResponse};
use crate::client::{Client, Credential, Known, SignIn};
use crate::failure::{self, Failure};

const HANDOFF_PATH: &str = "/api/transcripts/handoff";
const FILES_MAX: usize = 10_000;
const BYTES_MAX: u64 = 256 * 1024 * 1024;
/// How long rejected hand-offs and the state of idle sessions are kept.
const RETENTION: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// A hand-off that release 0.8.0 has spooled may have this field, for which the gateway would refuse it.
const FALLBACK_PROJECT: &str = "fallback_project";
/// In a hand-off for the personal project, the project to use if the credential has no personal memory.
pub(super) const FOLDER: &str = "folder_project";
/// Beside [`FOLDER`], if the folder is a repository's.
pub(super) const IS_WORK_TREE: &str = "is_work_tree";
/// Set if the hook could not ask whether the project is listed, and whether the key has personal memory.
pub(super) const IS_UNCHECKED: &str = "is_unchecked";
/// The other projects that the conversation has been in. They are sent as a header.
pub(super) const ENTERED: &str = "entered_projects";
/// A proxy may refuse a larger request by closing its connection.
const SURELY_ACCEPTED_BYTES: usize = 64 * 1024;
/// How much of a held conversation is sent for one approval.
const HELD_BYTES_MAX: usize = 1024 * 1024;
/// The file with the cause of the last failure. It goes when nothing is pending, except for an approval.
const FAILURE_FILE: &str = "failure";

#[derive(Clone)]
pub(in crate::commands) struct Spool {
    dir: PathBuf,
}

impl Spool {
    /// Each credential has its own spool, so that messages never reach another tenant. A key file keeps its spool when
    /// the key in it is rotated.
    pub(super) fn open(known: &Known) -> Result<Self> {
        match (&known.credential, &known.key_file) {
            (Some(Credential::SignIn(sign_in)), Some(file)) => Self::of_file(file, &SignIn::load(sign_in)?.user),
            (_, Some(file)) => Self::of_file(file, ""),
            (_, None) => Self::named(
                known
                    .key()
                    .context("no API key is known; give --key-file or set WAGGLE_KEY")?,
            ),
        }
    }

    /// The next user who signs in gets the same file, so `user` tells them apart.
    fn of_file(file: &Path, user: &str) -> Result<Self> {
        Self::named(&format!("{}{user}", std::path::absolute(file)?.display()))
    }

    fn named(credential: &str) -> Result<Self> {
        let root = root().context("there is no directory for the spool; set HOME")?;
        Ok(Self {
            dir: root.join(file_name(credential)),
        })
    }

    /// The time at which hooks last used the spool of this user of a sign-in file.
    pub(in crate::commands) fn last_use(sign_in: &Path, user: &str) -> Option<std::time::SystemTime> {
        let parts = fs::read_dir(Self::of_file(sign_in, user).ok()?.dir).ok()?.flatten();
        parts.filter_map(|part| part.metadata().ok()?.modified().ok()).max()
    }

    /// The spools of all credentials.
    pub(in crate::commands) fn all() -> Vec<Self> {
        let entries = root().into_iter().flat_map(fs::read_dir).flatten().flatten();
        entries.map(|entry| Self { dir: entry.path() }).collect()
    }

    /// Why messages have not been stored.
    pub(in crate::commands) fn problems(&self) -> Vec<String> {
        let cause = |file: &Path| Some(fs::read_to_string(file).ok()?.replace(char::is_control, " "));
        let stuck = cause(&self.dir.join(FAILURE_FILE)).map(|cause| {
            format!(
                "{} hand-offs are pending in the spool {} ({cause})",
                self.pending().len(),
                self.dir.display()
            )
        });
        let rejected = self.handoffs("rejected");
        let refused = rejected.last().map(|last| {
            let cause = cause(&last.with_extension("error")).unwrap_or_else(|| "no cause was kept".to_owned());
            format!(
                "{} rejected hand-offs are in {} ({cause})",
                rejected.len(),
                self.dir.join("rejected").display()
            )
        });
        stuck.into_iter().chain(refused).collect()
    }

    /// On a full disk, stderr is all there is.
    pub(super) fn note_failure(&self, error: &anyhow::Error) {
        drop(identity::write(
            &self.dir.join(FAILURE_FILE),
            format!("{error:#}").as_bytes(),
            Access::Owner,
        ));
    }

    /// Keeps the kinds of records in a client's latest log that this release cannot read.
    pub(super) fn note_unknown(&self, client: &str, unknown: &BTreeMap<String, u64>) {
        let file = self.dir.join("unknown").join(client);
        let counts: Vec<String> = unknown
            .iter()
            .map(|(kind, count)| format!("{count} {kind:?}"))
            .collect();
        if counts.is_empty() {
            drop(fs::remove_file(file));
        } else {
            let text = format!(
                "the latest log of {client} has records of unknown kinds: {}",
                counts.join(", ")
            );
            drop(identity::write(&file, text.as_bytes(), Access::Owner));
        }
    }

    pub(in crate::commands) fn unknown_records(&self) -> Vec<String> {
        let files = self.files("unknown").into_iter();
        files.filter_map(|file| fs::read_to_string(file).ok()).collect()
    }

    /// Whether messages of a conversation have yet to be stored.
    pub(super) fn holds(&self, session_id: &str) -> bool {
        let handoffs = self.pending().into_iter().filter_map(|path| fs::read(path).ok());
        handoffs
            .filter_map(|bytes| serde_json::from_slice::<Value>(&bytes).ok())
            .any(|handoff| handoff["session_id"] == session_id)
    }

    /// The fingerprints of the messages of every recent conversation.
    pub(super) fn recorded_fingerprints(&self) -> HashSet<String> {
        let states = self
            .files("sessions")
            .into_iter()
            .filter_map(|file| fs::read_to_string(file).ok());
        states
            .flat_map(|state| state.lines().map(str::to_owned).collect::<Vec<_>>())
            .collect()
    }

    /// The folder of the background curator's files.
    pub(super) fn curator_dir(&self) -> PathBuf {
        self.dir.join("curator")
    }

    /// The folder of the pages that are kept for an outage.
    pub(super) fn pages_dir(&self) -> PathBuf {
        self.dir.join("pages")
    }

    pub(super) fn session_file(&self, session: &str) -> PathBuf {
        self.dir.join("sessions").join(file_name(session))
    }

    pub(super) fn lock_file(&self, session: &str) -> PathBuf {
        self.dir.join("locks").join(file_name(session))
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

    /// Sends each conversation's hand-offs in order, and starts none after `until`. One that fails holds up only its own
    /// conversation, and from then on waits until the others have had their turn.
    pub(super) fn deliver(&self, client: &Client, until: Instant) -> Result<()> {
        let (mut failed, mut last_error) = (HashSet::new(), None);
        for is_retry in [false, true] {
            let mut held = failed.clone();
            for path in self.pending().into_iter().take_while(|_| Instant::now() < until) {
                let bytes = match fs::read(&path) {
                    // Another hook delivered it.
                    Err(error)
                        if error.kind() == io::ErrorKind::NotFound
                            || (cfg!(windows) && error.kind() == io::ErrorKind::PermissionDenied) =>
                    {
                        continue;
                    }
                    other => other?,
                };
                let Ok(handoff) = serde_json::from_slice::<Map<String, Value>>(&bytes) else {
                    self.reject(&path, "it is corrupt")?;
                    continue;
                };
                let conversation = conversation_of(&handoff);
                let error_file = path.with_extension("error");
                if held.contains(&conversation) || (!is_retry && error_file.exists()) {
                    held.insert(conversation);
                    continue;
                }
                let sent = send(client, handoff.clone())?;
                if matches!(sent, Sent::Rejected(_) | Sent::Forbidden(_)) {
                    saved_page::drop_of(self);
                }
                match sent {
                    Sent::Stored | Sent::Dropped => drop(fs::remove_file(&path)),
                    Sent::Rejected(why) => self.reject(&path, &why)?,
                    Sent::Held(why) => {
                        identity::write(&error_file, why.as_bytes(), Access::Owner)?;
                        self.with_later_messages(&path, handoff)
                            .map(|whole| send(client, whole))
                            .transpose()?;
                        held.insert(conversation.clone());
                        failed.insert(conversation);
                        continue;
                    }
                    Sent::Failed(why) | Sent::Forbidden(why) => {
                        identity::write(&error_file, why.as_bytes(), Access::Owner)?;
                        held.insert(conversation.clone());
                        failed.insert(conversation);
                        last_error = Some(why);
                        continue;
                    }
                }
                drop(fs::remove_file(error_file));
            }
        }
        if let Some(why) = last_error {
            bail!(why);
        }
        if self.pending().is_empty() || Instant::now() < until {
            drop(fs::remove_file(self.dir.join(FAILURE_FILE)));
        }
        Ok(())
    }

    /// A held hand-off with what followed it in its conversation, so that a reviewer decides once. The files stay until the
    /// gateway has their messages, and so outlast an approval that expires.
    fn with_later_messages(&self, first: &Path, mut whole: Map<String, Value>) -> Option<Map<String, Value>> {
        let (conversation, mut bytes) = (conversation_of(&whole), 0);
        for text in self
            .pending()
            .iter()
            .filter(|path| *path > first)
            .filter_map(|path| fs::read(path).ok())
        {
            let mut later: Map<String, Value> = serde_json::from_slice(&text).unwrap_or_default();
            if conversation_of(&later) == conversation && bytes < HELD_BYTES_MAX {
                bytes += text.len();
                let messages = whole.get_mut("messages")?.as_array_mut()?;
                messages.append(later.get_mut("messages")?.as_array_mut()?);
                whole.extend(later.shift_remove_entry(ENTERED));
            }
        }
        (bytes > 0).then_some(whole)
    }

    /// Sets aside a hand-off that cannot succeed as it is.
    fn reject(&self, path: &Path, why: &str) -> Result<()> {
        let kept = self.dir.join("rejected").join(path.file_name().unwrap_or_default());
        identity::write(&kept.with_extension("error"), why.as_bytes(), Access::Owner)?;
        identity::rename(path, &kept)?;
        super::warn(&anyhow::anyhow!("{} was rejected: {why}", kept.display()));
        Ok(())
    }

    /// A file that cannot be removed now is tried again at the next start.
    pub(super) fn prune(&self) {
        for path in ["sessions", "locks", "rejected", "unknown"]
            .into_iter()
            .flat_map(|name| self.files(name))
        {
            let modified = path.metadata().and_then(|file| file.modified());
            if modified.is_ok_and(|at| at.elapsed().is_ok_and(|age| age > RETENTION)) {
                drop(fs::remove_file(path));
            }
        }
    }

    pub(super) fn has_pending(&self) -> bool {
        !self.pending().is_empty()
    }

    fn pending(&self) -> Vec<PathBuf> {
        self.handoffs("pending")
    }

    fn handoffs(&self, folder: &str) -> Vec<PathBuf> {
        let mut files = self.files(folder);
        files.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
        files.sort();
        files
    }

    fn files(&self, folder: &str) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.dir.join(folder)).into_iter().flatten().flatten();
        entries.map(|entry| entry.path()).collect()
    }
}

fn conversation_of(handoff: &Map<String, Value>) -> String {
    json!(["project", "session_id"].map(|name| handoff.get(name))).to_string()
}

enum Sent {
    Stored,
    /// It is from an unlisted folder, and the key has no personal memory.
    Dropped,
    /// It waits for an approval.
    Held(String),
    Rejected(String),
    /// The person may not write there for now, as when they are no member.
    Forbidden(String),
    Failed(String),
}

/// An error is one that every other hand-off would meet too.
fn send(client: &Client, mut handoff: Map<String, Value>) -> Result<Sent> {
    handoff.shift_remove(FALLBACK_PROJECT);
    let is_work_tree = handoff.shift_remove(IS_WORK_TREE).is_some();
    let is_unchecked = handoff.shift_remove(IS_UNCHECKED).is_some();
    let folder = handoff.shift_remove(FOLDER);
    let folder = folder.as_ref().and_then(Value::as_str);
    if is_unchecked || folder.is_some() {
        let me = client.me()?;
        let project = folder
            .or(handoff.get("project").and_then(Value::as_str))
            .unwrap_or_default();
        if me.personal_project.is_none() && !crate::sharing::is_listed(&me, project, folder.is_none() || is_work_tree) {
            return Ok(Sent::Dropped);
        }
        if let Some(folder) = folder {
            handoff.insert("project".to_owned(), me.project_of_folder(folder, is_work_tree)?.into());
        }
    }
    let entered = handoff.shift_remove(ENTERED).unwrap_or_default();
    let entered = entered.as_array().into_iter().flatten().filter_map(Value::as_str);
    let client = client.naming_projects(crate::client::ENTERED_HEADER, entered);
    send_in_parts(&client, Value::Object(handoff))
}

/// Halves what is too large for a proxy, down to single messages.
fn send_in_parts(client: &Client, mut handoff: Value) -> Result<Sent> {
    let error = match client.hand_off(HANDOFF_PATH, &handoff, true) {
        Ok((status, body)) => return outcome(status, &body),
        Err(error) => error,
    };
    let (proxy, bytes) = (ProxyResponse::of(&error), handoff.to_string().len());
    let messages = handoff["messages"].as_array().cloned().unwrap_or_default();
    if proxy.is_some_and(|proxy| proxy.cause == Cause::SizeLimit) && messages.len() > 1 {
        for half in messages.chunks(messages.len().div_ceil(2)) {
            handoff["messages"] = json!(half);
            match send_in_parts(client, handoff.clone())? {
                Sent::Stored => {}
                other => return Ok(other),
            }
        }
        return Ok(Sent::Stored);
    }
    if proxy.map_or(bytes > SURELY_ACCEPTED_BYTES, ProxyResponse::concerns_one_request) {
        return Ok(Sent::Failed(format!(
            "{error:#}; its {bytes} bytes hold up only their conversation"
        )));
    }
    Err(error)
}

fn outcome(status: u16, body: &Value) -> Result<Sent> {
    Ok(match (status, body["error"].as_str()) {
        // Only the gateway's own report lets the messages go.
        (200, None) if body["transcript_records_written"].is_u64() => Sent::Stored,
        (403, Some(why)) if body["error_code"] == "authorization_failed" => Sent::Rejected(why.to_owned()),
        (_, Some(why)) if body["error_code"] == "pending_approval" => Sent::Held(why.to_owned()),
        // A hook's messages are within every size limit, so this is one that passes, such as that of waiting approvals.
        (_, Some(why)) if body["error_code"] == "limit_exceeded" => Sent::Failed(why.to_owned()),
        (400 | 409 | 413 | 422, Some(why)) if body["error_code"].is_string() => Sent::Rejected(why.to_owned()),
        (401, Some(why)) => bail!(Failure::new(failure::PERMISSION, why)),
        (403, Some(why)) => Sent::Forbidden(why.to_owned()),
        (_, Some(why)) => Sent::Failed(why.to_owned()),
        (400..500, None) => Sent::Failed(format!("unexpected response {status}")),
        (_, None) => bail!("unexpected response {status}"),
    })
}

fn root() -> Option<PathBuf> {
    let variable = |name: &str| {
        std::env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    let state = variable("XDG_STATE_HOME").or_else(|| crate::platform::home().map(|home| home.join(".local/state")));
    Some(state?.join("waggle/hooks"))
}

pub(super) fn file_name(text: &str) -> String {
    let digest = Sha256::digest(text.as_bytes());
    hex::encode(&digest[..16])
}

/// Creates the folders above a file of the spool, which only their owner may read.
pub(super) fn create_parent(file: &Path) -> io::Result<()> {
    let mut folders = fs::DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut folders, 0o700);
    if let Some(folder) = file.parent() {
        folders.recursive(true).create(folder)?;
    }
    Ok(())
}
