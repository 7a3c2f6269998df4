//! Builds the store of a new cluster's first node from the rows of another cluster.
//!
//! Rows go straight into the database, which gets its final name only when it is complete. Other nodes then join as usual
//! and receive snapshots.

mod check;
mod erasures;
mod members;
mod peer_names;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::engine::SYSTEM;
use waggle_config::format::{self, Unsupported};
use waggle_domain::apply::apply;
use waggle_domain::apply::restore::{self, Replayed, Sweep};
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::Principal;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::cluster::meta::{ApiKey, KeyId, NodeInfo, NodeState, Placement, ShardId};
use waggle_domain::cluster::sign_in::{PeerName, SignInRecord};
use waggle_domain::cluster::unit::Unit;
use waggle_domain::governance::policy::{Pattern, Policies, Policy};
use waggle_domain::governance::projects::Projects;
use waggle_domain::query::people::People;
use waggle_domain::state::command::{Command, Entry, ShardCommand};
use waggle_domain::state::tables::typed::{self, TenantRows};
use waggle_domain::state::tables::{Area, Key, ReadTables, Row, ShardKey, Tables, TenantKey};
use waggle_shard::Member;
use waggle_store::{Database, Fault, OpenError, ShardTransaction, take_backup_row};

use crate::federation::team::ADMINISTRATORS;
use crate::node::NodeOptions;

/// Rows written in one batch. Few, because a turn can have megabytes.
pub(super) const BATCH_ROWS: usize = 128;

/// Why a cluster could not be built.
#[derive(Debug, thiserror::Error)]
pub enum RebuildError {
    /// A data directory could not be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// A read or write of a database failed.
    #[error(transparent)]
    Fault(#[from] Fault),
    /// The data is of a newer release.
    #[error(transparent)]
    Format(#[from] Unsupported),
    /// The file system refused to create or rename the store.
    #[error("put the new store in place: {0}")]
    Io(#[from] io::Error),
    /// The source cannot be used.
    #[error("{0}")]
    Refused(String),
}

/// The cluster to build.
#[derive(Clone, Debug)]
pub struct Shape {
    /// Data shards.
    pub shards: u32,
    /// Replicas of each shard, once there are enough nodes.
    pub replication: u32,
    /// The format of the source. A restore keeps it, unless it is too old to be served.
    pub format: FormatVersion,
    /// Identifies the pepper and the cluster secret.
    pub secret_marks: Vec<u8>,
    /// Takes only this tenant from the source.
    pub tenant: Option<TenantId>,
}

/// What the new cluster holds.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rebuilt {
    /// Tenants.
    pub tenants: u64,
    /// Rows of all kinds that were loaded.
    pub rows: u64,
    /// Memories, not counting the erased ones.
    pub memories: u64,
    /// Memories of the source that later erasures removed.
    pub erased_memories: u64,
    /// Keys of the source that were revoked later.
    pub revoked_keys: u64,
    /// Tenants of the source that were deleted later.
    pub deleted_tenants: u64,
    /// Federation peers, all of which are paused.
    pub paused_peers: usize,
}

/// Removes an unfinished store, which may hold data that should have been erased.
struct Staging(PathBuf);

impl Drop for Staging {
    fn drop(&mut self) {
        // A leftover is removed by the next attempt.
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// A store under construction. Load all rows, raise them, replay erasures, then finish. All methods block.
pub struct Rebuild {
    // Closed before its directory is removed.
    database: Arc<Database>,
    staging: Staging,
    target: PathBuf,
    placement: Placement,
    applied_state: Vec<u8>,
    tenant: Option<TenantId>,
    /// At least the newest stamp of the source, so that no tenant's time goes back.
    stamp: Stamp,
    /// The policies that the data shards had installed.
    installed: BTreeMap<TenantId, Policy>,
    to_sweep: BTreeSet<TenantId>,
    later: erasures::Later,
    /// The projects with members in later backups, by the version of their policy.
    later_projects: BTreeMap<TenantId, BTreeMap<u64, Projects>>,
    /// The keys behind invitations.
    invitations: Vec<KeyId>,
    peer_names: Vec<(PeerName, SignInRecord)>,
    parent: Option<String>,
    keeps_access: bool,
    has_administrators: bool,
    is_checked: bool,
    counts: Rebuilt,
}

impl Rebuild {
    /// Whether a tenant has had its vectors copied to Qdrant. The new cluster gets another collection there.
    pub fn uses_qdrant(&self) -> Result<bool, RebuildError> {
        let cluster = self.database.read(ShardId::META, typed::cluster_policy)?;
        let stored = self.database.read(ShardId::META, typed::policies)?;
        for policy in stored.values().chain(self.installed.values()).chain([&cluster]) {
            let policies = Policies {
                tenant: policy.clone(),
                cluster: cluster.clone(),
            };
            if policies.number("qdrant.enabled", "") == Some(1) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Begins the store of the node that `options` describes, which must be a first start.
    pub fn create(options: &NodeOptions, shape: Shape, now: Millis) -> Result<Self, RebuildError> {
        format::check(shape.format, options.formats)?;
        let node = NodeInfo {
            id: options.identity.node,
            address: options.address.clone(),
            zone: options.zone.clone(),
            weight: options.weight,
            state: NodeState::Active,
            joined_at: now,
            incarnation: options.incarnation,
            formats: options.formats,
        };
        let member = Member::new(node.id, node.address.clone());
        let placement = Placement {
            format: shape.format,
            secret_marks: shape.secret_marks,
            ..Placement::initial(options.identity.cluster, node, shape.shards, shape.replication)
        };
        let staging = Staging(options.data_dir.with_extension("partial"));
        if staging.0.exists() {
            fs::remove_dir_all(&staging.0)?;
        }
        let database = Database::open(&staging.0, &options.store)?;
        let shards: Vec<ShardId> = placement.shards.iter().map(|known| known.shard).collect();
        // The first replica of every shard has the number of the first node.
        let applied_state = database.seed_shards(&shards, options.identity.node.0, member)?;
        for shard in shards {
            let mut tables = database.transaction(shard);
            if shard == ShardId::META {
                tables.put(Key::Shard(ShardKey::Placement), Row::Placement(placement.clone()));
            }
            tables.put(Key::Shard(ShardKey::Format), Row::Format(placement.format));
            tables.commit(&applied_state)?;
        }
        Ok(Self {
            database,
            staging,
            target: options.data_dir.clone(),
            placement,
            applied_state,
            tenant: shape.tenant,
            stamp: Stamp { wall: now, logical: 0 },
            installed: BTreeMap::new(),
            to_sweep: BTreeSet::new(),
            later: erasures::Later::default(),
            later_projects: BTreeMap::new(),
            invitations: Vec::new(),
            peer_names: Vec::new(),
            parent: None,
            keeps_access: false,
            has_administrators: false,
            is_checked: false,
            counts: Rebuilt::default(),
        })
    }

    /// The totals so far.
    pub const fn counts(&self) -> Rebuilt {
        self.counts
    }

    /// Records what the cluster is made from, for its own backups.
    pub fn set_parent(&mut self, parent: String) {
        self.parent = Some(parent);
    }

    /// Keeps the sign-ins, promotions and members of the rows that follow. Their end leaves no record that a restore could replay, so this
    /// is only for the last known state of a cluster.
    pub const fn keep_access(&mut self) {
        self.keeps_access = true;
    }

    /// Whether sign-ins and promotions are kept.
    pub const fn keeps_access(&self) -> bool {
        self.keeps_access
    }

    /// Whether anybody's promotion was kept.
    pub const fn has_administrators(&self) -> bool {
        self.has_administrators
    }

    /// Makes [`Self::finish`] read every row back, and compare what it finds with the tenants' own counts.
    pub const fn check_at_finish(&mut self) {
        self.is_checked = true;
    }

    /// The tenant and name of each person who loses the access that they had by an invitation.
    pub fn invited(&self) -> Result<BTreeSet<(TenantId, String)>, RebuildError> {
        Ok(self.database.read(ShardId::META, |tables| {
            let keys = self.invitations.iter().filter(|_| !self.keeps_access);
            let keys = keys.filter_map(|id| typed::api_key(tables, id));
            keys.filter(|key| key.revoked_at.is_none() && key.expires_at.is_none_or(|end| end > self.stamp.wall))
                .filter_map(|key| {
                    let person = People::new(tables, &key.tenant).owner(&key.principal())?;
                    person.removed_at.is_none().then_some((key.tenant, person.name))
                })
                .collect()
        })?)
    }

    /// Loads the rows of one file of a backup.
    pub fn load(&mut self, mut file: &[u8]) -> Result<(), RebuildError> {
        while !file.is_empty() {
            self.load_rows(take_batch(&mut file)?)?;
        }
        Ok(())
    }

    pub(super) fn load_rows(&mut self, mut rows: Vec<(Key, Row)>) -> Result<(), RebuildError> {
        rows.retain(|(key, row)| {
            restore::is_backed_up(key, row, self.tenant.as_ref())
                || (self.keeps_access && matches!(key, Key::Shard(ShardKey::SignIn(_))))
        });
        if !self.keeps_access {
            self.set_peer_names_aside(&mut rows);
        }
        for (key, row) in &mut rows {
            if let Row::Policy(policy) = row {
                if !self.keeps_access {
                    policy.texts.remove(ADMINISTRATORS);
                }
                self.has_administrators |= policy.texts.contains_key(ADMINISTRATORS);
            }
            match (&*key, &*row) {
                (_, Row::Stamp(stamp)) => self.stamp = self.stamp.max(*stamp),
                (_, Row::TenantInfo(_)) => self.counts.tenants += 1,
                (_, Row::Memory(_)) => self.counts.memories += 1,
                (_, Row::ApiKey(key)) if key.secret_hash == ApiKey::NO_SECRET => self.invitations.push(key.id.clone()),
                (_, Row::Sites(sites)) => self.counts.paused_peers = sites.peers.len(),
                (Key::Tenant(tenant, TenantKey::Policy), Row::Policy(policy)) => {
                    self.installed.insert(tenant.clone(), policy.clone());
                }
                _ => {}
            }
            self.counts.rows += 1;
        }
        self.write(rows, &mut |tables, key, row| restore::load(tables, key, row))
    }

    /// A source may have ended after its placement got a new format, and before its meta shard did. [`Self::raise`] then converts
    /// what the source had yet to convert.
    pub(super) fn keep_meta_format(&self, format: FormatVersion) -> Result<(), RebuildError> {
        let mut meta = self.database.transaction(ShardId::META);
        meta.put(Key::Shard(ShardKey::Format), Row::Format(format));
        Ok(meta.commit(&self.applied_state)?)
    }

    /// Raises the loaded rows to the source's format, and at least to one that is served. It takes the command that a running
    /// cluster would, because that converts rows too.
    pub fn raise(&mut self) -> Result<(), RebuildError> {
        let format = self.placement.format.max(FormatVersion::SERVED_MIN);
        self.placement.format = format;
        let entry = Entry {
            stamp: self.stamp,
            principal: Principal(SYSTEM.to_owned()),
            request: None,
            command: Command::Shard(ShardCommand::ActivateFormat(format)),
        };
        for known in &self.placement.shards {
            let mut tables = self.database.transaction(known.shard);
            apply(&mut tables, &entry);
            if known.shard == ShardId::META {
                tables.put(Key::Shard(ShardKey::Placement), Row::Placement(self.placement.clone()));
            }
            tables.commit(&self.applied_state)?;
        }
        Ok(())
    }

    /// Applies one file of erasure records from a later backup.
    pub fn replay_erasures(&mut self, mut file: &[u8]) -> Result<(), RebuildError> {
        let now = self.stamp;
        while !file.is_empty() {
            let (mut effects, mut rows) = (Vec::new(), take_batch(&mut file)?);
            self.note(&rows)?;
            self.note_projects(&rows);
            rows.retain(|(key, row)| self.later.is_replayed(key, row));
            self.write(rows, &mut |tables, key, row| {
                effects.push(restore::replay(tables, now, key, row));
            })?;
            for effect in effects {
                match effect {
                    Replayed::Nothing => {}
                    Replayed::Memory => {
                        self.counts.erased_memories += 1;
                        self.counts.memories = self.counts.memories.saturating_sub(1);
                    }
                    Replayed::Key => self.counts.revoked_keys += 1,
                    Replayed::Tenant(tenant) => self.remove_tenant(&tenant)?,
                    Replayed::Marked(tenant) => {
                        self.to_sweep.insert(tenant);
                    }
                }
            }
        }
        Ok(())
    }

    fn remove_tenant(&mut self, tenant: &TenantId) -> Result<(), RebuildError> {
        let mut tables = self.database.transaction(self.shard_of(tenant));
        let memories: u64 = TenantRows::new(&tables, tenant)
            .state()
            .counters
            .memories_by_kind
            .iter()
            .sum();
        tables.delete_all(Area::Unit(Unit::Tenant(tenant.clone())));
        tables.commit(&self.applied_state)?;
        self.installed.remove(tenant);
        self.to_sweep.remove(tenant);
        self.counts.deleted_tenants += 1;
        self.counts.tenants = self.counts.tenants.saturating_sub(1);
        self.counts.memories = self.counts.memories.saturating_sub(memories);
        Ok(())
    }

    /// Completes the erasures, and reads one tenant instead of finishing the store.
    pub fn read_tenant<T>(
        mut self,
        tenant: &TenantId,
        read: impl FnOnce(TenantRows<'_>) -> T,
    ) -> Result<T, RebuildError> {
        self.sweep()?;
        self.settle_members()?;
        Ok(self
            .database
            .read(self.shard_of(tenant), |tables| read(TenantRows::new(tables, tenant)))?)
    }

    fn sweep(&self) -> Result<(), RebuildError> {
        if let Some(tenant) = &self.tenant
            && self.counts.tenants == 0
        {
            return Err(RebuildError::Refused(match self.counts.deleted_tenants {
                0 => format!("the backup has no tenant '{tenant}'"),
                _ => format!("the tenant '{tenant}' was deleted after this backup"),
            }));
        }
        for tenant in &self.to_sweep {
            self.finish_erasures(tenant)?;
            let mut next = Some(Sweep::START);
            while let Some(at) = next.take() {
                let mut tables = self.database.transaction(self.shard_of(tenant));
                next = restore::sweep(&mut tables, self.stamp, tenant, &at);
                tables.commit(&self.applied_state)?;
            }
        }
        Ok(())
    }

    /// Completes the erasures and gives the store its final name.
    pub fn finish(mut self) -> Result<Rebuilt, RebuildError> {
        self.sweep()?;
        self.settle_members()?;
        self.align_policies()?;
        self.load_peer_names()?;
        let mut policy = self.database.read(ShardId::META, typed::cluster_policy)?;
        if let Some(parent) = self.parent.clone() {
            let values = [(Pattern::document(), vec![parent])].into();
            policy.texts.insert(super::PARENT.to_owned(), values);
        }
        for known in &self.placement.shards {
            let mut tables = self.database.transaction(known.shard);
            // Redaction must hold from the first write, before the meta leader has installed anything.
            if policy.version > 0 || (known.shard == ShardId::META && self.parent.is_some()) {
                tables.put(Key::Shard(ShardKey::ClusterPolicy), Row::Policy(policy.clone()));
            }
            let stamp = typed::last_stamp(&tables).max(self.stamp);
            tables.put(Key::Shard(ShardKey::LastStamp), Row::Stamp(stamp));
            tables.commit(&self.applied_state)?;
        }
        // What was loaded and then erased is still in the files, and no later scrub would know.
        let has_erased = self.counts.erased_memories + self.counts.deleted_tenants > 0 || !self.to_sweep.is_empty();
        if has_erased && !self.database.scrub_offline()? {
            tracing::warn!("erased text may remain in a write-ahead log file until it is reused");
        }
        if self.is_checked {
            self.check()?;
        }
        self.database.sync("sync a restored store")?;
        drop(self.database);
        fs::rename(&self.staging.0, &self.target)?;
        if let Some(parent) = self.target.parent() {
            File::open(parent)?.sync_all()?;
        }
        Ok(self.counts)
    }

    /// A surviving meta replica may be older than a data shard, which would then ignore the next policy versions.
    fn align_policies(&self) -> Result<(), Fault> {
        let mut meta = self.database.transaction(ShardId::META);
        for (tenant, policy) in &self.installed {
            let key = Key::Shard(ShardKey::Policy(tenant.clone()));
            if !matches!(meta.get(&key), Some(Row::Policy(known)) if known.version >= policy.version) {
                meta.put(key, Row::Policy(policy.clone()));
            }
        }
        meta.commit(&self.applied_state)
    }

    fn shard_of(&self, tenant: &TenantId) -> ShardId {
        // Every slot of a new placement has a shard.
        self.placement.shard_of(tenant).unwrap_or(ShardId(1))
    }

    /// Hands each row to `step` with the tables of the shard that it now belongs to, and commits them.
    fn write(
        &self,
        rows: Vec<(Key, Row)>,
        step: &mut dyn FnMut(&mut ShardTransaction<'_>, Key, Row),
    ) -> Result<(), RebuildError> {
        if self.database.is_below_reserve()? {
            return Err(RebuildError::Refused(format!(
                "the disk of {} has less free space than node.disk_reserve_bytes",
                self.target.display()
            )));
        }
        let mut open = BTreeMap::new();
        for (key, row) in rows {
            let shard = match &key {
                Key::Tenant(tenant, _) => self.shard_of(tenant),
                Key::Shard(_) => ShardId::META,
            };
            let tables = open.entry(shard).or_insert_with(|| self.database.transaction(shard));
            step(tables, key, row);
        }
        for tables in open.into_values() {
            tables.commit(&self.applied_state)?;
        }
        Ok(())
    }
}

pub(super) fn take_batch(file: &mut &[u8]) -> Result<Vec<(Key, Row)>, RebuildError> {
    let mut rows = Vec::new();
    while !file.is_empty() && rows.len() < BATCH_ROWS {
        let row = take_backup_row(file).map_err(|why| {
            RebuildError::Refused(format!(
                "a row cannot be read ({why}); restore with the release that made the backup, or a newer one"
            ))
        })?;
        rows.push(row);
    }
    Ok(rows)
}
