//! Whether redaction has changed the text of a call, told beside the answer, so that every write can report it.

use tonic::metadata::MetadataMap;

const HEADER: &str = "waggle-masked";

/// For the node that answers.
pub fn put(metadata: &mut MetadataMap, places: usize) {
    if places > 0 {
        metadata.insert(HEADER, places.into());
    }
}

/// For the gateway that was answered.
pub fn is_in(metadata: &MetadataMap) -> bool {
    metadata.contains_key(HEADER)
}
