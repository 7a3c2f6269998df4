//! Finds the notes that a model wrote with the words of an erased memory.

use std::collections::BTreeSet;

use crate::base::id::MemoryId;
use crate::base::kind::Relationship;
use crate::governance::erasure::Target;
use crate::query::ownership::Sources;
use crate::state::curation::TAG;
use crate::state::tables::typed::TenantRows;

/// Words, and pairs of characters in the scripts that have no spaces.
fn terms(text: &str) -> BTreeSet<String> {
    let mut terms = BTreeSet::new();
    for word in text.to_lowercase().split(|c: char| !c.is_alphanumeric()) {
        let characters: Vec<char> = word.chars().collect();
        if characters.iter().any(|c| *c >= '\u{e00}') {
            terms.extend(characters.windows(2).map(String::from_iter));
        } else if characters.len() > 2 || characters.iter().any(|c| c.is_numeric()) {
            terms.insert(word.to_owned());
        }
    }
    terms
}

/// Whether a note has a term of `erased` that the turn which it quotes does not have.
fn borrows(rows: TenantRows<'_>, note: &Sources, erased: &BTreeSet<String>) -> bool {
    let Some(quoted) = note.quotation().map(|source| &source.evidence) else {
        return false;
    };
    let turn = quoted
        .turn
        .as_ref()
        .and_then(|span| rows.live_or_trashed(|rows| rows.turn(span.turn)));
    let said = terms(turn.as_ref().map_or(&quoted.text, |turn| &turn.text));
    terms(&note.memory.content)
        .intersection(erased)
        .any(|term| !said.contains(term))
}

/// The notes that a curator put in the place of a memory, or of each other, and that have words which only `erased` gave
/// them. `kept` is the text that remains of the memory. The newest comes first, so that each reopens the one before it.
pub(super) fn rewordings(rows: TenantRows<'_>, of: MemoryId, erased: &str, kept: &str) -> Vec<Sources> {
    let erased = &terms(erased) - &terms(kept);
    let (mut found, mut pending, mut seen) = (Vec::new(), vec![of], BTreeSet::from([of]));
    while let Some(old) = pending.pop() {
        for link in rows
            .links_to(old, usize::MAX)
            .into_iter()
            .chain(rows.trashed_links(old))
        {
            if link.reason == TAG
                && matches!(link.relationship, Relationship::Updates | Relationship::Contradicts)
                && seen.insert(link.source)
                && let Some(note) = Sources::read(rows, link.source).filter(|note| borrows(rows, note, &erased))
            {
                pending.push(link.source);
                found.push(note);
            }
        }
    }
    found.reverse();
    found
}

/// A note goes, and the conversations that supported it are curated again.
pub(super) fn retraction(note: &Sources) -> impl Iterator<Item = Target> {
    let turns = note
        .all
        .iter()
        .filter(|_| !note.is_trashed)
        .filter_map(|source| source.evidence.turn.as_ref());
    turns
        .map(|span| Target::Curation(span.turn))
        .chain([Target::Memory(note.memory.id)])
}
