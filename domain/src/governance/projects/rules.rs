//! Rules go by the name under which memory is stored, and people go by the name that they are shown. A command is therefore resolved to
//! the stored name, and a change that would leave a rule without effect is refused.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::{List, path_of};
use crate::base::scope::{name_key, namespace_of};
use crate::governance::members;
use crate::governance::policy::{Pattern, Policies, Policy};
use crate::governance::repositories;

const NAMESPACE_QUOTAS: &str = "quota.namespace.";
/// The settings whose patterns are no namespaces, or which are compared in their own way.
const NOT_COMPARED: [&str; 4] = [members::PREFIX, repositories::SECTION, "quota.", "share"];

/// Finds the share rules that cover the first name, and let less of it cross than of the second. Each comes with its peer.
pub type NarrowerShares = fn(&Policy, &str, &str) -> Vec<(String, Pattern)>;

/// A rule that covers one name of a project, and treats another differently.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StrayRule {
    kind: RuleKind,
    pattern: Pattern,
    /// The key under which the project has memory that the rule misses.
    missed: String,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RuleKind {
    Setting(String),
    /// With the peer.
    Exclusion(String),
}

impl fmt::Display for StrayRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, pattern, missed } = self;
        let namespace = namespace_of(missed);
        let (rule, remedy) = match kind {
            RuleKind::Exclusion(peer) => (
                format!("the limit on sharing '{pattern}' with {peer}"),
                format!("give '{missed}' the same rule with `waggle site share {peer}`"),
            ),
            RuleKind::Setting(name) if name.starts_with(NAMESPACE_QUOTAS) => (
                format!("the quota of '{pattern}'"),
                format!("set the same with `waggle quota set --namespace '{namespace}'`"),
            ),
            RuleKind::Setting(name) => {
                let (section, key) = name.split_once('.').unwrap_or((name, name));
                (
                    format!("the rule {name} for '{pattern}'"),
                    format!("add the same {key} under [{section}.namespaces.\"{namespace}\"] in the policy"),
                )
            }
        };
        write!(
            f,
            "{rule} misses what the project stores under its name '{missed}'; {remedy}"
        )
    }
}

impl List {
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
    pub fn stray_rules(
        &self,
        policies: &Policies,
        narrower: NarrowerShares,
        in_use: &BTreeMap<String, String>,
    ) -> BTreeSet<StrayRule> {
        let mut found = BTreeSet::new();
        for (further, stored) in self.aliases() {
            let further = name_key(further);
            found.extend(stray_rules(
                policies,
                narrower,
                &further,
                &name_key(stored),
                in_use.contains_key(&further),
            ));
        }
        found
    }
}

/// The rules that cover a further name and not the stored one. In a join both names hold memory, so both directions count.
pub(super) fn stray_rules(
    policies: &Policies,
    narrower: NarrowerShares,
    further: &str,
    stored: &str,
    is_join: bool,
) -> Vec<StrayRule> {
    let mut found = stray_exclusions(&policies.tenant, narrower, further, stored);
    // A name such as "Customer Care" lies in `default`, and nobody means that project by a rule for `default`.
    if is_join || namespace_of(further) == further {
        found.extend(stray_settings(policies, further, stored));
    }
    if is_join {
        found.extend(stray_exclusions(&policies.tenant, narrower, stored, further));
        found.extend(stray_settings(policies, stored, further));
    }
    found
}

#[derive(PartialEq)]
enum Value<'a> {
    Number(i64),
    Texts(&'a [String]),
}

fn deciding<'a>(policies: &'a Policies, setting: &str, namespace: &str) -> Option<(&'a Pattern, Value<'a>)> {
    for policy in [&policies.tenant, &policies.cluster] {
        if let Some((pattern, number)) = policy.find_number(setting, namespace) {
            return Some((pattern, Value::Number(*number)));
        }
        if let Some((pattern, texts)) = policy.find_texts(setting, namespace) {
            return Some((pattern, Value::Texts(texts)));
        }
    }
    None
}

fn covers(pattern: &Pattern, name: &str) -> bool {
    *pattern == Pattern::document() || Pattern::covering(name).any(|covering| covering == *pattern)
}

fn stray_settings(policies: &Policies, covered: &str, missed: &str) -> Vec<StrayRule> {
    let mut settings = BTreeSet::new();
    for policy in [&policies.tenant, &policies.cluster] {
        settings.extend(policy.settings.keys().chain(policy.texts.keys()));
    }
    settings
        .retain(|name| name.starts_with(NAMESPACE_QUOTAS) || !NOT_COMPARED.iter().any(|start| name.starts_with(start)));

    let other = namespace_of(missed);
    let mut found = Vec::new();
    for setting in settings {
        if let Some((pattern, value)) = deciding(policies, setting, &namespace_of(covered))
            && !covers(pattern, &other)
            && deciding(policies, setting, &other).is_none_or(|(_, of_other)| of_other != value)
        {
            found.push(StrayRule {
                kind: RuleKind::Setting(setting.clone()),
                pattern: pattern.clone(),
                missed: missed.to_owned(),
            });
        }
    }
    found
}

/// A rule that shares more than the other name's leaks nothing by missing it.
fn stray_exclusions(policy: &Policy, narrower: NarrowerShares, covered: &str, missed: &str) -> Vec<StrayRule> {
    let mut found = Vec::new();
    for (peer, pattern) in narrower(policy, covered, missed) {
        if !covers(&pattern, missed) {
            found.push(StrayRule {
                kind: RuleKind::Exclusion(peer),
                pattern,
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
    fn a_rule_is_stray_if_the_other_name_gets_another_value() {
        type Rules = &'static [(&'static str, &'static str, i64)];
        let cases: [(Rules, bool, usize); 7] = [
            (&[("approvals.hold", "care", 1)], false, 1),
            (
                &[("approvals.hold", "care/*", 1), ("approvals.hold", "support", 1)],
                false,
                0,
            ),
            (
                &[("approvals.hold", "*", 1), ("approvals.hold", "support", 0)],
                false,
                0,
            ),
            (&[("approvals.hold", "support", 1)], false, 0),
            (&[("approvals.hold", "support", 1)], true, 1),
            (&[("quota.namespace.memories", "care", 9)], false, 1),
            (&[("quota.agent.memories", "care", 9)], false, 0),
        ];
        for (rules, is_join, count) in cases {
            let mut policies = Policies::default();
            for (setting, pattern, value) in rules {
                policies.tenant.set(setting, pattern.parse().unwrap(), Some(*value));
            }
            let in_use = BTreeMap::from_iter(is_join.then(|| ("care".to_owned(), "care".to_owned())));
            let found = renamed().stray_rules(&policies, |_, _, _| Vec::new(), &in_use);
            assert_eq!(found.len(), count, "{rules:?}");
        }
    }
}
