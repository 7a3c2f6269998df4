//! What a location holds: its backups, and the declarations that one line has taken over from others.

use anyhow::Result;
use serde::{Deserialize, Serialize};
use waggle_client::output::print_error;
use waggle_domain::base::time::Millis;

use super::location::{Location, Unavailable, is_refusal};
use super::manifest::{self, Head, Manifest, seal, unseal};

const TAKEOVER_PREFIX: &str = "takeover-";
const TAKEOVER_BYTES_MAX: u64 = 1 << 20;
/// The time in an ID.
const ID_TIME_CHARS: usize = 19;

/// A backup as found in a location.
pub(super) enum Found {
    Complete(Box<Manifest>),
    /// It is still running, was interrupted, or lost its manifest. The head is written after the manifest, so it tells the last case.
    Incomplete {
        has_head: bool,
    },
    Unreadable(anyhow::Error),
}

/// An operator's word that a line is in use instead of others. Each is a file of its own, which is never changed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Takeover {
    pub(super) line: String,
    pub(super) replaces: Vec<String>,
}

#[derive(Default)]
pub(super) struct Catalog {
    /// By ID, newest first.
    pub(super) backups: Vec<(String, Found)>,
    /// By ID, oldest first.
    pub(super) takeovers: Vec<(String, Takeover)>,
}

impl Catalog {
    /// Fails during an outage, so that no backup seems to be missing or corrupt.
    pub(super) fn read(location: &Location) -> Result<Self> {
        let (listing, mut catalog) = (location.list("")?, Self::default());
        for id in listing.folders.into_iter().rev().filter(|name| is_id(name)) {
            let found = match Manifest::read(location, &id) {
                Ok(Some(manifest)) => Found::Complete(Box::new(manifest)),
                Ok(None) => match location.list(&id)?.files {
                    // Some S3 servers keep listing a folder after its last file is deleted.
                    files if files.is_empty() => continue,
                    files => Found::Incomplete {
                        has_head: files.iter().any(|file| file == Head::FILE)
                            && !files.iter().any(|file| file == manifest::FILE),
                    },
                },
                Err(error) if error.is::<Unavailable>() && !is_refusal(&error) => return Err(error),
                Err(error) => Found::Unreadable(error),
            };
            catalog.backups.push((id, found));
        }
        for file in &listing.files {
            let Some(id) = file
                .strip_prefix(TAKEOVER_PREFIX)
                .and_then(|it| it.strip_suffix(".json"))
            else {
                continue;
            };
            let read = location.get("", file, TAKEOVER_BYTES_MAX);
            match read.and_then(|bytes| bytes.map(|bytes| unseal(&bytes)).transpose()) {
                Ok(takeover) => catalog.takeovers.extend(takeover.map(|it| (id.to_owned(), it))),
                Err(error) if error.is::<Unavailable>() && !is_refusal(&error) => return Err(error),
                // It may override the earlier ones. Without them, a restore asks, and no other line's backup expires.
                Err(error) => {
                    print_error(&format!(
                        "warning: {file} is ignored, and so are earlier declarations: {error:#}"
                    ));
                    catalog.takeovers.clear();
                }
            }
        }
        Ok(catalog)
    }

    /// Newest first.
    pub(super) fn complete(&self) -> impl Iterator<Item = &Manifest> + Clone {
        self.backups.iter().filter_map(|(_, found)| match found {
            Found::Complete(backup) => Some(&**backup),
            _ => None,
        })
    }

    /// An ID such as `20260102T030405678Z-1a2b3c`. It sorts after all others, also when a clock has gone back.
    pub(super) fn new_id(&self, now: Millis) -> String {
        let last = [
            self.backups.first().map(|(id, _)| id),
            self.takeovers.last().map(|(id, _)| id),
        ];
        let after = last.into_iter().flatten().filter_map(|id| time_of(id)).max();
        let time = after.map_or(now, |after| now.max(Millis(after.0 + 1)));
        let random = uuid::Uuid::new_v4().simple().to_string();
        format!("{}-{}", time.to_string().replace(['-', ':', '.'], ""), &random[..6])
    }

    pub(super) fn declare(&self, location: &Location, takeover: &Takeover, now: Millis) -> Result<()> {
        let file = format!("{TAKEOVER_PREFIX}{}.json", self.new_id(now));
        location.put("", &file, seal(takeover)?)
    }
}

/// Tells backups from other folders, such as `lost+found`.
fn is_id(name: &str) -> bool {
    name.len() == 26 && name.get(8..9) == Some("T") && name.get(18..20) == Some("Z-")
}

fn time_of(id: &str) -> Option<Millis> {
    let (seconds, rest) = id.get(..ID_TIME_CHARS)?.split_at_checked(15)?;
    let time: jiff::Timestamp = format!("{seconds}.{rest}").parse().ok()?;
    Some(Millis(time.as_millisecond()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_id_sorts_last_whatever_the_clock_says() {
        let mut catalog = Catalog::default();
        for now in [5_000, 40 * Millis::DAY + 999, 6_000, 6_000] {
            let id = catalog.new_id(Millis(now));
            assert!(
                is_id(&id) && catalog.backups.iter().all(|(other, _)| *other < id),
                "{id}"
            );
            catalog.backups.insert(0, (id, Found::Incomplete { has_head: false }));
        }
        assert_eq!(time_of(&catalog.backups[0].0), Some(Millis(40 * Millis::DAY + 1_001)));
        assert!(!is_id("lost+found"));
    }
}
