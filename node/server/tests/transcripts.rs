//! Stored turns on a whole node whose clock the test moves: compression, ageing, the cap, and replay depth.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use tonic::Status;
use waggle_config::runtime::clock::{Clock, System};
use waggle_domain::base::kind::{Kind, Relationship};
use waggle_domain::base::time::Millis;
use waggle_proto::wire::insight_service_client::InsightServiceClient;
use waggle_proto::wire::memory_service_client::MemoryServiceClient;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_proto::wire::transcript_service_client::TranscriptServiceClient;
use waggle_proto::wire::transcripts_request::{Action, Delete, Link, List, NewTurn, Put, Stats, Sweep};
use waggle_proto::wire::{
    DeleteMemoryRequest, PolicyReply, PolicyRequest, ReplayReply, ReplayRequest, Scope, StoreLinkRequest,
    StoreMemoryRequest, TranscriptInfo, TranscriptsReply, TranscriptsRequest,
};

use crate::support::Hosted;

#[derive(Debug, Default)]
struct Shifted {
    system: System,
    days: AtomicI64,
}

impl Clock for Shifted {
    fn wall(&self) -> Millis {
        self.system.wall().plus(self.days.load(Ordering::SeqCst) * Millis::DAY)
    }

    fn monotonic(&self) -> Duration {
        self.system.monotonic()
    }
}

struct Running {
    hosted: Hosted,
    clock: Arc<Shifted>,
}

fn scope() -> Scope {
    Scope {
        project: "team/eng".to_owned(),
        session_id: "s".to_owned(),
        ..Scope::default()
    }
}

impl Running {
    async fn start() -> Self {
        let clock = Arc::new(Shifted::default());
        let hosted = Box::pin(Hosted::start_at(clock.clone())).await;
        Self { hosted, clock }
    }

    fn wait_days(&self, days: i64) {
        self.clock.days.fetch_add(days, Ordering::SeqCst);
    }

    async fn policy(&self, file: &str, dry_run: bool) -> Result<PolicyReply, Status> {
        let request = PolicyRequest {
            file: Some(file.to_owned()),
            dry_run,
            ..PolicyRequest::default()
        };
        let mut client = MetaServiceClient::new(self.hosted.channel.clone());
        Ok(client.administer_policy(request).await?.into_inner())
    }

    async fn manage(&self, action: Action) -> Result<TranscriptsReply, Status> {
        let request = TranscriptsRequest {
            context: Some(self.hosted.context("")),
            action: Some(action),
        };
        let mut client = TranscriptServiceClient::new(self.hosted.channel.clone());
        Ok(client.manage_transcripts(request).await?.into_inner())
    }

    async fn put(&self, text: &str, links: Vec<Link>) -> Result<Vec<u8>, Status> {
        let turns = vec![NewTurn {
            role: 1,
            text: text.to_owned(),
            observed_at: None,
            links,
        }];
        let mut reply = self
            .manage(Action::Put(Put {
                scope: Some(scope()),
                turns,
            }))
            .await?;
        Ok(reply.transcripts.remove(0).id)
    }

    /// Archived and pruned turns.
    async fn sweep(&self) -> (u64, u64) {
        let reply = self.manage(Action::Sweep(Sweep { dry_run: false })).await;
        let report = reply.unwrap().sweep.unwrap();
        (report.archived, report.pruned)
    }

    async fn list(&self) -> Vec<TranscriptInfo> {
        let all = List {
            limit: 100,
            ..List::default()
        };
        self.manage(Action::List(all)).await.unwrap().transcripts
    }

    async fn store(&self, content: &str, transcript: Option<&str>) -> Vec<u8> {
        let request = StoreMemoryRequest {
            context: Some(self.hosted.context("")),
            scope: Some(scope()),
            label: content.to_owned(),
            content: content.to_owned(),
            kind: u32::from(Kind::Fact.number()),
            transcript: transcript.map(str::to_owned),
            ..StoreMemoryRequest::default()
        };
        let mut client = MemoryServiceClient::new(self.hosted.channel.clone());
        let reply = client.store_memory(request).await.unwrap().into_inner();
        reply.stored.unwrap().memory.unwrap().id
    }

    async fn forget(&self, id: Vec<u8>) {
        let request = DeleteMemoryRequest {
            context: Some(self.hosted.context("")),
            id,
            ..DeleteMemoryRequest::default()
        };
        let mut client = MemoryServiceClient::new(self.hosted.channel.clone());
        client.delete_memory(request).await.unwrap();
    }

    async fn replay(&self, memory: &[u8]) -> ReplayReply {
        let request = ReplayRequest {
            context: Some(self.hosted.context("")),
            memory_id: memory.to_vec(),
            entry_bytes_max: 1 << 20,
            ..ReplayRequest::default()
        };
        let mut client = InsightServiceClient::new(self.hosted.channel.clone());
        client.replay(request).await.unwrap().into_inner()
    }
}

fn link(memory: &[u8], span: Option<(u32, u32)>) -> Vec<Link> {
    vec![Link {
        memory_id: memory.to_vec(),
        start: span.map(|span| span.0),
        end: span.map(|span| span.1),
    }]
}

#[tokio::test(flavor = "multi_thread")]
async fn turns_age_in_two_phases_and_only_under_a_policy() {
    let node = Running::start().await;
    let memory = node.store("The broker is Kafka", Some("We chose Kafka.")).await;
    node.put(&"Small talk. ".repeat(100), Vec::new()).await.unwrap();
    node.wait_days(365);
    assert_eq!(node.sweep().await, (0, 0));
    let ageing = "[transcripts]\ndefault_ttl_secs = 2592000";
    let without_period = node.policy("[transcripts]", true).await.unwrap();
    assert_eq!(without_period.due.unwrap_or_default().archived, 0);
    let preview = node.policy(ageing, true).await.unwrap();
    assert_eq!(preview.due.unwrap().archived, 1);
    assert_eq!(node.sweep().await, (0, 0), "a dry run installs nothing");
    node.policy(ageing, false).await.unwrap();
    assert!(node.policy("[transcripts]\nttl = 1", false).await.is_err());
    assert_eq!(node.sweep().await, (1, 0));
    node.wait_days(6);
    assert_eq!(node.sweep().await, (0, 0));
    node.wait_days(2);
    assert_eq!(node.sweep().await, (0, 1));
    assert_eq!(node.replay(&memory).await.entries[0].text, "We chose Kafka.");

    // Without its memory the other turn ages too, and removing the policy stops that.
    node.forget(memory).await;
    assert_eq!(node.sweep().await, (1, 0));
    node.policy("", false).await.unwrap();
    node.wait_days(8);
    assert_eq!(node.sweep().await, (0, 0));
    node.policy(ageing, false).await.unwrap();
    assert_eq!(node.sweep().await, (0, 1));
    let stats = node.manage(Action::Stats(Stats::default())).await.unwrap();
    assert!(stats.stats.unwrap().namespaces.is_empty() && node.list().await.is_empty());
    node.hosted.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn compressed_turns_replay_exactly_and_a_lowered_cap_hides_no_other() {
    let node = Running::start().await;
    let memory = node.store("The broker is Kafka", None).await;
    let (medium, large) = ("Größe zählt. ".repeat(100), "a".repeat(100_000));
    assert!(node.put(&medium, link(&memory, Some((0, 3)))).await.is_err());
    node.put("Short.", link(&memory, None)).await.unwrap();
    node.put(&medium, link(&memory, Some((0, 7)))).await.unwrap();
    let large_id = node.put(&large, link(&memory, None)).await.unwrap();
    let quoting = node.store("The office is in Lyon", None).await;
    let spans = [(0, 4), (2, 6), (10, 2_058)].map(|span| link(&quoting, Some(span)));
    node.put(&"0123456789".repeat(10_000), spans.concat()).await.unwrap();
    node.sweep().await;
    let shrunk = |turn: &TranscriptInfo| turn.codec == "zstd" && turn.compressed_size < turn.original_size / 4;
    assert_eq!(
        node.list().await.iter().map(shrunk).collect::<Vec<_>>(),
        [false, true, true, true]
    );
    let texts = |reply: &ReplayReply| -> Vec<String> { reply.entries.iter().map(|entry| entry.text.clone()).collect() };
    assert_eq!(texts(&node.replay(&memory).await), ["Short.", "Größe", large.as_str()]);

    let lowered = "[transcripts.namespaces.\"team/*\"]\nmax_decompressed_bytes = 65536";
    node.policy(lowered, false).await.unwrap();
    let replay = node.replay(&memory).await;
    assert_eq!(texts(&replay), ["Short.", "Größe", ""]);
    assert_eq!(
        replay.entries[2].error,
        "transcript decompression exceeded 65536 byte cap (decompression bomb defence)"
    );
    assert_eq!(
        texts(&node.replay(&quoting).await),
        [format!("012345\n{}01234567", "0123456789".repeat(204))],
        "short spans of a turn above the cap"
    );
    let refused = node.put(&large, Vec::new()).await.unwrap_err();
    assert!(
        refused
            .message()
            .contains("exceeds the 65536 byte cap of namespace 'team/eng'")
    );

    let delete = Delete {
        alone: true,
        transcript_id: large_id,
    };
    node.manage(Action::Delete(delete)).await.unwrap();
    assert_eq!(texts(&node.replay(&memory).await), ["Short.", "Größe"]);
    node.hosted.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_policy_limits_how_deep_a_replay_walks() {
    let node = Running::start().await;
    let mut chain = Vec::new();
    for fact in [
        "Billing runs nightly",
        "The office is in Lyon",
        "Logs go to Loki",
        "Tests need Docker",
        "Tea is free",
    ] {
        chain.push(node.store(fact, Some(fact)).await);
    }
    for pair in chain.windows(2) {
        let request = StoreLinkRequest {
            context: Some(node.hosted.context("")),
            source: pair[0].clone(),
            target: pair[1].clone(),
            relationship: u32::from(Relationship::ReflectsOn.number()),
            weight_thousandths: 1_000,
        };
        let mut client = MemoryServiceClient::new(node.hosted.channel.clone());
        client.store_link(request).await.unwrap();
    }
    assert_eq!(node.replay(&chain[0]).await.entries.len(), 4);
    for depth in [0, 4] {
        let file = format!("[replay]\nmax_reflection_depth = {depth}");
        node.policy(&file, false).await.unwrap();
        let replay = node.replay(&chain[0]).await;
        assert_eq!((replay.depth_cap, replay.rows_total), (depth, depth + 1));
    }
    node.hosted.end().await;
}
