//! What the index is told about a memory or a turn. It keeps postings, numbers and the vector of it, never its text.

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::kind::{Confidence, Kind, Role};
use waggle_domain::base::scope::namespace_of;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{Annotated, tags};
use waggle_domain::graph::memory::{Memory, Vector};
use waggle_domain::graph::transcript::Turn;

/// Starts the last tag of a memory's document. A stored attribute has the form `\0key=value`, so it never starts like this.
const AUTHOR: &str = "\0author:";

/// A memory or a turn, as the index wants to see it.
#[derive(Clone, Debug, PartialEq)]
pub struct Document {
    /// Which one it is.
    pub item: Item,
    /// Part of the tenant that policies attach to; empty for a turn of a project without one.
    pub namespace: String,
    /// Comparison key of the project; empty is tenant-wide.
    pub project_key: String,
    /// As given; empty for none.
    pub session: String,
    /// Comparison key of the agent; empty for none.
    pub agent_key: String,
    /// Sessions of further evidence: a memory belongs to every session in its evidence.
    pub also_sessions: Vec<String>,
    /// Comparison keys of the agents of further evidence.
    pub also_agent_keys: Vec<String>,
    /// Who says it, by name. Left empty for a turn, it is read from a leading "Name: ".
    pub speaker: String,
    /// None for a turn.
    pub kind: Option<Kind>,
    /// A turn counts as explicit: it was said.
    pub confidence: Confidence,
    /// Tags. A turn has none but `speaker:ROLE`, and without that it is the user's.
    pub tags: Vec<String>,
    /// Short name; empty for a turn.
    pub label: String,
    /// Content of a memory, text of a turn.
    pub text: String,
    /// Other wordings.
    pub aliases: Vec<String>,
    /// From when it holds; a turn: when it was said.
    pub valid_from: Millis,
    /// Whether somebody stated `valid_from`. A period looks at it then, and at `observed_at` otherwise.
    pub valid_from_stated: bool,
    /// Until when it holds, exclusive.
    pub valid_to: Option<Millis>,
    /// When it was said.
    pub observed_at: Millis,
    /// When it was recorded.
    pub recorded_at: Millis,
    /// A turn's position in its session.
    pub turn_index: Option<u32>,
    /// The turns a memory came from.
    pub from_turns: Vec<TurnId>,
    /// Its vector, of any model; the index takes those of its own model only.
    pub vector: Option<Vector>,
    /// Whether a vector is to come.
    pub awaits_vector: bool,
}

impl Document {
    /// A memory with what its evidence adds: the turns it came from and when it was said.
    pub fn of_memory(memory: &Memory, from_turns: Vec<TurnId>, observed_at: Millis) -> Self {
        Self {
            item: Item::Memory(memory.id),
            // In a project that began with an import of conversations alone, memories have none, and a key's rules would miss them.
            namespace: match memory.namespace.is_empty() {
                true => namespace_of(&memory.scope.project),
                false => memory.namespace.clone(),
            },
            project_key: memory.scope.project_key(),
            session: memory.scope.session_id.clone(),
            agent_key: memory.scope.agent_key(),
            also_sessions: Vec::new(),
            also_agent_keys: Vec::new(),
            speaker: String::new(),
            kind: Some(memory.kind),
            confidence: memory.confidence,
            tags: memory
                .stored_tags_without_facts()
                .into_iter()
                .filter(|tag| !tags::is_of_place(tag))
                .chain(super::metadata_tags(&memory.metadata))
                .chain([format!("{AUTHOR}{}", memory.author)])
                .collect(),
            label: memory.label.clone(),
            text: memory.content.clone(),
            aliases: memory.aliases.iter().map(|alias| alias.text.clone()).collect(),
            valid_from: memory.valid_from,
            valid_from_stated: memory.valid_from_stated,
            valid_to: memory.valid_to,
            observed_at,
            recorded_at: memory.recorded_at,
            turn_index: None,
            from_turns,
            vector: None,
            awaits_vector: false,
        }
    }

    pub fn of_turn(turn: &Turn) -> Self {
        Self {
            item: Item::Turn(turn.id),
            namespace: namespace_of(&turn.scope.project),
            project_key: turn.scope.project_key(),
            session: turn.scope.session_id.clone(),
            agent_key: turn.scope.agent_key(),
            also_sessions: Vec::new(),
            also_agent_keys: Vec::new(),
            speaker: String::new(),
            kind: None,
            confidence: Confidence::Explicit,
            tags: vec![tags::of_speaker(turn.role)],
            label: String::new(),
            text: waggle_domain::graph::episode::without_recalled(&turn.text).to_owned(),
            aliases: Vec::new(),
            valid_from: turn.observed_at,
            valid_from_stated: false,
            valid_to: None,
            observed_at: turn.observed_at,
            recorded_at: turn.recorded_at,
            turn_index: Some(turn.turn_index),
            from_turns: Vec::new(),
            vector: None,
            awaits_vector: false,
        }
    }

    /// The time that a period is compared with.
    pub(super) fn when(&self) -> Millis {
        if self.valid_from_stated {
            self.valid_from
        } else {
            self.observed_at
        }
    }

    /// Whether it was said, and not by the user.
    pub(super) fn is_secondary(&self) -> bool {
        let mut roles = self.tags.iter().filter_map(|tag| tags::speaker(tag)).peekable();
        let was_said = self.kind.is_none() || self.confidence != Confidence::Explicit;
        was_said && roles.peek().is_some() && roles.all(|role| role != "user")
    }

    pub(super) fn is_turn_of(&self, role: Role) -> bool {
        self.kind.is_none() && self.tags.iter().any(|tag| tags::speaker(tag) == Some(role.word()))
    }

    /// The tags that are searched and filtered by.
    pub(super) fn memory_tags(&self) -> &[String] {
        if self.kind.is_some() {
            &self.tags[..self.tags.len() - usize::from(self.author().is_some())]
        } else {
            &[]
        }
    }

    pub(super) fn author(&self) -> Option<&str> {
        self.tags.last()?.strip_prefix(AUTHOR)
    }

    /// The same with its vector, or with the note that one is to come.
    pub fn with_vector(mut self, vector: Option<Vector>, awaits_vector: bool) -> Self {
        self.vector = vector;
        self.awaits_vector = awaits_vector;
        self
    }
}
