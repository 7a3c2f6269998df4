//! The files of a damaged database, which a node keeps in the folder `damaged` until it has new replicas.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use crate::ballast;
use crate::open::Database;

pub(crate) const FOLDER: &str = "damaged";

impl Database {
    /// Empties a data directory that is not open, so that a first start accepts it. After a crash, it can be repeated until the new
    /// database is in use: what was set aside first stays.
    pub fn set_aside(path: &Path) -> io::Result<()> {
        let kept = path.join(FOLDER);
        fs::create_dir_all(&kept)?;
        for entry in fs::read_dir(path)?.collect::<io::Result<Vec<_>>>()? {
            let (name, from) = (entry.file_name(), entry.path());
            if [FOLDER, "lock", ballast::NAME, "lost+found"]
                .iter()
                .any(|stays| name == *stays)
            {
                continue;
            }
            match (kept.join(&name).exists(), entry.file_type()?.is_dir()) {
                (false, _) => fs::rename(from, kept.join(name))?,
                (true, true) => fs::remove_dir_all(from)?,
                (true, false) => fs::remove_file(from)?,
            }
        }
        File::open(kept)?.sync_all()?;
        File::open(path)?.sync_all()
    }

    /// Whether a data directory has files that were set aside.
    pub fn has_set_aside(path: &Path) -> bool {
        path.join(FOLDER).exists()
    }

    /// Deletes them. Blocks.
    pub fn remove_set_aside(path: &Path) -> io::Result<()> {
        match fs::remove_dir_all(path.join(FOLDER)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| File::open(path)?.sync_all()),
        }
    }
}
