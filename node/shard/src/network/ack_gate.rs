//! Keeps a delayed append response from confirming a read that began after the append was sent.
//!
//! openraft identifies a response by its log id alone and credits it with the time of the *last* request that ends
//! there (`InflightAppendQueue::drain_acked`). That can be a later commit notice which the follower never received.
//! ReadIndex takes the time as proof of leadership, so a deposed leader would serve stale data.
//!
//! Requests are therefore tagged with the read epoch, the number of reads begun so far. A success is withheld while it
//! covers a request of a later epoch than the follower has confirmed. Without concurrent reads nothing is withheld. The
//! leader lease can still be credited too late a time, so `ReadPolicy::LeaseRead` must not be used.

use std::collections::VecDeque;

use crate::types::LogId;

/// The state of one append stream.
#[derive(Default)]
pub(super) struct AckGate {
    /// Last log id and read epoch of the requests whose epoch is not confirmed yet. Neither decreases.
    unconfirmed: VecDeque<(Option<LogId>, u64)>,
    withheld: VecDeque<Option<LogId>>,
}

impl AckGate {
    /// Records a request that openraft generated, whether it is then sent, delayed or dropped.
    pub(super) fn generated(&mut self, last: Option<LogId>, epoch: u64) {
        self.unconfirmed.push_back((last, epoch));
    }

    /// Records the success of a request sent in `epoch`. Returns the highest match that has become safe to report.
    pub(super) fn acknowledged(&mut self, last: Option<LogId>, epoch: u64) -> Option<Option<LogId>> {
        self.withheld.push_back(last);
        self.unconfirmed.retain(|(_, generated_in)| *generated_in > epoch);
        let safe = match self.unconfirmed.front() {
            Some((barrier, _)) => self.withheld.partition_point(|matched| matched < barrier),
            None => self.withheld.len(),
        };
        self.withheld.drain(..safe).next_back()
    }
}
