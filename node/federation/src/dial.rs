//! Opens an authenticated connection to a peer.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use futures::future::select_ok;
use parking_lot::Mutex;
use prost::Message;
use quinn::{Connection, Endpoint};
use tokio::time::{sleep, timeout};
use waggle_domain::federation::Peer;
use waggle_proto::wire::federation::Hello;
use waggle_proto::wire::site::Terms;

use crate::tls::{self, SiteKey};
use crate::{Code, Error, frame, invitation};

pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
pub(crate) const HELLO_BYTES_MAX: usize = 256;
/// The head start of each address over the next.
const STAGGER: Duration = Duration::from_millis(500);

/// Connects to the first address of a peer that accepts. A `secret` redeems an invitation.
pub async fn connect(private_key: &[u8], peer: &Peer, secret: &[u8]) -> Result<Connection, Error> {
    let hello = Hello {
        secret: secret.to_vec(),
        asks_for_terms: false,
    };
    let (connection, _) = greet_first::<Hello>(private_key, peer, &hello, HELLO_BYTES_MAX).await?;
    Ok(connection)
}

/// Asks an inviter what its invitation would share by now, without using it. An earlier release would take that for its use.
pub async fn ask_for_terms(inviter: &Peer, secret: &[u8]) -> Result<Terms, Error> {
    let hello = Hello {
        secret: secret.to_vec(),
        asks_for_terms: true,
    };
    let key = SiteKey::generate()?.to_pkcs8();
    let (_, terms) = greet_first(&key, inviter, &hello, frame::SMALL_BYTES_MAX).await?;
    Ok(terms)
}

async fn greet_first<T: Message + Default + 'static>(
    private_key: &[u8],
    peer: &Peer,
    hello: &Hello,
    bytes_max: usize,
) -> Result<(Connection, T), Error> {
    let config = tls::client(SiteKey::from_pkcs8(private_key)?.client_tls(&peer.fingerprint)?)?;
    let mut resolved = Vec::new();
    for address in &peer.addresses {
        if let Ok(Ok(found)) = timeout(HANDSHAKE_TIMEOUT, tokio::net::lookup_host(address)).await {
            resolved.extend(found.take(invitation::ADDRESSES_MAX));
        }
    }
    if resolved.is_empty() {
        return Err(Code::Connection.with(format_args!("cannot resolve {}", peer.addresses.join(", "))));
    }
    // One Hello at a time: a second one to the same node would replace the connection that is about to be used.
    let greeting = tokio::sync::Mutex::new(());
    let refusal = Mutex::new(None);
    let attempts = resolved.into_iter().zip(0..).map(|(address, rank)| {
        let (config, greeting, refusal) = (config.clone(), &greeting, &refusal);
        Box::pin(async move {
            sleep(STAGGER * rank).await;
            let silent = |_| {
                let advice = if address.ip().is_loopback() {
                    "that is this host, so a site on another one must invite with --address and node.federation_listen"
                } else {
                    "check the addresses and firewalls"
                };
                Code::Timeout.with(format_args!(
                    "no response from UDP {}; {advice}",
                    peer.addresses.join(", ")
                ))
            };
            let connection = timeout(HANDSHAKE_TIMEOUT, handshake(config, address))
                .await
                .map_err(silent)??;
            let _turn = greeting.lock().await;
            let greeted = timeout(HANDSHAKE_TIMEOUT, greet(&connection, hello, bytes_max)).await?;
            let response = greeted.inspect_err(|error| *refusal.lock() = Some(error.clone()))?;
            tls::widen(&connection);
            Ok((connection, response))
        })
    });
    let connected = select_ok(attempts).await.map(|(greeted, _)| greeted);
    connected.map_err(|last| refusal.lock().take().unwrap_or(last))
}

async fn handshake(config: quinn::ClientConfig, address: SocketAddr) -> Result<Connection, Error> {
    let local = match address.ip() {
        ip if ip.is_loopback() => ip,
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let endpoint = Endpoint::client((local, 0).into()).map_err(|error| Code::Connection.with(error))?;
    let connecting = endpoint.connect_with(config, address, tls::SERVER_NAME);
    Ok(connecting.map_err(|error| Code::Connection.with(error))?.await?)
}

async fn greet<T: Message + Default + 'static>(
    connection: &Connection,
    hello: &Hello,
    bytes_max: usize,
) -> Result<T, Error> {
    let (mut send, mut receive) = connection.open_bi().await?;
    frame::write(&mut send, hello.clone()).await?;
    let (response, _) = frame::read(&mut receive, bytes_max).await?;
    Ok(response)
}
