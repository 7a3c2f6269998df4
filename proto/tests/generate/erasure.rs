//! Erasure commands and the retention row.

use waggle_domain::base::id::EvidenceId;
use waggle_domain::governance::erasure::retention::{Retention, Run, RunStatus, Spared};
use waggle_domain::governance::erasure::{Erasure, Step, Target};
use waggle_domain::state::command::{Command, TenantCommand};

use super::Draw;

impl Draw {
    /// A command with the step of a number below 6.
    pub(super) fn erasure(&mut self, number: usize) -> Command {
        let step = match number {
            0 => Step::Remove(vec![
                Target::Evidence(self.memory_id(), self.list(|draw| EvidenceId::from_bytes(draw.bytes()))),
                Target::Link(self.link_id()),
                Target::Memory(self.memory_id()),
                Target::Turn(self.turn_id()),
                Target::Title(self.text(), self.text()),
                Target::Session(self.text(), self.text()),
            ]),
            1 => Step::ConfirmScrub(self.u64()),
            2 => Step::Configure {
                enabled: self.maybe(Self::flag),
                days: self.maybe(Self::u32),
                interval_hours: self.maybe(Self::u32),
            },
            3 => Step::BeginRun {
                now: self.time(),
                batch_size: self.u32(),
            },
            4 => Step::Prune {
                run: self.u64(),
                items: self.list(Self::item),
            },
            _ => Step::FinishRun {
                run: self.u64(),
                spared: self.spared(),
                error: self.text(),
            },
        };
        Command::Tenant(TenantCommand::Erasure(Box::new(Erasure {
            tenant: self.tenant(),
            step,
        })))
    }

    pub(super) fn retention(&mut self) -> Retention {
        Retention {
            enabled: self.flag(),
            days: self.u32(),
            interval_hours: self.u32(),
            created_at: self.maybe(Self::time),
            updated_at: self.maybe(Self::time),
            last_started_at: self.maybe(Self::time),
            last_pruned_at: self.maybe(Self::time),
            runs: self.list(Self::retention_run),
            erasures: self.u64(),
            erased_at: self.maybe(Self::time),
            scrubbed: self.u64(),
            unmarked_until: None,
        }
    }

    fn retention_run(&mut self) -> Run {
        Run {
            id: self.u64(),
            status: self.pick(&RunStatus::ALL),
            cutoff: self.time(),
            started_at: self.time(),
            completed_at: self.maybe(Self::time),
            batch_size: self.u32(),
            memories: self.u64(),
            links: self.u64(),
            turns: self.u64(),
            spared: self.spared(),
            error: self.text(),
        }
    }

    fn spared(&mut self) -> Spared {
        Spared {
            open_conflict: self.u64(),
            dependency: self.u64(),
            evidence: self.u64(),
        }
    }
}
