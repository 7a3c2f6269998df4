//! A database that is read and never written to, not even beside it: SQLite would make files there to read one in WAL
//! mode. Whoever made it is not trusted.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rusqlite::config::DbConfig;
use rusqlite::limits::Limit;
use rusqlite::{Connection, OpenFlags};
use tempfile::TempDir;

use super::error::{SourceError, words};

const MAGIC: &[u8; 16] = b"SQLite format 3\0";
/// How a rollback journal begins that was not finished.
const JOURNAL_MAGIC: [u8; 8] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];
/// A text, a blob or a row. Costs a few times that many bytes.
pub(super) const ROW_BYTES_MAX: i32 = 32 * 1024 * 1024;
/// Copies that are tried while somebody writes.
const COPIES_MAX: usize = 3;

/// The database, and what else SQLite keeps beside it.
const PARTS: [&str; 3] = ["", "-wal", "-journal"];

/// How a part was when it was looked at.
type Seen = Option<(u64, Option<SystemTime>)>;

pub(super) struct Database {
    pub(super) connection: Connection,
    path: PathBuf,
    /// None for a private copy, which nobody changes.
    seen: Option<[Seen; 3]>,
    // After the connection: it goes last.
    _copy: Option<TempDir>,
}

/// Whether a file is a SQLite database, by its first bytes.
pub(in super::super) fn is_one(path: &Path) -> bool {
    let is_file = fs::metadata(path).is_ok_and(|found| found.is_file());
    let mut beginning = [0; MAGIC.len()];
    is_file
        && File::open(path)
            .and_then(|mut file| file.read_exact(&mut beginning))
            .is_ok_and(|()| beginning == *MAGIC)
}

impl Database {
    pub(super) fn open(path: &Path) -> Result<Self, SourceError> {
        let named = format!("read {}", path.display());
        // SQLite looks for the other parts beside the real file, too.
        let path = path.canonicalize().map_err(SourceError::io(named.clone()))?;
        let found = fs::metadata(&path).map_err(SourceError::io(named))?;
        if !found.is_file() {
            return Err(SourceError::NotADatabase("it is not a regular file"));
        }
        if !is_one(&path) {
            return Err(SourceError::NotADatabase("it has no SQLite header"));
        }
        if begins_with(&part(&path, "-journal"), &JOURNAL_MAGIC) {
            return Err(SourceError::UnfinishedWrite);
        }
        if !is_whole(&path) {
            return Err(SourceError::Damaged("it is truncated within a page".to_owned()));
        }
        let seen = look(&path);
        let [_, wal, _] = seen;
        let database = if wal.is_some_and(|(bytes, _)| bytes > 0) {
            Self::copied(path)?
        } else {
            // Immutable: without locks and without any file beside it. A change is noticed in the end.
            let uri = format!("file:{}?mode=ro&immutable=1", in_uri(&path));
            let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI;
            Self {
                connection: Connection::open_with_flags(uri, flags).map_err(opening)?,
                path,
                seen: Some(seen),
                _copy: None,
            }
        };
        guard(&database.connection).map_err(opening)?;
        Ok(database)
    }

    /// What stands in the write-ahead log counts, and reading it needs an index of it beside the database: of a private
    /// copy.
    fn copied(path: PathBuf) -> Result<Self, SourceError> {
        let folder = TempDir::new().map_err(SourceError::io("create a temporary directory"))?;
        let copy = folder.path().join("memory.db");
        for _ in 0..COPIES_MAX {
            let before = look(&path);
            for suffix in ["", "-wal"] {
                let from = part(&path, suffix);
                fs::copy(&from, part(&copy, suffix)).map_err(SourceError::io(format!("copy {}", from.display())))?;
            }
            if look(&path) != before {
                continue;
            }
            let flags = OpenFlags::SQLITE_OPEN_READ_WRITE;
            return Ok(Self {
                connection: Connection::open_with_flags(&copy, flags).map_err(opening)?,
                path,
                seen: None,
                _copy: Some(folder),
            });
        }
        Err(SourceError::Changed)
    }

    /// Whether all that was read belongs together.
    pub(super) fn check_unchanged(&self) -> Result<(), SourceError> {
        match self.seen {
            Some(seen) if seen != look(&self.path) => Err(SourceError::Changed),
            _ => Ok(()),
        }
    }

    /// The pages of a table fit together.
    pub(super) fn check_pages(&self, table: &'static str) -> Result<(), SourceError> {
        let said: String = self
            .connection
            .query_row(&format!("PRAGMA quick_check('{table}')"), (), |row| row.get(0))
            .map_err(SourceError::of(table, ROW_BYTES_MAX))?;
        if said == "ok" {
            return Ok(());
        }
        Err(SourceError::Damaged(words(&said, 200)))
    }
}

/// Nothing that the file says is run: no triggers, views or functions with effects, and nothing larger than a row may be.
fn guard(connection: &Connection) -> rusqlite::Result<()> {
    connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, ROW_BYTES_MAX)?;
    for (config, on) in [
        (DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true),
        (DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false),
        (DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, false),
        (DbConfig::SQLITE_DBCONFIG_ENABLE_VIEW, false),
    ] {
        connection.set_db_config(config, on)?;
    }
    connection
        .execute_batch("PRAGMA cell_size_check = ON; PRAGMA ignore_check_constraints = ON; PRAGMA query_only = ON;")
}

fn opening(error: rusqlite::Error) -> SourceError {
    SourceError::of("the database", ROW_BYTES_MAX)(error)
}

fn part(path: &Path, suffix: &str) -> PathBuf {
    let mut name = OsString::from(path.as_os_str());
    name.push(suffix);
    name.into()
}

fn look(path: &Path) -> [Seen; 3] {
    PARTS.map(|suffix| {
        let found = fs::metadata(part(path, suffix)).ok()?;
        Some((found.len(), found.modified().ok()))
    })
}

fn begins_with(path: &Path, bytes: &[u8]) -> bool {
    let mut beginning = vec![0; bytes.len()];
    fs::metadata(path).is_ok_and(|found| found.is_file())
        && File::open(path)
            .and_then(|mut file| file.read_exact(&mut beginning))
            .is_ok_and(|()| beginning == bytes)
}

/// Whether the file ends with a page. SQLite would read zeros behind its end.
fn is_whole(path: &Path) -> bool {
    const PAGE_SIZE_AT: usize = 16;
    let mut header = [0; PAGE_SIZE_AT + 2];
    let read = File::open(path).and_then(|mut file| {
        file.read_exact(&mut header)?;
        Ok(file.metadata()?.len())
    });
    let [.., high, low] = header;
    let page_bytes = match u64::from(u16::from_be_bytes([high, low])) {
        1 => 65_536,
        bytes => bytes,
    };
    read.is_ok_and(|bytes| page_bytes >= 512 && bytes.is_multiple_of(page_bytes))
}

/// A path in a URI of SQLite, whatever characters it has.
fn in_uri(path: &Path) -> String {
    let mut uri = String::new();
    for byte in path.as_os_str().as_encoded_bytes() {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'/' | b'-' | b'_' | b'.' | b'~') {
            uri.push(char::from(*byte));
        } else {
            uri.push_str(&format!("%{byte:02X}"));
        }
    }
    uri
}
