//! The trash, restores and sign-ins.

use waggle_domain::base::id::{ErasedId, EvidenceId, MemoryId, Principal, TurnId};
use waggle_domain::base::statement::Fingerprint;
use waggle_domain::base::time::Stamp;
use waggle_domain::cluster::sign_in::{ChangeSignIn, SignInRecord};
use waggle_domain::federation::{Move, RevisionId};
use waggle_domain::governance::erasure::record::{ErasureRecord, SelectorKind};
use waggle_domain::governance::erasure::{Contribution, ErasedEdits, Erasure, Step, Target};
use waggle_domain::graph::hidden::{HiddenSpan, HiddenSpans};
use waggle_domain::graph::record::Record;
use waggle_domain::graph::removal::{HiddenPassages, Removal, RemovalCause, RemovalKey, RemovedKind};
use waggle_domain::state::command::{ClusterCommand, Command, TenantCommand};
use waggle_domain::state::forget::MovedNote;
use waggle_domain::state::forget::{Forget, Watch, WatchChange, Watched, Watches};
use waggle_domain::state::recovery::{
    Difference, Recovery, RecoveryStep, RemovalRow, RemovalState, Switching, TrashEntry,
};
use waggle_domain::state::tables::{Row, TenantKey};

use super::Draw;

impl Draw {
    fn removed_id(&mut self) -> ErasedId {
        ErasedId::from_bytes(self.bytes())
    }

    pub(super) fn sign_in_record(&mut self) -> SignInRecord {
        SignInRecord {
            version: self.u64(),
            expires_at: self.time(),
            value: self.text(),
        }
    }

    pub(super) fn change_sign_in(&mut self) -> Command {
        Command::Cluster(ClusterCommand::ChangeSignIn(Box::new(ChangeSignIn {
            kind: self.text(),
            name: self.text(),
            expected: Some(self.u64()),
            value: Some(self.sign_in_record()),
            kept_max: self.u64(),
            event: Some((self.tenant(), self.text())),
        })))
    }

    pub(super) fn hidden_passages(&mut self) -> HiddenPassages {
        HiddenPassages::new(
            self.text(),
            TurnId::from_bytes(self.bytes()),
            vec![Fingerprint(self.u64())],
        )
    }

    pub(super) fn hidden_spans(&mut self) -> HiddenSpans {
        let mut hidden = HiddenSpans::new(TurnId::from_bytes(self.bytes()), 40);
        for memory in [None, Some(MemoryId::from_bytes(self.bytes()))] {
            hidden.add(HiddenSpan {
                start: 3,
                end: 17,
                memory,
            });
        }
        hidden
    }

    pub(super) fn note_move(&mut self) -> Move {
        Move {
            original: MemoryId::from_bytes(self.bytes()),
            copy: MemoryId::from_bytes(self.bytes()),
            generation: 3,
            seen: self.list(|draw| RevisionId {
                stamp: Stamp {
                    wall: draw.time(),
                    logical: 1,
                },
                site: draw.text(),
            }),
            is_narrowed: self.flag(),
        }
    }

    pub(super) fn forget_moved(&mut self) -> Command {
        let Command::Tenant(TenantCommand::Forget(mut forget)) = self.forget() else {
            panic!("another command");
        };
        forget.moves = self.list(|draw| MovedNote {
            original: MemoryId::from_bytes(draw.bytes()),
            copy: MemoryId::from_bytes(draw.bytes()),
            expected_version: draw.maybe(|_| 2),
            is_narrowed: draw.flag(),
        });
        Command::Tenant(TenantCommand::Forget(forget))
    }

    pub(super) fn forget(&mut self) -> Command {
        Command::Tenant(TenantCommand::Forget(Box::new(Forget {
            moves: Vec::new(),
            tenant: self.tenant(),
            memories: vec![MemoryId::from_bytes(self.bytes())],
            turns: vec![TurnId::from_bytes(self.bytes())],
            hidden: vec![self.hidden_spans()],
            batch: Some(self.u64()),
            watch: Some((self.u64(), WatchChange::PrivateNote(MemoryId::from_bytes(self.bytes())))),
        })))
    }

    pub(super) fn hidden_row(&mut self) -> Row {
        Row::Removal(Box::new(RemovalRow::Hidden(self.hidden_spans())))
    }

    pub(super) fn watches_row(&mut self) -> Row {
        let subjects = [
            Watched::Batch(self.u64()),
            Watched::PrivateNote(MemoryId::from_bytes(self.bytes())),
        ];
        let all = subjects.map(|subject| Watch {
            at: self.time(),
            subject,
            awaits_chat: self.flag(),
        });
        Row::Removal(Box::new(RemovalRow::Watches(Watches { all: all.to_vec() })))
    }

    pub(super) fn mask_trash(&mut self) -> Command {
        let step = RecoveryStep::Mask {
            erasures: self.u64(),
            items: vec![Difference::Hide(self.hidden_passages())],
        };
        Command::Tenant(TenantCommand::Recovery(Box::new(Recovery {
            tenant: self.tenant(),
            step,
        })))
    }

    pub(super) fn erase_contribution(&mut self) -> Command {
        let step = Step::Remove(vec![
            Target::Contribution(Box::new(Contribution::new(
                self.erased_edits(),
                vec![EvidenceId::from_bytes(self.bytes())],
                true,
            ))),
            Target::Curation(TurnId::from_bytes(self.bytes())),
            Target::Record(ErasureRecord::new(
                SelectorKind::Name,
                self.removed_id(),
                self.bytes(),
                self.time(),
            )),
        ]);
        Command::Tenant(TenantCommand::Erasure(Box::new(Erasure {
            tenant: self.tenant(),
            step,
        })))
    }

    fn erased_edits(&mut self) -> ErasedEdits {
        let memory = self.memory();
        ErasedEdits {
            memory: memory.id,
            version: memory.version,
            authors: vec![memory.author],
            statement: memory.statement,
        }
    }

    pub(super) fn erase_edits(&mut self) -> Command {
        let targets = vec![
            Target::Edits(Box::new(self.erased_edits())),
            Target::Closure(self.link().id),
        ];
        Command::Tenant(TenantCommand::Erasure(Box::new(Erasure {
            tenant: self.tenant(),
            step: Step::Remove(targets),
        })))
    }

    pub(super) fn recovery(&mut self, which: usize) -> Command {
        let step = match which {
            0 => RecoveryStep::Untrash {
                project: self.text(),
                ids: self.list(Self::removed_id),
            },
            1 => RecoveryStep::Purge {
                last_batch: self.u64(),
                ids: self.list(Self::removed_id),
            },
            2 => RecoveryStep::Begin(self.u64()),
            3 => RecoveryStep::Stage(
                self.u64(),
                vec![
                    Difference::Put(Record::Turn(Box::new(self.turn()), None), Some(self.vector())),
                    Difference::Version(self.memory_id(), Box::new(self.version())),
                    Difference::Remove(RemovedKind::Link, self.removed_id()),
                ],
            ),
            4 => RecoveryStep::Switch {
                list: self.u64(),
                keeps_later: self.flag(),
            },
            5 => RecoveryStep::Continue,
            _ => RecoveryStep::Discard(self.time()),
        };
        Command::Tenant(TenantCommand::Recovery(Box::new(Recovery {
            tenant: self.tenant(),
            step,
        })))
    }

    pub(super) fn removal_row(&mut self, which: usize) -> Row {
        let (kind, batch, at) = (RemovedKind::Memory, self.u64(), self.time());
        Row::Removal(Box::new(match which {
            0 => RemovalRow::State(RemovalState {
                default_days: 14,
                last_batch: batch,
                staging: Some((self.u64(), at)),
                undo: Some((self.u64(), at)),
                switched: self.u64(),
                switching: Some(Switching {
                    next: RemovalKey::Difference(batch, 3, self.removed_id(), 2),
                    batch,
                    keeps_later: self.flag(),
                    keeps_undo: self.flag(),
                }),
            }),
            1 => RemovalRow::Record(Removal {
                kind,
                cause: RemovalCause::Cleared,
                at,
                author: Principal(self.text()),
                batch,
                site: self.text(),
                version: 3,
                is_dependent: self.flag(),
                gone_at: Some(self.time()),
            }),
            2 => RemovalRow::Entry(TrashEntry {
                key: TenantKey::Trash(Box::new(TenantKey::Removal(RemovalKey::Batch(
                    batch,
                    kind,
                    self.removed_id(),
                )))),
                kind,
                batch,
                project: self.text(),
                parents: self.list(Self::removed_id),
                expires_at: at,
            }),
            3 => RemovalRow::Index,
            4 => RemovalRow::Clearing(batch),
            5 => RemovalRow::Difference(Difference::Remove(kind, self.removed_id())),
            _ => RemovalRow::Trashed(Box::new(Row::Evidence(Box::new(self.evidence())))),
        }))
    }
}
