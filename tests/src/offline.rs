//! Changing the tables of a stopped `waggle dev` directly, to plant rows that no request could write in time.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use waggle_config::identity::DataDir;
use waggle_domain::apply::apply;
use waggle_domain::base::id::{PairId, Principal, TenantId, TurnId};
use waggle_domain::base::kind::{Origin, Role};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::state::command::{Command, Entry, NewMemory, NewTurn, Remember, TenantCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::{Area, Key, ReadTables, Row, ShardKey, Tables};
use waggle_store::{Database, ShardTransaction, Start, StoreOptions};

/// The project of planted turns and memories.
pub const PROJECT: &str = "bench";
const SESSION_TURNS: usize = 100;

/// Ids that rise with their number, as real ones do with time.
pub fn id(number: u64) -> [u8; 16] {
    (u128::from(number) + 1).to_be_bytes()
}

/// The shard of the tenant `dev`. Drop it before the server starts again.
pub struct Offline {
    pub tenant: TenantId,
    replicas: Vec<Arc<Database>>,
    shard: ShardId,
}

impl Offline {
    pub fn open(data: &Path) -> Result<Self> {
        Self::open_replicas(&[data.to_owned()])
    }

    /// The data directories of nodes that have applied the same entries.
    pub fn open_replicas(nodes: &[PathBuf]) -> Result<Self> {
        let open = |data: &PathBuf| {
            Database::open(
                &DataDir::new(data.clone()).store(),
                &StoreOptions::development(Start::Any),
            )
        };
        let replicas = nodes.iter().map(open).collect::<Result<Vec<_>, _>>()?;
        let database = replicas.first().context("a data directory")?;
        let tenant: TenantId = "dev".parse().ok().context("a tenant id")?;
        let row = database.read(ShardId::META, |meta| meta.get(&Key::Shard(ShardKey::Placement)))?;
        let Some(Row::Placement(placement)) = row else {
            bail!("{} has no placement", nodes[0].display());
        };
        Ok(Self {
            shard: placement.shard_of(&tenant).context("the tenant's shard")?,
            tenant,
            replicas,
        })
    }

    /// Plants unlinked turns that are too short to compress and have no vectors.
    pub fn add_turns(&self, tables: &mut dyn Tables, numbers: Range<u64>, at: Millis) -> Result<()> {
        let turn = |number: u64| NewTurn {
            id: TurnId::from_bytes(id(number)),
            role: Role::User,
            text: format!(
                "Build {number} passed on the second attempt, after the cache of the test runner was cleared."
            ),
            observed_at: at,
            vector: VectorDraft::None,
        };
        for first in numbers.clone().step_by(SESSION_TURNS) {
            let turns = (first..numbers.end).take(SESSION_TURNS).map(turn).collect();
            self.remember(tables, first, at, turns, Vec::new())?;
        }
        Ok(())
    }

    /// Applies one write, whose `number` is unique. Turns get a session of their own.
    pub fn remember(
        &self,
        tables: &mut dyn Tables,
        number: u64,
        at: Millis,
        turns: Vec<NewTurn>,
        memories: Vec<NewMemory>,
    ) -> Result<()> {
        let remember = Remember {
            tenant: self.tenant.clone(),
            scope: Scope {
                project: PROJECT.to_owned(),
                agent_id: String::new(),
                session_id: turns.first().map(|_| format!("session-{number}")).unwrap_or_default(),
            },
            namespace: PROJECT.to_owned(),
            origin: Origin::Manual,
            pair: PairId::from_bytes(id(number)),
            turns,
            memories,
            links: Vec::new(),
        };
        Self::apply(tables, at, "system", remember)
    }

    /// Applies a write of any author and scope.
    pub fn apply(tables: &mut dyn Tables, at: Millis, author: &str, remember: Remember) -> Result<()> {
        let entry = Entry {
            stamp: Stamp { wall: at, logical: 0 },
            principal: Principal(author.to_owned()),
            request: None,
            command: Command::Tenant(TenantCommand::Remember(Box::new(remember))),
        };
        let outcome = apply(tables, &entry).outcome;
        ensure!(matches!(outcome, Outcome::Remembered(_)), "{outcome:?}");
        Ok(())
    }

    /// Commits one transaction, without a log entry.
    pub fn edit(&self, change: impl FnOnce(&mut dyn Tables) -> Result<()>) -> Result<()> {
        let mut tables = Replicated(
            self.replicas
                .iter()
                .map(|database| database.transaction(self.shard))
                .collect(),
        );
        change(&mut tables)?;
        for (tables, database) in tables.0.into_iter().zip(&self.replicas) {
            tables.commit(&database.applied_state(self.shard)?.context("the applied state")?)?;
            database.sync("sync planted rows")?;
        }
        Ok(())
    }
}

/// Reads the first replica and writes to all.
struct Replicated<'a>(Vec<ShardTransaction<'a>>);

impl ReadTables for Replicated<'_> {
    fn get(&self, key: &Key) -> Option<Row> {
        self.0[0].get(key)
    }

    fn scan(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.0[0].scan(from, to, limit)
    }

    fn scan_back(&self, from: &Key, to: &Key, limit: usize) -> Vec<(Key, Row)> {
        self.0[0].scan_back(from, to, limit)
    }
}

impl Tables for Replicated<'_> {
    fn put(&mut self, key: Key, row: Row) {
        self.0
            .iter_mut()
            .for_each(|tables| tables.put(key.clone(), row.clone()));
    }

    fn delete(&mut self, key: Key) {
        self.0.iter_mut().for_each(|tables| tables.delete(key.clone()));
    }

    fn delete_all(&mut self, area: Area) {
        self.0.iter_mut().for_each(|tables| tables.delete_all(area.clone()));
    }
}
