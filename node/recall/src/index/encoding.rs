//! The slots of an index as a segment file has them.

use std::sync::Arc;

use prost::Message;
use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::kind::{Confidence, Role};

use super::chains::NO_CHAIN;
use super::columns::{Also, Lists, NEVER, Row, flag};
use super::interner::Interner;
use super::{Document, TenantIndex, each_bit, handle_of};
use crate::briefing::Summary;
use crate::lexical::{EncodedLexicon, HashKey};
use waggle_encoder::passages::sentences;
use waggle_vectors::{Components, NO_ROW};

/// All of a segment but its IDs and its int8 rows.
#[derive(Clone, Message)]
pub(crate) struct Body {
    /// In the order of `Names::all`.
    #[prost(message, repeated, tag = 1)]
    names: Vec<NameList>,
    #[prost(message, repeated, tag = 2)]
    slots: Vec<Slot>,
    #[prost(message, optional, tag = 3)]
    lexicon: Option<EncodedLexicon>,
    /// Of each row.
    #[prost(fixed64, repeated, tag = 4)]
    signs: Vec<u64>,
}

#[derive(Clone, Message)]
struct NameList {
    #[prost(string, repeated, tag = 1)]
    names: Vec<String>,
}

#[derive(Clone, Message)]
struct Slot {
    #[prost(uint32, tag = 1)]
    flags: u32,
    #[prost(uint32, tag = 2)]
    confidence: u32,
    #[prost(uint32, tag = 3)]
    namespace: u32,
    #[prost(uint32, tag = 4)]
    project: u32,
    #[prost(uint32, tag = 5)]
    session: u32,
    #[prost(uint32, tag = 6)]
    agent: u32,
    #[prost(sint64, tag = 7)]
    valid_from: i64,
    /// This and the next are counted from `valid_from`.
    #[prost(sint64, tag = 8)]
    when: i64,
    #[prost(sint64, tag = 9)]
    recorded_at: i64,
    #[prost(uint32, tag = 10)]
    length: u32,
    #[prost(fixed64, tag = 11)]
    fingerprint: u64,
    #[prost(uint32, tag = 12)]
    turn_index: u32,
    /// One for its whole text, and one for each passage.
    #[prost(uint32, tag = 13)]
    rows: u32,
    #[prost(float, tag = 14)]
    scale: f32,
    #[prost(uint32, tag = 15)]
    speaker: u32,
    #[prost(uint32, tag = 16)]
    author: u32,
    #[prost(uint32, tag = 17)]
    kind: u32,
    #[prost(sint64, optional, tag = 18)]
    valid_to: Option<i64>,
    #[prost(uint32, repeated, tag = 19)]
    tags: Vec<u32>,
    #[prost(bytes = "vec", tag = 20)]
    from_turns: Vec<u8>,
    #[prost(uint32, repeated, tag = 21)]
    also_sessions: Vec<u32>,
    #[prost(uint32, repeated, tag = 22)]
    also_agents: Vec<u32>,
    #[prost(message, optional, boxed, tag = 24)]
    summary: Option<Box<Summary>>,
}

/// The int8 rows of a segment that is being added.
#[derive(Clone, Copy)]
pub(crate) enum Rows<'a> {
    Resident(&'a [&'a [u8]]),
    /// They stay in the file, and the first has this number.
    Stored(usize),
}

/// Renumbers a segment's names as they are needed, so that those of dead slots are not taken over.
struct Renumbering {
    names: Vec<String>,
    numbers: Vec<Option<u32>>,
}

impl Renumbering {
    fn of(&mut self, number: u32, interner: &mut Interner) -> Option<u32> {
        let name = self.names.get(number as usize)?;
        Some(*self.numbers[number as usize].get_or_insert_with(|| interner.number(name)))
    }

    fn all(&mut self, numbers: &[u32], interner: &mut Interner) -> Option<Vec<u32>> {
        numbers.iter().map(|number| self.of(*number, interner)).collect()
    }
}

impl TenantIndex {
    /// The segments of one index share the key of their hashes.
    pub(crate) fn with_key(model: &str, dimensions: usize, key: HashKey, slots: usize) -> Self {
        let mut index = Self::new(model, dimensions);
        index.lexicon.hasher = key;
        index.slots = super::Slots::with_capacity(slots);
        index
    }

    /// Adds a document that it does not have, for a segment.
    pub(crate) fn add_for_segment(&mut self, document: &Document) {
        self.upsert(document);
        let slot = self.columns.len() as u32 - 1;
        let has_one_row = self.row_of(slot).is_some() && self.parts_of(slot).next().is_none();
        if has_one_row && document.is_turn_of(Role::User) && !sentences(&document.text).is_empty() {
            self.columns.flags[slot as usize] |= flag::LACKS_SENTENCES;
        }
    }

    /// Whether a user's turn from its files was embedded without its sentences.
    pub fn lacks_sentences(&self) -> bool {
        each_bit(&self.alive).any(|slot| self.columns.flags[slot as usize] & flag::LACKS_SENTENCES != 0)
    }

    /// The items, the body and the int8 rows of an index that has no dead slot and no row in a file.
    pub(crate) fn encode(self) -> (Vec<Item>, Body, Vec<u8>) {
        let (mut body, mut bytes) = (Body::default(), Vec::new());
        for (slot, row) in (0..).map_while(|slot| Some((slot, self.columns.row(slot as usize)?))) {
            let whole = self.row_of(slot).map(|row| (&self.vectors, row));
            let parts = self.parts_of(slot).map(|row| (&self.passages, row));
            let mut rows = 0;
            for (vectors, row) in whole.into_iter().chain(parts) {
                body.signs.extend(vectors.signs(row));
                bytes.extend(vectors.bytes(row).take(self.dimensions));
                rows += 1;
            }
            let also = self.columns.also(slot as usize).cloned().unwrap_or_default();
            body.slots.push(Slot {
                flags: row.flags.into(),
                confidence: row.confidence.number().into(),
                namespace: row.namespace,
                project: row.project,
                session: row.session,
                agent: row.agent,
                valid_from: row.valid_from,
                when: row.when.wrapping_sub(row.valid_from),
                recorded_at: row.recorded_at.wrapping_sub(row.valid_from),
                length: row.length.into(),
                fingerprint: row.fingerprint,
                turn_index: row.turn_index,
                rows,
                scale: whole.map_or(0.0, |(vectors, row)| vectors.scale(row)),
                speaker: row.speaker,
                author: row.author,
                kind: row.kind.into(),
                valid_to: Some(row.valid_to).filter(|end| *end != NEVER),
                tags: self.columns.tags(slot as usize).to_vec(),
                from_turns: self
                    .columns
                    .source_turns(slot as usize)
                    .iter()
                    .flat_map(|id| id.bytes())
                    .collect(),
                also_sessions: also.sessions,
                also_agents: also.agents,
                summary: row.summary.as_deref().cloned().map(Box::new),
            });
        }
        body.names = self.names.all().map(|names| NameList { names: names.all() }).into();
        body.lexicon = Some(self.lexicon.encode());
        (self.columns.item, body, bytes)
    }

    /// Adds the slots of a segment; `items` has `None` for a dead one. Returns `None` if it is malformed or repeats an item, and
    /// then this index must be dropped.
    pub(crate) fn append(&mut self, items: &[Option<Item>], body: Body, rows: Rows<'_>) -> Option<()> {
        let renumbering = |NameList { names }| Renumbering {
            numbers: vec![None; names.len()],
            names,
        };
        let mut names: [Renumbering; 7] = Vec::from_iter(body.names.into_iter().map(renumbering))
            .try_into()
            .ok()?;
        let (first, words) = (self.columns.len() as u32, self.vectors.words_per_row());
        let (mut numbers, mut next_row) = (Vec::with_capacity(items.len()), 0);
        for (item, encoded) in items.iter().zip(&body.slots) {
            let (slot, own_rows) = (self.columns.len() as u32, next_row..next_row + encoded.rows as usize);
            next_row = own_rows.end;
            numbers.push(item.map(|_| slot));
            let Some(item) = item else { continue };
            let mut row = self.decode_row(*item, encoded, &mut names)?;
            for position in own_rows {
                let signs = body.signs.get(position * words..(position + 1) * words)?;
                let components = match rows {
                    Rows::Resident(all) => Components::Resident(all.get(position)?),
                    Rows::Stored(first) => Components::Stored(first + position),
                };
                if row.vector_row == NO_ROW {
                    row.vector_row = self.vectors.push(slot, signs, encoded.scale, components);
                } else {
                    let part = self.passages.push(slot, signs, encoded.scale, components);
                    self.add_part(slot, part);
                }
            }

            self.push_row(row);
        }
        let renumber = items.contains(&None).then_some(numbers.as_slice());
        let is_sound = items.len() == body.slots.len() && self.slots.len() + self.dead == self.columns.len();
        self.lexicon.append(body.lexicon.filter(|_| is_sound)?, first, renumber);
        Some(())
    }

    fn decode_row(&mut self, item: Item, slot: &Slot, renumbering: &mut [Renumbering; 7]) -> Option<Row> {
        let ([namespaces, projects, sessions, agents, speakers, authors, tags], names) = (renumbering, &mut self.names);
        let also = Also {
            sessions: sessions.all(&slot.also_sessions, &mut names.sessions)?,
            agents: agents.all(&slot.also_agents, &mut names.agents)?,
        };
        let lists = Lists {
            tags: tags.all(&slot.tags, &mut names.tags)?.into(),
            from_turns: slot
                .from_turns
                .as_chunks()
                .0
                .iter()
                .copied()
                .map(TurnId::from_bytes)
                .collect(),
            also: (!also.sessions.is_empty() || !also.agents.is_empty()).then(|| Box::new(also)),
        };
        Some(Row {
            item,
            flags: slot.flags.try_into().ok()?,
            kind: slot.kind.try_into().ok()?,
            confidence: Confidence::from_number(slot.confidence.try_into().ok()?)?,
            namespace: namespaces.of(slot.namespace, &mut names.namespaces)?,
            project: projects.of(slot.project, &mut names.projects)?,
            session: sessions.of(slot.session, &mut names.sessions)?,
            agent: agents.of(slot.agent, &mut names.agents)?,
            speaker: speakers.of(slot.speaker, &mut names.speakers)?,
            author: authors.of(slot.author, &mut names.authors)?,
            valid_from: slot.valid_from,
            valid_to: slot.valid_to.unwrap_or(NEVER),
            when: slot.when.wrapping_add(slot.valid_from),
            recorded_at: slot.recorded_at.wrapping_add(slot.valid_from),
            length: slot.length.try_into().ok()?,
            sample_level: handle_of(item).0.trailing_zeros() as u8,
            fingerprint: slot.fingerprint,
            turn_index: slot.turn_index,
            chain: NO_CHAIN,
            vector_row: NO_ROW,
            lists: lists.boxed(),
            summary: slot.summary.clone().map(Arc::from),
        })
    }
}
