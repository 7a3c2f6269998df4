//! Tells an administrator what a change of projects means at the other sites.

use std::collections::BTreeSet;

use waggle_domain::base::id::TenantId;
use waggle_domain::federation::{OfficeRole, Share, Sharing};
use waggle_domain::governance::members::Access;
use waggle_domain::governance::projects::{Edit, Projects, path_of};
use waggle_federation::Directory;

use super::projects::Edited;
use super::terms::quoted;

#[derive(Default)]
pub(super) struct Effects {
    /// Those to which a project has stopped or started crossing.
    pub(super) sites: BTreeSet<String>,
    pub(super) sentences: Vec<String>,
}

/// One peer, and one project that its rules cover.
struct Crossing<'a> {
    tenant: &'a TenantId,
    own_site: &'a str,
    peer: &'a str,
    sharing: &'a Sharing,
    share: Share,
    /// The name under which it is stored, which every site knows.
    name: &'a str,
    before: &'a Projects,
    after: &'a Projects,
}

pub(super) fn effects(directory: &Directory, tenant: &TenantId, edited: &Edited, edits: &[Edit]) -> Effects {
    let Edited { before, after, .. } = edited;
    let names = BTreeSet::from_iter(
        edits
            .iter()
            .filter_map(Edit::name)
            .map(|name| after.list().resolve(name.trim())),
    );
    let mut effects = Effects::default();
    let mut unreached = BTreeSet::new();
    for peer in directory.sites.peers.iter().map(|peer| peer.name.as_str()) {
        let sharing = directory.sharing(tenant, peer);
        for name in names.iter().filter(|_| sharing.rules().next().is_some()) {
            // Rows keep their key, so a new name makes nothing cross.
            let keys = before.list().names_of(path_of(name));
            let share = Share::from_bits(keys.iter().fold(0, |bits, key| bits | sharing.by_rules_at(key).bits()));
            let [was_restricted, is_restricted] =
                [before, after].map(|projects| projects.access(path_of(name)) == Access::Restricted);
            if !share.send && !share.receive {
                unreached.extend(
                    (!is_restricted && !before.list().admits(name) && after.list().admits(name)).then_some(peer),
                );
                continue;
            }
            if was_restricted != is_restricted && share.send {
                effects.sites.insert(peer.to_owned());
            }
            let own_site = &directory.sites.name;
            let crossing = Crossing {
                tenant,
                own_site,
                peer,
                sharing: &sharing,
                share,
                name,
                before,
                after,
            };
            match (was_restricted, is_restricted) {
                (true, true) => {}
                (false, true) => effects.sentences.push(crossing.of_restriction()),
                (_, false) => effects.sentences.extend(crossing.of_settings()),
            }
        }
    }
    if !unreached.is_empty() {
        let peers = Vec::from_iter(unreached).join(", ");
        effects.sentences.push(format!(
            "a project crosses to {peers} only if `waggle site share` covers it at both sites"
        ));
    }
    effects
}

impl Crossing<'_> {
    fn follows(&self) -> bool {
        self.sharing.role() == Some(OfficeRole::Branch) && self.sharing.main_office().is_none()
    }

    fn command(&self, verb: &str, rest: &str) -> String {
        format!(
            "`waggle project {verb} {}{rest} --tenant-id {}`",
            quoted(self.name),
            self.tenant
        )
    }

    fn of_restriction(&self) -> String {
        let Self {
            tenant,
            own_site,
            peer,
            name,
            ..
        } = self;
        let shown = self.after.shown(name);
        let state = if self.follows() {
            "which takes no new text"
        } else {
            "and its people still write there"
        };
        let pattern = quoted(format!("{}/*", path_of(name)));
        format!(
            "{shown:?} has its one home at this site, so invite its members here. Everybody at {peer} still reads any copy, {state}; \
             `waggle site evict {own_site} {pattern} --tenant-id {tenant}` at {peer} removes what this site wrote"
        )
    }

    fn of_settings(&self) -> Vec<String> {
        let Self {
            peer,
            name,
            before,
            after,
            ..
        } = *self;
        let path = path_of(name);
        let shown = after.shown(name);
        let still_writes =
            |command: String| format!("people at {peer} still write to {shown:?}; {}", self.remedy(&command));
        let mut sentences = Vec::new();
        if before.access(path) != Access::ReadOnly && after.access(path) == Access::ReadOnly {
            sentences.push(still_writes(self.command("add", " --members NAMES --everybody-reads")));
        }
        if !before.is_finished(path) && after.is_finished(path) {
            sentences.push(still_writes(self.command("finish", "")));
        }
        let [old_names, new_names] = [before, after].map(|projects| projects.list().names_of(name));
        if before.shown_name(name) != after.shown_name(name) || old_names != new_names {
            let new_name = after
                .shown_name(name)
                .or(new_names.last().map(String::as_str))
                .unwrap_or(name);
            let command = self.command("rename", &format!(" {}", quoted(new_name)));
            sentences.push(format!(
                "the new name does not cross to {peer}; run {command} there too"
            ));
        }
        let is_lifted = (before.access(path) == Access::ReadOnly && after.access(path) == Access::Open)
            || (before.is_finished(path) && !after.is_finished(path));
        if is_lifted && self.sharing.is_office() {
            sentences.push(format!("{peer} keeps its own settings for {shown:?}"));
        }
        if self.follows() && !sentences.is_empty() {
            let exception = if is_lifted {
                ", unless its own administrators have also closed the project"
            } else {
                ""
            };
            sentences = vec![format!(
                "{peer} follows this change of {shown:?} within seconds, or when its link is up again{exception}"
            )];
        }
        if before.list().admits(name) && !after.list().admits(name) && !after.is_finished(path) {
            sentences.push(still_writes(self.command("remove", "")));
        }
        sentences
    }

    fn remedy(&self, command: &str) -> String {
        let Self { tenant, peer, name, .. } = self;
        if self.sharing.is_office() {
            return format!("run {command} there too");
        }
        if !self.share.receive {
            return "nothing of that arrives here".to_owned();
        }
        let name = quoted(name);
        if !self.share.send {
            return format!("`waggle site unshare {peer} {name} --tenant-id {tenant}` keeps that from arriving here");
        }
        format!("`waggle site share {peer} {name} --direction send --tenant-id {tenant}` keeps that from arriving here")
    }
}
