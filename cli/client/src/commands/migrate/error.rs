//! Why a database cannot be taken in. No message holds content of it: that may be a secret.

use std::io;

use crate::failure::{self, Failure};

/// Words of the database, such as the name of a tenant, that a message may repeat.
const WORDS_BYTES_MAX: usize = 64;

#[derive(Debug, thiserror::Error)]
pub(super) enum SourceError {
    #[error("{what}: {source}")]
    Io { what: String, source: io::Error },
    #[error("not a SQLite database: {0}")]
    NotADatabase(&'static str),
    #[error("not a Waggle database: {0}")]
    OtherSchema(String),
    #[error("the database has schema version {0}, and this release reads 1 to 7")]
    NewerSchema(i64),
    #[error("the database is corrupt: {0}")]
    Damaged(String),
    #[error("the database changed while it was read")]
    Changed,
    #[error("the last write to the database was interrupted")]
    UnfinishedWrite,
    #[error("{table}[{index}]: {why}")]
    Row {
        table: &'static str,
        /// Counted from 0, in the order in which the table is read.
        index: u64,
        why: String,
    },
    #[error("{table} contains a row larger than {limit} bytes")]
    RowTooLarge { table: &'static str, limit: i32 },
    #[error("the data exceeds the import limit of {0} bytes as JSON")]
    TooLarge(u64),
    #[error("the database contains several tenants: {0}")]
    SeveralTenants(String),
    #[error("the database has no data for that tenant; it has {0}")]
    NoSuchTenant(String),
    #[error("read the database: {0}")]
    Sqlite(String),
}

impl SourceError {
    pub(super) fn io(what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let what = what.into();
        move |source| Self::Io { what, source }
    }

    /// What SQLite says while it reads `table`.
    pub(super) fn of(table: &'static str, limit: i32) -> impl Fn(rusqlite::Error) -> Self {
        use rusqlite::ErrorCode;
        move |error| match error.sqlite_error_code() {
            Some(ErrorCode::NotADatabase) => Self::NotADatabase("SQLite does not recognise its format"),
            Some(ErrorCode::DatabaseCorrupt) => Self::Damaged(format!("in {table}")),
            Some(ErrorCode::TooBig) => Self::RowTooLarge { table, limit },
            _ => Self::Sqlite(words(&error.to_string(), 200)),
        }
    }

    const fn code(&self) -> Option<&'static str> {
        match self {
            Self::Io { .. } | Self::Sqlite(_) | Self::Changed => None,
            Self::NewerSchema(_) => Some("schema_version_incompatible"),
            Self::RowTooLarge { .. } | Self::TooLarge(_) => Some("payload_too_large"),
            Self::NoSuchTenant(_) => Some("not_found"),
            _ => Some("validation_failed"),
        }
    }

    const fn next(&self) -> &'static str {
        match self {
            Self::Io { .. } | Self::Sqlite(_) => "nothing was changed; check the file and its directory, and retry",
            Self::NotADatabase(_) | Self::OtherSchema(_) => "specify Waggle's database file",
            Self::NewerSchema(_) => "use a newer release, or let Waggle write a JSON backup and import that",
            Self::Damaged(_) => "nothing was changed; restore the file from a copy, or import a backup of Waggle",
            Self::Changed => "nothing was changed; stop Waggle, and retry",
            Self::UnfinishedWrite => "nothing was changed; start Waggle once to repair the file, stop it, and retry",
            Self::Row { .. } => "nothing was changed; correct the row with Waggle, or import a backup of Waggle",
            Self::RowTooLarge { .. } | Self::TooLarge(_) => {
                "nothing was changed; let Waggle write backups by project, and import those"
            }
            Self::SeveralTenants(_) | Self::NoSuchTenant(_) => "nothing was changed; name one with --tenant-id",
        }
    }
}

impl From<SourceError> for Failure {
    fn from(error: SourceError) -> Self {
        let exit = match error {
            SourceError::NoSuchTenant(_) => failure::NOT_FOUND,
            _ => failure::GENERAL,
        };
        let mut failure = Self::new(exit, error.to_string()).next(error.next());
        failure.code = error.code().map(str::to_owned);
        failure
    }
}

/// A list of names for a message.
pub(super) fn listed(names: &[String]) -> String {
    let shown: Vec<String> = names.iter().take(20).map(|name| words(name, WORDS_BYTES_MAX)).collect();
    match names.len() {
        0 => "none".to_owned(),
        more if more > shown.len() => format!("{} and others", shown.join(", ")),
        _ => shown.join(", "),
    }
}

/// Text of the database in a message: short, and without characters that a terminal would obey.
pub(super) fn words(text: &str, bytes_max: usize) -> String {
    let text = &text[..text.floor_char_boundary(bytes_max)];
    text.escape_debug().to_string()
}
