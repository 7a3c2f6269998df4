//! What a revision holds. Values leave out what is local to a site: version numbers, counters, positions and vectors.

use crate::base::id::{MemoryId, Principal};
use crate::base::kind::{Confidence, Kind, Origin};
use crate::base::time::{Millis, Stamp};
use crate::graph::attributes::facts::Facts;
use crate::graph::attributes::{Annotated, MemoryAttributes, annotated, extension};
use crate::graph::link::Link;
use crate::graph::memory::{Alias, Evidence, Memory};
use crate::graph::transcript::Turn;

/// The content of a revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// Stored without its text, which the turn's own row has.
    Turn(Box<Turn>),
    /// Its attributes and validity apply until those have records of their own.
    Memory(Box<Memory>),
    Attributes(Attributes),
    Validity(Validity),
    /// `text` is the stamp of the text that was merged. A later text is a concurrent edit.
    Merged {
        into: MemoryId,
        text: Stamp,
    },
    Evidence(MemoryId, Box<Evidence>),
    Link(Box<Link>),
    /// A link or merge was taken away. Unlike after a deletion, it can be made again.
    Removed,
}

/// The parts of a memory that repeating it can change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attributes {
    pub kind: Kind,
    pub confidence: Confidence,
    pub tags: Vec<String>,
    pub attributes: MemoryAttributes,
    pub facts: Facts,
    pub aliases: Vec<Alias>,
    pub agent_id: String,
    pub session_id: String,
}

annotated!(Attributes);

impl Attributes {
    pub fn of(memory: &Memory) -> Self {
        Self {
            kind: memory.kind,
            confidence: memory.confidence,
            tags: memory.tags.clone(),
            attributes: memory.attributes.clone(),
            facts: memory.facts.clone(),
            aliases: memory.aliases.clone(),
            agent_id: memory.scope.agent_id.clone(),
            session_id: memory.scope.session_id.clone(),
        }
    }

    pub(crate) fn assign(self, memory: &mut Memory) {
        (memory.kind, memory.confidence) = (self.kind, self.confidence);
        memory.tags = self.tags;
        memory.attributes = self.attributes;
        memory.facts = self.facts;
        memory.aliases = self.aliases;
        (memory.scope.agent_id, memory.scope.session_id) = (self.agent_id, self.session_id);
    }
}

/// When a memory holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    pub from: Millis,
    pub from_stated: bool,
    pub to: Option<Millis>,
    pub due: Option<Millis>,
    pub superseded_by: Option<MemoryId>,
}

impl Validity {
    pub const fn of(memory: &Memory) -> Self {
        Self {
            from: memory.valid_from,
            from_stated: memory.valid_from_stated,
            to: memory.valid_to,
            due: memory.due,
            superseded_by: memory.superseded_by,
        }
    }

    pub(crate) const fn assign(self, memory: &mut Memory) {
        (memory.valid_from, memory.valid_from_stated) = (self.from, self.from_stated);
        (memory.valid_to, memory.due, memory.superseded_by) = (self.to, self.due, self.superseded_by);
    }
}

/// The site of an author from another site, who is written `site:NAME/AUTHOR`.
pub fn site_of(author: &Principal) -> Option<&str> {
    author.0.strip_prefix("site:")?.split('/').next()
}

impl Value {
    pub(crate) fn of_memory(memory: Memory) -> Self {
        Self::Memory(Box::new(Memory {
            version: 1,
            text_version: 1,
            evidence_count: 0,
            link_count: 0,
            open_conflict_count: 0,
            ..memory
        }))
    }

    /// The reason of a detected conflict quotes both ends, and a peer may be allowed only one. Each site words it itself.
    pub(crate) fn of_link(mut link: Link) -> Self {
        if link.origin == Origin::Conflict && link.relationship.is_conflict() {
            link.reason.clear();
        }
        Self::Link(Box::new(Link { version: 1, ..link }))
    }

    /// With local authors named as other sites see them.
    pub(crate) fn qualified(mut self, site: &str) -> Self {
        for author in self.authors().into_iter().filter(|author| site_of(author).is_none()) {
            author.0 = format!("site:{site}/{author}");
        }
        self
    }

    /// The reverse of [`Self::qualified`].
    pub(crate) fn localized(mut self, site: &str) -> Self {
        let prefix = format!("site:{site}/");
        for author in self.authors() {
            if let Some(local) = author.0.strip_prefix(&prefix).filter(|local| !local.is_empty()) {
                author.0 = local.to_owned();
            }
        }
        self
    }

    /// Leaves out what a MAC from before format 7 does not cover.
    pub fn drop_extension(&mut self) {
        if let Some(annotated) = self.annotated_mut() {
            annotated.set_stored_tags(annotated.visible_tags());
        }
    }

    pub(crate) fn has_extension(&self) -> bool {
        extension::is_in(&self.stored_tags())
    }

    pub(crate) fn has_audience(&self) -> bool {
        self.annotated().is_some_and(|one| one.annotations().1.has_audience())
    }

    /// Who its facts name as the writer of the present words.
    pub(crate) fn writers(&self) -> Vec<Principal> {
        self.annotated()
            .map_or_else(Vec::new, |one| one.annotations().2.writers())
    }

    /// Empty for a value that is no part of a memory.
    pub(crate) fn stored_tags(&self) -> Vec<String> {
        self.annotated().map_or_else(Vec::new, Annotated::stored_tags)
    }

    pub(crate) fn annotated(&self) -> Option<&dyn Annotated> {
        match self {
            Self::Memory(memory) => Some(&**memory),
            Self::Attributes(attributes) => Some(attributes),
            _ => None,
        }
    }

    pub(crate) fn annotated_mut(&mut self) -> Option<&mut dyn Annotated> {
        match self {
            Self::Memory(memory) => Some(&mut **memory),
            Self::Attributes(attributes) => Some(attributes),
            _ => None,
        }
    }

    pub(crate) fn retain_aliases(&mut self, keep: impl Fn(&Alias) -> bool) {
        match self {
            Self::Memory(memory) => memory.aliases.retain(keep),
            Self::Attributes(attributes) => attributes.aliases.retain(keep),
            _ => {}
        }
    }

    /// The site at which the thing was first written.
    pub(crate) fn author_site(&self) -> Option<&str> {
        site_of(match self {
            Self::Turn(turn) => &turn.author,
            Self::Memory(memory) => &memory.author,
            Self::Evidence(_, evidence) => &evidence.author,
            Self::Link(link) => &link.author,
            Self::Attributes(_) | Self::Validity(_) | Self::Merged { .. } | Self::Removed => return None,
        })
    }

    pub(crate) fn authors(&mut self) -> Vec<&mut Principal> {
        match self {
            Self::Turn(turn) => vec![&mut turn.author],
            Self::Memory(memory) => memory
                .aliases
                .iter_mut()
                .map(|alias| &mut alias.author)
                .chain([&mut memory.author])
                .collect(),
            Self::Attributes(attributes) => attributes.aliases.iter_mut().map(|alias| &mut alias.author).collect(),
            Self::Evidence(_, evidence) => vec![&mut evidence.author],
            Self::Link(link) => link
                .resolution
                .iter_mut()
                .flat_map(|resolution| &mut resolution.by)
                .chain([&mut link.author])
                .collect(),
            Self::Validity(_) | Self::Merged { .. } | Self::Removed => Vec::new(),
        }
    }

    /// The size of the fields that can be large.
    pub(crate) fn text_bytes(&self) -> usize {
        let lists = |tags: &[String], aliases: &[Alias]| -> usize {
            let aliases = aliases.iter().map(|alias| alias.text.len() + alias.author.0.len());
            tags.iter().map(String::len).chain(aliases).sum()
        };
        match self {
            Self::Turn(turn) => turn.text.len(),
            Self::Memory(memory) => {
                let claims = memory
                    .statement
                    .claims
                    .iter()
                    .flat_map(|claim| [&claim.slot_text, &claim.value_text]);
                let ends = memory.statement.ends.iter().map(|end| &end.value_text);
                let texts = claims
                    .chain(ends)
                    .chain([&memory.content, &memory.metadata, &memory.source_prompt]);
                texts.map(String::len).sum::<usize>() + lists(&memory.stored_tags(), &memory.aliases)
            }
            Self::Attributes(attributes) => lists(&attributes.stored_tags(), &attributes.aliases),
            Self::Evidence(_, evidence) => evidence.text.len(),
            Self::Link(link) => link.reason.len() + lists(&link.shared_terms, &[]),
            Self::Validity(_) | Self::Merged { .. } | Self::Removed => 0,
        }
    }
}
