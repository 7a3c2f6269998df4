// `record.sh` adds this to the random command tests of a release from format 5 on, so it uses their paths. It records the
// release's own removal tests, and then random histories.

use std::sync::Mutex;

use waggle_domain::cluster::people::{ChangePeople, PeopleChange, Person, PersonKind};
use waggle_domain::graph::removal::HiddenPassages;
use waggle_domain::state::command::Entry;
use waggle_domain::state::curation::{Curate, CurateNotes, NoteChange, is_curated};
use waggle_domain::state::outcome::Applied;

/// The finished logs, and by the address of a site's tables, its log and the digest at that log's end.
static LOGS: Mutex<(Vec<u8>, BTreeMap<usize, (Vec<u8>, u64)>)> = Mutex::new((Vec::new(), BTreeMap::new()));

/// A site's log ends when a test changes its tables directly, or applies an entry that no replica could decode.
pub(crate) fn recording(model: &mut Model, entry: &Entry) -> Applied {
    let (finished, open) = &mut *LOGS.lock().unwrap();
    let (site, before) = (std::ptr::from_ref(model).addr(), digest(model));
    if model.rows().next().is_none() {
        finished.extend(open.insert(site, (vec![0; 12], before)).unwrap_or_default().0);
    }
    let bytes = waggle_proto::log::encode_entry(entry);
    let decoded = waggle_proto::log::decode_entry(&bytes);
    let applied = waggle_domain::apply::apply(model, decoded.as_ref().unwrap_or(entry));
    if let Some((log, end)) = open.get_mut(&site).filter(|(_, end)| *end == before && decoded.is_ok()) {
        *end = digest(model);
        log.extend((bytes.len() as u32).to_le_bytes());
        log.extend(bytes);
        log.extend(end.to_le_bytes());
    }
    applied
}

impl Run {
    /// A new turn makes the curator retire an earlier note.
    fn retire_note(&mut self, site: usize, n: u8) {
        let Some(note) = memories(&self.sites.models[site]).into_iter().rfind(is_curated) else {
            return;
        };
        let mut said = self.statement(n, true);
        said.memories.clear();
        (said.scope.project, said.namespace) = (note.scope.project.clone(), note.namespace.clone());
        let (mut remember, turn) = (*said.clone(), said.turns[0].id);
        self.sites.apply(site, Command::Remember(said));
        remember.turns.clear();
        let notes = CurateNotes {
            curate: Curate {
                remember,
                turns: vec![turn],
                progress: None,
                links: Vec::new(),
                retired: Vec::new(),
            },
            reworded: Vec::new(),
            changes: vec![(note.id, NoteChange::RetireBy(turn))],
        };
        self.sites.apply(site, Command::CurateNotes(Box::new(notes)));
    }

    /// The peer reports a deleted memory's passage, and an erasure by text.
    fn take_notices(&mut self, site: usize, n: u8) {
        let said = self.statement(n, true);
        let statements = Vec::from_iter((n % 2 == 0).then_some(said.memories[0].statement.exact));
        let hidden = HiddenPassages::new(said.scope.project.to_lowercase(), said.turns[0].id, statements);
        self.sites.apply(site, Command::Remember(said));
        self.sites.federate(site, 1 - site, Action::Hide(vec![hidden]));
        self.sites.federate(site, 1 - site, Action::NoteSearch(Millis(1_000_000 + i64::from(n))));
    }

    fn add_and_remove_person(&mut self) {
        let (id, name, created_at) = (tenant(), "t".to_owned(), Millis(1));
        let created = waggle_domain::cluster::meta::Tenant { id, name, created_at };
        self.sites.apply(0, Command::CreateTenant(created));
        let author = waggle_domain::base::id::Principal("user:1".to_owned());
        let person = Person::of_author(&author, "person", PersonKind::Person, created_at);
        for change in [PeopleChange::Add(person.clone(), vec![author]), PeopleChange::Remove(person.id)] {
            let change = ChangePeople { tenant: tenant(), change };
            let outcome = self.sites.apply(0, Command::ChangePeople(change.into()));
            assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
        }
    }
}

/// Tests run in the order of their names, so this is the last.
#[test]
fn write_log() {
    use Op::*;
    use proptest::strategy::ValueTree as _;
    let ops = [
        Store, Say, Say, Edit, Edit, Supersede, Delete, Delete, Clear, Untrash, Untrash, Empty, Erase, Retention, Backup,
        Restore, Undo, Pull, Settle, Repeat, Curate, Curate,
    ];
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    for history in 0..12 {
        let mut run = Run::new(Fault::None, [true, history % 4 > 0]);
        if history == 0 {
            run.add_and_remove_person();
        }
        for _ in 0..60 {
            let choice = (0..ops.len() + 12, 0..2usize, any::<u8>(), super::step());
            let (op, site, n, other) = choice.new_tree(&mut runner).unwrap().current();
            match op.checked_sub(ops.len()) {
                None => drop(run.step(ops[op], site, n)),
                Some(0) => {
                    let author = waggle_domain::base::id::Principal(format!("key:{}", n % 3));
                    let targets = leader::select(run.sites.rows(site), Selector::Author(&author));
                    run.erasure(site, ErasureStep::Remove(targets));
                }
                Some(1) => {
                    let session = format!("s{}", n % 3);
                    run.clear_in_steps(site, ClearTarget::Session { project: None, session });
                }
                Some(2 | 3) => run.retire_note(site, n),
                Some(4) => run.take_notices(site, n),
                Some(_) => run.sites.step(site, &other),
            }
        }
    }
    let (mut log, open) = std::mem::take(&mut *LOGS.lock().unwrap());
    log.extend(open.into_values().flat_map(|(log, _)| log));
    std::fs::write(std::env::var("LOG").unwrap(), log).unwrap();
}
