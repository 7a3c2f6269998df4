//! The tags in which attributes are stored. No other module spells them, which a tidy test checks. Apply reads them, so what this
//! module says of a tag cannot change within a released format.

use super::{Category, MemoryAttributes, Placement, Provenance};
use crate::base::format::FormatVersion;
use crate::base::kind::Role;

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
    const ALL: [Self; 8] = [
        Self::Extracted,
        Self::Decomposed,
        Self::Curated,
        Self::User,
        Self::Assistant,
        Self::Pasted,
        Self::ToolOutput,
        Self::ModelWorded,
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
        }
    }

    fn from_tag(tag: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.tag() == tag)
    }
}

impl Category {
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
        let mut all = [Self::Rule, Self::Trap, Self::Todo].into_iter();
        all.find(|it| it.tag() == tag || (*it == Self::Rule && tag == REQUIREMENT))
    }
}

impl MemoryAttributes {
    /// Derives the attributes from a memory's tags.
    pub fn from_tags(tags: &[String]) -> Self {
        let mut all = Self::default();
        for tag in tags {
            all.provenance |= Provenance::from_tag(tag).map_or(0, |it| 1 << it as u32);
            all.categories |= Category::from_tag(tag).map_or(0, |it| 1 << it as u32);
            match (tag.as_str(), all.placement) {
                (PINNED, _) => all.placement = Placement::Pinned,
                (DEMOTED, Placement::Ranked) => all.placement = Placement::Demoted,
                _ => {}
            }
        }
        all
    }
}

/// Whether a tag stays when a caller replaces the tags.
pub fn survives_update(tag: &str, format: FormatVersion) -> bool {
    match Provenance::from_tag(tag) {
        Some(Provenance::Extracted | Provenance::Decomposed | Provenance::User | Provenance::Assistant) => true,
        Some(Provenance::Pasted | Provenance::Curated) => format >= FormatVersion::FOURTH,
        Some(Provenance::ToolOutput | Provenance::ModelWorded) | None => false,
    }
}

/// Whether a tag only says what sort of memory it is, and so is nobody's text to erase.
pub(crate) fn is_neutral(tag: &str) -> bool {
    Provenance::from_tag(tag).is_some()
        || Category::from_tag(tag).is_some()
        || [PINNED, DEMOTED, NEGATED].contains(&tag)
}

/// Whether extraction adds this tag for its own use. Lists leave it out.
pub fn is_of_extraction(tag: &str) -> bool {
    matches!(
        Provenance::from_tag(tag),
        Some(Provenance::Extracted | Provenance::Decomposed)
    ) || matches!(Category::from_tag(tag), Some(Category::Rule | Category::Todo))
        || speaker(tag).is_some()
        || tag == NEGATED
        || OF_SENTENCE.contains(&tag)
        || OF_SENTENCE_PREFIXES.iter().any(|prefix| tag.starts_with(prefix))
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

    #[test]
    fn lists_show_what_released_clients_saw() {
        assert_eq!(
            those(|tag| !is_of_extraction(tag)),
            "curated demoted from-output model-worded pinned trap billing Pinned"
        );
    }
}
