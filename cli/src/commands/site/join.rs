//! `waggle site invite` and `waggle site accept`.

use std::fs::File;
use std::io::{BufRead as _, BufReader, IsTerminal as _, Read as _};
use std::net::SocketAddr;

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize as _;
use serde_json::json;
use waggle_client::failure::{self, Failure};
use waggle_client::output::print_error;
use waggle_client::peers::SITES;
use waggle_domain::base::encoding::{LineEndings, decode};
use waggle_federation::invitation;
use waggle_proto::wire::site::{Invited, Proposal};

use super::{Common, FeedArgs, site_name, tables};

const INVITATION_BYTES_MAX: usize = 128 << 10;

#[derive(clap::Args, Debug)]
#[command(group = clap::ArgGroup::new("terms").multiple(true))]
pub(crate) struct InviteArgs {
    #[command(flatten)]
    feed: FeedArgs,
    /// The name of this site. Required for its first peer, and permanent.
    #[arg(long = "as", value_name = "NAME", value_parser = site_name)]
    name: Option<String>,
    /// A UDP address at which the peer reaches this site; repeat it for each node. Default: the host of a standalone server's URL,
    /// or the nodes' addresses.
    #[arg(long = "address", value_name = "HOST:PORT")]
    addresses: Vec<String>,
    /// How long the invitation is valid: one day by default, at most seven.
    #[arg(long, value_name = "SECONDS")]
    ttl: Option<u64>,
    /// Share the team's listed projects and its memories in .all, in both directions. Accepting lists them at the other site.
    #[arg(long, group = "terms")]
    team: bool,
    /// Share NAME, PREFIX/*, * or .all in both directions. It can be repeated.
    #[arg(long = "share", value_name = "PATTERN", group = "terms")]
    patterns: Vec<String>,
    /// Include the messages of conversations.
    #[arg(long, requires = "terms")]
    turns: bool,
    /// Include what third sites wrote, for hub and spoke.
    #[arg(long, requires = "terms")]
    transit: bool,
    /// Keep the names of this site's writers here.
    #[arg(long, requires = "terms")]
    no_names: bool,
}

#[derive(clap::Args, Debug)]
pub(crate) struct AcceptArgs {
    /// The output of `waggle site invite`, or - to read it from standard input.
    invitation: String,
    /// Agree to its terms without being asked.
    #[arg(long)]
    yes: bool,
    /// Show its terms, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Under those terms, keep the names of this site's writers here.
    #[arg(long)]
    no_names: bool,
    /// Leave the tenant's list of projects as it is.
    #[arg(long)]
    no_projects: bool,
    #[command(flatten)]
    common: Common,
}

pub(super) fn invite(args: InviteArgs) -> Result<()> {
    let mut body = json!({"name": args.name.unwrap_or_default(), "addresses": args.addresses, "ttl_seconds": args.ttl});
    if args.team || !args.patterns.is_empty() {
        let proposal = Proposal {
            tenant: args.feed.tenant()?,
            team: args.team,
            patterns: args.patterns,
            turns: args.turns,
            transit: args.transit,
            without_names: args.no_names,
        };
        body["share"] = json!(proposal);
    }
    let peer = &args.feed.peer;
    let client = peer.common.client.admin()?;
    let path = format!("{}/invite", peer.path());
    let mut response = client.post(&path, &body)?;
    let offices = Invited::deserialize(&response)
        .context("read the response")?
        .offer
        .unwrap_or_default()
        .unreached_offices;
    if !offices.is_empty()
        && agrees(&format!(
            "Should {} also get what was written in {}?",
            peer.peer,
            offices.join(" and ")
        ))?
    {
        // It replaces the first, which nobody has seen.
        body["share"]["transit"] = json!(true);
        response = client.post(&path, &body)?;
    }
    peer.common.show(|_| Ok(response), |invited: Invited| {
        if let Some(shared) = invited.offer.and_then(|offer| offer.shared) {
            eprintln!("{}", tables::shared(shared));
        }
        let addresses = invited.addresses.join(", ");
        let (name, until) = (&peer.peer, &invited.expires_at);
        print_error(&format!("Run `waggle site accept INVITATION` at {name} before {until}. It will dial UDP {addresses}."));
        let is_loopback = |address: &String| address.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback());
        if args.addresses.is_empty() && invited.addresses.iter().all(is_loopback) {
            print_error("warning: only this host reaches that address; for another, set node.federation_listen or a public --url");
        }
        format!("{}\n", invited.invitation)
    })
}

pub(super) fn accept(args: AcceptArgs) -> Result<()> {
    let text = if args.invitation == "-" {
        read_invitation()?
    } else {
        args.invitation
    };
    let mut body = json!({"invitation": text, "without_projects": args.no_projects});
    let mut trial = body.clone();
    trial["dry_run"] = json!(true);
    trial["without_names"] = json!(args.no_names);
    if args.dry_run {
        return args.common.show(|client| client.post(SITES, &trial), tables::offer);
    }
    // The server says what is wrong with one that cannot be read.
    match invitation::decode(&text).map(|invitation| invitation.terms.is_some()) {
        Some(true) => {
            let offer = args.common.client.admin()?.post(SITES, &trial)?;
            eprintln!(
                "{}",
                tables::offer(serde_json::from_value(offer).context("read the response")?)
            );
            if !args.yes && !agrees("Join on these terms?")? {
                return Err(
                    Failure::new(failure::USAGE, "the invitation was not accepted, and stays valid")
                        .next("pass --yes to agree to its terms")
                        .into(),
                );
            }
            body["agree"] = json!(true);
            body["without_names"] = json!(args.no_names);
        }
        Some(false) if args.no_names => {
            let failure = Failure::new(failure::USAGE, "--no-names is for an invitation with terms");
            return Err(failure
                .next("accept it, and run `waggle site names PEER off` before you share")
                .into());
        }
        _ => {}
    }
    args.common.show(|client| client.post(SITES, &body), tables::joined)
}

fn read_invitation() -> Result<String> {
    let mut bytes = Vec::new();
    std::io::stdin()
        .take(INVITATION_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes)
        .context("read the invitation")?;
    ensure!(
        bytes.len() <= INVITATION_BYTES_MAX,
        "an invitation has at most {INVITATION_BYTES_MAX} bytes"
    );
    decode(&bytes, LineEndings::Keep).context("read the invitation")
}

/// Standard input may have been the invitation, so the answer comes from the terminal itself.
fn agrees(question: &str) -> Result<bool> {
    let Some(terminal) = File::open("/dev/tty").ok().filter(|_| std::io::stderr().is_terminal()) else {
        return Ok(false);
    };
    eprint!("{question} [y/N] ");
    let mut answer = String::new();
    BufReader::new(terminal)
        .read_line(&mut answer)
        .context("read the answer")?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}
