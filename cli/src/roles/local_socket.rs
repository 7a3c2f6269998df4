//! The way to the node inside `waggle dev`, for backups: a Unix socket that only the owner of the data directory, or root, can
//! use.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use hyper_util::rt::TokioIo;
use tokio::net::{UnixListener, UnixStream};
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::UnixListenerStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::{Channel, Endpoint, Server, Uri};
use waggle_client::failure::{self, Failure};
use waggle_config::runtime::tasks::{Kind, Tasks};
use waggle_node::Node;

/// On Linux it is an abstract name: a file would get in the way of copying the directory.
fn address(dir: &Path) -> Result<PathBuf> {
    let dir = dir.canonicalize().with_context(|| format!("find {}", dir.display()))?;
    if !cfg!(target_os = "linux") {
        return Ok(dir.join("socket"));
    }
    Ok(format!("\0waggle/{}", blake3::hash(dir.as_os_str().as_encoded_bytes())).into())
}

fn is_trusted(stream: &UnixStream, owner: u32) -> bool {
    stream
        .peer_cred()
        .is_ok_and(|peer| peer.uid() == owner || peer.uid() == 0)
}

/// The caller holds the lock of the directory.
pub(super) fn serve(dir: &Path, node: &Node, until: CancellationToken, tasks: &Tasks) -> Result<()> {
    let (address, owner) = (address(dir)?, dir.metadata()?.uid());
    let _ = std::fs::remove_file(&address);
    let incoming = UnixListenerStream::new(UnixListener::bind(&address)?);
    let incoming = incoming.filter(move |stream| stream.as_ref().is_ok_and(|stream| is_trusted(stream, owner)));
    let server = Server::builder().add_routes(node.services());
    tasks.spawn(Kind::Service, "backup socket", async move {
        if let Err(error) = server
            .serve_with_incoming_shutdown(incoming, until.cancelled_owned())
            .await
        {
            tracing::error!(%error, "the socket for backups closed");
        }
    });
    Ok(())
}

pub(super) async fn connect(dir: &Path) -> Result<Channel> {
    let (address, owner) = (address(dir)?, dir.metadata()?.uid());
    let connector = tower::service_fn(move |_: Uri| {
        let address = address.clone();
        async move {
            let stream = Some(UnixStream::connect(address).await?).filter(|stream| is_trusted(stream, owner));
            stream
                .map(TokioIo::new)
                .ok_or_else(|| std::io::Error::other("another user holds the socket"))
        }
    });
    let connected = Endpoint::from_static("http://node.waggle.internal")
        .connect_with_connector(connector)
        .await;
    connected.map_err(|_| {
        let what = format!(
            "no `waggle standalone` or `waggle dev` of this user is running on {}",
            dir.display()
        );
        Failure::new(failure::UNAVAILABLE, what)
            .next("start it, or copy the directory while it is stopped")
            .into()
    })
}
