//! Who wrote the words that a memory has now.

use crate::base::id::Principal;
use crate::graph::attributes::Provenance;
use crate::graph::memory::Memory;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

impl TenantRows<'_> {
    /// Who last changed the text. `None` while the author's own words stand.
    pub fn editor_of(&self, memory: &Memory) -> Option<Principal> {
        self.line(memory).editor()
    }

    /// Whose words a curator made a note from. The note's `author` is only who submitted it.
    pub fn speaker_of(&self, memory: &Memory) -> Option<Principal> {
        if !memory.attributes.has(Provenance::Curated) {
            return None;
        }
        // Recall asks this for every note, and it is nearly always the first evidence.
        if let Some(Row::Evidence(first)) = self.get(TenantKey::Evidence(memory.id, 1))
            && first.turn.is_some()
        {
            return Some(first.author);
        }
        self.evidence_of(memory, Memory::EVIDENCE_KEPT_MAX as usize)
            .into_iter()
            .rfind(|(_, one)| one.turn.is_some())
            .map(|(_, one)| one.author)
    }

    /// Who wrote an earlier wording of a memory, unless that was the author whom its alias names.
    pub(crate) fn editor_of_wording(&self, memory: &Memory, text: &str) -> Option<Principal> {
        let versions = self.versions(memory.id, Memory::VERSIONS_KEPT_MAX as usize);
        let mut earlier = versions.iter().skip_while(|version| version.content != text);
        let replaced = earlier.find(|version| version.content != text)?;
        Some(replaced.replaced_by.clone())
    }
}
