//! What a process says of itself with every call to a node: which cluster it belongs to, and, where it cannot reach the node that it
//! means, which one that is.
//!
//! A node that was made anew with the number, the certificate and the address of an old one has the numbers of its replicas, too: taken
//! for the old one, it would vote and acknowledge for logs that it never had, and gateways would write to it what the cluster never
//! sees.

use std::sync::{Arc, PoisonError, RwLock};

use prost::Message as _;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::service::Interceptor;
use tonic::{Code, Request, Status};
use waggle_domain::cluster::meta::{ClusterId, NodeId};

use crate::wire::ErrorDetail;
use crate::wire::error_detail::Family;

const HEADER: &str = "waggle-cluster";
/// The number of the node that a gateway wants to reach through another one.
pub const RELAY_HEADER: &str = "waggle-relay-to";

/// Says it with every call, once it is known: a node that asks to be let in and a gateway that has just started belong to
/// none yet. Clones know what one of them has learned.
#[derive(Clone, Debug, Default)]
pub struct Introduction {
    known: Arc<RwLock<Option<Known>>>,
    relay_to: Option<NodeId>,
}

type Known = (ClusterId, MetadataValue<Ascii>);

impl Introduction {
    /// Of a member.
    pub fn of(cluster: ClusterId) -> Self {
        let introduction = Self::default();
        introduction.set(cluster);
        introduction
    }

    /// The same for calls that the node which gets them is to pass on.
    #[must_use]
    pub fn relayed_to(&self, node: NodeId) -> Self {
        Self {
            known: Arc::clone(&self.known),
            relay_to: Some(node),
        }
    }

    /// The cluster, if it is known.
    pub fn cluster(&self) -> Option<ClusterId> {
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        known.as_ref().map(|(cluster, _)| *cluster)
    }

    /// From now on calls are for this cluster.
    pub fn set(&self, cluster: ClusterId) {
        let said = MetadataValue::try_from(cluster.to_string()).ok();
        *self.known.write().unwrap_or_else(PoisonError::into_inner) = said.map(|said| (cluster, said));
    }
}

impl Interceptor for Introduction {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, cluster)) = known.as_ref() {
            request.metadata_mut().insert(HEADER, cluster.clone());
        }
        drop(known);
        if let Some(node) = self.relay_to {
            request.metadata_mut().insert(RELAY_HEADER, node.0.into());
        }
        Ok(request)
    }
}

/// For tonic's interceptors: refuses calls that are meant for another cluster.
pub fn only_of(cluster: ClusterId) -> impl Fn(Request<()>) -> Result<Request<()>, Status> + Clone + Send + Sync {
    let own = cluster.to_string();
    move |request| {
        let said = request.metadata().get(HEADER).map(MetadataValue::as_encoded_bytes);
        match said {
            Some(said) if said != own.as_bytes() => Err(refused(&own, &String::from_utf8_lossy(said))),
            _ => Ok(request),
        }
    }
}

fn refused(own: &str, said: &str) -> Status {
    let message = format!(
        "this node belongs to cluster {own}, the caller to {said}; a reinitialised node must join with a new ID"
    );
    let detail = ErrorDetail {
        code: "wrong_cluster".to_owned(),
        message: message.clone(),
        // Another node may be of the right one.
        family: Family::NotExecuted.into(),
        ..ErrorDetail::default()
    };
    Status::with_details(Code::PermissionDenied, message, detail.encode_to_vec().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_callers_of_the_same_cluster_and_new_ones_are_heard() {
        let (ours, other) = (ClusterId([1; 16]), ClusterId([2; 16]));
        for (from, heard) in [
            (Introduction::of(ours), true),
            (Introduction::default(), true),
            (Introduction::of(other), false),
        ] {
            let request = from.clone().call(Request::new(())).expect("goes out");
            assert_eq!(only_of(ours)(request).is_ok(), heard);
        }
    }

    #[test]
    fn clones_say_what_one_of_them_has_learned() {
        let gateway = Introduction::default();
        let mut call = gateway.clone();
        gateway.set(ClusterId([1; 16]));
        assert_eq!(call.cluster(), Some(ClusterId([1; 16])));
        let request = call.call(Request::new(())).expect("goes out");
        assert!(only_of(ClusterId([2; 16]))(request).is_err());
    }
}
