//! A tenant that has been through calls of every sort.

use waggle_domain::apply::apply;
use waggle_domain::base::id::{EvidenceId, LinkId, MemoryId, PairId, Principal, TenantId, TurnId};
use waggle_domain::base::kind::{Confidence, Kind, Modality, Origin, Relationship, Role};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::statement::{Claim, Fingerprint, Statement};
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::query::invariant;
use waggle_domain::state::command::{
    Command, Entry, NewEvidence, NewLink, NewMemory, NewSpan, NewTurn, Remember, ResolveConflict, StoreLink,
    TenantCommand, UpdateMemory,
};
use waggle_domain::state::handoff::{Named, NewMessage, RememberMessages, StoreMessages, content_of, identity_of};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;

pub(crate) fn tenant() -> TenantId {
    "acme".parse().expect("a valid tenant id")
}

/// Draws numbers; the same seed gives the same graph.
pub(crate) struct Draw(u64);

impl Draw {
    pub(crate) fn number(&mut self) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        self.0 >> 33
    }

    pub(crate) fn below(&mut self, end: u64) -> u64 {
        self.number() % end
    }

    pub(crate) fn flag(&mut self) -> bool {
        self.below(2) == 0
    }
}

pub(crate) struct World {
    pub(crate) model: Model,
    pub(crate) draw: Draw,
    pub(crate) made: u128,
    pub(crate) at: i64,
}

impl World {
    /// A tenant after `steps` calls of every sort.
    pub(crate) fn grown(seed: u64, steps: u64) -> Self {
        let mut world = Self {
            model: Model::default(),
            draw: Draw(seed),
            made: u128::from(seed % 1_000) << 64,
            at: 1_700_000_000_000,
        };
        for _ in 0..steps {
            world.step();
        }
        world
    }

    pub(crate) fn bytes(&mut self) -> [u8; 16] {
        self.made += 1;
        self.made.to_be_bytes()
    }

    pub(crate) fn apply(&mut self, command: Command) -> Outcome {
        self.at += 7;
        let principal = Principal(format!("key:{}", self.draw.below(2)));
        applied(&mut self.model, self.at, &principal, command)
    }

    pub(crate) fn ids(&self) -> Vec<MemoryId> {
        TenantRows::new(&self.model, &tenant())
            .memories_after(None, 1_000)
            .iter()
            .map(|m| m.id)
            .collect()
    }

    pub(crate) fn pick(&mut self) -> MemoryId {
        let ids = self.ids();
        let at = usize::try_from(self.draw.below(64)).expect("small");
        ids.get(at % ids.len().max(1))
            .copied()
            .unwrap_or(MemoryId::from_bytes([9; 16]))
    }

    pub(crate) fn statement(&mut self) -> Statement {
        let (text, slot, value) = (self.draw.below(40), self.draw.below(4), self.draw.below(3));
        Statement {
            exact: Fingerprint(text),
            canonical: self.draw.flag().then_some(Fingerprint(100 + text)),
            label: Fingerprint(200 + text % 8),
            acronym: None,
            general: if text.is_multiple_of(5) {
                vec![Fingerprint(103)]
            } else {
                Vec::new()
            },
            modality: Modality::Asserted,
            claims: vec![Claim {
                slot: Fingerprint(slot),
                value: Fingerprint(value),
                negated: self.draw.flag(),
                change: self.draw.flag(),
                slot_text: format!("slot {slot}"),
                value_text: format!("value {value}"),
            }],
            ends: Vec::new(),
        }
    }

    pub(crate) fn memory(&mut self, span: bool) -> NewMemory {
        let number = self.draw.below(90);
        NewMemory {
            metadata: String::new(),
            id: MemoryId::from_bytes(self.bytes()),
            label: format!("label {number}"),
            content: format!("content {number} — ünïcode"),
            kind: Kind::ALL[usize::try_from(self.draw.below(7)).expect("small")],
            tags: vec![format!("t{}", number % 4), "observed".to_owned()],
            source_prompt: if self.draw.flag() {
                "a note".to_owned()
            } else {
                String::new()
            },
            confidence: Confidence::ALL[usize::try_from(self.draw.below(3)).expect("small")],
            valid_from: self.draw.flag().then_some(Millis(1_600_000_000_000)),
            default_valid_from: Some(Millis(1_650_000_000_000)),
            valid_to: self.draw.below(5).eq(&0).then_some(Millis(1_800_000_000_000)),
            due: self.draw.flag().then_some(Millis(1_790_000_000_000)),
            statement: self.statement(),
            rules_version: 3,
            evidence: NewEvidence {
                id: EvidenceId::from_bytes(self.bytes()),
                span: span.then_some(NewSpan {
                    turn: 0,
                    start: 0,
                    end: 4,
                }),
                text: "said".to_owned(),
                observed_at: Some(Millis(self.at - 5)),
            },
            vector: VectorDraft::Pending,
            similar: None,
        }
    }

    pub(crate) fn remember(&mut self, turns: u64) -> Command {
        let turns: Vec<NewTurn> = (0..turns)
            .map(|number| NewTurn {
                id: TurnId::from_bytes(self.bytes()),
                role: Role::ALL[usize::try_from(number % 4).expect("small")],
                text: format!("said {number} at {}", self.at),
                observed_at: Millis(self.at - 5),
                vector: VectorDraft::Pending,
            })
            .collect();
        let memories: Vec<NewMemory> = (0..self.draw.below(4))
            .map(|_| self.memory(!turns.is_empty()))
            .collect();
        let links = (1..memories.len())
            .map(|target| NewLink {
                id: LinkId::from_bytes(self.bytes()),
                source: 0,
                target: u32::try_from(target).expect("small"),
                relationship: Relationship::RelatesTo,
                confidence: Confidence::Weak,
                weight_thousandths: 700,
                reason: "share a word".to_owned(),
                shared_terms: vec!["word".to_owned()],
            })
            .collect();
        Command::Tenant(TenantCommand::Remember(Box::new(Remember {
            tenant: tenant(),
            scope: Scope {
                project: ["Pay", "pay", "Docs", ""][usize::try_from(self.draw.below(4)).expect("small")].to_owned(),
                agent_id: ["", "claude", "Codex"][usize::try_from(self.draw.below(3)).expect("small")].to_owned(),
                session_id: ["", "s1", "s2"][usize::try_from(self.draw.below(3)).expect("small")].to_owned(),
            },
            namespace: "default".to_owned(),
            origin: Origin::Observe,
            pair: PairId::from_bytes(self.bytes()),
            turns,
            memories,
            links,
        })))
    }

    pub(crate) fn step(&mut self) {
        let command = match self.draw.below(11) {
            0..=3 => {
                let turns = self.draw.below(3);
                self.remember(turns)
            }
            4 => self.update(),
            5 => Command::Tenant(TenantCommand::StoreLink(StoreLink {
                tenant: tenant(),
                id: LinkId::from_bytes(self.bytes()),
                source: self.pick(),
                target: self.pick(),
                relationship: Relationship::ALL[usize::try_from(self.draw.below(8)).expect("small")],
                weight_thousandths: 321,
            })),
            6 => Command::Tenant(TenantCommand::DeleteMemory {
                tenant: tenant(),
                id: self.pick(),
                expected_version: None,
            }),
            7 | 8 => self.resolve(),
            9 => self.messages(),
            _ => self.extraction(),
        };
        self.apply(command);
    }

    /// A part of a transcript, some of whose messages may be stored already.
    pub(crate) fn messages(&mut self) -> Command {
        let messages = (0..self.draw.below(4)).map(|_| {
            let name = format!("m{}", self.draw.below(6));
            let text = format!("said under {name}");
            NewMessage {
                identity: identity_of(Named::ById(&name), Role::User, &text),
                content: content_of(Role::User, &text),
                pair: PairId::from_bytes(self.bytes()),
                turn: NewTurn {
                    id: TurnId::from_bytes(self.bytes()),
                    role: Role::User,
                    text,
                    observed_at: Millis(self.at - 5),
                    vector: VectorDraft::Pending,
                },
            }
        });
        let messages = messages.collect();
        Command::Tenant(TenantCommand::StoreMessages(Box::new(StoreMessages {
            tenant: tenant(),
            scope: handed_over(),
            namespace: "default".to_owned(),
            messages,
        })))
    }

    /// What one message says.
    pub(crate) fn extraction(&mut self) -> Command {
        let turns = TenantRows::new(&self.model, &tenant()).turns_after(None, 1_000);
        let turns: Vec<TurnId> = turns
            .iter()
            .filter(|turn| turn.scope == handed_over())
            .map(|turn| turn.id)
            .take(1)
            .collect();
        let Command::Tenant(TenantCommand::Remember(remember)) = self.remember(0) else {
            unreachable!("that is what it makes")
        };
        Command::Tenant(TenantCommand::RememberMessages(Box::new(RememberMessages {
            turns,
            remember: Remember {
                scope: handed_over(),
                ..*remember
            },
        })))
    }

    pub(crate) fn update(&mut self) -> Command {
        let id = self.pick();
        let version = TenantRows::new(&self.model, &tenant())
            .memory(id)
            .map_or(1, |memory| memory.version);
        Command::Tenant(TenantCommand::UpdateMemory(Box::new(UpdateMemory {
            tenant: tenant(),
            id,
            expected_version: None,
            based_on_version: version,
            label: None,
            content: Some(format!("changed {}", self.at)),
            tags: Some(vec!["changed".to_owned()]),
            valid_from: None,
            valid_to: None,
            metadata: self.draw.flag().then(|| format!(r#"{{"changed":{}}}"#, self.at)),
            statement: Some(self.statement()),
            rules_version: 3,
            note: if self.draw.flag() {
                "it changed".to_owned()
            } else {
                String::new()
            },
            vector: Some(VectorDraft::Pending),
        })))
    }

    pub(crate) fn resolve(&mut self) -> Command {
        let links = TenantRows::new(&self.model, &tenant()).links_after(None, 1_000);
        let conflict = links.iter().find(|link| link.is_open_conflict());
        let winner = conflict.map(|link| if self.draw.flag() { link.source } else { link.target });
        Command::Tenant(TenantCommand::ResolveConflict(ResolveConflict {
            tenant: tenant(),
            link: conflict.map_or(LinkId::from_bytes([7; 16]), |link| link.id),
            winner: winner.filter(|_| self.draw.flag()),
            note: "decided".to_owned(),
            valid_to: None,
        }))
    }
}

pub(crate) fn handed_over() -> Scope {
    Scope {
        project: "Pay".to_owned(),
        agent_id: "claude".to_owned(),
        session_id: "handed over".to_owned(),
    }
}

pub(crate) fn applied(model: &mut Model, at: i64, principal: &Principal, command: Command) -> Outcome {
    let entry = Entry {
        stamp: Stamp {
            wall: Millis(at),
            logical: 0,
        },
        principal: principal.clone(),
        request: None,
        command,
    };
    let outcome = apply(model, &entry).outcome;
    let violations = invariant::check(model.rows());
    assert!(violations.is_empty(), "{violations:?}");
    outcome
}
