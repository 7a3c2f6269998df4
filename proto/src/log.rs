//! What is persisted: entries of the Raft log and rows of the tables.
//!
//! Log messages are read for ever: numbers are never reused, fields are only added (`log/common.proto` has the rules).
//! Decoders are total: bytes that are not a message of this format give a [`Malformed`], never a panic. The generated
//! types stay inside; outside there are only domain types and bytes.

pub mod limits;

mod approval;
mod audit;
mod command;
mod common;
mod curation;
mod erasure;
mod federation;
mod field;
mod forget;
mod handoff;
mod history;
mod link;
mod linked;
mod malformed;
mod memory;
mod message;
mod meta;
mod moving;
mod outcome;
mod peer_view;
mod people;
mod policy;
mod quota;
mod record;
mod recovery;
mod row;
mod row_kind;
mod section;
mod sign_in;
mod statement;
mod transcript;
mod turn_storage;

#[expect(unreachable_pub, reason = "generated code")]
#[allow(clippy::all, reason = "generated code")]
mod generated {
    tonic::include_proto!("waggle.log.v1");
}

use malformed::bounded_bytes;
use message::Persisted;
use prost::Message;
use waggle_domain::cluster::people::ChangePeople;
use waggle_domain::cluster::sign_in::ChangeSignIn;
use waggle_domain::federation::{Move, Revision, Shipped};
use waggle_domain::governance::audit::Audit;
use waggle_domain::governance::erasure::text::ErasedText;
use waggle_domain::graph::record::Record;
use waggle_domain::graph::section::{ErasedParts, FolderImport};
use waggle_domain::state::command::Entry;
use waggle_domain::state::moving::{Chunk, Gate};
use waggle_domain::state::recovery::RestorePage;
use waggle_domain::state::tables::Row;

pub use malformed::Malformed;
pub use row_kind::RowKind;

/// The bytes of an entry. Whoever proposes it first asks [`check_entry`].
pub fn encode_entry(entry: &Entry) -> Vec<u8> {
    entry.to_message().encode_to_vec()
}

/// Reads what [`encode_entry`] of this or an earlier release wrote.
pub fn decode_entry(bytes: &[u8]) -> Result<Entry, Malformed> {
    bounded_bytes(bytes.len(), limits::ENTRY_BYTES_MAX)?;
    Entry::from_message(decode(bytes)?)
}

/// Encodes an entry that is to be proposed and makes sure that every replica will decode it: once committed, an entry
/// that does not decode would halt them all.
pub fn check_entry(entry: &Entry) -> Result<Vec<u8>, Malformed> {
    let bytes = encode_entry(entry);
    decode_entry(&bytes)?;
    Ok(bytes)
}

/// The bytes of a row.
pub fn encode_row(row: &Row) -> Vec<u8> {
    row.to_message().encode_to_vec()
}

/// Reads what [`encode_row`] of this or an earlier release wrote, and makes sure that it is of the kind that its key
/// demands.
pub fn decode_row(kind: RowKind, bytes: &[u8]) -> Result<Row, Malformed> {
    bounded_bytes(bytes.len(), limits::ROW_BYTES_MAX)?;
    let row = Row::from_message(decode(bytes)?)?;
    let found = RowKind::of(&row);
    if found == kind {
        Ok(row)
    } else {
        Err(Malformed::WrongRow {
            expected: kind.word(),
            found: found.word(),
        })
    }
}

/// The bytes of one record, as it travels between processes.
pub fn encode_record(record: &Record) -> Vec<u8> {
    record.to_message().encode_to_vec()
}

/// Reads what [`encode_record`] wrote.
pub fn decode_record(bytes: &[u8]) -> Result<Record, Malformed> {
    bounded_bytes(bytes.len(), limits::ENTRY_BYTES_MAX)?;
    Record::from_message(decode(bytes)?)
}

/// The bytes of rows that move, as they travel between nodes.
pub fn encode_chunk(chunk: &Chunk) -> Vec<u8> {
    chunk.to_message().encode_to_vec()
}

/// Reads what [`encode_chunk`] wrote.
pub fn decode_chunk(bytes: &[u8]) -> Result<Chunk, Malformed> {
    bounded_bytes(bytes.len(), limits::ENTRY_BYTES_MAX)?;
    Chunk::from_message(decode(bytes)?)
}

/// The bytes of an audit step, as it travels from a gateway to a node.
pub fn encode_audit(audit: &Audit) -> Vec<u8> {
    audit.to_message().encode_to_vec()
}

/// Reads what [`encode_audit`] wrote.
pub fn decode_audit(bytes: &[u8]) -> Result<Audit, Malformed> {
    bounded_bytes(bytes.len(), limits::ENTRY_BYTES_MAX)?;
    Audit::from_message(decode(bytes)?)
}

/// The bytes of a change to people, as it travels from a gateway to a node.
pub fn encode_people(change: &ChangePeople) -> Vec<u8> {
    change.to_message().encode_to_vec()
}

/// Reads what [`encode_people`] wrote.
pub fn decode_people(bytes: &[u8]) -> Result<ChangePeople, Malformed> {
    bounded_bytes(bytes.len(), limits::ENTRY_BYTES_MAX)?;
    ChangePeople::from_message(decode(bytes)?)
}

/// The bytes of a change to sign-ins, as it travels from a gateway to a node.
pub fn encode_sign_in(change: &ChangeSignIn) -> Vec<u8> {
    change.to_message().encode_to_vec()
}

/// Reads what [`encode_sign_in`] wrote.
pub fn decode_sign_in(bytes: &[u8]) -> Result<ChangeSignIn, Malformed> {
    bounded_bytes(bytes.len(), limits::ENTRY_BYTES_MAX)?;
    ChangeSignIn::from_message(decode(bytes)?)
}

/// The bytes of a part of a backup, as it travels to a tenant's leader.
pub fn encode_restore_page(page: &RestorePage) -> Vec<u8> {
    page.to_message().encode_to_vec()
}

/// Reads what [`encode_restore_page`] wrote.
pub fn decode_restore_page(bytes: &[u8]) -> Result<RestorePage, Malformed> {
    bounded_bytes(bytes.len(), limits::ENTRY_BYTES_MAX)?;
    RestorePage::from_message(decode(bytes)?)
}

/// The bytes of a gate, as it travels between nodes.
pub fn encode_gate(gate: &Gate) -> Vec<u8> {
    gate.to_message().encode_to_vec()
}

/// Reads what [`encode_gate`] wrote.
pub fn decode_gate(bytes: &[u8]) -> Result<Gate, Malformed> {
    bounded_bytes(bytes.len(), limits::ROW_BYTES_MAX)?;
    Gate::from_message(decode(bytes)?)
}

/// The bytes of a record as it travels between sites.
pub fn encode_shipped(shipped: &Shipped) -> Vec<u8> {
    shipped.to_message().encode_to_vec()
}

/// Reads what [`encode_shipped`] wrote, within a budget of [`crate::metered`] steps.
pub fn decode_shipped(bytes: &[u8], steps: &mut usize) -> Result<Shipped, Malformed> {
    Shipped::from_message(crate::metered::decode(bytes, steps)?)
}

/// A move as it travels beside a batch. The bytes of several can be joined.
pub fn encode_move(moved: &Move) -> Vec<u8> {
    generated::NoteMoves {
        all: vec![moved.to_message()],
    }
    .encode_to_vec()
}

pub fn decode_moves(bytes: &[u8], steps: &mut usize) -> Result<Vec<Move>, Malformed> {
    let moves: generated::NoteMoves = crate::metered::decode(bytes, steps)?;
    message::from_messages("moves", moves.all)
}

/// What an erasure found in a section, as it travels beside a batch. The bytes of several can be joined.
pub fn encode_erased_parts(parts: &ErasedParts) -> Vec<u8> {
    let all = vec![parts.to_message()];
    generated::AllErasedParts { all }.encode_to_vec()
}

pub fn decode_erased_parts(bytes: &[u8], steps: &mut usize) -> Result<Vec<ErasedParts>, Malformed> {
    let parts: generated::AllErasedParts = crate::metered::decode(bytes, steps)?;
    message::from_messages("parts", parts.all)
}

/// The records of erased texts, as an office or a gateway is sent them. No records are no bytes.
pub fn encode_erased_texts(records: &[ErasedText]) -> Vec<u8> {
    let all = message::to_messages(records);
    generated::ErasedTexts { all }.encode_to_vec()
}

pub fn decode_erased_texts(bytes: &[u8]) -> Result<Vec<ErasedText>, Malformed> {
    // Enough for all that a tenant keeps, with the lifted ones.
    let mut steps = 32 * ErasedText::KEPT_MAX;
    let texts: generated::ErasedTexts = crate::metered::decode(bytes, &mut steps)?;
    message::from_messages("erased_texts", texts.all)
}

/// When folders were imported, as a peer is told. No imports are no bytes.
pub fn encode_imports(imports: &[FolderImport]) -> Vec<u8> {
    let all = message::to_messages(imports);
    generated::FolderImports { all }.encode_to_vec()
}

pub fn decode_imports(bytes: &[u8], steps: &mut usize) -> Result<Vec<FolderImport>, Malformed> {
    let imports: generated::FolderImports = crate::metered::decode(bytes, steps)?;
    message::from_messages("imports", imports.all)
}

/// The bytes of a revision that its MAC covers.
pub fn encode_revision(revision: &Revision) -> Vec<u8> {
    generated::Revision {
        mac: None,
        ..revision.to_message()
    }
    .encode_to_vec()
}

fn decode<M: Message + Default>(bytes: &[u8]) -> Result<M, Malformed> {
    M::decode(bytes).map_err(|error| Malformed::NotAMessage(error.to_string()))
}

#[cfg(test)]
mod tests;
