//! How a stored list spells attributes, and the rules that commands follow on such a list. No other module spells an attribute,
//! which a tidy test checks. Apply reads the lists, so within a released format, this module can gain a key but change no rule.
//!
//! From format 6, a caller's tag with such a spelling is stored in the [`extension`], so that it is never taken for an attribute.

use super::extension::{self, OWN_TAG};
use super::{Attribute, Category, MemoryAttributes, Placement, Provenance, facts};
use crate::base::format::FormatVersion;
use crate::base::kind::Role;

const FOLDER: &str = "folder";
const BRANCH: &str = "branch";
const AUDIENCE: &str = "audience";
const DOCUMENT: &str = "document";
const SECTION: &str = "section";
const SOURCE: &str = "source";
const PAGE_STATUS: &str = "page_status";
const PAGE_URL: &str = "page_url";
const BASE_URL: &str = "base_url";
const LOCAL_TIME: &str = "local_time";
/// A merge keeps one of these only if both memories have it. It keeps an audience, so that no repetition opens a text to others.
const NARROWING: [&str; 2] = [FOLDER, BRANCH];

/// Extraction's second tag of [`Category::Rule`], for what something needs.
pub const REQUIREMENT: &str = "requirement";
/// Extraction's tag of a statement that denies or forbids.
pub const NEGATED: &str = "negated";
/// The tag of [`Placement::Pinned`].
pub const PINNED: &str = "pinned";
/// The tag of [`Placement::Demoted`].
pub const DEMOTED: &str = "demoted";

const SPEAKER_PREFIX: &str = "speaker:";
/// What else extraction notes about a sentence.
const OF_SENTENCE: [&str; 12] = [
    "category",
    "code-path",
    "conditional",
    "date",
    "decision-rationale",
    "hedged",
    "personal",
    "planned",
    "role",
    "schedule",
    "suggestion",
    "value",
];
/// These are followed by words of the sentence.
const OF_SENTENCE_PREFIXES: [&str; 4] = ["category:", "choice:", "previous:", "rejected:"];

impl Provenance {
    const ALL: [Self; 9] = [
        Self::Extracted,
        Self::Decomposed,
        Self::Curated,
        Self::User,
        Self::Assistant,
        Self::Pasted,
        Self::ToolOutput,
        Self::ModelWorded,
        Self::Imported,
    ];

    /// The tag that stores it.
    pub const fn tag(self) -> &'static str {
        match self {
            Self::Extracted => "observed",
            Self::Decomposed => "decomposed",
            Self::Curated => "curated",
            Self::User => "speaker:user",
            Self::Assistant => "speaker:assistant",
            Self::Pasted => "speaker:pasted",
            Self::ToolOutput => "from-output",
            Self::ModelWorded => "model-worded",
            Self::Imported => "\0origin=imported",
        }
    }

    fn from_tag(tag: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.tag() == tag)
    }
}

impl Category {
    const ALL: [Self; 3] = [Self::Rule, Self::Trap, Self::Todo];

    /// The tag that stores it.
    pub const fn tag(self) -> &'static str {
        match self {
            Self::Rule => "constraint",
            Self::Trap => "trap",
            Self::Todo => "todo",
        }
    }

    /// The category that a tag stands for.
    pub fn from_tag(tag: &str) -> Option<Self> {
        let mut all = Self::ALL.into_iter();
        all.find(|it| it.tag() == tag || (*it == Self::Rule && tag == REQUIREMENT))
    }
}

impl Attribute {
    /// `None` for an element of a stored list that is a plain tag.
    pub(super) fn parse(stored: &str) -> Option<Self> {
        if let Some(provenance) = Provenance::from_tag(stored) {
            return Some(Self::Origin(provenance));
        }
        let Some((key, value)) = extension::parse(stored) else {
            return match stored {
                REQUIREMENT => Some(Self::Requirement),
                PINNED => Some(Self::Pinned),
                DEMOTED => Some(Self::Demoted),
                NEGATED => Some(Self::Negated),
                _ if is_of_sentence(stored) || speaker(stored).is_some() => Some(Self::Reading(stored.to_owned())),
                _ => Category::from_tag(stored).map(Self::Category),
            };
        };
        Some(Self::of_key(key, value).unwrap_or_else(|| Self::Unknown(stored.to_owned())))
    }

    /// The spelling of an attribute without a value.
    pub(super) const fn word(&self) -> Option<&'static str> {
        match self {
            Self::Origin(provenance) => Some(provenance.tag()),
            Self::Category(category) => Some(category.tag()),
            Self::Requirement => Some(REQUIREMENT),
            Self::Pinned => Some(PINNED),
            Self::Demoted => Some(DEMOTED),
            Self::Negated => Some(NEGATED),
            _ => None,
        }
    }
}

/// Gives each attribute with a value its key, for reading and for writing. A key has up to 32 of `a-z`, `0-9` and `_`.
macro_rules! keys {
    ($($variant:ident = $key:path,)*) => {
        impl Attribute {
            fn of_key(key: &str, value: &str) -> Option<Self> {
                match key {
                    $($key => Some(Self::$variant(value.to_owned())),)*
                    _ => None,
                }
            }

            pub(super) fn spelling(&self) -> String {
                match self {
                    $(Self::$variant(value) => extension::entry($key, value),)*
                    Self::Reading(stored) | Self::Unknown(stored) => stored.clone(),
                    Self::Origin(_) | Self::Category(_) | Self::Requirement | Self::Pinned | Self::Demoted | Self::Negated => {
                        self.word().unwrap_or_default().to_owned()
                    }
                }
            }
        }
    };
}

keys! {
    Audience = AUDIENCE,
    BaseUrl = BASE_URL,
    Branch = BRANCH,
    Document = DOCUMENT,
    Folder = FOLDER,
    LocalTime = LOCAL_TIME,
    OwnedBy = facts::OWNER,
    PageStatus = PAGE_STATUS,
    PageUrl = PAGE_URL,
    Section = SECTION,
    Source = SOURCE,
}

impl MemoryAttributes {
    /// Those that the stored list of a request, a command or a reply states. Extraction's notes on a sentence are left out.
    pub fn from_tags(stored: &[String]) -> Self {
        let mut all = Self::default();
        for one in stored {
            match Attribute::parse(one) {
                Some(Attribute::Requirement) => all.insert(Attribute::Category(Category::Rule)),
                Some(Attribute::Negated | Attribute::Reading(_)) | None => {}
                Some(_) if extension::text(one).is_empty() => {}
                Some(Attribute::Unknown(_)) if facts::is_fact(one) || key_of(one) == Some(OWN_TAG) => {}
                Some(attribute) => all.insert(attribute),
            }
        }
        if all.placement() == Placement::Pinned {
            all.remove(&Attribute::Demoted);
        }
        all
    }

    /// Their elements of the stored list of a request or a command.
    pub fn to_tags(&self) -> Vec<String> {
        self.iter().map(Attribute::spelling).collect()
    }
}

/// Whether apply keeps a tag when a command replaces the tags.
pub(crate) fn survives_update(tag: &str, format: FormatVersion) -> bool {
    match Provenance::from_tag(tag) {
        Some(Provenance::Extracted | Provenance::Decomposed | Provenance::User | Provenance::Assistant) => true,
        Some(Provenance::Pasted | Provenance::Curated) => format >= FormatVersion::FOURTH,
        _ if format < FormatVersion::SIXTH => false,
        Some(_) => true,
        None => {
            matches!(Category::from_tag(tag), Some(Category::Rule | Category::Trap))
                || extension::parse(tag).is_some_and(|(key, _)| ![OWN_TAG, FOLDER].contains(&key))
        }
    }
}

/// Whether a tag only says what sort of memory it is, and so is nobody's text to erase.
pub(crate) fn is_neutral(tag: &str) -> bool {
    Provenance::from_tag(tag).is_some()
        || Category::from_tag(tag).is_some()
        || [PINNED, DEMOTED, NEGATED].contains(&tag)
        || extension::parse(tag).is_some_and(|(key, _)| key == AUDIENCE)
}

/// Whether an entry ties a memory to a page that imports keep up to date.
pub fn is_of_place(tag: &str) -> bool {
    matches!(key_of(tag), Some(SECTION | SOURCE | PAGE_STATUS))
}

/// Whether it does that, or names the document or its original.
pub fn is_of_document(tag: &str) -> bool {
    is_of_place(tag) || matches!(key_of(tag), Some(DOCUMENT | PAGE_URL | BASE_URL))
}

/// The path of the page that it names.
pub fn document(tag: &str) -> Option<&str> {
    extension::parse(tag)
        .filter(|(key, _)| *key == DOCUMENT)
        .map(|(_, path)| path)
}

/// What a line keeps in another scope: its origin, its categories and its pin.
pub fn for_copy(stored: &[String]) -> Vec<String> {
    let is_kept = |tag: &&String| is_neutral(tag) && *tag != DEMOTED && key_of(tag) != Some(AUDIENCE);
    stored.iter().filter(is_kept).cloned().collect()
}

/// Removes from `merged` what narrows only one of the two memories. A rule for one folder that repeats a rule for all is for all.
pub(crate) fn widen(merged: &mut Vec<String>, one: &[String], other: &[String]) {
    let has = |stored: &[String], key: &str| stored.iter().any(|tag| key_of(tag) == Some(key));
    merged.retain(|tag| key_of(tag).is_none_or(|key| !NARROWING.contains(&key) || (has(one, key) && has(other, key))));
}

/// Brings a replacement that was planned on `read` up to date with the attributes that the memory has gained or lost since.
pub(crate) fn rebase(planned: &mut Vec<String>, read: &[String], present: &[String]) {
    let ((_, then), (_, now)) = (partition(read), partition(present));
    planned.retain(|tag| now.contains(&tag.as_str()) || !then.contains(&tag.as_str()));
    planned.extend(
        now.iter()
            .filter(|tag| !then.contains(tag))
            .map(|tag| (*tag).to_owned()),
    );
}

fn key_of(tag: &str) -> Option<&str> {
    Some(extension::parse(tag)?.0)
}

/// Whether extraction adds this tag for its own use. Lists leave it out.
fn is_of_extraction(tag: &str) -> bool {
    matches!(
        Provenance::from_tag(tag),
        Some(Provenance::Extracted | Provenance::Decomposed)
    ) || matches!(Category::from_tag(tag), Some(Category::Rule | Category::Todo))
        || speaker(tag).is_some()
        || is_of_sentence(tag)
}

fn is_of_sentence(tag: &str) -> bool {
    tag == NEGATED || OF_SENTENCE.contains(&tag) || OF_SENTENCE_PREFIXES.iter().any(|prefix| tag.starts_with(prefix))
}

fn is_reserved(tag: &str) -> bool {
    is_neutral(tag) || is_of_extraction(tag)
}

/// The form in which format 6 stores a caller's tag. Only [`PINNED`] keeps its meaning, because released clients pin with it.
pub fn of_caller(tag: &str) -> String {
    if is_reserved(tag) && tag != PINNED {
        extension::entry(OWN_TAG, tag)
    } else {
        tag.to_owned()
    }
}

/// The caller's tag that [`of_caller`] has made this entry of.
pub(super) fn unescaped(stored: &str) -> Option<&str> {
    let (key, tag) = extension::parse(stored)?;
    (key == OWN_TAG && is_reserved(tag) && tag != PINNED).then_some(tag)
}

/// Divides a stored list into the caller's tags, as they were given, and the tags and entries of attributes.
pub fn partition(stored: &[String]) -> (Vec<&str>, Vec<&str>) {
    let attributes = MemoryAttributes::from_tags(stored);
    let was_read = attributes.has(Provenance::Extracted) || attributes.has(Provenance::Decomposed);
    let (mut own, mut others) = (Vec::new(), Vec::new());
    for tag in stored {
        // Before format 6, only a caller can have put these on a memory that neither extraction nor a curator wrote.
        let is_callers = (is_of_sentence(tag) && !was_read)
            || (tag == Category::Todo.tag() && !was_read && !attributes.has(Provenance::Curated));
        match extension::parse(tag) {
            Some((OWN_TAG, value)) => own.push(value),
            None if is_callers || !is_reserved(tag) => own.push(tag.as_str()),
            _ => others.push(tag.as_str()),
        }
    }
    own.sort_unstable();
    own.dedup();
    (own, others)
}

/// The tags that a list of memories shows: the caller's, and those attributes that released clients saw there.
pub fn listed(stored: &[String]) -> Vec<String> {
    let (mut shown, others) = partition(stored);
    shown.extend(others.into_iter().filter(|tag| is_listed(tag)));
    shown.sort_unstable();
    shown.dedup();
    shown.into_iter().map(str::to_owned).collect()
}

fn is_listed(attribute: &str) -> bool {
    key_of(attribute).is_none() && !is_of_extraction(attribute)
}

/// The list that format 6 stores when a caller replaces its tags by `given`, with `added` in place of the present folders.
///
/// Released clients send back the tags that they were shown, so those of attributes do not become the caller's. They unpin by
/// leaving out [`PINNED`] and changing nothing else.
pub fn replaced(stored: &[String], given: &[String], added: Option<&[String]>) -> Vec<String> {
    let (own, mut attributes) = partition(stored);
    let is_given = |tag: &str| given.iter().any(|one| one == tag);
    let mut hidden = attributes.iter().filter(|tag| is_of_extraction(tag));
    // Then the caller has read the whole memory, and not a list.
    let is_whole = hidden.clone().all(|tag| is_given(tag))
        || hidden.any(|tag| Provenance::from_tag(tag).is_some() && is_given(tag));
    let is_echo = |tag: &str| attributes.contains(&tag) && (is_listed(tag) || is_whole) && !own.contains(&tag);
    let mut new: Vec<&str> = given.iter().map(String::as_str).collect();
    new.retain(|tag| *tag != PINNED && !is_echo(tag));
    new.sort_unstable();
    new.dedup();
    if new == own && added.is_none() {
        attributes.retain(|tag| ![PINNED, DEMOTED].contains(tag) || is_given(tag));
    }
    attributes.retain(|tag| added.is_none() || key_of(tag) != Some(FOLDER));
    attributes.extend(is_given(PINNED).then_some(PINNED));
    // A tag from before format 6 keeps the meaning that it has had.
    let form = |tag: &&str| match own.contains(tag) && stored.iter().any(|one| one == tag) {
        true => (*tag).to_owned(),
        false => of_caller(tag),
    };
    let mut all: Vec<String> = new.iter().map(form).collect();
    all.extend(attributes.into_iter().map(str::to_owned));
    all.extend(added.unwrap_or_default().iter().cloned());
    all.sort();
    all.dedup();
    all
}

/// The tag under which the index files a turn of this role.
pub fn of_speaker(role: Role) -> String {
    format!("{SPEAKER_PREFIX}{}", role.word())
}

/// The speaker that a tag names.
pub fn speaker(tag: &str) -> Option<&str> {
    tag.strip_prefix(SPEAKER_PREFIX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORED: &str = "constraint curated decomposed demoted from-output model-worded negated observed pinned requirement \
                          speaker:assistant speaker:pasted speaker:user todo trap";

    fn of(tags: &str) -> MemoryAttributes {
        MemoryAttributes::from_tags(&Vec::from_iter(tags.split(' ').map(str::to_owned)))
    }

    fn those(holds: impl Fn(&str) -> bool) -> String {
        let all = STORED.split(' ').chain(["billing", "hedged", "choice:redis", "Pinned"]);
        Vec::from_iter(all.filter(|tag| holds(tag))).join(" ")
    }

    #[test]
    fn each_tag_gives_its_own_attribute_only() {
        for one in Provenance::ALL {
            let found = of(one.tag());
            assert_eq!(
                Vec::from_iter(Provenance::ALL.into_iter().filter(|it| found.has(*it))),
                [one]
            );
            assert!(!found.has_category() && found.placement() == Placement::Ranked);
        }
        assert_eq!(those(|tag| of(tag).is(Category::Rule)), "constraint requirement");
        assert_eq!(of("billing Pinned speaker:ana negated"), MemoryAttributes::default());
    }

    #[test]
    fn a_merge_keeps_both_speakers_and_categories_and_a_pin_wins() {
        let merged = of("speaker:assistant speaker:user todo trap");
        assert!(merged.is(Category::Todo) && merged.is(Category::Trap) && !merged.is(Category::Rule));
        assert!(!merged.is_only_assistants() && of("speaker:assistant").is_only_assistants());
        assert_eq!(
            ["demoted pinned", "pinned demoted", "demoted"].map(|tags| of(tags).placement()),
            [Placement::Pinned, Placement::Pinned, Placement::Demoted]
        );
    }

    #[test]
    fn apply_treats_tags_as_the_released_formats_did() {
        assert_eq!(those(is_neutral), STORED);
        assert_eq!(
            those(|tag| survives_update(tag, FormatVersion::THIRD)),
            "decomposed observed speaker:assistant speaker:user"
        );
        assert_eq!(
            those(|tag| survives_update(tag, FormatVersion::FIFTH)),
            "curated decomposed observed speaker:assistant speaker:pasted speaker:user"
        );
    }

    fn list(text: &str) -> Vec<String> {
        text.split_whitespace().map(|one| one.replace('$', "\0")).collect()
    }

    #[test]
    fn lists_show_what_released_clients_saw_and_all_of_the_callers_tags() {
        let stored = list(&format!(
            "{STORED} billing hedged choice:redis $tag=personal $folder=api"
        ));
        assert_eq!(
            listed(&stored).join(" "),
            "billing curated demoted from-output model-worded personal pinned trap"
        );
        assert_eq!(
            listed(&list("category:travel constraint todo")),
            ["category:travel", "todo"]
        );
    }

    #[test]
    fn a_callers_tag_gives_no_attribute_but_a_pin() {
        let given: Vec<&str> = STORED.split(' ').chain(["hedged", "billing"]).collect();
        let stored: Vec<String> = given.iter().map(|tag| of_caller(tag)).collect();
        assert_eq!(MemoryAttributes::from_tags(&stored), of("pinned"));
        assert!(given.iter().all(|tag| listed(&stored).iter().any(|one| one == tag)));
    }

    #[test]
    fn replacing_the_tags_changes_nothing_else() {
        for (stored, given, expected) in [
            ("constraint pinned", "charts", "charts constraint pinned"),
            ("$folder=a api trap", "", "$folder=a trap"),
            (
                "curated demoted from-output",
                "build",
                "build curated demoted from-output",
            ),
            ("books", "books curated", "$tag=curated books"),
            (
                "observed speaker:user todo",
                "todo",
                "$tag=todo observed speaker:user todo",
            ),
            (
                "a hedged observed speaker:user",
                "observed speaker:user",
                "hedged observed speaker:user",
            ),
            // As released clients pin and unpin.
            (
                "constraint observed",
                "constraint observed pinned",
                "constraint observed pinned",
            ),
            ("curated demoted", "curated pinned", "curated pinned"),
            ("api constraint pinned", "api constraint", "api constraint"),
            ("api constraint pinned", "api", "api constraint"),
            // As a release before format 6 stored a caller's tags.
            ("personal todo", "a todo", "a todo"),
        ] {
            assert_eq!(
                replaced(&list(stored), &list(given), None),
                list(expected),
                "{stored} with {given}"
            );
        }
        let moved = replaced(&list("$folder=a pinned"), &[], Some(&list("$folder=b constraint")));
        assert_eq!(moved, list("$folder=b constraint pinned"));
    }

    #[test]
    fn the_value_keeps_keys_that_it_does_not_know() {
        let stored = list("curated $origin=imported trap pinned $branch=next $folder=api $later=x");
        let attributes = MemoryAttributes::from_tags(&stored);
        assert_eq!(attributes.to_tags(), stored);
        assert_eq!(
            (attributes.branch(), attributes.folders().next()),
            (Some("next"), Some("api"))
        );
    }

    #[test]
    fn a_held_replacement_keeps_a_later_pin_and_later_folders() {
        let mut planned = list("$folder=a charts demoted");
        rebase(
            &mut planned,
            &list("$folder=a demoted old"),
            &list("$folder=b other pinned"),
        );
        assert_eq!(planned, list("charts $folder=b pinned"));
    }

    #[test]
    fn a_merge_is_as_wide_as_the_wider_memory() {
        let (one, other) = (
            list("$audience=team $folder=a $later=x"),
            list("$branch=next $folder=b"),
        );
        let mut merged = [one.clone(), other.clone()].concat();
        widen(&mut merged, &one, &other);
        assert_eq!(merged, list("$audience=team $folder=a $later=x $folder=b"));
    }
}
