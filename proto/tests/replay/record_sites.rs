// `record.sh` appends this to the removal test of format 4's release, so it uses that release's paths.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use waggle_domain::base::id::Principal;
use waggle_domain::cluster::meta::Tenant;
use waggle_domain::cluster::people::{ChangePeople, PeopleChange, Person, PersonEdit, PersonKind};
use waggle_domain::cluster::sign_in::{ChangeSignIn, SignInRecord};
use waggle_domain::state::command::Entry;
use waggle_domain::state::curation::{Curate, CurateNotes, CuratedLink, NoteChange, is_curated};
use waggle_domain::state::outcome::Applied;

thread_local! {
    /// The log of each site, by the address of its tables.
    static LOGS: RefCell<BTreeMap<usize, Vec<u8>>> = RefCell::default();
    static AUTHOR: Cell<u8> = Cell::default();
}

fn author(n: u8) -> Principal {
    Principal(format!("user:{}", n % 3))
}

pub(crate) fn recording(model: &mut Model, entry: &Entry) -> Applied {
    let principal = author(AUTHOR.get());
    let bytes = waggle_proto::log::encode_entry(&Entry {
        principal,
        ..entry.clone()
    });
    // A leader proposes nothing that a replica could not decode.
    let Ok(entry) = waggle_proto::log::decode_entry(&bytes) else {
        return Applied {
            outcome: Outcome::Done,
            effects: Default::default(),
        };
    };
    let applied = waggle_domain::apply::apply(model, &entry);
    LOGS.with_borrow_mut(|logs| {
        let log = logs.entry(std::ptr::from_ref(model).addr()).or_insert(vec![0; 12]);
        log.extend((bytes.len() as u32).to_le_bytes());
        log.extend(bytes);
        log.extend(digest(model).to_le_bytes());
    });
    applied
}

impl Run {
    fn erase_selected(&mut self, site: usize, selector: Selector<'_>) {
        let (mut targets, mut next) = (Vec::new(), Cursor::parse(""));
        while let Some(cursor) = next {
            next = selector.scan_page(self.sites.rows(site), cursor, &mut targets);
        }
        targets.push(Target::EarlierDeletions);
        self.erasure(site, ErasureStep::Remove(targets));
    }

    /// Somebody else curates a new turn, and replaces, confirms, demotes or retires an earlier note.
    fn curate(&mut self, site: usize, n: u8) {
        let say = Step::Say {
            project: 0,
            session: n % 3,
            texts: vec![(1 + 3 * (n % 4), 0)],
        };
        let Some(Command::Remember(mut said)) = self.sites.world.command(&say) else {
            unreachable!()
        };
        let (mut remember, turns) = (*said.clone(), said.turns.iter().map(|turn| turn.id).collect());
        said.memories.clear();
        self.sites.apply(site, Command::Remember(said));
        remember.turns.clear();
        let new = &mut remember.memories[0];
        new.tags = vec!["curated".to_owned()];
        let (mut links, mut changes) = (Vec::new(), Vec::new());
        if let Some(old) = memories(&self.sites.models[site]).into_iter().rfind(is_curated) {
            let id = LinkId::from_bytes(self.sites.world.bytes());
            match n % 5 {
                0 => changes.push((old.id, NoteChange::Confirm(new.evidence.clone()))),
                1 => changes.push((old.id, NoteChange::Demote)),
                2 => changes.push((old.id, NoteChange::Retire)),
                _ => links.push(CuratedLink {
                    id,
                    source: new.id,
                    target: old.id,
                    relationship: Relationship::Updates,
                }),
            }
        }
        let reworded = links.iter().map(|link| link.id).filter(|_| n % 2 == 0).collect();
        let curate = Curate {
            remember,
            turns,
            progress: None,
            links,
            retired: Vec::new(),
        };
        AUTHOR.set(0);
        let outcome = self.sites.apply(
            site,
            Command::CurateNotes(Box::new(CurateNotes {
                curate,
                reworded,
                changes,
            })),
        );
        assert!(matches!(outcome, Outcome::Remembered(_)), "{outcome:?}");
    }

    fn change_people_and_grants(&mut self) {
        let mut commands = vec![Command::CreateTenant(Tenant {
            id: tenant(),
            name: "t".to_owned(),
            created_at: Millis(1),
        })];
        for n in 0..3 {
            let person = Person::of_author(&author(n), &format!("person {n}"), PersonKind::Person, Millis(1));
            let edit = PersonEdit {
                groups: Some(vec!["g".to_owned()]),
                readmit: n == 1,
                ..PersonEdit::default()
            };
            let changes = [
                PeopleChange::Add(person.clone(), vec![author(n)]),
                PeopleChange::NoteUse(vec![(author(n), None)]),
                PeopleChange::Remove(person.id.clone()),
                PeopleChange::Edit(person.id, edit),
            ];
            commands.extend(changes.map(|change| {
                Command::ChangePeople(
                    ChangePeople {
                        tenant: tenant(),
                        change,
                    }
                    .into(),
                )
            }));
            for version in 0..=u64::from(n) {
                let record = SignInRecord {
                    version: version + 1,
                    expires_at: Millis(Millis::DAY),
                    value: "{}".to_owned(),
                };
                let change = ChangeSignIn {
                    kind: "grant".to_owned(),
                    name: n.to_string(),
                    expected: Some(version),
                    value: (version < 2).then_some(record),
                    kept_max: 2,
                    event: Some((tenant(), "grant.created".to_owned())),
                };
                commands.push(Command::ChangeSignIn(change.into()));
            }
        }
        for command in commands {
            let outcome = self.sites.apply(0, command);
            assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
        }
    }
}

#[test]
fn record_log() {
    use Op::*;
    use proptest::strategy::ValueTree as _;
    let ops = [
        Store, Say, Say, Edit, Edit, Edit, Supersede, Delete, Delete, Clear, Untrash, Untrash, Empty, Erase, Retention,
        Backup, Backup, Restore, Restore, Undo, Pull, Settle,
    ];
    let (mut log, mut runner) = (Vec::new(), TestRunner::deterministic());
    for history in 0..16 {
        let mut run = Run::new(Fault::None);
        if history == 0 {
            run.change_people_and_grants();
        }
        for _ in 0..70 {
            let choice = (0..ops.len() + 14, 0..3usize, any::<u8>(), 0..3u8, super::step());
            let (op, site, n, by, other) = choice.new_tree(&mut runner).unwrap().current();
            let site = site % 2;
            AUTHOR.set(by);
            match op.checked_sub(ops.len()) {
                None => drop(run.step(ops[op], site, n)),
                Some(0) => run.erase_selected(site, Selector::Author(&author(n))),
                Some(1) => run.erase_selected(
                    site,
                    Selector::Session {
                        project: None,
                        id: &format!("s{}", n % 3),
                    },
                ),
                Some(2) => run.sites.step(
                    site,
                    &Step::Clear {
                        target: n % 5,
                        rows_max: 200,
                    },
                ),
                Some(3..7) => run.curate(site, n),
                Some(_) => run.sites.step(site, &other),
            }
        }
        log.extend(LOGS.take().into_values().flatten());
    }
    std::fs::write(std::env::var("LOG").unwrap(), log).unwrap();
}
