//! What the product knows about a memory besides its text: where it came from, what sort it is, and its place on the page.

pub mod tags;

use crate::base::kind::Kind;

/// One part of how a memory came to be. A merge keeps those of both memories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Provenance {
    /// The sentence rules found it in a turn.
    Extracted,
    /// It is a piece of a longer text that a caller stored.
    Decomposed,
    /// A curator wrote it.
    Curated,
    /// It rests on a user's turn.
    User,
    /// It rests on an assistant's turn.
    Assistant,
    /// It was extracted from text that a user pasted or quoted.
    Pasted,
    /// A curator derived it from tool output or pasted text.
    ToolOutput,
    /// Its wording is not that of the turn that it cites.
    ModelWorded,
}

/// What a memory is for, beyond its [`Kind`]. A merge keeps those of both memories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Category {
    /// A constraint or a requirement.
    Rule,
    /// Something that goes wrong, with its fix.
    Trap,
    /// Unfinished work.
    Todo,
}

/// A memory's place on the project page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Placement {
    /// It competes with the other lines.
    #[default]
    Ranked,
    /// A person keeps it at the top. This overrides a demotion.
    Pinned,
    /// Recall finds it, but the page leaves it out.
    Demoted,
}

/// The attributes of one memory. Its fields are private, so that it can grow. [`Self::from_tags`] derives it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemoryAttributes {
    /// A bit for each variant.
    provenance: u32,
    categories: u32,
    placement: Placement,
}

impl MemoryAttributes {
    /// Whether this is part of how it came to be. An edit does not change that.
    pub const fn has(&self, provenance: Provenance) -> bool {
        self.provenance & (1 << provenance as u32) != 0
    }

    /// Whether it is in a category.
    pub const fn is(&self, category: Category) -> bool {
        self.categories & (1 << category as u32) != 0
    }

    /// Whether it is in any category.
    pub const fn has_category(&self) -> bool {
        self.categories != 0
    }

    /// Its place on the page.
    pub const fn placement(&self) -> Placement {
        self.placement
    }

    /// Whether an assistant said it, and no user did.
    pub const fn is_only_assistants(&self) -> bool {
        self.has(Provenance::Assistant) && !self.has(Provenance::User)
    }

    /// Whether a memory of this kind tells agents what to do: a rule, or a preference.
    pub fn is_binding(&self, kind: Kind) -> bool {
        kind == Kind::Preference || self.is(Category::Rule)
    }
}
