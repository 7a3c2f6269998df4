//! Which format versions this process supports, and what it says when its cluster uses another one.

use waggle_domain::base::format::{FormatRange, FormatVersion};

/// What this process supports: that of its release.
///
/// Tests of an upgrade need a process that claims another release. Builds with debug assertions, and no
/// others, take the highest version from `WAGGLE_TEST_FORMAT_MAX`.
pub fn supported() -> FormatRange {
    let release = FormatRange::SUPPORTED;
    FormatRange {
        highest: claimed().unwrap_or(release.highest).max(release.lowest),
        ..release
    }
}

#[cfg(debug_assertions)]
fn claimed() -> Option<FormatVersion> {
    let text = std::env::var("WAGGLE_TEST_FORMAT_MAX").ok()?;
    text.parse().ok().map(FormatVersion)
}

#[cfg(not(debug_assertions))]
fn claimed() -> Option<FormatVersion> {
    None
}

/// This process must not take part in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster uses format version {active}, and this release supports {supported}; start a release that supports \
     version {active}: `waggle cluster finalize-upgrade` is irreversible"
)]
pub struct Unsupported {
    /// What the cluster uses.
    pub active: FormatVersion,
    /// What this process supports.
    pub supported: FormatRange,
}

impl Unsupported {
    /// The stable code of the page about refusals.
    pub const CODE: &'static str = "cluster_format_unsupported";
}

/// Whether a process may take part in a cluster.
pub fn check(active: FormatVersion, supported: FormatRange) -> Result<(), Unsupported> {
    if supported.contains(active) {
        return Ok(());
    }
    Err(Unsupported { active, supported })
}
