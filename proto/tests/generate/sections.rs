//! The sections of documents.

use waggle_domain::base::id::{ErasedId, LinkId, MemoryId};
use waggle_domain::governance::erasure::{Erasure, Step, Target};
use waggle_domain::graph::section::{Presence, SectionKey, SectionLocation, SectionRow};
use waggle_domain::state::command::Command;
use waggle_domain::state::sections::{ChangeSections, Ending, Revision};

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
        }
    }

    pub(super) fn change_sections(&mut self) -> Command {
        let (Command::Remember(remember), Command::UpdateMemory(update)) = (self.command(0), self.command(1)) else {
            panic!("the first two commands have changed");
        };
        let [one, other] = [self.bytes(), self.bytes()].map(MemoryId::from_bytes);
        let key = SectionKey::new(&self.text(), self.u64(), self.u64(), one);
        Command::ChangeSections(Box::new(ChangeSections {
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
        }))
    }

    pub(super) fn erase_marks(&mut self) -> Command {
        let marks = self.list(|draw| ErasedId::from_bytes(draw.bytes()));
        Command::Erasure(Box::new(Erasure {
            tenant: self.tenant(),
            step: Step::Remove(vec![Target::Marks(marks)]),
        }))
    }
}
