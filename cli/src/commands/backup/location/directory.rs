//! A location in the file system, which may be a share that comes and goes.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::Result;

use super::Unavailable;

pub(super) struct Directory {
    pub(super) path: PathBuf,
    /// On which it was last found.
    device: AtomicU64,
}

fn device(path: &Path) -> io::Result<u64> {
    Ok(path.metadata()?.dev())
}

fn away(path: &Path, cause: &io::Error) -> Unavailable {
    Unavailable::new(&format!("open {}", path.display()), cause)
}

impl Directory {
    pub(super) fn new(path: &str) -> Result<Self> {
        let path = PathBuf::from(path);
        let device = device(&path).map_err(|cause| away(&path, &cause))?.into();
        Ok(Self { path, device })
    }

    pub(super) fn shares_disk_with(&self, data: &Path) -> bool {
        device(&self.path).is_ok_and(|own| device(data).is_ok_and(|other| own == other))
    }

    /// An unmounted share leaves no directory, or an empty one on another device. Files that were written there would be missing
    /// once the share is back.
    pub(super) fn ensure_present(&self) -> Result<()> {
        let check = || {
            let now = device(&self.path)?;
            if now != self.device.load(Ordering::Relaxed) && self.path.read_dir()?.next().is_none() {
                return Err(io::Error::other(
                    "it is now empty and on another device; check that it is mounted",
                ));
            }
            self.device.store(now, Ordering::Relaxed);
            Ok(())
        };
        Ok(check().map_err(|cause| away(&self.path, &cause))?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::backup::location::Location;

    #[test]
    fn a_directory_that_is_away_is_neither_recreated_nor_taken_for_empty() {
        let parent = tempfile::tempdir().unwrap();
        let (path, aside) = (parent.path().join("backups"), parent.path().join("aside"));
        let location = Location::open(path.to_str().unwrap(), true).unwrap();
        location.put("a", "first", vec![1]).unwrap();
        let is_away = || {
            let results = [
                location.put("a", "second", vec![2]),
                location.get("a", "first", 1).map(drop),
                location.list("a").map(drop),
            ];
            results.map(|result| result.is_err_and(|error| error.is::<Unavailable>()))
        };
        std::fs::rename(&path, &aside).unwrap();
        assert_eq!((is_away(), path.exists()), ([true; 3], false));

        // The bare mount point.
        std::fs::create_dir(&path).unwrap();
        location
            .directory
            .as_ref()
            .unwrap()
            .device
            .fetch_xor(1, Ordering::Relaxed);
        assert_eq!(is_away(), [true; 3]);

        // A share may come back as another device.
        std::fs::rename(&aside, &path).unwrap();
        assert_eq!(is_away(), [false; 3]);
    }
}
