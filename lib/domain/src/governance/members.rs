//! Projects that have members. They are settings of the tenant's policy, so a node reads them with the rows.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use crate::base::owner::{PERSONAL, PersonId};
use crate::base::scope::{Scope, name_key};
use crate::governance::policy::{Pattern, Policy};
use crate::governance::repositories::{check_entry, is_shared_name};

/// No section of a policy file has this name, so applying a file keeps these settings. Their pattern is a project's key.
pub(crate) const PREFIX: &str = "projects.";
const MEMBERS: &str = "projects.members";
const ACCESS: &str = "projects.access";
const NAMES: &str = "projects.names";
const SUSPENDED: &str = "projects.suspended";
/// From format 9.
pub(super) const PATTERN: &str = "projects.pattern";

/// Who reads and writes a project, from the widest to the narrowest. The numbers are persisted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    /// Everybody reads and writes.
    #[default]
    Open = 1,
    /// Everybody reads, and members write.
    ReadOnly = 2,
    /// Only members read and write.
    Restricted = 3,
}

impl Access {
    /// A number of a later release opens nothing.
    pub const fn from_number(number: i64) -> Self {
        match number {
            1 => Self::Open,
            2 => Self::ReadOnly,
            _ => Self::Restricted,
        }
    }

    /// Its name in responses and audit events.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::ReadOnly => "read_only",
            Self::Restricted => "restricted",
        }
    }
}

/// One member of a project.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Member {
    /// A person, a service or the holder of an unclaimed key.
    Person(PersonId),
    /// One of Waggle's groups, by the key of its name.
    Group(String),
    /// A group of the identity provider, spelled as in its tokens.
    ProviderGroup(String),
}

impl Member {
    /// Longest name of a group.
    pub const NAME_BYTES_MAX: usize = 256;
}

impl FromStr for Member {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let Some((kind, name)) = text.split_once(':') else {
            return text.parse().map(Self::Person);
        };
        let name = name.trim();
        let is_name = (1..=Self::NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control);
        match kind {
            "group" if is_name => Ok(Self::Group(name_key(name))),
            "idp" if is_name => Ok(Self::ProviderGroup(name.to_owned())),
            _ => Err(format!(
                "{text:?} is no member; give a person, group:NAME or idp:NAME, with a name of at most {} bytes",
                Self::NAME_BYTES_MAX
            )),
        }
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Person(id) => id.fmt(f),
            Self::Group(name) => write!(f, "group:{name}"),
            Self::ProviderGroup(name) => write!(f, "idp:{name}"),
        }
    }
}

/// What holds for a project and everything below its name, unless a nearer entry says otherwise.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// As an administrator wrote it.
    pub name: String,
    pub access: Access,
    pub members: BTreeSet<Member>,
    /// The members come from a backup, and count only once an administrator confirms them.
    pub is_suspended: bool,
    /// The key of the entry that supplied the members. Whoever is added there is added here too.
    pub pattern: Option<String>,
}

/// An administrator's change to one project.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Change {
    /// `None` keeps it, except that an open project becomes restricted.
    pub access: Option<Access>,
    /// Replaces the members.
    pub members: Option<BTreeSet<Member>>,
    pub add: BTreeSet<Member>,
    pub remove: BTreeSet<Member>,
    /// Adds the members of the pattern above, now and in future.
    pub inherits: bool,
}

/// A tenant's entries, by the key of their project.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entries(pub(super) BTreeMap<String, Entry>);

impl Entries {
    pub fn of(policy: &Policy) -> Self {
        let mut entries = BTreeMap::new();
        for (pattern, number) in policy.settings.get(ACCESS).into_iter().flatten() {
            let texts = |setting: &str| policy.texts.get(setting)?.get(pattern);
            let key = pattern.to_string();
            let name = texts(NAMES).and_then(|names| names.first());
            let words = texts(MEMBERS).into_iter().flatten();
            let suspended = policy.settings.get(SUSPENDED);
            let entry = Entry {
                name: name.unwrap_or(&key).clone(),
                access: Access::from_number(*number),
                // A kind of member from a later release admits nobody.
                members: words.filter_map(|word| word.parse().ok()).collect(),
                is_suspended: suspended.is_some_and(|all| all.contains_key(pattern)),
                pattern: texts(PATTERN).and_then(|keys| keys.first().cloned()),
            };
            entries.insert(key, entry);
        }
        Self(entries)
    }

    /// Whether a policy has any entry.
    pub fn are_in(policy: &Policy) -> bool {
        policy.settings.contains_key(ACCESS)
    }

    /// Replaces the entries of a policy.
    pub fn store(&self, policy: &mut Policy) {
        for setting in [ACCESS, SUSPENDED, NAMES, MEMBERS, PATTERN] {
            policy.remove(setting);
        }
        for (key, entry) in &self.0 {
            let pattern = Pattern::from_stored(key.clone());
            policy.set(ACCESS, pattern.clone(), Some(entry.access as i64));
            policy.set(SUSPENDED, pattern.clone(), entry.is_suspended.then_some(1));
            let names = Vec::from_iter((entry.name != *key).then(|| entry.name.clone()));
            let members = Vec::from_iter(entry.members.iter().map(Member::to_string));
            policy.set_texts(NAMES, &pattern, names);
            policy.set_texts(MEMBERS, &pattern, members);
            policy.set_texts(PATTERN, &pattern, Vec::from_iter(entry.pattern.clone()));
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// In the order of their keys, so a project comes before those below it.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Entry)> {
        self.0.iter().map(|(key, entry)| (key.as_str(), entry))
    }

    /// The entry that decides for one name of a project, with its key.
    pub fn nearest(&self, project_key: &str) -> Option<(&str, &Entry)> {
        let (key, entry) = nearest(&self.0, project_key)?;
        Some((key.as_str(), entry))
    }

    /// Under one name of a project.
    pub fn access(&self, project_key: &str) -> Access {
        self.nearest(project_key)
            .map_or(Access::Open, |(_, entry)| entry.access)
    }

    /// The entry that decides for the name directly above a project.
    pub fn above(&self, project_key: &str) -> Option<(&str, &Entry)> {
        self.nearest(project_key.rsplit_once('/')?.0)
    }

    /// An exception that is left over would keep its project open when the one above is restricted again.
    pub fn drop_idle_exceptions(&mut self) {
        let mut idle = Vec::new();
        for (key, entry) in self.iter() {
            if entry.access == Access::Open && self.above(key).is_none_or(|(_, above)| above.access == Access::Open) {
                idle.push(key.to_owned());
            }
        }
        for key in idle {
            self.0.remove(&key);
        }
    }

    /// Whether any project has this member.
    pub fn has_member(&self, member: &Member) -> bool {
        self.0.values().any(|entry| entry.members.contains(member))
    }

    pub fn suspend(&mut self) {
        for entry in self.0.values_mut() {
            entry.is_suspended = entry.access != Access::Open;
        }
    }

    /// Takes from a later state whatever is at least as narrow. Nothing that either closes is open afterwards.
    pub fn narrow_to(&mut self, later: &Self) {
        let mut narrowed = BTreeMap::new();
        for key in self.0.keys().chain(later.0.keys()) {
            let source = if later.access(key) >= self.access(key) {
                later
            } else {
                &*self
            };
            let mut entry = source.nearest(key).map(|(_, entry)| entry.clone()).unwrap_or_default();
            if let Some(own) = later.0.get(key).or_else(|| self.0.get(key)) {
                entry.name.clone_from(&own.name);
            }
            narrowed.insert(key.clone(), entry);
        }
        self.0 = narrowed;
    }
}

impl FromIterator<Entry> for Entries {
    fn from_iter<I: IntoIterator<Item = Entry>>(entries: I) -> Self {
        let keyed = entries.into_iter().map(|entry| (name_key(&entry.name), entry));
        Self(keyed.collect())
    }
}

/// The value for a project's own key, or else for the nearest name above it.
pub(super) fn nearest<'a, T>(values: &'a BTreeMap<String, T>, project_key: &str) -> Option<(&'a String, &'a T)> {
    let mut path = project_key;
    loop {
        if let Some(found) = values.get_key_value(path) {
            return Some(found);
        }
        path = path.rsplit_once('/')?.0;
    }
}

/// The keys strictly below a project's.
pub(super) fn keys_below<'a, T>(
    values: &'a BTreeMap<String, T>,
    project_key: &str,
) -> impl Iterator<Item = &'a String> + use<'a, T> {
    // '0' follows '/'.
    values
        .range(format!("{project_key}/")..format!("{project_key}0"))
        .map(|(key, _)| key)
}

/// The name of the entry for a project or a pattern, or why it cannot have members.
pub fn entry_name(given: &str) -> Result<&str, String> {
    let given = given.trim();
    check_entry(given)?;
    let name = given.strip_suffix("/*").unwrap_or(given).trim_end_matches('/').trim();
    if name == "*" {
        return Err("stands for every project; name one project, or a pattern such as github.com/acme/*".to_owned());
    }
    if name.len() > Scope::FIELD_BYTES_MAX || name.contains(char::is_control) {
        let limit = Scope::FIELD_BYTES_MAX;
        return Err(format!("must have at most {limit} bytes and no control characters"));
    }
    if !is_shared_name(name) || name_key(name).split('/').next() == Some(PERSONAL) {
        return Err(
            "is no shared project: the whole team's, a person's and an end user's memory have no members".to_owned(),
        );
    }
    Ok(name)
}
