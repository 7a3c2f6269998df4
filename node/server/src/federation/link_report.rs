//! Tells an operator what a change of share rules does on a link, by comparing the rules before and after it.

use std::collections::BTreeSet;

use waggle_domain::base::id::TenantId;
use waggle_domain::federation::{Share, Sharing};
use waggle_domain::governance::members::Access;
use waggle_domain::governance::policy::Pattern;
use waggle_domain::governance::projects::{Projects, path_of};
use waggle_domain::governance::repositories::ALL;
use waggle_proto::wire::site::{Feed, Planned};

use super::Site;
use super::overlap::{self, Side};
use super::terms::quoted;

/// The names in one warning.
const NAMES_MAX: usize = 20;

fn share_of(sharing: &Sharing, name: &str) -> Share {
    if name == ALL {
        return sharing.of_team();
    }
    if name.ends_with('*') && !sharing.excludes(path_of(name)) {
        return sharing
            .covering(&Pattern::from_stored(name.to_owned()))
            .unwrap_or_default();
    }
    sharing.of_project(path_of(name))
}

fn listed(projects: &Projects, names: &[&str]) -> String {
    let shown = BTreeSet::from_iter(names.iter().map(|name| quoted(projects.shown(name))));
    let mut text = Vec::from_iter(shown.iter().take(NAMES_MAX).map(String::as_str)).join(", ");
    if shown.len() > NAMES_MAX {
        text += &format!(" and {} more", shown.len() - NAMES_MAX);
    }
    text
}

/// `outbound` is what is stored here and may leave afterwards.
pub(super) fn changes(
    projects: &Projects,
    peer: &str,
    before: &Sharing,
    after: &Sharing,
    outbound: &[Planned],
) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut starting = Vec::from_iter(outbound.iter().map(|planned| planned.project.as_str()));
    starting.retain(|name| !name.is_empty() && !share_of(before, name).send);
    // On a new link everything starts to cross, which the table of stored data shows.
    if !starting.is_empty() && before.rules().next().is_some() {
        warnings.push(format!(
            "these projects stayed here so far, and start to cross to {peer}: {}. To keep one here, run `waggle site unshare {peer} \
             NAME`",
            listed(projects, &starting)
        ));
    }

    // An office makes the project read-only too.
    let mut changeable = Vec::new();
    for (key, entry) in after.entries().iter().filter(|_| !after.is_office()) {
        if entry.access == Access::ReadOnly && after.by_rules_at(key).receive && !before.by_rules_at(key).receive {
            changeable.push(entry.name.as_str());
        }
    }
    if !changeable.is_empty() {
        warnings.push(format!(
            "only members write in {} here, but what anybody changes at {peer} arrives too; share with `--direction send` to prevent that",
            listed(projects, &changeable)
        ));
    }
    warnings
}

/// The sites that get these names from here as a peer does, but not what the other wrote.
#[derive(Default)]
pub(super) struct MissingTransit {
    /// The peer misses their notes.
    pub(super) sources: Vec<String>,
    /// They miss the peer's.
    readers: Vec<String>,
}

impl MissingTransit {
    pub(super) fn advice(&self, site: &str, peer: &str) -> Vec<String> {
        let mut advice = Vec::new();
        if !self.sources.is_empty() {
            advice.push(format!(
                "without --transit, {peer} gets nothing that was written in {}; repeat this with that flag, or later run \
                 `waggle site transit PEER on` at both sites",
                self.sources.join(" or ")
            ));
        }
        for office in &self.readers {
            advice.push(format!(
                "{office} gets nothing that is written in {peer}, until you run `waggle site transit {office} on` here, and its \
                 operator runs `waggle site transit {site} on`"
            ));
        }
        advice
    }
}

impl Site {
    /// Two partners are not meant to read each other, so only links with an office at one end count.
    pub(super) fn missing_transit(
        &self,
        tenant: &TenantId,
        peer: &str,
        after: &Sharing,
        patterns: &[Pattern],
    ) -> MissingTransit {
        let directory = self.directory();
        let mut missing = MissingTransit::default();
        for other in &directory.sites.peers {
            let of_other = directory.sharing(tenant, &other.name);
            if other.name == peer || other.fingerprint.is_empty() || !(after.is_office() || of_other.is_office()) {
                continue;
            }
            let mut names = Vec::from_iter(patterns.iter().map(Pattern::to_string));
            for (narrower, _) in of_other.rules() {
                let name = narrower.to_string();
                if Pattern::covering(&name).any(|wider| patterns.contains(&wider)) {
                    names.push(name);
                }
            }
            let is_cut = |from: &Sharing, to: &Sharing| {
                names.iter().any(|name| {
                    let onward = share_of(to, name);
                    share_of(from, name).receive && onward.send && !onward.transit
                })
            };
            missing
                .sources
                .extend(is_cut(&of_other, after).then(|| other.name.clone()));
            missing
                .readers
                .extend(is_cut(after, &of_other).then(|| other.name.clone()));
        }
        missing
    }

    /// What the peer's operator has yet to do for these patterns to cross, as far as the peer has said.
    pub(super) async fn missing_at_peer(
        &self,
        tenant: &TenantId,
        peer: &str,
        after: &Sharing,
        patterns: &[Pattern],
    ) -> Vec<String> {
        let Some((_, link)) = self.links().await.remove(peer) else {
            return Vec::new();
        };
        let directory = self.directory();
        let ours = Side {
            name: &directory.sites.name,
            sharing: after.clone(),
        };
        let mut feed = Feed {
            tenant: tenant.to_string(),
            ..Feed::default()
        };
        overlap::describe(&mut feed, &ours, peer, &link, &[]);
        let is_about_these = |mismatch: &String| {
            patterns
                .iter()
                .any(|pattern| mismatch.contains(&format!("'{pattern}'")))
        };
        feed.mismatches.retain(is_about_these);
        feed.mismatches
    }
}
