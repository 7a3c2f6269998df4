//! The audit events of a policy that changes the administrators, or the members, names or states of projects. They name the person or the project,
//! as the policy itself does.

use std::collections::BTreeSet;

use super::Writer;
use crate::base::format::FormatVersion;
use crate::base::time::Millis;
use crate::governance::audit::{Activity, Chain, RESOURCE_IDS_MAX};
use crate::governance::members::{Entry, Member};
use crate::governance::policy::Policy;
use crate::governance::projects::{Projects, path_of};
use crate::state::command::{self, ClusterCommand, Command};
use crate::state::tables::{ReadTables, Tables, typed};

/// The setting that has the IDs of the people who were promoted.
const ADMINISTRATORS: &str = "people.administrators";
const MEMBERS_CHANGED: &str = "project.members.changed";
const ACCESS_CHANGED: &str = "project.access.changed";
/// Members of one event. More take further events, so that none goes unnamed.
const MEMBERS_PER_EVENT: usize = RESOURCE_IDS_MAX - 1;

/// Must be called before the command is executed.
pub(in crate::apply) fn activities(tables: &dyn ReadTables, command: &Command) -> Vec<Activity> {
    let Command::Cluster(ClusterCommand::SetPolicy(tenant, policy)) = command else {
        return Vec::new();
    };
    let earlier = typed::tenant_policy(tables, tenant);
    let before = Projects::of_tenant(&earlier);
    let after = Projects::of_tenant(policy);
    let mut activities = of_names_and_states(&before, &after);
    if typed::format(tables) >= FormatVersion::NINTH {
        activities.extend(of_administrators(&earlier, policy));
    }
    let keys = BTreeSet::from_iter(
        before
            .entries()
            .iter()
            .chain(after.entries().iter())
            .map(|(key, _)| key),
    );
    let open = Entry::default();
    for key in keys {
        let [old, new] =
            [&before, &after].map(|projects| projects.entries().nearest(key).map_or(&open, |(_, entry)| entry));
        if old.access != new.access {
            let changed = Activity::new(ACCESS_CHANGED, "update", "project");
            activities.push(changed.on([key]).count(new.access.word(), 1));
        }
        // Confirming a suspended project admits each of its members anew.
        let admitted = |entry: &Entry| {
            let members = entry.members.iter().filter(|_| !entry.is_suspended);
            BTreeSet::from_iter(members.cloned())
        };
        let added = &admitted(new) - &admitted(old);
        let removed = &old.members - &new.members;
        for (action, members) in [("create", added), ("delete", removed)] {
            let members: Vec<Member> = members.into_iter().collect();
            for some in members.chunks(MEMBERS_PER_EVENT) {
                activities.push(Activity::new(MEMBERS_CHANGED, action, "project").on([key]).on(some));
            }
        }
    }
    activities
}

fn of_administrators(before: &Policy, after: &Policy) -> Vec<Activity> {
    let [old, new] = [before, after].map(|policy| {
        let found = policy.find_texts(ADMINISTRATORS, "");
        BTreeSet::from_iter(found.into_iter().flat_map(|(_, ids)| ids))
    });
    let mut activities = Vec::new();
    for (event, people) in [("person.promoted", &new - &old), ("person.demoted", &old - &new)] {
        activities.extend(
            people
                .into_iter()
                .map(|id| Activity::new(event, "update", "person").on([id])),
        );
    }
    activities
}

/// Only a policy of format 9 has these settings.
fn of_names_and_states(before: &Projects, after: &Projects) -> Vec<Activity> {
    let names = before.names().into_iter().chain(after.names());
    let mut activities = Vec::new();
    for key in BTreeSet::from_iter(names.map(|name| after.list().key_of(path_of(name)))) {
        if before.shown_name(&key) != after.shown_name(&key) {
            activities.push(Activity::new("project.renamed", "update", "project").on([&key]));
        }
        if before.is_finished(&key) != after.is_finished(&key) {
            let event = if after.is_finished(&key) {
                "project.finished"
            } else {
                "project.resumed"
            };
            activities.push(Activity::new(event, "update", "project").on([&key]));
        }
    }
    activities
}

pub(in crate::apply) fn record(
    tables: &mut dyn Tables,
    now: Millis,
    entry: &command::Entry,
    activities: Vec<Activity>,
) {
    let Command::Cluster(ClusterCommand::SetPolicy(tenant, _)) = &entry.command else {
        return;
    };
    if activities.is_empty() {
        return;
    }
    let mut writer = Writer::open(tables, tenant, Chain::Control, now);
    for mut activity in activities {
        activity.actor.clone_from(&entry.principal.0);
        writer.append(activity);
    }
    writer.finish();
}
