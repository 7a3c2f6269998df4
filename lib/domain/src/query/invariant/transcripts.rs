//! What must hold of turns, their sessions and the messages that they were made from.

use super::Graph;
use crate::base::id::ErasedId;

pub(super) fn check(graph: &Graph, wrong: &mut impl FnMut(&'static str, String)) {
    for (place, turn) in &graph.turn_positions {
        if !graph.turns.contains_key(turn) {
            wrong("I-26", format!("position {place:?} names a turn that is not there"));
        }
    }
    for ((project, session), count) in &graph.sessions {
        let at = |index| (project.clone(), session.clone(), index);
        // Erased turns leave gaps.
        if graph.turn_positions.range(at(*count)..=at(u32::MAX)).next().is_some() {
            wrong(
                "I-26",
                format!("session '{session}' of '{project}' has a position beyond its {count} turns"),
            );
        }
    }
    for turn in graph.turns.values() {
        if graph.erased.contains(&ErasedId::from(turn.id)) {
            wrong("I-21", format!("turn {} was erased and is there", turn.id));
        }
        for memory in turn.memories.iter().filter(|id| !graph.memories.contains_key(id)) {
            wrong("I-20", format!("turn {} names {memory}, which is not there", turn.id));
        }
    }
    check_messages(graph, wrong);
}

/// Every message belongs to a turn that is there, and both rows of it name each other.
fn check_messages(graph: &Graph, wrong: &mut impl FnMut(&'static str, String)) {
    for (turn, message) in &graph.messages {
        let place = graph.turns.get(turn).map(|turn| {
            let scope = &turn.scope;
            (scope.project_key(), scope.session_id.clone(), message.identity)
        });
        match place {
            None => wrong("I-34", format!("turn {turn} is gone and its message is not")),
            Some(place) if graph.message_turns.get(&place) != Some(turn) => {
                wrong(
                    "I-24",
                    format!("the message of turn {turn} is not found by its identity"),
                );
            }
            Some(_) => {}
        }
    }
    if graph.messages.len() != graph.message_turns.len() {
        let (kept, named) = (graph.messages.len(), graph.message_turns.len());
        wrong("I-24", format!("{named} identities for {kept} messages"));
    }
}
