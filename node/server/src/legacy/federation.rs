//! Fits a peer's batch to this site, where either has not reached format 7.

use waggle_domain::base::format::FormatVersion;
use waggle_domain::federation::{Batch, RecordKey, Shipped};
use waggle_domain::state::tables::typed::TenantRows;

use crate::engine::Engine;

/// Leaves out what this cluster's format cannot store yet.
pub(crate) fn drop_later_fields(engine: &Engine, batch: &mut Batch) {
    if engine.require_format(FormatVersion::THIRD).is_err() {
        batch.records.iter_mut().for_each(|shipped| shipped.erased = false);
    }
    if engine.require_format(FormatVersion::FOURTH).is_err() {
        batch
            .records
            .iter_mut()
            .for_each(|shipped| shipped.record.generation = 0);
    }
    if engine.require_format(FormatVersion::SIXTH).is_err() {
        let heads = batch.records.iter_mut().flat_map(|shipped| &mut shipped.record.heads);
        heads.for_each(|head| head.value.drop_extension());
    }
}

/// An edit at a site of an earlier format must not take a memory's audience, folders or facts away here.
pub(crate) fn inherit_attributes(rows: TenantRows<'_>, batch: &mut Batch, is_peer_later: bool) {
    for Shipped { record, .. } in &mut batch.records {
        if let RecordKey::Memory(id) | RecordKey::Attributes(id) = record.key
            && let Some(local) = rows.memory(id)
        {
            let stored = rows.record(record.key);
            for head in &mut record.heads {
                let mut known = stored
                    .iter()
                    .filter(|stored| stored.generation == record.generation)
                    .flat_map(|stored| &stored.heads);
                // Apply would take the present attributes for a correction of that revision.
                if let Some(known) = known.find(|known| known.id == head.id && rows.format() >= FormatVersion::SEVENTH)
                {
                    head.value = known.value.clone();
                    continue;
                }
                head.value.inherit_extension(&local, is_peer_later);
                if rows.format() >= FormatVersion::SEVENTH {
                    head.value
                        .inherit_facts(&local, &rows.feed_state().unwrap_or_default().site);
                }
            }
        }
    }
}
