//! Two shards, a placement, clients that write, and drivers that come and go; and what must hold after each step.

use std::collections::{BTreeMap, BTreeSet};

use waggle_domain::base::format::FormatRange;
use waggle_domain::base::id::{PairId, RequestId, TenantId, TurnId};
use waggle_domain::base::kind::{Origin, Role};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ClusterId, NodeId, NodeInfo, NodeState, Placement, ShardId, Slot};
use waggle_domain::cluster::placement::check;
use waggle_domain::cluster::placement::moves::{self, Evidence, Move, MoveState};
use waggle_domain::cluster::unit::{MoveId, Unit};
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::state::command::{Command, NewTurn, Remember, Request, ShardCommand, TenantCommand};
use waggle_domain::state::moving::{Chunk, MoveStep, MovedRow, Phase, Progress, Step};
use waggle_domain::state::outcome::{Outcome, Rejection};
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::{Key, ReadTables, Row, ShardKey, typed};

use super::shard::{Random, Shard, phase, tenants};

pub(crate) const A: ShardId = ShardId(1);
pub(crate) const B: ShardId = ShardId(2);

pub(crate) struct World {
    pub(crate) random: Random,
    pub(crate) tenants: [TenantId; 2],
    shards: BTreeMap<ShardId, Shard>,
    pub(crate) placement: Placement,
    first_placement: Placement,
    /// What every driver ever learned of a shard's answers: (move, word).
    answered: BTreeSet<(MoveId, &'static str)>,
    /// Proofs that somebody made: equal rows of a frozen source and a complete target.
    proven: BTreeSet<MoveId>,
    /// Steps on their way.
    flying: Vec<(ShardId, MoveStep)>,
    cursors: Vec<Key>,
    /// Writes that were acknowledged, by request.
    pub(crate) acknowledged: BTreeMap<u32, (TenantId, TurnId, Outcome)>,
    writes: u32,
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        let node = NodeInfo {
            id: NodeId(1),
            address: String::new(),
            zone: String::new(),
            weight: NodeInfo::WEIGHT,
            state: NodeState::Active,
            joined_at: Millis(0),
            incarnation: [0; 16],
            formats: FormatRange::SUPPORTED,
        };
        let placement = Placement::initial(ClusterId([1; 16]), node, 2, 1);
        Self {
            random: Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1),
            tenants: tenants(),
            shards: BTreeMap::from([(A, Shard::default()), (B, Shard::default())]),
            first_placement: placement.clone(),
            placement,
            answered: BTreeSet::new(),
            proven: BTreeSet::new(),
            flying: Vec::new(),
            cursors: Vec::new(),
            acknowledged: BTreeMap::new(),
            writes: 0,
        }
    }

    fn shard(&mut self, shard: ShardId) -> &mut Shard {
        self.shards.get_mut(&shard).expect("one of two")
    }

    pub(crate) fn now(&self, shard: ShardId) -> &Model {
        &self.shards[&shard].now
    }

    /// Whoever has an old placement may ask a shard that owned the tenant once; nobody asks one that never did.
    pub(crate) fn may_be_asked(&self, shard: ShardId, tenant: &TenantId) -> bool {
        self.first_placement.shard_of(tenant) == Some(shard)
            || self.placement.moves.iter().any(|known| {
                known.target == shard
                    && known.unit.contains(tenant)
                    && matches!(known.state, MoveState::Committed | MoveState::Done)
            })
            || self.placement.shard_of(tenant) == Some(shard)
    }

    pub(crate) fn write(&mut self) {
        let which = self.random.below(2);
        let tenant = self.tenants[which].clone();
        let shard = if self.random.below(2) == 0 { A } else { B };
        if !self.may_be_asked(shard, &tenant) {
            return;
        }
        // A third are repetitions of earlier calls.
        let known: Vec<u32> = self
            .acknowledged
            .iter()
            .filter(|(_, (of, ..))| *of == tenant)
            .map(|(request, _)| *request)
            .collect();
        let request = match self.random.below(3) {
            0 => self.random.pick(&known).unwrap_or(self.writes),
            _ => self.writes,
        };
        self.writes += 1;
        let mut id = [0; 16];
        id[..4].copy_from_slice(&self.writes.to_be_bytes());
        let turn = TurnId::from_bytes(id);
        let command = Command::Tenant(TenantCommand::Remember(Box::new(Remember {
            tenant: tenant.clone(),
            scope: Scope::default(),
            namespace: String::new(),
            origin: Origin::ALL[0],
            pair: PairId::from_bytes(id),
            turns: vec![NewTurn {
                id: turn,
                role: Role::User,
                text: format!("turn {}", self.writes),
                observed_at: Millis(1),
                vector: VectorDraft::None,
            }],
            memories: Vec::new(),
            links: Vec::new(),
        })));
        let asked = Request {
            id: RequestId(format!("request {request}")),
            arguments: 1,
        };
        let outcome = self.shard(shard).apply(command, Some(asked));
        match &outcome {
            Outcome::Rejected(Rejection::ShardMoving | Rejection::WrongShard { .. }) => {}
            Outcome::Rejected(other) => panic!("{other}"),
            _ => match self.acknowledged.get(&request) {
                Some((_, _, first)) => assert_eq!(*first, outcome, "a request has one outcome (I-10)"),
                None => {
                    self.acknowledged.insert(request, (tenant, turn, outcome));
                }
            },
        }
    }

    fn active(&self) -> Option<Move> {
        let mut moves = self.placement.moves.iter();
        moves.find(|known| !known.state.is_over()).cloned()
    }

    fn change(&mut self, next: Result<Placement, waggle_domain::cluster::placement::Refused>) {
        if let Ok(next) = next {
            check(&self.placement, &next).expect("an allowed change");
            self.placement = next;
        }
    }

    pub(crate) fn start(&mut self) {
        let unit = match self.random.below(3) {
            0 => Unit::Slot(Slot::of(&self.tenants[0])),
            which => Unit::Tenant(self.tenants[which - 1].clone()),
        };
        let target = if self.placement.owner_of(&unit) == Some(A) {
            B
        } else {
            A
        };
        let next = moves::start(&self.placement, unit, target, Millis(0)).map(|(next, _)| next);
        self.change(next);
    }

    /// A step of any move, sent by a driver who believes that it is time for it.
    pub(crate) fn send(&mut self) {
        let Some(known) = self.random.pick(&self.placement.moves) else {
            return;
        };
        let decided = |states: [MoveState; 2]| states.contains(&known.state);
        let committed = decided([MoveState::Committed, MoveState::Done]);
        let aborted = decided([MoveState::Aborting, MoveState::Aborted]);
        let (shard, step) = match self.random.below(9) {
            0 => (known.source, Step::BeginExport),
            1 => (known.source, Step::FreezeWrites),
            2 => (known.source, Step::FenceReads),
            3 => (known.target, Step::BeginImport),
            4 if committed => (known.target, Step::Activate),
            // The driver drops only after it has seen the activation.
            5 if committed && self.answered.contains(&(known.id, "activate")) => {
                (known.source, Step::Drop { to: known.target })
            }
            6 if aborted => (known.source, Step::Unfreeze),
            7 if aborted => (known.target, Step::Discard),
            8 if self.proven.contains(&known.id) => (
                known.target,
                Step::Seal {
                    rows: 0,
                    hash: [0; 32],
                    stamp: typed::last_stamp(self.now(known.source)),
                },
            ),
            _ => return,
        };
        let step = MoveStep {
            id: known.id,
            unit: known.unit,
            step,
        };
        self.flying.push((shard, step));
    }

    /// Rows of the source, as some replica of it sees them, behind what the target has.
    pub(crate) fn read_chunk(&mut self) {
        let Some(known) = self.random.pick(&self.placement.moves) else {
            return;
        };
        let Some(Phase::Importing(reached)) = phase(self.now(known.target), known.id, &known.unit) else {
            return;
        };
        let source = &self.shards[&known.source];
        let back = self.random.below(source.before.len() + 1);
        let view = source.before.iter().rev().nth(back).unwrap_or(&source.now).clone();
        let noted = match phase(&view, known.id, &known.unit) {
            Some(Phase::Exporting { noted } | Phase::Frozen { noted, .. } | Phase::Fenced { noted, .. }) => noted,
            _ => return,
        };
        if noted < reached.noted {
            return;
        }
        let chunk = self.chunk(&view, &known, &reached, noted);
        self.flying.push((
            known.target,
            MoveStep {
                id: known.id,
                unit: known.unit,
                step: Step::Import(Box::new(chunk)),
            },
        ));
    }

    fn chunk(&mut self, view: &Model, known: &Move, reached: &Progress, noted: u64) -> Chunk {
        let mut chunk = Chunk {
            number: reached.chunks,
            rows: Vec::new(),
            cursor: reached.cursor.clone(),
            copied: reached.copied,
            noted: reached.noted,
        };
        if reached.copied {
            let most = 1 + self.random.below(8);
            let note = |number| Key::Shard(ShardKey::MoveNote(known.id, number));
            for (_, row) in view.scan(&note(reached.noted + 1), &note(noted), most) {
                let Row::MoveNote(tenant, key) = row else {
                    panic!("a note")
                };
                chunk.noted += 1;
                let row = view.get(&Key::Tenant(tenant.clone(), key.clone()));
                chunk.rows.push(MovedRow { tenant, key, row });
            }
            return chunk;
        }
        let after = reached.cursor.first().map(|at| self.cursors[usize::from(*at)].clone());
        let page = 1 + self.random.below(12);
        let mut left = Shard::rows_of(view, &known.unit);
        left.retain(|(key, _)| after.as_ref().is_none_or(|after| key > after));
        chunk.copied = left.len() <= page;
        for (key, row) in left.into_iter().take(page) {
            let at = self.cursors.iter().position(|known| *known == key).unwrap_or_else(|| {
                self.cursors.push(key.clone());
                self.cursors.len() - 1
            });
            chunk.cursor = vec![u8::try_from(at).unwrap_or(u8::MAX)];
            let Key::Tenant(tenant, key) = key else {
                panic!("a tenant's")
            };
            chunk.rows.push(MovedRow {
                tenant,
                key,
                row: Some(row),
            });
        }
        chunk
    }

    pub(crate) fn prove(&mut self) {
        let Some(known) = self.active() else { return };
        let frozen = match phase(self.now(known.source), known.id, &known.unit) {
            Some(Phase::Frozen { noted, .. } | Phase::Fenced { noted, .. }) => noted,
            _ => return,
        };
        if let Some(Phase::Importing(reached)) = phase(self.now(known.target), known.id, &known.unit)
            && reached.copied
            && reached.noted == frozen
        {
            assert_eq!(
                Shard::rows_of(self.now(known.source), &known.unit),
                Shard::rows_of(self.now(known.target), &known.unit),
                "all notes have arrived, so the rows are the same"
            );
            self.proven.insert(known.id);
        }
    }

    pub(crate) fn deliver(&mut self) {
        if self.flying.is_empty() {
            return;
        }
        let at = self.random.below(self.flying.len());
        // Some come twice, some never.
        let (shard, step) = match self.random.below(6) {
            0 => self.flying[at].clone(),
            1 => return drop(self.flying.swap_remove(at)),
            _ => self.flying.swap_remove(at),
        };
        let (id, word) = (step.id, step.step.word());
        let outcome = self
            .shard(shard)
            .apply(ShardCommand::MoveStep(Box::new(step)).into(), None);
        if outcome == Outcome::Done {
            self.answered.insert((id, word));
        }
    }

    pub(crate) fn decide(&mut self) {
        let Some(known) = self.active() else { return };
        let has = |word| self.answered.contains(&(known.id, word));
        let next = match known.state {
            MoveState::Copying if self.random.below(80) == 0 => {
                moves::abort(&self.placement, known.id, "a test", Millis(0))
            }
            MoveState::Copying => {
                let evidence = Evidence {
                    frozen: has("freeze writes"),
                    fenced: has("fence reads"),
                    at_source: ([0; 32], 0),
                    at_target: ([0; 32], 0),
                    sealed: has("seal"),
                };
                moves::commit(&self.placement, known.id, &evidence, Millis(0))
            }
            MoveState::Committed if has("activate") && has("drop") => {
                moves::finish(&self.placement, known.id, Millis(0))
            }
            MoveState::Aborting if has("unfreeze") && has("discard") => {
                moves::finish(&self.placement, known.id, Millis(0))
            }
            _ => return,
        };
        self.change(next);
    }

    /// A driver without mishaps ends what is on its way.
    pub(crate) fn settle(&mut self) {
        for _ in 0..200_000 {
            if self.active().is_none() {
                return;
            }
            match self.random.below(5) {
                0 => self.send(),
                1 => self.read_chunk(),
                2 => self.prove(),
                3 => self.deliver(),
                _ => self.decide(),
            }
            self.check();
        }
        panic!("the move does not end: {:?}", self.active());
    }
}
