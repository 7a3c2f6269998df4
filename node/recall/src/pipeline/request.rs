//! A question, and what follows from it for every stage: the filter, the scope and the moment.

use std::sync::Arc;

use crate::index::{Candidates, Categories, Condition};
use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::kind::Kind;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::viewer::Viewer;
use waggle_domain::graph::attributes::Category;
use waggle_domain::graph::memory::{Memory, State, Vector};
use waggle_domain::graph::transcript::Counters;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::passage::PassageFinder;
use waggle_language::text::query_terms;
use waggle_language::time_words::{TimeIntent, TimeOrder, interpret};

use super::Source;
use super::narrowing::Narrowing;
use super::row_cache::{RowCache, RowCaches};

use crate::graph::{Projects, Wanted};
use crate::index::{Filter, Items, StateFilter, TagFilter};
use crate::rank::Tuning;

/// Why something is recalled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Somebody has asked.
    Search,
    /// A user's first prompt to a coding agent, which states the task.
    FirstPrompt,
    /// A later prompt, which mostly refers to the conversation so far.
    LaterPrompt,
}

/// A question. Build it with [`Request::new`] and change single fields.
#[derive(Clone, Debug)]
pub struct Request {
    /// The words; blank lists what passes the filters, newest first.
    pub query: String,
    /// The query's embedding.
    pub vector: Option<Vector>,
    /// The first wording, if the words and the vector are those of several.
    pub question: String,
    /// What Qdrant proposed for the vector, for an index without vectors.
    pub candidates: Option<Arc<Candidates>>,
    /// What the query says about time.
    pub intent: TimeIntent,
    /// The caller's present.
    pub now: Millis,
    /// The project is a wall; session and agent are preferences.
    pub scope: Scope,
    /// Session and agent are filters too.
    pub strict_scope: bool,
    /// Memories, turns or both.
    pub items: Items,
    /// Any of these kinds; empty for all.
    pub kinds: Vec<Kind>,
    /// These pass beside `kinds`.
    pub categories: Categories,
    /// All of these tags.
    pub tags: Vec<String>,
    /// On the metadata.
    pub condition: Option<Arc<Condition>>,
    /// Closed and scheduled memories too.
    pub include_invalidated: bool,
    /// Only what is of this period, which is half open. A period in the query's words is only a preference.
    pub bounds: Option<(Millis, Millis)>,
    /// The world as it was then.
    pub as_of: Option<Millis>,
    /// Only what was recorded by then, ignoring later changes.
    pub known_at: Option<Millis>,
    /// Most memories, and most turns.
    pub limit: usize,
    /// Links that are followed to fill the limit.
    pub depth: u32,
    /// Adds this many times the limit in supporting memories.
    pub expand_depth: u32,
    /// Bytes that a long turn is cut to; None keeps it whole.
    pub excerpt_bytes: Option<usize>,
    /// The size of the JSON response. Entries beyond [`super::entries_within`] are not cut to their excerpts.
    pub json_bytes_max: usize,
    /// Fills in matched words, ranks and counts.
    pub explain: bool,
    /// Whether a period may be listed in place of no hits. The caller must then pass on the warning.
    pub may_list_period: bool,
    /// When the first page was read; what was recorded later is left out.
    pub recorded_until: Option<Millis>,
    /// The items of earlier pages, as `shown_key` names them.
    pub shown: BTreeSet<u32>,

    /// Set if a briefing is to have the reader's own preferences from other projects.
    pub reader: Option<Arc<Viewer>>,
    /// The candidates for those preferences, if the index has only one project.
    pub preferences: Option<Vec<Item>>,
    /// A turn stands for the memories that were extracted from it.
    pub compact: bool,
    /// A later statement on the best hit's subject goes first even without evidence of a change.
    pub later_first: bool,
    /// The size of the threads that show what came of the best matches in episodes; 0 for none.
    pub thread_bytes: usize,
    /// The size of a reply in lines, in which hits in a group's conversation come with the turns around them; 0 for none.
    pub reply_bytes: usize,
    /// No further hit is read once the lines of the page take more than this.
    pub line_bytes_max: usize,
    /// Set if only a part of the scope is searched.
    pub narrowing: Option<Arc<Narrowing>>,
    /// The speaker of a group whose words the query asks for. The vector is then that of the query without the name.
    pub speaker: Option<String>,
    /// Many notes of one writer that differ only in their numbers go behind the other hits.
    pub folds_repeats: bool,
    /// A replaced note matches too, and its successor takes its place.
    pub follows_replacements: bool,
    /// A list, and the hits of a phrase, come with their total.
    pub states_total: bool,
    /// For a briefing without a project: the keys of the reader's personal projects. Of the others, only the whole team's lines count.
    pub personal_projects: Option<Vec<String>>,
    /// The one thread that is wanted, by a turn in it.
    pub thread_of: Option<TurnId>,
    /// Names an item in a cursor.
    pub shown_key: fn(Item) -> u32,
}

impl Request {
    /// Whether it asks for something that only memories have.
    pub(crate) fn leaves_out_turns(&self) -> bool {
        self.has_types() || !self.tags.is_empty() || self.condition.is_some()
    }

    const fn has_types(&self) -> bool {
        !self.kinds.is_empty() || !self.categories.is_empty()
    }

    pub(super) fn admits_type(&self, memory: &Memory) -> bool {
        let [is_rule, is_trap] = [Category::Rule, Category::Trap].map(|category| memory.attributes.is(category));
        !self.has_types() || self.kinds.contains(&memory.kind) || self.categories.admit(is_rule, is_trap)
    }

    /// The period that it asks about, by an argument or in words.
    pub fn period(&self) -> Option<(Millis, Millis)> {
        self.bounds.or(self.intent.period)
    }

    /// A first page of up to 20 memories and turns from the whole tenant, by keywords alone.
    pub fn new(query: &str, now: Millis) -> Self {
        let intent = interpret(query, now);
        Self {
            query: query.to_owned(),
            vector: None,
            question: query.to_owned(),
            candidates: None,
            as_of: intent.as_of,
            intent,
            now,
            scope: Scope::default(),
            strict_scope: false,
            items: Items::Both,
            kinds: Vec::new(),
            categories: Categories::default(),
            bounds: None,
            tags: Vec::new(),
            condition: None,
            include_invalidated: false,
            known_at: None,
            limit: 20,
            depth: 0,
            expand_depth: 0,
            excerpt_bytes: None,
            json_bytes_max: usize::MAX,
            explain: false,
            may_list_period: false,
            recorded_until: None,
            shown: BTreeSet::new(),

            reader: None,
            preferences: None,
            compact: false,
            later_first: false,
            thread_bytes: 0,
            reply_bytes: 0,
            line_bytes_max: usize::MAX,
            narrowing: None,
            speaker: None,
            folds_repeats: false,
            follows_replacements: false,
            states_total: false,
            personal_projects: None,
            thread_of: None,
            shown_key: |_| 0,
        }
    }

    /// Whether only the items with a quoted phrase are searched.
    pub fn is_exact(&self) -> bool {
        self.narrowing.as_ref().is_some_and(|narrowing| narrowing.is_exact)
    }

    /// The moment for which states are shown.
    pub fn at(&self) -> Millis {
        self.as_of.unwrap_or(self.now)
    }

    pub(super) fn closed_too(&self) -> bool {
        self.include_invalidated || self.intent.include_closed
    }

    pub(super) fn scheduled_too(&self) -> bool {
        self.as_of.is_none() && (self.include_invalidated || self.intent.include_scheduled)
    }

    /// The moment whose wording is shown.
    pub(super) fn recorded_by(&self) -> Option<Millis> {
        self.as_of.into_iter().chain(self.known_at).min()
    }

    /// Threads know only the present.
    pub(super) fn shows_threads(&self) -> bool {
        self.thread_bytes > 0 && self.recorded_by().is_none()
    }

    pub(super) fn looks_back(&self) -> bool {
        matches!(self.intent.order, TimeOrder::Oldest | TimeOrder::Former)
    }

    pub(super) fn covers(&self, item: Item) -> bool {
        self.narrowing
            .as_ref()
            .is_none_or(|narrowing| narrowing.items.contains(&item))
    }

    pub(super) fn was_shown(&self, item: Item) -> bool {
        !self.shown.is_empty() && self.shown.contains(&(self.shown_key)(item))
    }

    fn filter(&self, projects: Option<Vec<String>>) -> Filter {
        // The index knows only today's ends. Whether something had ended by what was known then, its versions say.
        let by_versions = self.known_at.is_some();
        let state = match self.as_of {
            Some(at) if !by_versions => StateFilter::AsOf(at),
            _ => StateFilter::At {
                at: self.at(),
                closed: by_versions || self.closed_too(),
                scheduled: by_versions || self.scheduled_too(),
            },
        };
        let strict = |value: &str| (self.strict_scope && !value.is_empty()).then(|| value.to_owned());
        Filter {
            items: self.items,
            namespaces: None,
            // What a session or an agent said without a project is theirs all the same.
            tenant_wide: !self.strict_scope || self.scope.project_key().is_empty(),
            projects,
            session: strict(&self.scope.session_id),
            agent_key: strict(&self.scope.agent_key()),
            kinds: self.kinds.clone(),
            categories: self.categories,
            tags: self.tags.clone(),
            condition: self.condition.clone(),
            state,
            known_at: self.known_at.into_iter().chain(self.recorded_until).min(),
            period: self.intent.period,
            bounds: self.bounds,
            replaced: false,
        }
    }
}

/// What every stage reads.
pub(super) struct Context<'a> {
    pub(super) source: Source<'a>,
    pub(super) rows: TenantRows<'a>,
    pub(super) tuning: &'a Tuning,
    pub(super) request: &'a Request,
    pub(super) purpose: Purpose,
    pub(super) filter: Filter,
    pub(super) projects: Projects,
    /// The query's words, as terms.
    pub(super) terms: BTreeSet<String>,
    pub(super) passages: PassageFinder,
    /// The embedding model can read the query.
    pub(super) is_readable: bool,
    /// The queries of one search share them.
    pub(super) caches: Rc<RowCaches>,
    /// Where the passage begins that matches the query best, in long turns.
    pub(super) best_passages: RowCache<TurnId, usize>,
    /// Whether several conversations have had the order that the query gives.
    pub(super) is_usual_order: OnceCell<bool>,
    strict: Wanted,
    tags: TagFilter,
}

impl<'a> Context<'a> {
    pub(super) fn new(source: Source<'a>, request: &'a Request) -> Self {
        Self::with_purpose(source, request, Purpose::Search)
    }

    /// One for each query of a search.
    pub(super) fn of_each(source: Source<'a>, queries: &'a [Request]) -> Vec<Self> {
        let caches = Rc::default();
        let mut all = Vec::new();
        for query in queries {
            all.push(Self {
                caches: Rc::clone(&caches),
                ..Self::new(source, query)
            });
        }
        all
    }

    pub(super) fn with_purpose(source: Source<'a>, request: &'a Request, purpose: Purpose) -> Self {
        let (scope, nowhere) = (&request.scope, Scope::default());
        let keys = match (scope.project_key(), scope.session_id.as_str()) {
            (project, _) if !project.is_empty() => {
                let others = if request.strict_scope {
                    source.rows.other_names(&project)
                } else {
                    source.rows.searched_with(&project)
                };
                Some([vec![project], others].concat())
            }
            (_, "") => request.personal_projects.clone(),
            // A session that nobody knows touched nothing: tenant-wide memory only, never everything.
            (_, session) => Some(touched_by(source.rows, session)),
        };
        let filter = request.filter(keys.clone());
        let terms = query_terms(&request.query).terms.into_iter();
        Self {
            source,
            rows: source.rows,
            tuning: source.tuning,
            request,
            purpose,
            projects: Projects {
                keys,
                tenant_wide: filter.tenant_wide,
            },
            filter,
            terms: terms.filter(|term| term.form.is_word()).map(|term| term.text).collect(),
            passages: PassageFinder::new(&request.query),
            is_readable: purpose == Purpose::Search || super::prompt::is_readable(request),
            caches: Rc::default(),
            best_passages: RowCache::default(),
            is_usual_order: OnceCell::new(),
            tags: TagFilter::new(&request.tags, request.condition.clone()),
            strict: Wanted::new(if request.strict_scope { scope } else { &nowhere }),
        }
    }

    pub(super) fn is_for_prompt(&self) -> bool {
        self.purpose != Purpose::Search
    }

    /// The index filters by the same; this is for what comes along links and conflicts.
    pub(super) fn is_in_scope(&self, memory: &Memory) -> bool {
        self.projects.have(&memory.scope.project_key()) && self.strict.has_memory(self.rows, memory)
    }

    pub(super) fn has_type(&self, memory: &Memory) -> bool {
        self.request.admits_type(memory) && self.tags.passes(memory)
    }

    /// Whether an item is in the place, by the writer and of the period that the search is limited to.
    pub(super) fn admits(&self, item: Item) -> bool {
        let is_within = |bounds| self.source.index.read().is_within(item, bounds, self.request.at());
        self.request.covers(item) && self.request.bounds.is_none_or(is_within)
    }

    /// Whether its state and the time of its recording let a memory into the result.
    pub(super) fn holds(&self, memory: &Memory) -> bool {
        let holds = match memory.state_at(self.request.at()) {
            State::Current => true,
            State::Closed => self.request.closed_too(),
            State::Scheduled => self.request.scheduled_too(),
        };
        holds && self.request.known_at.is_none_or(|by| memory.recorded_at <= by)
    }

    /// The same for one that another hit names: what was learned later about a former time is not named.
    pub(super) fn may_name(&self, memory: &Memory) -> bool {
        self.holds(memory) && self.request.recorded_by().is_none_or(|by| memory.recorded_at <= by)
    }

    /// A memory with the validity that it had as far as was known.
    pub(super) fn as_known(&self, mut memory: Memory) -> Memory {
        if let Some(by) = self.request.known_at.filter(|by| memory.updated_at > *by) {
            let versions = self.rows.versions(memory.id, Memory::VERSIONS_KEPT_MAX as usize);
            if let Some(known) = versions.into_iter().find(|version| version.recorded_at <= by) {
                (memory.valid_from, memory.valid_to) = (known.valid_from, known.valid_to);
                memory.superseded_by = known.superseded_by;
            }
        }
        memory
    }

    pub(super) fn is_outside_period(&self, item: Item) -> bool {
        self.filter.period.is_some_and(|(from, to)| {
            self.source
                .index
                .read()
                .time_of(item)
                .is_some_and(|at| !(from..to).contains(&at))
        })
    }

    /// From counters.
    pub(super) fn total_in_scope(&self) -> u64 {
        let open = |counters: &Counters| counters.memories().saturating_sub(counters.memories_closed);
        let of = |key: &str| self.rows.project(key).map_or(0, |project| open(&project.counters));
        let Some(projects) = &self.projects.keys else {
            return open(&self.rows.state().counters);
        };
        let own: u64 = projects.iter().filter(|key| !key.is_empty()).map(|key| of(key)).sum();
        if self.request.strict_scope { own } else { own + of("") }
    }
}

/// Keys of the projects that a session touched, the empty one for none.
pub(super) fn touched_by(rows: TenantRows<'_>, session: &str) -> Vec<String> {
    let mut keys = rows.project_keys("", usize::MAX);
    if !keys.iter().any(String::is_empty) {
        keys.push(String::new());
    }
    keys.retain(|key| rows.session(key, session).is_some());
    keys
}
