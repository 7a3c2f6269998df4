//! Turns steps into commands that meet what earlier ones made.

use waggle_domain::base::id::{EvidenceId, Item, LinkId, MemoryId, MessageId, PairId, TenantId, TurnId};
use waggle_domain::base::kind::{Confidence, Kind, Modality, Origin, Relationship, Role};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::statement::{Claim, Fingerprint, StatedEnd, Statement};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::{Vector, VectorDraft};
use waggle_domain::graph::record::Record;
use waggle_domain::state::clear::{Clear, ClearPoint, ClearTarget};
use waggle_domain::state::command::{
    AttachVectors, Canonicalize, Command, LateVector, NewEvidence, NewLink, NewMemory, NewSpan, NewTurn, NoteUse,
    Remember, ResolveConflict, StoreLink, TenantCommand, UpdateLink, UpdateMemory,
};
use waggle_domain::state::handoff::{NewMessage, RememberMessages, StoreMessages};
use waggle_domain::state::import::prepare::Preparation;
use waggle_domain::state::import::{ImportRecords, ImportStrategy};

use super::Step;

pub(crate) fn tenant() -> TenantId {
    "acme".parse().expect("a valid tenant id")
}

/// Makes ids in order, and remembers what exists.
#[derive(Default)]
pub(crate) struct World {
    pub(crate) counter: u128,
    pub(crate) memories: Vec<MemoryId>,
    pub(crate) links: Vec<LinkId>,
    /// What the tenant holds, and what an earlier export had.
    pub(crate) records: Vec<Record>,
    pub(crate) older: Vec<Record>,
    /// Turns of handed-off messages, with project and session.
    pub(crate) handed_off: Vec<(TurnId, u8, u8)>,
    /// A clearing that is not over.
    pub(crate) clearing: Option<(ClearTarget, ClearPoint)>,
}

impl World {
    pub(crate) fn bytes(&mut self) -> [u8; 16] {
        self.counter += 1;
        self.counter.to_be_bytes()
    }

    pub(crate) fn pick<T: Copy>(from: &[T], which: u8) -> Option<T> {
        from.get(usize::from(which) % from.len().max(1)).copied()
    }

    pub(crate) fn statement(text: u8, slot: u8, value: u8, negated: bool, change: bool, ends: bool) -> Statement {
        let slot_text = format!("slot {slot}");
        let value_text = format!("value {value}");
        let claim = Claim {
            slot: Fingerprint::of("slot", &slot_text),
            value: Fingerprint::of("value", &value_text),
            negated,
            change,
            slot_text,
            value_text,
        };
        let ended = StatedEnd {
            slot: claim.slot,
            value: Fingerprint::of("value", &format!("value {}", (value + 1) % 3)),
            at: None,
            value_text: "an older value".to_owned(),
        };
        Statement {
            exact: Fingerprint::of("exact", &format!("{text}-{slot}-{value}-{negated}")),
            canonical: Some(Fingerprint::of(
                "canonical",
                &format!("{}-{slot}-{value}-{negated}", text / 2),
            )),
            label: Fingerprint::of("label", &text.to_string()),
            acronym: None,
            general: if text.is_multiple_of(3) {
                vec![Fingerprint::of("canonical", &format!("0-{slot}-{value}-{negated}"))]
            } else {
                Vec::new()
            },
            modality: if text == 11 {
                Modality::Hedged
            } else {
                Modality::Asserted
            },
            claims: vec![claim],
            ends: if ends { vec![ended] } else { Vec::new() },
        }
    }

    pub(crate) fn memory(
        &mut self,
        text: u8,
        statement: Statement,
        kind: Kind,
        span: Option<NewSpan>,
        pending: bool,
    ) -> NewMemory {
        let vector = Vector {
            model: "m".to_owned(),
            scale_bits: 1.0f32.to_bits(),
            components: vec![1, 2, 3],
        };
        let id = MemoryId::from_bytes(self.bytes());
        self.memories.push(id);
        NewMemory {
            id,
            label: format!("label {text}"),
            content: format!("content {text}"),
            kind,
            tags: vec![format!("t{}", text % 3)],
            source_prompt: String::new(),
            metadata: if text.is_multiple_of(4) {
                format!(r#"{{"text":{text}}}"#)
            } else {
                String::new()
            },
            confidence: Confidence::Inferred,
            valid_from: None,
            default_valid_from: None,
            valid_to: None,
            due: None,
            statement,
            rules_version: 1,
            evidence: NewEvidence {
                id: EvidenceId::from_bytes(self.bytes()),
                span,
                text: format!("content {text}"),
                observed_at: None,
            },
            vector: if pending {
                VectorDraft::Pending
            } else {
                VectorDraft::Ready(vector)
            },
            similar: None,
        }
    }

    pub(crate) fn remember(
        &mut self,
        project: u8,
        session: &str,
        turns: Vec<NewTurn>,
        memories: Vec<NewMemory>,
    ) -> Command {
        let links = (1..memories.len())
            .map(|target| NewLink {
                id: LinkId::from_bytes(self.bytes()),
                source: 0,
                target: u32::try_from(target).expect("few memories"),
                relationship: Relationship::RelatesTo,
                confidence: Confidence::Inferred,
                weight_thousandths: 1_000,
                reason: "said together".to_owned(),
                shared_terms: Vec::new(),
            })
            .collect();
        Command::Tenant(TenantCommand::Remember(Box::new(Remember {
            tenant: tenant(),
            scope: Scope {
                project: format!("P{project}"),
                agent_id: "a".to_owned(),
                session_id: session.to_owned(),
            },
            namespace: "default".to_owned(),
            origin: Origin::Observe,
            pair: PairId::from_bytes(self.bytes()),
            turns,
            memories,
            links,
        })))
    }

    pub(crate) fn command(&mut self, step: &Step) -> Option<Command> {
        Some(match step {
            Step::Store {
                project,
                text,
                slot,
                value,
                negated,
                change,
                ends,
                kind,
                pending,
            } => {
                let statement = Self::statement(*text, *slot, *value, *negated, *change, *ends);
                let kind = Kind::from_number(kind + 1)?;
                let memory = self.memory(*text, statement, kind, None, *pending);
                self.remember(*project, "", Vec::new(), vec![memory])
            }
            Step::Say {
                project,
                session,
                texts,
            } => {
                let turn = NewTurn {
                    id: TurnId::from_bytes(self.bytes()),
                    role: Role::User,
                    text: "something was said".to_owned(),
                    observed_at: Millis(1_000),
                    vector: VectorDraft::Pending,
                };
                let mut memories = Vec::new();
                for (text, value) in texts {
                    let statement = Self::statement(*text, 0, *value, false, false, false);
                    let span = NewSpan {
                        turn: 0,
                        start: 0,
                        end: 9,
                    };
                    memories.push(self.memory(*text, statement, Kind::Fact, Some(span), false));
                }
                self.remember(*project, &format!("s{session}"), vec![turn], memories)
            }
            Step::HandOff {
                project,
                session,
                messages,
            } => self.hand_off(*project, *session, messages),
            Step::Extract { turns, text, value } => self.extract(turns, *text, *value)?,
            Step::Link { a, b, relationship } => {
                let id = LinkId::from_bytes(self.bytes());
                self.links.push(id);
                Command::Tenant(TenantCommand::StoreLink(StoreLink {
                    tenant: tenant(),
                    id,
                    source: Self::pick(&self.memories, *a)?,
                    target: Self::pick(&self.memories, *b)?,
                    relationship: Relationship::from_number(*relationship)?,
                    weight_thousandths: 500,
                }))
            }
            Step::Resolve { which, winner } => Command::Tenant(TenantCommand::ResolveConflict(ResolveConflict {
                tenant: tenant(),
                link: Self::pick(&self.links, *which)?,
                winner: if *winner == 0 {
                    None
                } else {
                    Self::pick(&self.memories, *winner)
                },
                note: String::new(),
                valid_to: None,
            })),
            Step::Update { which, text, value } => {
                Command::Tenant(TenantCommand::UpdateMemory(Box::new(UpdateMemory {
                    tenant: tenant(),
                    id: Self::pick(&self.memories, *which)?,
                    expected_version: None,
                    based_on_version: 1,
                    label: None,
                    content: Some(format!("content {text}")),
                    tags: None,
                    valid_from: None,
                    valid_to: None,
                    metadata: which.is_multiple_of(3).then(|| format!(r#"{{"changed":{text}}}"#)),
                    statement: Some(Self::statement(*text, 0, *value, false, false, false)),
                    rules_version: 1,
                    note: String::new(),
                    vector: Some(VectorDraft::Pending),
                })))
            }
            Step::Delete { which } => Command::Tenant(TenantCommand::DeleteMemory {
                tenant: tenant(),
                id: Self::pick(&self.memories, *which)?,
                // Sometimes it is another one by then.
                expected_version: which.is_multiple_of(3).then_some(1),
            }),
            Step::Unlink { which } => Command::Tenant(TenantCommand::DeleteLink {
                tenant: tenant(),
                id: Self::pick(&self.links, *which)?,
                expected_version: which.is_multiple_of(3).then_some(1),
            }),
            Step::Weigh { which, weight } => Command::Tenant(TenantCommand::UpdateLink(UpdateLink {
                tenant: tenant(),
                id: Self::pick(&self.links, *which)?,
                expected_version: weight.is_multiple_of(3).then_some(1),
                // Up to 1,275, which is more than a link can weigh.
                weight_thousandths: u32::from(*weight) * 5,
            })),
            Step::Import { strategy, change, keep } => self.import(*strategy, *change, *keep)?,
            Step::Canonicalize { which, canonical } => Command::Tenant(TenantCommand::Canonicalize(Canonicalize {
                tenant: tenant(),
                memories: which
                    .iter()
                    .filter_map(|which| Self::pick(&self.memories, *which))
                    .collect(),
                canonical: Self::pick(&self.memories, *canonical)?,
            })),
            Step::Clear { target, rows_max } => {
                let fresh = match target {
                    0 => ClearTarget::All,
                    1 => ClearTarget::Project("p1".to_owned()),
                    2 => ClearTarget::Session {
                        project: Some("P0".to_owned()),
                        session: "s1".to_owned(),
                    },
                    _ => ClearTarget::Session {
                        project: None,
                        session: format!("s{}", target % 3),
                    },
                };
                let (target, from) = match self.clearing.take() {
                    Some((target, point)) => (target, Some(point)),
                    None => (fresh, None),
                };
                Command::Tenant(TenantCommand::Clear(Clear {
                    tenant: tenant(),
                    target,
                    from,
                    rows_max: u32::from(*rows_max),
                }))
            }
            Step::Use { which, day } => Command::Tenant(TenantCommand::NoteUse(NoteUse {
                tenant: tenant(),
                day: Millis(i64::from(*day) * Millis::DAY),
                // Some of them are gone or merged.
                memories: self
                    .memories
                    .iter()
                    .skip(usize::from(*which % 4))
                    .step_by(3)
                    .copied()
                    .collect(),
            })),
            Step::Attach => Command::Tenant(TenantCommand::AttachVectors(AttachVectors {
                tenant: tenant(),
                items: self
                    .memories
                    .iter()
                    .map(|id| LateVector {
                        item: Item::Memory(*id),
                        text_version: 1,
                        vector: Some(Vector {
                            model: "m".to_owned(),
                            scale_bits: 0,
                            components: vec![0],
                        }),
                    })
                    .collect(),
            })),
        })
    }
}

impl World {
    /// An older export, or the one of this moment, with versions and texts that differ here and there.
    pub(crate) fn import(&mut self, strategy: u8, change: u8, keep: bool) -> Option<Command> {
        let mut records = if change.is_multiple_of(2) {
            self.older.clone()
        } else {
            self.records.clone()
        };
        if keep {
            self.older = self.records.clone();
        }
        for (at, record) in records.iter_mut().enumerate() {
            let differs = (at + usize::from(change)).is_multiple_of(3);
            match record {
                Record::Memory(record) if differs => {
                    record.memory.content = format!("imported {change}");
                    record.memory.version += u32::from(change % 3);
                    record.memory.valid_to = None;
                }
                Record::Link(link) if differs => {
                    link.weight_thousandths = u32::from(change);
                    link.version += u32::from(change % 2);
                }
                _ => {}
            }
        }
        let prepared = Preparation {
            author: None,
            project: change.is_multiple_of(5).then(|| "branch".to_owned()),
            new_ids: change.is_multiple_of(5),
        };
        Some(Command::Tenant(TenantCommand::ImportRecords(Box::new(ImportRecords {
            tenant: tenant(),
            strategy: ImportStrategy::from_number(strategy)?,
            await_vectors: !change.is_multiple_of(7),
            records: records
                .into_iter()
                .filter_map(|record| prepared.prepare(record))
                .collect(),
        }))))
    }

    /// An import of these records as they are.
    pub(crate) fn import_whole(records: Vec<Record>) -> Command {
        Command::Tenant(TenantCommand::ImportRecords(Box::new(ImportRecords {
            tenant: tenant(),
            strategy: ImportStrategy::SkipExisting,
            await_vectors: false,
            records,
        })))
    }

    pub(crate) fn hand_off(&mut self, project: u8, session: u8, messages: &[(u8, u8)]) -> Command {
        let messages = messages
            .iter()
            .map(|(identity, content)| {
                let id = TurnId::from_bytes(self.bytes());
                self.handed_off.push((id, project, session));
                NewMessage {
                    identity: MessageId::from_bytes([*identity; 16]),
                    content: Fingerprint(u64::from(*content)),
                    pair: PairId::from_bytes(self.bytes()),
                    turn: NewTurn {
                        id,
                        role: Role::Assistant,
                        text: "something was handed over".to_owned(),
                        observed_at: Millis(1_000),
                        vector: VectorDraft::Pending,
                    },
                }
            })
            .collect();
        let Command::Tenant(TenantCommand::Remember(remember)) =
            self.remember(project, &format!("s{session}"), Vec::new(), Vec::new())
        else {
            unreachable!("remember makes Remember")
        };
        Command::Tenant(TenantCommand::StoreMessages(Box::new(StoreMessages {
            tenant: remember.tenant,
            scope: remember.scope,
            namespace: remember.namespace,
            messages,
        })))
    }

    /// Some of the turns were never stored, are of another session, or were extracted from: apply must tell.
    pub(crate) fn extract(&mut self, turns: &[u8], text: u8, value: u8) -> Option<Command> {
        let chosen: Vec<_> = turns
            .iter()
            .filter_map(|which| Self::pick(&self.handed_off, *which))
            .collect();
        let (_, project, session) = *chosen.first()?;
        let span = NewSpan {
            turn: 0,
            start: 0,
            end: 9,
        };
        let statement = Self::statement(text, 0, value, false, false, false);
        let memory = self.memory(text, statement, Kind::Decision, Some(span), true);
        let Command::Tenant(TenantCommand::Remember(remember)) =
            self.remember(project, &format!("s{session}"), Vec::new(), vec![memory])
        else {
            unreachable!("remember makes Remember")
        };
        Some(Command::Tenant(TenantCommand::RememberMessages(Box::new(
            RememberMessages {
                turns: chosen.into_iter().map(|(turn, ..)| turn).collect(),
                remember: *remember,
            },
        ))))
    }
}
