//! Which text of a record stays at this site although the record is shared: earlier wording, and that of third sites.

use crate::base::id::{MemoryId, Principal};
use crate::federation::{Record, RecordKey, Revision, Value, site_of};
use crate::graph::memory::{Alias, Evidence, Memory};
use crate::state::tables::typed::TenantRows;

/// Evidence records that are searched for the one who wrote a memory's text.
const EVIDENCE_MAX: usize = 64;

/// Whether an edit replaced this wording.
pub(crate) const fn is_earlier(alias: &Alias) -> bool {
    alias.exact.is_none()
}

/// Whether an edit or a merge may have replaced the text that the evidence of `of` quotes. `memory` is what `of` resolves to.
pub(super) fn is_reworded(memory: &Memory, of: MemoryId) -> bool {
    memory.id != of || memory.text_version > 1 || memory.aliases.iter().any(is_earlier)
}

/// Whether evidence quotes text that was edited out of its memory.
pub(super) fn quotes_earlier(rows: TenantRows<'_>, memory: &Memory, of: MemoryId, evidence: &Evidence) -> bool {
    if !is_reworded(memory, of) {
        return false;
    }
    let merged = rows.record(RecordKey::Memory(of)).filter(|_| memory.id != of);
    let merged = match merged.as_ref().and_then(Record::value) {
        Some(Value::Memory(merged)) => Some(&merged.content),
        _ => None,
    };
    let quoted = evidence.text.trim().trim_end_matches(['.', '!']).to_lowercase();
    let aliases = memory.aliases.iter().filter(|alias| !is_earlier(alias));
    let mut current = aliases.map(|alias| &alias.text).chain([&memory.content]).chain(merged);
    !current.any(|text| text.to_lowercase().contains(&quoted))
}

/// Removes the aliases of other sites from a revision. Returns false if its main text is theirs as well. `quoted` is the memory
/// of a piece of evidence.
pub(super) fn remove_foreign(
    rows: TenantRows<'_>,
    head: &mut Revision,
    quoted: Option<&Memory>,
    is_foreign: impl Fn(&str) -> bool,
) -> bool {
    let is_theirs = |author: &Principal| site_of(author).is_some_and(&is_foreign);
    head.value.retain_aliases(|alias| !is_theirs(&alias.author));
    if head.value.authors().iter().any(|author| is_theirs(author)) {
        return false;
    }
    let memory = match &head.value {
        Value::Memory(memory) => &**memory,
        // Every update leaves evidence that quotes the memory's text, whoever wrote that.
        Value::Evidence(_, evidence) if evidence.turn.is_none() => {
            let Some(memory) = quoted else { return true };
            memory
        }
        _ => return true,
    };
    // An edit keeps the author, so its evidence tells who wrote the text.
    let evidence = (memory.updated_at > memory.recorded_at).then(|| rows.evidence(memory.id, EVIDENCE_MAX));
    let mut written = evidence.iter().flatten().rev().map(|(_, evidence)| evidence);
    let first = written.find(|evidence| evidence.turn.is_none() && memory.content.starts_with(&evidence.text));
    !is_theirs(&memory.author) && first.is_none_or(|evidence| !is_theirs(&evidence.author))
}
