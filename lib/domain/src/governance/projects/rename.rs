//! Gives a project a further name, and shows that one. No rename lets more people read anything.

use super::edit::{project_name, unknown};
use super::rules::stray_rules;
use super::{Circumstances, Projects, Refusal, Report};
use crate::base::scope::name_key;
use crate::governance::members::{Access, Entry, keys_below};
use crate::governance::repositories::check_alias;

fn refused(why: String) -> Refusal {
    Refusal::Invalid("new_name", why)
}

pub(super) fn plain_name<'a>(field: &'static str, given: &'a str) -> Result<&'a str, Refusal> {
    if given.contains('*') {
        return Err(Refusal::Invalid(
            field,
            format!("{given:?} is a pattern, and only single projects are renamed"),
        ));
    }
    let name = project_name(field, given)?;
    if name.contains('=') || check_alias(&format!("{name}={name}")).is_err() {
        return Err(Refusal::Invalid(
            field,
            format!("{given:?} must not start with '.' or contain '='"),
        ));
    }
    Ok(name)
}

impl Projects {
    pub(super) fn rename(
        &mut self,
        name: &str,
        new_name: &str,
        cx: &Circumstances<'_>,
        report: &mut Report,
    ) -> Result<(), Refusal> {
        let name = plain_name("name", name)?;
        let new_name = plain_name("new_name", new_name)?;
        if !self.exists(name, cx) {
            if !self.list.admits(name) && !self.list.admits(new_name) {
                return Err(unknown(name));
            }
            report
                .warnings
                .push(format!("{name:?} holds nothing yet, so check its spelling"));
        }
        // After a rename of a misspelled project, the name leads to nothing, and the right project can take it.
        let holder = self.list.key_of(new_name);
        if holder != self.list.key_of(name) && !self.exists(new_name, cx) {
            self.list.remove_alias(&name_key(new_name));
            self.shown_names.remove(&holder);
        }
        self.add_name(name, new_name, cx, report)?;
        let key = self.list.key_of(name);
        let mut below = keys_below(cx.in_use, &key).chain(self.list.entries_below(&key));
        if key != name_key(new_name) && below.next().is_some() {
            report.warnings.push(format!(
                "the projects below it keep their names, which start with \"{key}/\""
            ));
        }
        drop(below);
        self.shown_names.insert(key, new_name.to_owned());
        Ok(())
    }

    /// Changes nothing if it fails.
    pub(super) fn add_name(
        &mut self,
        name: &str,
        new_name: &str,
        cx: &Circumstances<'_>,
        report: &mut Report,
    ) -> Result<(), Refusal> {
        let names = self.list.names_of(name);
        let new_key = name_key(new_name);
        if names.contains(&new_key) {
            return Ok(());
        }
        if self.list.has_other_names(&new_key) {
            let other = self.shown(self.list.resolve(new_name));
            let mut why =
                format!("{new_name:?} is a name of the renamed project {other:?}, and earlier names keep working");
            if names.len() == 1 {
                why += &format!("; to join the two, rename {other:?} to {name:?}, and then back");
            }
            return Err(refused(why));
        }
        let is_taken = self.is_taken(name, &new_key, cx);
        if is_taken {
            self.check_joinable(name, new_name, cx)?;
        }
        if let Some(stray) = stray_rules(cx.policies, &new_key, &names[0], cx.in_use.contains_key(&new_key)).first() {
            return Err(refused(format!(
                "with the name {new_name:?}, {stray}, and then rename it"
            )));
        }
        let mut is_finished = self.is_finished(name);
        let entry = if is_taken {
            is_finished &= self.is_finished(new_name);
            report.joined.insert(new_name.to_owned());
            self.joined_entry(name, new_name)
        } else if self.narrows(name, &new_key) {
            self.own_entry(new_name)
        } else {
            self.own_entry(name)
        };
        if entry.access > self.access(name) {
            let what = if entry.access == Access::Restricted {
                "read and write"
            } else {
                "write"
            };
            report.warnings.push(format!(
                "it takes the members of {:?}, and only they {what} there now",
                entry.name
            ));
        }
        let stored = cx
            .in_use
            .get(&self.list.key_of(name))
            .map_or(self.list.resolve(name), String::as_str)
            .to_owned();
        self.list.add_alias(new_name, &stored);
        for key in self.list.names_of(name) {
            // A name that lies in the supplying pattern needs no entry, as long as it has exactly that pattern's members.
            let is_covered = self.entries.nearest(&key).is_some_and(|(nearest, above)| {
                entry.pattern.as_deref() == Some(nearest)
                    && above.access == entry.access
                    && above.members == entry.members
            });
            if !is_covered {
                self.put_entry(&key, new_name, entry.clone());
            }
            if self.is_finished_under(&key) != is_finished {
                self.finished.insert(key, is_finished);
            }
        }
        self.complete();
        Ok(())
    }

    /// Whether the new name already stands for memory or people, so that the rename joins two projects.
    fn is_taken(&self, name: &str, new_key: &str, cx: &Circumstances<'_>) -> bool {
        let names = self.list.names_of(name);
        let others = cx.used_under(new_key).chain(self.list.entries_below(new_key));
        let has_others = others
            .chain(self.list.renamed_below(new_key))
            .any(|key| !names.contains(key));
        // An empty project that somebody has listed would be closed to its people.
        let is_more_open = self.knows(new_key) && self.access(new_key) < self.access(name);
        has_others
            || is_more_open
            || self
                .entries
                .0
                .get(new_key)
                .is_some_and(|own| own.access != Access::Open && own.access <= self.access(name))
    }

    /// Whether the new name lies in a pattern with narrower access. A project that is an exception to that very pattern stays one.
    pub(super) fn narrows(&self, name: &str, new_key: &str) -> bool {
        let Some((pattern, entry)) = self.entries.nearest(new_key) else {
            return false;
        };
        let is_inside = |key: &String| self.entries.above(key).is_some_and(|(above, _)| above == pattern);
        let is_exception = pattern != new_key && self.list.names_of(name).iter().any(is_inside);
        entry.access > self.access(name) && !is_exception
    }

    pub(super) fn check_joinable(&self, name: &str, new_name: &str, cx: &Circumstances<'_>) -> Result<(), Refusal> {
        let start = format!(
            "{new_name:?} is in use, so this would join it with {:?}",
            self.shown(name)
        );
        if !self.have_same_readers(name, new_name) {
            return Err(refused(format!(
                "{start}, but different people read them; give both the same members first, or move the notes"
            )));
        }
        if self.access(name) != self.access(new_name) {
            return Err(refused(format!(
                "{start}, but only one of them is read-only; give both the same access first, or move the notes"
            )));
        }
        let [own, other] = [name, new_name].map(|one| (cx.sites_of)(&self.list.key_of(one)));
        if own != other && self.access(name) != Access::Restricted {
            return Err(refused(format!(
                "{start}, but they are shared with different sites; give both the same share rules first, or move the notes"
            )));
        }
        Ok(())
    }

    /// The readers and the access are the same, and the members of either project keep writing.
    fn joined_entry(&self, name: &str, new_name: &str) -> Entry {
        let [mut entry, other] = [name, new_name].map(|one| self.own_entry(one));
        entry.members.extend(other.members);
        entry.is_suspended |= other.is_suspended;
        if other.pattern != entry.pattern {
            entry.pattern = None;
        }
        entry
    }
}
