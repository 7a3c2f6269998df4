//! One connection to a peer: serves its requests, and pulls the feed of every tenant that receives from it.
//!
//! Say that Berlin and Lisbon share the project `handbook`, and somebody in Berlin saves a note there.
//!
//! 1. Berlin's apply turns the write into a *record*, the replicated state of that note, and appends the record's key to the
//!    tenant's *feed*. Nothing is pushed.
//! 2. Lisbon keeps one [`Pull`] open, which names Lisbon's *checkpoint*: the position in Berlin's feed that Lisbon has stored.
//!    See [`Session::pull`].
//! 3. Berlin's [`Session::serve`] passes the pull to the leader of the tenant's shard. The leader answers with a *batch*: the
//!    records after the checkpoint that the share rules of both sites allow.
//! 4. Lisbon proposes the batch to its own shard as one [`Merge`]. The records and the new checkpoint commit together, so a
//!    crash neither loses a batch nor skips one.
//!
//! The same connection carries Berlin's pulls of Lisbon's feed. After an outage, each site goes on from its checkpoint, so
//! catching up needs no other code. If both sites edited the note meanwhile, each merge finds two revisions of one record.
//! `lib/domain/src/apply/federation/losers.rs` tells what becomes of them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use quinn::{Connection, RecvStream, SendStream, VarInt};
use tokio::sync::{Notify, Semaphore};
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use waggle_domain::base::id::TenantId;
use waggle_domain::federation::{Peer, Rules};
use waggle_proto::wire::federation::{
    Call, Keys, Merge, Names, PeerRules, Pull, Reply, Request, Response, call, request,
};

use crate::error::check_format;
use crate::frame::{self, LARGE_BYTES_MAX, SMALL_BYTES_MAX};
use crate::outbound::response_bytes_max;
use crate::{Code, Error, Federation, TENANTS_PER_PEER_MAX, convert, obstacle, telemetry};

/// Large batches in flight per connection and direction.
const LARGE_MAX: usize = 2;
/// The connection closes at this many protocol violations.
const VIOLATIONS_MAX: u32 = 3;
/// Requests in progress. QUIC's stream limit alone is not enough, because a peer can reset its streams.
const REQUESTS_MAX: usize = TENANTS_PER_PEER_MAX + 16;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(120);
const RETRY_AFTER: Duration = Duration::from_millis(500);
const IDLE_PAUSE: Duration = Duration::from_millis(50);
const REVIEW_EVERY: Duration = Duration::from_millis(200);

pub(crate) fn close(connection: &Connection, code: Code) {
    connection.close(VarInt::from_u32(1), code.word().as_bytes());
}

/// An authenticated connection.
pub struct Session {
    pub(crate) federation: Arc<Federation>,
    pub(crate) connection: Connection,
    pub(crate) peer: Peer,
    pub(crate) receiving: Semaphore,
    sending: Semaphore,
    pub(crate) erasing: tokio::sync::Mutex<()>,
    violations: AtomicU32,
}

impl Session {
    pub(crate) fn new(federation: Arc<Federation>, connection: Connection, peer: Peer) -> Self {
        Self {
            federation,
            connection,
            peer,
            receiving: Semaphore::new(LARGE_MAX),
            sending: Semaphore::new(LARGE_MAX),
            erasing: tokio::sync::Mutex::default(),
            violations: AtomicU32::new(0),
        }
    }

    /// Runs until the connection fails or is no longer allowed.
    pub(crate) async fn run(&self) -> Error {
        let (mut requests, mut feeds) = (FuturesUnordered::new(), FuturesUnordered::new());
        let (mut followed, mut announcements) = (BTreeMap::new(), FuturesUnordered::new());
        let mut review = interval(REVIEW_EVERY);
        review.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut erasures = Box::pin(self.send_erasures());
        loop {
            tokio::select! {
                () = &mut erasures => {}
                lost = self.connection.closed() => return lost.into(),
                Ok((send, receive)) = self.connection.accept_bi(), if requests.len() < REQUESTS_MAX => {
                    requests.push(self.serve(send, receive));
                }
                Some(served) = requests.next() => self.note("", served),
                Some(tenant) = feeds.next() => {
                    announcements.extend(followed.remove(&tenant).map(|_| self.announce(tenant)));
                }
                Some(()) = announcements.next() => {}
                _ = review.tick() => {
                    if let Err(error) = self.review() {
                        return error;
                    }
                    let directory = self.federation.directory();
                    for tenant in directory.policies.keys() {
                        if !followed.contains_key(tenant) && !self.receives(tenant) {
                            continue;
                        }
                        let rules: Rules = directory.sharing(tenant, &self.peer.name).to_rules();
                        match followed.insert(tenant.clone(), rules.clone()) {
                            None => feeds.push(self.follow(tenant.clone())),
                            Some(before) if before != rules => announcements.push(self.announce(tenant.clone())),
                            Some(_) => {}
                        }
                    }
                }
            }
        }
    }

    fn review(&self) -> Result<(), Error> {
        let (directory, host) = (self.federation.directory(), &self.federation.host);
        let peer = directory
            .sites
            .peer(&self.peer.name)
            .filter(|peer| peer.fingerprint == self.peer.fingerprint);
        let peer = peer.ok_or(Code::UnknownSite)?;
        if peer.paused {
            return Err(Code::Paused.into());
        }
        if self.violations.load(Ordering::Relaxed) >= VIOLATIONS_MAX {
            return Err(Code::Connection.with("closed after repeated protocol violations"));
        }
        let stopped_dialing =
            self.connection.side().is_client() && (!host.dials() || peer.addresses != self.peer.addresses);
        if stopped_dialing || host.is_isolated() {
            return Err(Code::Connection.with("another node takes over the connection"));
        }
        Ok(())
    }

    fn note(&self, tenant: &str, result: Result<(), Error>) {
        let error = result.err();
        if error.as_ref().is_some_and(|error| error.code.is_violation()) {
            self.violations.fetch_add(1, Ordering::Relaxed);
        }
        self.federation.report(&self.peer.name, tenant, error.as_ref());
    }

    pub(crate) fn receives(&self, tenant: &TenantId) -> bool {
        self.federation.directory().receives(tenant, &self.peer.name)
    }

    /// Tells the peer of new rules at once, because they decide where its deletions go. Any request carries them.
    async fn announce(&self, tenant: TenantId) {
        let _permit = self.receiving.acquire().await;
        // Otherwise the peer learns them from the next pull or response.
        let _ = self.remote(&tenant, request::Kind::Fetch(Keys::default())).await;
    }

    /// Calls the leader of a tenant's shard at this site. `node/server/src/federation/shard.rs` serves the call there.
    pub(crate) async fn local(&self, tenant: &TenantId, kind: call::Kind) -> Result<Reply, Error> {
        let call = Call {
            tenant: tenant.to_string(),
            peer: self.peer.name.clone(),
            kind: Some(kind),
            ..Call::default()
        };
        self.federation.host.call(call).await
    }

    /// Sends a request to the peer. For a large response, the caller holds a permit of `receiving`.
    pub(crate) async fn remote(&self, tenant: &TenantId, kind: request::Kind) -> Result<Response, Error> {
        checked(self.exchange(self.request(tenant, kind)).await?)
    }

    pub(crate) fn request(&self, tenant: &TenantId, kind: request::Kind) -> Request {
        let directory = self.federation.directory();
        let peers = directory.sites.peers.iter().map(|peer| peer.name.clone());
        let names = peers.filter(|name| *name != self.peer.name && directory.receives(tenant, name));
        let sources = Some(Names { names: names.collect() });
        let sharing = directory.sharing(tenant, &self.peer.name);
        let (mut rules, further_rules) = convert::rules_for_peer(&sharing);
        let sends = rules.iter_mut().map(|rule| std::mem::take(&mut rule.send)).collect();
        Request {
            tenant: tenant.to_string(),
            rules,
            kind: Some(kind),
            sources,
            format: self.federation.host.format(),
            has_team_rule: sharing.has_team_rule(),
            sends,
            known_names: None,
            known_decisions: None,
            known_erased_texts: None,
            further_rules,
        }
    }

    pub(crate) async fn exchange(&self, request: Request) -> Result<Response, Error> {
        let bytes_max = response_bytes_max(&request);
        let exchange = async {
            let (mut send, mut receive) = self.connection.open_bi().await?;
            frame::write(&mut send, request).await?;
            frame::read::<Response>(&mut receive, bytes_max).await
        };
        let (response, bytes) = timeout(RESPONSE_TIMEOUT, exchange).await??;
        telemetry::transferred(&self.peer.name, telemetry::INBOUND, records_in(&response), bytes);
        check_format(response.format)?;
        Ok(response)
    }

    async fn follow(&self, tenant: TenantId) -> TenantId {
        let arrivals = Notify::new();
        tokio::select! {
            () = self.follow_records(&tenant, &arrivals) => {}
            () = self.follow_names(&tenant, &arrivals) => {}
        }
        tenant
    }

    async fn follow_records(&self, tenant: &TenantId, arrivals: &Notify) {
        let (mut next, mut not_receiving) = (Pull::default(), false);
        let mut erased_texts = 0;
        while self.receives(tenant) {
            match self.pull(tenant, next, &mut not_receiving, &mut erased_texts).await {
                Ok(pull) => {
                    if pull.from.is_some() {
                        arrivals.notify_one();
                    }
                    next = pull;
                    self.note(tenant.as_str(), Ok(()));
                }
                Err(error) => {
                    next = Pull {
                        obstacle: obstacle::of(&error).into(),
                        ..Pull::default()
                    };
                    self.note(tenant.as_str(), Err(error));
                    sleep(RETRY_AFTER).await;
                }
            }
        }
        self.note(tenant.as_str(), Ok(()));
    }

    /// Pulls and merges one batch. Returns the next request. `erased_texts` is the version of the peer's that this site has.
    async fn pull(
        &self,
        tenant: &TenantId,
        mut pull: Pull,
        not_receiving: &mut bool,
        erased_texts: &mut u64,
    ) -> Result<Pull, Error> {
        if pull.from.is_none() {
            let reply = self.local(tenant, call::Kind::Checkpoint(true)).await?;
            (pull.from, pull.refused) = (reply.checkpoint, reply.refused);
        }
        let permit = if pull.large {
            self.receiving.acquire().await.ok()
        } else {
            None
        };
        let mut request = self.request(tenant, request::Kind::Pull(pull));
        request.known_erased_texts = self.known_erased_texts(tenant, *erased_texts);
        let response = self.exchange(request).await?;
        // Before the batch, whose erased sections name these records.
        if response.erased_texts_version.is_some() {
            let _own_permit = if permit.is_none() {
                self.receiving.acquire().await.ok()
            } else {
                None
            };
            *erased_texts = self.fetch_erased_texts(tenant, *erased_texts).await?;
        }
        if response.not_receiving != *not_receiving {
            // If it fails, it is tried again with the next response.
            let noted = self
                .local(tenant, call::Kind::NotReceiving(response.not_receiving))
                .await;
            *not_receiving ^= noted.is_ok();
        }
        let batch = checked(response)?.batch.ok_or(Code::Malformed)?;
        let mut next = Pull {
            from: batch.to,
            large: batch.to.is_some_and(|to| to.sequence < batch.head),
            ..Pull::default()
        };
        if batch.to == pull.from && batch.records.is_empty() {
            sleep(IDLE_PAUSE).await;
            // Reading the checkpoint again also notices a quarantine that an operator has emptied.
            next.from = None;
            // The record that could not be stored may need a large batch, which is still to come.
            next.obstacle = if next.large { pull.obstacle } else { next.obstacle };
            return Ok(next);
        }
        self.review()?;
        let merge = Merge {
            expected: pull.from,
            batch: Some(batch),
        };
        let merged = self.local(tenant, call::Kind::Merge(merge)).await?;
        next.refused = merged.refused;
        // A batch only refers to the revisions that this site wrote. A site that was restored from a backup may have lost them,
        // so the merge asks for the same batch again, with those revisions whole.
        if !merged.recover {
            return Ok(next);
        }
        if pull.recover {
            return Err(Code::Malformed.with("the peer omitted requested records"));
        }
        Ok(Pull {
            large: true,
            recover: true,
            ..pull
        })
    }

    async fn serve(&self, mut send: SendStream, mut receive: RecvStream) -> Result<(), Error> {
        let (request, _) = timeout(REQUEST_TIMEOUT, frame::read::<Request>(&mut receive, SMALL_BYTES_MAX)).await??;
        convert::check_request(&request)?;
        let _permit = if response_bytes_max(&request) == LARGE_BYTES_MAX {
            self.sending.acquire().await.ok()
        } else {
            None
        };
        let tenant = request.tenant.parse();
        let asks_for_rules = request.known_names.is_some() && check_format(request.format).is_ok();
        let (mut response, result) = match self.respond(request).await {
            Ok(response) => (response, Ok(())),
            Err(error) => {
                let response = Response {
                    error: error.code.word().to_owned(),
                    ..Response::default()
                };
                (
                    response,
                    if error.code == Code::NotShared {
                        Ok(())
                    } else {
                        Err(error)
                    },
                )
            }
        };
        response.format = self.federation.host.format();
        if let Ok(tenant) = &tenant
            && asks_for_rules
        {
            let sharing = self.federation.directory().sharing(tenant, &self.peer.name);
            let (mut rules, further) = convert::rules_for_peer(&sharing);
            rules.extend(further);
            response.rules = Some(PeerRules {
                rules,
                has_team_rule: sharing.has_team_rule(),
                says_what_it_sends: true,
            });
        }
        response.not_receiving = !tenant.is_ok_and(|tenant| self.receives(&tenant));
        // A pull may have waited through a pause or a removal.
        self.review()?;
        let records = records_in(&response);
        let bytes = timeout(RESPONSE_TIMEOUT, frame::write(&mut send, response)).await??;
        telemetry::transferred(&self.peer.name, telemetry::OUTBOUND, records, bytes);
        result
    }

    async fn respond(&self, mut request: Request) -> Result<Response, Error> {
        check_format(request.format)?;
        // A tenant that does not exist looks the same as one that is not shared.
        let tenant: TenantId = request.tenant.parse().map_err(|_| Code::NotShared)?;
        convert::take_further_rules(&mut request);
        self.federation
            .note_rules(&self.peer.name, &tenant, convert::peer_rules_of(&request));
        if let Some(request::Kind::Erased(digests)) = request.kind {
            Box::pin(self.take_erasures(&tenant, digests)).await?;
            return Ok(Response::default());
        }
        self.federation
            .directory()
            .sharing(&tenant, &self.peer.name)
            .rules()
            .next()
            .ok_or(Code::NotShared)?;
        if let Some(request::Kind::Pull(pull)) = &request.kind {
            self.federation
                .note_obstacle(&self.peer.name, &tenant, obstacle::explain(pull.obstacle()));
        }
        if let Some(request::Kind::Verify(page)) = &request.kind {
            return Ok(Response {
                verified: Some(self.verify_inbound(&tenant, page).await?),
                ..Response::default()
            });
        }
        Ok(self
            .local(&tenant, call::Kind::Serve(request))
            .await?
            .response
            .unwrap_or_default())
    }
}

pub(crate) fn checked(response: Response) -> Result<Response, Error> {
    if response.error.is_empty() {
        return Ok(response);
    }
    Err(Code::parse(&response.error).reported())
}

fn records_in(response: &Response) -> usize {
    response.batch.as_ref().map_or(0, |batch| batch.records.len())
}
