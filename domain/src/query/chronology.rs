//! The age of a line.

use crate::base::kind::Confidence;
use crate::base::time::Millis;
use crate::graph::attributes::Provenance;
use crate::graph::chronology::EVIDENCE_MAX;
use crate::graph::memory::Memory;
use crate::query::ownership::Act;
use crate::state::tables::typed::TenantRows;

impl TenantRows<'_> {
    /// When somebody last said, stored, reworded or confirmed a memory. A tag or a pin does not make it newer, and a first write
    /// counts from its stated start.
    pub fn last_stated(&self, memory: &Memory) -> Millis {
        if memory.evidence_count <= 1 && (memory.confidence == Confidence::Explicit || !memory.valid_from_stated) {
            return memory.valid_from;
        }
        let evidence = self.evidence_of(memory, EVIDENCE_MAX);
        let direct = evidence.iter().filter(|(_, one)| one.turn.is_none());
        let confirmation = direct
            .map(|(number, _)| *number)
            .min()
            .filter(|_| memory.attributes().has(Provenance::Extracted));
        let times = evidence.iter().filter_map(|(number, one)| match one.id.act() {
            Some(Act::Annotation) if Some(*number) != confirmation => None,
            _ if *number == 1 && one.turn.is_none() => Some(memory.valid_from),
            _ => Some(one.observed_at),
        });
        times.max().unwrap_or(memory.valid_from)
    }
}
