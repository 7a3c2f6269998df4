//! `waggle site`: federation, for operators.

mod evict;
mod tables;
mod verify;

use std::io::{IsTerminal, Read};

use anyhow::{Context, Result};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use waggle_client::client::{Client, ClientArgs};
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, print_error};
use waggle_client::peers::SITES;
use waggle_domain::federation::check_site_name;
use waggle_proto::wire::site::{Accept, Empty, Invite, Invited, Overview, Rule, Selection, Share, Shared, Unshare};

const INVITATION_BYTES_MAX: u64 = 16 * 1024;

#[derive(clap::Subcommand, Debug)]
pub(crate) enum Verb {
    /// Print a single-use invitation. Run it at the site that the other one can reach.
    Invite {
        #[command(flatten)]
        peer: PeerArgs,
        /// The name of this site. Required for its first peer, and permanent.
        #[arg(long = "as", value_name = "NAME", value_parser = site_name)]
        name: Option<String>,
        /// A UDP address at which the peer reaches this site; repeat it for each node. Default: the nodes' addresses.
        #[arg(long = "address", value_name = "HOST:PORT")]
        addresses: Vec<String>,
        /// How long the invitation is valid: one day by default, at most seven.
        #[arg(long, value_name = "SECONDS")]
        ttl: Option<u64>,
    },
    /// Join the site that issued an invitation. Nothing is shared yet.
    Accept {
        /// The output of `waggle site invite`, or - to read it from standard input.
        invitation: String,
        #[command(flatten)]
        common: Common,
    },
    /// Share namespaces with a peer. Both sites need a rule.
    Share {
        #[command(flatten)]
        feed: FeedArgs,
        /// NAME, PREFIX/* or *. A project's name is its namespace.
        pattern: String,
        /// Which way data may flow. `none` excludes the namespaces from a wider rule.
        #[arg(long, value_enum, default_value = "both")]
        direction: Direction,
        /// Include verbatim conversation turns.
        #[arg(long)]
        turns: bool,
        /// Include what third sites wrote, for hub and spoke.
        #[arg(long)]
        transit: bool,
        /// Show what would leave, and change nothing.
        #[arg(long)]
        dry_run: bool,
        /// Also send deletions from before format 3, which may remove the peer's own data. A terminal asks.
        #[arg(long)]
        send_old_deletions: bool,
    },
    /// Remove a peer's memories and turns from this site only, for good. It also works after `remove`.
    Evict {
        #[command(flatten)]
        feed: FeedArgs,
        /// NAME, PREFIX/* or *.
        pattern: String,
        /// Count them, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Remove a share rule. Each site keeps what it has received.
    Unshare {
        #[command(flatten)]
        feed: FeedArgs,
        /// The pattern of the rule.
        pattern: String,
    },
    /// List the peers.
    List(Common),
    /// Show a peer's rules, lag and unconfirmed deletions.
    Show(PeerArgs),
    /// Stop exchanging data with a peer until `resume`.
    Pause(PeerArgs),
    /// Continue where `pause` stopped.
    Resume(PeerArgs),
    /// Compare digests with a peer and repair differences. Exits with 1 if any remain.
    Verify {
        #[command(flatten)]
        feed: FeedArgs,
        /// Report differences without repairing them.
        #[arg(long)]
        dry_run: bool,
    },
    /// Revoke a peer's key and remove its rules. Each site keeps what it has received.
    Remove(PeerArgs),
    /// Replace this site's key, and pause its peers until each trusts the new one. Upgrade the peers first.
    RotateKey(Common),
    /// Accept the new key of a peer that has run `rotate-key`.
    Trust {
        #[command(flatten)]
        peer: PeerArgs,
        /// As `waggle site list` shows it at the peer. Get it from that site's operator.
        fingerprint: String,
    },
    /// List, retry or drop the records that were refused.
    #[command(subcommand)]
    Quarantine(QuarantineVerb),
}

#[derive(clap::Subcommand, Debug)]
pub(crate) enum QuarantineVerb {
    /// List refused records, with the reason.
    List(FeedArgs),
    /// Fetch refused records again.
    Retry(RecordArgs),
    /// Remove records from the list without merging them.
    Drop(RecordArgs),
}

#[derive(clap::ValueEnum, Clone, Copy, Debug)]
pub(crate) enum Direction {
    Both,
    Send,
    Receive,
    None,
}

#[derive(clap::Args, Debug)]
pub(crate) struct Common {
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args, Debug)]
pub(crate) struct PeerArgs {
    /// The name of the other site.
    #[arg(value_parser = site_name)]
    peer: String,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args, Debug)]
pub(crate) struct FeedArgs {
    #[command(flatten)]
    peer: PeerArgs,
    /// The tenant, which has the same id at both sites. Default: the only one, or for `verify` every shared one.
    #[arg(long = "tenant-id", visible_alias = "tenant", value_name = "TENANT")]
    tenant: Option<String>,
}

#[derive(clap::Args, Debug)]
pub(crate) struct RecordArgs {
    #[command(flatten)]
    feed: FeedArgs,
    /// Records as `list` prints them. Default: all.
    records: Vec<String>,
}

fn site_name(text: &str) -> Result<String, String> {
    check_site_name(text).map(|()| text.to_owned())
}

impl Common {
    fn show<T: DeserializeOwned>(
        &self,
        request: impl FnOnce(Client) -> Result<Value>,
        text: impl FnOnce(T) -> String,
    ) -> Result<()> {
        let response = request(self.client.admin()?)?;
        let typed = T::deserialize(&response).context("read the response")?;
        self.output.show(&response, || text(typed))
    }
}

impl PeerArgs {
    fn path(&self) -> String {
        format!("{SITES}/{}", self.peer)
    }

    fn post<T: DeserializeOwned>(
        &self,
        action: &str,
        body: impl Serialize,
        text: impl FnOnce(T) -> String,
    ) -> Result<()> {
        self.common.show(
            |client| client.post(&format!("{}/{action}", self.path()), &json!(body)),
            text,
        )
    }
}

impl FeedArgs {
    fn tenant(&self) -> Result<String> {
        if let Some(tenant) = &self.tenant {
            return Ok(tenant.clone());
        }
        let listed = self.peer.common.client.admin()?.get("/api/admin/tenants")?;
        let ids = listed["tenants"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|tenant| tenant["tenant_id"].as_str());
        match ids
            .filter(|id| *id != waggle_gateway::OPERATOR_TENANT)
            .collect::<Vec<_>>()[..]
        {
            [only] => Ok(only.to_owned()),
            _ => Err(Failure::new(
                failure::USAGE,
                "--tenant-id is required unless the cluster has exactly one tenant",
            )
            .next("see `waggle tenant list`")
            .into()),
        }
    }

    /// Whether the operator wants to send the deletions from before format 3, if the rule would start to send any.
    fn ask_about_old_deletions(&self, share: &Share) -> Result<bool> {
        let trial = json!({"tenant": share.tenant, "rule": share.rule, "dry_run": true});
        let planned = self
            .peer
            .common
            .client
            .admin()?
            .post(&format!("{}/share", self.peer.path()), &trial)?;
        let count = serde_json::from_value::<Shared>(planned)
            .context("read the response")?
            .old_deletions;
        if count == 0 {
            return Ok(false);
        }
        let peer = &self.peer.peer;
        eprint!("{count} deletions from before format 3 may remove data that {peer} wrote. Send them? [y/N] ");
        let mut answer = String::new();
        std::io::stdin().read_line(&mut answer).context("read the answer")?;
        Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
    }

    fn quarantine(&self, action: &str, records: Vec<String>) -> Result<()> {
        self.peer.post(
            action,
            Selection {
                tenant: self.tenant()?,
                records,
            },
            tables::quarantine,
        )
    }
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Invite {
            peer,
            name,
            addresses,
            ttl,
        } => {
            let invite = Invite {
                name: name.unwrap_or_default(),
                addresses,
                ttl_seconds: ttl,
            };
            peer.post("invite", invite, |invited: Invited| {
                print_error(&format!(
                    "Run `waggle site accept INVITATION` at {} before {}. It will dial UDP {}.",
                    peer.peer,
                    invited.expires_at,
                    invited.addresses.join(", ")
                ));
                format!("{}\n", invited.invitation)
            })
        }
        Verb::Accept { mut invitation, common } => {
            if invitation == "-" {
                invitation.clear();
                std::io::stdin()
                    .take(INVITATION_BYTES_MAX)
                    .read_to_string(&mut invitation)
                    .context("read the invitation as UTF-8")?;
            }
            common.show(
                |client| client.post(SITES, &json!(Accept { invitation })),
                tables::joined,
            )
        }
        Verb::Share {
            feed,
            pattern,
            direction,
            turns,
            transit,
            dry_run,
            send_old_deletions,
        } => {
            let send = matches!(direction, Direction::Both | Direction::Send);
            let receive = matches!(direction, Direction::Both | Direction::Receive);
            let rule = Some(Rule {
                pattern,
                send,
                receive,
                turns,
                transit,
            });
            let mut share = Share {
                tenant: feed.tenant()?,
                rule,
                dry_run,
                send_old_deletions,
            };
            if !dry_run && !send_old_deletions && std::io::stdin().is_terminal() && std::io::stdout().is_terminal() {
                share.send_old_deletions = feed.ask_about_old_deletions(&share)?;
            }
            let sends_old = share.send_old_deletions;
            let mut body = json!(share);
            // An earlier release refuses a field that it does not know.
            if let Some(fields) = body.as_object_mut().filter(|_| !sends_old) {
                fields.remove("send_old_deletions");
            }
            feed.peer.post("share", body, |shared| tables::shared(shared, sends_old))
        }
        Verb::Evict { feed, pattern, dry_run } => evict::run(&feed, pattern, dry_run),
        Verb::Unshare { feed, pattern } => feed.peer.post(
            "unshare",
            Unshare {
                tenant: feed.tenant()?,
                pattern,
            },
            |shared| {
                tables::shared(shared, false)
                    + "The rule is removed. The peer keeps what it has received, and from now on gets only what the remaining\n\
                       rules allow. Removing an exclusion lets a broader rule send its namespaces.\n"
            },
        ),
        Verb::RotateKey(common) => common.show(|client| client.post("/api/admin/site-key", &json!({})), tables::rotated),
        Verb::Trust { peer, fingerprint } => peer.post("trust", json!({"fingerprint": fingerprint}), |_: Overview| {
            format!("Only the new key of {} is accepted now. It can resume this site.\n", peer.peer)
        }),
        Verb::List(common) => common.show(|client| client.get(SITES), tables::peers),
        Verb::Show(peer) => peer.common.show(|client| client.get(&peer.path()), tables::details),
        Verb::Pause(peer) => peer.post("pause", Empty {}, |_: Overview| format!("Paused {}.\n", peer.peer)),
        Verb::Resume(peer) => peer.post("resume", Empty {}, |_: Overview| format!("Resumed {}.\n", peer.peer)),
        Verb::Verify { feed, dry_run } => verify::run(&feed, dry_run),
        Verb::Remove(peer) => peer.common.show(
            |client| client.delete(&peer.path()),
            |_: Overview| format!("Removed {}. Each site keeps what it has received.\n", peer.peer),
        ),
        Verb::Quarantine(QuarantineVerb::List(feed)) => feed.quarantine("quarantine", Vec::new()),
        Verb::Quarantine(QuarantineVerb::Retry(args)) => args.feed.quarantine("retry", args.records),
        Verb::Quarantine(QuarantineVerb::Drop(args)) => args.feed.quarantine("drop", args.records),
    }
}
