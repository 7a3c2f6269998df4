//! Channels to other processes. Each connect takes the material of that moment.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint, Error, Uri};

use super::PeerTls;
use super::write_coalescing::CoalescingWriter;
use crate::certificates::Subject;
use crate::limits::CONNECT_TIME_MAX;

/// A peer whose machine is gone says nothing; without questions nobody would notice.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(20);
const KEEP_ALIVE_PATIENCE: Duration = Duration::from_secs(10);
/// What HTTP/2 lets one call, and one connection, send before it waits for the other side.
const CALL_WINDOW_BYTES: u32 = 1024 * 1024;
const CONNECTION_WINDOW_BYTES: u32 = 4 * CALL_WINDOW_BYTES;

/// Of an address over its fallback.
const HEAD_START: Duration = Duration::from_millis(250);

impl PeerTls {
    /// A channel to the process `subject` at `address` (host:port): opened at the first call, and again after every
    /// loss. Whoever answers there with another certificate than the subject's is refused.
    pub fn channel(&self, subject: Subject, address: &str) -> Result<Channel, Error> {
        self.channel_with_fallback(subject, address, watch::channel(String::new()).1)
    }

    /// The same, but while `address` fails or is slow, each connect also tries what `fallback` then holds.
    pub fn channel_with_fallback(
        &self,
        subject: Subject,
        address: &str,
        fallback: watch::Receiver<String>,
    ) -> Result<Channel, Error> {
        // TLS is the connector's work, so tonic must not add its own: hence http here, https in what the peer sees.
        let endpoint = Endpoint::from_shared(format!("http://{address}"))?
            .connect_timeout(CONNECT_TIME_MAX)
            .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
            .keep_alive_timeout(KEEP_ALIVE_PATIENCE)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(CALL_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES);
        let endpoint = match Uri::try_from(format!("https://{}", subject.dns_name())) {
            Ok(origin) => endpoint.origin(origin),
            Err(_) => endpoint,
        };
        let (tls, address): (Self, Arc<str>) = (self.clone(), Arc::from(address));
        let connector = tower::service_fn(move |_: Uri| {
            let (tls, address) = (tls.clone(), Arc::clone(&address));
            let fallback = fallback.borrow().clone();
            async move {
                let stream = Box::pin(tls.connect_to_either(subject, &address, &fallback)).await?;
                io::Result::Ok(TokioIo::new(CoalescingWriter::new(stream)))
            }
        });
        Ok(endpoint.connect_with_connector_lazy(connector))
    }

    async fn connect_to_either(
        &self,
        subject: Subject,
        first: &str,
        second: &str,
    ) -> io::Result<tokio_rustls::client::TlsStream<TcpStream>> {
        let mut preferred = pin!(self.connect(subject, first));
        if second.is_empty() || second == first {
            return preferred.await;
        }
        match tokio::time::timeout(HEAD_START, &mut preferred).await {
            Ok(Ok(stream)) => Ok(stream),
            Ok(Err(error)) => self.connect(subject, second).await.map_err(|_| error),
            Err(_) => {
                let mut other = pin!(self.connect(subject, second));
                tokio::select! {
                    done = &mut preferred => if done.is_ok() { done } else { other.await },
                    done = &mut other => if done.is_ok() { done } else { preferred.await },
                }
            }
        }
    }

    pub(super) async fn connect(
        &self,
        subject: Subject,
        address: &str,
    ) -> io::Result<tokio_rustls::client::TlsStream<TcpStream>> {
        let stream = TcpStream::connect(address).await?;
        // Answers are small and whole: waiting to fill a packet only costs time.
        stream.set_nodelay(true)?;
        let name = ServerName::try_from(subject.dns_name()).map_err(io::Error::other)?;
        // Loaded after the connect, which may have taken long.
        let config = Arc::clone(&self.0.current.load().client);
        TlsConnector::from(config).connect(name, stream).await
    }
}
