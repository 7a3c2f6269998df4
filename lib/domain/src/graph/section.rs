//! Where a memory stands in a document: a source has pages, and a page has ordered sections. From format 8.

pub mod digests;
pub mod sentences;

use crate::base::id::{ErasedId, MemoryId, Principal};
use crate::base::removal_flag::RemovalFlag;
use crate::base::scope::name_key;
use crate::base::statement::Fingerprint;
use crate::base::time::Millis;
pub use crate::governance::erasure::ErasedParts;
use crate::graph::attributes::facts::{format_time, from_letters, parse_time, to_letters};
use crate::graph::memory::{Erased, Memory, State};

/// Gives the evidence for the text of a project's own source, which therefore outlives whoever imported it.
pub(crate) const KEEPER: &str = "system";
/// A shorter text may be in two sections by chance, like "None." or a template's "To be decided".
pub const DISTINCT_BYTES_MIN: usize = 40;
const NO_TIME: &str = "none";
/// A unit's digest has 48 bits, so its first letters say nothing.
const UNIT_PADDING: &str = "aaaa";

/// Whether evidence is that of a project's source, at this site or another.
pub(crate) fn is_keeper(author: &Principal) -> bool {
    let local = author.0.strip_prefix("site:").and_then(|rest| rest.split_once('/'));
    local.map_or(author.0.as_str(), |(_, name)| name) == KEEPER
}

/// Stands for a project in the rows of its sections, so that none keeps an erased project's name.
pub fn project_digest(project_key: &str) -> u64 {
    Fingerprint::of("project", project_key).0
}

/// Whether a tombstone may be a section's. A section's first ID is derived from a name. Its later generations have no time, like those
/// of a conversation's note.
pub(crate) fn may_be_section(id: MemoryId, erased: &Erased) -> bool {
    let is_later_generation = id.bytes().starts_with(&[0; 6]) && erased.scope.session_id.is_empty();
    id.uuid().get_version() == Some(uuid::Version::Sha1) || is_later_generation
}

/// The digest of a source that has a name.
pub fn named_source(name: &str) -> u64 {
    Fingerprint::of("source", &name_key(name)).0
}

/// The digest of a folder that is imported without one.
pub fn unnamed_source(folder: &str) -> u64 {
    Fingerprint::of("folder", &folder.to_lowercase()).0
}

/// The digest of a page. Without a source's name, paths ignore case, as they did before format 8.
pub fn page_of(path: &str, is_named: bool) -> u64 {
    if is_named {
        Fingerprint::of("page", path).0
    } else {
        Fingerprint::of("page", &path.to_lowercase()).0
    }
}

/// The digest by which an edit is noticed.
pub fn wording_of(label: &str, content: &str) -> u64 {
    Fingerprint::of("section", &format!("{label}\0{content}")).0
}

/// Format 8's mark of a sentence, a heading or a tag that had a text which was erased. Emphasis, punctuation and case do not count.
pub fn mark_of_erased_text(project_key: &str, text: &str) -> ErasedId {
    let lower = sentences::without_marker(text).to_lowercase();
    let mut words = Vec::from_iter(lower.split(|c: char| !c.is_alphanumeric()));
    words.retain(|word| !word.is_empty());
    if words.is_empty() {
        words.extend(lower.split_whitespace());
    }
    RemovalFlag::TextErased(project_key, &words.join(" ")).key()
}

/// What a section's memory stores about its place. It has no text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SectionLocation {
    pub source: u64,
    pub page: u64,
    /// It only orders the sections of a page, and leaves gaps.
    pub position: u64,
    /// A digest of the innermost heading.
    pub heading: u64,
    /// [`wording_of`] what was imported.
    pub wording: u64,
    /// A digest of the tags and the validity that the file gave it.
    pub fields: u64,
    /// The page's date when this section was last written.
    pub date: Option<Millis>,
    /// When its text was replaced, if the page's date does not show that.
    pub revised_at: Option<Millis>,
    /// The end that the file gave it, which is nobody's correction.
    pub expires_at: Option<Millis>,
    /// A digest of each sentence, row or line that was imported.
    pub units: Vec<u64>,
}

impl SectionLocation {
    /// With more, its stored form would exceed what an import or a peer accepts of an attribute.
    pub const UNITS_MAX: usize = 64;
    pub const UNIT_MASK: u64 = (1 << 48) - 1;

    /// Of several, every site takes the same: that of the wording which has won, and then the latest.
    pub fn of(memory: &Memory) -> Option<Self> {
        let attributes = &memory.attributes;
        let all = attributes.places();
        all.max_by_key(|place| {
            (
                !place.is_edited(memory),
                place.date,
                place.revised_at,
                place.position,
                place.page,
            )
        })
    }

    /// Its stored form, in letters that no redaction rule takes for a number.
    pub fn to_text(&self) -> String {
        let numbers = [
            self.source,
            self.page,
            self.position,
            self.heading,
            self.wording,
            self.fields,
        ];
        let mut words = Vec::from(numbers.map(to_letters));
        for time in [self.date, self.revised_at, self.expires_at] {
            words.push(time.map_or_else(|| NO_TIME.to_owned(), format_time));
        }
        for unit in &self.units {
            words.push(to_letters(*unit).split_off(UNIT_PADDING.len()));
        }
        words.join(" ")
    }

    pub fn parse(text: &str) -> Option<Self> {
        let words = Vec::from_iter(text.split(' '));
        let (fixed, units) = words.split_first_chunk::<9>()?;
        let [
            source,
            page,
            position,
            heading,
            wording,
            fields,
            date,
            revised_at,
            expires_at,
        ] = *fixed;
        let time = |word: &str| match word {
            NO_TIME => Some(None),
            word => parse_time(word).map(Some),
        };
        let unit = |word: &&str| from_letters(&format!("{UNIT_PADDING}{word}"));
        Some(Self {
            source: from_letters(source)?,
            page: from_letters(page)?,
            position: from_letters(position)?,
            heading: from_letters(heading)?,
            wording: from_letters(wording)?,
            fields: from_letters(fields)?,
            date: time(date)?,
            revised_at: time(revised_at)?,
            expires_at: time(expires_at)?,
            units: units.iter().map(unit).collect::<Option<_>>()?,
        })
    }

    /// Whether somebody has changed the words that were imported.
    pub fn is_edited(&self, memory: &Memory) -> bool {
        wording_of(&memory.label, &memory.content) != self.wording
    }

    /// Whether somebody has retired or replaced it. The end that its file gave it does not count.
    pub fn is_ended(&self, memory: &Memory, now: Millis) -> bool {
        let is_retired = memory.state_at(now) == State::Closed && memory.valid_to != self.expires_at;
        is_retired || memory.superseded_by.is_some()
    }
}

/// The bytes are persisted, and sort as the keys do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SectionKey {
    pub project: u64,
    pub source: u64,
    pub page: u64,
    pub memory: MemoryId,
}

impl SectionKey {
    pub fn new(project_key: &str, source: u64, page: u64, memory: MemoryId) -> Self {
        Self {
            project: project_digest(project_key),
            source,
            page,
            memory,
        }
    }

    pub fn to_bytes(self) -> Vec<u8> {
        let mut bytes = [self.project, self.source, self.page].map(u64::to_be_bytes).concat();
        bytes.extend(self.memory.bytes());
        bytes
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (project, rest) = bytes.split_first_chunk()?;
        let (source, rest) = rest.split_first_chunk()?;
        let (page, memory) = rest.split_first_chunk()?;
        Some(Self {
            project: u64::from_be_bytes(*project),
            source: u64::from_be_bytes(*source),
            page: u64::from_be_bytes(*page),
            memory: MemoryId::from_bytes(memory.try_into().ok()?),
        })
    }
}

/// The numbers are persisted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    Live = 1,
    /// Its memory was removed. The marks of that removal say why.
    Gone = 2,
    /// It stays out without the mark of a deletion: it was deleted before format 8, or was corrected when retention took it.
    Withheld = 3,
    /// It is gone, and its file has changed there since.
    RemovedAndRewritten = 4,
    /// A clear or a rollback took it, so its page starts anew. From format 9, like the following.
    Cleared = 5,
    /// It stands for text that may have been erased, and waits for a person. It never had a memory here.
    Held = 6,
}

impl Presence {
    pub fn from_number(number: u8) -> Option<Self> {
        let all = [
            Self::Live,
            Self::Gone,
            Self::Withheld,
            Self::RemovedAndRewritten,
            Self::Cleared,
            Self::Held,
        ];
        all.into_iter().find(|presence| *presence as u8 == number)
    }
}

/// What a site knows of one section, also after its memory has gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SectionRow {
    pub place: SectionLocation,
    pub is_named: bool,
    pub presence: Presence,
    /// The long digest of each of the place's units. Empty until an import at this site has seen the section in format 9.
    pub digests: Vec<u128>,
    /// A digest of the program that converted the file, or 0 if that is unknown.
    pub reader: u64,
    /// For a section without a memory: a bit for each unit that its page lacked at the last import.
    pub lost_units: u64,
}

impl SectionRow {
    pub fn needs_format_9(&self) -> bool {
        let has_new_fields = !self.digests.is_empty() || self.reader != 0 || self.lost_units != 0;
        has_new_fields || matches!(self.presence, Presence::Cleared | Presence::Held)
    }

    /// The row of a live memory, if that is a section.
    pub fn of(memory: &Memory) -> Option<(SectionKey, Self)> {
        let place = SectionLocation::of(memory)?;
        let key = SectionKey::new(&memory.scope.project_key(), place.source, place.page, memory.id);
        let row = Self {
            place,
            is_named: memory.attributes.source().is_some(),
            presence: Presence::Live,
            digests: Vec::new(),
            reader: 0,
            lost_units: 0,
        };
        Some((key, row))
    }
}

/// When a source's whole folder was last imported, by the digests of its project and its name. From format 9.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FolderImport {
    pub project: u64,
    pub source: u64,
    pub at: Millis,
}

/// A section's row with the marks that belong to it, on its way from a backup into a tenant. From format 9.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SectionRecord {
    pub key: SectionKey,
    pub row: SectionRow,
    pub is_deleted: bool,
    pub is_erased: bool,
    pub parts: Option<ErasedParts>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::attributes::MemoryAttributes;

    #[test]
    fn the_largest_place_fits_an_attribute_and_reads_back() {
        let place = SectionLocation {
            source: u64::MAX,
            position: 7,
            date: Some(Millis(-5)),
            revised_at: Some(Millis(5)),
            expires_at: Some(Millis(9)),
            units: vec![SectionLocation::UNIT_MASK; SectionLocation::UNITS_MAX],
            ..SectionLocation::default()
        };
        let tags = MemoryAttributes::default().at_place(&place).to_tags();
        assert!(tags.iter().all(|tag| tag.len() <= 1_024));
        assert_eq!(MemoryAttributes::from_tags(&tags).places().next(), Some(place));
        assert_eq!(SectionLocation::parse("some words"), None);
    }
}
