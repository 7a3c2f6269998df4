//! Keeps the stored indexes of one tenant current: applies the journal, builds what is missing, and deletes what is obsolete.
//! Everything here blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use waggle_domain::base::id::{Item, TenantId};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::{Home, Part, Scan as _};
use waggle_recall::index::Document;
use waggle_recall::stored::{Layout, StoredIndex};
use waggle_store::{Fault, Journal};

use super::RowSource;
use super::parts::{PartScan, items_of};
use super::stored::{CHANGES_MAX, name_of, part_named};
use crate::engine::Engine;

/// A smaller index loads from its rows in a tenth of a second. One that is stored stays so down to half of this.
const ITEMS_MIN: u64 = 2_000;
/// Changes that one step applies.
const STEP_CHANGES: usize = 65_536;
/// Pages of the lookups' backfill in one step.
const STEP_PAGES: usize = 256;
const PROJECTS_PAGE: usize = 1_024;
/// Kept among the manifests: the model that all of the tenant's vectors had, apart from those in the journal.
pub(crate) const EMBEDDED: &str = "embedded";

/// What a step does beside applying the journal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// It writes one segment of an incomplete index.
    Build,
    /// It first looks through all projects for some that need an index, and verifies the files, which a follower never opens.
    Survey,
    /// It replaces every segment that has a dead slot, and builds nothing.
    Scrub,
}

/// The items that are left of an index that is being built.
pub(super) struct Build {
    /// With the generation of the journal, and the manifest's first file.
    of: (Home, Part, u64, Option<String>),
    missing: Vec<Item>,
}

/// One step for one tenant.
struct Upkeep<'a> {
    engine: &'a Engine,
    home: &'a Home,
    layout: &'a Layout,
    journal: &'a Journal,
    step: Step,
    is_cancelled: &'a dyn Fn() -> bool,
}

fn file_fault(error: &io::Error) -> Fault {
    Fault::FileSystem {
        operation: "store a recall index",
        detail: error.to_string(),
    }
}

/// The error of a step that failed through no fault of its files.
fn interrupted(cause: impl ToString) -> io::Error {
    io::Error::new(io::ErrorKind::Interrupted, cause.to_string())
}

fn ignoring_absence(removed: io::Result<()>) -> io::Result<()> {
    removed.or_else(|error| {
        if error.kind() == io::ErrorKind::NotFound {
            Ok(())
        } else {
            Err(error)
        }
    })
}

/// The items that loading a part from the rows would read.
fn size_of(rows: TenantRows<'_>, part: &Part) -> u64 {
    match part {
        Part::Project(key) if *part != Part::listing() => rows
            .project(key)
            .map_or(0, |project| project.counters.memories() + project.counters.turns),
        _ => rows.state().counters.memories(),
    }
}

impl Engine {
    /// Does a bounded part of what is due for a tenant. Returns whether more is due.
    pub(crate) fn keep_indexes(&self, home: &Home, step: Step, is_cancelled: &dyn Fn() -> bool) -> Result<bool, Fault> {
        let (mut build, Home { shard, tenant }) = (self.stored.writer.lock(), home);
        if !self
            .database
            .read(*shard, |tables| self.divides(TenantRows::new(tables, tenant)))?
        {
            return self.database.untrack(*shard, tenant).map(|()| false);
        }
        if step != Step::Scrub {
            self.database.track(*shard, tenant)?;
        }
        let Some(journal) = self.database.journal(*shard, tenant, None, STEP_CHANGES)? else {
            return Ok(false);
        };
        let layout = self.index_layout(home);
        let upkeep = Upkeep {
            engine: self,
            home,
            layout: &layout,
            journal: &journal,
            step,
            is_cancelled,
        };
        // Without room nothing is built, so waiting for that would never end.
        let is_incomplete = upkeep.run(&mut build)? && step != Step::Scrub && !self.database.is_below_reserve()?;
        let lacks_lookups = step != Step::Scrub && self.backfill(home, is_cancelled)?;
        Ok(is_incomplete || lacks_lookups || !journal.is_whole)
    }

    /// Returns whether more is left.
    fn backfill(&self, Home { shard, tenant }: &Home, is_cancelled: &dyn Fn() -> bool) -> Result<bool, Fault> {
        if self.database.lookups(*shard, tenant)?.is_some() {
            return Ok(false);
        }
        for _ in (0..STEP_PAGES).take_while(|_| !is_cancelled()) {
            if !self.database.backfill_lookups(*shard, tenant)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Leaves no term or vector of what has been deleted from a tenant in any of this node's index files.
    pub(crate) fn scrub_indexes(&self, tenant: &TenantId, is_cancelled: &dyn Fn() -> bool) -> Result<(), Fault> {
        for (shard, _) in self
            .database
            .tracked_tenants()
            .into_iter()
            .filter(|(_, own)| own == tenant)
        {
            let (home, mut is_due) = (
                Home {
                    shard,
                    tenant: tenant.clone(),
                },
                Ok(true),
            );
            while is_due == Ok(true) {
                is_due = self.keep_indexes(&home, Step::Scrub, is_cancelled);
            }
            if let Err(fault) = is_due {
                if is_cancelled() {
                    return Err(fault);
                }
                tracing::warn!(%tenant, %fault, "an erasure could not rewrite the stored recall indexes, and deletes them");
                self.database.untrack(shard, tenant)?;
            }
        }
        self.remove_untracked_indexes()
    }

    /// Deletes the files of the tenants that have left, shrunk or been replaced by a snapshot.
    pub(crate) fn remove_untracked_indexes(&self) -> Result<(), Fault> {
        let (_writer, root) = (self.stored.writer.lock(), self.index_root());
        let tracked = self.database.tracked_tenants().into_iter();
        let kept: BTreeSet<_> = tracked
            .map(|(shard, tenant)| self.index_folder(&Home { shard, tenant }))
            .collect();
        let remove = || {
            for folder in std::fs::read_dir(&root)? {
                let folder = folder?.path();
                if !kept.contains(&folder) {
                    let _files = self.stored.files.write();
                    std::fs::remove_dir_all(&folder)?;
                    std::fs::File::open(&root)?.sync_all()?;
                    self.indexes.forget_where(|home| self.index_folder(home) == folder);
                }
            }
            Ok(())
        };
        ignoring_absence(remove()).map_err(|error| file_fault(&error))
    }

    /// Records that the tenant has no vector of another model, if it is tracked.
    pub(crate) fn note_embedded(&self, Home { shard, tenant }: &Home, generation: u64) -> Result<(), Fault> {
        let _writer = self.stored.writer.lock();
        let journal = self.database.journal(*shard, tenant, Some(EMBEDDED), 0)?;
        let Some(journal) = journal.filter(|journal| journal.generation == generation) else {
            return Ok(());
        };
        self.database
            .checkpoint(&journal, &[(EMBEDDED.to_owned(), self.embedder.model().into())].into())
            .map(drop)
    }
}

impl<'a> Upkeep<'a> {
    /// Returns whether an index is incomplete.
    fn run(&self, build: &mut Option<Build>) -> Result<bool, Fault> {
        let (engine, mut kept) = (self.engine, BTreeMap::new());
        let (mut own, has_room) = (
            engine.by_part(self.home, &self.journal.changed)?,
            !engine.database.is_below_reserve()?,
        );
        let embedded = self.embedded()?;
        let mut may_build = has_room && self.step != Step::Scrub;
        for (part, mut index) in self.wanted(own.keys())? {
            let builds = !index.is_complete() && std::mem::take(&mut may_build);
            let own = own.remove(&part).unwrap_or_default();
            match self.update(&part, &mut index, &own, has_room, builds.then_some(&mut *build)) {
                Ok(()) => drop(kept.insert(part, index)),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {
                    *build = None;
                    return Err(file_fault(&error));
                }
                Err(error) => engine.note_damaged_index(self.home, &part, &error),
            }
        }
        let mut manifests: BTreeMap<_, _> = kept
            .iter()
            .map(|(part, index)| (name_of(part), index.encode()))
            .collect();
        manifests.extend(embedded.map(|model| (EMBEDDED.to_owned(), model)));
        if !engine
            .database
            .checkpoint(self.journal, &manifests)
            .inspect_err(|_| *build = None)?
        {
            return Ok(true);
        }
        self.remove_files(&kept.values().flat_map(StoredIndex::files).collect())
            .map_err(|error| file_fault(&error))?;
        let dropped = self.journal.manifests.keys().filter_map(|name| part_named(name));
        for part in dropped.filter(|part| !kept.contains_key(part)) {
            self.reopen_if_due(&part, false);
        }
        kept.iter()
            .for_each(|(part, index)| self.reopen_if_due(part, index.is_complete()));
        Ok(!kept.values().all(StoredIndex::is_complete))
    }

    /// The indexes that the tenant is to have. One that is damaged, or of another layout, begins again.
    fn wanted<'p>(&self, changed: impl Iterator<Item = &'p Part>) -> Result<BTreeMap<Part, StoredIndex<'a>>, Fault> {
        let (engine, home) = (self.engine, self.home);
        let damaged = Vec::from_iter(
            engine
                .stored
                .damaged
                .lock()
                .extract_if(.., |(own, _)| own == home)
                .map(|(_, name)| name),
        );
        let mut parts: BTreeSet<Part> = changed.cloned().chain([Part::Preferences, Part::listing()]).collect();
        parts.extend(
            self.journal
                .manifests
                .keys()
                .chain(&damaged)
                .filter_map(|name| part_named(name)),
        );
        engine.database.read(home.shard, |tables| {
            let rows = TenantRows::new(tables, &home.tenant);
            let first = (self.step == Step::Survey).then(|| rows.project_keys("", PROJECTS_PAGE));
            let next = |page: &Vec<String>| Some(rows.project_keys(&format!("{}\0", page.last()?), PROJECTS_PAGE));
            let surveyed = std::iter::successors(first, next).flatten().map(Part::Project);
            parts.extend(surveyed.filter(|part| size_of(rows, part) >= ITEMS_MIN));
            let with_index = |part: Part| {
                let (name, loaded) = (name_of(&part), engine.indexes.peek(home, &part));
                let is_damaged =
                    damaged.contains(&name) || loaded.is_some_and(|one| one.index.read().has_damaged_file());
                let manifest = self.journal.manifests.get(&name).filter(|_| !is_damaged);
                let stored = manifest.and_then(|manifest| StoredIndex::decode(self.layout, manifest));
                let least = if stored.is_some() { ITEMS_MIN / 2 } else { ITEMS_MIN };
                (size_of(rows, &part) >= least).then(|| (part, stored.unwrap_or_else(|| StoredIndex::new(self.layout))))
            };
            parts.into_iter().filter_map(with_index).collect()
        })
    }

    fn update(
        &self,
        part: &Part,
        index: &mut StoredIndex<'_>,
        own: &[Item],
        has_room: bool,
        build: Option<&mut Option<Build>>,
    ) -> io::Result<()> {
        let (engine, Home { shard, tenant }) = (self.engine, self.home);
        let (scan, rows) = (
            PartScan::new(engine, *shard, part),
            RowSource::new(&engine.database, *shard),
        );
        let mut read = |items: &[Item]| {
            if (self.is_cancelled)() {
                return Err(interrupted("the node is stopping"));
            }
            scan.read_page(&rows, tenant, items).map_err(interrupted)
        };
        let summarize = |documents: &[Document]| scan.summaries(tenant, documents);
        if self.step == Step::Survey {
            index.verify()?;
        }
        index.note_changes(&self.journal.changed, own)?;
        if self.step == Step::Scrub {
            return index.scrub();
        }
        if let Some(build) = build {
            let identity = |index: &StoredIndex<'_>| {
                (
                    self.home.clone(),
                    part.clone(),
                    self.journal.generation,
                    index.files().next(),
                )
            };
            let mut missing = match build.take().filter(|build| build.of == identity(index)) {
                Some(build) => build.missing,
                None => index.missing(
                    engine
                        .database
                        .read(*shard, |tables| items_of(tables, tenant, part))
                        .map_err(interrupted)?,
                )?,
            };
            index.build(&mut missing, &mut read, &summarize)?;
            if index.is_complete() {
                tracing::info!(%tenant, segments = index.files().count(), "stored a recall index");
            }
            *build = Some(Build {
                of: identity(index),
                missing,
            })
            .filter(|build| build.of.3.is_some() && !index.is_complete());
            return Ok(());
        }
        if has_room {
            index.flush(&mut read, &summarize)
        } else {
            Ok(())
        }
    }

    /// The record of [`EMBEDDED`], if it still holds.
    fn embedded(&self) -> Result<Option<Vec<u8>>, Fault> {
        let Some(model) = self.journal.manifests.get(EMBEDDED) else {
            return Ok(None);
        };
        self.engine.database.read(self.home.shard, |tables| {
            let rows = TenantRows::new(tables, &self.home.tenant);
            let mut vectors = self.journal.changed.iter().filter_map(|item| rows.vector(*item));
            vectors
                .all(|vector| vector.model.as_bytes() == model)
                .then(|| model.clone())
        })
    }

    fn remove_files(&self, kept: &BTreeSet<String>) -> io::Result<()> {
        let folder = self.engine.index_folder(self.home);
        let remove = || {
            let mut files = std::fs::read_dir(&folder)?.collect::<io::Result<Vec<_>>>()?;
            files.retain(|file| !kept.contains(&*file.file_name().to_string_lossy()));
            if files.is_empty() {
                return Ok(());
            }
            let _files = self.engine.stored.files.write();
            files.iter().try_for_each(|file| std::fs::remove_file(file.path()))?;
            std::fs::File::open(&folder)?.sync_all()
        };
        ignoring_absence(remove())
    }

    /// A loaded index keeps its new vectors in RAM, and its replaced files open. Without complete files, it is thrown out.
    fn reopen_if_due(&self, part: &Part, is_complete: bool) {
        let (engine, Home { shard, tenant }) = (self.engine, self.home);
        let is_due = engine.indexes.peek(self.home, part).is_some_and(|loaded| {
            let index = loaded.index.read();
            index.has_damaged_file()
                || (is_complete && index.has_long_tail(engine.exact_scan_max_of(self.home)))
                || ((self.step != Step::Build || !is_complete) && index.has_deleted_file())
        });
        let changed = || {
            let journal = engine
                .database
                .journal(*shard, tenant, Some(EMBEDDED), CHANGES_MAX)
                .ok()??;
            (journal.is_whole && journal.generation == self.journal.generation).then_some(journal.changed)
        };
        if is_due {
            engine
                .indexes
                .reopen(self.home, part, &PartScan::new(engine, *shard, part), changed);
        }
    }
}
