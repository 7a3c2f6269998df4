//! What one connection has learnt about the peer's data format.
//!
//! Two sites upgrade on different days. If Berlin sent Lisbon a memory with attributes that Lisbon's release drops, Lisbon
//! would store the memory without them and send that back. So Berlin has to know Lisbon's format before serving a pull.
//!
//! From release 0.5.0 on, each request and response states the sender's format. For an earlier release, the format is guessed
//! from a batch. A format never goes down, so the highest one seen is kept.

use std::sync::atomic::{AtomicU32, Ordering};

use waggle_domain::base::format::FormatVersion;
use waggle_proto::wire::federation::{Request, Response};

#[derive(Default)]
pub(crate) struct PeerFormat(AtomicU32);

impl PeerFormat {
    /// The format's number, or 0 while that is unknown. A peer whose format is unknown counts as one that drops attributes.
    pub(crate) fn number(&self) -> u32 {
        self.0.load(Ordering::Relaxed)
    }

    pub(crate) fn is_at_least(&self, format: FormatVersion) -> bool {
        self.number() >= format.0
    }

    /// Whether an empty request is worth sending, only to see the format in the response. Before format 7, this site sends
    /// the same to every peer.
    pub(crate) fn needs_probe(&self, own_format: u32) -> bool {
        self.number() == 0 && own_format >= FormatVersion::SEVENTH.0
    }

    pub(crate) fn learn_from_request(&self, request: &Request) {
        self.0.fetch_max(request.format, Ordering::Relaxed);
    }

    pub(crate) fn learn_from_response(&self, response: &Response) {
        let guessed = match &response.batch {
            None => 0,
            Some(batch) if batch.has_attributes => FormatVersion::SIXTH.0,
            Some(_) => FormatVersion::FIFTH.0,
        };
        self.0.fetch_max(response.format.max(guessed), Ordering::Relaxed);
    }
}
