//! Keeps what was erased here out of an import's commands. Apply would skip it too, but its text would be in the log again.

use std::collections::BTreeSet;

use waggle_domain::base::id::ErasedId;
use waggle_domain::base::order::Order as _;

use waggle_domain::base::scope::name_key;
use waggle_domain::graph::record::Record;
use waggle_domain::query::erased::without_erased;
use waggle_domain::state::import::{ConflictReason, Imported, RecordKind};
use waggle_domain::state::tables::typed::TenantRows;

/// What one import has left out so far.
#[derive(Default)]
pub(super) struct LeftOut {
    ids: BTreeSet<ErasedId>,
    pub(super) report: Imported,
}

impl LeftOut {
    /// The records that remain. The others are reported as apply would report them.
    pub(super) fn filter(&mut self, rows: TenantRows<'_>, mut records: Vec<Record>) -> Vec<Record> {
        // A link follows the memories at its ends.
        records.order_by_key(|record| matches!(record, Record::Link(_)));
        records
            .into_iter()
            .filter_map(|record| self.kept(rows, record))
            .collect()
    }

    fn kept(&mut self, rows: TenantRows<'_>, mut record: Record) -> Option<Record> {
        // A title quotes the first turn, which may be refused later in the file. The first turn that is stored gives a new title.
        if let Record::Session(session) = &mut record
            && rows.retention().erased_at >= Some(session.first_used_at)
        {
            let present = rows.session(&name_key(&session.project), &session.session_id);
            session.title = present.map(|present| present.title).unwrap_or_default();
        }

        let report = &mut self.report;
        let (count, conflict) = match &record {
            Record::Session(_) => (&mut report.sessions.unchanged, None),
            Record::Turn(turn, _) if rows.fate(turn.id).is_removed() => (
                &mut report.turns.unchanged,
                Some((RecordKind::Turn, turn.id.bytes(), ConflictReason::Erased)),
            ),
            // Only apply can mark an ID that is new here as erased.
            Record::Memory(part) if rows.memory(part.memory.id).is_some() || rows.fate(part.memory.id).is_removed() => {
                (
                    &mut report.memories.unchanged,
                    Some((RecordKind::Memory, part.memory.id.bytes(), ConflictReason::Erased)),
                )
            }
            Record::Link(link)
                if [link.source, link.target]
                    .iter()
                    .any(|end| self.ids.contains(&(*end).into())) =>
            {
                (
                    &mut report.dangling,
                    Some((RecordKind::Link, link.id.bytes(), ConflictReason::Dangling)),
                )
            }
            _ => return Some(record),
        };
        let kept = without_erased(rows, &mut self.ids, record);
        if kept.is_none() {
            *count += 1;
            if let Some((kind, id, why)) = conflict {
                report.conflict(kind, id, why, "");
            }
        }
        kept
    }
}
