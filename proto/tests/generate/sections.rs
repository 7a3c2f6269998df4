//! The sections of documents.

use waggle_domain::base::id::{ErasedId, LinkId, MemoryId};
use waggle_domain::governance::erasure::text::{ErasedText, TextHash};
use waggle_domain::governance::erasure::{Erasure, Step, Target};
use waggle_domain::graph::section::{
    ErasedParts, FolderImport, Presence, SectionKey, SectionLocation, SectionRecord, SectionRow,
};
use waggle_domain::state::command::{Command, TenantCommand};
use waggle_domain::state::recovery::{Difference, RemovalRow};
use waggle_domain::state::sections::{ChangeSections, Ending, Revision};
use waggle_domain::state::tables::Row;

use super::Draw;

impl Draw {
    pub(super) fn section_row(&mut self) -> SectionRow {
        let place = SectionLocation {
            source: self.u64(),
            page: self.u64(),
            position: self.u64(),
            heading: self.u64(),
            wording: self.u64(),
            fields: self.u64(),
            date: self.maybe(Self::time),
            revised_at: self.maybe(Self::time),
            expires_at: self.maybe(Self::time),
            units: self.list(Self::u64),
        };
        SectionRow {
            place,
            is_named: self.flag(),
            presence: self.pick(&[
                Presence::Live,
                Presence::Gone,
                Presence::Withheld,
                Presence::RemovedAndRewritten,
            ]),
            digests: Vec::new(),
            reader: 0,
            lost_units: 0,
        }
    }

    pub(super) fn change_sections(&mut self) -> Command {
        let (Command::Tenant(TenantCommand::Remember(remember)), Command::Tenant(TenantCommand::UpdateMemory(update))) =
            (self.command(0), self.command(1))
        else {
            panic!("the first two commands have changed");
        };
        let [one, other] = [self.bytes(), self.bytes()].map(MemoryId::from_bytes);
        let key = SectionKey::new(&self.text(), self.u64(), self.u64(), one);
        Command::Tenant(TenantCommand::ChangeSections(Box::new(ChangeSections {
            remember: *remember,
            returned: vec![one],
            revised: vec![Revision {
                update: *update,
                evidence: self.maybe(Self::text),
            }],
            ended: vec![Ending {
                correction: one,
                section: other,
                link: LinkId::from_bytes(self.bytes()),
            }],
            removed: vec![other],
            rows: vec![(key, Some(self.section_row())), (key, None)],
            batch: self.maybe(Self::u64),
            imported_folder: None,
            compared_folder: None,
            is_release: false,
        })))
    }

    pub(super) fn erased_parts(&mut self) -> ErasedParts {
        ErasedParts {
            section: MemoryId::from_bytes(self.bytes()),
            project: self.u64(),
            parts: self.list(Self::u64),
            is_searched: self.flag(),
            spares_body: self.flag(),
            is_in_heading: self.flag(),
            holders: self.list(Self::text),
            text: None,
        }
    }

    pub(super) fn erased_text(&mut self) -> ErasedText {
        ErasedText {
            id: ErasedId::from_bytes(self.bytes()),
            erased_at: self.time(),
            hash: self.maybe(|draw| TextHash {
                salt: draw.bytes(),
                digest: draw.bytes(),
                length: draw.u64() as u32,
                checksum: draw.u64() as u16,
            }),
        }
    }

    pub(super) fn folder_import(&mut self) -> FolderImport {
        FolderImport {
            project: self.u64(),
            source: self.u64(),
            at: self.time(),
        }
    }

    pub(super) fn section_record(&mut self) -> Row {
        let record = SectionRecord {
            key: SectionKey::new(&self.text(), self.u64(), self.u64(), MemoryId::from_bytes(self.bytes())),
            row: SectionRow {
                presence: self.pick(&[Presence::Cleared, Presence::Held]),
                digests: self.list(|draw| u128::from_be_bytes(draw.bytes())),
                reader: self.u64(),
                lost_units: self.u64(),
                ..self.section_row()
            },
            is_deleted: self.flag(),
            is_erased: self.flag(),
            parts: self.maybe(Self::erased_parts),
        };
        Row::Removal(Box::new(RemovalRow::Difference(Difference::Section(Box::new(record)))))
    }

    pub(super) fn release_sections(&mut self) -> Command {
        let Command::Tenant(TenantCommand::ChangeSections(mut change)) = self.change_sections() else {
            panic!("another command");
        };
        change.imported_folder = self.maybe(Self::u64);
        change.is_release = self.flag();
        Command::Tenant(TenantCommand::ChangeSections(change))
    }

    pub(super) fn compare_folder(&mut self) -> Command {
        let Command::Tenant(TenantCommand::ChangeSections(mut change)) = self.change_sections() else {
            panic!("another command");
        };
        change.compared_folder = Some(self.u64());
        Command::Tenant(TenantCommand::ChangeSections(change))
    }

    pub(super) fn erase_parts(&mut self) -> Command {
        Command::Tenant(TenantCommand::Erasure(Box::new(Erasure {
            tenant: self.tenant(),
            step: Step::Remove(vec![Target::Parts(self.erased_parts())]),
        })))
    }

    pub(super) fn erase_marks(&mut self) -> Command {
        let marks = self.list(|draw| ErasedId::from_bytes(draw.bytes()));
        Command::Tenant(TenantCommand::Erasure(Box::new(Erasure {
            tenant: self.tenant(),
            step: Step::Remove(vec![Target::Marks(marks)]),
        })))
    }
}
