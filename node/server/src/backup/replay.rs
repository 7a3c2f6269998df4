//! Rebuilds the shards of an archive in a temporary store: loads each base, and applies its log as a replica would.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use prost::Message as _;
use waggle_config::format;
use waggle_domain::apply::{apply, restore};
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ClusterId, NodeId, Placement, ShardId, Slot};
use waggle_domain::state::moving::{Access, Gate, Phase};
use waggle_domain::state::tables::typed::{self, TenantRows};
use waggle_domain::state::tables::{Key, Row, ShardKey, Tables as _};
use waggle_proto::log::decode_entry;
use waggle_proto::wire::{ShardLog, ShardLogs};
use waggle_store::{Database, Identity, Start, StoreOptions, put_backup_row};

use super::rebuild::{BATCH_ROWS, Rebuild, RebuildError, take_batch};
use super::visit_tenant;

/// Entries of one transaction.
const RUN_ENTRIES_MAX: usize = 256;
/// The clocks of two leaders may differ by this without one of them counting as wrong.
const SKEW_MAX: i64 = 2 * Millis::SECOND;

/// The shards of a cluster as of some moment. All methods block.
pub struct Replay {
    database: Arc<Database>,
    /// The first entry that each shard lacks. A shard that was added after the base begins with 0.
    next_indexes: BTreeMap<ShardId, u64>,
    /// Shards that have met an entry after the moment.
    stopped: BTreeSet<ShardId>,
    moment: Option<Millis>,
    is_moment_ambiguous: bool,
}

impl Replay {
    /// Begins an empty store in `directory`, for the state at `moment` or else at the end of the log.
    pub fn create(directory: &Path, moment: Option<Millis>) -> Result<Self, RebuildError> {
        let start = Start::Fresh(Identity {
            cluster: ClusterId([0; 16]),
            node: NodeId(1),
        });
        Ok(Self {
            database: Database::open(directory, &StoreOptions::development(start))?,
            next_indexes: BTreeMap::new(),
            stopped: BTreeSet::new(),
            moment,
            is_moment_ambiguous: false,
        })
    }

    /// Loads one file of a shard's base, whose log goes on with `next_index`.
    pub fn load(&mut self, shard: ShardId, next_index: u64, mut file: &[u8]) -> Result<(), RebuildError> {
        self.next_indexes.insert(shard, next_index);
        while !file.is_empty() {
            let mut tables = self.database.transaction(shard);
            take_batch(&mut file)?
                .into_iter()
                .for_each(|(key, row)| tables.put(key, row));
            tables.commit(&[])?;
        }
        Ok(())
    }

    /// Applies the entries of one segment that are new and not after the moment. Returns whether it has left out no later ones.
    pub fn apply(&mut self, segment: &[u8]) -> Result<bool, RebuildError> {
        let segment = ShardLogs::decode(segment).map_err(|why| RebuildError::Refused(why.to_string()))?;
        segment.logs.iter().try_for_each(|log| self.apply_log(log))?;
        Ok(self.stopped.is_empty())
    }

    /// Whether entries from before the moment follow one from after it, because a clock went back. They were left out.
    pub const fn is_moment_ambiguous(&self) -> bool {
        self.is_moment_ambiguous
    }

    /// The number of log entries that the state includes, in all shards together.
    pub fn entries(&self) -> u64 {
        self.next_indexes.values().sum()
    }

    /// Lifts the moment, so that the segments from the first incomplete one on can be applied again.
    pub fn go_on(&mut self) {
        self.moment = None;
        self.stopped.clear();
    }

    fn apply_log(&mut self, log: &ShardLog) -> Result<(), RebuildError> {
        let shard = ShardId(log.shard);
        if self.stopped.contains(&shard) {
            self.is_moment_ambiguous |= self.moment.is_some_and(|moment| log.read_at + SKEW_MAX < moment.0);
            return Ok(());
        }
        let next = self.next_indexes.entry(shard).or_default();
        let known = next
            .checked_sub(log.first_index)
            .and_then(|known| usize::try_from(known).ok());
        let known = known.ok_or_else(|| RebuildError::Refused(format!("entry {next} of {shard} is missing")))?;
        for run in log.commands.get(known..).unwrap_or_default().chunks(RUN_ENTRIES_MAX) {
            let mut tables = self.database.transaction(shard);
            for command in run {
                if !command.is_empty() {
                    let entry = decode_entry(command).map_err(|why| {
                        let advice = "restore with the release that made the backup, or a newer one";
                        RebuildError::Refused(format!("entry {next} of {shard} cannot be read ({why}); {advice}"))
                    })?;
                    if self
                        .moment
                        .is_some_and(|moment| written_at(entry.stamp.wall, log) > moment)
                    {
                        self.stopped.insert(shard);
                        return Ok(tables.commit(&[])?);
                    }
                    apply(&mut tables, &entry);
                }
                *next += 1;
            }
            tables.commit(&[])?;
        }
        Ok(())
    }

    /// The placement at the moment.
    pub fn placement(&self) -> Result<Placement, RebuildError> {
        let placement = self.database.read(ShardId::META, typed::placement)?;
        let placement = placement.ok_or_else(|| RebuildError::Refused("the base has no meta shard".to_owned()))?;
        format::check(placement.format, format::supported())?;
        Ok(placement)
    }

    /// Each tenant with the shard that has its rows. The shards share no moment in their logs, so during a move their gates decide.
    /// A tenant whose move the archive has only in part is an error, unless a partial copy is better than none.
    fn homes(&self, takes_partial: bool) -> Result<BTreeMap<TenantId, ShardId>, RebuildError> {
        let (mut homes, mut arriving) = (BTreeMap::new(), BTreeMap::new());
        for shard in self.data_shards() {
            let view = self.database.view(shard);
            for tenant in view.all_tenants()? {
                match claim(&typed::gate(&view, Slot::of(&tenant)).unwrap_or_default(), &tenant) {
                    Some(claim) => {
                        let best = homes.entry(tenant).or_insert((claim, shard));
                        *best = (claim, shard).max(*best);
                    }
                    None => _ = arriving.insert(tenant, shard),
                }
            }
            view.check()?;
        }
        arriving.retain(|tenant, _| !homes.contains_key(tenant));
        if let Some(tenant) = arriving.keys().next().filter(|_| !takes_partial) {
            return Err(incomplete_move(&format!("'{tenant}'")));
        }
        Ok(homes
            .into_iter()
            .map(|(tenant, (_, shard))| (tenant, shard))
            .chain(arriving)
            .collect())
    }

    fn data_shards(&self) -> impl Iterator<Item = ShardId> {
        self.next_indexes
            .keys()
            .copied()
            .filter(|shard| *shard != ShardId::META)
    }

    /// After a gap, one shard's log can have a departure whose arrival another's lacks.
    fn check_departures(&self) -> Result<(), RebuildError> {
        for shard in self.data_shards() {
            let view = self.database.view(shard);
            for (slot, gate) in (0..Slot::COUNT)
                .map(Slot)
                .filter_map(|slot| Some((slot, typed::gate(&view, slot)?)))
            {
                for target in gate.tenants.iter().filter_map(|(_, target)| *target).chain(gate.gone) {
                    if self
                        .database
                        .read(target, |tables| typed::gate(tables, slot))?
                        .is_none()
                    {
                        return Err(incomplete_move(&format!("tenants from {shard} to {target}")));
                    }
                }
            }
            view.check()?;
        }
        Ok(())
    }

    /// Copies the state into a new cluster, or that of `only` one tenant, and reports after each batch.
    pub fn copy_to(
        &self,
        rebuild: &mut Rebuild,
        only: Option<&TenantId>,
        progress: &mut dyn FnMut(&Rebuild),
    ) -> Result<(), RebuildError> {
        self.check_departures()?;
        let mut batch = Vec::new();
        let mut put = |key: Key, row: Row| -> Result<(), RebuildError> {
            batch.push((key, row));
            if batch.len() >= BATCH_ROWS {
                rebuild.load_rows(std::mem::take(&mut batch))?;
                progress(rebuild);
            }
            Ok(())
        };
        self.database
            .view(ShardId::META)
            .visit_shard_rows::<RebuildError>(&mut put)?;
        for (tenant, shard) in self
            .homes(false)?
            .iter()
            .filter(|(tenant, _)| only.is_none_or(|only| only == *tenant))
        {
            let view = self.database.view(*shard);
            // A new cluster completes the switch as after a crash, which neither later erasures nor a running cluster could.
            if TenantRows::new(&view, tenant).is_switching() && (self.moment.is_some() || only.is_some()) {
                let why = format!(
                    "'{tenant}' was being restored at that moment; pass --at with a slightly earlier or later time"
                );
                return Err(RebuildError::Refused(why));
            }
            visit_tenant::<RebuildError>(&view, tenant, &mut put)?;
            put(Key::Shard(ShardKey::LastStamp), Row::Stamp(typed::last_stamp(&view)))?;
            view.check()?;
        }
        rebuild.load_rows(batch)?;
        rebuild.keep_meta_format(self.database.read(ShardId::META, typed::format)?)
    }

    /// Passes the erasures and revocations to `write`, row by row, in the form of a backup's files.
    pub fn erasures(&self, write: &mut dyn FnMut(&[u8]) -> std::io::Result<()>) -> Result<(), RebuildError> {
        let mut put = |key: Key, row: Row| -> Result<(), RebuildError> {
            let mut bytes = Vec::new();
            put_backup_row(&mut bytes, &key, &row);
            Ok(write(&bytes)?)
        };
        for (tenant, shard) in self.homes(true)? {
            self.database
                .read(shard, |tables| restore::erasures(tables, &tenant, &mut put))??;
        }
        let meta = self.database.view(ShardId::META);
        meta.visit_shard_rows(&mut |key, row| {
            if restore::is_revocation(&row) {
                put(key, row)
            } else {
                Ok(())
            }
        })
    }
}

/// After a clock was ahead, stamps stay in the future. Such an entry counts from the earliest time at which it can have been
/// acknowledged, so that no moment lacks it.
fn written_at(stamp: Millis, log: &ShardLog) -> Millis {
    match log.after {
        _ if stamp.0 <= log.read_at => stamp,
        0 => Millis(log.read_at),
        after => Millis(after.min(log.read_at)),
    }
}

fn incomplete_move(what: &str) -> RebuildError {
    RebuildError::Refused(format!(
        "the archive lacks the end of a move of {what}; pass --at with a time before that move"
    ))
}

/// How late a shard's complete copy of a tenant is: by its last move, and the target of that move after its source. `None` for
/// a partial copy.
fn claim(gate: &Gate, tenant: &TenantId) -> Option<(u64, bool)> {
    let moving = gate.moving.as_ref().filter(|moving| moving.unit.contains(tenant));
    match moving.map(|moving| (moving.id.0, &moving.phase)) {
        // A sealed copy may still be discarded, and the source then goes on.
        Some((_, Phase::Importing(_))) => None,
        Some((_, Phase::Sealed(_))) => Some((0, false)),
        Some((id, _)) => Some((id, false)),
        None if gate.access(tenant) == Access::Open => Some((gate.last.0, true)),
        None => None,
    }
}
