//! Finds out what a location can do, with one small file.

use anyhow::Result;
use object_store::PutMode;

use super::{Location, is_refusal};

const FILE: &str = "probe";
const CONTENT: &[u8] = b"waggle backup tests this location with this file, which may be deleted.\n";

/// Two probes can meet, so a file that is unexpectedly there or missing is no finding.
#[derive(Debug, Default, PartialEq, Eq)]
pub(in crate::commands::backup) struct Abilities {
    /// Why each of these was refused.
    pub(in crate::commands::backup) cannot_read: Option<String>,
    pub(in crate::commands::backup) cannot_delete: Option<String>,
    /// A deletion only hides a file.
    pub(in crate::commands::backup) keeps_versions: bool,
    /// It can refuse to replace a file, so that two followers cannot both write one segment.
    pub(in crate::commands::backup) can_fence: bool,
}

fn refusal<T>(result: Result<T>) -> Result<Option<String>> {
    match result {
        Err(error) if is_refusal(&error) => Ok(Some(format!("{error:#}"))),
        other => other.map(|_| None),
    }
}

impl Location {
    /// Fails if the location cannot be reached or written.
    pub(in crate::commands::backup) fn probe(&self) -> Result<Abilities> {
        let version = match self.write(&self.path("", FILE), CONTENT.into(), &PutMode::Overwrite) {
            Ok(written) => written.and_then(|written| written.version),
            // A location that replaces and deletes nothing still has the file of the last probe.
            Err(error) if is_refusal(&error) && self.has_probe() => None,
            Err(error) => return Err(error),
        };
        Ok(Abilities {
            keeps_versions: version.is_some_and(|version| version != "null"),
            cannot_read: refusal(self.get("", FILE, u64::MAX))?,
            // Another probe may delete the file in between, and a request may fail.
            can_fence: (0..3).any(|_| self.can_fence()),
            cannot_delete: refusal(self.delete("", FILE))?,
        })
    }

    fn has_probe(&self) -> bool {
        self.list("").is_ok_and(|all| all.files.iter().any(|file| file == FILE))
    }

    /// Servers without conditional writes ignore the condition, or fail in various ways, so this does not wait for an outage.
    fn can_fence(&self) -> bool {
        let path = self.path("", FILE);
        let again = self.store.put_opts(&path, CONTENT.into(), PutMode::Create.into());
        let is_refused = async { Ok(matches!(again.await, Err(object_store::Error::AlreadyExists { .. }))) };
        self.attempt(FILE, 0, Box::pin(is_refused)).unwrap_or(false)
    }
}
