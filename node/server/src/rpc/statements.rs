//! Reads stored memories again with the rules of this release.

use waggle_domain::base::statement::Statement;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::record::MemoryRecord;
use waggle_language::extract::RULES_VERSION;
use waggle_language::read::StatementInput;

pub(super) fn read_again(record: &mut MemoryRecord) {
    let observed_at = record
        .evidence
        .first()
        .map_or(record.memory.recorded_at, |(_, evidence)| evidence.observed_at);
    let memory = &mut record.memory;
    memory.statement = statement_of(memory, &memory.content, observed_at);
    memory.rules_version = RULES_VERSION;
    let wordings: Vec<Option<_>> = memory
        .aliases
        .iter()
        .map(|alias| {
            alias
                .exact
                .map(|_| statement_of(memory, &alias.text, observed_at).reading())
        })
        .collect();
    for (alias, exact) in memory.aliases.iter_mut().zip(wordings) {
        alias.exact = exact;
    }
}

pub(super) fn statement_of(memory: &Memory, content: &str, observed_at: Millis) -> Statement {
    let input = StatementInput {
        label: &memory.label,
        content,
        kind: memory.kind,
        author: &memory.author.0,
        observed_at,
    };
    crate::plan::statement_of(&input, &memory.attributes)
}

/// For the text that remains of a memory after an erasure.
pub(crate) fn of_remainder(memory: &Memory) -> Statement {
    statement_of(memory, &memory.content, memory.recorded_at)
}
