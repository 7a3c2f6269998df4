//! Hooks: local programs that allow, modify or deny a write before it is stored (docs/operate/hooks.md).

mod chain;
mod config;
mod extractor;
mod message;
mod payload;
mod process;

use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::sync::atomic::Ordering;

use arc_swap::ArcSwap;
use waggle_domain::base::encoding::{LineEndings, decode};

pub(crate) use chain::pre_store;
use config::Hook;
pub use extractor::{Attach, extract_transcript};
pub(crate) use message::{has_programs, pre_store_message, see_messages};
use process::Processes;

const FILE_BYTES_MAX: u64 = 256 << 10;

/// The hooks of one gateway. There are none until a file is loaded.
#[derive(Default)]
pub struct Hooks {
    /// The enabled hooks, in the order in which they run.
    installed: ArcSwap<Vec<Hook>>,
    processes: Processes,
}

impl Hooks {
    /// The names of those that keep failing, and refuse writes when they do.
    pub(crate) fn blocking_writes(&self) -> Vec<String> {
        // One failure may be the fault of one input.
        const FAILURES_MIN: u32 = 3;
        let is_blocking =
            |hook: &&Hook| !hook.fails_open && hook.failures_in_a_row.load(Ordering::Relaxed) >= FAILURES_MIN;
        self.installed
            .load()
            .iter()
            .filter(is_blocking)
            .map(|hook| hook.name.clone())
            .collect()
    }

    /// Replaces all hooks with those of a file, and returns how many are enabled. If the file has problems, returns all
    /// of them and keeps the current hooks. Requests in flight finish with the hooks that they started with. Blocks.
    pub fn load(&self, path: &Path) -> Result<usize, Vec<String>> {
        let loaded = read(path).and_then(|text| config::parse(&text));
        let outcome = if loaded.is_ok() { "loaded" } else { "refused" };
        metrics::counter!("waggle_gateway_hook_loads_total", "outcome" => outcome).increment(1);
        let hooks = loaded?;
        let count = hooks.len();
        self.installed.store(hooks.into());
        Ok(count)
    }
}

fn read(path: &Path) -> Result<String, Vec<String>> {
    let mut raw = Vec::new();
    match File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut raw)) {
        Ok(bytes) if bytes as u64 > FILE_BYTES_MAX => {
            Err(vec![format!("the file is larger than {FILE_BYTES_MAX} bytes")])
        }
        Ok(_) => decode(&raw, LineEndings::Normalize).map_err(|error| vec![error.to_string()]),
        Err(error) => Err(vec![format!("the file cannot be read: {error}")]),
    }
}
