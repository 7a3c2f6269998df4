//! The repositories that a tenant shares. What a person writes anywhere else is personal.

use crate::base::owner::{PersonId, is_end_user, person_of};
use crate::base::scope::{Scope, name_key};
use crate::governance::policy::Policies;

/// The section of a policy file.
pub const SECTION: &str = "repositories";
/// The setting that holds the list.
pub const SHARED: &str = "repositories.shared";
/// In a call, stands for no project: what is stored there applies to every repository, and reaches no end user. A turn has no
/// attribute to say so, which is why conversations are stored under this name itself.
pub const ALL: &str = ".all";
/// Holds what services store without a project at the endpoint for agents. The team finds it in every
/// project, and no end user or other site does. The name is no path, so the rules and policies of `default` apply to it.
pub const THIS_SITE: &str = ".this site";

/// A tenant's list. The default shares nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Repositories {
    /// Project names, and patterns that end in `*`.
    pub shared: Vec<String>,
    /// Each is `NAME=PROJECT`.
    pub aliases: Vec<String>,
    /// Each is `ENTRY=SENTENCE`, and says what belongs there.
    pub descriptions: Vec<String>,
}

impl Repositories {
    /// A list as a policy states it.
    pub const fn new(shared: Vec<String>, aliases: Vec<String>) -> Self {
        Self {
            shared,
            aliases,
            descriptions: Vec::new(),
        }
    }

    /// The tenant's list, or else the cluster's.
    pub fn of(policies: &Policies) -> Self {
        let texts = |key: &str| policies.texts(&format!("{SECTION}.{key}"), "").map(<[String]>::to_vec);
        Self {
            shared: texts("shared").unwrap_or_default(),
            aliases: texts("aliases").unwrap_or_default(),
            descriptions: texts("descriptions").unwrap_or_default(),
        }
    }

    /// Whether either policy states a list, even an empty one.
    pub fn are_listed_in(policies: &Policies) -> bool {
        policies.texts(SHARED, "").is_some()
    }

    /// What belongs in an entry or a project. Empty if nobody has said.
    pub fn description(&self, entry: &str) -> &str {
        let mut all = self.descriptions.iter().filter_map(|one| one.split_once('='));
        let found = all.rfind(|(name, _)| name_key(name) == name_key(entry));
        found.map_or("", |(_, sentence)| sentence.trim())
    }

    /// The project that a name stands for.
    pub fn resolve<'a>(&'a self, project: &'a str) -> &'a str {
        let mut aliases = self.aliases.iter().filter_map(|alias| alias.split_once('='));
        let found = aliases.find(|(name, _)| name_key(name) == name_key(project));
        found.map_or(project, |(_, target)| target.trim())
    }

    /// The keys of all names of a repository. The first is the one under which new work is stored.
    pub fn names_of(&self, project: &str) -> Vec<String> {
        let key = name_key(self.resolve(project));
        let aliases = self.aliases.iter().filter_map(|alias| alias.split_once('='));
        let others = aliases.filter(|(name, target)| name_key(target) == key && name_key(name) != key);
        let others: Vec<String> = others.map(|(name, _)| name_key(name)).collect();
        [vec![key], others].concat()
    }

    /// Whether a person's write may go to a project as it is named. Personal and end users' projects have their own readers.
    pub fn admits(&self, project: &str) -> bool {
        let key = name_key(project);
        let aliases = self.aliases.iter().filter_map(|alias| alias.split_once('='));
        let mut other_names = aliases.filter(|(_, target)| name_key(target) == key);
        person_of(&key).is_some()
            || is_end_user(&key)
            || key == THIS_SITE
            || self.lists(&key)
            || other_names.any(|(name, _)| self.lists(&name_key(name)))
    }

    /// Where a person's import puts what a file has in the project `stated`. The import may have `chosen` one project for all
    /// of it, or with an empty name, every repository. What was personal stays so.
    pub fn imported(&self, person: &PersonId, stated: &str, chosen: Option<&str>) -> String {
        let (key, target) = (name_key(stated), self.resolve(chosen.unwrap_or(stated)));
        if person_of(&key).is_some() {
            personal_project(person, key.splitn(3, '/').nth(2).unwrap_or_default())
        } else if chosen == Some("") || self.admits(target) {
            target.to_owned()
        } else {
            personal_project(person, target)
        }
    }

    fn lists(&self, key: &str) -> bool {
        let matches = |entry: &String| {
            let entry = name_key(entry);
            entry
                .strip_suffix('*')
                .map_or(entry == key, |start| key.starts_with(start))
        };
        !key.is_empty() && self.shared.iter().any(matches)
    }
}

/// The project below a person's own that stands for an unlisted one, so that two side projects stay apart.
pub fn personal_project(person: &PersonId, unlisted: &str) -> String {
    let name = name_key(unlisted).replace(|c: char| !c.is_alphanumeric() && c != '_' && c != '.', "-");
    let whole = format!("{}/{}", person.project(), name.trim_matches('.'));
    let (fitting, _) = whole.split_at(whole.floor_char_boundary(Scope::FIELD_BYTES_MAX));
    fitting.trim_end_matches('/').to_owned()
}

/// Whether a name can be that of a repository or another shared project.
pub fn is_shared_name(project: &str) -> bool {
    let key = name_key(project);
    !key.is_empty() && key != ALL && key != THIS_SITE && person_of(&key).is_none() && !is_end_user(&key)
}

/// Checks an entry of `shared`.
pub fn check_entry(entry: &str) -> Result<(), String> {
    let name = entry.strip_suffix("/*").unwrap_or(entry);
    if entry == "*" || !(name.trim().is_empty() || name.contains(['*', ':', '@']) || name.ends_with(".git")) {
        return Ok(());
    }
    Err("must be a project's name such as github.com/acme/api, a pattern such as github.com/acme/*, or *".to_owned())
}

/// Checks an entry of `descriptions`.
pub fn check_description(description: &str) -> Result<(), String> {
    const CHARS_MAX: usize = 200;
    match description.split_once('=') {
        Some((_, sentence)) if sentence.trim().chars().count() > CHARS_MAX => {
            Err(format!("has a description of more than {CHARS_MAX} characters"))
        }
        Some((entry, sentence)) if !sentence.contains(char::is_control) => check_entry(entry.trim()),
        _ => Err("must be NAME=SENTENCE on one line, such as sales=Prices and accounts".to_owned()),
    }
}

/// Checks an entry of `aliases`. None may lead to or from somebody's own project.
pub fn check_alias(alias: &str) -> Result<(), String> {
    let is_plain = |name: &str| {
        let key = name_key(name);
        !key.is_empty()
            && !key.starts_with('.')
            && !key.contains('*')
            && !is_end_user(&key)
            && name.len() <= Scope::FIELD_BYTES_MAX
    };
    match alias.split_once('=') {
        Some((name, project)) if is_plain(name) && is_plain(project) => Ok(()),
        _ => Err("must be NAME=PROJECT, such as github.com/acme/atlas=github.com/acme/charts".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::scope::namespace_of;

    #[test]
    fn a_list_admits_only_what_it_names() {
        let shared = ["git.example/Acme/*", "tides"].map(str::to_owned).to_vec();
        let list = Repositories::new(shared, vec!["git.example/acme/atlas = old.example/charts".to_owned()]);
        for listed in ["git.example/acme/api", "Tides", "old.example/charts", "shop/users/ana"] {
            assert!(list.admits(listed), "{listed}");
        }
        for unlisted in ["", "git.example/acme", "git.example/acme-fans/api", "tides/mine"] {
            assert!(
                !list.admits(unlisted) && !Repositories::default().admits(unlisted),
                "{unlisted}"
            );
        }
        assert_eq!(list.resolve("git.example/acme/Atlas"), "old.example/charts");
        for name in ["git.example/acme/Atlas", "old.example/charts"] {
            assert_eq!(list.names_of(name), ["old.example/charts", "git.example/acme/atlas"]);
        }
    }

    #[test]
    fn any_name_gives_a_personal_project_that_is_its_own_namespace() {
        let ana = PersonId::derived("key:a");
        for name in ["", "..", "users/ben", "a/b/c/d/e/f/g/h/i j", &"é".repeat(128)] {
            let project = personal_project(&ana, name);
            assert!(
                person_of(&project) == Some(ana.as_str()) && !is_end_user(&project),
                "{name}"
            );
            assert_eq!(namespace_of(&project), project);
        }
    }
}
