//! The federation calls that the leader of a tenant's shard serves.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::federation::{Action, Federate, FederationKey, RecordKey, Rules};
use waggle_domain::governance::policy::Policy;
use waggle_domain::graph::memory::Vector;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::federation_rows::FederationRow;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_encoder::passages::PASSAGES_MAX;
use waggle_federation::inbound::{Receiver, compare};
use waggle_federation::{Code, Directory, convert, outbound, telemetry};
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::federation::{Merge, Reply, Request, request};

use super::notices::{self, Notices};
use super::registry::decode_policy;
use super::{Site, refusal, status};
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::{erased_texts, redaction};

/// How long a pull waits for a change. Below the timeout of a call between nodes.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(2);
/// How often a waiting pull checks for commits. This also batches a busy feed.
const POLL_EVERY: Duration = Duration::from_millis(20);
/// A peer's acknowledgement is written to the log at most this often.
const ACKNOWLEDGE_EVERY: i64 = Millis::SECOND;

/// The exchange between one tenant and one peer.
pub(super) struct Feed<'a> {
    pub(super) site: &'a Site,
    pub(super) shard: ShardId,
    pub(super) tenant: TenantId,
    pub(super) peer: String,
}

impl Feed<'_> {
    pub(super) async fn handle(&self, kind: Kind) -> Result<Reply, CallError> {
        let mut reply = Reply::default();
        match kind {
            Kind::Serve(request) => return self.serve(request).await,
            Kind::Merge(merge) => return self.merge(merge).await,
            Kind::Evict(request) => return self.evict(request).await,
            Kind::OwedErasures(after) => return self.owed_erasures(&after).await,
            Kind::Settle(settled) => {
                self.propose(&self.peer, Action::Settle(convert::keys_of(&settled.keys)?))
                    .await?
            }
            Kind::Erased(page) => return self.take_erasures(page).await,
            Kind::NoteImports(imports) => self.note_imports(&imports).await?,
            Kind::KeepErasedTexts(records) => self.keep_erased_texts(&records).await?,
            Kind::Deletions(request) => return self.deletions(request).await,
            Kind::NotReceiving(is_so) => self.note_not_receiving(is_so).await?,
            Kind::Install(policy) => reply.scanning = self.install(decode_policy(&policy)?).await?,
            Kind::Drop(dropped) => {
                self.propose(&self.peer, Action::Drop(convert::keys_of(&dropped.keys)?))
                    .await?
            }
            Kind::Checkpoint(_) => {
                let state = self
                    .read(|_, rows, peer| (!rows.needs_scan()).then(|| rows.peer_state(peer)))
                    .await?;
                let state = state.ok_or_else(|| CallError::unavailable("the initial scan is running", WAIT_MAX))?;
                (reply.checkpoint, reply.refused) = (Some(convert::checkpoint(state.checkpoint)), state.quarantined);
            }
            Kind::Compare(inventory) => match self.read(move |_, rows, peer| compare(rows, peer, &inventory)).await? {
                Ok((verified, keys)) => (reply.verified, reply.keys) = (Some(verified), keys),
                Err(error) => return Ok(refusal(error)),
            },
            Kind::Status(_) => {
                let (mut feed, position) = self.read(status::feed).await?;
                let stalled = self.site.stalls.observe(&self.tenant, &self.peer, position);
                feed.outbound_lag_seconds = feed.outbound_lag_seconds.max(stalled.as_secs_f64());
                feed.stalled_seconds = stalled.as_secs_f64();
                reply.feed = Some(feed);
                reply.projects = self.read(|_, rows, peer| status::named_projects(rows, peer)).await?;
            }
            Kind::Plan(policy) => {
                let policy = decode_policy(&policy)?;
                reply.planned = self.read(|_, rows, peer| status::plan(rows, policy, peer)).await?;
            }
            Kind::Quarantine(_) => {
                (reply.keys, reply.quarantined) = self.read(|_, rows, peer| status::quarantine(rows, peer)).await?
            }
            Kind::Redeem(_)
            | Kind::Directory(_)
            | Kind::LookUpNames(_)
            | Kind::StoreNames(_)
            | Kind::Follow(_)
            | Kind::IsBranch(_)
            | Kind::Links(_)
            | Kind::Verify(_)
            | Kind::Retry(_)
            | Kind::ShardPolicy(_) => {
                return Err(CallError::invalid("kind", "is not a call for a data shard"));
            }
        }
        Ok(reply)
    }

    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Engine, TenantRows<'_>, &str) -> T + Send + 'static,
    ) -> Result<T, CallError> {
        let (shard, tenant, peer) = (self.shard, self.tenant.clone(), self.peer.clone());
        self.site
            .engine
            .blocking(move |engine| engine.with_rows(shard, &tenant, |rows| Ok(read(engine, rows, &peer))))
            .await
    }

    pub(super) async fn propose(&self, site: &str, action: Action) -> Result<(), CallError> {
        let command = Federate {
            tenant: self.tenant.clone(),
            site: site.to_owned(),
            action,
        };
        self.site
            .engine
            .execute(self.shard, TenantCommand::Federate(Box::new(command)))
            .await
    }

    /// The directory, once it has reached this node with the site's name and key.
    fn directory(&self) -> Result<Arc<Directory>, CallError> {
        let directory = Some(self.site.directory()).filter(|directory| !directory.sites.name.is_empty());
        directory.ok_or_else(|| CallError::unavailable("the site registry has not reached this node yet", POLL_EVERY))
    }

    fn check_room(&self) -> Result<(), CallError> {
        if self.site.engine.has_no_room(self.shard) {
            return Err(CallError::storage_full(waggle_federation::obstacle::DISK_FULL));
        }
        Ok(())
    }

    /// A peer that receives again says what with its next request. Until then its rules are unknown.
    async fn note_not_receiving(&self, is_so: bool) -> Result<(), CallError> {
        let rules = self.read(|_, rows, peer| rows.peer_view(peer).receives).await?;
        if is_so == rules.is_some_and(|rules| rules.values().all(|share| !share.receive)) {
            return Ok(());
        }
        self.propose(&self.peer, Action::NoteRules(is_so.then(Rules::new)))
            .await
    }

    /// Installs a policy and runs a step of its scan. Returns whether more steps are needed.
    async fn install(&self, policy: Policy) -> Result<bool, CallError> {
        if self
            .read(|_, rows, _| rows.policy_view().settings.tenant.version)
            .await?
            < policy.version
        {
            self.site
                .engine
                .execute(self.shard, TenantCommand::InstallPolicy(self.tenant.clone(), policy))
                .await?;
        }
        let name = self.site.directory().sites.name.clone();
        let needs_step = self.read(move |_, rows, _| {
            // As after restoring the tenant into another site.
            let is_renamed = rows
                .feed_state()
                .is_some_and(|state| !state.site.is_empty() && state.site != name);
            rows.needs_scan() || is_renamed && !name.is_empty()
        });
        if needs_step.await? {
            self.check_room()?;
            self.propose(&self.directory()?.sites.name, Action::Scan).await?;
        }
        self.read(|_, rows, _| rows.needs_scan()).await
    }

    async fn serve(&self, request: Request) -> Result<Reply, CallError> {
        let (engine, request) = (&self.site.engine, Arc::new(request));
        let (handle, deadline) = (engine.shard(self.shard)?, Instant::now() + WAIT_MAX);
        let (mut is_linearized, mut is_fresh) = (false, true);
        loop {
            let (seen, directory, asked) = (handle.answered_index(), self.directory()?, Arc::clone(&request));
            let read = self.read(move |_, rows, peer| {
                (
                    outbound::respond(rows, &directory.sites, peer, &asked).map(|mut response| {
                        if let Some(batch) = &mut response.batch {
                            batch.has_attributes = true;
                            batch.has_facts = true;
                            notices::attach(rows, peer, batch);
                        }
                        super::erased_texts::attach(rows, peer, &asked, &mut response);
                        response
                    }),
                    rows.peer_state(peer),
                    outbound::news(rows, peer, &asked),
                )
            });
            let (response, peer, news) = read.await?;
            // The rules in a pull that has waited may have been replaced since.
            let is_current = std::mem::take(&mut is_fresh);
            let (rules, pulls): (Vec<_>, Vec<_>) =
                news.into_iter().partition(|news| matches!(news, Action::NoteRules(_)));
            for action in rules.into_iter().filter(|_| is_current) {
                self.propose(&self.peer, action).await?;
            }
            let mut response = match response {
                Ok(response) => response,
                Err(error) => return Ok(refusal(error)),
            };
            if let (Some(request::Kind::Pull(pull)), Some(batch)) = (&request.kind, &response.batch) {
                // A new leader may not have applied the entry of the checkpoint yet, which is no reason to restart the feed.
                if batch.from != pull.from && !std::mem::replace(&mut is_linearized, true) {
                    handle.linearizable_read(WAIT_MAX).await?;
                    continue;
                }
                let from = batch.from.unwrap_or_default().sequence;
                for action in pulls {
                    self.propose(&self.peer, action).await?;
                }
                // A restart is noted at once, so that going back later is known to be a restore.
                if from != peer.acknowledged
                    && (from == 0 || (engine.clock.wall().0 - peer.acknowledged_at.0).abs() >= ACKNOWLEDGE_EVERY)
                {
                    self.propose(&self.peer, Action::Acknowledge(from)).await?;
                }
                let is_level = from == batch.head && batch.from == pull.from && response.erased_texts_version.is_none();
                if is_level && !pull.large && Instant::now() < deadline {
                    tokio::time::sleep(POLL_EVERY).await;
                    while handle.answered_index() == seen && handle.leads() && Instant::now() < deadline {
                        tokio::time::sleep(POLL_EVERY).await;
                    }
                    if handle.leads() {
                        continue;
                    }
                }
            }
            if request.known_names.is_some() {
                response.decisions = Box::pin(self.decisions(request.known_decisions)).await?;
                response.imports = Box::pin(self.imports(Arc::clone(&request))).await?;
                Box::pin(self.add_names(request, &mut response)).await?;
            }
            return Ok(Reply {
                response: Some(response),
                ..Reply::default()
            });
        }
    }

    async fn merge(&self, mut merge: Merge) -> Result<Reply, CallError> {
        let directory = self.directory()?;
        // In a rolling upgrade, a node of release 0.8.0 may have pulled it from a peer that drops attributes.
        if merge.batch.as_ref().is_some_and(|batch| !batch.has_facts) {
            return Ok(refusal(Code::PeerOutdated.into()));
        }
        let notices = merge.batch.as_mut().map(Notices::take).unwrap_or_default();
        let prepared = self.read(move |engine, rows, _| {
            // Apply would refuse the batch, but only after its text has reached the log.
            if rows.policy_view().settings.tenant.is_deleted() {
                return Err(Code::Unavailable.with("the tenant was deleted"));
            }
            // The pull used the meta shard's rules. Checking it against older ones would quarantine good records.
            if rows.needs_scan()
                || directory
                    .policies
                    .get(rows.tenant())
                    .is_none_or(|policy| policy.version > rows.policy_view().settings.tenant.version)
            {
                return Err(Code::Unavailable.with("a new policy is being installed"));
            }
            Receiver {
                rows,
                sites: &directory.sites,
                now: engine.clock.wall(),
                model: engine.embedder.model(),
                is_valid_vector,
            }
            .prepare(merge)
            .map(|batch| batch.map(|batch| redaction::screen(engine, rows, batch)))
        });
        let (batch, erased) = match prepared.await? {
            Ok(Some(screened)) => screened,
            Ok(None) => {
                return Ok(Reply {
                    recover: true,
                    ..Reply::default()
                });
            }
            Err(error) => return Ok(refusal(error)),
        };
        if batch.records.iter().any(|shipped| !shipped.record.is_deleted()) {
            self.check_room()?;
        }
        if let Some(event) = erased_texts::audit_command(&self.tenant, &erased, &format!("site:{}", self.peer)) {
            self.site.engine.execute(self.shard, event).await?;
        }
        let records = batch.records.iter().map(|shipped| shipped.record.key);
        let keys: Vec<RecordKey> = records.chain(batch.refused.iter().map(|(key, _)| *key)).collect();
        let actions = self.read(move |engine, rows, peer| {
            let mut actions = notices.actions(engine, rows, peer, &batch);
            actions.push(Action::Merge(batch));
            actions
        });
        for action in actions.await? {
            self.propose(&self.peer, action).await?;
        }
        Ok(Reply {
            refused: self.read(|_, rows, peer| report_refused(rows, peer, keys)).await?,
            ..Reply::default()
        })
    }
}

/// Returns the size of the quarantine.
fn report_refused(rows: TenantRows<'_>, peer: &str, keys: Vec<RecordKey>) -> u32 {
    let refused = |key| match rows.federation(FederationKey::Quarantine(peer.to_owned(), key))? {
        FederationRow::Quarantine(entry) => Some((key, entry.reason)),
        _ => None,
    };
    let quarantined = rows.peer_state(peer).quarantined;
    if quarantined > 0 {
        telemetry::refused(
            peer,
            rows.tenant().as_str(),
            &keys.into_iter().filter_map(refused).collect::<Vec<_>>(),
        );
    }
    quarantined
}

fn is_valid_vector(vector: &Vector) -> bool {
    let scale = f32::from_bits(vector.scale_bits);
    let mut rows = vector.components.chunks(Vector::DIMENSIONS);
    (1..=1 + PASSAGES_MAX).contains(&rows.len())
        && rows.all(|row| {
            let components = row.into();
            waggle_encoder::Vector { components, scale }.check().is_ok()
        })
}
