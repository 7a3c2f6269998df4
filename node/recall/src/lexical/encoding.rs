//! A lexicon as a segment file has it.

use prost::Message;

use super::{Lexicon, Passage, Postings, Terms};

#[derive(Clone, Message)]
pub(crate) struct EncodedLexicon {
    #[prost(message, repeated, tag = 1)]
    terms: Vec<Term>,
    #[prost(message, repeated, tag = 2)]
    passage_terms: Vec<Term>,
    #[prost(uint32, repeated, tag = 3)]
    passage_slots: Vec<u32>,
    #[prost(uint32, repeated, tag = 4)]
    passage_lengths: Vec<u32>,
}

#[derive(Clone, Message)]
struct Term {
    #[prost(fixed64, tag = 1)]
    hash: u64,
    #[prost(bytes = "vec", tag = 2)]
    bytes: Vec<u8>,
    #[prost(uint32, tag = 3)]
    count: u32,
    #[prost(uint32, tag = 4)]
    next: u32,
}

impl Lexicon {
    pub(crate) fn encode(self) -> EncodedLexicon {
        let term = |(hash, Postings { bytes, count, next })| Term {
            hash,
            bytes,
            count,
            next,
        };
        EncodedLexicon {
            terms: self.terms.into_iter().map(term).collect(),
            passage_terms: self.passage_terms.into_iter().map(term).collect(),
            passage_slots: self.passages.iter().map(|passage| passage.slot).collect(),
            passage_lengths: self.passages.iter().map(|passage| passage.length.into()).collect(),
        }
    }

    /// Adds a segment's terms after all present slots. `renumber` gives the slots that are kept their numbers in this lexicon,
    /// which begin at `first`. Without it, all are kept.
    pub(crate) fn append(&mut self, encoded: EncodedLexicon, first: u32, renumber: Option<&[Option<u32>]>) {
        let table = |terms: Vec<Term>| -> Terms {
            let entry = |Term {
                             hash,
                             bytes,
                             count,
                             next,
                         }| (hash, Postings { bytes, count, next });
            terms.into_iter().map(entry).collect()
        };
        let passages = encoded.passage_slots.into_iter().zip(encoded.passage_lengths);
        let mut other = Self {
            terms: table(encoded.terms),
            passage_terms: table(encoded.passage_terms),
            passages: passages
                .map(|(slot, length)| Passage {
                    slot,
                    length: length as u16,
                })
                .collect(),
            ..Self::new()
        };
        if let Some(numbers) = renumber {
            other = other.compacted(|slot| numbers[slot as usize].map(|number| number - first));
        }
        for (own, terms, offset) in [
            (&mut self.terms, other.terms, first),
            (&mut self.passage_terms, other.passage_terms, self.passages.len() as u32),
        ] {
            own.reserve(terms.len().saturating_sub(own.len()));
            for (hash, postings) in terms {
                self.posting_bytes += own.entry(hash).or_default().append(&postings, offset);
            }
        }
        let shifted = |passage: Passage| Passage {
            slot: passage.slot + first,
            ..passage
        };
        self.passages.extend(other.passages.into_iter().map(shifted));
        self.first_passage = self.passages.len() as u32;
    }
}
