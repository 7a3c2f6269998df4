//! Reading and replacing a file of somebody else's: bounded, through links, with a backup, all or nothing.

use std::fs;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

/// More is no configuration of a program.
const FILE_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Older backups of a file are removed.
const BACKUPS_MAX: usize = 5;
/// Between the name of the file and the time of the backup.
const BACKUP_MARK: &str = ".waggle-backup-";
/// Stands in the name of a backup before the mode of the original, where the change that it was made for took some of it.
const MODE_MARK: &str = "-mode";

#[derive(Debug, thiserror::Error)]
pub(crate) enum FileError {
    #[error("{action} {}: {source}", .path.display())]
    Io {
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error("{} has more than {FILE_BYTES_MAX} bytes", .0.display())]
    TooLarge(PathBuf),
    #[error("{} is not UTF-8 at byte {at}", .path.display())]
    NotText { path: PathBuf, at: usize },
    #[error("{} was changed by another program just now; nothing was written", .0.display())]
    Changed(PathBuf),
    #[error("{} is not a file", .0.display())]
    NotAFile(PathBuf),
}

fn io_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> FileError {
    let path = path.to_owned();
    move |source| FileError::Io { action, path, source }
}

/// The text of a file; None if there is none.
pub(crate) fn read(path: &Path) -> Result<Option<String>, FileError> {
    let file = match fs::File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound && !is_link(path) => return Ok(None),
        Err(error) => return Err(io_error("read", path)(error)),
    };
    if !file.metadata().map_err(io_error("read", path))?.is_file() {
        return Err(FileError::NotAFile(path.to_owned()));
    }
    let mut bytes = Vec::new();
    file.take(FILE_BYTES_MAX + 1)
        .read_to_end(&mut bytes)
        .map_err(io_error("read", path))?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(FileError::TooLarge(path.to_owned()));
    }
    String::from_utf8(bytes).map(Some).map_err(|error| FileError::NotText {
        path: path.to_owned(),
        at: error.utf8_error().valid_up_to(),
    })
}

fn is_link(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|metadata| metadata.is_symlink())
}

/// One change of one file.
#[derive(Debug)]
pub(crate) struct Change<'a> {
    pub(crate) path: &'a Path,
    pub(crate) before: Option<&'a str>,
    /// None: the file goes.
    pub(crate) after: Option<&'a str>,
    /// The new text holds a key: nobody else may read it.
    pub(crate) secret: bool,
    /// Becomes part of the backup's name.
    pub(crate) time: &'a str,
}

impl Change<'_> {
    /// Makes the change and gives the backup. A link stays one: what it points to is replaced.
    pub(crate) fn save(&self) -> Result<Option<PathBuf>, FileError> {
        let path = if is_link(self.path) {
            fs::canonicalize(self.path).map_err(io_error("follow the link", self.path))?
        } else {
            self.path.to_owned()
        };
        let dir = path.parent().unwrap_or(Path::new(".")).to_owned();
        fs::create_dir_all(&dir).map_err(io_error("create the directory", &dir))?;
        let mode = mode_of(&path);
        // What this very change takes from others, so that it can be given back.
        let taken = mode.filter(|mode| self.after.is_some() && self.new_mode(Some(*mode)) != *mode);
        let backup = match self.before {
            None => None,
            Some(text) => Some(self.back_up(&path, text, mode, taken)?),
        };
        // Programs rewrite their own files: what was edited must still be what is there.
        if read(&path)?.as_deref() != self.before {
            return Err(FileError::Changed(path));
        }
        match self.after {
            Some(text) => replace(&path, text, self.new_mode(mode))?,
            None => fs::remove_file(&path).map_err(io_error("remove", &path))?,
        }
        sync(&dir);
        remove_old_backups(&path);
        Ok(backup)
    }

    fn new_mode(&self, mode: Option<u32>) -> u32 {
        match mode {
            _ if self.secret => mode.unwrap_or(0o600) & 0o700 | 0o600,
            Some(mode) => mode,
            None => 0o644,
        }
    }

    /// The same mode as the original, but never open to everybody: it may hold keys of other servers.
    fn back_up(&self, path: &Path, text: &str, mode: Option<u32>, taken: Option<u32>) -> Result<PathBuf, FileError> {
        let kept = mode.unwrap_or(0o600) & !0o007;
        let opened = taken.map_or(String::new(), |mode| format!("{MODE_MARK}{mode:03o}"));
        for attempt in 0..100u32 {
            let suffix = if attempt == 0 {
                String::new()
            } else {
                format!("-{attempt:02}")
            };
            let backup = beside(path, &format!("{BACKUP_MARK}{}{suffix}{opened}", self.time));
            match write_new(&backup, text, kept) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                other => {
                    return other
                        .map(|()| backup.clone())
                        .map_err(io_error("write the backup", &backup));
                }
            }
        }
        Err(io_error("write the backup of", path)(
            io::ErrorKind::AlreadyExists.into(),
        ))
    }
}

/// A file that was made private because a key stood in it gets the mode back that it had before. A file that its owner made
/// private stays so.
pub(crate) fn restore_mode(path: &Path) -> Result<(), FileError> {
    let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    if mode_of(&path) != Some(0o600) {
        return Ok(());
    }
    let taken = backups(&path).into_iter().find_map(|backup| {
        let name = backup.file_name()?.to_string_lossy().into_owned();
        let (rest, mode) = name.rsplit_once(MODE_MARK)?;
        let mode = u32::from_str_radix(mode, 8).ok()?;
        Some((backup.with_file_name(rest), backup, mode))
    });
    let Some((unmarked, backup, mode)) = taken else {
        return Ok(());
    };
    fs::File::open(&path)
        .and_then(|file| set_mode(&file, mode & 0o777))
        .map_err(io_error("restore the mode of", &path))?;
    // Given back once: what the owner closes from now on stays closed.
    fs::rename(&backup, unmarked).map_err(io_error("rename", &backup))
}

/// A file with a key that others can read is closed to them, also when nothing else changes. True if it was open.
pub(crate) fn make_private(path: &Path) -> Result<bool, FileError> {
    let is_open = mode_of(path).is_some_and(|mode| mode & 0o077 != 0);
    if is_open {
        fs::File::open(path)
            .and_then(|file| set_mode(&file, 0o600))
            .map_err(io_error("make private", path))?;
    }
    Ok(is_open)
}

/// The backups of a file, newest first.
pub(crate) fn backups(path: &Path) -> Vec<PathBuf> {
    let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let (Some(dir), Some(name)) = (path.parent(), path.file_name()) else {
        return Vec::new();
    };
    let mark = format!("{}{BACKUP_MARK}", name.to_string_lossy());
    let mut found: Vec<PathBuf> = fs::read_dir(dir)
        .into_iter()
        .flatten()
        .flatten()
        .filter(|entry| entry.file_name().to_string_lossy().starts_with(&mark))
        .map(|entry| entry.path())
        .collect();
    // The time is part of the name, so names sort by time; the mode that may stand behind it says nothing of that.
    found.sort_by_cached_key(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let time = name
            .rsplit_once(MODE_MARK)
            .map_or(name.clone(), |(time, _)| time.to_owned());
        std::cmp::Reverse(time)
    });
    found
}

/// Where a file is copied before an entry of the user is replaced. Unlike backups, this copy is never rotated out.
pub(crate) fn previous_path(path: &Path) -> PathBuf {
    let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    beside(&path, ".waggle-previous")
}

/// Writes that copy, readable by its owner only, or removes it.
pub(crate) fn set_previous(path: &Path, text: Option<&str>) -> Result<(), FileError> {
    let copy = previous_path(path);
    match text {
        Some(text) => replace(&copy, text, 0o600),
        None if copy.exists() => fs::remove_file(&copy).map_err(io_error("remove", &copy)),
        None => Ok(()),
    }
}

/// A failure here leaves a file too many, which the next change removes.
fn remove_old_backups(path: &Path) {
    for old in backups(path).into_iter().skip(BACKUPS_MAX) {
        drop(fs::remove_file(old));
    }
}

fn beside(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(suffix);
    path.with_file_name(name)
}

fn replace(path: &Path, text: &str, mode: u32) -> Result<(), FileError> {
    let new = beside(path, &format!(".{}.new", std::process::id()));
    drop(fs::remove_file(&new));
    let written = write_new(&new, text, mode).and_then(|()| waggle_config::identity::rename(&new, path));
    written.map_err(|error| {
        drop(fs::remove_file(&new));
        io_error("write", path)(error)
    })
}

fn write_new(path: &Path, text: &str, mode: u32) -> io::Result<()> {
    let mut options = fs::OpenOptions::new();
    options.write(true).create_new(true);
    let mut file = open_with_mode(&mut options, path)?;
    file.write_all(text.as_bytes())?;
    set_mode(&file, mode)?;
    file.sync_all()
}

/// Without it the name may be gone after a loss of power; the content is safe either way.
fn sync(dir: &Path) {
    drop(fs::File::open(dir).and_then(|dir| dir.sync_all()));
}

#[cfg(unix)]
fn mode_of(path: &Path) -> Option<u32> {
    use std::os::unix::fs::PermissionsExt as _;
    path.metadata()
        .ok()
        .map(|metadata| metadata.permissions().mode() & 0o777)
}

/// Private until its mode is set.
#[cfg(unix)]
fn open_with_mode(options: &mut fs::OpenOptions, path: &Path) -> io::Result<fs::File> {
    use std::os::unix::fs::OpenOptionsExt as _;
    options.mode(0o600).open(path)
}

#[cfg(unix)]
fn set_mode(file: &fs::File, mode: u32) -> io::Result<()> {
    use std::os::unix::fs::PermissionsExt as _;
    file.set_permissions(fs::Permissions::from_mode(mode))
}

/// Elsewhere a profile's files are private by the rights of their directory.
#[cfg(not(unix))]
fn mode_of(_path: &Path) -> Option<u32> {
    None
}

#[cfg(not(unix))]
fn open_with_mode(options: &mut fs::OpenOptions, path: &Path) -> io::Result<fs::File> {
    options.open(path)
}

#[cfg(not(unix))]
fn set_mode(_file: &fs::File, _mode: u32) -> io::Result<()> {
    Ok(())
}

#[cfg(all(test, unix))]
mod tests;
