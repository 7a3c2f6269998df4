//! A node that answers from a script, for tests of the gateway only.

mod history;
pub mod insight;
mod meta;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex};

use prost::Message;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{Channel, Endpoint, Server};
use tonic::{Code, Request, Response, Status};
use waggle_config::limits::RPC_BYTES_MAX;
use waggle_domain::cluster::meta::KeyScopes;
use waggle_gateway::keys::ApiKeyText;
use waggle_proto::rpc;
use waggle_proto::wire::error_detail::Family;
use waggle_proto::wire::memory_service_server::MemoryService;
use waggle_proto::wire::transcript_service_server::TranscriptService;
use waggle_proto::wire::{CurationReply, CurationRequest, *};

pub const T0: i64 = 1_780_000_000_000;

#[derive(Default)]
pub struct Stub {
    pub keys: Mutex<BTreeMap<String, (KeyInfo, Vec<u8>)>>,
    pub contexts: Mutex<Vec<CallContext>>,
    pub queries: Mutex<Vec<QueryRequest>>,
    pub diffs: Mutex<Vec<DiffRequest>>,
    /// Memories that a query finds.
    pub memories: Mutex<Vec<Memory>>,
    /// Failures answered before anything else, first one first.
    pub failures: Mutex<Vec<Status>>,
    /// What exports read and imports write.
    pub graphs: super::graphs::Graphs,
    pub handoffs: Mutex<Vec<HandoffRequest>>,
    /// What a hand-off answers.
    pub handoff_reply: Mutex<HandoffReply>,
    pub placements_read: AtomicUsize,
    pub keys_read: AtomicUsize,
    /// No key can be looked up: the meta shard is away.
    pub away: AtomicBool,
    /// Replicas refuse key lookups, as they do just after an election.
    pub catching_up: AtomicBool,
    /// Depths that replays asked for.
    pub depths: Mutex<Vec<Option<u32>>>,
}

impl Stub {
    pub fn add_key(&self, key: &ApiKeyText, tenant: &str, scopes: KeyScopes, pepper: &[u8]) {
        let info = KeyInfo {
            key_id: key.kid().to_owned(),
            tenant_id: tenant.to_owned(),
            name: "test".to_owned(),
            scopes: u32::from(scopes.bits()),
            ..KeyInfo::default()
        };
        self.keys
            .lock()
            .expect("keys")
            .insert(key.kid().to_owned(), (info, key.keyed_hash(pepper).to_vec()));
    }

    pub fn change_keys(&self, change: impl Fn(&mut KeyInfo)) {
        self.keys
            .lock()
            .expect("keys")
            .values_mut()
            .for_each(|(info, _)| change(info));
    }

    pub(super) fn enter(&self, context: Option<CallContext>) -> Result<(), Status> {
        self.contexts
            .lock()
            .expect("contexts")
            .push(context.expect("a context"));
        let mut failures = self.failures.lock().expect("failures");
        if failures.is_empty() {
            Ok(())
        } else {
            Err(failures.remove(0))
        }
    }
}

pub fn failure(code: &str, family: Family) -> Status {
    let detail = ErrorDetail {
        code: code.to_owned(),
        message: format!("scripted {code}; do something else"),
        family: family.into(),
        current_version: if code == "version_conflict" { 7 } else { 0 },
        ..ErrorDetail::default()
    };
    Status::with_details(Code::Internal, "scripted", detail.encode_to_vec().into())
}

pub fn uuid_bytes(number: u64) -> Vec<u8> {
    uuid::Uuid::from_u64_pair(0x0197_c1f2_7a64_7000, 0x8000_0000_0000_0000 | number)
        .into_bytes()
        .to_vec()
}

pub fn memory(number: u64, content_bytes: usize) -> Memory {
    Memory {
        id: uuid_bytes(number),
        namespace: "default".to_owned(),
        scope: Some(Scope {
            project: "shop".to_owned(),
            ..Scope::default()
        }),
        label: format!("Memory {number}"),
        content: format!("{number} {}", "é\"x".repeat(content_bytes / 4)),
        kind: 1,
        tags: vec!["observed".to_owned(), "db".to_owned()],
        confidence: 1,
        valid_from: T0,
        recorded_at: T0,
        updated_at: T0,
        version: 1,
        author: "key:k".to_owned(),
        state: "current".to_owned(),
        ..Memory::default()
    }
}

pub fn link(number: u64, source: u64, target: u64, relationship: u32) -> Link {
    Link {
        id: uuid_bytes(number),
        source: uuid_bytes(source),
        target: uuid_bytes(target),
        relationship,
        weight_thousandths: 1000,
        confidence: 1,
        origin: 1,
        created_at: T0,
        version: 1,
        ..Link::default()
    }
}

/// Serves the stub and gives a channel to it.
pub async fn serve(stub: Arc<Stub>) -> Channel {
    let (send, receive) = tokio::sync::mpsc::channel(16);
    let incoming = ReceiverStream::new(receive).map(Ok::<_, std::io::Error>);
    let shared = || Shared(Arc::clone(&stub));
    let services = Server::builder().add_routes(rpc::routes(vec![
        memory_service_server::service(shared(), RPC_BYTES_MAX),
        insight_service_server::service(shared(), RPC_BYTES_MAX),
        transfer_service_server::service(shared(), RPC_BYTES_MAX),
        transcript_service_server::service(shared(), RPC_BYTES_MAX),
        history_service_server::service(shared(), RPC_BYTES_MAX),
        meta_service_server::service(shared(), RPC_BYTES_MAX),
    ]));
    tokio::spawn(services.serve_with_incoming(incoming));
    let connector = tower::service_fn(move |_: http::Uri| {
        let send = send.clone();
        async move {
            let (server, client) = super::pipe();
            send.send(server).await.map_err(std::io::Error::other)?;
            Ok::<_, std::io::Error>(client)
        }
    });
    Endpoint::from_static("http://stub").connect_with_connector_lazy(connector)
}

pub struct Shared(pub(super) Arc<Stub>);

type Answer<T> = Result<Response<T>, Status>;

impl TranscriptService for Shared {
    async fn curation(&self, _: Request<CurationRequest>) -> Answer<CurationReply> {
        Ok(Response::new(Default::default()))
    }

    async fn manage_transcripts(&self, _: Request<TranscriptsRequest>) -> Answer<TranscriptsReply> {
        Ok(Response::new(Default::default()))
    }

    async fn handoff(&self, request: Request<HandoffRequest>) -> Answer<HandoffReply> {
        let mut request = request.into_inner();
        self.0.enter(request.context.take())?;
        self.0.handoffs.lock().expect("handoffs").push(request);
        Ok(Response::new(self.0.handoff_reply.lock().expect("reply").clone()))
    }
}

impl MemoryService for Shared {
    async fn observe(&self, request: Request<ObserveRequest>) -> Answer<ObserveReply> {
        let request = request.into_inner();
        self.0.enter(request.context)?;
        let stored = |number, created| StoredMemory {
            memory: Some(memory(number, 40)),
            created,
            dedup_reason: if created {
                String::new()
            } else {
                "exact_content".to_owned()
            },
            similarity_thousandths: 1000,
            ..StoredMemory::default()
        };
        Ok(Response::new(ObserveReply {
            pair_id: uuid_bytes(90),
            transcript_ids: vec![uuid_bytes(91), uuid_bytes(92)],
            stored: vec![stored(1, true), stored(2, false)],
            links: vec![link(50, 1, 2, 3)],
            conflicts: vec![link(51, 1, 8, 2), link(52, 1, 9, 2)],
            ..ObserveReply::default()
        }))
    }

    async fn store_memory(&self, request: Request<StoreMemoryRequest>) -> Answer<StoreMemoryReply> {
        let request = request.into_inner();
        self.0.enter(request.context)?;
        let mut stored = memory(1, 0);
        stored.label = request.label;
        stored.content = request.content;
        stored.kind = request.kind;
        stored.tags = request.tags;
        Ok(Response::new(StoreMemoryReply {
            stored: Some(StoredMemory {
                memory: Some(stored),
                created: true,
                ..StoredMemory::default()
            }),
            conflicts: vec![link(60, 1, 2, 2)],
            ..StoreMemoryReply::default()
        }))
    }

    async fn store_link(&self, request: Request<StoreLinkRequest>) -> Answer<StoreLinkReply> {
        let request = request.into_inner();
        self.0.enter(request.context)?;
        let mut stored = link(61, 1, 2, request.relationship);
        stored.weight_thousandths = request.weight_thousandths;
        Ok(Response::new(StoreLinkReply {
            link: Some(stored),
            created: true,
        }))
    }

    async fn update_link(&self, request: Request<UpdateLinkRequest>) -> Answer<UpdateLinkReply> {
        let request = request.into_inner();
        self.0.enter(request.context)?;
        let mut changed = link(61, 1, 2, 3);
        changed.id = request.id;
        changed.weight_thousandths = request.weight_thousandths;
        changed.version = 2;
        Ok(Response::new(UpdateLinkReply { link: Some(changed) }))
    }

    async fn update_memory(&self, request: Request<UpdateMemoryRequest>) -> Answer<UpdateMemoryReply> {
        self.0.enter(request.into_inner().context)?;
        Ok(Response::new(UpdateMemoryReply {
            memory: Some(memory(1, 40)),
            previous_version: 1,
            ..UpdateMemoryReply::default()
        }))
    }

    async fn delete_memory(&self, request: Request<DeleteMemoryRequest>) -> Answer<DeleteMemoryReply> {
        let request = request.into_inner();
        self.0.enter(request.context)?;
        Ok(Response::new(DeleteMemoryReply {
            id: request.id,
            deleted: true,
            ..DeleteMemoryReply::default()
        }))
    }

    /// It comes when the gateway likes, so it is none of the calls that tests count.
    async fn note_use(&self, _: Request<NoteUseRequest>) -> Answer<NoteUseReply> {
        Ok(Response::new(NoteUseReply {}))
    }

    async fn resolve_conflict(&self, request: Request<ResolveConflictRequest>) -> Answer<ResolveConflictReply> {
        self.0.enter(request.into_inner().context)?;
        let mut resolved = link(62, 1, 2, 2);
        resolved.resolution = Some(Resolution {
            resolved: true,
            winner: uuid_bytes(1),
            ..Resolution::default()
        });
        Ok(Response::new(ResolveConflictReply {
            link: Some(resolved),
            source: Some(memory(1, 40)),
            target: Some(memory(2, 40)),
        }))
    }

    async fn query(&self, request: Request<QueryRequest>) -> Answer<QueryReply> {
        let request = request.into_inner();
        self.0.enter(request.context.clone())?;
        let known = self.0.memories.lock().expect("memories").clone();
        let hash = |memory: &Memory| short_hash(false, &memory.id);
        let nodes: Vec<NodeHit> = known
            .iter()
            .filter(|memory| !request.shown.contains(&hash(memory)))
            .take(request.max_nodes as usize)
            .map(|memory| NodeHit {
                memory: Some(memory.clone()),
                score: 0.5,
                ..NodeHit::default()
            })
            .collect();
        let ranking = nodes
            .iter()
            .map(|hit| FusionHit {
                id: hit.memory.as_ref().expect("memory").id.clone(),
                score: 0.5,
                is_turn: false,
            })
            .collect();
        self.0.queries.lock().expect("queries").push(request);
        Ok(Response::new(QueryReply {
            empty_reason: if nodes.is_empty() {
                "no_match".to_owned()
            } else {
                String::new()
            },
            links: vec![link(70, 1, 2, 3)],
            nodes,
            ranking,
            total_in_scope: known.len() as u64,
            read_at: Some(ReadPoint {
                shard: 1,
                applied_index: 5,
                stamp: T0,
            }),
            ..QueryReply::default()
        }))
    }

    async fn prime(&self, request: Request<PrimeRequest>) -> Answer<PrimeReply> {
        let request = request.into_inner();
        self.0.enter(request.context)?;
        let item = |number: u64| PrimeItem {
            memory_id: uuid_bytes(number),
            text: format!("line {number} {}", "x".repeat(150)),
            ..PrimeItem::default()
        };
        let known = self.0.memories.lock().expect("memories").clone();
        Ok(Response::new(PrimeReply {
            project: "shop".to_owned(),
            sections: vec![
                PrimeSection {
                    title: "Open conflicts".to_owned(),
                    items: vec![item(1)],
                },
                PrimeSection {
                    title: "Decisions in force".to_owned(),
                    items: (2..12).map(item).collect(),
                },
                PrimeSection {
                    title: "Preferences".to_owned(),
                    items: (12..15).map(item).collect(),
                },
            ],
            nodes: known
                .into_iter()
                .map(|memory| NodeHit {
                    memory: Some(memory),
                    ..NodeHit::default()
                })
                .collect(),
            read_at: Some(ReadPoint {
                shard: 1,
                applied_index: 5,
                stamp: T0,
            }),
            ..PrimeReply::default()
        }))
    }

    async fn related(&self, request: Request<RelatedRequest>) -> Answer<RelatedReply> {
        self.0.enter(request.into_inner().context)?;
        let known = self.0.memories.lock().expect("memories").clone();
        let nodes = known
            .into_iter()
            .map(|memory| RelatedNode {
                memory: Some(memory),
                depth: 1,
                strength_thousandths: 500,
                ..RelatedNode::default()
            })
            .collect();
        Ok(Response::new(RelatedReply {
            nodes,
            links: vec![link(70, 1, 2, 3)],
            more: false,
        }))
    }

    async fn list_scopes(&self, request: Request<ListScopesRequest>) -> Answer<ListScopesReply> {
        self.0.enter(request.into_inner().context)?;
        Ok(Response::new(ListScopesReply {
            projects: (0..60)
                .map(|n| ProjectInfo {
                    name: format!("project-{n}"),
                    last_used_at: T0,
                    ..ProjectInfo::default()
                })
                .collect(),
            agents: vec![AgentInfo {
                name: "coder".to_owned(),
                ..AgentInfo::default()
            }],
            ..ListScopesReply::default()
        }))
    }

    async fn stats(&self, request: Request<StatsRequest>) -> Answer<StatsReply> {
        self.0.enter(request.into_inner().context)?;
        Ok(Response::new(StatsReply {
            memories: 3,
            memories_by_kind: vec![0, 2, 0, 0, 0, 1],
            most_recent: vec![memory(1, 40)],
            ..StatsReply::default()
        }))
    }
}
