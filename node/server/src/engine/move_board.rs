//! What this node knows of the moves that it drives.

use std::collections::{BTreeSet, HashMap};

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;
use tonic::Status;
use waggle_domain::cluster::meta::Placement;
use waggle_domain::cluster::placement::Refused;
use waggle_domain::cluster::placement::moves::{Measured, Move};
use waggle_domain::cluster::unit::MoveId;
use waggle_proto::wire::{self, MoveInfo};

/// What is known of the moves that this node drives. For answers, and for measuring time; nothing depends on it that a new
/// driver could not find out or begin to measure anew.
#[derive(Default)]
pub(crate) struct MoveBoard {
    seen: Mutex<HashMap<MoveId, Seen>>,
    /// They wait for the next change of the placement.
    pub(crate) decisions: Mutex<Vec<Decision>>,
    /// Held by the move that commits them.
    pub(crate) deciding: tokio::sync::Mutex<()>,
}

type Change = dyn Fn(&Placement) -> Result<Placement, Refused> + Send + Sync;

/// The commit, abort or end of a move.
pub(crate) struct Decision {
    pub(crate) id: MoveId,
    pub(crate) next: Box<Change>,
    pub(crate) done: oneshot::Sender<Result<(), Status>>,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Seen {
    pub(crate) rows: u64,
    pub(crate) lag: u64,
    /// The unit had no rows when it was last copied.
    pub(crate) is_empty: bool,
    pub(crate) step: &'static str,
    pub(crate) frozen: Option<Instant>,
    pub(crate) frozen_ms: u64,
    pub(crate) activated: bool,
    pub(crate) committed: Option<Instant>,
}

impl MoveBoard {
    pub(crate) fn note(&self, id: MoveId, change: impl FnOnce(&mut Seen)) {
        change(self.seen.lock().entry(id).or_default());
    }

    pub(crate) fn seen(&self, id: MoveId) -> Seen {
        self.seen.lock().get(&id).copied().unwrap_or_default()
    }

    /// Since when this driver knows that writes wait.
    pub(crate) fn frozen_since(&self, id: MoveId) -> Instant {
        let mut all = self.seen.lock();
        *all.entry(id).or_default().frozen.get_or_insert_with(Instant::now)
    }

    pub(crate) fn thaw(&self, id: MoveId) {
        self.note(id, |seen| {
            if let Some(frozen) = seen.frozen.take() {
                seen.frozen_ms = u64::try_from(frozen.elapsed().as_millis()).unwrap_or(u64::MAX);
            }
        });
    }

    /// What goes into the record of a move with its next step: this board ends with this leader of the meta shard.
    pub(crate) fn measured(&self, id: MoveId) -> Measured {
        let seen = self.seen(id);
        let waits = seen.frozen.map_or(0, |since| since.elapsed().as_millis());
        Measured {
            rows: seen.rows,
            waited_ms: seen.frozen_ms.max(u64::try_from(waits).unwrap_or(u64::MAX)),
        }
    }

    /// Keeps what belongs to these.
    pub(crate) fn keep(&self, known: &[Move]) {
        let ids: BTreeSet<MoveId> = known.iter().map(|known| known.id).collect();
        self.seen.lock().retain(|id, _| ids.contains(id));
    }

    pub(crate) fn clear(&self) {
        self.seen.lock().clear();
    }

    /// A move with what is known of it here.
    pub(crate) fn describe(&self, known: &Move) -> MoveInfo {
        let seen = self.seen(known.id);
        MoveInfo {
            r#move: Some(wire::move_of_unit(known)),
            rows: known.measured.rows.max(seen.rows),
            lag: seen.lag,
            step: if known.state.is_over() {
                String::new()
            } else {
                seen.step.to_owned()
            },
            frozen_ms: known.measured.waited_ms.max(seen.frozen_ms),
        }
    }
}
