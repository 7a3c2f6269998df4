//! The server side of mutual TLS: accepts connections from peers and attaches the peer's identity to each request.
//!
//! Handshakes run concurrently, bounded in number and duration, so that one slow peer does not block the accept loop. The server
//! gets a connection only after its handshake has succeeded. The handshake authenticates the peer but does not authorise it:
//! [`Peer::admit`] checks its role for each call.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use futures::stream::{self, FuturesUnordered, Stream, StreamExt as _};
use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::server::Connected;
use tonic::{Request, Status};

use super::PeerTls;
use super::close_timeout::CloseTimeout;
use super::write_coalescing::CoalescingWriter;
use crate::certificates::{self, PeerError, Role, Subject};
use crate::limits::{HANDSHAKE_TIME_MAX, HANDSHAKES_MAX};

/// The delay after a failed accept, for example when the process has run out of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// Refused handshakes are logged once per address in this interval: a peer with an expired certificate retries several times a second.
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The maximum number of addresses logged per interval. Refusals from further addresses are not logged.
const LOGGED_PEERS_MAX: usize = 64;

/// The identity of a connection's remote end, taken from its certificate. It is in the extensions of every request on the
/// connection.
#[derive(Clone, Debug)]
pub struct Peer {
    subject: Result<Subject, PeerError>,
    pub address: Option<SocketAddr>,
}

impl Peer {
    /// Returns the peer's subject if its role is in `allowed`. The handshake verifies only that a trusted CA issued the
    /// certificate, and does not check the role.
    pub fn admit(&self, allowed: &[Role]) -> Result<Subject, PeerError> {
        match self.subject.clone()? {
            subject if allowed.contains(&subject.role) => Ok(subject),
            subject => Err(PeerError::NotAllowed(subject)),
        }
    }
}

/// Returns a tonic interceptor that admits only callers with a role in `allowed`, and adds the caller's [`Subject`] to the
/// request's extensions.
pub fn only(allowed: &'static [Role]) -> impl Fn(Request<()>) -> Result<Request<()>, Status> + Clone + Send + Sync {
    move |mut request| {
        let admitted = match request.extensions().get::<Peer>() {
            Some(peer) => peer.admit(allowed),
            None => Err(PeerError::Absent),
        };
        match admitted {
            Ok(subject) => {
                request.extensions_mut().insert(subject);
                Ok(request)
            }
            Err(error) => {
                tracing::warn!(%error, "refused a peer");
                Err(Status::permission_denied(error.to_string()))
            }
        }
    }
}

impl PeerTls {
    /// Returns the connections of `listener` that complete the TLS handshake, for tonic's `serve_with_incoming`. Dropping the
    /// stream closes the listener and aborts pending handshakes. Connections that it has already yielded stay open.
    ///
    /// The caller cancels `shutdown` when the server begins a graceful shutdown. A connection whose peer sends nothing in the
    /// next few seconds then fails with a timeout error.
    pub fn incoming(
        &self,
        listener: TcpListener,
        shutdown: CancellationToken,
    ) -> impl Stream<Item = io::Result<PeerStream>> + Send + use<> {
        let acceptor = Acceptor {
            tls: self.clone(),
            listener,
            shutdown,
            logged: Arc::default(),
            handshakes: FuturesUnordered::new(),
        };
        stream::unfold(acceptor, |mut acceptor| async move {
            let stream = acceptor.next().await;
            Some((Ok(stream), acceptor))
        })
    }
}

/// Rate-limits the warning about refused handshakes, by remembering when each address was last logged.
#[derive(Default)]
struct LoggedPeers(Mutex<HashMap<IpAddr, Instant>>);

impl LoggedPeers {
    fn should_log(&self, address: IpAddr) -> bool {
        let mut logged = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        logged.retain(|_, at| at.elapsed() < REFUSAL_LOG_INTERVAL);
        let is_new = logged.len() < LOGGED_PEERS_MAX && !logged.contains_key(&address);
        if is_new {
            logged.insert(address, Instant::now());
        }
        is_new
    }
}

struct Acceptor {
    tls: PeerTls,
    listener: TcpListener,
    shutdown: CancellationToken,
    logged: Arc<LoggedPeers>,
    handshakes: FuturesUnordered<BoxFuture<'static, Option<PeerStream>>>,
}

impl Acceptor {
    async fn next(&mut self) -> PeerStream {
        loop {
            let has_capacity = self.handshakes.len() < HANDSHAKES_MAX;
            tokio::select! {
                Some(done) = self.handshakes.next(), if !self.handshakes.is_empty() => {
                    if let Some(stream) = done {
                        return stream;
                    }
                }
                accepted = self.listener.accept(), if has_capacity => match accepted {
                    Ok((stream, address)) => {
                        let config = Arc::clone(&self.tls.0.current.load().server);
                        let (shutdown, logged) = (self.shutdown.clone(), Arc::clone(&self.logged));
                        self.handshakes.push(Box::pin(async move {
                            let inner = handshake(config, stream, address, &logged).await?;
                            Some(PeerStream::new(inner, address, shutdown))
                        }));
                    }
                    Err(error) => {
                        tracing::warn!(%error, "accept failed");
                        tokio::time::sleep(ACCEPT_BACKOFF).await;
                    }
                },
            }
        }
    }
}

async fn handshake(
    config: Arc<ServerConfig>,
    stream: TcpStream,
    address: SocketAddr,
    logged: &LoggedPeers,
) -> Option<TlsStream<TcpStream>> {
    // Disable Nagle's algorithm: responses are small and written complete, so waiting to fill a packet only adds latency.
    drop(stream.set_nodelay(true));
    match tokio::time::timeout(HANDSHAKE_TIME_MAX, TlsAcceptor::from(config).accept(stream)).await {
        Ok(Ok(inner)) => Some(inner),
        Ok(Err(error)) => {
            // A rustls error is a certificate or protocol problem and deserves a warning. Other errors are disconnects and port scans.
            if error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>()) {
                if logged.should_log(address.ip()) {
                    tracing::warn!(%address, %error, "TLS handshake refused; further failures from this address are not logged for a minute");
                }
            } else {
                tracing::debug!(%address, %error, "the connection closed during the TLS handshake");
            }
            None
        }
        Err(_) => {
            tracing::debug!(%address, "TLS handshake timed out");
            None
        }
    }
}

/// An accepted TLS connection from a peer, with write coalescing and a close timeout.
pub struct PeerStream {
    inner: CoalescingWriter<TlsStream<TcpStream>>,
    peer: Peer,
    close_timeout: CloseTimeout,
}

impl PeerStream {
    fn new(inner: TlsStream<TcpStream>, address: SocketAddr, shutdown: CancellationToken) -> Self {
        let chain = inner.get_ref().1.peer_certificates().unwrap_or_default();
        let peer = Peer {
            subject: certificates::peer(chain, &[Role::Node, Role::Gateway]),
            address: Some(address),
        };
        Self {
            inner: CoalescingWriter::new(inner),
            peer,
            close_timeout: CloseTimeout::new(shutdown),
        }
    }

    pub fn peer(&self) -> &Peer {
        &self.peer
    }
}

impl Connected for PeerStream {
    type ConnectInfo = Peer;

    fn connect_info(&self) -> Peer {
        self.peer.clone()
    }
}

impl AsyncRead for PeerStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let read = Pin::new(&mut self.inner).poll_read(cx, buf);
        if read.is_pending() {
            return self.close_timeout.poll(cx).map(Err);
        }
        if buf.filled().len() > before {
            self.close_timeout.on_bytes_received();
        }
        read
    }
}

impl AsyncWrite for PeerStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.close_timeout.check()?;
        Pin::new(&mut self.inner).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.close_timeout.check()?;
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.close_timeout.check()?;
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}
