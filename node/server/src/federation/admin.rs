//! The operator's commands, at the leader of the meta shard.

use std::sync::atomic::Ordering;
use std::time::Duration;

use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::federation::{BATCH_RECORDS_MAX, Peer, Sharing, Sites, check_site_name};
use waggle_domain::governance::policy::Pattern;
use waggle_domain::governance::repositories::ALL;
use waggle_domain::state::command::{ClusterCommand, Command};
use waggle_domain::state::tables::typed;
use waggle_federation::{Code, Directory, TENANTS_PER_PEER_MAX, convert};
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::federation::{Call, Deletions, Keys, Reply};
use waggle_proto::wire::site::request::Action;
use waggle_proto::wire::site::response::Result as Output;
use waggle_proto::wire::site::{Quarantine, Request, Selection, Shared};

use super::registry::encode_policy;
use super::{Site, call, tenant_of};
use crate::error::CallError;

const LEADER_TIMEOUT: Duration = Duration::from_secs(2);
const PEER_TIMEOUT: Duration = Duration::from_secs(30);

impl Site {
    pub(crate) async fn administer(&self, request: Request) -> Result<Output, CallError> {
        self.engine
            .shard(ShardId::META)?
            .linearizable_read(LEADER_TIMEOUT)
            .await?;
        self.engine.require_served()?;
        let directory = self.refresh().await?;
        let (peer, by) = (request.peer.as_str(), request.principal.as_str());
        let action = request
            .action
            .ok_or_else(|| CallError::invalid("action", "is missing"))?;
        if !matches!(
            (&action, peer),
            (
                Action::Invite(_) | Action::Accept(_) | Action::Evict(_) | Action::RotateKey(_) | Action::Trust(_),
                _
            ) | (Action::List(_), "")
        ) {
            check_peer(&directory, peer)?;
        }
        Ok(match action {
            Action::List(_) if !request.tenant.is_empty() => {
                Output::Overview(self.overview_for(&tenant_of(&request.tenant)?).await)
            }
            Action::List(_) => Output::Overview(self.overview(peer).await),
            Action::Invite(invite) => {
                let invited = self.invite(peer, by, invite).await?;
                tracing::info!(peer, by, "invited a peer");
                Output::Invited(invited)
            }
            Action::SendNames(names) => {
                let tenant = self.tenant(&names.tenant).await?;
                let set = |sharing: &mut Sharing| sharing.set_sends_names(names.enabled);
                Output::Shared(self.change_rules(&tenant, peer, by, false, set).await?)
            }
            Action::SetTransit(transit) => {
                let tenant = self.tenant(&transit.tenant).await?;
                if directory.sharing(&tenant, peer).rules().next().is_none() {
                    let why = format!("the tenant {tenant} shares nothing with {peer}; see `waggle site share`");
                    return Err(CallError::rejected("not_found", why));
                }
                let set = |sharing: &mut Sharing| sharing.set_transit(transit.enabled);
                Output::Shared(self.change_rules(&tenant, peer, by, false, set).await?)
            }
            Action::Accept(accept) if accept.dry_run => Output::Offer(Box::pin(self.show_terms(&accept)).await?),
            Action::Accept(accept) => {
                let peer = self.accept(by, &accept).await?;
                tracing::info!(peer, by, "accepted an invitation");
                Output::Overview(self.overview(&peer).await)
            }
            Action::Share(share) => Output::Shared(Box::pin(self.share(peer, by, share)).await?),
            Action::Unshare(unshare) => Output::Shared(Box::pin(self.unshare(peer, by, unshare)).await?),
            Action::Pause(_) | Action::Resume(_) => {
                let paused = matches!(action, Action::Pause(_));
                self.change_sites(|sites| {
                    sites
                        .peers
                        .iter_mut()
                        .filter(|known| known.name == peer)
                        .for_each(|known| known.paused = paused);
                    Ok(())
                })
                .await?;
                self.forget_restore(peer).await?;
                self.announce_registry().await;
                tracing::info!(peer, by, paused, "changed a peer's state");
                Output::Overview(self.overview(peer).await)
            }
            Action::RotateKey(_) => {
                self.rotate_key().await?;
                tracing::info!(by, "rotated the site's key");
                Output::Overview(self.overview("").await)
            }
            Action::Trust(trust) => {
                self.trust(peer, &trust.fingerprint).await?;
                tracing::info!(peer, by, fingerprint = trust.fingerprint, "pinned a peer's new key");
                Output::Overview(self.overview(peer).await)
            }
            Action::Remove(_) => {
                self.remove(peer).await?;
                self.announce_registry().await;
                tracing::info!(peer, by, "removed a peer");
                Output::Overview(self.overview("").await)
            }
            Action::Verify(page) => {
                let tenant = self.tenant(&page.tenant).await?;
                let reply = self.at_connection(call(&tenant, peer, Kind::Verify(page))).await?;
                let verified = reply.verified.unwrap_or_default();
                if verified.next.is_none() {
                    self.is_repaired.store(true, Ordering::Relaxed);
                }
                Output::Verified(verified)
            }
            Action::Evict(page) => {
                check_site_name(peer).map_err(|why| CallError::invalid("peer", why))?;
                if peer == directory.sites.name {
                    return Err(CallError::invalid(
                        "peer",
                        "is this site; only another site's data can be evicted",
                    ));
                }
                Pattern::of_any_project(&page.pattern).map_err(|why| CallError::invalid("pattern", why))?;
                let tenant = self.tenant(&page.tenant).await?;
                let reply = self.at_leader(call(&tenant, peer, Kind::Evict(page))).await?;
                Output::Evicted(reply.evicted.unwrap_or_default())
            }
            Action::Quarantine(selection) => Output::Quarantine(self.quarantine(peer, selection, None).await?),
            Action::Retry(selection) => Output::Quarantine(self.quarantine(peer, selection, Some(Kind::Retry)).await?),
            Action::Drop(selection) => Output::Quarantine(self.quarantine(peer, selection, Some(Kind::Drop)).await?),
        })
    }

    pub(super) async fn tenant(&self, name: &str) -> Result<TenantId, CallError> {
        let id = tenant_of(name)?;
        let found = self
            .engine
            .few_rows(ShardId::META, move |_, tables| typed::tenant_info(tables, &id))
            .await?;
        Ok(found.ok_or_else(|| CallError::not_found("tenant", name))?.id)
    }

    pub(super) async fn at_connection(&self, call: Call) -> Result<Reply, CallError> {
        let link = self.links().await.remove(&call.peer).filter(|(_, link)| link.connected);
        let (node, _) =
            link.ok_or_else(|| Code::Connection.with(format!("not connected; see `waggle site show {}`", call.peer)))?;
        Ok(self.at_node(node, call, PEER_TIMEOUT).await?)
    }

    /// Changes a tenant's rules for a peer. They are in force in the data shard when this returns.
    pub(super) async fn change_rules(
        &self,
        tenant: &TenantId,
        peer: &str,
        by: &str,
        dry_run: bool,
        change: impl Fn(&mut Sharing) + Sync,
    ) -> Result<Shared, CallError> {
        let projects = self.projects(tenant).await?;
        let change = |sharing: &mut Sharing| {
            change(sharing);
            sharing.limit_projects(projects.list());
        };
        let before = self.directory().sharing(tenant, peer);
        let mut sharing = before.clone();
        change(&mut sharing);
        let counts = self.new_deletions(tenant, peer, &sharing, !dry_run);
        let (deletions, old_deletions) = counts.await?;
        if !dry_run {
            sharing = self
                .commit(by, |directory| {
                    check_peer(directory, peer).and_then(|()| next_policy(directory, tenant, peer, change))
                })
                .await?
                .sharing(tenant, peer);
            tracing::info!(peer, by, %tenant, "changed share rules");
        }
        let rules = convert::rules(&sharing);
        let sends_names = sharing.sends_names();
        let mut warnings = Vec::from_iter(team_warning(&sharing).map(str::to_owned));
        warnings.extend(super::members::exclusion_warning(&sharing));
        let policy = encode_policy(&sharing.clone().into_policy());
        if !dry_run {
            let installed = self.at_leader(call(tenant, "", Kind::Install(policy.clone()))).await;
            installed.map_err(|error| {
                error.code.with(format!(
                    "the rule is saved, and takes effect when the tenant's shard is available: {}",
                    error.detail
                ))
            })?;
        }
        let outbound = self.at_leader(call(tenant, peer, Kind::Plan(policy))).await?.planned;
        warnings.extend(super::link_report::changes(
            &projects, peer, &before, &sharing, &outbound,
        ));
        Ok(Shared {
            applied: !dry_run,
            sends_names,
            warnings,
            rules,
            outbound,
            deletions,
            old_deletions,
        })
    }

    /// Counts the deletions that new rules would start to send: those made in format 3, and older ones. Nothing tells
    /// whether an older one only cleaned up the peer's own data, so `withhold` keeps those here for good.
    async fn new_deletions(
        &self,
        tenant: &TenantId,
        peer: &str,
        sharing: &Sharing,
        withhold: bool,
    ) -> Result<(u64, u64), CallError> {
        let (old, new) = (self.directory().sharing(tenant, peer).to_rules(), sharing.to_rules());
        let adds_rule = new
            .iter()
            .any(|(pattern, share)| share.send && old.get(pattern).is_none_or(|old| !old.send));
        let drops_exclusion = old
            .iter()
            .any(|(pattern, share)| !share.send && !new.contains_key(pattern));
        if !adds_rule && !drops_exclusion {
            return Ok((0, 0));
        }
        let policy = encode_policy(&sharing.clone().into_policy());
        let (mut next, mut new, mut old) = (Some(0), 0, 0);
        while let Some(after) = next {
            let page = Deletions {
                policy: policy.clone(),
                after,
                withhold,
            };
            let reply = self.at_leader(call(tenant, peer, Kind::Deletions(page))).await?;
            (next, new, old) = (reply.next, new + reply.deletions, old + reply.old_deletions);
        }
        Ok((new, old))
    }

    /// An operator has decided whether a peer stays paused.
    async fn forget_restore(&self, peer: &str) -> Result<(), CallError> {
        for tenant in self.directory().tenants(peer) {
            if self.directory().sharing(&tenant, peer).is_restored() {
                let forget = |directory: &Directory| next_policy(directory, &tenant, peer, Sharing::forget_restore);
                self.commit(crate::engine::SYSTEM, forget).await?;
            }
        }
        Ok(())
    }

    /// Removes every tenant's rules for a name.
    pub(super) async fn clear_rules(&self, peer: &str) -> Result<(), CallError> {
        for tenant in self.directory().tenants(peer) {
            self.commit(crate::engine::SYSTEM, |directory| {
                next_policy(directory, &tenant, peer, Sharing::clear)
            })
            .await?;
        }
        Ok(())
    }

    /// Removes the rules first, so that a later peer of the same name never inherits them.
    async fn remove(&self, peer: &str) -> Result<(), CallError> {
        self.clear_rules(peer).await?;
        self.change_sites(|sites| {
            let removed = sites.peers.extract_if(.., |known| known.name == peer).next();
            if let Some(removed) = removed.filter(|removed| !removed.fingerprint.is_empty()) {
                sites.removed.retain(|known| known.name != peer);
                sites.removed.push(Peer {
                    name: removed.name,
                    fingerprint: removed.fingerprint,
                    ..Peer::default()
                });
                sites
                    .removed
                    .drain(..sites.removed.len().saturating_sub(Sites::REMOVED_MAX));
            }
            Ok(())
        })
        .await
        .map(drop)
    }

    /// Lists a quarantine, after retrying or dropping the selected records.
    async fn quarantine(
        &self,
        peer: &str,
        selection: Selection,
        action: Option<fn(Keys) -> Kind>,
    ) -> Result<Quarantine, CallError> {
        let tenant = self.tenant(&selection.tenant).await?;
        let list = || self.at_leader(call(&tenant, peer, Kind::Quarantine(true)));
        let before = list().await?;
        let Some(action) = action else {
            return Ok(Quarantine {
                records: before.quarantined,
                removed: 0,
            });
        };
        let key_of = |name: &String| {
            let found = before
                .quarantined
                .iter()
                .zip(&before.keys)
                .find(|(entry, _)| entry.record == *name);
            found.map(|(_, key)| key.clone()).ok_or_else(|| {
                CallError::rejected("not_found", format!("'{}' is not in quarantine", name.escape_debug()))
            })
        };
        let selected = selection.records.iter().map(key_of).collect::<Result<Vec<_>, _>>()?;
        let selected = if selected.is_empty() { &before.keys } else { &selected };
        for keys in selected.chunks(BATCH_RECORDS_MAX) {
            match action(Keys { keys: keys.to_vec() }) {
                retry @ Kind::Retry(_) => self.at_connection(call(&tenant, peer, retry)).await?,
                drop => self.at_leader(call(&tenant, peer, drop)).await?,
            };
        }
        let records = list().await?.quarantined;
        Ok(Quarantine {
            removed: before.keys.len().saturating_sub(records.len()) as u64,
            records,
        })
    }
}

/// Why a rule for `.all` does not do for the team's lines what it says.
fn team_warning(sharing: &Sharing) -> Option<&'static str> {
    let (_, rule) = sharing.rules().find(|(pattern, _)| pattern.to_string() == ALL)?;
    let allowed = sharing.of_team();
    if (rule.send, rule.receive) == (allowed.send, allowed.receive) {
        return None;
    }
    Some(if sharing.has_team_rule() {
        "the rule for 'default' also restricts the team's lines; share 'default' in the same direction"
    } else {
        "the rule for '.all' covers only conversations; share it again for the team's lines"
    })
}

fn check_peer(directory: &Directory, peer: &str) -> Result<(), CallError> {
    let unknown = || {
        CallError::rejected(
            "not_found",
            format!("there is no peer '{}'; see `waggle site list`", peer.escape_debug()),
        )
    };
    directory.sites.peer(peer).map(drop).ok_or_else(unknown)
}

fn next_policy(
    directory: &Directory,
    tenant: &TenantId,
    peer: &str,
    change: impl Fn(&mut Sharing),
) -> Result<Command, CallError> {
    let tenants = directory.tenants(peer);
    if tenants.len() >= TENANTS_PER_PEER_MAX && !tenants.contains(tenant) {
        return Err(CallError::rejected(
            "limit_exceeded",
            format!("at most {TENANTS_PER_PEER_MAX} tenants can be shared with one peer"),
        ));
    }
    let mut sharing = directory.sharing(tenant, peer);
    change(&mut sharing);
    let mut policy = sharing.into_policy();
    policy.version += 1;
    Ok(Command::Cluster(ClusterCommand::SetPolicy(tenant.clone(), policy)))
}
