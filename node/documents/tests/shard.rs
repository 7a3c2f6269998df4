//! A shard in memory, into which folders are imported as a client and the leader do it together.

use std::collections::BTreeSet;

use waggle_documents::{
    Import, Inventory, MovedSection, PagePlan, PageReport, Release, as_section, note_of_folder, note_of_last_file,
    removals,
};
use waggle_domain::apply::apply;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{EvidenceId, LinkId, MemoryId, PairId, Principal, TenantId, derived_uuid};
use waggle_domain::base::kind::{Confidence, Kind, Origin, Relationship};
use waggle_domain::base::scope::{Scope, namespace_of};
use waggle_domain::base::statement::Statement;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::governance::erasure::{Erasure, Step, Target};
use waggle_domain::graph::attributes::{Annotated, tags};
use waggle_domain::graph::memory::{Memory, State, VectorDraft};
use waggle_domain::graph::section::SectionLocation;
use waggle_domain::query::erasure::expiry;
use waggle_domain::query::erasure::search::{Found, Search};
use waggle_domain::query::erasure::select::Cursor;
use waggle_domain::query::export::{Export, ExportKinds, ExportScope};
use waggle_domain::query::invariant;
use waggle_domain::state::command::{
    Command, Entry, NewEvidence, NewMemory, Remember, ResolveConflict, ShardCommand, StoreLink, TenantCommand,
    UpdateMemory,
};
use waggle_domain::state::import::{ImportRecords, ImportStrategy};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::graph::Graph;
use waggle_formats::vault::documents::{Page, Source};
use waggle_formats::vault::{ArchiveLimits, Change, Importer, NoteOptions, read_json};
use waggle_language::extract::RULES_VERSION;
use waggle_language::read::{StatementInput, read_statement};

pub(super) const NOW: Millis = Millis(1_772_323_200_000);
const PROJECT: &str = "handbook";

fn tenant() -> TenantId {
    "acme".parse().unwrap()
}

fn author() -> Principal {
    Principal("key:k1".to_owned())
}

pub(super) struct Shard {
    pub(super) source: Source,
    /// The commands that were applied.
    pub(super) count: i64,
    /// A word that redaction replaces.
    pub(super) masked: Option<&'static str>,
    /// What has converted the files, and who releases their held text.
    pub(super) reader: &'static str,
    pub(super) release: Release,
    /// Otherwise the files are single ones, or uploads.
    pub(super) is_whole_folder: bool,
    model: Model,
    tenant: TenantId,
}

impl Shard {
    pub(super) fn new(source: &str) -> Self {
        let mut shard = Self::of_format_7(source, &[]);
        shard.upgrade();
        shard
    }

    pub(super) fn upgrade(&mut self) {
        self.activate(FormatVersion::NINTH);
    }

    pub(super) fn activate(&mut self, format: FormatVersion) {
        self.run(ShardCommand::ActivateFormat(format).into(), author());
    }

    /// With these files, imported as a gateway does it before format 8.
    pub(super) fn of_format_7(source: &str, files: &[(&str, &str)]) -> Self {
        let mut shard = Self {
            source: Source {
                project: PROJECT.to_owned(),
                name: source.to_owned(),
                folder: "laptop/wiki".to_owned(),
            },
            count: 0,
            masked: None,
            reader: "",
            release: Release::Nobody,
            is_whole_folder: true,
            model: Model::default(),
            tenant: tenant(),
        };
        shard.run(ShardCommand::ActivateFormat(FormatVersion::SEVENTH).into(), author());
        let options = NoteOptions {
            project: Some(PROJECT.to_owned()),
            folder: shard.source.folder.clone(),
            now: NOW,
            modified_at: None,
        };
        let tenant = tenant();
        let graph = Graph::default();
        let mut importer = Importer::new(&tenant, &graph).with_options(options).of_documents();
        let json = serde_json::Value::from_iter(files.iter().copied()).to_string();
        read_json(&json, &ArchiveLimits::UPLOAD, &mut importer).unwrap();
        for change in importer.finish().changes {
            let Change::StoreMemory(section) = change else {
                panic!("{change:?}")
            };
            let memory = NewMemory {
                id: section.stable_id.unwrap(),
                label: section.label,
                tags: section.tags,
                metadata: section.metadata,
                statement: as_section(shard.statement(&section.content)),
                ..shard.note(&section.content)
            };
            shard.run(remember(section.scope, memory), author());
        }
        shard
    }

    /// A new tenant that is filled from an export of this one.
    pub(super) fn exported(&self) -> Self {
        let mut copy = Self::new(&self.source.name);
        copy.import_export_of(self);
        copy
    }

    pub(super) fn import_export_of(&mut self, other: &Self) {
        let kinds = ExportKinds {
            transcripts: true,
            graph: true,
            tombstones: true,
        };
        let import = ImportRecords {
            tenant: tenant(),
            strategy: ImportStrategy::Merge,
            await_vectors: false,
            records: Export::new(other.rows(), ExportScope::default(), kinds).collect(),
        };
        self.count = self.count.max(other.count);
        self.run(TenantCommand::ImportRecords(Box::new(import)).into(), author());
    }

    pub(super) fn rows(&self) -> TenantRows<'_> {
        TenantRows::new(&self.model, &self.tenant)
    }

    fn now(&self) -> Millis {
        NOW.plus(1_000 * self.count)
    }

    fn run(&mut self, command: Command, principal: Principal) -> Outcome {
        let stamp = Stamp {
            wall: self.now(),
            logical: 0,
        };
        self.count += 1;
        let entry = Entry {
            stamp,
            principal,
            request: None,
            command,
        };
        let outcome = apply(&mut self.model, &entry).outcome;
        assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?} {entry:?}");
        outcome
    }

    fn correct(&mut self, command: Command) -> Outcome {
        self.run(command, Principal("key:colleague".to_owned()))
    }

    /// Takes the paths and texts of a whole folder.
    pub(super) fn import(&mut self, files: &[(&str, &str)]) -> Vec<PageReport> {
        self.import_at(files, None)
    }

    pub(super) fn import_at(&mut self, files: &[(&str, &str)], committed_at: Option<Millis>) -> Vec<PageReport> {
        let mut missing = BTreeSet::new();
        if self.source.is_named() && self.is_whole_folder {
            missing.extend(Inventory::of(self.rows(), &self.source).pages.into_keys());
            missing.retain(|key| files.iter().all(|(path, _)| self.source.page_of(path) != *key));
        }
        let mut pages = Vec::new();
        for (path, text) in files {
            let mut page = Page::read(path, text, committed_at, self.now()).unwrap();
            self.reader.clone_into(&mut page.reader);
            if let Some(word) = self.masked {
                let Ok(()) = page.redact::<std::convert::Infallible>(|text| {
                    *text = text.replace(word, "[masked]");
                    Ok(())
                });
            }
            pages.push(page);
        }
        let mut plans = self.plan(&pages, &missing, BTreeSet::new());
        let departed = BTreeSet::from_iter(plans.iter().flat_map(|plan| plan.report.departed.clone()));
        if !departed.is_empty() {
            let tried = self.plan(&pages, &missing, departed).into_iter();
            plans = self.plan(&pages, &missing, tried.flat_map(|plan| plan.report.arrived).collect());
        }
        let mut reports = Vec::new();
        for plan in plans {
            for command in plan.commands {
                self.run(TenantCommand::ChangeSections(Box::new(command)).into(), author());
            }
            reports.push(plan.report);
        }
        let importer = author();
        let note = note_of_last_file(&Import::new(self.rows(), &self.source, &importer, self.now()));
        let waits = |report: &PageReport| report.held.as_ref().is_some_and(|held| !held.is_released);
        if let Some(note) = note.filter(|_| self.is_whole_folder && !reports.iter().any(waits)) {
            self.run(TenantCommand::ChangeSections(Box::new(note)).into(), author());
        }
        let mut left = Inventory::of(self.rows(), &self.source).pages;
        let is_awaited = |key: &u64| reports.iter().any(|report| report.renamed_from == Some(*key));
        left.retain(|key, _| missing.contains(key) && !is_awaited(key));
        let sections = Vec::from_iter(left.into_values().flat_map(|page| page.sections));
        for command in removals(self.rows(), &sections) {
            self.run(TenantCommand::ChangeSections(Box::new(command)).into(), author());
        }
        let violations = invariant::check(self.model.rows());
        assert!(violations.is_empty(), "{violations:?}");
        reports
    }

    fn plan(&self, pages: &[Page], missing: &BTreeSet<u64>, moved: BTreeSet<MovedSection>) -> Vec<PagePlan> {
        let importer = author();
        let mut import = Import::new(self.rows(), &self.source, &importer, self.now());
        import.missing.clone_from(missing);
        import.moved = moved;
        import.release = self.release;
        import.is_whole_folder = self.is_whole_folder;
        pages.iter().map(|page| import.plan(page).unwrap()).collect()
    }

    /// The current memories: notes, and then sections by page and in their order.
    pub(super) fn current(&self) -> Vec<Memory> {
        let rows = self.rows();
        let listed = rows.memories_of_project(PROJECT, None, usize::MAX);
        let mut all = Vec::from_iter(listed.into_iter().filter_map(|(_, id)| rows.memory(id)));
        all.retain(|memory| memory.state_at(self.now()) != State::Closed);
        all.sort_by_key(|memory| {
            let path = memory.attributes.document().map(str::to_owned);
            (path, SectionLocation::of(memory).map(|place| place.position))
        });
        all
    }

    pub(super) fn texts(&self) -> Vec<String> {
        self.current().into_iter().map(|memory| memory.content).collect()
    }

    pub(super) fn with(&self, words: &str) -> Memory {
        let found = self.current().into_iter().find(|memory| memory.content.contains(words));
        found.unwrap_or_else(|| panic!("no {words} in {:?}", self.texts()))
    }

    fn statement(&self, text: &str) -> Statement {
        read_statement(&StatementInput {
            label: text,
            content: text,
            kind: Kind::Fact,
            author: "key:colleague",
            observed_at: self.now(),
        })
    }

    fn update(&mut self, memory: &Memory, change: impl FnOnce(&mut UpdateMemory)) {
        let mut update = UpdateMemory {
            tenant: tenant(),
            id: memory.id,
            expected_version: None,
            based_on_version: memory.version,
            label: None,
            content: None,
            tags: None,
            valid_from: None,
            valid_to: None,
            metadata: None,
            statement: None,
            rules_version: RULES_VERSION,
            vector: None,
            note: String::new(),
        };
        change(&mut update);
        self.correct(TenantCommand::UpdateMemory(Box::new(update)).into());
    }

    pub(super) fn edit(&mut self, memory: &Memory, text: &str) {
        let statement = self.statement(text);
        self.update(memory, |update| {
            update.content = Some(text.to_owned());
            update.statement = Some(statement);
            update.vector = Some(VectorDraft::None);
        });
    }

    pub(super) fn retire(&mut self, memory: &Memory) {
        let now = self.now();
        self.update(memory, |update| update.valid_to = Some(now));
    }

    pub(super) fn pin(&mut self, memory: &Memory) {
        let mut all = memory.stored_tags_without_facts();
        all.push(tags::PINNED.to_owned());
        self.update(memory, |update| update.tags = Some(all));
    }

    pub(super) fn delete(&mut self, memory: &Memory) {
        self.correct(
            TenantCommand::DeleteMemory {
                tenant: tenant(),
                id: memory.id,
                expected_version: None,
            }
            .into(),
        );
    }

    pub(super) fn erase(&mut self, memory: &Memory) {
        self.erasure(Step::Remove(vec![Target::Memory(memory.id)]));
    }

    /// As an erasure arrives that brings no marks.
    pub(super) fn erase_at_peer(&mut self, memory: &Memory) {
        let step = Step::Remove(vec![Target::Memory(memory.id)]);
        let erasure = Command::Tenant(TenantCommand::Erasure(Box::new(Erasure { tenant: tenant(), step })));
        self.run(erasure, Principal("site:paris".to_owned()));
    }

    pub(super) fn erase_text(&mut self, text: &str) {
        let matches = |stored: &str| stored.contains(text);
        let search = Search::Pattern(&matches);
        let mut found = Found::default();
        let mut next = Some(Cursor::Links(None));
        while let Some(cursor) = next {
            next = search.scan_page(self.rows(), cursor, &mut found);
        }
        found.targets.push(Target::EarlierDeletions);
        self.erasure(Step::Remove(found.targets));
    }

    fn erasure(&mut self, step: Step) {
        self.correct(TenantCommand::Erasure(Box::new(Erasure { tenant: tenant(), step })).into());
    }

    /// Runs a retention of 90 days, 200 days later, and with `is_imported` just after an import of the folder.
    pub(super) fn prune(&mut self, is_imported: bool) {
        self.count += 200 * 86_400;
        let importer = author();
        let note = note_of_folder(&Import::new(self.rows(), &self.source, &importer, self.now()));
        if let Some(note) = note.filter(|_| is_imported) {
            self.run(TenantCommand::ChangeSections(Box::new(note)).into(), author());
        }
        self.erasure(Step::Configure {
            enabled: Some(true),
            days: Some(90),
            interval_hours: None,
        });
        self.erasure(Step::BeginRun {
            now: self.now(),
            batch_size: 100,
        });
        let run = self.rows().retention().runs.remove(0);
        let plan = expiry::plan(self.rows(), run.cutoff);
        self.erasure(Step::Prune {
            run: run.id,
            items: plan.items,
        });
        self.erasure(Step::FinishRun {
            run: run.id,
            spared: plan.spared,
            error: String::new(),
        });
    }

    fn note(&self, text: &str) -> NewMemory {
        let bytes = derived_uuid(self.now(), &[]);
        NewMemory {
            id: MemoryId::from_bytes(bytes),
            label: text.to_owned(),
            content: text.to_owned(),
            kind: Kind::Fact,
            tags: Vec::new(),
            source_prompt: String::new(),
            metadata: String::new(),
            confidence: Confidence::Explicit,
            valid_from: None,
            default_valid_from: None,
            valid_to: None,
            due: None,
            statement: self.statement(text),
            rules_version: RULES_VERSION,
            evidence: NewEvidence {
                id: EvidenceId::from_bytes(bytes),
                span: None,
                text: text.to_owned(),
                observed_at: None,
            },
            vector: VectorDraft::None,
            similar: None,
        }
    }

    /// Stores a note that supersedes the section.
    pub(super) fn replace(&mut self, memory: &Memory, text: &str) {
        let note = self.note(text);
        let id = note.id;
        self.correct(remember(memory.scope.clone(), note));
        let link = LinkId::from_bytes(id.bytes());
        self.correct(
            TenantCommand::StoreLink(StoreLink {
                tenant: tenant(),
                id: link,
                source: id,
                target: memory.id,
                relationship: Relationship::Updates,
                weight_thousandths: 1_000,
            })
            .into(),
        );
        self.correct(
            TenantCommand::ResolveConflict(ResolveConflict {
                tenant: tenant(),
                link,
                winner: Some(id),
                note: String::new(),
                valid_to: None,
            })
            .into(),
        );
    }
}

fn remember(scope: Scope, memory: NewMemory) -> Command {
    Command::Tenant(TenantCommand::Remember(Box::new(Remember {
        tenant: tenant(),
        namespace: namespace_of(&scope.project),
        scope,
        origin: Origin::Manual,
        pair: PairId::from_bytes(memory.id.bytes()),
        turns: Vec::new(),
        memories: vec![memory],
        links: Vec::new(),
    })))
}
