//! A tenant in memory, with the real extraction, apply, encoder and index, and no process.

use std::sync::LazyLock;

use parking_lot::RwLock;
use waggle_domain::apply::apply;
use waggle_domain::base::format::FormatRange;
use waggle_domain::base::id::{EvidenceId, Item, MemoryId, PairId, Principal, TenantId, TurnId};
use waggle_domain::base::kind::{Confidence, Kind, Origin, Role};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::{Millis, Stamp};
use waggle_domain::graph::memory::{Vector, VectorDraft};
use waggle_domain::state::command::{
    Command, Entry, NewEvidence, NewMemory, NewSpan, NewTurn, Remember, ShardCommand, TenantCommand,
};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_encoder::Encoder;
use waggle_language::extract::{ExtractInput, RULES_VERSION, extract};
use waggle_language::read::{StatementInput, read_statement};
use waggle_recall::index::{Document, TenantIndex};
use waggle_recall::pipeline::{Body, Recall, Request, Source, recall};
use waggle_recall::project::Summaries;
use waggle_recall::rank::Tuning;

pub(crate) const NOW: Millis = Millis(1_800_000_000_000);

static ENCODER: LazyLock<Encoder> = LazyLock::new(|| Encoder::embedded().expect("the built-in model"));

fn embed(text: &str) -> Vector {
    let vector = ENCODER.embed(text).vector.expect("English text");
    Vector {
        model: ENCODER.model_id().to_owned(),
        scale_bits: vector.scale.to_bits(),
        components: vector.components.into_vec(),
    }
}

pub(crate) fn days_ago(days: i64) -> Millis {
    NOW.plus(-days * Millis::DAY)
}

pub(crate) fn request(query: &str) -> Request {
    let mut request = Request::new(query, NOW);
    (request.vector, request.may_list_period) = (Some(embed(query)), true);
    request
}

/// The text of each entry; of an exchange, the side that matches.
pub(crate) fn texts(entries: &[waggle_recall::pipeline::Entry]) -> Vec<&str> {
    let texts = entries.iter().map(|entry| match &entry.body {
        Body::Memory(hit) => hit.memory.content.as_str(),
        Body::Turn(hit, _) => hit.turn.text.as_str(),
    });
    texts.collect()
}

pub(crate) struct Tenant {
    pub(crate) tables: Model,
    id: TenantId,
    ids_used: u128,
    /// Where the next write goes.
    pub(crate) project: &'static str,
    pub(crate) author: &'static str,
    pub(crate) agent: &'static str,
    /// Whether the next memory gets a vector, which is most of its cost.
    pub(crate) embeds: bool,
}

impl Tenant {
    pub(crate) fn new() -> Self {
        let mut tenant = Self {
            tables: Model::default(),
            id: "acme".parse().expect("a tenant id"),
            ids_used: 0,
            project: "",
            agent: "",
            embeds: true,
            author: "key:a",
        };
        tenant.run(ShardCommand::ActivateFormat(FormatRange::SUPPORTED.highest).into());
        tenant
    }

    fn next_id(&mut self) -> [u8; 16] {
        self.ids_used += 1;
        self.ids_used.to_be_bytes()
    }

    fn run(&mut self, command: Command) {
        let entry = Entry {
            stamp: Stamp { wall: NOW, logical: 0 },
            principal: Principal(self.author.to_owned()),
            request: None,
            command,
        };
        let outcome = apply(&mut self.tables, &entry).outcome;
        assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
    }

    fn memory(&mut self, content: &str) -> NewMemory {
        let input = StatementInput {
            label: "",
            content,
            kind: Kind::Fact,
            author: "key:a",
            observed_at: NOW,
        };
        NewMemory {
            id: MemoryId::from_bytes(self.next_id()),
            label: String::new(),
            content: content.to_owned(),
            kind: Kind::Fact,
            tags: Vec::new(),
            source_prompt: String::new(),
            metadata: String::new(),
            confidence: Confidence::Explicit,
            valid_from: None,
            default_valid_from: None,
            valid_to: None,
            due: None,
            statement: read_statement(&input),
            rules_version: RULES_VERSION,
            evidence: NewEvidence {
                id: EvidenceId::from_bytes(self.next_id()),
                span: None,
                text: content.to_owned(),
                observed_at: None,
            },
            vector: if self.embeds {
                VectorDraft::Ready(embed(content))
            } else {
                VectorDraft::None
            },
            similar: None,
        }
    }

    fn remember(&mut self, session_id: String, turns: Vec<NewTurn>, memories: Vec<NewMemory>) {
        let command = Remember {
            tenant: self.id.clone(),
            scope: Scope {
                project: self.project.to_owned(),
                session_id,
                agent_id: self.agent.to_owned(),
            },
            namespace: waggle_domain::base::scope::namespace_of(self.project),
            origin: Origin::Observe,
            pair: match PairId::from_bytes(self.next_id()) {
                pair if self.author.starts_with("site:") => pair.in_episode(),
                pair => pair,
            },
            turns,
            memories,
            links: Vec::new(),
        };
        self.run(TenantCommand::Remember(Box::new(command)).into());
    }

    pub(crate) fn store(&mut self, content: &str) {
        self.store_valid(content, None, None);
    }

    pub(crate) fn store_valid(&mut self, content: &str, from: Option<i64>, to: Option<i64>) {
        self.store_with(content, |memory| {
            (memory.valid_from, memory.valid_to) = (from.map(days_ago), to.map(days_ago))
        });
    }

    pub(crate) fn store_with(&mut self, content: &str, change: impl FnOnce(&mut NewMemory)) {
        let mut memory = self.memory(content);
        change(&mut memory);
        self.remember(String::new(), Vec::new(), vec![memory]);
    }

    /// One exchange, in the session of its day.
    pub(crate) fn say(&mut self, days: i64, user: &str, assistant: &str) {
        let observed_at = days_ago(days);
        let sides = [(Role::User, user), (Role::Assistant, assistant)];
        let turns = sides
            .into_iter()
            .filter(|(_, text)| !text.is_empty())
            .map(|(role, text)| NewTurn {
                id: TurnId::from_bytes(self.next_id()),
                role,
                text: text.to_owned(),
                observed_at,
                vector: VectorDraft::Ready(embed(text)),
            });
        let turns = turns.collect();
        let input = ExtractInput {
            message: user,
            author: "key:a",
            observed_at,
        };
        let memories = extract(&input).drafts.into_iter().map(|draft| {
            let mut memory = self.memory(&draft.content);
            (memory.kind, memory.tags, memory.confidence) = (draft.kind, draft.tags, draft.confidence);
            (memory.statement, memory.default_valid_from) = (draft.statement, Some(observed_at));
            memory.evidence.observed_at = Some(observed_at);
            memory.evidence.span = Some(NewSpan {
                turn: 0,
                start: draft.span.0 as u32,
                end: draft.span.1 as u32,
            });
            memory
        });
        let memories = memories.collect();
        self.remember(format!("day {days}"), turns, memories);
    }

    pub(crate) fn ask(&self, query: &str) -> Recall {
        self.recall(&request(query), None)
    }

    pub(crate) fn recall(
        &self,
        request: &Request,
        permissions: Option<&waggle_domain::governance::permissions::Permissions>,
    ) -> Recall {
        self.read(permissions, |source| recall(source, request))
    }

    pub(crate) fn read<T>(
        &self,
        permissions: Option<&waggle_domain::governance::permissions::Permissions>,

        read: impl FnOnce(Source<'_>) -> T,
    ) -> T {
        let rows = TenantRows::new(&self.tables, &self.id);
        let mut index = TenantIndex::new(ENCODER.model_id(), Vector::DIMENSIONS);
        for memory in rows.memories_after(None, usize::MAX) {
            let evidence = rows.evidence_of(&memory, 8);
            let turns = evidence
                .iter()
                .filter_map(|(_, evidence)| Some(evidence.turn.as_ref()?.turn));
            let document = Document::of_memory(&memory, turns.collect(), memory.valid_from);
            let document = document.with_vector(rows.vector(Item::Memory(memory.id)), false);
            index.upsert(&document);
            index.add_summaries(Summaries::of_documents(rows, &[document]));
        }
        for turn in rows.turns_after(None, usize::MAX) {
            let document = Document::of_turn(&turn);
            index.upsert(&document.with_vector(rows.vector(Item::Turn(turn.id)), false));
        }
        let (index, tuning) = (RwLock::new(index), Tuning::default());
        rows.permitted(permissions, |rows| {
            let source = Source {
                rows,
                index: &index,

                reranker: None,
                tuning: &tuning,
            };
            read(source)
        })
    }
}
