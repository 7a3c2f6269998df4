//! Which rules cover a project that has several names. A rule that restricts covers it under each. A period or a size goes by the name
//! under which memory is stored, because a new name must start no deletion, so a change that would leave one without effect is refused.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::{List, path_of};
use crate::base::scope::{name_key, namespace_of};
use crate::governance::policy::{Pattern, Policies, RuleNames};

/// The sections whose settings go by the stored name alone.
const BY_STORED_NAME: [&str; 3] = ["transcripts.", "trash.", "replay."];

/// A setting that covers one name of a project, and treats another differently.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StrayRule {
    setting: String,
    pattern: Pattern,
    /// The key under which the project has memory that the rule misses.
    missed: String,
}

impl fmt::Display for StrayRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            setting,
            pattern,
            missed,
        } = self;
        let namespace = namespace_of(missed);
        let (section, key) = setting.split_once('.').unwrap_or((setting, setting));
        write!(
            f,
            "the rule {setting} for '{pattern}' misses what the project stores under its name '{missed}'; add the same {key} under \
             [{section}.namespaces.\"{namespace}\"] in the policy"
        )
    }
}

impl List {
    pub fn names_for_rules(&self, project: &str) -> RuleNames {
        let namespace = namespace_of(project);
        let mut others = self.names_of(project);
        others.retain(|name| *name != namespace && !name.is_empty());
        RuleNames { namespace, others }
    }
    /// What a command's pattern stands for: itself and, for `NAME` or `NAME/*`, the project's stored name and those of its other names
    /// for which `is_in_use` holds. A wider pattern gains nothing, because that could start sharing a project.
    pub fn rule_names(&self, pattern: &Pattern, is_in_use: impl Fn(&str) -> bool) -> Vec<Pattern> {
        let text = pattern.to_string();
        let mut patterns = vec![pattern.clone()];
        for (position, key) in self.names_of(path_of(&text)).into_iter().enumerate() {
            if key != path_of(&text) && (position == 0 || is_in_use(&key)) {
                patterns.push(Pattern::from_stored(key));
            }
        }
        patterns
    }

    /// The stray rules of all projects with several names. `in_use` has the keys that hold memory.
    pub fn stray_rules(&self, policies: &Policies, in_use: &BTreeMap<String, String>) -> BTreeSet<StrayRule> {
        let mut found = BTreeSet::new();
        for (further, stored) in self.aliases() {
            let further = name_key(further);
            found.extend(stray_rules(
                policies,
                &further,
                &name_key(stored),
                in_use.contains_key(&further),
            ));
        }
        found
    }
}

/// The rules that cover a further name and not the stored one. In a join both names hold memory, so both directions count.
pub(super) fn stray_rules(policies: &Policies, further: &str, stored: &str, is_join: bool) -> Vec<StrayRule> {
    let mut found = Vec::new();
    // A name such as "Customer Care" lies in `default`, and nobody means that project by a rule for `default`.
    if is_join || namespace_of(further) == further {
        found.extend(stray_settings(policies, further, stored));
    }
    if is_join {
        found.extend(stray_settings(policies, stored, further));
    }
    found
}

fn deciding<'a>(policies: &'a Policies, setting: &str, namespace: &str) -> Option<(&'a Pattern, &'a i64)> {
    let own = policies.tenant.find_number(setting, namespace);
    own.or_else(|| policies.cluster.find_number(setting, namespace))
}

fn covers(pattern: &Pattern, name: &str) -> bool {
    *pattern == Pattern::document() || Pattern::covering(name).any(|covering| covering == *pattern)
}

fn stray_settings(policies: &Policies, covered: &str, missed: &str) -> Vec<StrayRule> {
    let mut settings = BTreeSet::new();
    for policy in [&policies.tenant, &policies.cluster] {
        settings.extend(policy.settings.keys());
    }
    settings.retain(|name| BY_STORED_NAME.iter().any(|start| name.starts_with(start)));
    let other = namespace_of(missed);
    let mut found = Vec::new();
    for setting in settings {
        if let Some((pattern, value)) = deciding(policies, setting, &namespace_of(covered))
            && !covers(pattern, &other)
            && deciding(policies, setting, &other).is_none_or(|(_, of_other)| of_other != value)
        {
            found.push(StrayRule {
                setting: setting.clone(),
                pattern: pattern.clone(),
                missed: missed.to_owned(),
            });
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::governance::repositories::Repositories;

    fn renamed() -> List {
        List::new(&Repositories {
            aliases: vec!["care=support".to_owned(), "help=support".to_owned()],
            ..Repositories::default()
        })
    }

    #[test]
    fn a_name_gains_the_stored_one_and_those_in_use() {
        for (given, expected) in [
            ("care", "care support help"),
            ("care/*", "care/* support help"),
            ("support", "support help"),
            ("care/leads", "care/leads"),
            ("*", "*"),
        ] {
            let names = renamed().rule_names(&given.parse().unwrap(), |key| key == "help");
            assert_eq!(Vec::from_iter(names.iter().map(Pattern::to_string)).join(" "), expected);
        }
    }

    #[test]
    fn a_rule_that_restricts_covers_each_name_and_a_name_with_a_space() {
        type Rules = &'static [(&'static str, i64)];
        let cases: [(Rules, &str, Option<&str>); 6] = [
            (&[("care", 1)], "support", Some("care")),
            (&[("care", 0), ("support", 1)], "care", Some("support")),
            (&[("*", 1), ("support", 0)], "support", None),
            (&[("sales/*", 1)], "sales/Key Accounts", Some("sales/key accounts")),
            (&[("default", 1), ("sales/*", 0)], "sales/Key Accounts", Some("default")),
            (&[("sales/*", 1)], "Key Accounts", None),
        ];
        for (rules, project, expected) in cases {
            let mut policies = Policies::default();
            for (pattern, flag) in rules {
                policies
                    .tenant
                    .set("approvals.hold", pattern.parse().unwrap(), Some(*flag));
            }
            let names = renamed().names_for_rules(project);
            assert_eq!(policies.flagged_name("approvals.hold", &names), expected, "{rules:?}");
        }
    }

    #[test]
    fn a_rule_is_stray_if_the_other_name_gets_another_value() {
        type Rules = &'static [(&'static str, &'static str, i64)];
        let cases: [(Rules, bool, usize); 7] = [
            (&[("trash.days", "care", 1)], false, 1),
            (&[("trash.days", "care/*", 1), ("trash.days", "support", 1)], false, 0),
            (&[("trash.days", "*", 1), ("trash.days", "support", 0)], false, 0),
            (&[("trash.days", "support", 1)], false, 0),
            (&[("trash.days", "support", 1)], true, 1),
            (&[("quota.namespace.memories", "care", 9)], false, 0),
            (&[("approvals.hold", "care", 1)], false, 0),
        ];
        for (rules, is_join, count) in cases {
            let mut policies = Policies::default();
            for (setting, pattern, value) in rules {
                policies.tenant.set(setting, pattern.parse().unwrap(), Some(*value));
            }
            let in_use = BTreeMap::from_iter(is_join.then(|| ("care".to_owned(), "care".to_owned())));
            let found = renamed().stray_rules(&policies, &in_use);
            assert_eq!(found.len(), count, "{rules:?}");
        }
    }
}
