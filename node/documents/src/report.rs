//! What the plan of a page tells the importer.

use waggle_domain::base::id::MemoryId;
use waggle_domain::graph::section::SectionKey;
use waggle_domain::state::sections::ChangeSections;

/// What people should know of one section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub kind: NoticeKind,
    pub id: Option<MemoryId>,
    /// The correction, and what the file says.
    pub current: Option<String>,
    pub file: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoticeKind {
    /// The file has text that somebody deleted or erased, which stays out.
    Withheld,
    /// Without a source's name: the file and a person have both changed a section, which stays as it is.
    BothChanged,
    /// The file has changed or dropped a section that somebody had corrected, and wins.
    CorrectionEnded,
    /// It has changed a section whose replacement also stands for others, and so stays.
    CorrectionKept,
    /// It has dropped a pinned section.
    PinEnded,
}

impl NoticeKind {
    /// The first two are the reasons that a released import gives.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Withheld => "erased",
            Self::BothChanged => "both_changed",
            Self::CorrectionEnded => "correction_ended",
            Self::CorrectionKept => "correction_kept",
            Self::PinEnded => "pin_ended",
        }
    }
}

impl Notice {
    pub(crate) const fn new(kind: NoticeKind, id: Option<MemoryId>) -> Self {
        Self {
            kind,
            id,
            current: None,
            file: None,
        }
    }
}

/// A corrected or pinned section whose text is no longer in the file of its page. Another file may have the text now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MovedSection {
    pub page: u64,
    pub section: MemoryId,
}

impl MovedSection {
    pub(crate) const fn of(key: SectionKey) -> Self {
        Self {
            page: key.page,
            section: key.memory,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldReason {
    /// Its new text may be a rewording of what somebody has erased.
    MayBeErased,
    /// Corrections could not be found in what another converter made of the file.
    OtherReader,
    /// Somebody has deleted the text. Only a release reports this, because no page waits for it.
    Deleted,
}

impl HoldReason {
    pub const fn word(self) -> &'static str {
        match self {
            Self::MayBeErased => "may_be_erased",
            Self::OtherReader => "other_reader",
            Self::Deleted => "deleted",
        }
    }
}

/// Text of a page that waits for a person.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held {
    pub reason: HoldReason,
    pub needs_administrator: bool,
    pub text: String,
    /// This import stores it.
    pub is_released: bool,
}

impl Held {
    /// Whether the import changes nothing of the page.
    pub const fn keeps_page(&self) -> bool {
        !self.is_released
    }

    pub(crate) fn warning(&self) -> String {
        let what = match self.reason {
            HoldReason::MayBeErased | HoldReason::Deleted => {
                "the page is held and stays as it is, because its new text may be what somebody has erased. If that has moved to another file, erase it again"
            }
            HoldReason::OtherReader => {
                "the page is held and stays as it is, because it was converted differently before, and what was corrected or erased in it cannot be found again"
            }
        };
        let who = if self.needs_administrator {
            "an administrator"
        } else {
            "whoever may import it"
        };
        format!("{what}; {who} can see and release the page by adding `--release PAGE` to this import")
    }
}

/// The counts are of sections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PageReport {
    pub created: u32,
    pub updated: u32,
    pub removed: u32,
    pub returned: u32,
    pub renamed_from: Option<u64>,
    /// The project has this page from another source or folder.
    pub has_copy: bool,
    pub warnings: Vec<String>,
    pub notices: Vec<Notice>,
    /// The corrected sections that this page would lose. The client asks whether another page has them.
    pub departed: Vec<MovedSection>,
    /// Those of [`Import::moved`](crate::Import::moved) that this page takes.
    pub arrived: Vec<MovedSection>,
    pub held: Option<Held>,
}

pub struct PagePlan {
    /// None if the page is unchanged.
    pub commands: Vec<ChangeSections>,
    pub report: PageReport,
}
