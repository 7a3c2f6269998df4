//! The one write: it makes all changes of a request or none, and keeps what no change may take away.

use std::collections::{BTreeMap, BTreeSet};

use super::{Decisions, Projects, path_of};
use crate::base::scope::name_key;
use crate::governance::members::{Access, Change, Member, entry_name, keys_below};
use crate::governance::policy::Policies;
use crate::governance::repositories::{check_description, check_entry, is_shared_name};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Edit {
    /// Lists a project or a pattern, or resumes a finished one.
    Add(String),
    /// Finishes a project that has members, and unlists any other.
    Remove(String),
    Finish(String),
    Rename {
        name: String,
        new_name: String,
    },
    Describe {
        name: String,
        description: String,
    },
    Members(String, Change),
    /// Ends a suspension.
    Confirm(String),
    /// Takes a member out of every project, which opens none.
    RemoveMember(Member),
    /// These three replace a whole setting with checked lines.
    SetList(Vec<String>),
    SetAliases(Vec<String>),
    SetDescriptions(Vec<String>),
    Follow(Decisions),
}

impl Edit {
    /// The one project that it changes.
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Add(name)
            | Self::Remove(name)
            | Self::Finish(name)
            | Self::Rename { name, .. }
            | Self::Describe { name, .. }
            | Self::Members(name, _)
            | Self::Confirm(name) => Some(name),
            Self::RemoveMember(_)
            | Self::SetList(_)
            | Self::SetAliases(_)
            | Self::SetDescriptions(_)
            | Self::Follow(_) => None,
        }
    }
}

/// What an edit must know beyond the projects.
pub struct Circumstances<'a> {
    /// The names of the projects that hold anything, by key.
    pub in_use: &'a BTreeMap<String, String>,
    /// How the share rules treat the project with a key, for each peer with which it crosses.
    pub sites_of: &'a dyn Fn(&str) -> BTreeMap<String, i64>,
    /// The rules that must hold under a new name too.
    pub policies: &'a Policies,
    /// A name that is neither listed nor in use is no slip.
    pub accepts_new_names: bool,
}

impl Circumstances<'_> {
    /// The keys at and below a name that hold anything.
    pub(super) fn used_under(&self, key: &str) -> impl Iterator<Item = &String> {
        let own = self.in_use.get_key_value(key).map(|(own, _)| own);
        own.into_iter().chain(keys_below(self.in_use, key))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The field, and what is wrong with it.
    Invalid(&'static str, String),
    NotFound(String),
    TooLarge(String),
}

/// What an administrator is told. Projects have their shown names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// Projects with members of their own that a change of the pattern above has changed too.
    pub reached: BTreeSet<String>,
    /// Those that it has left as they were.
    pub missed: BTreeSet<String>,
    /// The new names that already were projects.
    pub joined: BTreeSet<String>,
    /// Only members could read these, and now everybody can.
    pub opened: BTreeSet<String>,
    pub warnings: Vec<String>,
}

pub(super) fn project_name<'a>(field: &'static str, given: &'a str) -> Result<&'a str, Refusal> {
    entry_name(given).map_err(|why| Refusal::Invalid(field, format!("{given:?} {why}")))
}

pub(super) fn unknown(name: &str) -> Refusal {
    Refusal::NotFound(format!(
        "no project {name:?} is listed or in use; see `waggle project list`"
    ))
}

impl Projects {
    /// Returns the projects after all of `edits`. `before` differs from `self` if a policy file has replaced the list.
    pub fn edit(mut self, before: &Self, edits: &[Edit], cx: &Circumstances<'_>) -> Result<(Self, Report), Refusal> {
        let mut report = Report::default();
        for edit in edits {
            self.apply(edit, cx, &mut report)?;
        }
        self.keep_shown_names(before, &mut report);
        self.complete();
        self.keep_listed(before, cx, &mut report);
        if !edits.is_empty() && self.list != before.list {
            self.list.drop_unlisted_descriptions();
        }
        self.check_size(before)?;
        for edit in edits {
            if let Edit::Members(name, _) = edit
                && edits.contains(&Edit::Add(name.clone()))
            {
                self.check_added(before, name.trim())?;
            }
            if let Edit::Members(name, _) = edit
                // The same request may have given it this name.
                && before.access(self.list.resolve(path_of(name))) == Access::Restricted
                && self.access(path_of(name)) != Access::Restricted
            {
                report.opened.insert(self.shown(name).to_owned());
            }
        }
        Ok((self, report))
    }

    /// Whoever adds a project under an earlier name means a new one, and its members would read the history of the old.
    fn check_added(&self, before: &Self, name: &str) -> Result<(), Refusal> {
        let Some(shown) = before
            .shown_name(name)
            .filter(|shown| name_key(shown) != name_key(name))
        else {
            return Ok(());
        };
        let Some(old) = before.narrowest(name).filter(|old| old.access == Access::Restricted) else {
            return Ok(());
        };
        let new = self.narrowest(name).filter(|new| new.access == Access::Restricted);
        if new.is_some_and(|new| new.members.is_subset(&old.members)) {
            return Ok(());
        }
        let why = format!(
            "{name:?} is an earlier name of {shown:?}, whose history the new members would read; choose another name, or change the \
             members of {shown:?}"
        );
        Err(Refusal::Invalid("name", why))
    }

    fn apply(&mut self, edit: &Edit, cx: &Circumstances<'_>, report: &mut Report) -> Result<(), Refusal> {
        match edit {
            Edit::Add(name) => self.add(name.trim(), report)?,
            Edit::Remove(name) => self.remove(name.trim(), cx, report)?,
            Edit::Finish(name) => {
                let name = project_name("name", name)?;
                if !self.exists(name, cx) {
                    return Err(unknown(name));
                }
                self.finish_here(name, true, report);
            }
            Edit::Rename { name, new_name } => self.rename(name, new_name, cx, report)?,
            Edit::Describe { name, description } => {
                self.describe(name.trim(), description.trim())?;
            }
            Edit::Members(name, change) => {
                self.change_members(project_name("name", name)?, change, report)?;
            }
            Edit::Confirm(name) => {
                for key in self.list.names_of(project_name("name", name)?) {
                    self.entries_mut()
                        .entry(key)
                        .and_modify(|entry| entry.is_suspended = false);
                }
            }
            Edit::RemoveMember(member) => {
                for entry in self.entries_mut().values_mut() {
                    entry.members.remove(member);
                }
            }
            Edit::SetList(entries) => self.list.set_entries(entries),
            Edit::SetAliases(lines) => self.list.set_aliases(lines),
            Edit::SetDescriptions(lines) => self.list.set_descriptions(lines),
            Edit::Follow(decisions) => self.follow(decisions, cx, report),
        }
        Ok(())
    }

    pub(super) fn exists(&self, name: &str, cx: &Circumstances<'_>) -> bool {
        let is_used = |key: &String| cx.used_under(key).chain(self.list.entries_below(key)).next().is_some();
        cx.accepts_new_names || self.knows(name) || self.list.names_of(name).iter().any(is_used)
    }

    fn add(&mut self, name: &str, report: &mut Report) -> Result<(), Refusal> {
        check_entry(name).map_err(|why| Refusal::Invalid("name", format!("{name:?} {why}")))?;
        if name.contains(char::is_control) {
            return Err(Refusal::Invalid("name", format!("{name:?} has control characters")));
        }
        if self.is_finished(path_of(name)) {
            self.finish_here(path_of(name), false, report);
            report.warnings.push(format!(
                "{:?} was finished, and now takes new text again",
                self.shown(name)
            ));
        }
        let key = name_key(name);
        if let Some(shown) = self.shown_name(name).filter(|shown| name_key(shown) != key) {
            report.warnings.push(format!(
                "{name:?} is an earlier name of {shown:?}, so it is no new project"
            ));
        }
        if !self
            .list
            .names_of(name)
            .iter()
            .any(|other| *other != key && self.list.has_entry(other))
        {
            self.list.add(name);
        }
        Ok(())
    }

    fn remove(&mut self, name: &str, cx: &Circumstances<'_>, report: &mut Report) -> Result<(), Refusal> {
        let path = path_of(name);
        let shown = self.shown(name).to_owned();
        if self.access(path) != Access::Open && self.exists(path, cx) {
            self.finish_here(path, true, report);
            report.warnings.push(format!(
                "{shown:?} has members, whose notes would become personal, so it is finished instead: it takes no new text, and \
                 keeps its readers"
            ));
            return Ok(());
        }
        let mut was_listed = false;
        for key in self.list.names_of(name) {
            was_listed |= self.list.remove(&key);
        }
        if !was_listed {
            return Err(Refusal::NotFound(format!(
                "{name:?} is no entry of the list; see `waggle project list`, or end a project with `waggle project finish`"
            )));
        }
        if self.list.admits(name) {
            report.warnings.push(format!(
                "a pattern still shares {shown:?}; `waggle project finish` stops new text there"
            ));
        } else if self.is_finished(path) {
            // It would be listed again otherwise.
            self.set_finished(path, false);
        }
        Ok(())
    }

    pub(super) fn describe(&mut self, name: &str, description: &str) -> Result<(), Refusal> {
        check_description(&format!("{name}={description}"))
            .map_err(|why| Refusal::Invalid("description", format!("{name:?} {why}")))?;
        if name.contains('=') || name.contains(char::is_control) {
            return Err(Refusal::Invalid(
                "name",
                format!("{name:?} has '=' or a control character, so it cannot be described"),
            ));
        }
        if !self.list.admits(name) {
            return Err(Refusal::NotFound(format!(
                "{name:?} is not shared; add it with `waggle project add`"
            )));
        }
        self.list.describe(name, description);
        Ok(())
    }

    /// People and agents write under the name that they are shown, so that name must keep leading to its project.
    fn keep_shown_names(&mut self, before: &Self, report: &mut Report) {
        for (key, shown) in self.shown_names.clone() {
            if self.list.key_of(&shown) == key && self.list.key_of(&key) == key {
                continue;
            }
            self.list.remove_alias(&key);
            if name_key(&shown) != key {
                let stored = Some(before.list.resolve(&shown)).filter(|stored| name_key(stored) == key);
                self.list.add_alias(&shown, stored.unwrap_or(&key));
            }
            report.warnings.push(format!(
                "{shown:?} stays the name of {key:?}; only `waggle project rename` changes that"
            ));
        }
    }

    /// Off the list, what members write would become personal, and the other members would never see it. So would a note that a finished
    /// project should refuse.
    fn keep_listed(&mut self, before: &Self, cx: &Circumstances<'_>, report: &mut Report) {
        if self.list == before.list {
            return;
        }
        let mut names = Vec::from_iter(before.list.entries().map(str::to_owned));
        let with_members = before.entries.iter().map(|(_, entry)| &entry.name);
        for name in with_members.chain(before.finished.keys()) {
            // A setting does not say whether it stands for one project or for those below it.
            let pattern = format!("{name}/*");
            if !self.list.admits(name) && !self.list.admits(&pattern) {
                names.extend([name.clone(), pattern]);
            }
        }
        names.extend(
            cx.in_use
                .values()
                .filter(|name| is_shared_name(name) && entry_name(name).is_ok())
                .cloned(),
        );
        for name in names {
            let is_finished = self.is_finished(path_of(&name));
            let must_stay = is_finished || self.access(path_of(&name)) != Access::Open;
            if before.list.admits(&name) && !self.list.admits(&name) && must_stay {
                self.list.add(&name);
                if self.list.description(&name).is_empty() {
                    self.list.describe(&name, before.list.description(&name));
                }
                let shown = self.shown(&name);
                report.warnings.push(if is_finished {
                    format!("{shown:?} is finished, so it stays listed and refuses new text")
                } else {
                    format!("{shown:?} has members, so it stays listed; `waggle project finish` ends it")
                });
            }
        }
    }
}
