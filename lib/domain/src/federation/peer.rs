//! What a peer's requests have told this site, and which peers a deletion is for. From format 3.

use std::collections::{BTreeMap, BTreeSet};

use xxhash_rust::xxh3::xxh3_64;

use super::{Checkpoint, Readership, Record, RecordKey, Share, Sharing};
use crate::base::format::FormatVersion;
use crate::governance::policy::Pattern;

/// One site's share rules for another.
pub type Rules = BTreeMap<Pattern, Share>;

/// What a peer can store. From format 7 it is among the [`Terms`], so that its upgrade restarts the feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capabilities {
    pub format: FormatVersion,
    /// Its rule for `.all` selects the team's lines.
    pub has_team_rule: bool,
}

impl Capabilities {
    /// Those of a peer that is served. No format after 7 has changed what a feed carries, and another number would restart every
    /// feed.
    pub const fn current(has_team_rule: bool) -> Self {
        Self {
            format: FormatVersion::SEVENTH,
            has_team_rule,
        }
    }
}

/// Everything that decides which records a feed carries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Terms {
    /// This site's rules.
    pub ours: Rules,
    /// The peer's rules.
    pub theirs: Rules,
    /// The other sites that the peer receives from directly, if it says so.
    pub sources: Option<BTreeSet<String>>,
    pub capabilities: Option<Capabilities>,
    /// This site's rule for `.all` selects the team's lines.
    pub has_own_team_rule: bool,
}

impl Terms {
    /// Logs and checkpoints have the last two fields as entries of `sources`. No site's name has a full stop.
    const FORMAT: &str = ".format=";
    const TEAM_RULE: &str = ".team-rule";
    const OWN_TEAM_RULE: &str = ".own-team-rule";

    /// All but the rules, as they are stored and hashed.
    pub fn stored_sources(&self) -> Option<BTreeSet<String>> {
        let mut entries = self.sources.clone()?;
        if let Some(peer) = self.capabilities {
            entries.insert(format!("{}{}", Self::FORMAT, peer.format));
            entries.extend(peer.has_team_rule.then(|| Self::TEAM_RULE.to_owned()));
        }
        entries.extend(self.has_own_team_rule.then(|| Self::OWN_TEAM_RULE.to_owned()));
        Some(entries)
    }

    /// Reads what [`Self::stored_sources`] wrote, as terms without rules.
    pub fn of_stored_sources(entries: Option<BTreeSet<String>>) -> Self {
        let Some(mut sources) = entries else {
            return Self::default();
        };
        let has_own_team_rule = sources.remove(Self::OWN_TEAM_RULE);
        let has_team_rule = sources.remove(Self::TEAM_RULE);
        let entry = sources.extract_if(.., |entry| entry.starts_with(Self::FORMAT)).next();
        let number = entry.and_then(|entry| entry.strip_prefix(Self::FORMAT)?.parse().ok());
        Self {
            sources: Some(sources),
            capabilities: number.map(|number| Capabilities {
                format: FormatVersion(number),
                has_team_rule,
            }),
            has_own_team_rule,
            ..Self::default()
        }
    }
    /// The `rules` of a [`Checkpoint`].
    pub fn hash(&self) -> u64 {
        let text = |rules: &Rules| {
            let rules = rules
                .iter()
                .map(|(pattern, share)| format!("{pattern}={}", share.bits()));
            rules.collect::<Vec<_>>().join(",")
        };
        let sources = self.stored_sources().unwrap_or_default();
        let parts: Vec<String> = [text(&self.ours), text(&self.theirs)]
            .into_iter()
            .chain(sources)
            .collect();
        xxh3_64(parts.join(";").as_bytes())
    }

    /// Whether the thing that a record describes crossed while it existed.
    fn carried(&self, record: &Record) -> bool {
        let readership = if self.capabilities.is_some() && !matches!(record.key, RecordKey::Turn(_)) {
            Readership::Unknown
        } else {
            Readership::Everybody
        };
        let [ours, theirs] = [&self.ours, &self.theirs]
            .map(|rules| Sharing::from_rules(rules.clone()).of_record_for(record, readership));
        ours.send && theirs.receive && (ours.turns && theirs.turns || !matches!(record.key, RecordKey::Turn(_)))
    }
}

/// What a peer had when a change of rules restarted its feed. That is not sent again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coverage {
    pub terms: Terms,
    /// The sequence up to which it had everything that `terms` allow.
    pub until: u64,
    /// Its checkpoint at the restart.
    pub restarted_at: Checkpoint,
}

/// A peer's request for the changes after a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pulled {
    pub rules: Rules,
    pub sources: Option<BTreeSet<String>>,
    pub capabilities: Option<Capabilities>,
    pub from: Checkpoint,
    /// The number of this site's records in its quarantine.
    pub refused: u32,
}

/// What this site knows of a peer's side of a feed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerView {
    /// Its latest rules, unless they are unknown.
    pub receives: Option<Rules>,
    /// The terms of its pulls, the current ones last.
    pub terms: Vec<Terms>,
    pub earlier: Option<Coverage>,
    pub refused: u32,
    /// Deletions of things that it holds, which the rules keep from it.
    pub skipped: BTreeSet<RecordKey>,
}

impl PeerView {
    /// Size of `terms`.
    pub const TERMS_MAX: usize = 16;
    /// Size of `skipped`.
    pub(crate) const SKIPPED_MAX: usize = 1_000;

    /// Whether the peer may hold what a record describes.
    pub(crate) fn was_sent(&self, record: &Record) -> bool {
        self.terms.iter().any(|terms| terms.carried(record))
    }

    /// Whether the peer accepts a record, as far as this site knows.
    pub fn accepts(&self, record: &Record) -> bool {
        self.accepts_for(record, Readership::Everybody)
    }

    pub(crate) fn accepts_for(&self, record: &Record, readership: Readership) -> bool {
        // The rules do not say whether the one for `.all` selects the team's lines.
        let readership = if readership == Readership::Team {
            Readership::Unknown
        } else {
            readership
        };
        let sharing = self.receives.clone().map(Sharing::from_rules);
        sharing.is_none_or(|sharing| sharing.of_record_for(record, readership).receive)
    }

    /// Takes note of a pull. `from` is `None` if that checkpoint is not in this site's feed.
    pub(crate) fn note_pull(&mut self, terms: Terms, from: Option<Checkpoint>, acknowledged: u64) {
        let earlier = self.earlier.take();
        self.earlier = from.and_then(|from| {
            if earlier.as_ref().is_some_and(|earlier| earlier.restarted_at == from) && from.rules != terms.hash() {
                return earlier;
            }
            let unfinished = earlier.filter(|earlier| from.sequence < earlier.until);
            let last = self.terms.last().filter(|last| last.hash() == from.rules)?;
            // A peer that goes backwards was restored, and may have less than it had.
            let unfinished = unfinished.filter(|_| from.sequence >= acknowledged);
            if from.rules == terms.hash() {
                return unfinished;
            }
            let (terms, until) = unfinished.map_or((last.clone(), from.sequence), |old| (old.terms, old.until));
            Some(Coverage {
                terms,
                until,
                restarted_at: from,
            })
        });
        self.terms.retain(|known| *known != terms);
        self.terms.push(terms);
        self.terms.drain(..self.terms.len().saturating_sub(Self::TERMS_MAX));
    }

    pub(crate) fn skip(&mut self, key: RecordKey) {
        if self.skipped.len() < Self::SKIPPED_MAX {
            self.skipped.insert(key);
        }
    }
}

/// The peers that a deletion is for. It is fixed when the deletion is made, so sharing later never replays a clean-up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reach {
    /// `None` for every peer, including later ones.
    pub peers: Option<BTreeSet<String>>,
    /// It is an erasure or the origin's own deletion, so a peer that does not get it is reported.
    pub is_owed: bool,
}

impl Reach {
    /// Only this site's copy is removed.
    pub(crate) const LOCAL: Self = Self {
        peers: Some(BTreeSet::new()),
        is_owed: false,
    };

    pub fn includes(&self, peer: &str) -> bool {
        self.peers.as_ref().is_none_or(|peers| peers.contains(peer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capabilities_are_stored_and_hashed_as_release_0_8_0_did() {
        let terms = Terms {
            sources: Some(["lima".to_owned()].into()),
            capabilities: Some(Capabilities::current(true)),
            has_own_team_rule: true,
            ..Terms::default()
        };
        assert_eq!(terms.hash(), xxh3_64(b";;.format=7;.own-team-rule;.team-rule;lima"));
        assert_eq!(Terms::of_stored_sources(terms.stored_sources()), terms);
    }
}
