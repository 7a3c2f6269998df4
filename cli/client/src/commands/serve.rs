//! `waggle serve` and the program name `waggle-mcp`: how configurations written for Waggle start the stdio bridge.

use std::ffi::OsString;
use std::path::Path;

use anyhow::Result;

use super::mcp;
use crate::failure::{self, Failure};

#[derive(clap::Args)]
pub struct Serve {
    /// Only stdio is served here; `waggle dev` and `waggle gateway` serve HTTP.
    #[arg(long, env = "WAGGLE_TRANSPORT", default_value = "stdio", value_parser = ["stdio", "http"])]
    transport: String,
    #[command(flatten)]
    bridge: mcp::Args,
}

pub fn run(args: Serve) -> Result<()> {
    if args.transport != "stdio" {
        return Err(Failure::new(failure::USAGE, "serve only bridges stdio to a gateway")
            .next("start an HTTP server with `waggle dev`, or `waggle gateway` in a cluster")
            .into());
    }
    mcp::run(args.bridge)
}

/// The command line. Under the name `waggle-mcp`, no command means `serve`; `transcript-extractor` is that hook.
pub fn arguments() -> Vec<OsString> {
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    match arguments
        .first()
        .and_then(|program| Path::new(program).file_name()?.to_str())
        .map(|name| name.trim_end_matches(".exe"))
    {
        Some("waggle-mcp") if arguments.len() == 1 => arguments.push("serve".into()),
        Some("transcript-extractor") => drop(arguments.splice(1..1, ["hooks".into(), "transcript-extractor".into()])),
        _ => {}
    }
    arguments
}
