//! Which memories a listing is about: the project under all its names, the session and the agent that were given.

use waggle_domain::base::scope::{Scope, name_key};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::graph::memory::Memory;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::index::{Filter, StateFilter};
use waggle_recall::project::Summaries;

use crate::call::Call;
use crate::engine::Engine;
use crate::engine::indexes::Reach;
use crate::error::CallError;

/// Rows read at once.
const PAGE: usize = 256;
/// Memories that a walk without a project looks through. It reports a cut.
const TENANT_WALK_MAX: usize = 50_000;

/// Which memories are listed beside the current ones.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Also {
    Nothing,
    Scheduled,
    ScheduledAndClosed,
}

impl Also {
    pub(super) fn at(self, at: Millis) -> StateFilter {
        StateFilter::At {
            at,
            closed: self == Self::ScheduledAndClosed,
            scheduled: self != Self::Nothing,
        }
    }
}

/// Fields that were given, in their comparison form.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Scoped {
    /// The keys of one project's names.
    projects: Option<Vec<String>>,
    agent: Option<String>,
    session: Option<String>,
}

/// A walk over memories, newest first.
pub(super) struct Walked {
    /// Memories of the scope that were handed on.
    pub(super) taken: usize,
    /// There are older ones that nobody looked at.
    pub(super) cut: bool,
}

impl Scoped {
    /// A project means what is stored under any of its names. The call must have been linearized.
    pub(super) async fn resolve(call: &Call, scope: &Scope) -> Result<Self, CallError> {
        let given = |key: String| (!key.is_empty()).then_some(key);
        let mut projects = None;
        if let Some(key) = given(scope.project_key()) {
            let names = call.read_few(move |_, rows| Ok([vec![key.clone()], rows.other_names(&key)].concat()));
            projects = Some(names.await?);
        }
        Ok(Self {
            projects,
            agent: given(scope.agent_key()),
            session: given(scope.session_id.clone()),
        })
    }

    pub(super) fn projects(&self) -> Option<&[String]> {
        self.projects.as_deref()
    }

    /// Waits for the index that [`Self::select`] needs, without holding up other reads.
    pub(super) async fn warm(&self, call: &Call) -> Result<(), CallError> {
        match self.projects() {
            Some(keys) => call.warm(&keys[0]).await,
            None => Ok(()),
        }
    }

    /// All memories of the project, of any session and agent. `None` if no project was given.
    pub(super) fn select(
        &self,
        engine: &Engine,
        shard: ShardId,
        rows: TenantRows<'_>,
        also: Also,
    ) -> Result<Option<Summaries>, CallError> {
        let Some(keys) = self.projects() else {
            return Ok(None);
        };
        let index = engine.index_for(shard, rows.tenant(), &Reach::Project(keys[0].clone()))?;
        let now = engine.now(rows);
        let filter = Filter {
            projects: Some(keys.to_vec()),
            tenant_wide: false,
            state: also.at(now),
            ..Filter::current(now)
        };
        Ok(Some(Summaries::select(rows, &index, &filter)))
    }

    fn is_in_project(&self, scope: &Scope) -> bool {
        self.projects().is_none_or(|keys| keys.contains(&scope.project_key()))
    }

    /// A memory belongs to its project, and to every session and agent in its evidence.
    pub(super) fn holds(&self, rows: TenantRows<'_>, memory: &Memory) -> bool {
        if !self.is_in_project(&memory.scope) {
            return false;
        }
        if self.fits(&memory.scope) {
            return true;
        }
        if memory.evidence_count < 2 {
            return false;
        }
        let evidence = rows.evidence_of(memory, Memory::EVIDENCE_KEPT_MAX as usize);
        let scopes = || {
            evidence
                .iter()
                .map(|(_, evidence)| &evidence.scope)
                .chain([&memory.scope])
        };
        let has_session = |session: &String| scopes().any(|scope| *session == scope.session_id);
        let has_agent = |agent: &String| scopes().any(|scope| *agent == name_key(&scope.agent_id));
        self.session.as_ref().is_none_or(has_session) && self.agent.as_ref().is_none_or(has_agent)
    }

    /// A turn belongs to the one scope in which it was said.
    pub(super) fn is_of(&self, scope: &Scope) -> bool {
        self.is_in_project(scope) && self.fits(scope)
    }

    fn fits(&self, scope: &Scope) -> bool {
        self.session.as_ref().is_none_or(|session| *session == scope.session_id)
            && self.agent.as_ref().is_none_or(|agent| *agent == scope.agent_key())
    }

    /// Hands on the newest memories of the scope that `wanted` accepts, at most `take_max`. `project` is from [`Self::select`].
    pub(super) fn newest(
        &self,
        rows: TenantRows<'_>,
        project: Option<&Summaries>,
        take_max: usize,
        wanted: impl Fn(&Memory) -> bool,
        mut take: impl FnMut(Memory),
    ) -> Walked {
        let memories: Box<dyn Iterator<Item = Memory>> = match project {
            Some(all) => Box::new(all.newest().into_iter().filter_map(|id| rows.memory(id))),
            None => Box::new(paged(|last: Option<&Memory>| {
                rows.memories_before(last.map(|one| one.id), PAGE)
            })),
        };
        let mut taken = 0;
        for (looked, memory) in memories.enumerate() {
            if taken == take_max || (project.is_none() && looked == TENANT_WALK_MAX) {
                return Walked { taken, cut: true };
            }
            if wanted(&memory) && self.holds(rows, &memory) {
                taken += 1;
                take(memory);
            }
        }
        Walked { taken, cut: false }
    }
}

/// All rows of a walk. `page_after` is called with the last row so far when more are needed, and gives none at the end.
pub(super) fn paged<T: Clone>(page_after: impl Fn(Option<&T>) -> Vec<T>) -> impl Iterator<Item = T> {
    let mut last = None;
    let pages = std::iter::from_fn(move || {
        let page = page_after(last.as_ref());
        last = Some(page.last()?.clone());
        Some(page)
    });
    pages.flatten()
}
