//! Changes the members of a project, and passes a pattern's change on to the projects below it.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{Projects, Refusal, Report};
use crate::base::scope::name_key;
use crate::governance::members::{Access, Change, Entry, keys_below};

impl Projects {
    /// The entry that a project would have as its own. If the members are those of a pattern, it records that pattern.
    pub(super) fn own_entry(&self, project: &str) -> Entry {
        self.deciding(project)
            .map(|found| self.as_own(project, found))
            .unwrap_or_default()
    }

    fn as_own(&self, project: &str, (key, entry): (&str, &Entry)) -> Entry {
        let mut own = entry.clone();
        if entry.access != Access::Open && !self.list.names_of(project).iter().any(|name| name == key) {
            own.pattern = Some(key.to_owned());
        }
        own
    }

    /// Stores an entry under one name. `spelled` is how the administrator wrote a name of that project.
    pub(super) fn put_entry(&mut self, key: &str, spelled: &str, mut entry: Entry) {
        let spellings = [spelled, self.list.resolve(spelled)];
        let new_name = spellings.into_iter().find(|name| name_key(name) == key).unwrap_or(key);
        entry.name = self.entries.0.get(key).map_or(new_name, |old| &old.name).to_owned();
        self.entries_mut().insert(key.to_owned(), entry);
    }

    pub(super) fn change_members(&mut self, name: &str, change: &Change, report: &mut Report) -> Result<(), Refusal> {
        let names = self.list.names_of(name);
        let old = self.own_entry(name);
        let names_nobody = change.members.is_none() && change.add.is_empty() && !change.inherits;
        if old.access == Access::Open && change.access != Some(Access::Open) && names_nobody {
            let why = format!("{name:?} is open to everybody and has no members; name those who are to keep it");
            return Err(Refusal::Invalid("members", why));
        }
        let inherited = change.inherits.then(|| self.pattern_above(name)).transpose()?;
        // An earlier release may have left other members under each name, and a caller must be among all of them.
        for key in &names {
            let mut entry = self
                .entries
                .nearest(key)
                .map(|found| self.as_own(name, found))
                .unwrap_or_default();
            entry.access = match (change.access, entry.access) {
                (Some(access), _) => access,
                (None, Access::Open) => inherited.as_ref().map_or(Access::Restricted, |above| above.access),
                (None, access) => access,
            };
            if let Some(members) = &change.members {
                entry.members.clone_from(members);
                entry.pattern = None;
            }
            if let Some(above) = &inherited {
                entry.members.extend(above.members.iter().cloned());
                entry.pattern.clone_from(&above.pattern);
                entry.is_suspended |= above.is_suspended;
            }
            entry.members.extend(change.add.iter().cloned());
            entry.members.retain(|member| !change.remove.contains(member));
            if entry.access == Access::Open {
                entry = Entry::default();
            }
            self.put_entry(key, name, entry);
        }
        if old.access == Access::ReadOnly && self.access(name) != Access::ReadOnly {
            self.overrule_read_only(name, report);
        }
        self.pass_down(name, &old, change, report);
        self.complete();
        Ok(())
    }

    /// The entry above the shown name, or else above another name.
    fn pattern_above(&self, name: &str) -> Result<Entry, Refusal> {
        for key in [name_key(self.shown(name))].into_iter().chain(self.list.names_of(name)) {
            if let Some(found) = self
                .entries
                .above(&key)
                .filter(|(_, entry)| entry.access != Access::Open)
            {
                return Ok(self.as_own(name, found));
            }
        }
        Err(Refusal::Invalid(
            "inherit",
            format!("{name:?} lies in no pattern that has members"),
        ))
    }

    /// The keys of the entries of all projects that lie below a name, under any of their own names.
    fn entries_under(&self, name: &str) -> BTreeSet<String> {
        let own = self.list.names_of(name);
        let mut found = BTreeSet::new();
        let mut pending = own.clone();
        while let Some(root) = pending.pop() {
            for below in keys_below(&self.entries.0, &root).chain(self.list.renamed_below(&root)) {
                for key in self.list.names_of(below) {
                    if !own.contains(&key) && found.insert(key.clone()) {
                        pending.push(key);
                    }
                }
            }
        }
        found.retain(|key| self.entries.0.contains_key(key));
        found
    }

    /// Whether an entry has its members from one of these keys, directly or through other entries.
    fn follows(&self, key: &str, roots: &[String]) -> bool {
        let mut seen = BTreeSet::new();
        let mut at = key;
        while seen.insert(at) {
            let Some(recorded) = self.entries.0.get(at).and_then(|entry| entry.pattern.as_deref()) else {
                return false;
            };
            // If another name of the project has no entry, this one only mirrors whichever pattern is nearest there by now.
            let mirrored = self
                .list
                .names_of(at)
                .into_iter()
                .find(|name| !self.entries.0.contains_key(name));
            at = mirrored
                .and_then(|name| self.entries.nearest(&name))
                .map_or(recorded, |(nearest, _)| nearest);
            if roots.iter().any(|root| root == at) {
                return true;
            }
        }
        false
    }

    fn pass_down(&mut self, name: &str, old: &Entry, change: &Change, report: &mut Report) {
        let roots = self.list.names_of(name);
        let new = self.own_entry(name);
        let added = &new.members - &old.members;
        let mut removed = change.remove.clone();
        if new.access != Access::Open {
            removed.extend(&old.members - &new.members);
        }
        let mut changed = Vec::new();
        for key in self.entries_under(name) {
            let before = &self.entries.0[&key];
            let mut entry = before.clone();
            entry.members.retain(|member| !removed.contains(member));
            if self.follows(&key, &roots) {
                entry.members.extend(added.iter().cloned());
            }
            if entry.access == old.access && new.access > old.access {
                entry.access = new.access;
                if old.access == Access::Open {
                    entry.members.clone_from(&new.members);
                    entry.pattern = roots.first().cloned();
                }
            }
            let shown = self.shown(&entry.name).to_owned();
            let lacks_access = new.access != old.access && entry.access != new.access;
            let lacks_members = entry.access != Access::Open && !added.is_subset(&entry.members);
            let is_still_read =
                new.access == Access::Restricted && entry.access != Access::Restricted && !removed.is_empty();
            if lacks_access || lacks_members || is_still_read {
                report.missed.insert(shown.clone());
            }
            if entry != *before && report.reached.insert(shown.clone()) && entry.members.is_empty() {
                report
                    .warnings
                    .push(format!("{shown:?} has no members now, which opens nothing"));
            }
            // Whoever restricts the pattern again may know nothing of this project, and must not add readers to it.
            if new.access == Access::Open {
                entry.pattern.take_if(|pattern| roots.contains(pattern));
            }
            changed.push((key, entry));
        }
        self.entries_mut().extend(changed);
    }

    /// Stores each entry under every name of its project, so that dropping an alias opens nothing.
    pub(super) fn complete(&mut self) {
        // One name's new entry can cover a name of another renamed project. Each round only narrows, so this ends.
        let mut is_changed = !self.entries.is_empty();
        while std::mem::take(&mut is_changed) {
            for alias in Vec::from_iter(self.list.aliases().map(|(alias, _)| alias.to_owned())) {
                let entry = self.own_entry(&alias);
                for key in self.list.names_of(&alias) {
                    if self.entries.access(&key) < entry.access {
                        self.put_entry(&key, &alias, entry.clone());
                        is_changed = true;
                    }
                }
            }
        }
        Arc::make_mut(&mut self.entries).drop_idle_exceptions();
    }
}
