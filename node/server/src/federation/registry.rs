//! The site registry: keeping this node's copy current, and joining sites by invitation.

use std::net::SocketAddr;
use std::sync::Arc;

use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{NodeState, ShardId};
use waggle_domain::federation::{Peer, Sites, check_site_name};
use waggle_domain::governance::policy::Policy;
use waggle_domain::state::command::{ClusterCommand, Command};
use waggle_domain::state::tables::{Row, typed};
use waggle_federation::tls::SiteKey;
use waggle_federation::{Code, Directory, connect, invitation};
use waggle_proto::log::{RowKind, decode_row, encode_row};
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::federation::{Call, Invitation, Redeem, Reply};
use waggle_proto::wire::site::{Accept, Invite, Invited, Offer};

use super::{Site, refusal, tenant_of};
use crate::engine::SYSTEM;
use crate::error::CallError;

const ANNOUNCE_TIME_MAX: std::time::Duration = std::time::Duration::from_secs(3);
const TTL_DEFAULT: u64 = 24 * 60 * 60;
const TTL_MAX: u64 = 7 * TTL_DEFAULT;

impl Site {
    /// Reloads the directory from this node's meta replica, or from the leader if it has none.
    pub(super) async fn refresh(&self) -> Result<Arc<Directory>, CallError> {
        let loaded = if self.engine.shards.get(ShardId::META).is_some() {
            self.engine
                .few_rows(ShardId::META, |_, tables| Directory {
                    sites: typed::sites(tables),
                    policies: typed::policies(tables),
                })
                .await?
        } else {
            self.fetch_directory().await?
        };
        self.adopt(loaded);
        Ok(self.directory())
    }

    async fn fetch_directory(&self) -> Result<Directory, CallError> {
        let call = Call {
            kind: Some(Kind::Directory(true)),
            ..Call::default()
        };
        decode(self.at_leader(call).await?)
    }

    fn adopt(&self, loaded: Directory) {
        // Versions only grow, so their sum orders two loads that raced.
        let version = |directory: &Directory| {
            directory.sites.version + directory.policies.values().map(|policy| policy.version).sum::<u64>()
        };
        self.directory.send_modify(|current| {
            if version(&loaded) > version(current) {
                *current = Arc::new(loaded);
            }
        });
    }

    /// Waits until every node that answers acts on the present registry, because any of them may hold a peer's connection.
    pub(super) async fn announce_registry(&self) {
        let call = Call {
            kind: Some(Kind::Links(true)),
            registry_version: self.directory().sites.version,
            ..Call::default()
        };
        let placement = self.engine.placement.load().clone();
        let nodes = placement.nodes.iter().filter(|node| node.state != NodeState::Gone);
        futures::future::join_all(nodes.map(|node| self.at_node(node.id, call.clone(), ANNOUNCE_TIME_MAX))).await;
    }

    /// Asks the leader, because this node's replica of the meta shard may be behind.
    pub(super) async fn learn_registry(&self, version: u64) -> Result<(), CallError> {
        if self.directory().sites.version < version {
            self.adopt(self.fetch_directory().await?);
        }
        Ok(())
    }

    /// Commits the command that `change` makes of the newest directory, again if another change came between.
    pub(super) async fn commit(
        &self,
        by: &str,
        change: impl Fn(&Directory) -> Result<Command, CallError>,
    ) -> Result<Arc<Directory>, CallError> {
        loop {
            let command = change(&*self.refresh().await?)?;
            if self.try_commit(by, command).await? {
                return self.refresh().await;
            }
        }
    }

    /// Returns false if another change came between.
    pub(super) async fn try_commit(&self, by: &str, command: Command) -> Result<bool, CallError> {
        match self.engine.execute_as(by, ShardId::META, command).await {
            Err(error) if error.is_version_conflict() => Ok(false),
            result => result.map(|()| true),
        }
    }

    pub(super) async fn change_sites(
        &self,
        change: impl Fn(&mut Sites) -> Result<(), CallError> + Sync,
    ) -> Result<Arc<Directory>, CallError> {
        self.commit(SYSTEM, |directory| {
            let mut sites = directory.sites.clone();
            sites.version += 1;
            change(&mut sites)?;
            Ok(Command::Cluster(ClusterCommand::SetSites(sites)))
        })
        .await
    }

    /// Gives the site its key, once.
    async fn key(&self) -> Result<SiteKey, CallError> {
        let directory = self.change_sites(|sites| {
            if sites.private_key.is_empty() {
                sites.private_key = SiteKey::generate()?.to_pkcs8();
            }
            Ok(())
        });
        Ok(SiteKey::from_pkcs8(&directory.await?.sites.private_key)?)
    }

    /// Replaces the site's key. Every peer is paused: one that does not know the new key yet would answer as if it had removed
    /// this site, and would then miss the deletions made meanwhile.
    pub(super) async fn rotate_key(&self) -> Result<(), CallError> {
        let changed = self.change_sites(|sites| {
            if sites.private_key.is_empty() {
                return Err(CallError::invalid(
                    "site",
                    "has no key yet; it gets one with its first peer",
                ));
            }
            let old = std::mem::replace(&mut sites.private_key, SiteKey::generate()?.to_pkcs8());
            if sites.first_key.is_empty() {
                sites.first_key = old;
            }
            sites.peers.iter_mut().for_each(|peer| peer.paused = true);
            Ok(())
        });
        changed.await.map(drop)
    }

    /// Pins the new key of a peer, or of a removed one, that has rotated its key.
    pub(super) async fn trust(&self, name: &str, shown: &str) -> Result<(), CallError> {
        let invalid = |why: &str| CallError::invalid("fingerprint", why);
        let fingerprint = invitation::parse_fingerprint(shown);
        let fingerprint =
            fingerprint.ok_or_else(|| invalid("is not the SHA256:... that `waggle site list` shows at the peer"))?;
        let changed = self.change_sites(|sites| {
            let own = SiteKey::from_pkcs8(&sites.private_key).map(|key| key.fingerprint());
            let is_taken = |peer: &Peer| peer.name != name && peer.fingerprint == fingerprint;
            if own.is_ok_and(|own| own == fingerprint) || sites.peers.iter().any(is_taken) {
                return Err(invalid("is the key of this site or of another peer"));
            }
            let known = sites.peers.iter_mut().chain(&mut sites.removed);
            let mut known = known
                .filter(|peer| peer.name == name && !peer.fingerprint.is_empty())
                .peekable();
            if known.peek().is_none() {
                let why = format!("no peer '{}' has joined; see `waggle site list`", name.escape_debug());
                return Err(CallError::rejected("not_found", why));
            }
            known.for_each(|peer| peer.fingerprint.clone_from(&fingerprint));
            Ok(())
        });
        changed.await.map(drop)
    }

    pub(super) async fn invite(&self, peer: &str, by: &str, invite: Invite) -> Result<Invited, CallError> {
        check_site_name(peer).map_err(|why| CallError::invalid("peer", why))?;
        let ttl = invite.ttl_seconds.unwrap_or(TTL_DEFAULT);
        if !(1..=TTL_MAX).contains(&ttl) {
            return Err(CallError::invalid(
                "ttl_seconds",
                format!("must be between 1 and {TTL_MAX}"),
            ));
        }
        let name = own_name(&self.directory().sites, &invite.name, peer)?;
        let proposed = match invite.share {
            Some(proposal) => Some(Box::pin(self.propose_terms(peer, proposal)).await?),
            None => None,
        };
        let fingerprint = self.key().await?.fingerprint();
        let bound = self.listen()?;
        let addresses = if invite.addresses.is_empty() {
            self.addresses(bound)
        } else {
            invite.addresses
        };
        invitation::check_addresses(&addresses).map_err(|why| CallError::invalid("addresses", why))?;
        let secret = invitation::new_secret()?;
        // Nothing can refuse this invitation any more, so the earlier one can end.
        Box::pin(self.withdraw_terms(peer, by)).await?;
        self.forget_inherited_rules(peer).await?;
        let expires = self.engine.clock.wall().plus(ttl.cast_signed() * Millis::SECOND);
        self.change_sites(|sites| {
            sites.name = own_name(sites, &name, peer)?;
            update_peer(sites, peer, |peer| {
                (peer.invitation, peer.invitation_expires) = (invitation::hash(&secret), expires)
            });
            Ok(())
        })
        .await?;
        let mut offer = None;
        if let Some((agreement, previewed)) = proposed {
            let mut shared = Box::pin(self.agree(peer, by, &agreement)).await?;
            shared
                .warnings
                .extend(previewed.shared.iter().flat_map(|own| own.warnings.clone()));
            offer = Some(Offer {
                shared: Some(shared),
                ..previewed
            });
        }
        let invitation = Invitation {
            terms: offer.as_ref().and_then(|offer| offer.terms.clone()),
            inviter: name,
            invitee: peer.to_owned(),
            fingerprint,
            secret,
            addresses,
        };
        Ok(Invited {
            invitation: invitation::encode(&invitation),
            addresses: invitation.addresses,
            expires_at: expires.to_string(),
            offer,
        })
    }

    /// A new peer starts without rules. A restored tenant brings those of its former site.
    async fn forget_inherited_rules(&self, peer: &str) -> Result<(), CallError> {
        if self.directory().sites.peer(peer).is_none() {
            self.clear_rules(peer).await?;
        }
        Ok(())
    }

    /// The host of a single server's URL; else the nodes' advertised addresses, if this node listens on the port that it advertises;
    /// else its own socket.
    fn addresses(&self, bound: SocketAddr) -> Vec<String> {
        if let Some(host) = self.public_host.get().filter(|_| bound.ip().is_unspecified()) {
            return vec![format!("{host}:{}", bound.port())];
        }
        let placement = self.engine.placement.load();
        let active = placement.nodes.iter().filter(|node| node.state == NodeState::Active);
        if placement
            .node(self.engine.node)
            .is_some_and(|node| node.address.ends_with(&format!(":{}", bound.port())))
        {
            return active
                .map(|node| node.address.clone())
                .take(invitation::ADDRESSES_MAX)
                .collect();
        }
        Vec::from_iter((active.count() == 1 && !bound.ip().is_unspecified()).then(|| bound.to_string()))
    }

    /// Redeems an invitation at the site that made it. Returns that site's name.
    pub(super) async fn accept(&self, by: &str, accept: &Accept) -> Result<String, CallError> {
        let invitation = decode_invitation(&accept.invitation)?;
        let mut agreed = None;
        if accept.agree
            && let Some(terms) = self.current_terms(&invitation).await
        {
            let agreement = self.check_offer(&invitation.inviter, &terms, accept).await?;
            let listing = Box::pin(self.plan_listing(&invitation.inviter, &agreement, &terms, accept)).await?;
            agreed = Some((agreement, listing));
        }
        let inviter = Peer {
            name: invitation.inviter,
            fingerprint: invitation.fingerprint,
            addresses: invitation.addresses,
            ..Peer::default()
        };
        let key = self.key().await?;
        if key.fingerprint() == inviter.fingerprint {
            return Err(CallError::invalid(
                "invitation",
                "this site issued it; accept it at the other site",
            ));
        }
        let join = |sites: &mut Sites| {
            sites.name = own_name(sites, &invitation.invitee, &inviter.name)?;
            if sites.is_taken(&inviter.name, &inviter.fingerprint) {
                let why = format!(
                    "'{}' was the name of a site with another key; a rebuilt site needs a new name",
                    inviter.name
                );
                return Err(CallError::invalid("invitation", why));
            }
            // The inviter chooses its own name, and must not inherit the share rules of another site.
            let clashes = |peer: &&Peer| (peer.name == inviter.name) != (peer.fingerprint == inviter.fingerprint);
            if let Some(Peer { name, .. }) = sites.peers.iter().find(clashes) {
                return Err(CallError::invalid(
                    "invitation",
                    format!(
                        "its name and key do not both match the peer '{name}'; to replace that peer, run `waggle site remove {name}` first"
                    ),
                ));
            }
            update_peer(sites, &inviter.name, |peer| {
                *peer = Peer {
                    paused: peer.paused,
                    ..inviter.clone()
                }
            });
            Ok(())
        };
        join(&mut self.directory().sites.clone())?;
        connect(&key.to_pkcs8(), &inviter, &invitation.secret).await?;
        self.forget_inherited_rules(&inviter.name).await?;
        self.change_sites(join).await?;
        if let Some((agreement, listing)) = agreed {
            // First, so that a read-only project is never open once it has arrived.
            Box::pin(self.apply_listing(by, &inviter.name, &agreement, &listing)).await?;
            Box::pin(self.agree(&inviter.name, by, &agreement)).await?;
        }
        Ok(inviter.name)
    }

    /// Pins the key of an invited site. The site that used an invitation may repeat that, in case it lost our response.
    pub(super) async fn redeem(&self, redeem: Redeem) -> Result<Reply, CallError> {
        let (hash, now) = (invitation::hash(&redeem.secret), self.engine.clock.wall());
        let invited = |sites: &Sites| {
            let peer = sites.peers.iter().find(|peer| peer.invitation == hash)?;
            let is_valid = match sites
                .peers
                .iter()
                .find(|holder| holder.fingerprint == redeem.fingerprint)
            {
                Some(holder) => holder.name == peer.name,
                // Another key could not authenticate the revisions that were written under this name.
                None => peer.fingerprint.is_empty() && now < peer.invitation_expires,
            };
            (is_valid && !sites.is_taken(&peer.name, &redeem.fingerprint)).then(|| peer.clone())
        };
        let Some(peer) = invited(&self.refresh().await?.sites) else {
            return Ok(refusal(Code::BadInvitation.into()));
        };
        if peer.invitation_expires != Millis::default() {
            self.change_sites(|sites| {
                let name = invited(sites).ok_or(Code::BadInvitation.with("it was just used"))?.name;
                update_peer(sites, &name, |peer| {
                    peer.fingerprint.clone_from(&redeem.fingerprint);
                    peer.addresses.clear();
                    peer.invitation_expires = Millis::default();
                });
                Ok(())
            })
            .await?;
            tracing::info!(
                peer = peer.name,
                fingerprint = invitation::show_fingerprint(&redeem.fingerprint),
                "a peer accepted its invitation"
            );
        }
        Ok(Reply::default())
    }
}

pub(super) fn decode_invitation(text: &str) -> Result<Invitation, CallError> {
    invitation::decode(text)
        .ok_or_else(|| CallError::invalid("invitation", "is not the complete output of `waggle site invite`"))
}

/// A site is named once: its name is in the records of every peer.
fn own_name(sites: &Sites, wanted: &str, peer: &str) -> Result<String, CallError> {
    let name = if wanted.is_empty() { &sites.name } else { wanted };
    let checked = if name.is_empty() {
        Err("this site has no name yet; choose one with --as NAME".to_owned())
    } else if !sites.name.is_empty() && sites.name != name {
        Err(format!(
            "this site is named '{}' and cannot become '{}'; use its name in the invitation",
            sites.name,
            name.escape_debug()
        ))
    } else if name == peer {
        Err("the two sites need different names".to_owned())
    } else {
        check_site_name(name)
    };
    checked
        .map(|()| name.to_owned())
        .map_err(|why| CallError::invalid("name", why))
}

/// Changes a peer, which is added if it is new.
fn update_peer(sites: &mut Sites, name: &str, change: impl FnMut(&mut Peer)) {
    if sites.peer(name).is_none() {
        sites.peers.push(Peer {
            name: name.to_owned(),
            ..Peer::default()
        });
    }
    sites.peers.iter_mut().filter(|peer| peer.name == name).for_each(change);
}

pub(super) fn encode(directory: &Directory) -> Reply {
    Reply {
        sites: encode_row(&Row::Sites(directory.sites.clone())),
        policies: directory
            .policies
            .iter()
            .map(|(tenant, policy)| (tenant.to_string(), encode_policy(policy)))
            .collect(),
        ..Reply::default()
    }
}

fn decode(reply: Reply) -> Result<Directory, CallError> {
    let Ok(Row::Sites(sites)) = decode_row(RowKind::Sites, &reply.sites) else {
        return Err(CallError::invalid("sites", "is malformed"));
    };
    let policies = reply
        .policies
        .iter()
        .map(|(tenant, policy)| Ok((tenant_of(tenant)?, decode_policy(policy)?)));
    Ok(Directory {
        sites,
        policies: policies.collect::<Result<_, CallError>>()?,
    })
}

pub(super) fn encode_policy(policy: &Policy) -> Vec<u8> {
    encode_row(&Row::Policy(policy.clone()))
}

pub(super) fn decode_policy(bytes: &[u8]) -> Result<Policy, CallError> {
    match decode_row(RowKind::Policy, bytes) {
        Ok(Row::Policy(policy)) => Ok(policy),
        _ => Err(CallError::invalid("policy", "is malformed")),
    }
}
