//! What the product knows about a memory besides its text: where it came from, what sort it is, its place on the page, its
//! audience, and the part of a repository that it concerns.

mod annotated;
pub mod extension;
pub mod facts;
pub mod tags;

use std::collections::BTreeSet;

pub(crate) use annotated::annotated;
pub use annotated::{Annotated, Annotations, is_bookkeeping};

use crate::base::kind::Kind;
use crate::base::owner::{is_all_users, is_end_user, person_of};
use crate::base::time::Millis;
use crate::governance::repositories::ALL;
use crate::graph::section::SectionLocation;

const TEAM: &str = "team";
/// The audience of a memory whose writer named no project.
const UNNAMED: &str = "unnamed";
const ALL_USERS: &str = "users";

/// One part of how a memory came to be. A merge keeps those of both memories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
    /// It is from a file of instructions for agents. Needs format 6.
    Imported,
}

/// What a memory is for, beyond its [`Kind`]. A merge keeps those of both memories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
pub enum Placement {
    /// It competes with the other lines.
    #[default]
    Ranked,
    /// A person keeps it at the top. This overrides a demotion.
    Pinned,
    /// Recall finds it, but the page leaves it out.
    Demoted,
}

/// Who can read a memory, within their permissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// Its author alone.
    Author,
    /// Whoever reads its project.
    Repository,
    /// The people and agents of every repository, and no end user.
    Team,
    /// The end user of its project, or without a project, all end users and the team.
    EndUsers,
}

/// One thing that the product knows about a memory. [`tags`] has its stored spelling.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Attribute {
    Origin(Provenance),
    Category(Category),
    /// Extraction's second sort of rule, for what something needs.
    Requirement,
    Pinned,
    Demoted,
    /// The statement denies or forbids.
    Negated,
    /// What else extraction noted about the sentence, such as `hedged` or `choice:redis`.
    Reading(String),
    Audience(String),
    /// Where the originals of its source's pages are, each at its path.
    BaseUrl(String),
    Branch(String),
    /// The path of the imported document of which the memory is a section.
    Document(String),
    Folder(String),
    /// A moment, and what the speaker's clock showed then.
    LocalTime(String),
    /// In a request only: the digest of the imported file that claims the memory.
    OwnedBy(String),
    PageStatus(String),
    /// Where its page says that the original is.
    PageUrl(String),
    /// A [`SectionLocation`] as text. Few readers need it, so it is parsed on demand.
    Section(String),
    Source(String),
    /// An entry that this release does not know, as it is stored.
    Unknown(String),
}

impl Attribute {
    /// What redaction and erasure search. An attribute without a value counts with the word that the API shows for it.
    fn text(&self) -> Option<&str> {
        match self {
            Self::Reading(text)
            | Self::Audience(text)
            | Self::BaseUrl(text)
            | Self::Branch(text)
            | Self::Document(text)
            | Self::Folder(text)
            | Self::LocalTime(text)
            | Self::OwnedBy(text)
            | Self::PageStatus(text)
            | Self::PageUrl(text)
            | Self::Source(text) => Some(text),
            Self::Section(text) => SectionLocation::parse(text).is_none().then_some(text),
            Self::Unknown(stored) => Some(extension::text(stored)),
            Self::Origin(_) | Self::Category(_) | Self::Requirement | Self::Pinned | Self::Demoted | Self::Negated => {
                self.word().map(extension::text)
            }
        }
    }

    /// Whether it ties a memory to a page that imports keep up to date.
    const fn is_of_place(&self) -> bool {
        matches!(self, Self::Section(_) | Self::Source(_) | Self::PageStatus(_))
    }

    /// Whether it does that, or names the document.
    const fn is_of_document(&self) -> bool {
        self.is_of_place() || matches!(self, Self::Document(_))
    }
}

/// The values of one variant of [`Attribute`], in order.
macro_rules! values {
    ($attributes:expr, $variant:ident) => {
        $attributes.iter().filter_map(|one| match one {
            // Redaction can leave a value empty.
            Attribute::$variant(value) if !value.is_empty() => Some(value.as_str()),
            _ => None,
        })
    };
}

/// The attributes of one memory. It is a set, because merges and concurrent changes at two sites can leave several values.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct MemoryAttributes {
    all: BTreeSet<Attribute>,
    /// Mostly empty. Masking a tag can leave a stored list unsorted, and replicas and MACs depend on its bytes. This is then the order
    /// of the list, with `None` for each of the caller's tags.
    order: Vec<Option<Attribute>>,
}

impl std::fmt::Debug for MemoryAttributes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.all.fmt(f)
    }
}

impl MemoryAttributes {
    /// Most folders that a caller gives one memory.
    pub const FOLDERS_MAX: usize = 28;
    /// Longest folder or branch.
    pub const PLACE_BYTES_MAX: usize = 512;

    /// The same with this part of its origin.
    #[must_use]
    pub fn with(mut self, provenance: Provenance) -> Self {
        self.insert(Attribute::Origin(provenance));
        self
    }

    /// The same in this category.
    #[must_use]
    pub fn in_category(mut self, category: Category) -> Self {
        self.insert(Attribute::Category(category));
        self
    }

    /// The same for this folder too. It is a path from the repository's root, and may have wildcards.
    #[must_use]
    pub fn in_folder(self, folder: &str) -> Self {
        self.extended(Attribute::Folder, folder)
    }

    /// The same for work on this branch.
    #[must_use]
    pub fn on_branch(self, branch: &str) -> Self {
        self.extended(Attribute::Branch, branch)
    }

    /// The same with the audience [`Audience::Team`], if its memory has no project.
    #[must_use]
    pub fn for_team(self) -> Self {
        self.extended(Attribute::Audience, TEAM)
    }

    /// The same for a write that names no project. The team reads it, but a share rule for `.all` does not send it.
    #[must_use]
    pub fn for_nobody_named(self) -> Self {
        self.extended(Attribute::Audience, UNNAMED)
    }

    /// Whether no writer of a memory without a project has named `.all`.
    pub fn names_no_readers(&self) -> bool {
        values!(self, Audience).any(|one| one == UNNAMED) && values!(self, Audience).all(|one| one != TEAM)
    }

    /// The same for a memory of `PROJECT/users`. Without this it stays the team's, because a team's project can have such a name.
    #[must_use]
    pub fn for_all_users(self) -> Self {
        self.extended(Attribute::Audience, ALL_USERS)
    }

    /// Whether the end users who can look into this project are shown the memory.
    pub fn reaches_end_users(&self, project_key: &str) -> bool {
        if is_all_users(project_key) {
            return values!(self, Audience).any(|one| one == ALL_USERS);
        }
        self.audience(project_key) == Audience::EndUsers
    }

    /// The same with the imported file that owns it, named by a hexadecimal digest. The leader makes a [`facts::Owner`] of it.
    #[must_use]
    pub fn owned_by(self, file: &str) -> Self {
        self.extended(Attribute::OwnedBy, file)
    }

    /// The same as a section of the document with this path.
    #[must_use]
    pub fn of_document(self, path: &str) -> Self {
        let (start, _) = path.split_at(path.floor_char_boundary(Self::PLACE_BYTES_MAX / 2));
        self.extended(Attribute::Document, start)
    }

    /// Whether it is a section of an imported document. Searches find those, and briefings leave them out.
    pub fn is_document(&self) -> bool {
        values!(self, Document).next().is_some()
    }

    /// The path of its document.
    pub fn document(&self) -> Option<&str> {
        values!(self, Document).max()
    }

    /// The same at this place of a document.
    #[must_use]
    pub fn at_place(self, place: &SectionLocation) -> Self {
        self.extended(Attribute::Section, &place.to_text())
    }

    /// Concurrent changes at two sites can leave several. [`SectionLocation::of`] chooses.
    pub fn places(&self) -> impl Iterator<Item = SectionLocation> {
        values!(self, Section).filter_map(SectionLocation::parse)
    }

    /// The same in the source of this name.
    #[must_use]
    pub fn in_source(self, name: &str) -> Self {
        self.extended(Attribute::Source, name)
    }

    pub fn source(&self) -> Option<&str> {
        values!(self, Source).max()
    }

    /// The same with what its page says of itself, such as "superseded".
    #[must_use]
    pub fn with_page_status(self, status: &str) -> Self {
        self.extended(Attribute::PageStatus, status)
    }

    pub fn page_status(&self) -> Option<&str> {
        values!(self, PageStatus).max()
    }

    /// The same with the addresses of its page and of its source, of which either may be empty.
    #[must_use]
    pub fn with_urls(self, page: &str, base: &str) -> Self {
        self.extended(Attribute::PageUrl, page)
            .extended(Attribute::BaseUrl, base)
    }

    pub fn page_url(&self) -> Option<&str> {
        values!(self, PageUrl).max()
    }

    pub fn base_url(&self) -> Option<&str> {
        values!(self, BaseUrl).max()
    }

    /// The same with the speaker's UTC offset at a moment. It is stored only if their date was not that of UTC.
    #[must_use]
    pub fn with_utc_offset(self, at: Millis, minutes: i32) -> Self {
        let local = at.plus(i64::from(minutes) * 60 * Millis::SECOND);
        if local.0.div_euclid(Millis::DAY) == at.0.div_euclid(Millis::DAY) {
            return self;
        }
        self.extended(
            Attribute::LocalTime,
            &format!("{} {}", facts::format_time(at), facts::format_time(local)),
        )
    }

    /// What the speaker's clock showed at that moment, if it is stored.
    pub fn local_time(&self, at: Millis) -> Option<Millis> {
        let mut known = values!(self, LocalTime).filter_map(|value| value.split_once(' '));
        let (_, local) = known.find(|(moment, _)| facts::parse_time(moment) == Some(at))?;
        facts::parse_time(local)
    }

    fn extended(mut self, variant: fn(String) -> Attribute, value: &str) -> Self {
        if !value.is_empty() {
            self.insert(variant(value.to_owned()));
        }
        self
    }

    fn iter(&self) -> impl ExactSizeIterator<Item = &Attribute> {
        self.all.iter()
    }

    pub(crate) fn insert(&mut self, attribute: Attribute) {
        self.forget_order();
        self.all.insert(attribute);
    }

    pub(crate) fn remove(&mut self, attribute: &Attribute) {
        self.all.remove(attribute);
        self.order.retain(|one| one.as_ref() != Some(attribute));
    }

    /// Lets the stored list be sorted.
    pub(crate) fn forget_order(&mut self) {
        self.order.clear();
    }

    /// Adds all of `other`.
    pub fn add(&mut self, other: Self) {
        self.forget_order();
        self.all.extend(other.all);
    }

    /// Ends the tie to a page that imports keep up to date. The name of the document stays.
    pub fn leave_page(&mut self) {
        self.all.retain(|one| !one.is_of_place());
    }

    /// Replaces the document and the place in it by those of `other`.
    pub(crate) fn take_document_of(&mut self, other: &Self) {
        self.forget_order();
        self.all.retain(|one| !one.is_of_document());
        self.all
            .extend(other.iter().filter(|one| one.is_of_document()).cloned());
    }

    /// Whether a memory without a project is kept from end users.
    pub(crate) fn has_audience(&self) -> bool {
        self.iter().any(|one| matches!(one, Attribute::Audience(_)))
    }

    /// Keeps a memory without a project from end users.
    pub(crate) fn keep_from_end_users(&mut self) {
        if !self.has_audience() {
            self.insert(Attribute::Audience(TEAM.to_owned()));
        }
    }

    /// Whether its statement denies or forbids, as extraction read it.
    pub fn is_negated(&self) -> bool {
        self.all.contains(&Attribute::Negated)
    }

    /// The folders that it concerns. Without any, it concerns the whole repository.
    pub fn folders(&self) -> impl Iterator<Item = &str> {
        values!(self, Folder)
    }

    /// The branch on which it was written, unless it was repeated on another.
    pub fn branch(&self) -> Option<&str> {
        let mut branches = values!(self, Branch);
        let first = branches.next()?;
        branches.next().is_none().then_some(first)
    }

    /// Who can read a memory of this project. An audience that this release does not know keeps end users out too.
    pub fn audience(&self, project_key: &str) -> Audience {
        match project_key {
            ALL => Audience::Team,
            "" if values!(self, Audience).next().is_some() => Audience::Team,
            key if key.is_empty() || is_end_user(key) => Audience::EndUsers,
            key if person_of(key).is_some() => Audience::Author,
            _ => Audience::Repository,
        }
    }

    /// Whether this is part of how it came to be. An edit does not change that.
    pub fn has(&self, provenance: Provenance) -> bool {
        self.all.contains(&Attribute::Origin(provenance))
    }

    /// Whether it is in a category.
    pub fn is(&self, category: Category) -> bool {
        let is_required = category == Category::Rule && self.all.contains(&Attribute::Requirement);
        is_required || self.all.contains(&Attribute::Category(category))
    }

    /// Whether it is in any category.
    pub fn has_category(&self) -> bool {
        self.iter()
            .any(|one| matches!(one, Attribute::Category(_) | Attribute::Requirement))
    }

    /// Its place on the page.
    pub fn placement(&self) -> Placement {
        if self.all.contains(&Attribute::Pinned) {
            Placement::Pinned
        } else if self.all.contains(&Attribute::Demoted) {
            Placement::Demoted
        } else {
            Placement::Ranked
        }
    }

    /// Whether an assistant said it, and no user did.
    pub fn is_only_assistants(&self) -> bool {
        self.has(Provenance::Assistant) && !self.has(Provenance::User)
    }

    /// Whether a memory of this kind tells agents what to do: a rule, or a preference.
    pub fn is_binding(&self, kind: Kind) -> bool {
        kind == Kind::Preference || self.is(Category::Rule)
    }
}
