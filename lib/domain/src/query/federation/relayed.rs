//! A revision can name any author. This finds the lines whose writer is known only by a peer's word.

use crate::base::id::Principal;
use crate::federation::{RecordKey, site_of};
use crate::graph::attributes::facts::LineFacts;
use crate::graph::chronology::EVIDENCE_MAX;
use crate::graph::memory::{Evidence, Memory};
use crate::state::tables::typed::TenantRows;

impl TenantRows<'_> {
    /// The peer on whose word alone a line is by somebody of another site than that peer.
    pub fn relaying_site(&self, memory: &Memory) -> Option<String> {
        let own = self.feed_state()?.site;
        let text = self.record(RecordKey::Memory(memory.id))?.heads.pop()?;
        if text.id.site != own
            && self.has_flag_key(self.known_wording(memory.id, memory))
            && self.speaker_of(memory).is_none()
        {
            return None;
        }
        let editor = self.editor_of(memory);
        let speaker = self.speaker_of(memory).filter(|_| editor.is_none());
        let writer = editor.as_ref().or(speaker.as_ref()).unwrap_or(&memory.author);
        if let Some(site) = site_of(writer) {
            return Some(text.id.site).filter(|other| other != site && *other != own);
        }
        let attested = || self.local_evidence(memory, writer, &own);

        // The peer may only have repeated what that person wrote here.
        if text.id.site != own
            && !(memory.content.contains(&memory.label) && attested().iter().any(|one| one.text == memory.content))
        {
            return Some(text.id.site);
        }
        if speaker.is_some() && attested().is_empty() {
            let mut all = self.evidence_of(memory, EVIDENCE_MAX).into_iter();
            return all.find_map(|(_, one)| self.last_peer(RecordKey::Evidence(one.id), &own));
        }

        // A peer's change of the attributes can bring a writer or a sentence, and later changes here keep those.
        let peer = self.last_peer(RecordKey::Attributes(memory.id), &own)?;
        let facts = LineFacts::of(memory);
        let of_text = text.value.writers();
        let has_known_writer = facts
            .writer
            .is_none_or(|writer| of_text.contains(&Principal(format!("site:{own}/{writer}"))));
        let has_known_sentence = facts.sentence.is_none_or(|sentence| {
            let mut turns = attested().into_iter().filter_map(|one| self.turn(one.turn?.turn));
            sentence == memory.content || turns.any(|turn| turn.text.contains(&sentence))
        });
        (!has_known_writer || !has_known_sentence).then_some(peer)
    }

    /// An author's evidence that no peer has written.
    fn local_evidence(&self, memory: &Memory, author: &Principal, own: &str) -> Vec<Evidence> {
        let all = self.evidence_of(memory, EVIDENCE_MAX).into_iter().map(|(_, one)| one);
        all.filter(|one| one.author == *author && self.last_peer(RecordKey::Evidence(one.id), own).is_none())
            .collect()
    }

    /// The peer that last changed a record, also if this site has since.
    fn last_peer(&self, key: RecordKey, own: &str) -> Option<String> {
        let record = self.record(key)?;
        let revisions = record
            .superseded
            .into_iter()
            .chain(record.heads.into_iter().map(|head| head.id));
        revisions.map(|id| id.site).rfind(|site| site != own)
    }
}
