//! Random histories of one location: drills, restores, empty starts, restarts, wrong clocks, erasures and expiry. The clusters are a
//! model. The IDs, lines, expiry and the choice of backups are the product's.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use waggle_client::failure::{self, Failure};
use waggle_domain::base::time::Millis;

use super::catalog::{Catalog, Found};
use super::clock::Step;
use super::follow::keep;
use super::lines::{Continues, Fork, Lines};
use super::manifest::{Base, Head, Manifest, ShardBase};
use super::plan::Planner;
use super::position::Position;
use super::selection::Selection;
use super::{create, take_over};

const MINUTE: i64 = 60 * Millis::SECOND;
const START: i64 = 20_000 * Millis::DAY;
const EVERY: Duration = Duration::from_secs(600);
const KEEP: u32 = 3;

/// What a cluster or a backup holds. A write is named by its true time.
#[derive(Clone, Default)]
struct Data {
    /// With the time that the cluster's clock showed.
    writes: BTreeMap<i64, i64>,
    erased: BTreeSet<i64>,
}

#[derive(Clone)]
struct Cluster {
    id: String,
    secrets: u8,
    parent: Option<Fork>,
    data: Data,
    next_index: u64,
    /// How far its clock is ahead.
    offset: i64,
    /// The backup whose log it writes.
    following: Option<String>,
}

/// The ID of the backup to restore, and of those whose erasures apply.
type Choose = fn(&Selection, &Catalog, Millis) -> Result<(String, Vec<String>), Failure>;

fn by_lineage(selection: &Selection, catalog: &Catalog, now: Millis) -> Result<(String, Vec<String>), Failure> {
    let plan = Planner::new(selection, catalog, now).plan();
    let plan = plan.map_err(|error| Failure::from_error(&error))?;
    Ok((
        plan.backup.id.clone(),
        plan.later.iter().map(|it| it.id.clone()).collect(),
    ))
}

/// Release 0.3.0 took the backup that began last, and the erasures of later ones with the same secrets.
fn by_time(selection: &Selection, catalog: &Catalog, _: Millis) -> Result<(String, Vec<String>), Failure> {
    let fits = |it: &&Manifest| {
        let has_moment = |at: Millis| it.period().is_some_and(|period| period.contains(&at.0));
        selection.at.is_none_or(has_moment) && selection.id.as_ref().is_none_or(|id| *id == it.id)
    };
    let backup = catalog.complete().filter(fits).max_by_key(|it| it.started_at);
    let backup = backup.ok_or_else(|| Failure::new(failure::NOT_FOUND, "no backup"))?;
    let is_later = |it: &&Manifest| it.secret_marks == backup.secret_marks && it.known_until() >= backup.known_until();
    Ok((
        backup.id.clone(),
        catalog.complete().filter(is_later).map(|it| it.id.clone()).collect(),
    ))
}

struct World {
    random: u64,
    choose: Choose,
    now: i64,
    catalog: Catalog,
    contents: BTreeMap<String, Data>,
    /// The true time of each backup's base.
    began: BTreeMap<String, i64>,
    /// The cluster that the team uses, and a copy or an empty one beside it.
    clusters: [Option<Cluster>; 2],
    /// The IDs of the team's clusters so far.
    team: Vec<String>,
    /// What the team's present cluster has archived.
    archived: Data,
    /// How many checked restores succeeded, and how many asked for a line.
    succeeded: usize,
    asked: usize,
}

impl World {
    fn new(seed: u64, choose: Choose) -> Self {
        let mut world = Self {
            random: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1,
            choose,
            now: START,
            catalog: Catalog::default(),
            contents: BTreeMap::new(),
            began: BTreeMap::new(),
            clusters: [None, None],
            team: Vec::new(),
            archived: Data::default(),
            succeeded: 0,
            asked: 0,
        };
        let first = world.cluster(1, None, Data::default());
        world.team.push(first.id.clone());
        world.clusters[0] = Some(first);
        world.back_up(0, true);
        world
    }

    fn below(&mut self, bound: usize) -> usize {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        usize::try_from(self.random >> 40).unwrap() % bound
    }

    fn cluster(&self, secrets: u8, parent: Option<Fork>, data: Data) -> Cluster {
        Cluster {
            id: format!("cluster-{}", self.now),
            secrets,
            parent,
            data,
            next_index: 1,
            offset: 0,
            following: None,
        }
    }

    fn manifest(&mut self, id: &str) -> Option<&mut Manifest> {
        self.catalog.backups.iter_mut().find_map(|(other, found)| match found {
            Found::Complete(backup) if other == id => Some(&mut **backup),
            _ => None,
        })
    }

    fn store(&mut self, which: usize, id: String, data: Data) {
        if which == 0 {
            self.archived = data.clone();
        }
        self.contents.insert(id, data);
    }

    /// Appends to the log that a cluster follows.
    fn archive(&mut self, which: usize) {
        let Some(cluster) = self.clusters[which].clone() else {
            return;
        };
        let Some(id) = cluster.following else { return };
        let clock = self.now + cluster.offset;
        let Some(head) = self.manifest(&id).and_then(|it| it.head.as_mut()) else {
            return;
        };
        if let Some(step) = Step::between(head.until, clock) {
            step.add_to(&mut head.clock_steps);
        }
        let last_read = head.until.min(clock);
        (head.until, head.position) = (clock, Position([(0, cluster.next_index)].into()));
        // A replay counts an entry whose stamp was in the future from the read before it.
        let mut data = cluster.data;
        for (write, time) in &mut data.writes {
            let known = self.contents[&id].writes.get(write).copied();
            *time = known.unwrap_or(if *time > clock { last_read } else { *time });
        }
        self.store(which, id, data);
    }

    fn back_up(&mut self, which: usize, is_continuous: bool) {
        let Some(cluster) = &mut self.clusters[which] else {
            return;
        };
        cluster.next_index += 1;
        let (clock, next_index) = (self.now + cluster.offset, cluster.next_index);
        let (position, rows) = (Position([(0, next_index)].into()), Vec::new());
        let mut new = Manifest {
            id: self.catalog.new_id(Millis(clock)),
            cluster_id: cluster.id.clone(),
            secret_marks: vec![cluster.secrets],
            started_at: clock,
            finished_at: clock,
            position: position.clone(),
            base: is_continuous.then(|| Base {
                is_scheduled: true,
                from: clock,
                shards: vec![ShardBase {
                    shard: 0,
                    next_index,
                    rows,
                }],
            }),
            head: is_continuous.then(|| Head {
                until: clock,
                position,
                ..Head::default()
            }),
            ..Manifest::default()
        };
        Lines::of(&self.catalog).place(&mut new, cluster.parent.clone(), &Continues::UNKNOWN);
        cluster.following = is_continuous.then(|| new.id.clone()).or(cluster.following.take());
        let data = cluster.data.clone();
        self.store(which, new.id.clone(), data);
        self.began.insert(new.id.clone(), self.now);
        self.catalog
            .backups
            .insert(0, (new.id.clone(), Found::Complete(Box::new(new.clone()))));
        let lines = Lines::of(&self.catalog);
        let expired = if is_continuous {
            keep::expired(&lines, &new, EVERY, KEEP)
        } else {
            create::expired(&lines, &new, KEEP)
        };
        let expired = Vec::from_iter(expired.iter().map(|it| it.id.clone()));
        self.catalog.backups.retain(|(id, _)| !expired.contains(id));
    }

    fn restore(&mut self, selection: &Selection) -> Result<Cluster, Failure> {
        let (id, later) = (self.choose)(selection, &self.catalog, Millis(self.now))?;
        let mut data = self.contents[&id].clone();
        // The log is replayed up to its first entry after the moment.
        let is_after = |(_, clock): &(&i64, &i64)| selection.at.is_some_and(|at| **clock > at.0);
        let end = data
            .writes
            .range(self.began[&id]..)
            .find(is_after)
            .map_or(i64::MAX, |(write, _)| *write);
        data.erased
            .extend(later.iter().flat_map(|id| &self.contents[id].erased));
        data.writes
            .retain(|write, _| *write < end && !data.erased.contains(write));
        let backup = self.manifest(&id).unwrap().clone();
        let fork = Fork {
            archived_entries: Lines::of(&self.catalog).get(&backup.line()).unwrap().archived_entries(),
            ..Fork::from_line(backup.line(), Millis(self.now))
        };
        Ok(self.cluster(backup.secret_marks[0], Some(fork), data))
    }

    /// Restores as an operator would: with the team's secrets, and naming the team's line only when asked.
    fn restore_team(&mut self, mut selection: Selection) -> Result<Option<Cluster>, String> {
        selection.secret_marks = Some(vec![1]);
        let mut restored = self.restore(&selection);
        if restored
            .as_ref()
            .is_err_and(|failure| failure.what.contains("several clusters"))
        {
            self.asked += 1;
            selection.line = self.team.last().cloned();
            restored = self.restore(&selection);
        }
        let restored = match restored {
            Ok(restored) => restored,
            Err(failure) if selection.at.is_some() && failure.exit == failure::NOT_FOUND => return Ok(None),
            Err(failure) => return Err(format!("refused: {failure}")),
        };
        self.succeeded += 1;
        // An earlier backup has fewer writes, so a named one is judged by what it holds itself.
        let named = selection.id.as_ref().map(|id| &self.contents[id]);
        let due = named.unwrap_or(&self.archived).writes.keys();
        let is_due =
            |write: &&i64| selection.at.is_none_or(|at| **write < at.0) && !self.archived.erased.contains(write);
        if let Some(write) = due
            .filter(is_due)
            .find(|write| !restored.data.writes.contains_key(write))
        {
            return Err(format!("lost the write of minute {}", (write - START) / MINUTE));
        }
        if let Some(write) = restored
            .data
            .writes
            .keys()
            .find(|write| self.archived.erased.contains(write))
        {
            return Err(format!(
                "the erased write of minute {} is back",
                (write - START) / MINUTE
            ));
        }
        Ok(Some(restored))
    }

    fn some_moment(&mut self) -> Option<Millis> {
        let minutes = i64::try_from(self.below(30)).unwrap();
        Some(Millis(self.now - minutes * MINUTE - MINUTE / 2))
    }

    fn declare_takeover(&mut self) {
        let (lines, line) = (Lines::of(&self.catalog), self.team.last().unwrap());
        // The operator may leave the lines of copies alone.
        let others = lines
            .all
            .iter()
            .filter(|it| self.random % 4 < 2 || self.team.contains(&it.name));
        if let Ok(takeover) = take_over::declaration(&lines, line, &Vec::from_iter(others.map(|it| it.name.clone()))) {
            let id = self.catalog.new_id(Millis(self.now));
            self.catalog.takeovers.push((id, takeover));
        }
    }

    fn step(&mut self) -> Result<(), String> {
        self.now += MINUTE;
        let (action, which, number) = (self.below(26), usize::from(self.below(3) == 0), self.below(1_000));
        let (now, of_team) = (self.now, Selection::default());
        match (action, &mut self.clusters[which]) {
            (0..8, Some(cluster)) => {
                cluster.data.writes.insert(now, now + cluster.offset);
                cluster.next_index += 1;
            }
            (8..10, Some(cluster)) if !cluster.data.writes.is_empty() => {
                let write = *cluster
                    .data
                    .writes
                    .keys()
                    .nth(number % cluster.data.writes.len())
                    .unwrap();
                cluster.data.writes.remove(&write);
                cluster.data.erased.insert(write);
                cluster.next_index += 1;
            }
            // A wrong clock is corrected before it goes wrong again.
            (10, Some(cluster)) if cluster.offset != 0 => cluster.offset = 0,
            (10, Some(cluster)) => cluster.offset = [60 * MINUTE, 30 * Millis::DAY][number % 2],
            (11..14, _) => self.back_up(which, true),
            (14, _) => self.back_up(which, false),
            // A follower stops, and a restarted one continues the last log.
            (15, Some(cluster)) => cluster.following = None,
            (16, Some(cluster)) => {
                let last = self
                    .catalog
                    .complete()
                    .find(|it| it.cluster_id == cluster.id && it.base.is_some());
                cluster.following = last.map(|it| it.id.clone());
            }
            (17, _) => {
                self.clusters[1] = self.restore_team(of_team)?;
                self.back_up(1, true);
            }
            (18, _) => {
                self.clusters[1] = Some(self.cluster([1, 2][number % 2], None, Data::default()));
                self.back_up(1, true);
            }
            (19, _) => self.clusters[1] = None,
            (20, _) => {
                let restored = self.restore_team(of_team)?.unwrap();
                self.team.push(restored.id.clone());
                self.clusters[0] = Some(restored);
                self.back_up(0, true);
            }
            (21, _) => self.declare_takeover(),
            (22..24, _) => {
                let at = self.some_moment();
                self.restore_team(Selection { at, ..of_team })?;
            }
            (24, _) => {
                let own = Vec::from_iter(self.catalog.complete().filter(|it| self.team.contains(&it.cluster_id)));
                let (lines, named) = (Lines::of(&self.catalog), own[number % own.len()]);
                // The line of a cluster whose successors' backups have all expired is connected to none.
                if lines.descends(
                    lines.get(self.team.last().unwrap()).unwrap(),
                    lines.get(&named.line()).unwrap(),
                ) {
                    let id = Some(named.id.clone());
                    self.restore_team(Selection { id, ..of_team })?;
                }
            }
            _ => {}
        }
        (0..2).for_each(|which| self.archive(which));
        Ok(())
    }
}

/// Returns how many restores succeeded, and how many first asked for a line. `WAGGLE_SEED` chooses other histories.
fn search(choose: Choose) -> Result<(usize, usize), String> {
    let first: u64 = std::env::var("WAGGLE_SEED").map_or(0, |seed| seed.parse().unwrap());
    let mut counts = (0, 0);
    for seed in first * 1_000..first * 1_000 + 300 {
        let mut world = World::new(seed, choose);
        for step in 0..70 {
            world
                .step()
                .map_err(|problem| format!("history {seed}, step {step}: {problem}"))?;
        }
        counts = (counts.0 + world.succeeded, counts.1 + world.asked);
    }
    Ok(counts)
}

#[test]
fn a_restore_has_every_archived_write_of_its_line_and_no_erased_one() {
    let (succeeded, asked) = search(by_lineage).unwrap();
    assert!(
        asked > 200 && succeeded > asked + 200,
        "{succeeded} succeeded, {asked} asked"
    );
}

#[test]
fn choosing_by_time_loses_writes() {
    let found = search(by_time);
    assert!(
        found.as_ref().is_err_and(|problem| problem.contains("lost the write")),
        "{found:?}"
    );
}
