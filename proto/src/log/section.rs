//! The sections of documents.

use waggle_domain::base::id::{LinkId, MemoryId};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::section::{Presence, SectionKey, SectionLocation, SectionRow};
use waggle_domain::state::sections::{ChangeSections, Ending, Revision};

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
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        bounded("section.units", m.units.len())?;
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
        })
    }
}

impl Persisted for Revision {
    type Message = pb::change_sections::Revision;

    fn to_message(&self) -> Self::Message {
        Self::Message {
            update: Some(self.update.to_message()),
            evidence: self.evidence.clone(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self {
            update: needed("revision.update", m.update)?,
            evidence: m.evidence,
        })
    }
}

impl Persisted for Ending {
    type Message = pb::change_sections::Ending;

    fn to_message(&self) -> Self::Message {
        Self::Message {
            correction: self.correction.bytes().to_vec(),
            section: self.section.bytes().to_vec(),
            link: self.link.bytes().to_vec(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self {
            correction: id("ending.correction", &m.correction, MemoryId::from_bytes)?,
            section: id("ending.section", &m.section, MemoryId::from_bytes)?,
            link: id("ending.link", &m.link, LinkId::from_bytes)?,
        })
    }
}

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
        })
    }
}
