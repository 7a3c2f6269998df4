//! What a caller may read and write inside its tenant: by its credential's rules, by who it is, and as a member of projects.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::base::owner::{PersonId, is_end_user};
use crate::base::scope::{name_key, namespace_of};
use crate::governance::policy::{Pattern, is_project_name};
use crate::governance::projects::{Denial, List, Standings};
use crate::governance::repositories::ALL;
use crate::governance::viewer::Viewer;

/// What a rule allows. Every right includes [`Right::Read`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Right {
    /// Reading memories and links.
    Read,
    /// Storing, changing and deleting.
    Write,
    /// Reading transcripts.
    Transcripts,
}

impl Right {
    const ALL: [Self; 3] = [Self::Read, Self::Write, Self::Transcripts];

    /// Its name in a rule.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Transcripts => "transcripts",
        }
    }
}

/// Rules of the form `RIGHT=PATTERN`. What no rule allows is denied; an unrestricted credential has no `Permissions` at all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Permissions {
    rules: Arc<[(Right, String)]>,
    /// False if only the viewer limits the caller.
    has_rules: bool,
    /// Whether a rule names a project that has no namespace of its own.
    names_projects: bool,
    viewer: Option<Arc<Viewer>>,
    hides_end_users: bool,
    /// `None` in a tenant without members.
    standings: Option<Arc<Standings>>,
}

impl Permissions {
    /// The most rules of one key or grant.
    pub const RULES_MAX: usize = 64;

    /// Reads rules such as `read=team/*`. A rule may name any project.
    pub fn parse<S: AsRef<str>>(rules: &[S]) -> Result<Self, String> {
        if !(1..=Self::RULES_MAX).contains(&rules.len()) {
            return Err(format!("{} rules; give 1 to {}", rules.len(), Self::RULES_MAX));
        }
        let mut parsed = Vec::new();
        for rule in rules {
            let (right, pattern) = split(rule.as_ref())?;
            parsed.push((right, Pattern::of_any_project(pattern)?.to_string()));
        }
        Ok(Self::of(parsed))
    }

    /// Lets each rule for `.all` select the lines without a project too, by a rule for the empty name. Only a new key gets these,
    /// so that no existing one widens.
    #[must_use]
    pub fn with_team_lines(&self) -> Self {
        let for_team = self.rules.iter().filter(|(_, pattern)| pattern == ALL);
        self.union(&Self::of(for_team.map(|(right, _)| (*right, String::new()))))
    }

    /// For each rule that names a renamed project, the same rule for its stored name. Only a new key gets these.
    pub fn under_stored_names(&self, list: &List) -> Vec<Self> {
        let mut added = Vec::new();
        for (right, pattern) in self.rules.iter() {
            for stored in list
                .rule_names(&Pattern::from_stored(pattern.clone()), |_| false)
                .into_iter()
                .skip(1)
            {
                added.push(Self::of([(*right, stored.to_string())]));
            }
        }
        added
    }

    /// [`Self::words`] without those that [`Self::with_team_lines`] has added.
    pub fn given_words(&self) -> Vec<String> {
        let given = self.rules.iter().filter(|(_, pattern)| !pattern.is_empty());
        Self::of(given.cloned()).words()
    }

    /// Whether a rule names a project that has no namespace of its own.
    pub fn names_projects(&self) -> bool {
        self.names_projects
    }

    /// Reads the output of [`Self::words`]. Patterns are not validated again: that depends on Unicode tables, which change.
    pub fn from_stored(rules: &[String]) -> Result<Self, String> {
        let mut parsed = Vec::new();
        for rule in rules {
            let (right, pattern) = split(rule)?;
            parsed.push((right, pattern.to_owned()));
        }
        Ok(Self::of(parsed))
    }

    /// These rights in every namespace.
    pub fn everywhere(rights: impl IntoIterator<Item = Right>) -> Self {
        Self::of(rights.into_iter().map(|right| (right, "*".to_owned())))
    }

    fn of(rules: impl IntoIterator<Item = (Right, String)>) -> Self {
        let sorted: BTreeSet<(Right, String)> = rules.into_iter().collect();
        Self {
            names_projects: sorted.iter().any(|(_, pattern)| is_project_name(pattern)),
            rules: sorted.into_iter().collect(),
            has_rules: true,
            viewer: None,
            hides_end_users: false,
            standings: None,
        }
    }

    /// What a viewer may read with a credential that has these rules, or none.
    pub fn of_viewer(rules: Option<&Self>, viewer: &Arc<Viewer>) -> Self {
        Self {
            rules: rules.map_or_else(Arc::default, |given| Arc::clone(&given.rules)),
            has_rules: rules.is_some(),
            names_projects: rules.is_some_and(|given| given.names_projects),
            viewer: Some(Arc::clone(viewer)),
            hides_end_users: false,
            standings: None,
        }
    }

    /// The same in a tenant whose projects have members.
    #[must_use]
    pub fn with_standings(mut self, standings: Option<Arc<Standings>>) -> Self {
        self.standings = standings;
        self
    }

    /// `None` in a tenant without members.
    pub fn standings(&self) -> Option<&Arc<Standings>> {
        self.standings.as_ref()
    }

    /// Whether any restricted project is hidden.
    pub fn hides_restricted(&self) -> bool {
        self.standings
            .as_ref()
            .is_some_and(|standings| standings.hidden().next().is_some())
    }

    /// The same for a call that has named no end user, if `is_hiding`.
    #[must_use]
    pub fn hiding_end_users(mut self, is_hiding: bool) -> Self {
        self.hides_end_users = is_hiding;
        self
    }

    /// Whether the project of every end user is hidden.
    pub fn hides_end_users(&self) -> bool {
        self.hides_end_users
    }

    /// Adds every right in a person's own projects.
    #[must_use]
    pub fn with_personal(&self, person: &PersonId) -> Self {
        self.union(&Self::of(
            [Right::Write, Right::Transcripts].map(|right| (right, format!("{}/*", person.project()))),
        ))
    }

    /// Whether the credential is confined to namespaces.
    pub fn has_rules(&self) -> bool {
        self.has_rules
    }

    /// The project key of the end user for whom the call is made.
    pub fn end_user(&self) -> Option<&str> {
        self.viewer.as_ref()?.end_user.as_deref()
    }

    /// The key of the caller's personal project, if any, provided that everybody else's is hidden.
    pub fn only_personal(&self) -> Option<Option<String>> {
        let viewer = self.viewer.as_deref().filter(|viewer| !viewer.is_privileged)?;
        Some(viewer.person.as_ref().map(PersonId::project))
    }

    /// Whether a project is hidden because it is restricted, or another person's or end user's.
    pub fn hides(&self, project_key: &str) -> bool {
        self.as_member(Right::Read, project_key).is_err() || self.is_of_another(project_key)
    }

    /// The part of [`Self::decide`] that depends on members.
    pub fn as_member(&self, right: Right, project_key: &str) -> Result<(), Denial> {
        match &self.standings {
            Some(standings) => standings.decide(right, project_key),
            None => Ok(()),
        }
    }

    /// What a reader is told who names a project that is hidden from them. Its name is no secret.
    pub fn why_hidden(&self, project: &str) -> Option<String> {
        let name = self.standings.as_ref()?.projects().shown(project);
        Some(match self.as_member(Right::Read, &name_key(project)).err()? {
            Denial::NotAMember => format!(
                "you are no member of the project {name:?}, so nothing of it is shown; an administrator can add you"
            ),
            Denial::Suspended => {
                format!("the project {name:?} is suspended until an administrator confirms its members")
            }
            _ => format!("only members read the project {name:?}, and this call does not count as a member's"),
        })
    }

    fn is_of_another(&self, project_key: &str) -> bool {
        // End users of a project whose name is no path fall into `default`. Reading that namespace does not reveal them.
        let is_stray_user = || {
            self.has_rules
                && is_end_user(project_key)
                && self.allows(Right::Read, "default")
                && !self.allows(Right::Write, "default")
                && !self.allows(Right::Read, "*")
                && namespace_of(project_key) == "default"
                && !self.allows_by_name(Right::Read, project_key)
        };
        let is_hidden = |viewer: &Viewer| !viewer.reads(project_key) || (viewer.end_user.is_none() && is_stray_user());
        self.viewer.as_deref().is_some_and(is_hidden) || (self.hides_end_users && is_end_user(project_key))
    }

    /// The rules as text, sorted.
    pub fn words(&self) -> Vec<String> {
        let word = |(right, pattern): &(Right, String)| format!("{}={pattern}", right.word());
        self.rules.iter().map(word).collect()
    }

    /// Whether a rule names exactly this right.
    pub fn names(&self, right: Right) -> bool {
        self.rules.iter().any(|(named, _)| *named == right)
    }

    /// Whether `right` is granted in a namespace.
    pub fn allows(&self, right: Right, namespace: &str) -> bool {
        !self.has_rules
            || self
                .rules
                .iter()
                .any(|(granted, pattern)| (right == Right::Read || *granted == right) && covers(pattern, namespace))
    }

    /// Whether `right` is granted by a rule for a project that has no namespace of its own.
    pub(crate) fn allows_by_name(&self, right: Right, project_key: &str) -> bool {
        // A rule for `hr/*` has never covered `hr/Q1 reviews`, which lives in `default`.
        let grants = |(granted, pattern): &(Right, String)| {
            (right == Right::Read || *granted == right) && covers(pattern, project_key) && is_project_name(pattern)
        };
        self.names_projects && self.rules.iter().any(grants)
    }

    /// Whether the caller has `right` in a project.
    pub fn allows_project(&self, right: Right, project: &str) -> bool {
        self.decide(right, project).is_ok()
    }

    /// [`Self::allows_project`] with its reason. This is the one decision on who reads and writes a project.
    pub fn decide(&self, right: Right, project: &str) -> Result<(), Denial> {
        let key = name_key(project);
        self.as_member(right, &key)?;
        if self.has_rules && !self.allows(right, &namespace_of(project)) && !self.allows_by_name(right, &key) {
            return Err(Denial::Rules);
        }
        // An end user reads some notes outside their own project, and none of the conversations there.
        let has_only_notes = || self.viewer.as_ref().is_some_and(|viewer| !viewer.writes(&key));
        if self.is_of_another(&key) || (right != Right::Read && has_only_notes()) {
            return Err(Denial::Owner);
        }
        Ok(())
    }

    /// Whether these rules allow everything that `other` allows.
    pub fn includes(&self, other: &Self) -> bool {
        // A pattern covers the text of another exactly if it covers all of that one's namespaces.
        let is_included = |(right, pattern): &(Right, String)| {
            if is_project_name(pattern) {
                let is_in_default = !pattern.ends_with("/*") && self.allows(*right, "default");
                is_in_default || self.allows(*right, "*") || self.allows_by_name(*right, pattern)
            } else {
                self.allows(*right, pattern)
            }
        };
        other.rules.iter().all(is_included)
    }

    /// What either allows.
    pub fn union(&self, other: &Self) -> Self {
        Self::of(self.rules.iter().chain(other.rules.iter()).cloned())
    }

    /// Adds the transcripts of every writable namespace.
    pub fn with_writable_transcripts(&self) -> Self {
        let writable = self.rules.iter().filter(|(right, _)| *right == Right::Write);
        self.union(&Self::of(
            writable.map(|(_, pattern)| (Right::Transcripts, pattern.clone())),
        ))
    }
}

fn split(rule: &str) -> Result<(Right, &str), String> {
    let known = rule.split_once('=').and_then(|(word, pattern)| {
        let right = Right::ALL.into_iter().find(|right| right.word() == word)?;
        Some((right, pattern))
    });
    known.ok_or_else(|| {
        format!(
            "'{}' is not a rule; write read=PATTERN, write=PATTERN or transcripts=PATTERN",
            rule.escape_debug()
        )
    })
}

fn covers(pattern: &str, namespace: &str) -> bool {
    match pattern.strip_suffix("/*") {
        Some(prefix) => namespace
            .strip_prefix(prefix)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('/')),
        None => pattern == "*" || pattern == namespace,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(text: &str) -> Permissions {
        Permissions::parse(&text.split(' ').collect::<Vec<_>>()).expect(text)
    }

    #[test]
    fn a_rule_covers_its_namespaces_and_includes_reading() {
        let permissions = rules("read=Team/* write=ops transcripts=team/a");
        for (right, project, expected) in [
            (Right::Read, "team", true),
            (Right::Read, " TEAM/b/c", true),
            (Right::Read, "teams", false),
            (Right::Read, "team/../hr", false),
            (Right::Read, "", false),
            (Right::Read, "ops", true),
            (Right::Read, "ops/secret", false),
            (Right::Write, "ops", true),
            (Right::Write, "team/a", false),
            (Right::Transcripts, "team/a", true),
            (Right::Transcripts, "ops", false),
        ] {
            assert_eq!(
                permissions.allows_project(right, project),
                expected,
                "{right:?} {project}"
            );
        }
        assert_eq!(Permissions::from_stored(&permissions.words()), Ok(permissions));
    }

    #[test]
    fn permissions_include_only_what_they_allow() {
        for (own, wanted, expected) in [
            ("write=team/*", "read=team write=team/a/*", true),
            ("read=*", "read=*", true),
            ("read=team", "read=team/*", false),
            ("read=team/a/*", "read=team/*", false),
            ("read=team/*", "read=*", false),
            ("read=team/*", "write=team/a", false),
            ("write=team/*", "transcripts=team/a", false),
        ] {
            assert_eq!(rules(own).includes(&rules(wanted)), expected, "{own} / {wanted}");
        }
    }

    #[test]
    fn a_rule_can_name_any_project_and_no_earlier_rule_widens() {
        let named = |rules: &[&str]| Permissions::parse(rules).expect("rules");
        let key = named(&["write=People Ops", "read=R&D/*", "read=hr/*", "read=.all"]);
        for (project, before, after) in [
            ("people ops", true, true),
            ("People Ops/2027", false, false),
            ("R&D/lasers", true, true),
            ("Customer Support", false, false),
            ("hr/Q1 reviews", false, false),
            ("", false, true),
        ] {
            assert_eq!(key.allows_project(Right::Read, project), before, "{project}");
            let new_key = key.with_team_lines();
            assert_eq!(new_key.allows_project(Right::Read, project), after, "{project}");
        }
        assert_eq!(key.with_team_lines().given_words(), key.words());
        assert!(key.includes(&named(&["read=R&D/a b"])) && rules("write=default").includes(&named(&["read=R&D"])));
        assert!(!key.includes(&named(&["read=hr/Q1 reviews"])) && !key.includes(&key.with_team_lines()));
    }

    #[test]
    fn bad_rules_are_refused() {
        for rule in ["team", "admin=team", "read=", "read=*/a", "read=a/*/b"] {
            assert!(Permissions::parse(&[rule]).is_err(), "{rule}");
        }
        assert!(Permissions::parse::<&str>(&[]).is_err());
        assert!(Permissions::parse(&["read=a"; Permissions::RULES_MAX + 1]).is_err());
    }
}
