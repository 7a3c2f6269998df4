//! Versioned settings per tenant and namespace pattern.
//!
//! The meta shard holds each tenant's policy. A log entry installs a copy in the tenant's data shard, and apply reads only
//! that copy. Every shard also has a copy of the cluster's policy, which applies where the tenant's sets nothing. Features own
//! the setting names under their prefix, such as `share.`.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use crate::base::format::FormatVersion;
use crate::base::scope::{name_key, namespace_of};
use crate::base::time::Millis;
use crate::governance::members::{self, entry_name};

/// A set of namespaces: `name`, `prefix/*` (the prefix itself and everything below it), or `*`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pattern(pub(super) String);

impl Pattern {
    /// A pattern that was validated before it was stored. Validation depends on Unicode tables, which change.
    pub const fn from_stored(text: String) -> Self {
        Self(text)
    }

    /// The level below `*`: the values in a section's own table of a policy file.
    pub const fn document() -> Self {
        Self(String::new())
    }

    /// Like parsing, but also takes a project whose name is no namespace, such as `People Ops`. Such a pattern needs format 8.
    pub fn of_any_project(text: &str) -> Result<Self, String> {
        text.parse().or_else(|_: String| match entry_name(text) {
            Ok(name) if text.trim().ends_with("/*") => Ok(Self(format!("{}/*", name_key(name)))),
            Ok(name) => Ok(Self(name_key(name))),
            Err(why) => Err(format!("'{}' {why}", text.escape_debug())),
        })
    }

    /// Whether it names a project that has no namespace of its own.
    pub fn is_project_name(&self) -> bool {
        is_project_name(&self.0)
    }

    /// Every pattern that covers a namespace, the most specific first.
    pub fn covering(namespace: &str) -> impl Iterator<Item = Self> {
        let prefixes = std::iter::successors(Some(namespace), |path| Some(path.rsplit_once('/')?.0));
        std::iter::once(namespace.to_owned())
            .chain(prefixes.map(|prefix| format!("{prefix}/*")))
            .chain(["*".to_owned()])
            .map(Self)
    }
}

/// See [`Pattern::is_project_name`].
pub(super) fn is_project_name(pattern: &str) -> bool {
    let path = pattern.strip_suffix("/*").unwrap_or(pattern);
    path != "*" && namespace_of(path) != path
}

impl FromStr for Pattern {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let key = name_key(text);
        let path = key.strip_suffix("/*").unwrap_or(&key);
        if key == "*" || namespace_of(path) == path {
            return Ok(Self(key));
        }
        Err(format!(
            "'{}' is not a namespace pattern; use NAME, PREFIX/* or *, with up to 8 segments of letters, digits, '-', '_' and '.'",
            text.escape_debug()
        ))
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The names under which a rule that restricts covers one project.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleNames {
    pub namespace: String,
    /// Its other names, and its own if that is no namespace. Only a pattern that names one of them counts, so that a new name does
    /// not undo an exception to `*`.
    pub others: Vec<String>,
}

fn most_specific_by_name<'a, T>(values: &'a BTreeMap<Pattern, T>, name: &str) -> Option<(&'a Pattern, &'a T)> {
    most_specific(values, name).filter(|(pattern, _)| !matches!(pattern.0.as_str(), "" | "*"))
}

/// The settings of one tenant.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// Counts changes; 0 for a tenant that never had a policy.
    pub version: u64,
    /// Values by setting name and pattern.
    pub settings: BTreeMap<String, BTreeMap<Pattern, i64>>,
    /// Lists of strings by setting name and pattern.
    pub texts: BTreeMap<String, BTreeMap<Pattern, Vec<String>>>,
}

fn most_specific<'a, T>(values: &'a BTreeMap<Pattern, T>, namespace: &str) -> Option<(&'a Pattern, &'a T)> {
    Pattern::covering(namespace)
        .chain([Pattern::document()])
        .find_map(|pattern| values.get_key_value(&pattern))
}

impl Policy {
    /// Maximum number of values in one policy.
    pub const VALUES_MAX: usize = 256;

    /// No policy file can set it.
    const DELETED: &str = "tenant.deleted";

    /// The next version: the tombstone of a deleted tenant.
    #[must_use]
    pub fn deleted(&self) -> Self {
        let mut tombstone = Self {
            version: self.version.saturating_add(1),
            ..Self::default()
        };
        tombstone.set(Self::DELETED, Pattern::document(), Some(1));
        tombstone
    }

    /// Whether it is the tombstone of a deleted tenant.
    pub fn is_deleted(&self) -> bool {
        self.settings.contains_key(Self::DELETED)
    }

    /// The value of the most specific pattern that sets `name` for this namespace.
    pub fn resolve(&self, name: &str, namespace: &str) -> Option<i64> {
        self.find_number(name, namespace).map(|(_, value)| *value)
    }

    /// Like [`Self::resolve`], with the pattern that decided.
    pub fn find_number(&self, name: &str, namespace: &str) -> Option<(&Pattern, &i64)> {
        most_specific(self.settings.get(name)?, namespace)
    }

    /// Like [`Self::find_number`], without `*` and the section's own table.
    pub fn find_number_by_name(&self, setting: &str, name: &str) -> Option<(&Pattern, &i64)> {
        most_specific_by_name(self.settings.get(setting)?, name)
    }

    /// Like [`Self::find_texts`], without `*` and the section's own table.
    pub fn find_texts_by_name(&self, setting: &str, name: &str) -> Option<(&Pattern, &Vec<String>)> {
        most_specific_by_name(self.texts.get(setting)?, name)
    }

    /// The list of the most specific pattern that sets `name` for this namespace.
    pub fn find_texts(&self, name: &str, namespace: &str) -> Option<(&Pattern, &Vec<String>)> {
        most_specific(self.texts.get(name)?, namespace)
    }

    /// Whether the policy file had this section, even an empty one. The section's bare name is stored as a setting.
    pub fn has_section(&self, section: &str) -> bool {
        self.settings.contains_key(section)
    }

    /// The number of values, which [`Self::VALUES_MAX`] limits. The members of projects have limits of their own.
    pub fn value_count(&self) -> usize {
        let numbers = self.settings.iter().map(|(name, values)| (name, values.len()));
        let texts = self.texts.iter().map(|(name, values)| (name, values.len()));
        let counted = numbers
            .chain(texts)
            .filter(|(name, _)| !name.starts_with(members::PREFIX));
        counted.map(|(_, count)| count).sum()
    }

    /// Removes a setting for every pattern.
    pub(super) fn remove(&mut self, name: &str) {
        self.settings.remove(name);
        self.texts.remove(name);
    }

    /// Stores a list, unless it is empty.
    pub(super) fn set_texts(&mut self, name: &str, pattern: &Pattern, texts: Vec<String>) {
        if !texts.is_empty() {
            self.texts
                .entry(name.to_owned())
                .or_default()
                .insert(pattern.clone(), texts);
        }
    }

    /// Sets or removes one value.
    pub fn set(&mut self, name: &str, pattern: Pattern, value: Option<i64>) {
        let values = self.settings.entry(name.to_owned()).or_default();
        match value {
            Some(value) => values.insert(pattern, value),
            None => values.remove(&pattern),
        };
        self.settings.retain(|_, values| !values.is_empty());
    }
}

/// The policies that apply to one tenant. The tenant's is searched through all its levels before the cluster's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policies {
    /// The tenant's own.
    pub tenant: Policy,
    /// The cluster's.
    pub cluster: Policy,
}

impl Policies {
    /// In the cluster's policy, when format 5 was finalised. No policy file can set it.
    pub(crate) const FORMAT_5_SINCE: &str = "tenant.format_5_since";

    /// The same for format 10.
    pub(crate) const FORMAT_10_SINCE: &str = "tenant.format_10_since";

    /// Whether a tenant may have shared projects without listing them. It must then get the list of those that it uses.
    pub fn predates_lists(&self, format: FormatVersion, tenant_created_at: Millis) -> bool {
        let since = self.cluster.resolve(Self::FORMAT_10_SINCE, "");
        format < FormatVersion::TENTH || since.is_some_and(|since| tenant_created_at.0 <= since)
    }

    /// A number, or a flag as 0 or 1.
    pub fn number(&self, name: &str, namespace: &str) -> Option<i64> {
        let own = self.tenant.resolve(name, namespace);
        own.or_else(|| self.cluster.resolve(name, namespace))
    }

    /// A list of strings.
    pub fn texts(&self, name: &str, namespace: &str) -> Option<&[String]> {
        let own = self.tenant.find_texts(name, namespace);
        let (_, texts) = own.or_else(|| self.cluster.find_texts(name, namespace))?;
        Some(texts.as_slice())
    }

    /// The name under which a flag is set for a project, if it is set under any.
    pub(crate) fn flagged_name<'a>(&self, setting: &str, names: &'a RuleNames) -> Option<&'a str> {
        if self.number(setting, &names.namespace) == Some(1) {
            return Some(&names.namespace);
        }
        for name in &names.others {
            let own = self.tenant.find_number_by_name(setting, name);
            let found = own.or_else(|| self.cluster.find_number_by_name(setting, name));
            if found.is_some_and(|(_, flag)| *flag == 1) {
                return Some(name);
            }
        }
        None
    }

    /// The lists that a setting has for a project, one for each name under which it is set.
    pub fn lists(&self, setting: &str, names: &RuleNames) -> Vec<&[String]> {
        let mut lists = Vec::from_iter(self.texts(setting, &names.namespace));
        for name in &names.others {
            let own = self.tenant.find_texts_by_name(setting, name);
            let found = own.or_else(|| self.cluster.find_texts_by_name(setting, name));
            lists.extend(found.map(|(_, texts)| texts.as_slice()));
        }
        lists
    }

    /// Whether either policy has this section.
    pub fn has_section(&self, section: &str) -> bool {
        self.tenant.has_section(section) || self.cluster.has_section(section)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_pattern_wins_for_each_setting() {
        let mut policy = Policy::default();
        for (pattern, value) in [("*", 1), ("team/*", 2), ("team/eng/*", 3), ("team/eng/secret", 4)] {
            policy.set("a", pattern.parse().unwrap(), Some(value));
        }
        policy.set("b", "team/*".parse().unwrap(), Some(9));
        for (namespace, value) in [
            ("teams", 1),
            ("team", 2),
            ("team/eng/x/y", 3),
            ("team/eng/secret", 4),
            ("team/eng/secret/x", 3),
        ] {
            assert_eq!(policy.resolve("a", namespace), Some(value), "{namespace}");
        }
        assert_eq!(policy.resolve("b", "team/eng/secret"), Some(9));
        assert_eq!(policy.resolve("b", "ops"), None);
    }

    #[test]
    fn malformed_patterns_are_refused() {
        for text in ["", "te*m", "/a", "a/", "a/*/b", "a//b", "/*", "a b"] {
            assert!(text.parse::<Pattern>().is_err(), "{text}");
        }
    }
}
