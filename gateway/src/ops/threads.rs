//! The threads of a reply: the turns that are shown around a hit.

use std::collections::BTreeSet;

use waggle_proto::wire::{FusionHit, QueryReply, Thread};

const GAPS: &str = "a thread leaves out short or unrelated turns; memory_replay with around: 10 shows every turn";
/// What a line takes beside its text.
const OVERHEAD_BYTES: usize = 56;

/// Each wording of a search has threads for its own best hits. This keeps those of the merged ranking's best, in the room that one
/// wording's threads take.
pub(super) fn of_best(ranking: &[FusionHit], replies: &[QueryReply]) -> Vec<Thread> {
    let sizes = replies.iter().map(|reply| reply.threads.iter().map(size).sum());
    let room: usize = sizes.max().unwrap_or(0);
    let mut threads: Vec<Thread> = Vec::new();
    let mut shown = BTreeSet::new();
    let mut used = 0;
    for hit in ranking {
        if used >= room {
            break;
        }
        let is_its = |thread: &&Thread| thread.hit_id == hit.id;
        let source = replies
            .iter()
            .find(|reply| reply.threads.iter().any(|thread| is_its(&thread)));
        let Some(source) = source.filter(|_| !shown.contains(&hit.id)) else {
            continue;
        };
        for thread in source.threads.iter().filter(is_its) {
            let thread = without(thread, &shown);
            used += size(&thread);
            shown.extend(thread.turns.iter().map(|turn| turn.turn_id.clone()));
            threads.extend(Some(thread).filter(|thread| !thread.turns.is_empty()));
        }
    }
    threads
}

/// The thread up to the nearest turns on either side of its hit that an earlier thread shows.
fn without(thread: &Thread, shown: &BTreeSet<Vec<u8>>) -> Thread {
    let mut runs = thread.turns.split(|turn| shown.contains(&turn.turn_id));
    let first = runs.clone().next().unwrap_or_default();
    let with_hit = runs.find(|run| run.iter().any(|turn| turn.turn_id == thread.hit_id));
    Thread {
        hit_id: thread.hit_id.clone(),
        turns: with_hit.unwrap_or(first).to_vec(),
        notes: thread.notes.clone(),
    }
}

fn size(thread: &Thread) -> usize {
    thread.turns.iter().map(|turn| OVERHEAD_BYTES + turn.text.len()).sum()
}

/// Says so if two lines of a thread were not said one after the other.
pub(super) fn note_on_gaps(threads: &[Thread]) -> Option<String> {
    let mut neighbours = threads.iter().flat_map(|thread| thread.turns.windows(2));
    let has_gap = neighbours.any(|pair| pair[1].turn_index > pair[0].turn_index + 1);
    has_gap.then(|| GAPS.to_owned())
}

#[cfg(test)]
mod tests {
    use waggle_proto::wire::TurnHit;

    use super::*;

    fn reply(threads: &[(u8, &[u8])]) -> QueryReply {
        let turn = |number: &u8| TurnHit {
            turn_id: vec![*number],
            turn_index: u32::from(*number),
            ..TurnHit::default()
        };
        let thread = |(hit, turns): &(u8, &[u8])| Thread {
            hit_id: vec![*hit],
            turns: turns.iter().map(turn).collect(),
            notes: Vec::new(),
        };
        QueryReply {
            threads: threads.iter().map(thread).collect(),
            ..QueryReply::default()
        }
    }

    #[test]
    fn the_best_hits_of_several_wordings_keep_their_threads_without_overlap() {
        let replies = [
            reply(&[(2, &[1, 2, 3, 4]), (30, &[30, 31])]),
            reply(&[(5, &[4, 5, 6]), (3, &[3, 4])]),
        ];
        let ranking = [5, 2, 3, 30].map(|id| FusionHit {
            id: vec![id],
            ..FusionHit::default()
        });
        let threads = of_best(&ranking, &replies);
        let indexes = |thread: &Thread| Vec::from_iter(thread.turns.iter().map(|turn| turn.turn_index));
        assert_eq!(Vec::from_iter(threads.iter().map(indexes)), [[4, 5, 6], [1, 2, 3]]);
        assert_eq!(note_on_gaps(&threads), None);
        assert!(note_on_gaps(&reply(&[(1, &[1, 3])]).threads).is_some());
    }
}
