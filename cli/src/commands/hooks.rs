//! `waggle hooks`: checks a hooks file, and runs the transcript extractor as a program.

use std::io::{self, Read as _};
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, print};
use waggle_gateway::hooks::{Attach, Hooks, extract_transcript};

/// More than any event that a gateway sends.
const EVENT_BYTES_MAX: u64 = 128 << 20;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Check a hooks file and report all its problems, without a server.
    Check {
        /// The hooks file.
        file: PathBuf,
        #[command(flatten)]
        output: OutputArgs,
    },
    /// The transcript-extractor hook: reads an event on stdin and prints its decision.
    TranscriptExtractor {
        /// Which memories to look at: all, or those flagged with attach_transcript.
        #[arg(long, default_value = "all", value_parser = ["all", "flagged"])]
        attach: String,
    },
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Check { file, output } => {
            let count = Hooks::default().load(&file).map_err(|problems| {
                let what = format!("{} is invalid:\n  {}", file.display(), problems.join("\n  "));
                Failure::new(failure::CONFIGURATION, what)
            })?;
            output.show(&json!({"enabled": count}), || {
                format!("valid; enabled hooks: {count}\n")
            })
        }
        Verb::TranscriptExtractor { attach } => {
            let attach = if attach == "flagged" {
                Attach::Flagged
            } else {
                Attach::All
            };
            let input = io::stdin().lock().take(EVENT_BYTES_MAX);
            let event: Value = serde_json::from_reader(input).context("read the event on stdin")?;
            print(&format!("{}\n", extract_transcript(&event, attach)))
        }
    }
}
