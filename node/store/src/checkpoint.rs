//! A flushed copy of the database, made of hard links, which can be opened while the database is written.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use crate::fault::Fault;
use crate::open::Database;

const FOLDER: &str = "checkpoints";
const OPERATION: &str = "make a checkpoint";
/// What a flush of every family may open.
const DESCRIPTORS_MIN: usize = 32;

static NEXT: AtomicU64 = AtomicU64::new(0);

/// Dropping it deletes it.
pub(crate) struct Checkpoint(PathBuf);

fn not_made(cause: impl std::fmt::Display) -> Fault {
    Fault::FileSystem {
        operation: OPERATION,
        detail: cause.to_string(),
    }
}

/// Only a table or manifest that is gone or unreadable is damage. A file system may also have no hard links.
fn failure(error: rocksdb::Error) -> Fault {
    let names = |words: &[&str]| words.iter().any(|word| error.as_ref().contains(word));
    if names(&[".sst", "MANIFEST"]) && names(&["No such file", "Input/output error", "Corruption"]) {
        return Fault::read(OPERATION, error);
    }
    not_made(error)
}

/// A checkpoint keeps the files that compactions replace, so it must go when the disk fills.
pub(crate) fn check_room(database: &Database) -> Result<(), Fault> {
    if database.is_below_reserve()? {
        return Err(not_made("the disk has reached its reserve"));
    }
    Ok(())
}

impl Checkpoint {
    pub(crate) fn create(database: &Database) -> Result<Self, Fault> {
        // A flush that fails stops all writes, so none begins without space and descriptors.
        check_room(database)?;
        let spare: io::Result<Vec<File>> = (0..DESCRIPTORS_MIN).map(|_| File::open(database.path())).collect();
        drop(spare.map_err(not_made)?);
        database.flush().map_err(not_made)?;
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        // The folder exists before it has any data, so that an erasure cannot miss it.
        let checkpoint = Self(database.path().join(FOLDER).join(number.to_string()));
        fs::create_dir_all(&checkpoint.0).map_err(not_made)?;
        rocksdb::checkpoint::Checkpoint::new(database.rocks())
            .and_then(|maker| maker.create_checkpoint(checkpoint.path()))
            .map_err(failure)?;
        Ok(checkpoint)
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.0.join("db")
    }
}

impl Drop for Checkpoint {
    fn drop(&mut self) {
        // An erasure and the next start try again.
        if let Err(error) = remove(&self.0) {
            tracing::warn!(%error, path = %self.0.display(), "a checkpoint was not deleted");
            ABANDONED.lock().push(self.0.clone());
        }
    }
}

static ABANDONED: parking_lot::Mutex<Vec<PathBuf>> = parking_lot::Mutex::new(Vec::new());

/// Those in a data directory that are in use or cannot be deleted.
pub(crate) fn existing(directory: &Path) -> io::Result<Vec<PathBuf>> {
    ABANDONED.lock().retain(|path| remove(path).is_err());
    match fs::read_dir(directory.join(FOLDER)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.path())).collect(),
    }
}

pub(crate) fn remove_all(directory: &Path) -> io::Result<()> {
    remove(&directory.join(FOLDER))
}

fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
