//! Accepting peers: handshakes run side by side, and who a peer is goes with each of its calls.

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

/// After accept failed, such as for want of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// A peer whose certificate has ended tries again several times a second.
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Addresses of one minute; of more nothing is told.
const LOGGED_PEERS_MAX: usize = 64;

/// Who is at the other end of a connection, as its certificate proves. Every request of the connection has it in its
/// extensions.
#[derive(Clone, Debug)]
pub struct Peer {
    subject: Result<Subject, PeerError>,
    pub address: Option<SocketAddr>,
}

impl Peer {
    /// Its subject, if that has one of the roles. The handshake has proven the authority, not the role.
    pub fn admit(&self, allowed: &[Role]) -> Result<Subject, PeerError> {
        match self.subject.clone()? {
            subject if allowed.contains(&subject.role) => Ok(subject),
            subject => Err(PeerError::NotAllowed(subject)),
        }
    }
}

/// For tonic's interceptors: lets calls of these roles through, with the caller's [`Subject`] in the extensions.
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
    /// The connections of a listener after good handshakes, for tonic's `serve_with_incoming`. Dropping it closes the
    /// listener and ends unfinished handshakes; connections that were given out live on.
    ///
    /// `shutdown` is when the server begins to end: a peer that says nothing after it is given up soon, with an error.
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

/// Whose refused handshakes were logged lately.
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
    // Answers are small and whole: waiting to fill a packet only costs time.
    drop(stream.set_nodelay(true));
    match tokio::time::timeout(HANDSHAKE_TIME_MAX, TlsAcceptor::from(config).accept(stream)).await {
        Ok(Ok(inner)) => Some(inner),
        Ok(Err(error)) => {
            // A rustls error is about certificates or protocols; the rest are peers that went away, and port scans.
            if error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>()) {
                if logged.should_log(address.ip()) {
                    tracing::warn!(%address, %error, "TLS handshake refused; further failures from this address are not logged for a minute");
                }
            } else {
                tracing::debug!(%address, %error, "TLS handshake ended");
            }
            None
        }
        Err(_) => {
            tracing::debug!(%address, "TLS handshake timed out");
            None
        }
    }
}

/// One connection of a peer.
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
