//! A plain balancer of TCP, as somebody has one in front of gateways: it asks each for `/readyz`, and gives every connection to
//! the next one that was ready. It knows nothing of HTTP otherwise, and no client sticks to a gateway.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// How often a gateway is asked. Balancers ask every few seconds; tests have less time.
const ASK_EVERY: Duration = Duration::from_millis(200);
const CONNECT_MAX: Duration = Duration::from_secs(1);
const CONNECTIONS_MAX: usize = 256;

/// Ends when it is dropped.
pub struct Balancer {
    /// Where clients reach MCP through it.
    pub mcp_url: String,
    _work: JoinSet<()>,
}

struct Gateway {
    address: SocketAddr,
    ready: AtomicBool,
}

impl Balancer {
    /// In front of gateways, named by their MCP URLs.
    pub async fn start(gateways: &[String]) -> Result<Self> {
        let gateways = gateways.iter().map(|url| gateway(url)).collect::<Result<Vec<_>>>()?;
        let gateways: Arc<[Gateway]> = gateways.into();
        let listener = TcpListener::bind("127.0.0.1:0").await.context("listen")?;
        let mcp_url = format!("http://{}/mcp", listener.local_addr()?);
        let mut work = JoinSet::new();
        for at in 0..gateways.len() {
            work.spawn(ask(Arc::clone(&gateways), at));
        }
        work.spawn(accept(listener, gateways));
        Ok(Self { mcp_url, _work: work })
    }
}

fn gateway(mcp_url: &str) -> Result<Gateway> {
    let address = mcp_url.trim_start_matches("http://").trim_end_matches("/mcp");
    Ok(Gateway {
        address: address
            .parse()
            .with_context(|| format!("read the address of {mcp_url}"))?,
        ready: AtomicBool::new(true),
    })
}

async fn ask(gateways: Arc<[Gateway]>, at: usize) {
    let Some(gateway) = gateways.get(at) else { return };
    let http = crate::http_builder().timeout(CONNECT_MAX).pool_max_idle_per_host(0);
    let Ok(http) = http.build() else { return };
    let url = format!("http://{}/readyz", gateway.address);
    loop {
        let answer = http.get(&url).send().await;
        let ready = answer.is_ok_and(|answer| answer.status().is_success());
        gateway.ready.store(ready, Ordering::Relaxed);
        tokio::time::sleep(ASK_EVERY).await;
    }
}

async fn accept(listener: TcpListener, gateways: Arc<[Gateway]>) {
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let turn = AtomicUsize::new(0);
    let mut connections = JoinSet::new();
    loop {
        let Ok(place) = Arc::clone(&places).acquire_owned().await else {
            return;
        };
        let Ok((mut client, _)) = listener.accept().await else {
            continue;
        };
        let first = turn.fetch_add(1, Ordering::Relaxed);
        let gateways = Arc::clone(&gateways);
        connections.spawn(async move {
            if let Some(mut gateway) = connect(&gateways, first).await {
                let _ = client.set_nodelay(true);
                let _ = tokio::io::copy_bidirectional(&mut client, &mut gateway).await;
            }
            drop(place);
        });
        while connections.try_join_next().is_some() {}
    }
}

/// The next one that is ready; where none said so, the next one that takes the connection.
async fn connect(gateways: &[Gateway], first: usize) -> Option<TcpStream> {
    let in_turn = || (0..gateways.len()).filter_map(|step| gateways.get((first + step) % gateways.len()));
    let ready = in_turn().filter(|gateway| gateway.ready.load(Ordering::Relaxed));
    for gateway in ready.chain(in_turn()) {
        if let Ok(Ok(stream)) = tokio::time::timeout(CONNECT_MAX, TcpStream::connect(gateway.address)).await {
            let _ = stream.set_nodelay(true);
            return Some(stream);
        }
    }
    None
}
