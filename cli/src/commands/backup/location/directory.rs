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
    /// Resolves symbolic links once, as the store does. `last_device` is where an earlier process found it.
    pub(super) fn new(path: &Path, last_device: Option<u64>) -> Result<Self> {
        let found = path.canonicalize().and_then(|path| Ok((device(&path)?, path)));
        let (device, path) = found.map_err(|cause| away(path, &cause))?;
        let device = last_device.unwrap_or(device).into();
        Ok(Self { path, device })
    }

    pub(super) fn device(&self) -> u64 {
        self.device.load(Ordering::Relaxed)
    }

    pub(super) fn shares_disk_with(&self, data: &Path) -> bool {
        device(&self.path).is_ok_and(|own| device(data).is_ok_and(|other| own == other))
    }

    /// An unmounted share leaves no directory, or an empty one on another device. Files that were written there would be missing
    /// once the share is back.
    pub(super) fn ensure_present(&self) -> Result<()> {
        let check = || {
            let now = device(&self.path)?;
            if now != self.device() && self.path.read_dir()?.next().is_none() {
                return Err(io::Error::other(
                    "it is now empty and on another device; check that it is mounted, or put any file in it to accept it",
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
    use crate::commands::backup::manifest::{Manifest, Part};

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

    #[test]
    fn a_later_start_takes_no_bare_mount_point_for_the_directory() {
        let folder = tempfile::tempdir().unwrap();
        let (text, own) = (folder.path().to_str().unwrap(), device(folder.path()).unwrap());
        assert!(Location::open_to_write(text, Some(own)).is_ok());
        assert!(Location::open_to_write(text, Some(own ^ 1)).is_err_and(|error| error.is::<Unavailable>()));
        std::fs::write(folder.path().join("any"), "").unwrap();
        assert_eq!(
            Location::open_to_write(text, Some(own ^ 1)).unwrap().device(),
            Some(own)
        );
    }

    #[test]
    fn the_old_target_of_a_link_is_not_recreated() {
        let parent = tempfile::tempdir().unwrap();
        let [link, old, new] = ["link", "old", "new"].map(|name| parent.path().join(name));
        std::fs::create_dir(&old).unwrap();
        std::os::unix::fs::symlink(&old, &link).unwrap();
        let location = Location::open(link.to_str().unwrap(), false).unwrap();
        std::fs::rename(&old, &new).unwrap();
        std::fs::remove_file(&link).unwrap();
        std::os::unix::fs::symlink(&new, &link).unwrap();
        assert!(location.put("a", "first", vec![1]).is_err() && !old.exists());
    }

    #[test]
    fn a_backup_that_has_lost_a_file_is_not_completed() {
        let folder = tempfile::tempdir().unwrap();
        let location = Location::open(folder.path().to_str().unwrap(), false).unwrap();
        let (part, bytes) = Part::pack("rows".to_owned(), b"text", &[]).unwrap();
        let backup = Manifest {
            id: "a".to_owned(),
            rows: vec![part],
            ..Manifest::default()
        };
        assert!(backup.write(&location).is_err());
        location.put("a", "rows", bytes).unwrap();
        backup.write(&location).unwrap();
    }
}
