//! UsageService. Recalls and writes are counted in the audit log, which has them anyway, so a recall writes nothing for it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use tonic::{Request, Response, Status};
use waggle_domain::base::id::{MemoryId, TurnId};
use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::{end_user_prefix, is_end_user};
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::audit::{Chain, Event};
use waggle_domain::query::audit_log::Log;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::usage_reply::{Day, Readers, Recalled};
use waggle_proto::wire::usage_service_server::UsageService;
use waggle_proto::wire::{EndUsersReply, EndUsersRequest, UsageReply, UsageRequest, end_users_reply};

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;

/// The newest events that one report reads.
const EVENTS_MAX: u64 = 300_000;
/// The most recalled memories whose authors are looked up, and those of them that are listed.
const MEMORIES_MAX: usize = 50_000;
const LISTED_MAX: usize = 20;
const CONTENT_BYTES_MAX: usize = 1_000;
const RECALL: &str = "graph.query.executed";
const WRITES: [&str; 5] = [
    "graph.node.created",
    "graph.node.merged",
    "transcript.stored",
    "import.applied",
    "curation.applied",
];

#[derive(Clone)]
pub(crate) struct UsageCalls {
    pub(crate) engine: Arc<Engine>,
}

impl UsageService for UsageCalls {
    async fn usage(&self, request: Request<UsageRequest>) -> Result<Response<UsageReply>, Status> {
        let request = request.into_inner();
        let call = Call::new(&self.engine, request.context)?;
        call.linearize().await?;
        let shard = call.shard;
        let report = call.read(move |engine, rows| {
            let (tenant, chain) = (rows.tenant(), Chain::Data);
            let tally = engine
                .database
                .read(shard, |tables| Tally::of(Log { tables, tenant, chain }, request.since));
            Ok(tally
                .map_err(|fault| CallError::unreadable("read the audit log", &fault))?
                .report(rows))
        });
        Ok(Response::new(report.await?))
    }

    async fn end_users(&self, request: Request<EndUsersRequest>) -> Result<Response<EndUsersReply>, Status> {
        let mut request = request.into_inner();
        let call = Call::new(&self.engine, request.context.take())?;
        call.linearize().await?;
        Ok(Response::new(
            call.read(move |_, rows| Ok(end_users(rows, &request))).await?,
        ))
    }
}

fn end_users(rows: TenantRows<'_>, request: &EndUsersRequest) -> EndUsersReply {
    let (prefix, limit) = (end_user_prefix(&name_key(&request.project)), request.limit as usize);
    let keys = rows.project_keys(&format!("{prefix}{}\u{1}", request.after), limit);
    let ids: Vec<&str> = keys.iter().map_while(|key| key.strip_prefix(&prefix)).collect();
    let user = |id: &&str| {
        let project = rows.project(&format!("{prefix}{id}")).filter(|_| !id.contains('/'))?;
        let (memories, turns) = (project.counters.memories(), project.counters.turns);
        let (id, last_used_at) = ((*id).to_owned(), project.last_used_at.0);
        (memories + turns > 0).then_some(end_users_reply::User {
            id,
            project: project.name,
            memories,
            turns,
            last_used_at,
        })
    };
    EndUsersReply {
        users: ids.iter().filter_map(user).collect(),
        next: ids
            .last()
            .filter(|_| ids.len() == limit)
            .map(|id| (*id).to_owned())
            .unwrap_or_default(),
    }
}

#[derive(Default)]
struct Tally {
    /// Recalls and writes by day and author.
    days: BTreeMap<(i64, String), (u64, u64)>,
    /// By the ID of a memory or a turn.
    readers: BTreeMap<MemoryId, HashMap<String, u64>>,
    is_truncated: bool,
}

impl Tally {
    fn of(log: Log<'_>, since: i64) -> Self {
        let head = log.head();
        let before = log.last_until(&head, waggle_domain::base::time::Millis(since - 1));
        let first = before.max(head.seq.saturating_sub(EVENTS_MAX));
        let mut tally = Self {
            is_truncated: first > before,
            ..Self::default()
        };
        (first + 1..=head.seq)
            .filter_map(|seq| log.event(seq))
            .for_each(|event| tally.add(event));
        tally
    }

    fn add(&mut self, Event { at, activity, .. }: Event) {
        let count = |name: &str| activity.counts.get(name).copied().unwrap_or(0);
        let (recalls, writes) = match activity.event_type.as_str() {
            RECALL if activity.resource_type != "view" => (count("calls"), 0),
            "graph.node.updated" => (0, 1),
            kind if WRITES.contains(&kind) => (0, count("nodes") + count("merged") + count("transcripts")),
            _ => return,
        };
        for id in activity
            .resource_ids
            .iter()
            .filter(|_| recalls > 0)
            .filter_map(|id| id.parse().ok())
        {
            *self
                .readers
                .entry(id)
                .or_default()
                .entry(activity.actor.clone())
                .or_default() += 1;
        }
        if recalls + writes > 0 {
            let day = self.days.entry((at.day().0, activity.actor)).or_default();
            *day = (day.0 + recalls, day.1 + writes);
        }
    }

    /// The rows hide other people's personal memories. Those of end users are no team's knowledge.
    fn report(self, rows: TenantRows<'_>) -> UsageReply {
        let mut ranked: Vec<_> = self.readers.into_iter().collect();
        ranked.order_by_cached_key(|(_, counts)| Reverse(counts.values().sum::<u64>()));
        let truncated = self.is_truncated || ranked.len() > MEMORIES_MAX;
        let (mut memories, mut writers) = (Vec::new(), BTreeMap::<String, HashMap<String, u64>>::new());
        for (id, counts) in ranked.into_iter().take(MEMORIES_MAX) {
            let memory = rows.memory(id);
            let (scope, writer) = match &memory {
                Some(memory) => {
                    let writer = rows.editor_of(memory).or_else(|| rows.speaker_of(memory));
                    (
                        memory.scope.project_key(),
                        writer.unwrap_or_else(|| memory.author.clone()).0,
                    )
                }
                None => match rows.turn_row(TurnId::from_bytes(id.bytes())) {
                    Some(turn) => (turn.scope.project_key(), turn.author.0),
                    None => continue,
                },
            };
            if is_end_user(&scope) {
                continue;
            }
            let sums = writers.entry(writer.clone()).or_default();
            counts
                .iter()
                .for_each(|(reader, count)| *sums.entry(reader.clone()).or_default() += count);
            if let Some(mut memory) = memory.filter(|_| memories.len() < LISTED_MAX) {
                memory
                    .content
                    .truncate(memory.content.floor_char_boundary(CONTENT_BYTES_MAX));
                memories.push(Recalled {
                    id: id.bytes().to_vec(),
                    content: memory.content,
                    project: memory.scope.project,
                    readers: Some(Readers { writer, counts }),
                });
            }
        }
        let day = |((day, author), (recalls, writes))| Day {
            day,
            author,
            recalls,
            writes,
        };
        UsageReply {
            days: self.days.into_iter().map(day).collect(),
            memories,
            writers: writers
                .into_iter()
                .map(|(writer, counts)| Readers { writer, counts })
                .collect(),
            truncated,
        }
    }
}
