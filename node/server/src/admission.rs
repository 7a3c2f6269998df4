//! Who may call a node: gateways and nodes of its cluster. A node that has left for good keeps its certificate until that
//! ends, so its number is looked up: whoever has its disk now must not read what the others hold.

use axum::http::{self, Uri};
use tonic::body::Body;
use tonic::service::{Interceptor, InterceptorLayer};
use tonic::{Request, Status};
use tower::util::MapRequestLayer;
use waggle_config::certificates::{Role, Subject};
use waggle_config::peer_tls;
use waggle_domain::cluster::meta::{ClusterId, NodeId};
use waggle_proto::introduction::only_of;

/// A joining node of an earlier release recognises its refusal by these words, so they cannot change.
pub(crate) const DECOMMISSIONED_ON_THE_WIRE: &str = "has left this cluster for good";

/// How a node that comes back hears that it has left.
const FOR_WHOEVER_LEFT: [&str; 2] = [
    "/waggle.wire.v1.MetaService/WatchPlacement",
    "/waggle.wire.v1.MetaService/GetPlacement",
];

/// What was called: tonic tells its interceptors all of a request but this.
#[derive(Clone)]
struct Called(Uri);

/// Lets calls of members through, with the caller's [`Subject`] in the extensions.
pub(crate) fn layer(
    cluster: ClusterId,
    has_left: impl Fn(NodeId) -> bool + Clone + Send + Sync + 'static,
) -> (MapRequestLayer<NotePath>, InterceptorLayer<impl Interceptor + Clone>) {
    let note_path: NotePath = note_path;
    (
        MapRequestLayer::new(note_path),
        InterceptorLayer::new(check(cluster, has_left)),
    )
}

type NotePath = fn(http::Request<Body>) -> http::Request<Body>;

/// Puts the path of a call where [`check`] finds it.
fn note_path(mut request: http::Request<Body>) -> http::Request<Body> {
    let uri = request.uri().clone();
    request.extensions_mut().insert(Called(uri));
    request
}

fn check(
    cluster: ClusterId,
    has_left: impl Fn(NodeId) -> bool + Clone + Send + Sync,
) -> impl Fn(Request<()>) -> Result<Request<()>, Status> + Clone + Send + Sync {
    let (is_peer, is_of_cluster) = (peer_tls::only(&[Role::Gateway, Role::Node]), only_of(cluster));
    move |request| {
        let request = is_of_cluster(is_peer(request)?)?;
        let extensions = request.extensions();
        match extensions.get::<Subject>() {
            Some(Subject { role: Role::Node, id }) if has_left(NodeId(*id)) => {
                let path = extensions.get::<Called>().map_or("", |called| called.0.path());
                if FOR_WHOEVER_LEFT.contains(&path) {
                    return Ok(request);
                }
                tracing::warn!(node = id, path, "refused a decommissioned node");
                Err(Status::permission_denied(format!(
                    "node {id} {DECOMMISSIONED_ON_THE_WIRE}"
                )))
            }
            _ => Ok(request),
        }
    }
}
