//! The list, the aliases and the descriptions, indexed by name. It answers as [`Repositories`] does, without reading every entry.

use std::collections::BTreeMap;

use crate::base::owner::{is_end_user, person_of};
use crate::base::scope::name_key;
use crate::governance::members::keys_below;
use crate::governance::repositories::{Repositories, THIS_SITE};

/// Texts in the order in which they were added, each with a key.
#[derive(Clone, Debug, Default, Eq)]
struct Lines {
    texts: BTreeMap<usize, String>,
    places: BTreeMap<String, usize>,
}

impl PartialEq for Lines {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Lines {
    fn get(&self, key: &str) -> Option<&str> {
        self.texts.get(self.places.get(key)?).map(String::as_str)
    }

    /// Of a line `NAME=VALUE`.
    fn value(&self, key: &str) -> Option<&str> {
        Some(self.get(key)?.split_once('=')?.1.trim())
    }

    fn push(&mut self, key: String, text: String) {
        self.remove(&key);
        let place = self.texts.last_key_value().map_or(0, |(last, _)| last + 1);
        self.texts.insert(place, text);
        self.places.insert(key, place);
    }

    fn remove(&mut self, key: &str) -> bool {
        self.places
            .remove(key)
            .and_then(|place| self.texts.remove(&place))
            .is_some()
    }

    fn iter(&self) -> impl Iterator<Item = &str> {
        self.texts.values().map(String::as_str)
    }

    fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        let pairs = self.iter().filter_map(|line| line.split_once('='));
        pairs.map(|(name, value)| (name.trim(), value.trim()))
    }

    fn to_vec(&self) -> Vec<String> {
        self.texts.values().cloned().collect()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct List {
    shared: Lines,
    aliases: Lines,
    descriptions: Lines,
    /// The keys of its aliases, by the key of a project.
    other_names: BTreeMap<String, Vec<String>>,
}

impl List {
    pub fn new(stored: &Repositories) -> Self {
        let mut list = Self::default();
        list.set_entries(&stored.shared);
        list.set_aliases(&stored.aliases);
        list.set_descriptions(&stored.descriptions);
        list
    }

    /// As a policy states it.
    pub fn to_stored(&self) -> Repositories {
        Repositories {
            shared: self.shared.to_vec(),
            aliases: self.aliases.to_vec(),
            descriptions: self.descriptions.to_vec(),
        }
    }

    pub fn entries(&self) -> impl Iterator<Item = &str> {
        self.shared.iter()
    }

    pub fn has_entry(&self, key: &str) -> bool {
        self.shared.places.contains_key(key)
    }

    /// Each further name, with the project that it stands for.
    pub fn aliases(&self) -> impl Iterator<Item = (&str, &str)> {
        self.aliases.pairs()
    }

    pub(super) fn described(&self) -> impl Iterator<Item = &str> {
        self.descriptions.pairs().map(|(name, _)| name)
    }

    pub(super) fn target_of(&self, alias_key: &str) -> Option<&str> {
        self.aliases.value(alias_key)
    }

    /// The project that a name stands for.
    pub fn resolve<'a>(&'a self, project: &'a str) -> &'a str {
        if self.aliases.places.is_empty() {
            return project;
        }
        self.target_of(&name_key(project)).unwrap_or(project)
    }

    pub fn key_of(&self, project: &str) -> String {
        name_key(self.resolve(project))
    }

    /// The keys of all names of a project. The first is the one under which new work is stored.
    pub fn names_of(&self, project: &str) -> Vec<String> {
        let key = self.key_of(project);
        let others = self.other_names.get(&key).into_iter().flatten().cloned();
        [key].into_iter().chain(others).collect()
    }

    pub(super) fn has_other_names(&self, key: &str) -> bool {
        self.aliases.places.contains_key(key) || self.other_names.contains_key(key)
    }

    /// The keys of all names of the projects that have several.
    pub(super) fn renamed(&self) -> impl Iterator<Item = &String> {
        self.aliases.places.keys().chain(self.other_names.keys())
    }

    pub(super) fn renamed_below(&self, key: &str) -> impl Iterator<Item = &String> {
        keys_below(&self.aliases.places, key).chain(keys_below(&self.other_names, key))
    }

    pub(super) fn entries_below(&self, key: &str) -> impl Iterator<Item = &String> {
        keys_below(&self.shared.places, key)
    }

    /// What belongs in a project, under any of its names. Empty if nobody has said.
    pub fn description(&self, entry: &str) -> &str {
        let names = self.names_of(entry);
        names
            .iter()
            .rev()
            .find_map(|key| self.descriptions.value(key))
            .unwrap_or_default()
    }

    /// Whether a person's write may go to the project that a name stands for. Personal and end users' projects have their own readers.
    pub fn admits(&self, project: &str) -> bool {
        let is_admitted =
            |key: &String| person_of(key).is_some() || is_end_user(key) || key == THIS_SITE || self.covers(key);
        self.names_of(project).iter().any(is_admitted)
    }

    fn covers(&self, key: &str) -> bool {
        let mut patterns = key.match_indices('/').map(|(end, _)| format!("{}/*", &key[..end]));
        !key.is_empty()
            && (self.has_entry(key) || self.has_entry("*") || patterns.any(|pattern| self.has_entry(&pattern)))
    }

    pub(super) fn add(&mut self, entry: &str) {
        self.shared.push(name_key(entry), entry.to_owned());
    }

    pub(super) fn remove(&mut self, key: &str) -> bool {
        self.shared.remove(key)
    }

    pub(super) fn describe(&mut self, entry: &str, sentence: &str) {
        for key in self.names_of(entry) {
            self.descriptions.remove(&key);
        }
        if !sentence.is_empty() {
            let line = format!("{}={sentence}", self.resolve(entry));
            self.descriptions.push(self.key_of(entry), line);
        }
    }

    pub(super) fn add_alias(&mut self, alias: &str, project: &str) {
        self.remove_alias(&name_key(alias));
        self.push_alias(&format!("{alias}={project}"));
    }

    pub(super) fn remove_alias(&mut self, key: &str) {
        if self.aliases.remove(key) {
            self.set_aliases(&self.aliases.to_vec());
        }
    }

    /// Of two aliases with one name, the first counts.
    fn push_alias(&mut self, line: &str) {
        let Some((alias, project)) = line.split_once('=') else {
            return;
        };
        let alias = name_key(alias);
        if self.aliases.get(&alias).is_some() {
            return;
        }
        let key = name_key(project);
        if alias != key {
            self.other_names.entry(key).or_default().push(alias.clone());
        }
        self.aliases.push(alias, line.to_owned());
    }

    pub(super) fn set_entries(&mut self, entries: &[String]) {
        self.shared = Lines::default();
        for entry in entries {
            self.add(entry);
        }
    }

    pub(super) fn set_aliases(&mut self, lines: &[String]) {
        self.aliases = Lines::default();
        self.other_names.clear();
        for line in lines {
            self.push_alias(line);
        }
    }

    pub(super) fn set_descriptions(&mut self, lines: &[String]) {
        self.descriptions = Lines::default();
        for line in lines {
            if let Some((name, _)) = line.split_once('=') {
                self.descriptions.push(name_key(name), line.clone());
            }
        }
    }

    /// A description goes with its entry.
    pub(super) fn drop_unlisted_descriptions(&mut self) {
        for key in Vec::from_iter(self.described().filter(|name| !self.admits(name)).map(name_key)) {
            self.descriptions.remove(&key);
        }
    }
}
