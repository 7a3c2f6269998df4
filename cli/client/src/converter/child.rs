//! The child process that converts one document. A file can make a parser panic, loop or swell, and that must cost only the file.
//!
//! Its input is the file. Its output is the result as JSON, or else the reason as the first line of its error output.

use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

/// The first argument. The second is the file's extension.
pub(super) const COMMAND: &str = "convert-document";
pub(super) const REFUSED: u8 = 65;
pub(super) const MEMORY_BYTES_MAX: u64 = 1 << 30;

static IS_OFFERED: AtomicBool = AtomicBool::new(false);

/// Whether this program can start itself as a converter.
pub(super) fn is_offered() -> bool {
    IS_OFFERED.load(Ordering::Relaxed)
}

/// A program calls this first. `None` if it was started for anything else.
#[cfg(feature = "converters")]
pub fn run_if_asked() -> Option<ExitCode> {
    IS_OFFERED.store(true, Ordering::Relaxed);
    let mut arguments = std::env::args_os().skip(1);
    if arguments.next()? != COMMAND {
        return None;
    }
    let extension = arguments.next().unwrap_or_default();
    if let Err(error) = convert(&extension.to_string_lossy()) {
        crate::output::print_error(&error.to_string());
        return Some(REFUSED.into());
    }
    Some(ExitCode::SUCCESS)
}

#[cfg(not(feature = "converters"))]
pub const fn run_if_asked() -> Option<ExitCode> {
    None
}

#[cfg(feature = "converters")]
fn convert(extension: &str) -> anyhow::Result<()> {
    use std::io::{Read as _, Write as _};

    #[cfg(unix)]
    limit_memory();
    let mut bytes = Vec::new();
    std::io::stdin().read_to_end(&mut bytes)?;
    let converted = waggle_convert::convert(extension, &bytes)?;
    Ok(std::io::stdout().write_all(&serde_json::to_vec(&converted)?)?)
}

/// Only Linux counts all memory for this limit. Elsewhere, the converter's limits on a file's parts bound it.
#[cfg(all(feature = "converters", unix))]
fn limit_memory() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    // A core dump would have the document's text.
    for (resource, bytes) in [(Resource::Data, MEMORY_BYTES_MAX), (Resource::Core, 0)] {
        let limit = getrlimit(resource);
        let current = Some(limit.current.map_or(bytes, |earlier| earlier.min(bytes)));
        _ = setrlimit(resource, Rlimit { current, ..limit });
    }
}
