//! `waggle mcp`: a gateway for clients that only start programs.

use anyhow::Result;

use crate::bridge::{self, Gateway};
use crate::client::{self, ClientArgs};
use crate::commands::connect::mcp_url;

#[derive(clap::Args)]
pub struct Args {
    /// Which tools to offer. Default: those of the URL's path, or all.
    #[arg(long, value_parser = ["agent", "core", "readonly", "full"])]
    profile: Option<String>,
    #[command(flatten)]
    client: ClientArgs,
}

pub fn run(args: Args) -> Result<()> {
    let known = args.client.known()?;
    let mut url = mcp_url(&known.base)?;
    if let Some(profile) = args.profile.as_deref() {
        url.truncate(url.rfind("/mcp").map_or(url.len(), |at| at + "/mcp".len()));
        if profile != "full" {
            url = format!("{url}/{profile}");
        }
    }
    let Some(credential) = known.credential else {
        return Err(client::no_credential().into());
    };
    let gateway = Gateway::new(args.client.http(&url)?, url, credential);
    client::block_on(bridge::serve(&gateway))
}
