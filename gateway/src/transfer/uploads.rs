//! Files that wait for their import, on this gateway's disk: streamed there, bounded in number, bytes and time, and gone
//! at the next start. A node keeps a copy, which every other gateway can fetch. An upload belongs to its tenant and author:
//! its id names the node and something of chance, and only together with them gives the name of the file.
//!
//! Uploads are not redacted yet, so they are encrypted. The key is derived from the id, which is never written to a disk.

mod shared;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use axum::body::Body;
use http_body_util::BodyExt;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use tokio::fs::{self, File};
use tokio::io::AsyncWriteExt;
use uuid::Uuid;
use waggle_cipher::{Cipher, FileKey};
use waggle_config::limits::{
    TRANSFER_STALL_MAX, TRANSFER_TIME_MAX, UPLOAD_AGE_MAX, UPLOAD_BYTES_MAX, UPLOADS_BYTES_MAX, UPLOADS_PER_TENANT_MAX,
};
use waggle_domain::base::time::Millis;

use super::source::Source;
use crate::auth::Caller;
use crate::fault::Fault;
use crate::seal::keyed_hash;

const EXTENSION: &str = "upload";

/// One finished upload.
#[derive(Clone, Debug)]
pub(crate) struct Upload {
    pub(crate) id: String,
    pub(crate) size: u64,
    pub(crate) sha256: String,
    pub(crate) expires_at: Millis,
    path: PathBuf,
}

struct Kept {
    upload: Upload,
    tenant: String,
    principal: String,
    /// It was imported: kept for a repetition of the call, as long as nobody needs its place.
    used: bool,
}

#[derive(Default)]
struct State {
    kept: BTreeMap<String, Kept>,
    /// Uploads that are coming in, by tenant.
    coming: BTreeMap<String, usize>,
    bytes: u64,
}

impl State {
    fn of_tenant(&self, tenant: &str) -> usize {
        self.kept.values().filter(|kept| kept.tenant == tenant).count()
    }

    fn remove(&mut self, id: &str) {
        if let Some(kept) = self.kept.remove(id) {
            self.bytes = self.bytes.saturating_sub(kept.upload.size);
            // What cannot be removed now is removed at the next start.
            let _ = std::fs::remove_file(&kept.upload.path);
        }
    }

    /// Removes the used upload that would be gone first. False when there is none.
    fn remove_used(&mut self, of: impl Fn(&Kept) -> bool) -> bool {
        let used = self.kept.values().filter(|kept| kept.used && of(kept));
        let first = used.min_by_key(|kept| kept.upload.expires_at);
        let id = first.map(|kept| kept.upload.id.clone());
        id.inspect(|id| self.remove(id)).is_some()
    }
}

/// The spool directory of a gateway.
pub(crate) struct Uploads {
    dir: PathBuf,
    key: [u8; 32],
    state: Mutex<State>,
    stall_max: Duration,
}

/// An upload of which nobody but its request knows. It goes with the request, even when its caller went away.
pub(crate) struct Passing<'a> {
    uploads: &'a Uploads,
    upload: Upload,
}

impl std::ops::Deref for Passing<'_> {
    type Target = Upload;

    fn deref(&self) -> &Upload {
        &self.upload
    }
}

impl Drop for Passing<'_> {
    fn drop(&mut self) {
        self.uploads.state.lock().remove(&self.upload.id);
    }
}

/// Gives its place and its bytes back when it is dropped unfinished.
struct Coming<'a> {
    uploads: &'a Uploads,
    tenant: String,
    path: PathBuf,
    bytes: u64,
    finished: bool,
}

impl Uploads {
    /// Makes the directory and removes what a former process left in it.
    pub(crate) fn open(dir: &Path, cluster_secret: &[u8]) -> io::Result<Self> {
        make_private(dir)?;
        for entry in std::fs::read_dir(dir)? {
            let path = entry?.path();
            if path.extension().is_some_and(|extension| extension == EXTENSION) {
                std::fs::remove_file(path)?;
            }
        }
        Ok(Self {
            dir: dir.to_owned(),
            key: keyed_hash(cluster_secret, &[b"waggle upload v1"]),
            state: Mutex::default(),
            stall_max: TRANSFER_STALL_MAX,
        })
    }

    /// Streams a body into the directory.
    pub(crate) async fn receive(&self, caller: &Caller, body: Body, now: Millis) -> Result<Upload, Fault> {
        self.sweep(now);
        let mut coming = self.begin(caller)?;
        let id = Uuid::new_v4().simple().to_string();
        let cipher = Cipher::new(&self.file_key(&id));
        let received = tokio::time::timeout(TRANSFER_TIME_MAX, stream(body, &mut coming, cipher)).await;
        let sha256 = match received {
            Ok(received) => received?,
            Err(_) => {
                return Err(Fault::new(
                    "malformed_request",
                    "the upload did not arrive within 10 minutes; send it again",
                ));
            }
        };
        Ok(coming.finish(caller, id, sha256, now))
    }

    fn file_key(&self, random: &str) -> FileKey {
        FileKey(keyed_hash(&self.key, &[b"file key", random.as_bytes()]))
    }

    fn source(&self, upload: &Upload) -> Source {
        let random = upload.id.rsplit('-').next().unwrap_or_default();
        Source::File(upload.path.clone(), self.file_key(random))
    }

    fn begin(&self, caller: &Caller) -> Result<Coming<'_>, Fault> {
        // A cleaner of temporary files may have removed the directory.
        make_private(&self.dir).map_err(|error| unwritable(&error))?;
        let tenant = caller.tenant.as_str().to_owned();
        let mut state = self.state.lock();
        let coming = state.coming.get(&tenant).copied().unwrap_or_default();
        while state.of_tenant(&tenant) + coming >= UPLOADS_PER_TENANT_MAX {
            if !state.remove_used(|kept| kept.tenant == tenant) {
                return Err(Fault::new(
                    "limit_exceeded",
                    format!(
                        "this tenant already has {UPLOADS_PER_TENANT_MAX} pending uploads; import one, or wait up to \
                         an hour for one to expire"
                    ),
                ));
            }
        }
        *state.coming.entry(tenant.clone()).or_default() += 1;
        Ok(Coming {
            path: self.dir.join(format!("{}.{EXTENSION}", Uuid::now_v7())),
            uploads: self,
            tenant,
            bytes: 0,
            finished: false,
        })
    }

    /// The file of an upload that this gateway took, and that this caller may import.
    pub(crate) fn find(&self, id: &str, caller: &Caller, now: Millis) -> Result<Source, Fault> {
        self.sweep(now);
        let mut state = self.state.lock();
        // Forgetting a deleted file lets `fetch` get the node's copy.
        if state.kept.get(id).is_some_and(|kept| !kept.upload.path.exists()) {
            state.remove(id);
        }
        let kept = state
            .kept
            .get(id)
            .filter(|kept| kept.tenant == caller.tenant.as_str() && kept.principal == caller.principal);
        kept.map(|kept| self.source(&kept.upload)).ok_or_else(gone)
    }

    /// A file without a name, for something that is written once and read once. Blocks.
    pub(crate) fn scratch(&self) -> Result<std::fs::File, Fault> {
        let path = self.dir.join(format!("{}.{EXTENSION}", Uuid::now_v7()));
        let opened = make_private(&self.dir)
            .and_then(|()| {
                std::fs::File::options()
                    .read(true)
                    .write(true)
                    .create_new(true)
                    .open(&path)
            })
            .and_then(|file| std::fs::remove_file(&path).map(|()| file));
        opened.map_err(|error| {
            tracing::warn!(%error, "cannot create a temporary file");
            Fault::unavailable(
                "the gateway has no space for the export; try again",
                Duration::from_secs(30),
            )
        })
    }

    /// Removes the upload when what this gives is dropped.
    pub(crate) const fn until_dropped(&self, upload: Upload) -> Passing<'_> {
        Passing { uploads: self, upload }
    }

    /// An upload that was imported gives its place up when another one comes.
    pub(crate) fn set_used(&self, id: &str) {
        if let Some(kept) = self.state.lock().kept.get_mut(id) {
            kept.used = true;
        }
    }

    /// Removes what is too old.
    pub(crate) fn sweep(&self, now: Millis) {
        self.remove_all(|kept| kept.upload.expires_at <= now);
    }

    pub(crate) fn forget_tenant(&self, tenant: &str) {
        self.remove_all(|kept| kept.tenant == tenant);
    }

    fn remove_all(&self, is_selected: impl Fn(&Kept) -> bool) {
        let mut state = self.state.lock();
        let selected = state.kept.iter().filter(|(_, kept)| is_selected(kept));
        let ids: Vec<String> = selected.map(|(id, _)| id.clone()).collect();
        for id in ids {
            state.remove(&id);
        }
    }
}

impl Coming<'_> {
    /// Counts bytes that are about to be written.
    fn count(&mut self, bytes: usize) -> Result<(), Fault> {
        let more = u64::try_from(bytes).unwrap_or(u64::MAX);
        if self.bytes + more > limit(UPLOAD_BYTES_MAX) {
            metrics::counter!("waggle_gateway_rejected_requests_total", "reason" => "size").increment(1);
            return Err(Fault::new(
                "payload_too_large",
                format!("the upload exceeds {UPLOAD_BYTES_MAX} bytes; split the export by project"),
            ));
        }
        let mut state = self.uploads.state.lock();
        while state.bytes + more > limit(UPLOADS_BYTES_MAX) && state.remove_used(|_| true) {}
        if state.bytes + more > limit(UPLOADS_BYTES_MAX) {
            return Err(Fault::unavailable(
                "this gateway's upload storage is full; upload again later",
                Duration::from_secs(60),
            ));
        }
        state.bytes += more;
        self.bytes += more;
        Ok(())
    }

    fn finish(mut self, caller: &Caller, id: String, sha256: String, now: Millis) -> Upload {
        let mut state = self.uploads.state.lock();
        if let Some(there) = state.kept.get(&id) {
            // Another call has fetched it, too; this file goes.
            return there.upload.clone();
        }
        self.finished = true;
        let age = i64::try_from(UPLOAD_AGE_MAX.as_millis()).unwrap_or(i64::MAX);
        let upload = Upload {
            id,
            size: self.bytes,
            sha256,
            expires_at: now.plus(age),
            path: self.path.clone(),
        };
        let kept = Kept {
            upload: upload.clone(),
            tenant: self.tenant.clone(),
            principal: caller.principal.clone(),
            used: false,
        };
        state.kept.insert(upload.id.clone(), kept);
        drop(state);
        upload
    }
}

impl Drop for Coming<'_> {
    fn drop(&mut self) {
        let mut state = self.uploads.state.lock();
        if let Some(coming) = state.coming.get_mut(&self.tenant) {
            *coming -= 1;
            if *coming == 0 {
                state.coming.remove(&self.tenant);
            }
        }
        if !self.finished {
            state.bytes = state.bytes.saturating_sub(self.bytes);
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

async fn stream(mut body: Body, coming: &mut Coming<'_>, mut cipher: Cipher) -> Result<String, Fault> {
    let failed = |error: io::Error| unwritable(&error);
    let mut file = File::create_new(&coming.path).await.map_err(failed)?;
    restrict(&coming.path).await;
    let mut hasher = Sha256::new();
    let stalled = |_| {
        Fault::new(
            "malformed_request",
            "the upload made no progress for a minute; send it again",
        )
    };
    while let Some(frame) = tokio::time::timeout(coming.uploads.stall_max, body.frame())
        .await
        .map_err(stalled)?
    {
        let frame = frame.map_err(|_| Fault::new("malformed_request", "the upload was interrupted; send it again"))?;
        if let Ok(data) = frame.into_data() {
            coming.count(data.len())?;
            hasher.update(&data);
            let mut piece = data.to_vec();
            cipher.apply(&mut piece);
            file.write_all(&piece).await.map_err(failed)?;
        }
    }
    file.flush().await.map_err(failed)?;
    if coming.bytes == 0 {
        return Err(Fault::new("malformed_request", "the upload is empty"));
    }
    let digest: [u8; 32] = hasher.finalize().into();
    Ok(hex::encode(digest))
}

fn unwritable(error: &io::Error) -> Fault {
    tracing::warn!(%error, "an upload cannot be written");
    Fault::unavailable(
        "the gateway cannot store the upload; try again",
        Duration::from_secs(30),
    )
}

/// A directory that only this user reads. It may lie among the temporary files, where others can make one of its name.
fn make_private(dir: &Path) -> io::Result<()> {
    std::fs::create_dir_all(dir)?;
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt, PermissionsExt};
        let found = std::fs::symlink_metadata(dir)?;
        if !found.is_dir() || found.uid() != rustix::process::geteuid().as_raw() {
            return Err(io::Error::new(
                io::ErrorKind::PermissionDenied,
                "it belongs to another user; remove it, or set another directory for temporary files (TMPDIR)",
            ));
        }
        std::fs::set_permissions(dir, std::fs::Permissions::from_mode(0o700))?;
    }
    Ok(())
}

/// Nobody else on the machine reads it.
async fn restrict(path: &Path) {
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt;
        let _ = fs::set_permissions(path, std::fs::Permissions::from_mode(0o600)).await;
    }
}

fn limit(bytes: usize) -> u64 {
    u64::try_from(bytes).unwrap_or(u64::MAX)
}

/// There is no such upload, for this caller.
pub(super) fn gone() -> Fault {
    Fault::new(
        "not_found",
        "there is no such upload; uploads expire after one hour: upload again",
    )
    .with_field("upload_id")
}
