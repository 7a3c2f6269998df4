//! Share rules: the `share.PEER` settings of a tenant's policy. Anything without a rule is denied.

use super::{Record, RecordKey, Rules};
use crate::base::owner::person_of;
use crate::base::scope::{name_key, namespace_of};
use crate::governance::policy::{Pattern, Policy};

const PREFIX: &str = "share.";

/// What one namespace may do with one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Share {
    pub send: bool,
    pub receive: bool,
    /// Verbatim turns too.
    pub turns: bool,
    /// Revisions written at third sites too.
    pub transit: bool,
}

impl Share {
    /// The persisted value.
    pub fn bits(self) -> i64 {
        i64::from(self.send) | i64::from(self.receive) << 1 | i64::from(self.turns) << 2 | i64::from(self.transit) << 3
    }

    pub const fn from_bits(bits: i64) -> Self {
        Self {
            send: bits & 1 != 0,
            receive: bits & 2 != 0,
            turns: bits & 4 != 0,
            transit: bits & 8 != 0,
        }
    }
}

/// A policy's rules for one peer.
#[derive(Clone, Debug)]
pub struct Sharing {
    policy: Policy,
    setting: String,
}

impl Sharing {
    pub fn new(policy: Policy, peer: &str) -> Self {
        Self {
            policy,
            setting: format!("{PREFIX}{peer}"),
        }
    }

    pub fn from_rules(rules: impl IntoIterator<Item = (Pattern, Share)>) -> Self {
        let mut sharing = Self::new(Policy::default(), "");
        for (pattern, share) in rules {
            sharing.set(pattern, Some(share));
        }
        sharing
    }

    /// Adds, replaces or removes a rule.
    pub fn set(&mut self, pattern: Pattern, share: Option<Share>) {
        self.policy.set(&self.setting, pattern, share.map(Share::bits));
    }

    /// Removes every rule.
    pub fn clear(&mut self) {
        self.policy.settings.remove(&self.setting);
    }

    pub fn into_policy(self) -> Policy {
        self.policy
    }

    pub fn rules(&self) -> impl Iterator<Item = (&Pattern, Share)> {
        let values = self.policy.settings.get(&self.setting).into_iter().flatten();
        values.map(|(pattern, bits)| (pattern, Share::from_bits(*bits)))
    }

    pub fn of_project(&self, project: &str) -> Share {
        let bits = self.policy.resolve(&self.setting, &namespace_of(project)).unwrap_or(0);
        // "hr/Q1 reviews" is no path and so lives in `default`, but a rule for `hr/*` still restricts it.
        let (key, values) = (name_key(project), self.policy.settings.get(&self.setting));
        let by_name = Pattern::covering(&key)
            .filter(|pattern| pattern.to_string() != "*")
            .find_map(|pattern| values?.get(&pattern));
        // A personal project is shared only by a rule that names it, never by `*`.
        let default = if person_of(&key).is_some() { 0 } else { bits };
        Share::from_bits(bits & by_name.unwrap_or(&default))
    }

    /// What all projects of a record allow for its kind.
    pub fn of_record(&self, record: &Record) -> Share {
        let bits = record.projects.iter().map(|project| self.of_project(project).bits());
        let share = Share::from_bits(bits.reduce(|a, b| a & b).unwrap_or(0));
        // The deletion of a turn still reaches a peer whose permission for turns was withdrawn.
        if matches!(record.key, RecordKey::Turn(_)) && !share.turns && !record.is_deleted() {
            return Share::default();
        }
        share
    }

    /// The peers that a policy has rules for.
    pub(crate) fn peers(policy: &Policy) -> impl Iterator<Item = &str> {
        policy.settings.keys().filter_map(|name| name.strip_prefix(PREFIX))
    }

    pub fn to_rules(&self) -> Rules {
        self.rules().map(|(pattern, share)| (pattern.clone(), share)).collect()
    }

    /// The patterns that a policy shares with any peer.
    pub(crate) fn patterns(policy: &Policy) -> impl Iterator<Item = &Pattern> {
        let shares = policy.settings.iter().filter(|(name, _)| name.starts_with(PREFIX));
        shares
            .flat_map(|(_, values)| values)
            .filter(|(_, bits)| **bits != 0)
            .map(|(pattern, _)| pattern)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exclusion_covers_projects_whose_names_are_not_paths() {
        let sharing = Sharing::from_rules(
            [("*", 3), ("hr/*", 0)].map(|(pattern, bits)| (pattern.parse().unwrap(), Share::from_bits(bits))),
        );
        assert!(sharing.of_project("Q1 reviews").send);
        assert!(!sharing.of_project("HR/Q1 reviews").send);
    }
}
