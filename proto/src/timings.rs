//! Carries a node's timings of a call to the gateway.

use prost::Message as _;
use tonic::metadata::{MetadataMap, MetadataValue};

use crate::wire::CallTimings;

const HEADER: &str = "waggle-timings-bin";

/// For the node that answers.
pub fn put(metadata: &mut MetadataMap, timings: &CallTimings) {
    metadata.insert_bin(HEADER, MetadataValue::from_bytes(&timings.encode_to_vec()));
}

/// `None` from a node of an earlier release.
pub fn of(metadata: &MetadataMap) -> Option<CallTimings> {
    CallTimings::decode(metadata.get_bin(HEADER)?.to_bytes().ok()?).ok()
}
