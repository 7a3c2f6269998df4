//! Format versions: what the nodes of a cluster store and send each other, as one number. A cluster has one *active*
//! version; a release reads and writes a range of them. The active one is raised by an operator, when every node supports
//! the next, and never goes back ([`crate::cluster::placement::upgrade`]).

use std::fmt;

/// One version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FormatVersion(pub u32);

impl FormatVersion {
    /// That of a cluster from before versions were kept.
    pub const FIRST: Self = Self(1);
    /// Adds replicated policies and federation.
    pub const SECOND: Self = Self(2);
    /// A statement never closes a later one, a stored vector can gain rows in place, a deletion names the peers it is for, a
    /// call is one command, and a tenant can be deleted.
    pub const THIRD: Self = Self(3);
    /// A curator keeps notes, the leader decides what counts as a rewording, and one statement opens few conflicts.
    pub const FOURTH: Self = Self(4);
    /// A memory lives while somebody supports it, an erasure leaves a record of its selector, and apply compares no words.
    pub const FIFTH: Self = Self(5);
    /// A memory's attributes are apart from its caller's tags.
    pub const SIXTH: Self = Self(6);
    /// A memory stores the facts of its line, and a rule can be linked to a prompt or copied to another scope.
    pub const SEVENTH: Self = Self(7);
    /// A project can have members, and a rule can name any project.
    pub const EIGHTH: Self = Self(8);
    /// A project can be renamed and finished, and a moved note stays connected to its original.
    pub const NINTH: Self = Self(9);
    /// Approvals and quotas cover a project under each of its names, and every tenant has a trash.
    pub const TENTH: Self = Self(10);

    /// The oldest format that is served. Older data is raised to it first, so only apply knows the formats below it.
    pub const SERVED_MIN: Self = Self::NINTH;
}

impl fmt::Display for FormatVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// What a release works with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FormatRange {
    /// The oldest.
    pub lowest: FormatVersion,
    /// The newest.
    pub highest: FormatVersion,
}

impl FormatRange {
    /// That of this release. `lowest` stays 1, because data of every format must open.
    pub const SUPPORTED: Self = Self {
        lowest: FormatVersion::FIRST,
        highest: FormatVersion::TENTH,
    };
    /// Of a node from before ranges were told.
    pub const FIRST: Self = Self {
        lowest: FormatVersion::FIRST,
        highest: FormatVersion::FIRST,
    };

    /// Whether a process of this release may take part in a cluster of that version.
    pub fn contains(self, version: FormatVersion) -> bool {
        self.lowest <= version && version <= self.highest
    }
}

impl fmt::Display for FormatRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.lowest == self.highest {
            return self.lowest.fmt(f);
        }
        write!(f, "{} to {}", self.lowest, self.highest)
    }
}
