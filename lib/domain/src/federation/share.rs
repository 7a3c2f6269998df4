//! Share rules: the `share.PEER` settings of a tenant's policy. Anything without a rule is denied.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{Record, RecordKey, Rules};
use crate::base::owner::person_of;
use crate::base::scope::{name_key, namespace_of};
use crate::governance::members::{Access, Entries};
use crate::governance::policy::{Pattern, Policy};
use crate::governance::projects::{List, PolicyView, path_of};
use crate::governance::repositories::ALL;

const PREFIX: &str = "share.";
/// Says that the rule for `.all` selects the team's lines too. Before format 7 it selected only conversations, and an upgrade must
/// not widen it. Its pattern is the namespace of those lines.
const TEAM_PREFIX: &str = "share_team.";
/// Whether the names of authors are sent.
const NAMES_PREFIX: &str = "share_names.";
/// Set once an invitation has added rules.
const OFFERED_PREFIX: &str = "share_offered.";
/// Set by a restore, which pauses every peer, until an operator pauses or resumes it.
const RESTORED_PREFIX: &str = "share_restored.";
/// The number of an [`OfficeRole`]. From format 9.
const ROLE_PREFIX: &str = "share_role.";

/// What a peer is to this site, as far as the settings of projects go. The numbers are persisted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OfficeRole {
    /// This site has invited it to the team, and it does not follow.
    Invited = 1,
    /// It follows this site.
    Branch = 2,
    /// This site follows it.
    Main = 3,
}

/// Whose a record without a project is. The team's lines and the notes that end users read have the same namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Readership {
    Team,
    Everybody,
    /// Its memory is deleted, or has not arrived.
    Unknown,
}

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
    peer: String,
    /// See [`TEAM_PREFIX`].
    has_team_rule: bool,
    /// A restricted project crosses under no rule.
    projects: Arc<Entries>,
}

impl Sharing {
    pub fn new(policy: Policy, peer: &str) -> Self {
        Self::with_entries(Arc::new(Entries::of(&policy)), policy, peer)
    }

    pub(crate) fn of_view(view: &PolicyView, peer: &str) -> Self {
        Self::with_entries(Arc::clone(view.projects.entries()), view.settings.tenant.clone(), peer)
    }

    /// The stored rules, without decoding the projects.
    pub fn stored_rules(policy: &Policy, peer: &str) -> impl Iterator<Item = Share> {
        let values = policy.settings.get(&format!("{PREFIX}{peer}")).into_iter().flatten();
        values.map(|(_, bits)| Share::from_bits(*bits))
    }

    /// A limit on sharing covers a project under each of its names. Peers and apply go by the name in a record, so this gives each
    /// name the limits of the others as a rule of its own.
    pub fn limit_under_all_names(policy: &mut Policy, list: &List) {
        for peer in Vec::from_iter(Self::peers(policy).map(str::to_owned)) {
            let mut sharing = Self::with_entries(Arc::default(), std::mem::take(policy), &peer);
            sharing.limit_projects(list);
            *policy = sharing.policy;
        }
    }

    /// [`Self::limit_under_all_names`] for this peer.
    pub fn limit_projects(&mut self, list: &List) {
        for names in BTreeSet::from_iter(list.aliases().map(|(name, _)| list.names_of(name))) {
            self.limit_alike(&names);
        }
    }

    fn limit_alike(&mut self, names: &[String]) {
        let limits = names.iter().filter_map(|name| self.rule_for_name(name));
        let Some(limit) = limits.map(Share::bits).reduce(|one, other| one & other) else {
            return;
        };
        for name in names {
            let own = self.by_rules(name).bits();
            if own & !limit != 0 {
                self.set(Pattern::from_stored(name.clone()), Some(Share::from_bits(own & limit)));
            }
        }
    }

    /// The most specific rule that covers a project's name, other than `*`.
    pub fn rule_for_name(&self, key: &str) -> Option<Share> {
        let (_, bits) = self.policy.find_number_by_name(&self.setting, key)?;
        Some(Share::from_bits(*bits))
    }

    /// Adds a rule whose direction nobody has chosen. A peer knows no members, so anybody there could change a read-only project.
    /// Such a project is therefore only sent, except to an office that follows this site's decisions or makes them.
    pub fn add_by_default(&mut self, pattern: Pattern, share: Share) {
        let text = pattern.to_string();
        let only_sent = Share {
            receive: false,
            ..share
        };
        let is_read_only = self.role().is_none() && self.projects.access(path_of(&text)) == Access::ReadOnly;
        self.add(pattern.clone(), if is_read_only { only_sent } else { share });
        let projects = Arc::clone(&self.projects);
        for (key, entry) in projects.iter() {
            let is_below = key != path_of(&text) && Pattern::covering(key).any(|covering| covering == pattern);
            if is_below && entry.access == Access::ReadOnly && self.role().is_none() {
                let below = Pattern::from_stored(format!("{key}/*"));
                let decides = self.policy.find_number(&self.setting, &below.to_string());
                if decides.is_some_and(|(deciding, _)| *deciding == pattern) {
                    self.set(below, Some(only_sent));
                }
            }
        }
    }

    fn with_entries(projects: Arc<Entries>, policy: Policy, peer: &str) -> Self {
        Self {
            has_team_rule: policy.settings.contains_key(&format!("{TEAM_PREFIX}{peer}")),
            peer: peer.to_owned(),
            projects,
            policy,
            setting: format!("{PREFIX}{peer}"),
        }
    }

    pub fn from_rules(rules: impl IntoIterator<Item = (Pattern, Share)>) -> Self {
        let mut sharing = Self::new(Policy::default(), "").with_team_rule(true);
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
        for prefix in [
            PREFIX,
            TEAM_PREFIX,
            NAMES_PREFIX,
            OFFERED_PREFIX,
            RESTORED_PREFIX,
            ROLE_PREFIX,
        ] {
            self.policy.settings.remove(&format!("{prefix}{}", self.peer));
        }
    }

    /// Adds or replaces a rule in format 7. The first rule of a link turns its names on.
    pub fn add(&mut self, pattern: Pattern, share: Share) {
        if self.rules().next().is_none() && self.names_setting().is_none() {
            self.set_sends_names(true);
        }
        if pattern.to_string() == ALL {
            self.has_team_rule = true;
            self.policy.set(
                &format!("{TEAM_PREFIX}{}", self.peer),
                default_namespace(),
                Some(share.bits()),
            );
        }
        self.set(pattern, Some(share));
    }

    /// Whether an invitation has added rules.
    pub fn is_offered(&self) -> bool {
        self.policy
            .settings
            .contains_key(&format!("{OFFERED_PREFIX}{}", self.peer))
    }

    pub fn set_offered(&mut self, is_offered: bool) {
        self.policy.set(
            &format!("{OFFERED_PREFIX}{}", self.peer),
            Pattern::document(),
            is_offered.then_some(1),
        );
    }

    pub fn role(&self) -> Option<OfficeRole> {
        let number = self.policy.resolve(&format!("{ROLE_PREFIX}{}", self.peer), "")?;
        [OfficeRole::Invited, OfficeRole::Branch, OfficeRole::Main]
            .into_iter()
            .find(|role| *role as i64 == number)
    }

    pub fn set_role(&mut self, role: Option<OfficeRole>) {
        let setting = format!("{ROLE_PREFIX}{}", self.peer);
        self.policy
            .set(&setting, Pattern::document(), role.map(|role| role as i64));
    }

    /// Whether the peer is an office of the same company. An office shares the team's lines, and a partner only projects.
    pub fn is_office(&self) -> bool {
        self.role().is_some() || self.of_team().receive
    }

    /// A record of an erased text lets its holder test guesses, also about projects that it does not get. So a rule such as `*`, which
    /// only happens to cover the team's lines, is not enough.
    pub fn shares_erased_texts(&self) -> bool {
        let team = self.of_team();
        self.role().is_some() || (self.has_team_rule && team.send && team.receive)
    }

    /// The site whose branch this one is, among all peers of the tenant.
    pub fn main_office(&self) -> Option<&str> {
        for (name, values) in &self.policy.settings {
            if let Some(peer) = name.strip_prefix(ROLE_PREFIX)
                && values.get(&Pattern::document()) == Some(&(OfficeRole::Main as i64))
            {
                return Some(peer);
            }
        }
        None
    }

    pub fn entries(&self) -> &Entries {
        &self.projects
    }

    /// Whether a restore has paused the peer, and no operator has decided about that since.
    pub fn is_restored(&self) -> bool {
        self.policy
            .settings
            .contains_key(&format!("{RESTORED_PREFIX}{}", self.peer))
    }

    pub fn forget_restore(&mut self) {
        self.policy.settings.remove(&format!("{RESTORED_PREFIX}{}", self.peer));
    }

    /// For every peer that a policy has rules for.
    pub(crate) fn note_restore(policy: &mut Policy) {
        let settings = Vec::from_iter(Self::peers(policy).map(|peer| format!("{RESTORED_PREFIX}{peer}")));
        for setting in settings {
            policy.set(&setting, Pattern::document(), Some(1));
        }
    }

    /// Changes every rule but the exclusions.
    pub fn set_transit(&mut self, transit: bool) {
        let rules = Vec::from_iter(self.rules().map(|(pattern, share)| (pattern.clone(), share)));
        for (pattern, share) in rules {
            if share.send || share.receive {
                self.set(pattern, Some(Share { transit, ..share }));
            }
        }
    }

    fn names_setting(&self) -> Option<i64> {
        self.policy.resolve(&format!("{NAMES_PREFIX}{}", self.peer), "")
    }

    pub fn sends_names(&self) -> bool {
        self.names_setting() == Some(1)
    }

    pub fn set_sends_names(&mut self, is_on: bool) {
        self.policy.set(
            &format!("{NAMES_PREFIX}{}", self.peer),
            Pattern::document(),
            Some(is_on.into()),
        );
    }

    /// Whether a rule for `.all` selects the team's lines.
    pub const fn has_team_rule(&self) -> bool {
        self.has_team_rule
    }

    /// For a peer's rules, of which its request says that.
    #[must_use]
    pub fn with_team_rule(self, has_team_rule: bool) -> Self {
        Self { has_team_rule, ..self }
    }

    /// The most specific rule that covers all of a pattern.
    pub fn covering(&self, pattern: &Pattern) -> Option<Share> {
        self.policy
            .resolve(&self.setting, &pattern.to_string())
            .map(Share::from_bits)
    }

    /// What the lines of `.all` may do. They follow their namespace unless they have a rule, which one for `default` still restricts.
    pub fn of_team(&self) -> Share {
        let own = self
            .rules()
            .find(|(pattern, _)| self.has_team_rule && pattern.to_string() == ALL);
        let Some((_, own)) = own else {
            return self.of_project("");
        };
        match self.policy.find_number(&self.setting, &namespace_of("")) {
            Some((pattern, bits)) if pattern.to_string() != "*" => Share::from_bits(own.bits() & bits),
            _ => own,
        }
    }

    pub fn into_policy(self) -> Policy {
        self.policy
    }

    pub fn rules(&self) -> impl Iterator<Item = (&Pattern, Share)> {
        let values = self.policy.settings.get(&self.setting).into_iter().flatten();
        values.map(|(pattern, bits)| (pattern, Share::from_bits(*bits)))
    }

    pub fn of_project(&self, project: &str) -> Share {
        if self.excludes(project) {
            return Share::default();
        }
        self.by_rules(project)
    }

    /// Whether a project is restricted, so that no rule applies to it.
    pub fn excludes(&self, project: &str) -> bool {
        !self.projects.is_empty() && self.projects.access(&name_key(project)) == Access::Restricted
    }

    /// What the stored rules would allow for a project if it had no members.
    pub fn by_rules(&self, project: &str) -> Share {
        let bits = self.policy.resolve(&self.setting, &namespace_of(project)).unwrap_or(0);
        // "hr/Q1 reviews" is no path and so lives in `default`, but a rule for `hr/*` still restricts it.
        let (key, values) = (name_key(project), self.policy.settings.get(&self.setting));
        let by_name = Pattern::covering(&key)
            .filter(|pattern| pattern.to_string() != "*")
            .find_map(|pattern| values?.get_key_value(&pattern));
        Share::from_bits(match by_name {
            Some((pattern, own)) if pattern.is_project_name() => *own,
            Some((_, own)) => bits & own,
            // A personal project is shared only by a rule that names it, never by `*`.
            None if person_of(&key).is_some() => 0,
            None => bits,
        })
    }

    /// What the stored rules would allow for a project, or for one that they name below it, if it had no members.
    pub fn by_rules_at(&self, project_key: &str) -> Share {
        let mut bits = self.by_rules(project_key).bits() | self.by_rules_below(project_key).bits();
        for (pattern, share) in self.rules() {
            let text = pattern.to_string();
            if text.strip_prefix(project_key).is_some_and(|rest| rest.starts_with('/')) {
                bits |= share.bits();
            }
        }
        Share::from_bits(bits)
    }

    /// For the projects below a name that have no rule of their own, for which a placeholder stands.
    fn by_rules_below(&self, project_key: &str) -> Share {
        self.by_rules(&format!("{project_key}/..."))
    }

    /// What all projects of a record allow for its kind.
    pub fn of_record(&self, record: &Record) -> Share {
        self.of_record_for(record, Readership::Everybody)
    }

    pub(crate) fn of_record_for(&self, record: &Record, readership: Readership) -> Share {
        let bits = record.projects.iter().map(|project| match readership {
            Readership::Team if project.is_empty() => self.of_team().bits(),
            Readership::Unknown if project.is_empty() => self.of_team().bits() | self.of_project("").bits(),
            _ => self.of_project(project).bits(),
        });
        let share = Share::from_bits(bits.reduce(|a, b| a & b).unwrap_or(0));
        // The deletion of a turn still reaches a peer whose permission for turns was withdrawn.
        if matches!(record.key, RecordKey::Turn(_)) && !share.turns && !record.is_deleted() {
            return Share::default();
        }
        share
    }

    /// The peers that a policy has rules for.
    pub fn peers(policy: &Policy) -> impl Iterator<Item = &str> {
        policy.settings.keys().filter_map(|name| name.strip_prefix(PREFIX))
    }

    /// The rules in force: the stored ones, and exclusions for the restricted projects that they would cover.
    pub fn to_rules(&self) -> Rules {
        let mut rules = Rules::new();
        for (pattern, share) in self.rules() {
            let text = pattern.to_string();
            let is_excluded = self.excludes(text.strip_suffix("/*").unwrap_or(&text));
            rules.insert(pattern.clone(), if is_excluded { Share::default() } else { share });
        }
        for (key, entry) in self.projects.iter() {
            let all_below = Pattern::from_stored(format!("{key}/*"));
            // Any project can have one below it whose name is no path, and which therefore follows `default`.
            if self.by_rules_at(key).bits() | self.by_rules("").bits() == 0 {
                continue;
            }
            if entry.access == Access::Restricted {
                rules.insert(all_below, Share::default());
            } else if key.rsplit_once('/').is_some_and(|(parent, _)| self.excludes(parent)) {
                rules.entry(all_below).or_insert_with(|| self.by_rules_below(key));
            }
        }
        rules
    }

    /// Whether a policy has a rule for a project without a namespace of its own.
    pub(crate) fn names_projects(policy: &Policy) -> bool {
        let shares = policy.settings.iter().filter(|(name, _)| name.starts_with(PREFIX));
        shares
            .flat_map(|(_, values)| values.keys())
            .any(Pattern::is_project_name)
    }

    /// The patterns that a policy shares with any peer.
    pub(crate) fn patterns(policy: &Policy) -> impl Iterator<Item = &Pattern> {
        let shares = policy
            .settings
            .iter()
            .filter(|(name, _)| name.starts_with(PREFIX) || name.starts_with(TEAM_PREFIX));
        shares
            .flat_map(|(_, values)| values)
            .filter(|(_, bits)| **bits != 0)
            .map(|(pattern, _)| pattern)
    }
}

fn default_namespace() -> Pattern {
    Pattern::from_stored(namespace_of(""))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::governance::members::Entry;
    use crate::governance::repositories::Repositories;

    #[test]
    fn a_rule_is_narrower_if_it_withholds_anything_that_the_other_name_shares() {
        let both = Share {
            send: true,
            receive: true,
            ..Share::default()
        };
        let with_turns = Share { turns: true, ..both };
        let list = List::new(&Repositories::new(Vec::new(), vec!["care=support".to_owned()]));
        for (wide, own, expected) in [
            (both, Share::default(), Share::default()),
            (with_turns, both, both),
            (both, with_turns, both),
        ] {
            let mut policy = Policy::default();
            policy.set("share.tokyo", "*".parse().unwrap(), Some(wide.bits()));
            policy.set("share.tokyo", "care".parse().unwrap(), Some(own.bits()));
            Sharing::limit_under_all_names(&mut policy, &list);
            assert_eq!(Sharing::new(policy, "tokyo").of_project("support"), expected);
        }
    }

    #[test]
    fn the_teams_lines_follow_their_own_rule_unless_it_is_older_or_default_is_excluded() {
        for (older, newer, expected) in [
            (&[("*", 3)][..], &[][..], true),
            (&[(".all", 3)], &[], false),
            (&[], &[(".all", 3)], true),
            (&[("*", 3)], &[(".all", 0)], false),
            (&[("*", 3), ("default", 0)], &[(".all", 3)], false),
        ] {
            let mut sharing = Sharing::new(Policy::default(), "b");
            for (pattern, bits) in older {
                sharing.set(pattern.parse().unwrap(), Some(Share::from_bits(*bits)));
            }
            for (pattern, bits) in newer {
                sharing.add(pattern.parse().unwrap(), Share::from_bits(*bits));
            }
            let stored = Sharing::new(sharing.into_policy(), "b");
            assert_eq!(stored.of_team().send, expected, "{older:?} {newer:?}");
            assert_eq!(stored.sends_names(), older.is_empty());
        }
    }

    #[test]
    fn a_restricted_project_crosses_under_no_rule_also_as_a_peer_reads_them() {
        let entry = |(name, access): (&str, Access)| Entry {
            name: name.to_owned(),
            access,
            ..Entry::default()
        };
        let entries = [
            ("hr", Access::Restricted),
            ("hr/jobs", Access::Open),
            ("People Ops", Access::Restricted),
            ("handbook", Access::ReadOnly),
        ];
        let mut policy = Policy::default();
        Entries::from_iter(entries.map(entry)).store(&mut policy);
        for (patterns, shared) in [
            (&["*"][..], &["hr/jobs", "handbook", "R&D", "Customer Support"][..]),
            (&["default"], &["R&D", "Customer Support"]),
            (&["hr", "hr/pay", "People Ops", "R&D"], &["R&D"]),
            (&["hr/*"], &["hr/jobs"]),
        ] {
            let mut ours = Sharing::new(policy.clone(), "b");
            for pattern in patterns {
                ours.add(Pattern::of_any_project(pattern).unwrap(), Share::from_bits(3));
            }
            let as_sent = Sharing::from_rules(ours.to_rules());
            for project in [
                "hr",
                "hr/pay",
                "hr/Q1 reviews",
                "hr/jobs",
                "People Ops",
                "People Ops/2027",
                "handbook",
                "R&D",
                "Customer Support",
            ] {
                let expected = Share::from_bits(if shared.contains(&project) { 3 } else { 0 });
                let found = [&ours, &as_sent].map(|sharing| sharing.of_project(project));
                assert_eq!(found, [expected; 2], "{project} under {patterns:?}");
            }
            assert_eq!(Sharing::new(ours.into_policy(), "b").rules().count(), patterns.len());
        }
    }

    #[test]
    fn an_exclusion_covers_projects_whose_names_are_not_paths() {
        let sharing = Sharing::from_rules(
            [("*", 3), ("hr/*", 0)].map(|(pattern, bits)| (pattern.parse().unwrap(), Share::from_bits(bits))),
        );
        assert!(sharing.of_project("Q1 reviews").send);
        assert!(!sharing.of_project("HR/Q1 reviews").send);
    }
}
