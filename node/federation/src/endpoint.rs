//! Listening, dialing, and the table of live connections.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quinn::{Connection, Endpoint, Incoming};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use waggle_config::runtime::tasks::{Kind as TaskKind, Tasks};
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::federation::Peer;
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::federation::{Call, Hello, Link, PeerRules, Redeem, Reply};

use crate::dial::{HANDSHAKE_TIMEOUT, HELLO_BYTES_MAX, connect};
use crate::session::{Session, close};
use crate::tls::{self, SiteKey};
use crate::{Code, Directory, Error, Host, TENANTS_PER_PEER_MAX, convert, frame, invitation, telemetry};

const HANDSHAKES_MAX: usize = 64;
const HANDSHAKES_PER_SOURCE_MAX: usize = 8;
const REDIAL_AFTER: Duration = Duration::from_secs(1);
/// Refusals of unauthenticated connections are all counted, but each code is logged only this often.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// Federation on one node.
pub struct Federation {
    pub(crate) host: Arc<dyn Host>,
    pub(crate) directory: watch::Receiver<Arc<Directory>>,
    tasks: Tasks,
    listener: Mutex<Option<Listener>>,
    /// The sources of pending handshakes.
    handshakes: Mutex<Vec<IpAddr>>,
    logged: Mutex<HashMap<&'static str, Instant>>,
    peers: Mutex<BTreeMap<String, PeerLink>>,
}

struct Listener {
    endpoint: Endpoint,
    address: SocketAddr,
    /// The private key that it presents.
    key: Vec<u8>,
}

#[derive(Default)]
struct PeerLink {
    session: Option<Arc<Session>>,
    is_dialing: bool,
    errors: HashMap<String, String>,
    /// What the peer has said on its last connection, by tenant.
    rules: HashMap<String, PeerRules>,
    obstacles: HashMap<String, String>,
}

impl Federation {
    pub fn new(host: Arc<dyn Host>, directory: watch::Receiver<Arc<Directory>>, tasks: Tasks) -> Arc<Self> {
        Arc::new(Self {
            host,
            directory,
            tasks,
            listener: Mutex::default(),
            handshakes: Mutex::default(),
            logged: Mutex::default(),
            peers: Mutex::default(),
        })
    }

    pub(crate) fn directory(&self) -> Arc<Directory> {
        Arc::clone(&self.directory.borrow())
    }

    /// Starts the listener unless it runs, and gives it the current key. Returns its address.
    pub fn listen(self: &Arc<Self>, address: SocketAddr) -> Result<SocketAddr, Error> {
        let mut listener = self.listener.lock();
        let key = self.directory().sites.private_key.clone();
        if let Some(running) = &mut *listener {
            if running.key != key {
                running
                    .endpoint
                    .set_server_config(Some(SiteKey::from_pkcs8(&key)?.server()?));
                running.key = key;
            }
            return Ok(running.address);
        }
        let failed = |error| Code::Connection.with(format_args!("cannot listen on UDP {address}: {error}"));
        let config = SiteKey::from_pkcs8(&key)?.server()?;
        let endpoint = Endpoint::server(config, address).map_err(failed)?;
        let bound = endpoint.local_addr().map_err(failed)?;
        tracing::info!(address = %bound, "listening for peers");
        *listener = Some(Listener {
            endpoint: endpoint.clone(),
            address: bound,
            key,
        });
        let this = Arc::clone(self);
        self.tasks.spawn(TaskKind::Job, "federation listener", async move {
            while let Some(incoming) = endpoint.accept().await {
                this.admit(incoming);
            }
        });
        Ok(bound)
    }

    fn admit(self: &Arc<Self>, incoming: Incoming) {
        // A spoofed source must not take a handshake slot.
        if !incoming.remote_address_validated() {
            let _ = incoming.retry();
            return;
        }
        let source = incoming.remote_address().ip();
        let mut pending = self.handshakes.lock();
        if pending.len() >= HANDSHAKES_MAX
            || pending.iter().filter(|other| **other == source).count() >= HANDSHAKES_PER_SOURCE_MAX
        {
            self.refused(source, &Code::Handshake.with("too many pending handshakes"));
            return incoming.refuse();
        }
        pending.push(source);
        let this = Arc::clone(self);
        self.tasks.spawn(TaskKind::Job, "federation connection", async move {
            let accepted = timeout(HANDSHAKE_TIMEOUT, this.accept(incoming)).await;
            this.handshakes.lock().extract_if(.., |other| *other == source).next();
            match accepted.map_err(Error::from).flatten() {
                Ok((connection, Some(peer))) => this.run(connection, peer).await,
                // A site that redeemed its invitation closes once it has our response, and then dials as a peer.
                Ok((connection, None)) => _ = timeout(HANDSHAKE_TIMEOUT, connection.closed()).await,
                Err(error) => this.refused(source, &error),
            }
        });
    }

    fn refused(&self, source: IpAddr, error: &Error) {
        telemetry::failed("", error);
        let mut logged = self.logged.lock();
        if logged.get(error.code.word()).is_none_or(|at| at.elapsed() >= LOG_EVERY) {
            logged.insert(error.code.word(), Instant::now());
            tracing::warn!(%source, %error, "refused a federation connection");
        }
    }

    async fn accept(&self, incoming: Incoming) -> Result<(Connection, Option<Peer>), Error> {
        let connection = incoming.await?;
        let (mut send, mut receive) = connection.accept_bi().await?;
        let (hello, _) = frame::read::<Hello>(&mut receive, HELLO_BYTES_MAX).await?;
        if hello.asks_for_terms {
            let reply = self.redeem(&connection, hello).await;
            let reply = reply.inspect_err(|error| close(&connection, error.code))?;
            frame::write(&mut send, reply.terms.unwrap_or_default()).await?;
            return Ok((connection, None));
        }
        let peer = self
            .authenticate(&connection, hello)
            .await
            .inspect_err(|error| close(&connection, error.code))?;
        frame::write(&mut send, Hello::default()).await?;
        Ok((connection, peer))
    }

    /// Uses an invitation, or only asks about it.
    async fn redeem(&self, connection: &Connection, hello: Hello) -> Result<Reply, Error> {
        let fingerprint = tls::peer_fingerprint(connection).ok_or(Code::Handshake)?;
        let hash = invitation::hash(&hello.secret);
        let is_its = |peer: &Peer| peer.fingerprint == fingerprint || peer.invitation == hash;
        if !self.directory().sites.peers.iter().any(is_its) {
            return Err(Code::BadInvitation.into());
        }
        let redeem = Redeem {
            fingerprint,
            secret: hello.secret,
            asks_for_terms: hello.asks_for_terms,
        };
        let call = Call {
            kind: Some(Kind::Redeem(redeem)),
            ..Call::default()
        };
        self.host.call(call).await
    }

    /// The key decides who the peer is. Returns `None` for a site that only redeems its invitation.
    async fn authenticate(&self, connection: &Connection, hello: Hello) -> Result<Option<Peer>, Error> {
        if !hello.secret.is_empty() {
            return self.redeem(connection, hello).await.map(|_| None);
        }
        let fingerprint = tls::peer_fingerprint(connection).ok_or(Code::Handshake)?;
        let directory = self.directory();
        let known = directory
            .sites
            .peers
            .iter()
            .find(|peer| peer.fingerprint == fingerprint);
        match known {
            None => Err(Code::UnknownSite.into()),
            Some(peer) if peer.paused => Err(Code::Paused.into()),
            Some(_) if self.host.is_isolated() => Err(Code::Unavailable.into()),
            Some(peer) => Ok(Some(peer.clone())),
        }
    }

    /// Dials each peer that this node should be connected to and is not.
    pub fn dial_peers(self: &Arc<Self>) {
        let directory = self.directory();
        let mut links = self.peers.lock();
        for peer in directory
            .sites
            .peers
            .iter()
            .filter(|peer| !peer.addresses.is_empty() && !peer.paused)
        {
            let link = links.entry(peer.name.clone()).or_default();
            if !self.host.dials() {
                link.errors.clear();
            } else if !std::mem::replace(&mut link.is_dialing, true) {
                self.tasks
                    .spawn(TaskKind::Job, "federation dialer", Arc::clone(self).dial(peer.clone()));
            }
        }
    }

    async fn dial(self: Arc<Self>, peer: Peer) {
        match connect(&self.directory().sites.private_key, &peer, &[]).await {
            Ok(connection) => self.run(connection, peer.clone()).await,
            Err(error) => self.disconnected(&peer.name, &error).await,
        }
        sleep(REDIAL_AFTER).await;
        self.peers.lock().entry(peer.name).or_default().is_dialing = false;
    }

    async fn run(self: &Arc<Self>, connection: Connection, peer: Peer) {
        let name = peer.name.clone();
        tracing::info!(peer = name, address = %connection.remote_address(), "connected to a peer");
        tls::widen(&connection);
        let session = Arc::new(Session::new(Arc::clone(self), connection, peer));
        {
            let mut links = self.peers.lock();
            let link = links.entry(name.clone()).or_default();
            link.errors.clear();
            link.rules.clear();
            link.obstacles.clear();
            // One connection per peer and node. The older one is usually dead and has not timed out yet.
            if let Some(older) = link.session.replace(Arc::clone(&session)) {
                close(&older.connection, Code::Connection);
            }
        }
        let error = session.run().await;
        close(&session.connection, error.code);
        let ended = self
            .peers
            .lock()
            .entry(name.clone())
            .or_default()
            .session
            .take_if(|current| Arc::ptr_eq(current, &session));
        if ended.is_some() {
            self.disconnected(&name, &error).await;
        }
    }

    /// A peer that has removed this site receives nothing from it, whatever this site's rules say.
    async fn disconnected(&self, peer: &str, error: &Error) {
        self.report(peer, "", Some(error));
        if error.code != Code::UnknownSite {
            return;
        }
        for tenant in self.directory().tenants(peer) {
            let call = Call {
                tenant: tenant.to_string(),
                peer: peer.to_owned(),
                kind: Some(Kind::NotReceiving(true)),
                ..Call::default()
            };
            if let Err(error) = self.host.call(call).await {
                tracing::debug!(peer, %tenant, %error, "could not note that a peer has removed this site");
            }
        }
    }

    /// Sets or clears the current error of a tenant's feed. Each error is counted, and logged when it differs from the last.
    pub(crate) fn report(&self, peer: &str, tenant: &str, error: Option<&Error>) {
        let mut links = self.peers.lock();
        let errors = &mut links.entry(peer.to_owned()).or_default().errors;
        let Some(error) = error else {
            errors.remove(tenant);
            return;
        };
        telemetry::failed(peer, error);
        if errors.insert(tenant.to_owned(), error.to_string()) != Some(error.to_string()) {
            tracing::warn!(peer, tenant, %error, "federation is interrupted and will retry");
        }
    }

    /// Operators are shown these, so only valid ones are kept.
    pub(crate) fn note_rules(&self, peer: &str, tenant: &TenantId, mut rules: PeerRules) {
        let mut links = self.peers.lock();
        let known = &mut links.entry(peer.to_owned()).or_default().rules;
        known.remove(tenant.as_str());
        if let Ok(valid) = convert::sharing_of(&rules.rules)
            && known.len() < TENANTS_PER_PEER_MAX
            && rules.rules.len() <= convert::RULES_MAX
        {
            rules.rules = convert::rules(&valid);
            known.insert(tenant.to_string(), rules);
        }
    }

    pub(crate) fn note_obstacle(&self, peer: &str, tenant: &TenantId, cause: Option<&str>) {
        let mut links = self.peers.lock();
        let obstacles = &mut links.entry(peer.to_owned()).or_default().obstacles;
        match cause {
            Some(cause) => obstacles.insert(tenant.to_string(), cause.to_owned()),
            None => obstacles.remove(tenant.as_str()),
        };
    }

    pub fn session(&self, peer: &str) -> Option<Arc<Session>> {
        self.peers.lock().get(peer)?.session.clone()
    }

    /// The state of this node's connections, by peer.
    pub fn links(&self) -> HashMap<String, Link> {
        let link = |link: &PeerLink| Link {
            connected: link.session.is_some(),
            errors: link.errors.clone(),
            rules: link.rules.clone(),
            obstacles: link.obstacles.clone(),
            format: FormatVersion::SERVED_MIN.0,
        };
        self.peers
            .lock()
            .iter()
            .map(|(name, state)| (name.clone(), link(state)))
            .collect()
    }

    /// Closes every connection, so that peers move to another node without waiting for a timeout.
    pub fn close(&self) {
        self.listener.lock().take();
        for session in std::mem::take(&mut *self.peers.lock())
            .into_values()
            .filter_map(|link| link.session)
        {
            close(&session.connection, Code::Connection);
        }
    }
}
