//! Reads what is left of a cluster that lost its quorum: for each shard, the most up-to-date surviving replica.
//!
//! Log entries that a replica has not applied are applied in memory, so the survivors' rows and logs stay as they are.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use waggle_domain::apply::apply;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{NodeId, Placement, ReplicaState, ShardId};
use waggle_domain::cluster::unit::Unit;
use waggle_domain::state::moving::missing_units;
use waggle_domain::state::tables::overlay::Overlay;
use waggle_domain::state::tables::{Key, ReadTables, Row, ShardKey, typed};
use waggle_store::{Database, Fault, ShardView, Start, StoreOptions};

use super::rebuild::{BATCH_ROWS, Rebuild, RebuildError};
use super::{tenants_in, visit_tenant};

/// What can be saved of one shard.
#[derive(Clone, Debug)]
pub struct ShardSalvage {
    /// The shard.
    pub shard: ShardId,
    /// The node with the most up-to-date replica, if any survives.
    pub source: Option<NodeId>,
    /// The time of that replica's newest command, if it has one.
    pub last_write: Option<Millis>,
    /// Voters before the failure.
    pub voters: usize,
    /// Voters among the survivors.
    pub surviving_voters: usize,
    /// Tenants whose data no survivor has.
    pub lost_tenants: Vec<TenantId>,
}

/// The stores of the surviving nodes, locked until this is dropped. All methods block.
pub struct Survivors {
    databases: Vec<Arc<Database>>,
    placement: Placement,
    meta_format: FormatVersion,
    tenants: Vec<TenantId>,
}

impl Survivors {
    /// Opens the stores of stopped nodes of one cluster.
    pub fn open(stores: &[PathBuf], accept_damaged_log: bool) -> Result<Self, RebuildError> {
        let options = StoreOptions {
            accept_damaged_log,
            ..StoreOptions::development(Start::Any)
        };
        let mut databases: Vec<Arc<Database>> = Vec::new();
        for store in stores {
            let database = Database::open(store, &options)?;
            let found = database.identity();
            let mut others = databases.iter().map(|other| other.identity());
            if let Some(other) = others.find(|other| other.cluster != found.cluster || other.node == found.node) {
                return Err(RebuildError::Refused(format!(
                    "{} holds {found}, and another directory holds {other}; name different nodes of one cluster",
                    store.display()
                )));
            }
            databases.push(database);
        }
        let no_meta = || {
            RebuildError::Refused(
                "no directory holds a replica of the meta shard, which has the tenants and keys; restore a backup"
                    .to_owned(),
            )
        };
        let (placement, meta_format, tenants) = {
            let database = newest(&databases, ShardId::META)?.ok_or_else(no_meta)?;
            let view = database.view(ShardId::META);
            let tables = caught_up(database, &view, ShardId::META)?;
            let at = |tenant| Key::Shard(ShardKey::TenantInfo(tenant));
            let rows = tables.scan(&at(TenantId::before_all()), &at(TenantId::after_all()), usize::MAX);
            let tenants = rows.into_iter().filter_map(|(_, row)| match row {
                Row::TenantInfo(tenant) => Some(tenant.id),
                _ => None,
            });
            let placement = typed::placement(&tables);
            view.check()?;
            (
                placement.ok_or_else(no_meta)?,
                typed::format(&tables),
                tenants.collect::<Vec<_>>(),
            )
        };
        Ok(Self {
            databases,
            placement,
            meta_format,
            tenants,
        })
    }

    /// The newest placement that survives.
    pub const fn placement(&self) -> &Placement {
        &self.placement
    }

    /// What [`Self::copy_to`] would save and lose, by shard.
    pub fn plan(&self) -> Result<Vec<ShardSalvage>, RebuildError> {
        let mut plan = Vec::new();
        for known in &self.placement.shards {
            let shard = known.shard;
            let mut salvage = ShardSalvage {
                shard,
                source: None,
                last_write: None,
                voters: 0,
                surviving_voters: 0,
                lost_tenants: self.tenants.iter().filter(|id| self.owns(shard, id)).cloned().collect(),
            };
            for replica in &known.replicas {
                if replica.state != ReplicaState::Joining {
                    let mut nodes = self.databases.iter().map(|database| database.identity().node);
                    salvage.voters += 1;
                    salvage.surviving_voters += usize::from(nodes.any(|node| node == replica.node));
                }
            }
            if let Some(database) = newest(&self.databases, shard)? {
                let view = database.view(shard);
                let tables = caught_up(database, &view, shard)?;
                let missing = missing_units(&tables, &self.placement, shard);
                salvage.source = Some(database.identity().node);
                salvage.last_write = Some(typed::last_stamp(&tables).wall).filter(|at| at.0 > 0);
                salvage.lost_tenants.retain(|tenant| is_missing(&missing, tenant));
                view.check()?;
            }
            plan.push(salvage);
        }
        Ok(plan)
    }

    /// Copies everything that survives into a new cluster, and reports after each batch.
    pub fn copy_to(&self, rebuild: &mut Rebuild, progress: &mut dyn FnMut(&Rebuild)) -> Result<(), RebuildError> {
        let mut batch = Vec::new();
        let mut put = |key: Key, row: Row| -> Result<(), RebuildError> {
            batch.push((key, row));
            if batch.len() >= BATCH_ROWS {
                rebuild.load_rows(std::mem::take(&mut batch))?;
                progress(rebuild);
            }
            Ok(())
        };
        for known in &self.placement.shards {
            if let Some(database) = newest(&self.databases, known.shard)? {
                self.copy_shard(database, known.shard, &mut put)?;
            }
        }
        rebuild.load_rows(batch)?;
        rebuild.keep_meta_format(self.meta_format)?;
        rebuild.raise()
    }

    fn copy_shard(
        &self,
        database: &Database,
        shard: ShardId,
        put: &mut dyn FnMut(Key, Row) -> Result<(), RebuildError>,
    ) -> Result<(), RebuildError> {
        let view = database.view(shard);
        let tables = caught_up(database, &view, shard)?;
        let missing = missing_units(&tables, &self.placement, shard);
        let is_wanted = |key: &Key| match key {
            Key::Tenant(tenant, _) => self.owns(shard, tenant) && !is_missing(&missing, tenant),
            Key::Shard(_) => shard == ShardId::META,
        };
        let mut put_stored = |key: Key, row: Row| -> Result<(), RebuildError> {
            if is_wanted(&key) && !tables.hides(&key) {
                put(key, row)?;
            }
            Ok(())
        };
        if shard == ShardId::META {
            view.visit_shard_rows::<RebuildError>(&mut put_stored)?;
        }
        for tenant in tenants_in(&view, &self.placement, shard)? {
            visit_tenant::<RebuildError>(&view, &tenant, &mut put_stored)?;
        }
        for (key, row) in tables.written_rows() {
            if is_wanted(key) {
                put(key.clone(), row.clone())?;
            }
        }
        put(Key::Shard(ShardKey::LastStamp), Row::Stamp(typed::last_stamp(&tables)))?;
        Ok(view.check()?)
    }

    fn owns(&self, shard: ShardId, tenant: &TenantId) -> bool {
        self.placement.shard_of(tenant) == Some(shard)
    }
}

fn is_missing(missing: &BTreeSet<Unit>, tenant: &TenantId) -> bool {
    missing.iter().any(|unit| unit.contains(tenant))
}

/// The replica that Raft would elect: the one whose last entry has the highest term and index.
fn newest(databases: &[Arc<Database>], shard: ShardId) -> Result<Option<&Database>, Fault> {
    let (mut best, mut best_entry) = (None, None);
    for database in databases {
        let last = database.last_entry(shard)?;
        if last > best_entry {
            (best, best_entry) = (Some(&**database), last);
        }
    }
    Ok(best)
}

/// The rows of a replica with the rest of its log applied.
fn caught_up<'a>(database: &Database, view: &'a ShardView<'_>, shard: ShardId) -> Result<Overlay<'a>, Fault> {
    let mut tables = Overlay::new(view);
    database.visit_unapplied(shard, &mut |entry| {
        apply(&mut tables, entry);
    })?;
    Ok(tables)
}
