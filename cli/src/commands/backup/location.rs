//! Where backups are kept: a directory, or a prefix in an S3 bucket. Each backup is a folder of files. All methods block.

mod directory;
mod probe;
mod request;
mod s3;

use std::sync::atomic::AtomicBool;

use anyhow::{Context as _, Result, ensure};
use directory::Directory;
use futures::TryStreamExt as _;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutMode, PutPayload, PutResult};
pub(super) use probe::Abilities;
pub(super) use request::{Unavailable, is_refusal};
use tokio::runtime::Runtime;
use waggle_client::failure::{self, Failure};

/// A listing gets the time of a transfer of this size.
const LISTING_BYTES: u64 = 2 << 20;

pub(crate) struct Location {
    /// As the operator gave it.
    name: String,
    store: Box<dyn ObjectStore>,
    root: Path,
    /// `None` for S3.
    directory: Option<Directory>,
    runtime: Runtime,
    is_patient: AtomicBool,
    has_answered: AtomicBool,
}

/// The folders and files directly in a folder, by name in ascending order.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Listing {
    pub(super) folders: Vec<String>,
    pub(super) files: Vec<String>,
}

impl Location {
    /// Opens a location. With `create`, a missing directory is created.
    pub(crate) fn open(text: &str, create: bool) -> Result<Self> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .context("start the runtime")?;
        let (store, root, directory) = match text
            .split_once("://")
            .or(text.starts_with("s3:/").then_some(("s3", "")))
        {
            None => {
                if create {
                    let created = std::fs::create_dir_all(text);
                    created.map_err(|cause| Unavailable::new(&format!("create {text}"), &cause))?;
                } else if !std::path::Path::new(text).is_dir() {
                    return Err(Failure::new(failure::NOT_FOUND, format!("{text} is not a directory")).into());
                }
                let files = LocalFileSystem::new_with_prefix(text);
                let files = files.map_err(|cause| Unavailable::new(&format!("open {text}"), &cause))?;
                let files: Box<dyn ObjectStore> = Box::new(files.with_automatic_cleanup(true).with_fsync(true));
                (files, Path::default(), Some(Directory::new(text.as_ref(), None)?))
            }
            Some(("s3", rest)) if !rest.is_empty() && !rest.starts_with('/') => {
                let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
                let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
                let client = s3::client(bucket, &variable)?.build().context("set up the S3 client")?;
                let root = Path::parse(prefix).context("read the S3 prefix")?;
                (Box::new(client) as Box<dyn ObjectStore>, root, None)
            }
            Some(_) => {
                let what = format!("'{text}' is neither a directory nor s3://BUCKET/PREFIX");
                return Err(Failure::new(failure::USAGE, what).into());
            }
        };
        Ok(Self {
            name: text.to_owned(),
            store,
            root,
            directory,
            runtime,
            is_patient: AtomicBool::new(false),
            has_answered: AtomicBool::new(false),
        })
    }

    /// A directory that an earlier start found on `last_device` is not created again, because it may be a share that is not mounted.
    pub(super) fn open_to_write(text: &str, last_device: Option<u64>) -> Result<Self> {
        if last_device.is_some() {
            let advice = || format!("{text} was there at an earlier start, so mount it or create it again");
            let directory = Directory::new(text.as_ref(), last_device).with_context(advice)?;
            directory.ensure_present()?;
        }
        Self::open(text, last_device.is_none())
    }

    /// `None` for S3.
    pub(super) fn device(&self) -> Option<u64> {
        self.directory.as_ref().map(Directory::device)
    }

    /// Opens an existing location for a command that waits out an outage.
    pub(super) fn open_to_read(text: &str) -> Result<Self> {
        let location = Self::open(text, false)?;
        location.set_patient(true);
        Ok(location)
    }

    /// Whether it is a directory on the same file system as `data`.
    pub(super) fn shares_disk_with(&self, data: &std::path::Path) -> bool {
        self.directory.as_ref().is_some_and(|own| own.shares_disk_with(data))
    }

    /// Whether a directory is known to lack a file. It costs no request, and is false for S3.
    pub(super) fn lacks_locally(&self, backup: &str, file: &str) -> bool {
        let lacks = |own: &Directory| matches!(own.path.join(backup).join(file).try_exists(), Ok(false));
        self.directory.as_ref().is_some_and(lacks)
    }

    fn ensure_present(&self) -> Result<()> {
        self.directory.as_ref().map_or(Ok(()), Directory::ensure_present)
    }

    /// Without a `backup`, the file is directly in the location.
    fn path(&self, backup: &str, file: &str) -> Path {
        let parts = [backup, file].into_iter().filter(|part| !part.is_empty());
        parts.fold(self.root.clone(), |path, part| path.join(part))
    }

    /// Lists a backup, or with an empty name the location itself.
    pub(super) fn list(&self, backup: &str) -> Result<Listing> {
        let folder = self.path(backup, "");
        let mut listing = Listing::default();
        if let Some(directory) = &self.directory {
            directory.ensure_present()?;
            // The store would hide the temporary files that an interrupted write leaves behind.
            let entries = match std::fs::read_dir(directory.path.join(backup)) {
                Err(error) if error.kind() == std::io::ErrorKind::NotFound && !backup.is_empty() => Ok(Vec::new()),
                entries => entries.and_then(Iterator::collect),
            };
            for entry in entries.map_err(|cause| Unavailable::new(&format!("list {}/{backup}", self.name), &cause))? {
                let names = if entry.path().is_dir() {
                    &mut listing.folders
                } else {
                    &mut listing.files
                };
                names.extend(entry.file_name().into_string());
            }
        } else {
            let call = || self.store.list_with_delimiter(Some(&folder));
            let found = self.request("list the backups", LISTING_BYTES, &call)?;
            let name = |path: &Path| path.filename().map(str::to_owned);
            listing.folders = found.common_prefixes.iter().filter_map(name).collect();
            listing.files = found.objects.iter().filter_map(|it| name(&it.location)).collect();
        }
        listing.folders.sort();
        listing.files.sort();
        Ok(listing)
    }

    /// The names of a backup's files that sort after `file`.
    pub(super) fn files_after(&self, backup: &str, file: &str) -> Result<Vec<String>> {
        let (folder, offset) = (self.path(backup, ""), self.path(backup, file));
        let found: Vec<_> = self.request(&format!("list {folder}"), LISTING_BYTES, &|| {
            Box::pin(self.store.list_with_offset(Some(&folder), &offset).try_collect())
        })?;
        let names = found.iter().filter_map(|object| object.location.filename());
        // Some servers ignore the offset.
        Ok(names.filter(|name| *name > file).map(str::to_owned).collect())
    }

    /// Writes a file atomically.
    pub(crate) fn put(&self, backup: &str, file: &str, bytes: Vec<u8>) -> Result<()> {
        self.write(&self.path(backup, file), bytes.into(), &PutMode::Overwrite)
            .map(drop)
    }

    /// Writes a file unless it exists, on a location that [`Abilities::can_fence`]. Returns whether it did.
    pub(super) fn put_new(&self, backup: &str, file: &str, bytes: Vec<u8>) -> Result<bool> {
        let written = self.write(&self.path(backup, file), bytes.into(), &PutMode::Create)?;
        Ok(written.is_some())
    }

    fn write(&self, path: &Path, payload: PutPayload, mode: &PutMode) -> Result<Option<PutResult>> {
        let (what, bytes) = (format!("write {path}"), payload.content_length() as u64);
        self.patiently(&mut || {
            self.ensure_present()?;
            let put = async {
                match self.store.put_opts(path, payload.clone(), mode.clone().into()).await {
                    Err(object_store::Error::AlreadyExists { .. }) if *mode == PutMode::Create => Ok(None),
                    written => written.map(Some),
                }
            };
            self.attempt(&what, bytes, Box::pin(put))
        })
    }

    /// Reads a file of at most `bytes_max`; None if it does not exist.
    pub(crate) fn get(&self, backup: &str, file: &str, bytes_max: u64) -> Result<Option<Vec<u8>>> {
        let path = self.path(backup, file);
        let what = format!("read {path}");
        self.patiently(&mut || {
            let found = self.attempt(
                &what,
                0,
                Box::pin(async { absent_as_none(self.store.get(&path).await) }),
            )?;
            let Some(found) = found else {
                return self.ensure_present().map(|()| None);
            };
            let size = found.meta.size;
            ensure!(size <= bytes_max, "{path} has {size} bytes; the limit is {bytes_max}");
            Ok(Some(self.attempt(&what, size, Box::pin(found.bytes()))?.into()))
        })
    }

    /// A file that is gone already is no error.
    pub(super) fn delete(&self, backup: &str, file: &str) -> Result<()> {
        let path = self.path(backup, file);
        let what = format!("delete {path}");
        let Some(directory) = &self.directory else {
            let deleted = self.request(&what, 0, &|| {
                Box::pin(async { absent_as_none(self.store.delete(&path).await) })
            });
            return deleted.map(drop);
        };
        let folder = directory.path.join(backup);
        match std::fs::remove_file(folder.join(file)) {
            Err(cause) if cause.kind() != std::io::ErrorKind::NotFound => Err(Unavailable::new(&what, &cause).into()),
            _ => {
                // This fails until the last file has gone.
                _ = (!backup.is_empty()).then(|| std::fs::remove_dir(folder));
                Ok(())
            }
        }
    }
}

fn absent_as_none<T>(result: object_store::Result<T>) -> object_store::Result<Option<T>> {
    match result {
        Err(object_store::Error::NotFound { .. }) => Ok(None),
        other => other.map(Some),
    }
}

#[cfg(test)]
mod tests;
