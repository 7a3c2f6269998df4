//! get_topics: what a scope is about. Worked out once for each state of the shard and kept, since it looks at many
//! memories.

use std::collections::BTreeMap;
use std::sync::Arc;

use waggle_cache::{Cache, Expiry};
use waggle_domain::base::id::{MemoryId, TenantId};
use waggle_domain::base::kind::Kind;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::{PersonId, person_of};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::permissions::Permissions;
use waggle_domain::graph::attributes::Annotated;
use waggle_domain::graph::memory::State;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::content_words::words_of;
use waggle_proto::wire::{self, Topic, TopicMemory, TopicsReply, TopicsRequest};
use waggle_recall::topics::{Group, Tie, groups};

use super::scoped::{Also, Scoped};
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

/// Memories that topics are made of; the newest.
const MEMORIES_MAX: usize = 10_000;
/// Links between them that are used.
const TIES_MAX: usize = 100_000;
/// Topics that are kept and shown.
const TOPICS_MAX: usize = 100;
/// Memories shown of one topic.
const SHOWN_MAX: usize = 20;
/// Tags given of one topic, bookkeeping ones among them.
const TAGS_MAX: usize = 64;
/// Longest label shown in bytes.
const LABEL_BYTES_MAX: usize = 200;
const HOUR_MILLIS: i64 = 3_600 * Millis::SECOND;
/// Answers that are kept, each at most some 600 KiB.
const KEPT_MAX: u64 = 32;

/// What an answer belongs to: anything else is another answer. The hour lets validity that ends without a write show.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Asked {
    shard: ShardId,
    tenant: TenantId,
    scope: Scoped,
    /// The restricted projects that it leaves out.
    hidden: Vec<String>,
    hides_end_users: bool,
    applied_index: u64,
    hour: i64,
}

/// Answers of this node, the most recently used ones.
pub(crate) struct TopicCache {
    answers: Cache<Asked, Arc<TopicsReply>>,
}

impl TopicCache {
    pub(crate) fn new() -> Self {
        Self {
            answers: Cache::new(KEPT_MAX, Expiry::Never),
        }
    }
}

pub(super) async fn handle(
    engine: &Arc<Engine>,
    cache: &Arc<TopicCache>,
    request: TopicsRequest,
) -> Result<TopicsReply, CallError> {
    let call = Call::new(engine, request.context)?;
    let given = wire::scope_of(request.scope)?;
    let applied_index = call.linearize().await?;
    let scope = Scoped::resolve(&call, &given).await?;
    scope.warm(&call).await?;
    let view = call.current_view().await?;
    let hides_end_users = view.as_ref().is_some_and(Permissions::hides_end_users);
    let standings = view.and_then(|view| view.standings().cloned());
    let asked = Asked {
        shard: call.shard,
        tenant: call.tenant.clone(),
        scope,
        hidden: standings
            .iter()
            .flat_map(|all| all.hidden())
            .map(str::to_owned)
            .collect(),
        hides_end_users,
        applied_index,
        hour: engine.clock.wall().0 / HOUR_MILLIS,
    };
    let shown = match usize::try_from(request.topics_max).unwrap_or(TOPICS_MAX) {
        0 => TOPICS_MAX,
        topics => topics.min(TOPICS_MAX),
    };
    let (project, personal) = (
        given.project_key(),
        call.rights.viewer.person.as_ref().map(PersonId::project),
    );
    let is_private = call.read_few(move |_, rows| {
        let has_personal = || {
            personal
                .as_ref()
                .is_some_and(|own| rows.project_keys(own, 1).iter().any(|key| key.starts_with(own)))
        };
        Ok(rows
            .permissions()
            .is_some_and(|view| view.has_rules() || view.end_user().is_some())
            || person_of(&project).is_some()
            || (project.is_empty() && has_personal()))
    });
    // This also checks that the tenant is here and open, which a kept response does not.
    if is_private.await? {
        // The cache is shared by all callers of a tenant who read the same restricted projects.
        let uncached = call.read(move |engine, rows| found(engine, asked.shard, rows, &asked.scope));
        let mut reply = uncached.await?;
        reply.topics.truncate(shown);
        return Ok(reply);
    }
    let shared = Permissions::of_viewer(None, &Arc::default())
        .hiding_end_users(hides_end_users)
        .with_standings(standings);
    let (shard, tenant, cache) = (call.shard, call.tenant.clone(), Arc::clone(cache));
    let blocking = engine.blocking(move |engine| {
        // Equal questions wait for one answer instead of each making it. One that rests on rows that could not be read is not kept.
        let scope = asked.scope.clone();
        let make = || {
            engine.with_rows(shard, &tenant, |rows| {
                rows.permitted(Some(&shared), |rows| found(engine, shard, rows, &scope).map(Arc::new))
            })
        };
        let answer = cache.answers.try_get_with(asked, make)?;
        let mut reply = TopicsReply::clone(&answer);
        reply.topics.truncate(shown);
        Ok(reply)
    });
    blocking.await
}

/// One memory, as far as topics need it.
struct Seen {
    id: MemoryId,
    label: String,
    kind: Kind,
    tags: Vec<String>,
    links: u32,
}

fn found(engine: &Engine, shard: ShardId, rows: TenantRows<'_>, scope: &Scoped) -> Result<TopicsReply, CallError> {
    let now = engine.now(rows);
    let project = scope.select(engine, shard, rows, Also::Scheduled)?;
    let mut seen: Vec<Seen> = Vec::new();
    let mut words: Vec<Vec<String>> = Vec::new();
    let walked = scope.newest(
        rows,
        project.as_ref(),
        MEMORIES_MAX,
        |memory| memory.state_at(now) != State::Closed,
        |memory| {
            words.push(words_of(&format!("{}. {}", memory.label, memory.content)));
            seen.push(Seen {
                id: memory.id,
                tags: waggle_domain::graph::attributes::tags::listed(&memory.stored_tags()),
                label: shortened(memory.label),
                kind: memory.kind,
                links: memory.link_count,
            });
        },
    );
    // Oldest first: a topic keeps its name and its place while it grows.
    seen.reverse();
    words.reverse();
    let (ties, all_ties) = ties(rows, &seen);
    let groups = groups(&words, &ties);
    Ok(TopicsReply {
        topics_total: u32::try_from(groups.len()).unwrap_or(u32::MAX),
        topics: groups
            .iter()
            .take(TOPICS_MAX)
            .map(|group| topic(group, &seen))
            .collect(),
        computed_at: now.0,
        looked_at: u32::try_from(walked.taken).unwrap_or(u32::MAX),
        cut: walked.cut || !all_ties,
    })
}

/// Links among the memories, each once, and whether those are all.
fn ties(rows: TenantRows<'_>, seen: &[Seen]) -> (Vec<Tie>, bool) {
    let numbers: BTreeMap<MemoryId, usize> = seen.iter().enumerate().map(|(at, seen)| (seen.id, at)).collect();
    let mut ties = Vec::new();
    for (a, from) in seen.iter().enumerate().filter(|(_, from)| from.links > 0) {
        for link in rows.links_from(from.id, from.links as usize) {
            if let Some(b) = numbers.get(&link.target) {
                if ties.len() == TIES_MAX {
                    return (ties, false);
                }
                ties.push(Tie {
                    a,
                    b: *b,
                    strength: link.strength_millionths(),
                });
            }
        }
    }
    (ties, true)
}

fn topic(group: &Group, seen: &[Seen]) -> Topic {
    let members = || group.members.iter().filter_map(|at| seen.get(*at));
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for tag in members().flat_map(|seen| &seen.tags) {
        *counts.entry(tag).or_insert(0) += 1;
    }
    let mut tags: Vec<(&str, usize)> = counts.into_iter().collect();
    tags.order_by(|a, b| b.1.cmp(&a.1).then(a.0.cmp(b.0)));
    let oldest = group.members.iter().min().and_then(|at| seen.get(*at));
    Topic {
        id: match oldest {
            Some(oldest) if !group.unlinked => oldest.id.bytes().to_vec(),
            _ => Vec::new(),
        },
        words: group.words.clone(),
        memory_count: u32::try_from(group.members.len()).unwrap_or(u32::MAX),
        tags: tags.into_iter().take(TAGS_MAX).map(|(tag, _)| tag.to_owned()).collect(),
        memories: members()
            .take(SHOWN_MAX)
            .map(|seen| TopicMemory {
                id: seen.id.bytes().to_vec(),
                label: seen.label.clone(),
                kind: u32::from(seen.kind.number()),
            })
            .collect(),
    }
}

fn shortened(mut label: String) -> String {
    let mut end = label.len().min(LABEL_BYTES_MAX);
    while !label.is_char_boundary(end) {
        end -= 1;
    }
    label.truncate(end);
    label
}
