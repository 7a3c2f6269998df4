//! Accepts connections, with TLS where configured, and lets them end in peace.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use futures::FutureExt;
use futures::future::BoxFuture;
use http::header::CONNECTION;
use http::{HeaderValue, Request, Response, Version};
use hyper::body::Incoming;
use hyper::service::Service;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use waggle_config::limits::CONNECTIONS_MAX;

use super::connections::{Activity, Connections};
use super::unread_body::{self, Tracked};
use crate::options::Listen;

/// A client that says nothing is dropped after this time.
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(10);
const HEADER_BYTES_MAX: usize = 64 * 1024;
/// After accept failed, such as for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct Listener {
    name: &'static str,
    socket: TcpListener,
    address: SocketAddr,
    tls: Option<TlsAcceptor>,
    idle_time: Duration,
}

impl Listener {
    pub(crate) async fn bind(name: &'static str, listen: &Listen) -> std::io::Result<Self> {
        let socket = TcpListener::bind(listen.address).await?;
        let address = socket.local_addr()?;
        Ok(Self {
            name,
            socket,
            address,
            tls: listen.tls.clone().map(TlsAcceptor::from),
            idle_time: listen.idle_time,
        })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn has_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// Serves until `end.stop`, then waits for what is in progress, at most `end.drain_time`.
    pub(crate) async fn serve(self, router: Router, end: End) {
        let connections = Connections::new(self.name, CONNECTIONS_MAX);
        let End { stop, drain_time, .. } = end.clone();
        let abandon = CancellationToken::new();
        let tasks = TaskTracker::new();
        loop {
            let (stream, peer) = tokio::select! {
                () = stop.cancelled() => break,
                accepted = self.socket.accept() => match accepted {
                    Ok(accepted) => accepted,
                    Err(error) => {
                        tracing::warn!(listener = self.name, %error, "accept failed");
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                        continue;
                    }
                },
            };
            let place = tokio::select! {
                () = stop.cancelled() => break,
                place = connections.admit() => place,
            };
            let connection = Connection {
                activity: Arc::clone(&place.activity),
                peer,
                router: router.clone(),
                end: end.clone(),
                idle_time: self.idle_time,
            };
            let (tls, abandon) = (self.tls.clone(), abandon.clone());
            tasks.spawn(async move {
                tokio::select! {
                    () = abandon.cancelled() => {}
                    () = place.lost() => {}
                    () = connection.run(stream, tls) => {}
                }
                drop(place);
            });
        }
        drop(self.socket);
        tasks.close();
        // Idle connections end now, busy ones after their answer.
        if tokio::time::timeout(drain_time, tasks.wait()).await.is_err() {
            tracing::warn!(
                listener = self.name,
                connections = tasks.len(),
                "closing connections that are still busy after the drain timeout"
            );
            abandon.cancel();
            tasks.wait().await;
        }
    }
}

struct Connection {
    activity: Arc<Activity>,
    router: Router,
    end: End,
    idle_time: Duration,
    peer: SocketAddr,
}

impl Connection {
    async fn run(self, stream: TcpStream, tls: Option<TlsAcceptor>) {
        // Answers are small and whole: waiting to fill a packet only costs time.
        let _ = stream.set_nodelay(true);
        match tls {
            None => self.speak(stream, false).await,
            Some(acceptor) => match tokio::time::timeout(HANDSHAKE_TIME_MAX, acceptor.accept(stream)).await {
                Ok(Ok(stream)) => self.speak(stream, true).await,
                Ok(Err(error)) => tracing::debug!(%error, "TLS handshake failed"),
                Err(_) => tracing::debug!("TLS handshake timed out"),
            },
        }
    }

    async fn speak<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(self, stream: S, has_tls: bool) {
        let mut builder = Builder::new(TokioExecutor::new());
        builder
            .http1()
            .timer(TokioTimer::new())
            // From the answer before on, so it is the longest time without a request, too.
            .header_read_timeout(self.idle_time)
            .max_buf_size(HEADER_BYTES_MAX);
        builder
            .http2()
            .timer(TokioTimer::new())
            .max_header_list_size(HEADER_BYTES_MAX as u32)
            .max_concurrent_streams(128)
            .keep_alive_interval(Duration::from_secs(20));
        let End { leaving, stop, .. } = self.end;
        // HTTP/1 has one request at a time, and the next may begin just before the discarding ends.
        let (unread, to_discard) = mpsc::channel(2);
        let mut discarding = std::pin::pin!(unread_body::discard(to_discard).fuse());
        let service = Served {
            activity: self.activity,
            unread,
            peer: self.peer,
            router: TowerToHyperService::new(self.router),
            leaving: leaving.clone(),
            speaks_http2: Arc::default(),
            has_asked: Arc::default(),
            has_tls,
        };
        let has_asked = Arc::clone(&service.has_asked);
        let speaks_http2 = Arc::clone(&service.speaks_http2);
        let mut connection = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
        let (mut told_to_leave, mut told_to_stop) = (false, false);
        // The same before the first request: the limit for headers counts from the first byte, which a client that is gone never
        // sends.
        let mut first_request = std::pin::pin!(tokio::time::sleep(self.idle_time));
        let mut is_waiting = true;
        loop {
            tokio::select! {
                // How a connection ends is the client's business.
                ended = connection.as_mut() => {
                    if let Err(error) = ended {
                        tracing::trace!(%error, "connection ended");
                    }
                    return;
                }
                () = discarding.as_mut() => {}
                () = first_request.as_mut(), if is_waiting => {
                    is_waiting = false;
                    if !has_asked.load(Ordering::Relaxed) {
                        return;
                    }
                }
                () = leaving.cancelled(), if !told_to_leave => {
                    told_to_leave = true;
                    // HTTP/2 says which calls are still answered, so none is lost. An HTTP/1 connection that ends while it is
                    // idle may meet a call on its way: it ends with its next answer instead.
                    if speaks_http2.load(Ordering::Relaxed) {
                        connection.as_mut().graceful_shutdown();
                    }
                }
                () = stop.cancelled(), if !told_to_stop => {
                    told_to_stop = true;
                    connection.as_mut().graceful_shutdown();
                }
            }
        }
    }
}

/// How a listener ends.
#[derive(Clone)]
pub(crate) struct End {
    /// Clients are sent elsewhere, and are still served.
    pub(crate) leaving: CancellationToken,
    /// Nothing new is accepted.
    pub(crate) stop: CancellationToken,
    /// How long calls in progress are waited for after that.
    pub(crate) drain_time: Duration,
}

/// The router, for one connection.
struct Served {
    activity: Arc<Activity>,
    router: TowerToHyperService<Router>,
    leaving: CancellationToken,
    speaks_http2: Arc<AtomicBool>,
    has_asked: Arc<AtomicBool>,
    has_tls: bool,
    peer: SocketAddr,
    unread: mpsc::Sender<Incoming>,
}

impl Service<Request<Incoming>> for Served {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn call(&self, mut request: Request<Incoming>) -> Self::Future {
        if self.has_tls {
            // HTTP/1 does not carry the scheme, and links in responses need it.
            request
                .headers_mut()
                .insert("x-forwarded-proto", HeaderValue::from_static("https"));
        }
        request.extensions_mut().insert(self.peer);
        let (serving, asker) = self.activity.begin_request();
        request.extensions_mut().insert(asker);
        let http2 = request.version() == Version::HTTP_2;
        self.speaks_http2.store(http2, Ordering::Relaxed);
        self.has_asked.store(true, Ordering::Relaxed);
        // HTTP/2 ends a refused stream without its connection.
        let request = if http2 {
            request.map(Body::new)
        } else {
            Tracked::wrap(request, &self.unread).map(Body::new)
        };
        let (answering, leaving) = (self.router.call(request), self.leaving.clone());
        Box::pin(async move {
            let mut response = answering.await?;
            if !http2 && leaving.is_cancelled() {
                response
                    .headers_mut()
                    .insert(CONNECTION, HeaderValue::from_static("close"));
            }
            Ok(response.map(|body| serving.until_sent(body)))
        })
    }
}
