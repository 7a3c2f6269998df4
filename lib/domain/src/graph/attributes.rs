//! What the product knows about a memory besides its text: where it came from, what sort it is, its place on the page, its
//! audience, and the part of a repository that it concerns.

pub mod extension;
pub mod facts;
pub mod tags;

use crate::base::kind::Kind;
use crate::base::owner::{is_all_users, is_end_user, person_of};
use crate::base::time::Millis;
use crate::governance::repositories::ALL;
use crate::graph::section::SectionLocation;

const FOLDER: &str = "folder";
const BRANCH: &str = "branch";
const AUDIENCE: &str = "audience";
const DOCUMENT: &str = "document";
const SECTION: &str = "section";
const SOURCE: &str = "source";
const PAGE_STATUS: &str = "page_status";
const LOCAL_TIME: &str = "local_time";
const TEAM: &str = "team";
/// The audience of a memory whose writer named no project.
const UNNAMED: &str = "unnamed";
const ALL_USERS: &str = "users";
/// A merge keeps one of these only if both memories have it. It keeps an audience, so that no repetition opens a text to others.
const NARROWING: [&str; 2] = [FOLDER, BRANCH];

/// One part of how a memory came to be. A merge keeps those of both memories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

/// The attributes of one memory. Its fields are private, so that it can grow. [`Self::from_tags`] derives it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemoryAttributes {
    /// A bit for each variant.
    provenance: u32,
    categories: u32,
    placement: Placement,
    /// Keys and values, also those that this release does not know.
    extension: Vec<(String, String)>,
}

impl MemoryAttributes {
    /// Most folders that a caller gives one memory.
    pub const FOLDERS_MAX: usize = 28;
    /// Longest folder or branch.
    pub const PLACE_BYTES_MAX: usize = 512;

    /// The same with this part of its origin.
    #[must_use]
    pub const fn with(mut self, provenance: Provenance) -> Self {
        self.provenance |= 1 << provenance as u32;
        self
    }

    /// The same in this category.
    #[must_use]
    pub const fn in_category(mut self, category: Category) -> Self {
        self.categories |= 1 << category as u32;
        self
    }

    /// The same for this folder too. It is a path from the repository's root, and may have wildcards.
    #[must_use]
    pub fn in_folder(self, folder: &str) -> Self {
        self.extended(FOLDER, folder)
    }

    /// The same for work on this branch.
    #[must_use]
    pub fn on_branch(self, branch: &str) -> Self {
        self.extended(BRANCH, branch)
    }

    /// The same with the audience [`Audience::Team`], if its memory has no project.
    #[must_use]
    pub fn for_team(self) -> Self {
        self.extended(AUDIENCE, TEAM)
    }

    /// The same for a write that names no project. The team reads it, but a share rule for `.all` does not send it.
    #[must_use]
    pub fn for_nobody_named(self) -> Self {
        self.extended(AUDIENCE, UNNAMED)
    }

    /// Whether no writer of a memory without a project has named `.all`.
    pub fn names_no_readers(&self) -> bool {
        self.values(AUDIENCE).any(|one| one == UNNAMED) && self.values(AUDIENCE).all(|one| one != TEAM)
    }

    /// The same for a memory of `PROJECT/users`. Without this it stays the team's, because a team's project can have such a name.
    #[must_use]
    pub fn for_all_users(self) -> Self {
        self.extended(AUDIENCE, ALL_USERS)
    }

    /// Whether the end users who can look into this project are shown the memory.
    pub fn reaches_end_users(&self, project_key: &str) -> bool {
        if is_all_users(project_key) {
            return self.values(AUDIENCE).any(|one| one == ALL_USERS);
        }
        self.audience(project_key) == Audience::EndUsers
    }

    /// The same with the imported file that owns it, named by a hexadecimal digest. The leader makes a [`facts::Owner`] of it.
    #[must_use]
    pub fn owned_by(self, file: &str) -> Self {
        self.extended(facts::OWNER, file)
    }

    /// The same as a section of the document with this path.
    #[must_use]
    pub fn of_document(self, path: &str) -> Self {
        let (start, _) = path.split_at(path.floor_char_boundary(Self::PLACE_BYTES_MAX / 2));
        self.extended(DOCUMENT, start)
    }

    /// Whether it is a section of an imported document. Searches find those, and briefings leave them out.
    pub fn is_document(&self) -> bool {
        self.values(DOCUMENT).next().is_some()
    }

    /// The path of its document.
    pub fn document(&self) -> Option<&str> {
        self.values(DOCUMENT).max()
    }

    /// The same at this place of a document.
    #[must_use]
    pub fn at_place(self, place: &SectionLocation) -> Self {
        self.extended(SECTION, &place.to_text())
    }

    /// Concurrent changes at two sites can leave several. [`SectionLocation::of`] chooses.
    pub fn places(&self) -> impl Iterator<Item = SectionLocation> {
        self.values(SECTION).filter_map(SectionLocation::parse)
    }

    /// The same in the source of this name.
    #[must_use]
    pub fn in_source(self, name: &str) -> Self {
        self.extended(SOURCE, name)
    }

    pub fn source(&self) -> Option<&str> {
        self.values(SOURCE).max()
    }

    /// The same with what its page says of itself, such as "superseded".
    #[must_use]
    pub fn with_page_status(self, status: &str) -> Self {
        self.extended(PAGE_STATUS, status)
    }

    pub fn page_status(&self) -> Option<&str> {
        self.values(PAGE_STATUS).max()
    }

    /// The same with the speaker's UTC offset at a moment. It is stored only if their date was not that of UTC.
    #[must_use]
    pub fn with_utc_offset(self, at: Millis, minutes: i32) -> Self {
        let local = at.plus(i64::from(minutes) * 60 * Millis::SECOND);
        if local.0.div_euclid(Millis::DAY) == at.0.div_euclid(Millis::DAY) {
            return self;
        }
        self.extended(
            LOCAL_TIME,
            &format!("{} {}", facts::format_time(at), facts::format_time(local)),
        )
    }

    /// What the speaker's clock showed at that moment, if it is stored.
    pub fn local_time(&self, at: Millis) -> Option<Millis> {
        let mut known = self.values(LOCAL_TIME).filter_map(|value| value.split_once(' '));
        let (_, local) = known.find(|(moment, _)| facts::parse_time(moment) == Some(at))?;
        facts::parse_time(local)
    }

    fn extended(mut self, key: &str, value: &str) -> Self {
        if !value.is_empty() {
            self.extension.push((key.to_owned(), value.to_owned()));
        }
        self
    }

    fn values(&self, key: &'static str) -> impl Iterator<Item = &str> {
        let own = self.extension.iter().filter(move |(one, _)| one == key);
        own.map(|(_, value)| value.as_str())
    }

    /// The folders that it concerns. Without any, it concerns the whole repository.
    pub fn folders(&self) -> impl Iterator<Item = &str> {
        self.values(FOLDER)
    }

    /// The branch on which it was written, unless it was repeated on another.
    pub fn branch(&self) -> Option<&str> {
        self.values(BRANCH).next().filter(|_| self.values(BRANCH).count() == 1)
    }

    /// Who can read a memory of this project. An audience that this release does not know keeps end users out too.
    pub fn audience(&self, project_key: &str) -> Audience {
        match project_key {
            ALL => Audience::Team,
            "" if self.values(AUDIENCE).next().is_some() => Audience::Team,
            key if key.is_empty() || is_end_user(key) => Audience::EndUsers,
            key if person_of(key).is_some() => Audience::Author,
            _ => Audience::Repository,
        }
    }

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
