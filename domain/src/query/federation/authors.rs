//! The authors whose records cross to a peer, and what a peer says in a local author's name.

use std::collections::BTreeMap;

use super::feed::Outbound;
use crate::base::id::Principal;
use crate::base::time::Millis;
use crate::federation::{Checkpoint, Record, RecordKey, site_of};
use crate::graph::attributes::facts::{self, LineFacts};
use crate::graph::chronology::EVIDENCE_MAX;
use crate::graph::memory::Memory;
use crate::query::erasure::records::ErasedNames;
use crate::query::line::inferred;
use crate::state::tables::typed::TenantRows;

/// Follows a feed from its start, and collects its authors as other sites write them.
#[derive(Default)]
pub struct Authors {
    read_until: Checkpoint,
    /// When each last wrote.
    seen: BTreeMap<Principal, Millis>,
}

impl Authors {
    /// Further authors stay without a name.
    pub const MAX: usize = 5_000;

    /// Reads one page. Returns whether it was the last.
    pub fn read_page(&mut self, rows: TenantRows<'_>, feed: &Outbound<'_>, peer: &str) -> bool {
        let from = feed.resume(self.read_until);
        if from != self.read_until {
            self.seen.clear();
        }
        self.read_until = feed.read(from, |record| {
            self.add(record, peer);
            true
        });
        self.read_until.sequence >= rows.feed_state().unwrap_or_default().head
    }

    /// The peer's own revisions do not count, or it could ask for anybody's name by writing it.
    fn add(&mut self, record: Record, peer: &str) {
        for mut head in record.heads.into_iter().filter(|head| head.id.site != peer) {
            let mut authors = head.value.tags().map(facts::writers).unwrap_or_default();
            authors.extend(head.value.authors().into_iter().map(|author| author.clone()));
            for author in authors {
                if site_of(&author).is_some_and(|site| site != peer)
                    && (self.seen.len() < Self::MAX || self.seen.contains_key(&author))
                {
                    let last = self.seen.entry(author).or_default();
                    *last = head.id.stamp.wall.max(*last);
                }
            }
        }
    }

    /// Those who have not been erased since they last wrote.
    pub fn not_erased(&self, rows: TenantRows<'_>) -> Vec<Principal> {
        let erased = ErasedNames::of(rows, Millis::default());
        let kept = self
            .seen
            .iter()
            .filter(|(author, at)| erased.as_ref().is_none_or(|erased| !erased.has_author(author, **at)));
        kept.map(|(author, _)| author.clone()).collect()
    }
}

impl TenantRows<'_> {
    /// The peer on whose word alone a line's words are a local person's. A revision can name any author.
    pub fn relaying_site(&self, memory: &Memory) -> Option<String> {
        let own = self.feed_state()?.site;
        let writer = self.editor_of(memory).unwrap_or_else(|| memory.author.clone());
        if site_of(&writer).is_some() {
            return None;
        }
        let remote_site = |key| {
            self.record(key)?
                .heads
                .into_iter()
                .map(|head| head.id.site)
                .rfind(|site| *site != own)
        };
        let facts = LineFacts::of(memory);
        let text_site = self.record(RecordKey::Memory(memory.id))?.heads.pop()?.id.site;
        let site = if text_site == own {
            let is_writer_known = facts.writer.is_none() || facts.writer == inferred::editor(*self, memory);
            if is_writer_known && facts.sentence.is_none() {
                return None;
            }
            remote_site(RecordKey::Attributes(memory.id))?
        } else {
            text_site
        };

        // The peer may only have repeated what that person is known to have written here.
        let words = facts.sentence.as_deref().unwrap_or(&memory.content);
        for (_, evidence) in self.evidence_of(memory, EVIDENCE_MAX) {
            if evidence.author != writer || remote_site(RecordKey::Evidence(evidence.id)).is_some() {
                continue;
            }
            let has_sentence = facts.sentence.is_some()
                && evidence
                    .turn
                    .and_then(|span| self.turn(span.turn))
                    .is_some_and(|turn| turn.text.contains(words));
            if has_sentence || evidence.text == words {
                return None;
            }
        }
        Some(site)
    }
}
