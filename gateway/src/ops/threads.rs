//! The threads of a reply: the turns that are shown around a hit.

use waggle_proto::wire::Thread;

const GAPS: &str = "a thread leaves out short or unrelated turns; memory_replay with around: 10 shows every turn";

/// Says so if two lines of a thread were not said one after the other.
pub(super) fn note_on_gaps(threads: &[Thread]) -> Option<String> {
    let mut neighbours = threads.iter().flat_map(|thread| thread.turns.windows(2));
    let has_gap = neighbours.any(|pair| pair[1].turn_index > pair[0].turn_index + 1);
    has_gap.then(|| GAPS.to_owned())
}
