//! Names that repeat, as small numbers.

use std::collections::HashMap;
use std::sync::Arc;

use waggle_domain::base::owner::person_of;

/// Numbers for names. 0 is the empty name.
pub(super) struct Interner {
    numbers: HashMap<Arc<str>, u32>,
    names: Vec<Arc<str>>,
    /// The names of personal projects.
    personal: Vec<u32>,
    bytes: usize,
}

impl Interner {
    pub(super) fn new() -> Self {
        let mut interner = Self {
            numbers: HashMap::new(),
            names: Vec::new(),
            personal: Vec::new(),
            bytes: 0,
        };
        interner.number("");
        interner
    }

    /// The number of a name, given now if need be.
    pub(super) fn number(&mut self, name: &str) -> u32 {
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }
        let number = self.names.len() as u32;
        self.personal.extend(person_of(name).map(|_| number));
        let name: Arc<str> = name.into();
        self.bytes += name.len() + 16;
        self.names.push(name.clone());
        self.numbers.insert(name, number);
        number
    }

    /// The number of a name that has one.
    pub(super) fn find(&self, name: &str) -> Option<u32> {
        self.numbers.get(name).copied()
    }

    pub(super) fn name(&self, number: u32) -> &str {
        self.names.get(number as usize).map_or("", |name| name)
    }

    /// The names by number, without copying their text.
    pub(super) fn shared(&self) -> Vec<Arc<str>> {
        self.names.clone()
    }

    pub(super) fn all(&self) -> Vec<String> {
        self.names.iter().map(ToString::to_string).collect()
    }

    /// For each number, whether its name passes.
    pub(super) fn table(&self, passes: impl Fn(&str) -> bool) -> Vec<bool> {
        self.names.iter().map(|name| passes(name)).collect()
    }

    /// As [`Self::table`] for a few names, without reading the others.
    pub(super) fn table_of<'a>(&self, passing: impl Iterator<Item = &'a str>) -> Vec<bool> {
        let mut table = vec![false; self.names.len()];
        for number in passing.filter_map(|name| self.find(name)) {
            table[number as usize] = true;
        }
        table
    }

    /// As [`Self::table`], where every name passes that is no personal project.
    pub(super) fn table_of_personal(&self, passes: impl Fn(&str) -> bool) -> Vec<bool> {
        let mut table = vec![true; self.names.len()];
        for number in &self.personal {
            table[*number as usize] = passes(self.name(*number));
        }
        table
    }

    pub(super) fn resident_bytes(&self) -> usize {
        self.bytes + self.names.capacity() * 16 + self.numbers.capacity() * 8 / 7 * 25
    }
}
