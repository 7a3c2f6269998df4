//! The audit events of a policy that changes the members of projects. They name the project, as the policy itself does.

use std::collections::BTreeSet;

use super::Writer;
use crate::base::time::Millis;
use crate::governance::audit::{Activity, Chain, RESOURCE_IDS_MAX};
use crate::governance::members::{Entry, Member, Projects};
use crate::state::command::{self, Command};
use crate::state::tables::{ReadTables, Tables, typed};

const MEMBERS_CHANGED: &str = "project.members.changed";
const ACCESS_CHANGED: &str = "project.access.changed";
/// Members of one event. More take further events, so that none goes unnamed.
const MEMBERS_PER_EVENT: usize = RESOURCE_IDS_MAX - 1;

/// Must be called before the command is executed.
pub(in crate::apply) fn activities(tables: &dyn ReadTables, command: &Command) -> Vec<Activity> {
    let Command::SetPolicy(tenant, policy) = command else {
        return Vec::new();
    };
    let before = Projects::of(&typed::tenant_policy(tables, tenant));
    let after = Projects::of(policy);
    let keys = BTreeSet::from_iter(before.entries().chain(after.entries()).map(|(key, _)| key));
    let open = Entry::default();
    let mut activities = Vec::new();
    for key in keys {
        let [old, new] = [&before, &after].map(|projects| projects.nearest(key).map_or(&open, |(_, entry)| entry));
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

pub(in crate::apply) fn record(
    tables: &mut dyn Tables,
    now: Millis,
    entry: &command::Entry,
    activities: Vec<Activity>,
) {
    let Command::SetPolicy(tenant, _) = &entry.command else {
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
