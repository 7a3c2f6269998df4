//! The packed form in which a batch carries the hidden spans of its turns.

use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::federation::BATCH_RECORDS_MAX;
use waggle_domain::graph::hidden::{HiddenSpan, HiddenSpans};
use waggle_domain::state::tables::typed::TenantRows;

const SPAN_BYTES: usize = 44;

/// Empty for a turn without any.
pub fn pack(rows: TenantRows<'_>, turn: TurnId) -> Vec<u8> {
    let mut bytes = Vec::new();
    let Some(hidden) = rows.hidden_spans(turn) else {
        return bytes;
    };
    for span in hidden.spans {
        bytes.extend(turn.bytes());
        bytes.extend(span.memory.map(MemoryId::bytes).unwrap_or_default());
        for number in [hidden.turn_bytes, span.start, span.end] {
            bytes.extend(number.to_be_bytes());
        }
    }
    bytes
}

fn unpack_one(bytes: &[u8]) -> Option<(TurnId, u32, HiddenSpan)> {
    let (turn, rest) = bytes.split_first_chunk::<16>()?;
    let (memory, rest) = rest.split_first_chunk::<16>()?;
    let [turn_bytes, start, end] = rest.as_chunks::<4>().0 else {
        return None;
    };
    let span = HiddenSpan {
        start: u32::from_be_bytes(*start),
        end: u32::from_be_bytes(*end),
        memory: (*memory != [0; 16]).then(|| MemoryId::from_bytes(*memory)),
    };
    Some((TurnId::from_bytes(*turn), u32::from_be_bytes(*turn_bytes), span))
}

/// Reads no more turns than a batch may have.
pub fn unpack(bytes: &[u8]) -> Vec<HiddenSpans> {
    let mut all: Vec<HiddenSpans> = Vec::new();
    for (turn, turn_bytes, span) in bytes.chunks(SPAN_BYTES).filter_map(unpack_one) {
        if all.last().is_none_or(|last| last.turn != turn) {
            if all.len() == BATCH_RECORDS_MAX {
                break;
            }
            all.push(HiddenSpans::new(turn, turn_bytes));
        }
        if let Some(last) = all.last_mut() {
            last.add(span);
        }
    }
    all
}
