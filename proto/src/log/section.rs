//! The sections of documents.

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::section::{
    ErasedParts, FolderImport, Presence, SectionKey, SectionLocation, SectionRecord, SectionRow,
};
use waggle_domain::state::sections::{ChangeSections, Ending, Revision};

use super::field::{Field, persisted};
use super::generated as pb;
use super::malformed::{Malformed, bounded, id, ids, word};
use super::message::{Persisted, from_messages, needed, to_messages};

impl Persisted for SectionRow {
    type Message = pb::SectionRow;

    fn to_message(&self) -> Self::Message {
        let place = &self.place;
        pb::SectionRow {
            source: place.source,
            page: place.page,
            position: place.position,
            heading: place.heading,
            wording: place.wording,
            fields: place.fields,
            date: place.date.map(|at| at.0),
            revised_at: place.revised_at.map(|at| at.0),
            expires_at: place.expires_at.map(|at| at.0),
            units: place.units.clone(),
            is_named: self.is_named,
            presence: self.presence as i32,
            digests: self.digests.iter().flat_map(|digest| digest.to_be_bytes()).collect(),
            reader: self.reader,
            lost_units: self.lost_units,
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        bounded("section.units", m.units.len())?;
        let (digests, []) = m.digests.as_chunks() else {
            return Err(Malformed::BadId("section.digests"));
        };
        let place = SectionLocation {
            source: m.source,
            page: m.page,
            position: m.position,
            heading: m.heading,
            wording: m.wording,
            fields: m.fields,
            date: m.date.map(Millis),
            revised_at: m.revised_at.map(Millis),
            expires_at: m.expires_at.map(Millis),
            units: m.units,
        };
        Ok(Self {
            place,
            is_named: m.is_named,
            presence: word("section.presence", m.presence, Presence::from_number)?,
            digests: digests.iter().map(|bytes| u128::from_be_bytes(*bytes)).collect(),
            reader: m.reader,
            lost_units: m.lost_units,
        })
    }
}

persisted!(FolderImport as pb::FolderImport, "folder_import" { project, source, at });

impl Persisted for ErasedParts {
    type Message = pb::ErasedParts;

    fn to_message(&self) -> Self::Message {
        pb::ErasedParts {
            section: self.section.bytes().to_vec(),
            project: self.project,
            parts: self.parts.clone(),
            is_searched: self.is_searched,
            spares_body: self.spares_body,
            is_in_heading: self.is_in_heading,
            holders: self.holders.clone(),
            text: self.text.store(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        bounded("erased.parts", m.parts.len())?;
        Ok(Self {
            section: id("erased.section", &m.section, MemoryId::from_bytes)?,
            project: m.project,
            parts: m.parts,
            is_searched: m.is_searched,
            spares_body: m.spares_body,
            is_in_heading: m.is_in_heading,
            holders: m.holders,
            text: Field::load("erased.text", m.text)?,
        })
    }
}

impl Persisted for SectionRecord {
    type Message = pb::SectionRecord;

    fn to_message(&self) -> Self::Message {
        pb::SectionRecord {
            key: self.key.to_bytes(),
            row: Some(self.row.to_message()),
            is_deleted: self.is_deleted,
            is_erased: self.is_erased,
            parts: self.parts.as_ref().map(Persisted::to_message),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self {
            key: SectionKey::from_bytes(&m.key).ok_or(Malformed::BadId("section.key"))?,
            row: needed("section.row", m.row)?,
            is_deleted: m.is_deleted,
            is_erased: m.is_erased,
            parts: m.parts.map(ErasedParts::from_message).transpose()?,
        })
    }
}

persisted!(Revision as pb::change_sections::Revision, "revision" { update, evidence });

persisted!(Ending as pb::change_sections::Ending, "ending" { correction, section, link });

impl Persisted for ChangeSections {
    type Message = pb::ChangeSections;

    fn to_message(&self) -> Self::Message {
        let row = |(key, row): &(SectionKey, Option<SectionRow>)| pb::change_sections::Row {
            key: key.to_bytes(),
            row: row.as_ref().map(Persisted::to_message),
        };
        pb::ChangeSections {
            remember: Some(self.remember.to_message()),
            returned: self.returned.iter().map(|id| id.bytes().to_vec()).collect(),
            revised: to_messages(&self.revised),
            ended: to_messages(&self.ended),
            removed: self.removed.iter().map(|id| id.bytes().to_vec()).collect(),
            rows: self.rows.iter().map(row).collect(),
            batch: self.batch,
            imported_folder: self.imported_folder,
            compared_folder: self.compared_folder,
            is_release: self.is_release,
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        bounded("sections.rows", m.rows.len())?;
        let mut rows = Vec::new();
        for one in m.rows {
            let key = SectionKey::from_bytes(&one.key).ok_or(Malformed::BadId("sections.key"))?;
            rows.push((key, one.row.map(SectionRow::from_message).transpose()?));
        }
        Ok(Self {
            remember: needed("sections.remember", m.remember)?,
            returned: ids("sections.returned", &m.returned, MemoryId::from_bytes)?,
            revised: from_messages("sections.revised", m.revised)?,
            ended: from_messages("sections.ended", m.ended)?,
            removed: ids("sections.removed", &m.removed, MemoryId::from_bytes)?,
            rows,
            batch: m.batch,
            imported_folder: m.imported_folder,
            compared_folder: m.compared_folder,
            is_release: m.is_release,
        })
    }
}
