//! What the main office decides about the projects that cross, and how a branch follows that.
//!
//! Berlin is the main office, and Lisbon a branch. They share `clients/*`.
//!
//! 1. On Monday, Berlin finishes `clients/acme`. [`Projects::decisions`] puts that into a [`Decision`], which Lisbon pulls.
//! 2. Lisbon's [`Projects::follow`] finishes the project too. It also stores what Berlin said, as [`Followed`], with the switch
//!    `finished` set to [`Switch::Applied`]. If Berlin resumed the project now, Lisbon would follow.
//! 3. On Tuesday, Lisbon's administrator resumes the project, because Lisbon still has work there. The switch becomes
//!    [`Switch::On`]: Berlin says "finished", and Lisbon has decided for itself.
//! 4. Every later pull repeats Berlin's decision. It equals the stored one, so nothing changes, and
//!    [`Projects::differences_from`] reports the difference.
//! 5. If Berlin resumes the project and finishes it again, that is news, and Lisbon follows.
//!
//! So a branch applies only what has changed since the office last spoke, and its own changes last until the office changes the
//! same setting. Names, descriptions and read-only projects follow in the same way. Nothing here changes who reads.

use std::collections::{BTreeMap, BTreeSet};

use super::rename::plain_name;
use super::rules::stray_rules;
use super::{Circumstances, Projects, Report, path_of};
use crate::base::order::Order as _;
use crate::base::scope::name_key;
use crate::governance::members::{Access, Entry, entry_name};

/// About one project or pattern. Its states also hold below it, unless a nearer decision says otherwise.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    pub name: String,
    pub other_names: Vec<String>,
    pub shown_name: String,
    pub description: String,
    pub is_listed: bool,
    pub is_read_only: bool,
    pub is_finished: bool,
    /// It has its one home at the deciding site, so the branch's copy is finished. No other field is set then.
    pub is_restricted: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decisions {
    pub site: String,
    pub projects: Vec<Decision>,
    /// They come with an invitation, which says too little to lift anything.
    pub only_add: bool,
}

impl Decisions {
    /// Those of a site's decisions that concern a branch, whose share rules have the patterns `rules`.
    pub fn among(
        site: &str,
        said: Vec<Decision>,
        branch: &Projects,
        rules: &[String],
        crosses: impl Fn(&str) -> bool,
    ) -> Self {
        let mut all = BTreeMap::from_iter(said.into_iter().map(|one| (name_key(&one.name), one)));
        // If the site no longer names a project, or the branch takes only a part of a pattern, that has the states of the one above.
        let known = branch
            .followed
            .iter()
            .filter(|(_, one)| one.site == site)
            .map(|(key, _)| key);
        // A rule may have a further name of a project, whose decision is under its first.
        let further_names =
            BTreeSet::from_iter(all.values().flat_map(|one| &one.other_names).map(|name| name_key(name)));
        for key in known.chain(rules) {
            if !all.contains_key(key) && !further_names.contains(key) && branch.list.key_of(key) == *key {
                let above = covering(&all, key).cloned().unwrap_or_default();
                let decision = Decision {
                    name: key.clone(),
                    is_read_only: above.is_read_only,
                    is_finished: above.is_finished,
                    is_restricted: above.is_restricted,
                    ..Decision::default()
                };
                all.insert(key.clone(), decision);
            }
        }
        Self {
            site: site.to_owned(),
            projects: all.into_values().filter(|one| crosses(&one.name)).collect(),
            only_add: false,
        }
    }
}

/// One state of a project at the deciding site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Switch {
    #[default]
    Off,
    /// It is on there, and this site has decided for itself.
    On,
    /// It is on here because of that site, which can therefore lift it.
    Applied,
}

impl Switch {
    /// The words are persisted.
    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::On => "on",
            Self::Applied => "applied",
        }
    }

    pub(super) fn from_word(word: &str) -> Self {
        [Self::Off, Self::Applied]
            .into_iter()
            .find(|one| one.word() == word)
            .unwrap_or(Self::On)
    }

    /// Takes what the site says now. Returns whether the state is to be on here.
    fn turn(&mut self, is_on_there: bool, is_on_here: bool) -> bool {
        let (next, is_on) = match (*self, is_on_there) {
            (Self::Off, true) if is_on_here => (Self::On, true),
            (Self::Off, true) => (Self::Applied, true),
            (Self::Applied, false) => (Self::Off, false),
            (_, false) => (Self::Off, is_on_here),
            (same, true) => (same, is_on_here),
        };
        *self = next;
        is_on
    }
}

/// What a site last said about a project.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Followed {
    pub(super) site: String,
    pub(super) shown_name: String,
    pub(super) description: String,
    pub(super) listed: Switch,
    pub(super) read_only: Switch,
    pub(super) finished: Switch,
}

/// The value for a project, for its pattern, or for the nearest of either above it.
fn covering<'a, T>(values: &'a BTreeMap<String, T>, key: &str) -> Option<&'a T> {
    let mut paths = std::iter::successors(Some(path_of(key)), |path| Some(path.rsplit_once('/')?.0));
    values
        .get(key)
        .or_else(|| paths.find_map(|path| values.get(path).or_else(|| values.get(&format!("{path}/*")))))
}

impl Projects {
    /// What this site says to a branch. `rules` are the link's patterns, and `crosses` tells whether they cover a name.
    pub fn decisions(&self, rules: &[String], crosses: impl Fn(&str) -> bool) -> Vec<Decision> {
        let mut spellings: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (alias, project) in self.list.aliases() {
            spellings.entry(name_key(project)).or_default().push(alias.to_owned());
        }
        let mut seen = BTreeSet::new();
        let mut all = Vec::new();
        for name in self
            .list
            .entries()
            .chain(self.names())
            .chain(rules.iter().map(String::as_str))
        {
            let name = self.list.resolve(name);
            if entry_name(name).is_err() || !crosses(name) || !seen.insert(name_key(name)) {
                continue;
            }
            let access = self.access(path_of(name));
            let mut decision = Decision {
                name: name.to_owned(),
                is_restricted: access == Access::Restricted,
                ..Decision::default()
            };
            if !decision.is_restricted {
                decision.other_names = spellings.remove(&name_key(name)).unwrap_or_default();
                decision.shown_name = self.shown_name(name).unwrap_or_default().to_owned();
                decision.description = self.list.description(name).to_owned();
                decision.is_listed = self.list.names_of(name).iter().any(|key| self.list.has_entry(key));
                decision.is_read_only = access == Access::ReadOnly;
                decision.is_finished = self.is_finished(path_of(name));
            }
            all.push(decision);
        }
        all
    }

    /// The site that has made a project read-only here.
    pub fn read_only_by(&self, project: &str) -> Option<&str> {
        let followed = covering(&self.followed, &self.list.key_of(project))?;
        (followed.read_only == Switch::Applied).then_some(&followed.site)
    }

    /// The site that has finished a project here.
    pub fn finished_by(&self, project: &str) -> Option<&str> {
        let followed = covering(&self.followed, &self.list.key_of(project))?;
        (followed.finished == Switch::Applied).then_some(&followed.site)
    }

    /// Sentences on where this site does not follow another.
    pub fn differences_from(&self, site: &str) -> Vec<String> {
        let mut all = Vec::new();
        for (key, said) in self.followed.iter().filter(|(_, one)| one.site == site) {
            let path = path_of(key);
            if !said.shown_name.is_empty() && self.list.key_of(&said.shown_name) != self.list.key_of(key) {
                all.push(format!(
                    "{site} calls {key:?} {:?}, which is skipped because this site uses that name otherwise",
                    said.shown_name
                ));
            }
            if said.finished != Switch::Off && !self.is_finished(path) {
                all.push(format!(
                    "{site} has finished or restricted {key:?}, but people here still write there"
                ));
            } else if said.read_only != Switch::Off && self.access(path) == Access::Open {
                all.push(format!(
                    "{key:?} is read-only at {site}, but everybody here still writes there"
                ));
            } else if said.finished == Switch::Off && self.is_finished(path) && self.finished_by(key).is_none() {
                all.push(format!("{key:?} is finished only here, which {site} cannot lift"));
            }
        }
        all
    }

    /// An administrator of this site finishes or resumes a project, which the deciding site then cannot lift.
    pub(super) fn finish_here(&mut self, name: &str, is_finished: bool, report: &mut Report) {
        if let Some(site) = self.finished_by(name).filter(|_| !is_finished) {
            report.warnings.push(format!(
                "{site} has finished or restricted {name:?}, and this changes it only at this site"
            ));
        }
        self.set_finished(name, is_finished);
        self.overrule(name, |followed| &mut followed.finished);
    }

    pub(super) fn overrule_read_only(&mut self, name: &str, report: &mut Report) {
        if let Some(site) = self.read_only_by(name) {
            report.warnings.push(format!(
                "{site} has made {name:?} read-only, and this changes it only at this site"
            ));
        }
        self.overrule(name, |followed| &mut followed.read_only);
    }

    fn overrule(&mut self, name: &str, switch_of: fn(&mut Followed) -> &mut Switch) {
        let key = self.list.key_of(name);
        for key in [format!("{key}/*"), key] {
            if let Some(switch) = self.followed.get_mut(&key).map(switch_of)
                && *switch == Switch::Applied
            {
                *switch = Switch::On;
            }
        }
    }

    pub(super) fn follow(&mut self, decisions: &Decisions, cx: &Circumstances<'_>, report: &mut Report) {
        let before = self.clone();
        let is_followed = |name: &str| entry_name(name).is_ok_and(|path| before.access(path) != Access::Restricted);
        let mut said = Vec::from_iter(decisions.projects.iter().filter(|one| is_followed(&one.name)));
        for decision in &said {
            self.follow_names(decisions, decision, cx, report);
        }
        // A project comes before those below it, which may be exceptions to it.
        said.order_by_cached_key(|one| name_key(path_of(&one.name)));
        for decision in &said {
            self.follow_states(&before, decisions, decision);
        }
        let nothing = Followed {
            site: decisions.site.clone(),
            ..Followed::default()
        };
        for key in said.iter().map(|one| name_key(&one.name)) {
            if self.followed.get(&key) == Some(&nothing) {
                self.followed.remove(&key);
                if covering(&self.followed, &key)
                    .is_some_and(|above| [above.read_only, above.finished] != [Switch::Off; 2])
                {
                    self.followed.insert(key, nothing.clone());
                }
            }
        }
    }

    fn follow_names(
        &mut self,
        decisions: &Decisions,
        decision: &Decision,
        cx: &Circumstances<'_>,
        report: &mut Report,
    ) {
        let name = decision.name.trim();
        let key = name_key(name);
        let mut last = self.followed.remove(&key).unwrap_or_default();
        if !decisions.only_add || last.site.is_empty() {
            last.site.clone_from(&decisions.site);
        }
        if decision.is_restricted {
            self.followed.insert(key, last);
            return;
        }
        // Nothing is unlisted, because people's notes would become personal without a word to anybody here.
        let is_listed = self.list.names_of(name).iter().any(|key| self.list.has_entry(key));
        let may_list = decisions.only_add || last.listed == Switch::Off;
        if decision.is_listed && !is_listed && may_list {
            self.list.add(name);
        }
        last.listed = if decision.is_listed { Switch::On } else { Switch::Off };

        let had_shown_name = self.list.key_of(&decision.shown_name) == self.list.key_of(name);
        for other in &decision.other_names {
            if !self.follow_name(name, other, cx) {
                let key = name_key(other);
                let stray = stray_rules(cx.policies, &key, &self.list.key_of(name), cx.in_use.contains_key(&key));
                let why = match stray.first() {
                    Some(stray) => format!("here {stray}"),
                    None => "this site uses that name otherwise".to_owned(),
                };
                let site = &decisions.site;
                report
                    .warnings
                    .push(format!("{site} also calls {name:?} {other:?}, but {why}"));
            }
        }
        let own_key = self.list.key_of(name);
        if (decision.shown_name != last.shown_name || !had_shown_name)
            && let Ok(shown) = plain_name("shown_name", &decision.shown_name)
        {
            if self.list.key_of(shown) == own_key {
                self.shown_names.insert(own_key, shown.to_owned());
            }
            last.shown_name = shown.to_owned();
        }

        let own = self.list.description(name);
        let is_news = if decisions.only_add {
            own.is_empty() && !decision.description.is_empty()
        } else {
            decision.description != last.description && (!decision.description.is_empty() || own == last.description)
        };
        if is_news && self.describe(name, &decision.description).is_ok() {
            last.description.clone_from(&decision.description);
        }
        self.followed.insert(key, last);
    }

    /// Returns false for a name that this site uses for something else. Its notes would start to cross, or get other readers.
    fn follow_name(&mut self, name: &str, other: &str, cx: &Circumstances<'_>) -> bool {
        let (Ok(name), Ok(other)) = (plain_name("name", name), plain_name("name", other)) else {
            return false;
        };
        if self.list.key_of(other) == self.list.key_of(name) {
            return true;
        }
        // A name that only a pattern of this site's own list covers is meant for its local work too.
        let is_local = self.knows(other) || (!self.list.has_entry("*") && self.list.admits(other));
        if self.access(other) == Access::Restricted || (is_local && self.check_joinable(name, other, cx).is_err()) {
            return false;
        }
        self.add_name(name, other, cx, &mut Report::default()).is_ok()
    }

    fn follow_states(&mut self, before: &Self, decisions: &Decisions, decision: &Decision) {
        let key = name_key(&decision.name);
        let Ok(path) = entry_name(&decision.name) else { return };
        let Followed {
            mut read_only,
            mut finished,
            ..
        } = covering(&before.followed, &key).cloned().unwrap_or_default();
        let entry = before.own_entry(path);
        let mut is_read_only = entry.access == Access::ReadOnly;
        if decision.is_read_only || !(decisions.only_add || decision.is_restricted) {
            // An invitation of release 0.6.0 made projects read-only without members, and left no record of that.
            let was_invited = read_only == Switch::Off && decision.is_read_only && entry.members.is_empty();
            is_read_only = read_only.turn(decision.is_read_only, is_read_only && !was_invited);
        }
        let access = if is_read_only { Access::ReadOnly } else { Access::Open };
        if self.access(path) != access && self.access(path) != Access::Restricted {
            let kept = if is_read_only { entry } else { Entry::default() };
            for key in self.list.names_of(path) {
                self.put_entry(
                    &key,
                    path,
                    Entry {
                        access,
                        pattern: None,
                        ..kept.clone()
                    },
                );
            }
        }
        if !decisions.only_add {
            let is_finished = finished.turn(decision.is_finished || decision.is_restricted, before.is_finished(path));
            if self.is_finished(path) != is_finished {
                self.set_finished(path, is_finished);
                self.spare_restricted(before, path);
            }
        }
        if let Some(last) = self.followed.get_mut(&key) {
            last.read_only = read_only;
            last.finished = finished;
        }
    }

    /// What this site restricts is its own, also below a name that another site has finished.
    fn spare_restricted(&mut self, before: &Self, path: &str) {
        for root in self.list.names_of(path) {
            for key in crate::governance::members::keys_below(&before.entries.0, &root) {
                if before.access(key) == Access::Restricted && !before.is_finished(key) && self.is_finished(key) {
                    self.set_finished(key, false);
                }
            }
        }
    }
}
