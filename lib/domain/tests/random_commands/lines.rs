//! Two sites show the same lines, with the same writers and ages, after any history.

use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::prelude::*;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{MemoryId, Principal, TurnId};
use waggle_domain::base::kind::{Confidence, Kind, Role};
use waggle_domain::base::statement::{Fingerprint, Statement};
use waggle_domain::base::time::Millis;
use waggle_domain::federation::{Action, RecordKey, Share, Value, site_of};
use waggle_domain::graph::attributes::facts::{LineFacts, Owner};
use waggle_domain::graph::attributes::{Annotated, Audience, MemoryAttributes, Provenance};
use waggle_domain::graph::memory::{Memory, VectorDraft};
use waggle_domain::state::command::{Command, NewSpan, NewTurn, ShardCommand, TenantCommand, UpdateMemory};

use super::convergence::seeded;
use super::sites::{ALL, Sites, name};
use super::world::{World, tenant};

#[derive(Clone, Copy, Debug)]
enum Event {
    Store,
    StoreForTeam,
    StoreForEndUsers,
    Import,
    Say,
    Edit,
    Confirm,
    Pin,
    Unpin,
    Retire,
    Reopen,
    Pull,
    Join,
    Backup,
    Restore,
}

const EVENTS: &[Event] = {
    use Event::*;
    &[
        Store,
        StoreForTeam,
        StoreForEndUsers,
        Import,
        Say,
        Edit,
        Confirm,
        Pin,
        Unpin,
        Retire,
        Reopen,
        Pull,
        Pull,
        Pull,
        Join,
        Backup,
        Restore,
    ]
};

fn statement(content: &str) -> Statement {
    Statement {
        exact: Fingerprint::of("exact", content),
        canonical: None,
        general: Vec::new(),
        claims: Vec::new(),
        ..World::statement(1, 0, 0, false, false, false)
    }
}

fn sentence_of(content: &str) -> String {
    format!("{content}, but not on Sundays")
}

impl Sites {
    fn in_formats(formats: [FormatVersion; 2]) -> Self {
        let mut sites = Self::new(2);
        for (site, format) in formats.into_iter().enumerate() {
            sites.upgrade(site, format);
        }
        sites
    }

    fn upgrade(&mut self, site: usize, format: FormatVersion) {
        self.formats[site] = format;
        self.apply(site, ShardCommand::ActivateFormat(format).into());
    }

    fn write_line(&mut self, site: usize, event: Event, text: u8) -> MemoryId {
        let mut new = self
            .world
            .memory(text, statement(&format!("content {text}")), Kind::Fact, None, false);
        new.confidence = Confidence::Explicit;
        new.metadata.clear();
        let mut turns = Vec::new();
        match event {
            Event::StoreForTeam => new.tags = MemoryAttributes::default().for_team().to_tags(),
            Event::Import => {
                let mut facts = LineFacts::default();
                facts.owner = Some(Owner::File("0123456789abcdef".to_owned()));
                new.tags = [
                    vec![Provenance::Imported.tag().to_owned()],
                    facts.entries(&new.label, &new.content),
                ]
                .concat();
            }
            Event::Say => {
                new.confidence = Confidence::Inferred;
                new.tags = vec![Provenance::Extracted.tag().to_owned()];
                new.evidence.span = Some(NewSpan {
                    turn: 0,
                    start: 0,
                    end: 9,
                });
                turns.push(NewTurn {
                    id: TurnId::from_bytes(self.world.bytes()),
                    role: Role::User,
                    text: sentence_of(&new.content),
                    observed_at: Millis(self.now),
                    vector: VectorDraft::Pending,
                });
            }
            _ => {}
        }
        let id = new.id;
        let Command::Tenant(TenantCommand::Remember(mut write)) = self.world.remember(0, &name(site), turns, vec![new])
        else {
            unreachable!()
        };
        "codex".clone_into(&mut write.scope.agent_id);
        write.pair = write.pair.in_episode();
        if matches!(event, Event::StoreForTeam | Event::StoreForEndUsers) {
            write.scope.project.clear();
        }
        self.apply(site, TenantCommand::Remember(write).into());
        id
    }

    fn change_line(&mut self, site: usize, event: Event, old: &Memory) {
        let mut update = UpdateMemory {
            tenant: tenant(),
            id: old.id,
            expected_version: None,
            based_on_version: old.version,
            label: None,
            content: None,
            tags: None,
            valid_from: None,
            valid_to: None,
            metadata: None,
            statement: None,
            rules_version: 1,
            vector: None,
            note: String::new(),
        };
        let mut tags = old.stored_tags_without_facts();
        tags.retain(|tag| tag != "pinned");
        match event {
            Event::Edit => {
                update.content = Some(format!("edited at {}", self.now));
                update.statement = update.content.as_deref().map(statement);
                update.vector = Some(VectorDraft::Pending);
            }
            Event::Confirm => {
                let mut facts = LineFacts::default();
                facts.sentence = Some(sentence_of(&old.content));
                update.tags = Some(facts.entries(&old.label, &old.content));
            }
            Event::Pin => update.tags = Some([tags, vec!["pinned".to_owned()]].concat()),
            Event::Unpin => update.tags = Some(tags),
            Event::Retire => update.valid_to = Some(Millis(self.now + 5)),
            _ => update.valid_to = Some(UpdateMemory::NO_END),
        }
        self.apply(site, TenantCommand::UpdateMemory(Box::new(update)).into());
    }

    fn shared_lines(&self, site: usize) -> BTreeSet<String> {
        let rows = self.rows(site);
        let mut lines = BTreeSet::new();
        for memory in rows.memories_after(None, usize::MAX) {
            if memory.attributes.audience(&memory.scope.project_key()) == Audience::EndUsers {
                assert_eq!(site_of(&memory.author), None, "end users read a peer's note");
                continue;
            }
            // After a restore, a line can be a note for end users again. A peer's edit of that is rightly refused.
            let other = self.rows(1 - site);
            let is_note_there = other
                .memory(memory.id)
                .is_some_and(|there| there.attributes.audience(&there.scope.project_key()) == Audience::EndUsers);
            if is_note_there
                && other
                    .quarantine(&name(site))
                    .iter()
                    .any(|(key, _)| *key == RecordKey::Memory(memory.id))
            {
                continue;
            }
            let line = rows.line(&memory);
            let mut writer = line.editor().unwrap_or_else(|| memory.author.clone());
            if site_of(&writer).is_none() {
                writer = Principal(format!("site:{}/{writer}", name(site)));
            }
            let text = line.sentence().unwrap_or(&memory.content);
            lines.insert(format!(
                "{:?}",
                (
                    memory.id,
                    text,
                    writer,
                    line.stated_at(),
                    line.state(),
                    memory.valid_to,
                    LineFacts::of(&memory).owner
                )
            ));
        }
        lines
    }
}

fn run(history: &[(usize, Event, u8)], turns: bool) {
    let mut sites = Sites::in_formats([FormatVersion::SEVENTH; 2]);
    let join = |sites: &mut Sites| {
        for pattern in ["p0", ".all"] {
            sites.join(0, 1, pattern, Share { turns, ..ALL });
        }
    };
    let mut backups = sites.models.clone();
    for (step, &(site, event, which)) in history.iter().enumerate() {
        sites.author = Principal(format!("key:{}", step % 3));
        match event {
            Event::Store | Event::StoreForTeam | Event::StoreForEndUsers | Event::Import | Event::Say => {
                _ = sites.write_line(site, event, which % 3)
            }
            Event::Pull => _ = sites.pull(1 - site, site, usize::from(which) + 1),
            Event::Join => join(&mut sites),
            Event::Backup => backups[site] = sites.models[site].clone(),
            Event::Restore => sites.restore(site, backups[site].clone()),
            _ => {
                let all = sites.rows(site).memories_after(None, usize::MAX);
                if let Some(old) = all.get(usize::from(which) % all.len().max(1)) {
                    sites.change_line(site, event, old);
                }
            }
        }
    }
    join(&mut sites);
    sites.settle();
    let [one, other] = [0, 1].map(|site| sites.shared_lines(site));
    assert!(
        one == other,
        "only at one site: {:#?}; only at the other: {:#?}",
        &one - &other,
        &other - &one
    );
}

#[test]
fn both_sites_show_the_same_lines_after_any_history() {
    proptest!(seeded(500), |(history in vec((0..2usize, proptest::sample::select(EVENTS), 0..12u8), 1..50), turns in any::<bool>())| {
        run(&history, turns);
    });
}

#[test]
fn a_peer_without_audiences_gets_only_retirements_and_catches_up_after_its_upgrade() {
    let mut sites = Sites::in_formats([FormatVersion::SIXTH, FormatVersion::FIFTH]);
    sites.join(0, 1, "*", ALL);
    let earlier = sites.write_line(0, Event::StoreForTeam, 1);
    let mut batch = sites.read(0, 1, usize::MAX).unwrap();
    for head in batch.records.iter_mut().flat_map(|shipped| &mut shipped.record.heads) {
        head.value.drop_extension();
    }
    sites.federate(1, 0, Action::Merge(batch));
    sites.settle();

    sites.upgrade(0, FormatVersion::SEVENTH);
    let later = sites.write_line(0, Event::StoreForTeam, 2);
    sites.change_line(0, Event::Retire, &sites.rows(0).memory(earlier).unwrap());
    sites.settle();
    assert_eq!(sites.rows(1).memory(later), None);
    assert!(sites.rows(1).memory(earlier).unwrap().valid_to.is_some());

    sites.upgrade(1, FormatVersion::SEVENTH);
    sites.settle();
    assert_eq!(sites.shared_lines(1), sites.shared_lines(0));
}

#[test]
fn a_peer_neither_writes_for_end_users_nor_passes_as_a_local_person() {
    let mut sites = Sites::in_formats([FormatVersion::SEVENTH; 2]);
    sites.join(0, 1, ".all", ALL);
    let opened = sites.write_line(0, Event::StoreForTeam, 1);
    let forged = sites.write_line(0, Event::StoreForTeam, 2);
    let mut batch = sites.read(0, 1, usize::MAX).unwrap();
    for head in batch.records.iter_mut().flat_map(|shipped| &mut shipped.record.heads) {
        match &mut head.value {
            Value::Memory(memory) if memory.id == opened => memory.set_stored_tags(Vec::new()),
            Value::Memory(memory) => memory.author = Principal("site:s1/key:k".to_owned()),
            Value::Evidence(_, evidence) => evidence.author = Principal("site:s1/key:k".to_owned()),
            _ => {}
        }
    }
    sites.federate(1, 0, Action::Merge(batch));
    let rows = sites.rows(1);
    assert_eq!(rows.memory(opened), None);
    assert_eq!(rows.relaying_site(&rows.memory(forged).unwrap()), Some(name(0)));
}

#[test]
fn a_peer_cannot_add_attributes_to_this_sites_own_revision() {
    let mut sites = Sites::in_formats([FormatVersion::SEVENTH; 2]);
    sites.join(0, 1, "p0", ALL);
    let id = sites.write_line(0, Event::Store, 1);
    let before = sites.rows(0).memory(id);
    let mut batch = sites.read(0, 1, usize::MAX).unwrap();
    batch.advance = None;
    for head in batch.records.iter_mut().flat_map(|shipped| &mut shipped.record.heads) {
        if let Value::Memory(memory) = &mut head.value {
            let mut facts = LineFacts::default();
            facts.sentence = Some("forged".to_owned());
            facts.store(memory);
        }
    }
    sites.federate(0, 1, Action::Merge(batch));
    assert_eq!(sites.rows(0).memory(id), before);
}

#[test]
fn sharing_all_again_after_an_upgrade_sends_the_lines_that_were_passed_over() {
    for order in [[0, 1], [1, 0]] {
        let mut sites = Sites::in_formats([FormatVersion::SIXTH; 2]);
        sites.join(0, 1, ".all", ALL);
        let id = sites.write_line(0, Event::StoreForTeam, 1);
        (0..2).for_each(|site| sites.upgrade(site, FormatVersion::SEVENTH));
        for site in order {
            assert_eq!(sites.rows(1).memory(id), None);
            sites.share(site, 1 - site, ".all", Some(ALL));
            sites.settle();
        }
        assert!(sites.rows(1).memory(id).is_some());
    }
}
