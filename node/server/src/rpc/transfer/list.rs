//! A page of memories, links or turns, by id. What is written while somebody walks shows where its id comes later.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::RwLock;
use waggle_domain::base::id::{LinkId, MemoryId, TurnId};
use waggle_domain::base::owner::is_end_user;
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::Audience;
use waggle_domain::graph::link::Link;
use waggle_domain::graph::memory::Memory;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::list_request::{Order, What};
use waggle_proto::wire::{self, ListReply, ListRequest, ReadPoint, StoredTurn};
use waggle_recall::index::{Condition, Filter, Items, TagFilter, TenantIndex};
use waggle_recall::project::Summaries;

use crate::call::Call;
use crate::engine::Engine;
use crate::engine::indexes::Reach;
use crate::error::CallError;
use crate::rpc::scoped::{Also, Scoped, paged};
use crate::rpc::store_memory::kind_of;
use crate::rpc::{filters, views};

/// Most items of one page.
const LISTED_MAX: u32 = 200;
/// Rows that are looked at for one page, after which a cursor continues, and how many are read at once.
const LOOKED_AT_MAX: usize = 5_000;
const ROWS_AT_ONCE: usize = 200;
/// Turns are long: with 1 MiB each, so many are a lot to hold at once.
const TURNS_AT_ONCE: usize = 20;
/// A longer session or project is found by walking over all turns.
const SESSION_TURNS_MAX: usize = 20_000;
/// Projects that are looked through for an end user.
const PROJECTS_MAX: usize = 100_000;
/// About as many bytes are enough for one page.
const PAGE_BYTES: usize = 1024 * 1024;

pub(super) async fn handle(engine: &Arc<Engine>, request: ListRequest) -> Result<ListReply, CallError> {
    let call = Call::new(engine, request.context.clone())?;
    if !(1..=LISTED_MAX).contains(&request.limit) {
        return Err(CallError::invalid(
            "limit",
            format!("{}; 1 to {LISTED_MAX}", request.limit),
        ));
    }
    let scope = wire::scope_of(request.scope.clone())?;
    let project_key = scope.project_key();
    let after = match request.after.as_slice() {
        [] => None,
        bytes => Some(
            <[u8; 16]>::try_from(bytes).map_err(|_| CallError::invalid("after", "an id has 16 bytes".to_owned()))?,
        ),
    };
    let what = request.what();
    let filter = request.filter.clone().unwrap_or_default();
    let tags = filters::as_tags(&filter.tags, &filter.metadata);
    let condition = filters::condition_of(&filter.conditions)?;
    call.linearize().await?;
    let scoped = Scoped::resolve(&call, &scope).await?;
    let shard = call.shard;
    let is_by_time = what == What::Memories && request.order() != Order::Id;
    let reach = match project_key.as_str() {
        "" if !request.for_end_users => Reach::Listing,
        _ => Reach::Project(project_key),
    };
    // The caller may delete what a page lists before asking for the next one.
    let checks_equality = after.is_none() && !filter.metadata.is_empty();
    if is_by_time || checks_equality {
        call.warm_for(reach.clone()).await?;
    }
    if !is_by_time && what != What::Turns {
        scoped.warm(&call).await?;
    }
    call.read(move |engine, rows| {
        let now = engine.now(rows);
        if request.for_end_users && !rows.project_keys("", PROJECTS_MAX).iter().any(|key| is_end_user(key)) {
            return Ok(ListReply::default());
        }
        if checks_equality {
            let index = engine.index_for(shard, rows.tenant(), &reach)?;
            filters::check_equality(&index.read(), rows, &scope, &filter.metadata, now)?;
        }
        let page = Page {
            filter: TagFilter::new(&tags, condition.clone()),
            condition,
            tags,
            rows,
            scoped: &scoped,
            request: &request,
            now,
        };
        let project = || page.scoped.select(engine, shard, rows, page.also());
        let mut reply = match what {
            _ if is_by_time => page.memories_by_time(
                &*engine.index_for(shard, rows.tenant(), &reach)?,
                after.map(u128::from_be_bytes),
            ),
            What::Memories => page.memories(project()?, after.map(MemoryId::from_bytes)),
            What::Links => page.links(project()?, after.map(LinkId::from_bytes)),
            What::Turns => page.turns(after.map(TurnId::from_bytes)),
        };
        reply.read_at = Some(ReadPoint {
            shard: shard.0,
            applied_index: engine.applied_index(shard)?,
            stamp: now.0,
        });
        Ok(reply)
    })
    .await
}

struct Page<'a> {
    rows: TenantRows<'a>,
    scoped: &'a Scoped,
    request: &'a ListRequest,
    /// The caller's filters, for the index and for rows.
    tags: Vec<String>,
    condition: Option<Arc<Condition>>,
    filter: TagFilter,
    now: Millis,
}

impl Page<'_> {
    fn also(&self) -> Also {
        if self.request.include_invalidated {
            Also::ScheduledAndClosed
        } else {
            Also::Scheduled
        }
    }

    /// Offers rows to `add` until the page is full. It returns the size of a row that it has listed.
    fn fill<T>(
        &self,
        rows: Box<dyn Iterator<Item = T> + '_>,
        id_of: fn(&T) -> [u8; 16],
        add: impl Fn(T, &mut ListReply) -> Option<usize>,
    ) -> ListReply {
        let mut reply = ListReply::default();
        let mut count = 0;
        let mut bytes = 0;
        let mut last = [0; 16];
        for (looked_at, row) in rows.enumerate() {
            if self.is_full(count, bytes) || looked_at == LOOKED_AT_MAX {
                reply.next = last.to_vec();
                break;
            }
            last = id_of(&row);
            if let Some(size) = add(row, &mut reply) {
                count += 1;
                bytes += size;
            }
        }
        reply
    }

    fn memories(&self, project: Option<Summaries>, after: Option<MemoryId>) -> ListReply {
        let rows: Box<dyn Iterator<Item = Memory>> = match project {
            Some(all) => {
                let later = all.newest().into_iter().rev().filter(|id| Some(*id) > after);
                Box::new(later.filter_map(|id| self.rows.memory(id)))
            }
            None => Box::new(paged(|last: Option<&Memory>| {
                self.rows.memories_after(last.map(|one| one.id).or(after), ROWS_AT_ONCE)
            })),
        };
        let add = |memory: Memory, reply: &mut ListReply| {
            if !self.wants(memory.kind.number()) || !self.has(&memory) {
                return None;
            }
            reply.memories.push(views::full(self.rows, &memory, self.now));
            Some(memory.content.len() + memory.source_prompt.len())
        };
        self.fill(rows, |memory| memory.id.bytes(), add)
    }

    fn memories_by_time(&self, index: &RwLock<TenantIndex>, mut after: Option<u128>) -> ListReply {
        let scope = self.request.scope.clone().unwrap_or_default();
        let given = |name: String| (!name.is_empty()).then_some(name);
        let project = self.scoped.projects().map(<[String]>::to_vec);
        let filter = Filter {
            items: Items::Memories,
            tenant_wide: project.is_none(),
            projects: project.or_else(|| self.request.for_end_users.then(Vec::new)),
            session: given(scope.session_id),
            kinds: self
                .request
                .kinds
                .iter()
                .filter_map(|kind| kind_of(*kind).ok())
                .collect(),
            tags: self.tags.clone(),
            condition: self.condition.clone(),
            state: self.also().at(self.now),
            ..Filter::current(self.now)
        };
        let (newest_first, limit) = (self.request.order() == Order::Newest, self.request.limit as usize);
        // The index knows a note's first author, but neither its last editor nor when that was.
        let has_dates = self.request.updated_since.is_some() || self.request.updated_before.is_some();
        let looked_at_max = if self.request.without_documents || self.request.by_last_wording || has_dates {
            LOOKED_AT_MAX
        } else {
            limit
        };
        let authors: &[String] = if self.request.by_last_wording {
            &[]
        } else {
            &self.request.authors
        };
        let found = index.read().by_time(
            authors,
            (&filter, self.rows.permissions()),
            newest_first,
            after,
            looked_at_max + 1,
        );
        let (mut reply, mut bytes) = (ListReply::default(), 0);
        for (count, (position, id)) in found.into_iter().enumerate() {
            if count == looked_at_max || self.is_full(reply.memories.len(), bytes) {
                reply.next = after
                    .map(|position| position.to_be_bytes().to_vec())
                    .unwrap_or_default();
                break;
            }
            after = Some(position);
            if let Some(memory) = self.rows.memory(id).filter(|memory| self.has(memory)) {
                bytes += memory.content.len() + memory.source_prompt.len();
                reply.memories.push(views::full(self.rows, &memory, self.now));
            }
        }
        reply
    }

    fn links(&self, project: Option<Summaries>, after: Option<LinkId>) -> ListReply {
        let rows: Box<dyn Iterator<Item = Link>> = match project.and_then(|all| self.links_of(&all)) {
            Some(ids) => Box::new(
                ids.into_iter()
                    .filter(|id| Some(*id) > after)
                    .filter_map(|id| self.rows.link(id)),
            ),
            None => Box::new(paged(|last: Option<&Link>| {
                self.rows.links_after(last.map(|one| one.id).or(after), ROWS_AT_ONCE)
            })),
        };
        let add = |link: Link, reply: &mut ListReply| {
            if !self.wants(link.relationship.number()) || !self.joins(&link) {
                return None;
            }
            reply.links.push(wire::link(&link));
            Some(link.reason.len())
        };
        self.fill(rows, |link| link.id.bytes(), add)
    }

    /// `None` if they are so many that collecting them for each page would cost more than the walk over all links.
    fn links_of(&self, project: &Summaries) -> Option<BTreeSet<LinkId>> {
        let mut ids = BTreeSet::new();
        for source in project.most_linked() {
            ids.extend(self.rows.links_from(source, usize::MAX).iter().map(|link| link.id));
            if ids.len() > LOOKED_AT_MAX {
                return None;
            }
        }
        Some(ids)
    }

    fn turns(&self, after: Option<TurnId>) -> ListReply {
        let rows: Box<dyn Iterator<Item = Turn>> = match self.turn_ids(after) {
            Some(ids) => Box::new(ids.into_iter().filter_map(|id| self.rows.turn(id))),
            None => Box::new(paged(|last: Option<&Turn>| {
                self.rows.turns_after(last.map(|one| one.id).or(after), TURNS_AT_ONCE)
            })),
        };
        let add = |mut turn: Turn, reply: &mut ListReply| {
            if !self.scoped.is_of(&turn.scope) || !self.is_by(&turn.author.0) {
                return None;
            }
            let bytes = turn.text.len();
            turn = waggle_recall::turns::blanked(self.rows, turn);
            // Its reader expects a text.
            if turn.text.is_empty() {
                turn.text = " ".repeat(bytes);
            }
            reply.turns.push(stored(turn));
            Some(bytes)
        };
        self.fill(rows, |turn| turn.id.bytes(), add)
    }

    /// Those that follow `after`. `None` if all turns must be walked over.
    fn turn_ids(&self, after: Option<TurnId>) -> Option<Vec<TurnId>> {
        if self.request.without_session {
            let mut ids = self.turns_without_session();
            ids.retain(|id| after.is_none_or(|last| *id < last));
            return Some(ids);
        }
        let mut ids = self.turns_of_session().or_else(|| self.turns_of_project())?;
        ids.retain(|id| Some(*id) > after);
        Some(ids)
    }

    /// The newest first, and of each project about as many as a session may have.
    fn turns_without_session(&self) -> Vec<TurnId> {
        let all = || [vec![String::new()], self.rows.project_keys("", LOOKED_AT_MAX)].concat();
        let mut ids = BTreeSet::new();
        for key in self.scoped.projects().map_or_else(all, <[String]>::to_vec) {
            if let Some(session) = self.rows.session(&key, "") {
                let first = session.turn_count.saturating_sub(SESSION_TURNS_MAX as u32);
                ids.extend(
                    self.rows
                        .turns_from(&key, "", first, usize::MAX)
                        .into_iter()
                        .map(|(_, id)| id),
                );
            }
        }
        ids.into_iter().rev().collect()
    }

    /// In id order. `None` if no project was named, or it has too many to list at once.
    fn turns_of_project(&self) -> Option<Vec<TurnId>> {
        let mut ids = Vec::new();
        for key in self.scoped.projects()? {
            if self
                .rows
                .project(key)
                .is_some_and(|project| project.counters.turns > SESSION_TURNS_MAX as u64)
            {
                return None;
            }
            ids.extend(self.rows.turns_of_project(key));
        }
        ids.sort_unstable();
        Some(ids)
    }

    /// In id order. `None` if no session was named, or it is too long to list at once.
    fn turns_of_session(&self) -> Option<Vec<TurnId>> {
        let scope = self
            .request
            .scope
            .as_ref()
            .filter(|scope| !scope.session_id.is_empty())?;
        let mut projects = BTreeSet::from([name_key(&scope.project)]);
        projects.extend(self.scoped.projects().unwrap_or_default().iter().cloned());
        if projects.contains("") {
            let all = Some(self.rows.projects(LOOKED_AT_MAX)).filter(|all| all.len() < LOOKED_AT_MAX)?;
            projects.extend(all.iter().map(|project| name_key(&project.name)));
        }
        let positions = projects
            .iter()
            .flat_map(|key| self.rows.turns_of_session(key, &scope.session_id, SESSION_TURNS_MAX));
        let mut ids: Vec<TurnId> = positions.map(|(_, id)| id).take(SESSION_TURNS_MAX).collect();
        ids.sort_unstable();
        (ids.len() < SESSION_TURNS_MAX).then_some(ids)
    }

    fn is_full(&self, count: usize, bytes: usize) -> bool {
        count >= usize::try_from(self.request.limit).unwrap_or(usize::MAX) || bytes >= PAGE_BYTES
    }

    fn wants(&self, number: u8) -> bool {
        self.request.kinds.is_empty() || self.request.kinds.contains(&u32::from(number))
    }

    fn is_by(&self, author: &String) -> bool {
        self.request.authors.is_empty() || self.request.authors.contains(author)
    }

    fn has(&self, memory: &Memory) -> bool {
        let holds = self.request.include_invalidated || memory.valid_to.is_none_or(|to| to > self.now);
        let reaches_end_users =
            || memory.scope.project_key().is_empty() && memory.attributes.audience("") == Audience::EndUsers;
        let writer = || {
            let editor = self.request.by_last_wording.then(|| self.rows.editor_of(memory));
            editor.flatten().unwrap_or_else(|| memory.author.clone())
        };
        holds
            && (!self.request.for_end_users || reaches_end_users())
            && !(self.request.without_documents && memory.attributes.is_document())
            && self.is_by(&writer().0)
            && self
                .request
                .updated_since
                .is_none_or(|since| memory.updated_at.0 >= since)
            && self
                .request
                .updated_before
                .is_none_or(|before| memory.updated_at.0 < before)
            && self.filter.passes(memory)
            && self.scoped.holds(self.rows, memory)
    }

    /// Both ends are in the listing.
    fn joins(&self, link: &Link) -> bool {
        let has = |end| self.rows.memory(end).is_some_and(|memory| self.has(&memory));
        has(link.source) && has(link.target)
    }
}

fn stored(turn: Turn) -> StoredTurn {
    StoredTurn {
        id: turn.id.bytes().to_vec(),
        scope: Some(wire::scope(&turn.scope)),
        turn_index: turn.turn_index,
        role: u32::from(turn.role.number()),
        text: turn.text,
        observed_at: turn.observed_at.0,
        recorded_at: turn.recorded_at.0,
        author: turn.author.0,
        memory_ids: turn.memories.iter().map(|id| id.bytes().to_vec()).collect(),
    }
}
