//! Facts that held more than once, and conflicts that two callers settle at the same moment.

#![allow(clippy::unwrap_used, reason = "a test")]
#![allow(clippy::disallowed_methods, reason = "tasks of a test end with it")]

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use tonic::transport::Channel;
use waggle_config::runtime::clock::{Clock, System};
use waggle_domain::base::kind::{Kind, Relationship};
use waggle_domain::base::time::Millis;
use waggle_proto::wire::memory_service_client::MemoryServiceClient;
use waggle_proto::wire::*;

use crate::support::Hosted;

const DAY: i64 = 24 * 60 * 60 * 1_000;
/// 2021-01-01.
const START: i64 = 1_609_459_200_000;
const YEAR: i64 = 365 * DAY;

struct Running {
    hosted: Hosted,
    memory: MemoryServiceClient<Channel>,
}

impl Running {
    async fn start() -> Self {
        Self::at(Hosted::start().await)
    }

    fn at(hosted: Hosted) -> Self {
        let memory = MemoryServiceClient::new(hosted.channel.clone());
        Self { hosted, memory }
    }

    async fn end(self) {
        let Self { hosted, memory } = self;
        drop(memory);
        hosted.end().await;
    }

    async fn store(&mut self, content: &str, valid: Option<(i64, i64)>) -> Vec<u8> {
        let request = StoreMemoryRequest {
            context: Some(self.hosted.context("")),
            scope: Some(Scope::default()),
            label: content.to_owned(),
            content: content.to_owned(),
            kind: u32::from(Kind::Fact.number()),
            valid_from: valid.map(|(from, _)| from),
            valid_to: valid.map(|(_, to)| to),
            ..StoreMemoryRequest::default()
        };
        let reply = self.memory.store_memory(request).await.unwrap().into_inner();
        reply.stored.unwrap().memory.unwrap().id
    }

    /// Memories that a question finds: now, or as it was at a moment.
    async fn found(&mut self, query: &str, as_of: Option<i64>) -> Vec<Vec<u8>> {
        let request = QueryRequest {
            context: Some(self.hosted.context("")),
            scope: Some(Scope::default()),
            query: query.to_owned(),
            max_nodes: 10,
            as_of,
            ..QueryRequest::default()
        };
        let reply = self.memory.query(request).await.unwrap().into_inner();
        let memories = reply.nodes.into_iter().map(|node| node.memory.unwrap().id);
        memories.collect()
    }

    async fn conflict(&mut self, one: &[u8], other: &[u8]) -> Vec<u8> {
        let request = StoreLinkRequest {
            context: Some(self.hosted.context("")),
            source: one.to_vec(),
            target: other.to_vec(),
            relationship: u32::from(Relationship::Contradicts.number()),
            weight_thousandths: 1_000,
        };
        let reply = self.memory.store_link(request).await.unwrap().into_inner();
        reply.link.unwrap().id
    }

    /// Settles a conflict; runs beside others.
    fn settle(&self, link: &[u8], winner: &[u8]) -> impl Future<Output = ResolveConflictReply> + use<> {
        let request = ResolveConflictRequest {
            context: Some(self.hosted.context("")),
            link_id: link.to_vec(),
            winner: winner.to_vec(),
            ..ResolveConflictRequest::default()
        };
        let mut memory = self.memory.clone();
        async move { memory.resolve_conflict(request).await.unwrap().into_inner() }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fact_that_held_twice_is_two_periods_and_the_gap_between_finds_neither() {
    let mut node = Running::start().await;
    let fact = "Ann leads the platform team";
    let first = node.store(fact, Some((START, START + YEAR))).await;
    let second = node.store(fact, Some((START + 2 * YEAR, START + 3 * YEAR))).await;
    assert_ne!(first, second, "another period is another memory");
    let question = "who leads the platform team";
    for (days, expected) in [
        (-1, vec![]),
        (0, vec![first.clone()]),
        (364, vec![first]),
        (365, vec![]),
        (500, vec![]),
        (729, vec![]),
        (730, vec![second.clone()]),
        (1_094, vec![second]),
        (1_095, vec![]),
    ] {
        let found = node.found(question, Some(START + days * DAY)).await;
        assert_eq!(found, expected, "{days} days after the start");
    }
    assert_eq!(node.found(question, None).await, Vec::<Vec<u8>>::new());
    node.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn conflicts_settled_at_the_same_moment_end_as_one_of_them_said() {
    let mut node = Running::start().await;
    for round in 0..5 {
        let host = format!("Shop {round} runs in Frankfurt");
        let ours = node.store(&host, None).await;
        let other = node
            .store(&format!("Shop {round} is hosted by the auditors"), None)
            .await;
        let third = node.store(&format!("Shop {round} lives on a barge"), None).await;
        let (first, second) = (node.conflict(&ours, &other).await, node.conflict(&ours, &third).await);

        // One conflict, two winners: both callers are answered, and one of the two holds.
        let (a, b) = tokio::join!(node.settle(&first, &ours), node.settle(&first, &other));
        let says = |reply: &ResolveConflictReply| reply.link.clone().unwrap().resolution.unwrap();
        assert!(says(&a).resolved && says(&b).resolved);
        let found = node.found(&format!("Shop {round}"), None).await;
        let open: Vec<bool> = [&ours, &other].map(|id| found.contains(id)).to_vec();
        assert_eq!(
            open.iter().filter(|open| **open).count(),
            1,
            "round {round}: one side ended, and one only: {open:?}"
        );

        // Two conflicts at one memory: each is settled by its own id.
        let (a, b) = tokio::join!(node.settle(&first, &ours), node.settle(&second, &ours));
        assert_eq!((a.link.unwrap().id, b.link.unwrap().id), (first, second));
        let found = node.found(&format!("Shop {round}"), None).await;
        let open = [&ours, &other, &third].map(|id| found.contains(id));
        assert_eq!(open, [true, false, false], "round {round}");
    }
    node.end().await;
}

/// The clock of the machine, which somebody sets.
#[derive(Debug)]
struct SetClock {
    machine: System,
    ahead_ms: AtomicI64,
}

impl Clock for SetClock {
    fn wall(&self) -> Millis {
        self.machine.wall().plus(self.ahead_ms.load(Ordering::Relaxed))
    }

    fn monotonic(&self) -> Duration {
        self.machine.monotonic()
    }
}

/// A leader whose clock was ten minutes ahead has left stamps of a time that its own clock, or that of the next leader, reaches
/// later. What is stored meanwhile holds from such a stamp on, and is there for whoever asks.
#[tokio::test(flavor = "multi_thread")]
async fn what_was_acknowledged_is_found_although_the_clock_went_back() {
    let clock = Arc::new(SetClock {
        machine: System::new(),
        ahead_ms: AtomicI64::new(10 * 60 * 1_000),
    });
    let mut node = Running::at(Hosted::start_at(Arc::clone(&clock) as Arc<dyn Clock>).await);
    let ahead = node.store("The lighthouse keeper plays the tuba", None).await;
    clock.ahead_ms.store(0, Ordering::Relaxed);
    let behind = node.store("The harbour master plays the oboe", None).await;
    for (question, id) in [("who plays the tuba", &ahead), ("who plays the oboe", &behind)] {
        let found = node.found(question, None).await;
        assert!(found.contains(id), "{question}: {found:?}");
        let brief = PrimeRequest {
            context: Some(node.hosted.context("")),
            scope: Some(Scope::default()),
            ..PrimeRequest::default()
        };
        let brief = node.memory.prime(brief).await.unwrap().into_inner();
        let listed = brief.sections.iter().flat_map(|section| &section.items);
        assert!(
            listed.map(|item| &item.memory_id).any(|listed| listed == id),
            "{question}: not in the brief"
        );
    }
    node.end().await;
}

/// A closed memory stays under its words, and many of them must not hide the one that holds.
#[tokio::test(flavor = "multi_thread")]
async fn the_hundredth_change_of_a_fact_is_noticed_like_the_first() {
    let mut node = Running::start().await;
    let mut last = node.store("The user lives in Port0", None).await;
    for move_number in 0..100 {
        let said = format!("The user moved from Port{move_number} to Port{}", move_number + 1);
        last = node.store(&said, None).await;
    }
    assert_eq!(node.found("where does the user live", None).await, [last]);
    node.end().await;
}
