//! The storage state of turns, and the command that changes it. Compressed bodies are decoded here.

use waggle_domain::base::id::TurnId;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::transcript::storage::{
    Body, ChangeTurns, Codec, Totals, TranscriptRow, TurnChange, TurnInfo, TurnLink,
};

use super::field::persisted;
use super::generated as pb;
use super::limits::ROW_BYTES_MAX;
use super::malformed::{Malformed, bounded, bounded_bytes, id, ids, need, tenant, word};
use super::message::{Persisted, from_messages, optional, to_messages};

impl Persisted for Body {
    type Message = pb::TurnBody;

    fn to_message(&self) -> pb::TurnBody {
        pb::TurnBody {
            frame: self.frame.clone(),
            original_size: self.text.len() as u64,
        }
    }

    fn from_message(m: pb::TurnBody) -> Result<Self, Malformed> {
        let corrupt = |why: String| Malformed::NotAMessage(format!("the body of a turn is corrupt: {why}"));
        let size = usize::try_from(m.original_size).unwrap_or(usize::MAX);
        bounded_bytes(size, ROW_BYTES_MAX)?;
        let bytes = waggle_compress::decompress_stored(&m.frame, size).map_err(|error| corrupt(error.to_string()))?;
        let text = String::from_utf8(bytes).map_err(|_| corrupt("not UTF-8".to_owned()))?;
        Ok(Self { frame: m.frame, text })
    }
}

fn codec_of(number: u8) -> Option<Codec> {
    match number {
        1 => Some(Codec::Pending),
        2 => Some(Codec::Raw),
        3 => Some(Codec::Zstd),
        _ => None,
    }
}

impl Persisted for TranscriptRow {
    type Message = pb::TranscriptRow;

    fn to_message(&self) -> pb::TranscriptRow {
        use pb::transcript_row::Row as Case;
        let row = match self {
            Self::Info(info) => Case::Info(pb::TurnInfo {
                namespace: info.namespace.clone(),
                recorded_at: info.recorded_at.0,
                original_size: info.original_size,
                compressed_size: info.compressed_size,
                codec: match info.codec {
                    Codec::Pending => 1,
                    Codec::Raw => 2,
                    Codec::Zstd => 3,
                },
                linked: info.linked,
                archived_at: info.archived_at.map(|at| at.0),
            }),
            Self::Body(body) => Case::Body(body.to_message()),
            Self::Totals(totals) => Case::Totals(pb::TurnTotals {
                rows: totals.rows,
                archived: totals.archived,
                linked: totals.linked,
                original_bytes: totals.original_bytes,
                compressed_bytes: totals.compressed_bytes,
            }),
            Self::Queued(size) => Case::Queued(*size),
        };
        pb::TranscriptRow { row: Some(row) }
    }

    fn from_message(m: pb::TranscriptRow) -> Result<Self, Malformed> {
        use pb::transcript_row::Row as Case;
        Ok(match need("transcript.row", m.row)? {
            Case::Info(m) => Self::Info(TurnInfo {
                namespace: m.namespace,
                recorded_at: Millis(m.recorded_at),
                original_size: m.original_size,
                compressed_size: m.compressed_size,
                codec: word("transcript.codec", m.codec, codec_of)?,
                linked: m.linked,
                archived_at: m.archived_at.map(Millis),
            }),
            Case::Body(m) => Self::Body(Body::from_message(m)?),
            Case::Totals(m) => Self::Totals(Totals {
                rows: m.rows,
                archived: m.archived,
                linked: m.linked,
                original_bytes: m.original_bytes,
                compressed_bytes: m.compressed_bytes,
            }),
            Case::Queued(size) => Self::Queued(size),
        })
    }
}

persisted!(TurnLink as pb::TurnLink, "link" { evidence, memory, turn, start, end });

impl Persisted for ChangeTurns {
    type Message = pb::ChangeTurns;

    fn to_message(&self) -> pb::ChangeTurns {
        use pb::change_turns::{Bodies, Change as Case, Compressed, Ids, Links};
        let list = |turns: &[TurnId]| Ids {
            ids: turns.iter().map(|turn| turn.bytes().to_vec()).collect(),
        };
        let change = match &self.change {
            TurnChange::Compress(turns) => Case::Compress(Bodies {
                turns: turns
                    .iter()
                    .map(|(turn, body)| Compressed {
                        id: turn.bytes().to_vec(),
                        body: body.as_ref().map(Body::to_message),
                    })
                    .collect(),
            }),
            TurnChange::Archive(turns) => Case::Archive(list(turns)),
            TurnChange::ArchiveExpired(turns) => Case::ArchiveExpired(list(turns)),
            TurnChange::Prune(turns) => Case::Prune(list(turns)),
            TurnChange::Delete(turns) => Case::Delete(list(turns)),
            TurnChange::Link(links) => Case::Link(Links {
                links: to_messages(links),
            }),
        };
        pb::ChangeTurns {
            tenant: self.tenant.to_string(),
            change: Some(change),
        }
    }

    fn from_message(m: pb::ChangeTurns) -> Result<Self, Malformed> {
        use pb::change_turns::{Change as Case, Ids};
        let list = |list: Ids| ids("turns.ids", &list.ids, TurnId::from_bytes);
        let change = match need("turns.change", m.change)? {
            Case::Compress(bodies) => {
                bounded("turns.compress", bodies.turns.len())?;
                let mut turns = Vec::new();
                for turn in bodies.turns {
                    turns.push((
                        id("turns.id", &turn.id, TurnId::from_bytes)?,
                        optional::<Body>(turn.body)?,
                    ));
                }
                TurnChange::Compress(turns)
            }
            Case::Archive(turns) => TurnChange::Archive(list(turns)?),
            Case::ArchiveExpired(turns) => TurnChange::ArchiveExpired(list(turns)?),
            Case::Prune(turns) => TurnChange::Prune(list(turns)?),
            Case::Delete(turns) => TurnChange::Delete(list(turns)?),
            Case::Link(links) => TurnChange::Link(from_messages("turns.links", links.links)?),
        };
        Ok(Self {
            tenant: tenant("turns.tenant", &m.tenant)?,
            change,
        })
    }
}
