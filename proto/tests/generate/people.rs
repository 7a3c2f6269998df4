//! People and their changes.

use waggle_domain::cluster::people::{
    ChangePeople, Credential, KeyOwner, PeopleChange, Person, PersonEdit, PersonKind,
};
use waggle_domain::state::command::{ClusterCommand, Command};

use super::Draw;

impl Draw {
    pub fn person(&mut self) -> Person {
        let kind = self.pick(&[
            PersonKind::Person,
            PersonKind::Service,
            PersonKind::Unclaimed,
            PersonKind::Restore,
        ]);
        Person {
            groups: self.list(Self::text),
            removed_at: self.maybe(Self::time),
            ..Person::of_author(&self.principal(), &self.text(), kind, self.time())
        }
    }

    pub fn credential(&mut self) -> Credential {
        Credential {
            person: self.person().id,
            last_used_at: self.maybe(Self::time),
        }
    }

    pub fn change_people(&mut self, case: usize) -> Command {
        let person = self.person();
        let change = match case {
            0 => PeopleChange::Add(person, self.list(Self::principal)),
            1 => PeopleChange::Edit(
                person.id,
                PersonEdit {
                    name: self.maybe(Self::text),
                    groups: self.maybe(|draw| draw.list(Self::text)),
                    authors: self.list(Self::principal),
                    readmit: self.flag(),
                },
            ),
            2 => PeopleChange::Remove(person.id),
            3 => PeopleChange::Claim(self.principal()),
            4 => PeopleChange::CreateKey(self.api_key(), KeyOwner::New(person.kind)),
            5 => PeopleChange::CreateKey(self.api_key(), KeyOwner::Existing(person.id)),
            _ => PeopleChange::NoteUse(self.list(|draw| (draw.principal(), draw.maybe(Self::person)))),
        };
        Command::Cluster(ClusterCommand::ChangePeople(Box::new(ChangePeople {
            tenant: self.tenant(),
            change,
        })))
    }
}
