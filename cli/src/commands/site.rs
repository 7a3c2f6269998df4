//! `waggle site`: federation, for operators.

mod evict;
mod join;
mod tables;
mod verify;

use anyhow::{Context, Result};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use waggle_client::client::{Client, ClientArgs};
use waggle_client::failure::{self, Failure};
use waggle_client::output::OutputArgs;
use waggle_client::peers::{SITES, TEAM_SITES};
use waggle_domain::federation::check_site_name;
use waggle_domain::governance::members::Access;
use waggle_proto::wire::site::{Empty, Overview, Rule, Selection, Share, Shared, Unshare};

#[derive(clap::Subcommand, Debug)]
pub(crate) enum Verb {
    /// Print a single-use invitation. Run it at the site that the other one can reach.
    Invite(join::InviteArgs),
    /// Join the site that issued an invitation. If it has terms, show what will cross, and ask.
    Accept(join::AcceptArgs),
    /// Choose whether a peer gets the names of the writers whose memories it gets.
    Names {
        #[command(flatten)]
        feed: FeedArgs,
        /// A new link sends them.
        #[arg(value_parser = ["on", "off"])]
        state: String,
    },
    /// Choose whether what third sites wrote crosses, under all rules for a peer. Both sites must turn it on.
    Transit {
        #[command(flatten)]
        feed: FeedArgs,
        /// With `on`, the offices around a hub get each other's memories.
        #[arg(value_parser = ["on", "off"])]
        state: String,
    },
    /// Share projects with a peer. Both sites need a rule.
    Share {
        #[command(flatten)]
        feed: FeedArgs,
        /// NAME, PREFIX/*, *, or .all for the whole team's memories.
        pattern: String,
        /// Which way data may flow. `none` excludes the projects from a wider rule. Default: both, and send for a read-only project.
        #[arg(long, value_enum)]
        direction: Option<Direction>,
        /// Include the messages of conversations.
        #[arg(long)]
        turns: bool,
        /// Include what third sites wrote, for hub and spoke.
        #[arg(long)]
        transit: bool,
        /// Show what would leave, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Remove a peer's memories and messages from this site only, for good. It also works after `remove`.
    Evict {
        #[command(flatten)]
        feed: FeedArgs,
        /// NAME, PREFIX/* or *.
        pattern: String,
        /// Count them, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Stop sharing projects, whatever broader rules say, until `share` names them again. Each site keeps what it has received.
    Unshare {
        #[command(flatten)]
        feed: FeedArgs,
        /// A project, or a pattern such as `acme/*`.
        pattern: String,
    },
    /// List the peers.
    List(Common),
    /// Show both sites' rules, what crosses, the lag and unconfirmed deletions.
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

    /// Only for such a project does the server choose a direction. If the list cannot be read, the server must decide.
    fn may_have_read_only_project(&self) -> Result<bool> {
        let path = format!("/api/admin/projects?tenant_id={}", self.tenant()?);
        let Ok(listed) = self.peer.common.client.admin()?.get(&path) else {
            return Ok(true);
        };
        let mut projects = listed["projects"].as_array().into_iter().flatten();
        Ok(projects.any(|project| project["access"] == Access::ReadOnly.word()))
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

/// A tenant's administrator, who is no operator, gets the links of that tenant.
fn overview(client: &Client, only: Option<&PeerArgs>) -> Result<Value> {
    let refusal = match client.get(&only.map_or(SITES.to_owned(), PeerArgs::path)) {
        Ok(all) => return Ok(all),
        Err(refusal) => refusal,
    };
    let Ok(mut own) = client.get(TEAM_SITES) else {
        return Err(refusal);
    };
    let Some(peers) = own["peers"].as_array_mut() else {
        return Err(refusal);
    };
    peers.retain(|peer| only.is_none_or(|only| peer["name"] == only.peer));
    if peers.is_empty() { Err(refusal) } else { Ok(own) }
}

/// A gateway of the last release refuses a field that it does not know, so options are sent only when they are on.
fn share_body(share: &Share) -> Value {
    let mut body = json!(share);
    if let Some(fields) = body.as_object_mut() {
        fields.retain(|_, value| *value != false);
    }
    body
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Invite(args) => join::invite(args),
        Verb::Accept(args) => join::accept(args),
        Verb::Names { feed, state } => {
            let body = json!({"tenant": feed.tenant()?, "enabled": state == "on"});
            feed.peer.post("names", body, |shared: Shared| tables::names(shared.sends_names).to_owned())
        }
        Verb::Transit { feed, state } => {
            let body = json!({"tenant": feed.tenant()?, "enabled": state == "on"});
            feed.peer.post("transit", body, |shared| match state.as_str() {
                "on" => tables::shared(shared) + "What third sites wrote crosses once the peer has transit on too.\n",
                _ => tables::shared(shared) + "What third sites wrote no longer crosses. The peer keeps what it has.\n",
            })
        }
        Verb::Share {
            feed,
            pattern,
            direction,
            turns,
            transit,
            dry_run,
        } => {
            let is_default_direction = direction.is_none() && feed.may_have_read_only_project()?;
            let direction = direction.unwrap_or(Direction::Both);
            let send = matches!(direction, Direction::Both | Direction::Send);
            let receive = matches!(direction, Direction::Both | Direction::Receive);
            let rule = Some(Rule {
                pattern,
                send,
                receive,
                turns,
                transit,
            });
            let share = Share {
                tenant: feed.tenant()?,
                rule,
                dry_run,
                is_default_direction,
            };
            let body = share_body(&share);
            feed.peer.post("share", body, |mut shared: Shared| {
                if !transit && (send || receive) && shared.rules.iter().any(|rule| rule.transit) {
                    let warning = "unlike other rules for this peer, this one leaves out what third sites wrote; add --transit for that";
                    shared.warnings.push(warning.to_owned());
                }
                tables::shared(shared)
            })
        }
        Verb::Evict { feed, pattern, dry_run } => evict::run(&feed, pattern, dry_run),
        Verb::Unshare { feed, pattern } => feed.peer.post(
            "unshare",
            Unshare {
                tenant: feed.tenant()?,
                pattern,
            },
            |shared| {
                tables::shared(shared)
                    + "These projects stay here until `waggle site share` names them again. The peer keeps what it has received.\n"
            },
        ),
        Verb::RotateKey(common) => common.show(|client| client.post("/api/admin/site-key", &json!({})), tables::rotated),
        Verb::Trust { peer, fingerprint } => peer.post("trust", json!({"fingerprint": fingerprint}), |_: Overview| {
            format!("Only the new key of {} is accepted now. It can resume this site.\n", peer.peer)
        }),
        Verb::List(common) => common.show(|client| overview(&client, None), tables::peers),
        Verb::Show(peer) => peer.common.show(|client| overview(&client, Some(&peer)), tables::details),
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
