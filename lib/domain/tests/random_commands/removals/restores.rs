//! The steps that read a backup: a rollback, its switch, and the recovery of a cluster.

use std::collections::BTreeSet;
use std::convert::Infallible;

use proptest::prelude::*;
use waggle_domain::apply::restore::{self, Sweep};
use waggle_domain::federation::site_of;
use waggle_domain::query::invariant;
use waggle_domain::query::tenant_restore::{effective, later, pages};
use waggle_domain::state::recovery::RecoveryStep;
use waggle_domain::state::tables::typed::TenantRows;

use super::{Fault, Run, ids, leader, memories, tenant};

impl Run {
    pub(super) fn restore(&mut self, site: usize) {
        let Some(mut backup) = self.backups[site].clone() else {
            return;
        };
        let (saved, before, is_settled) = (ids(&backup), memories(&self.sites.models[site]), self.is_settled());
        for memory in before
            .iter()
            .filter(|memory| site_of(&memory.author).is_none() && !saved.contains(&memory.id))
        {
            self.kept.remove(&memory.id);
        }
        // Without the erased author, the backup may lack them.
        self.kept = &self.kept - &self.named;
        let mut due = BTreeSet::new();
        if is_settled && !self.has_searched {
            let own = memories(&backup)
                .into_iter()
                .filter(|memory| site_of(&memory.author).is_none());
            due.extend(
                own.map(|memory| memory.id)
                    .filter(|id| self.sites.world.memories.contains(id) && !self.named.contains(id)),
            );
            let shared = Vec::from_iter(due.iter().filter(|id| self.peer_takes_back(site, **id)));
            self.kept.extend(shared);
        }
        if self.fault != Fault::RestoreIgnoresErasures {
            leader::repeat_erasures(self.sites.rows(site), &mut backup);
        }
        if self.fault == Fault::RetentionRunsOnTheBackup {
            std::mem::swap(&mut self.sites.models[site], &mut backup);
            saved.iter().for_each(|id| self.expire(site, *id));
            std::mem::swap(&mut self.sites.models[site], &mut backup);
        }
        self.sites.world.counter += 1;
        let list = self.sites.world.counter as u64 * 1_000;
        self.recovery(site, RecoveryStep::Begin(list));
        let Ok(()) = pages::<Infallible>(TenantRows::new(&backup, &tenant()), &mut |mut page| {
            let rows = self.sites.rows(site);
            let (removals, _) = later(rows, &page, None, rows.last_stamp().wall, 10_000);
            if self.fault != Fault::RestoreIgnoresErasures {
                leader::screen(rows, &mut page);
            }
            let differences = removals
                .into_iter()
                .chain(page.contents)
                .filter_map(|one| effective(rows, one, false))
                .collect();
            self.recovery(site, RecoveryStep::Stage(list, differences));
            Ok(())
        });
        self.switch(site, list);
        assert!(
            due.is_subset(&ids(&self.sites.models[site])),
            "lost in a restore: some of {due:?}"
        );
    }

    pub(super) fn switch(&mut self, site: usize, list: u64) {
        let before = ids(&self.sites.models[site]);
        self.recovery(
            site,
            RecoveryStep::Switch {
                list,
                keeps_later: false,
            },
        );
        for id in &before {
            assert!(!self.is_gone(site, *id), "lost: a rollback has destroyed {id}");
        }
        self.returned[site].extend(&ids(&self.sites.models[site]) - &before);
    }

    /// Builds a new cluster from a site's backup and its present erasure records, beside the site.
    pub(super) fn recover(&self, site: usize) -> Result<(), TestCaseError> {
        let Some(backup) = &self.backups[site] else {
            return Ok(());
        };
        let (mut new, tenant, live) = (backup.clone(), tenant(), self.sites.rows(site));
        leader::repeat_erasures(live, &mut new);
        let Ok(()) = restore::erasures::<Infallible>(&self.sites.models[site], &tenant, &mut |key, row| {
            restore::replay(&mut new, live.last_stamp(), key, row);
            Ok(())
        });
        let mut next = Some(Sweep::START);
        while let Some(at) = next {
            next = restore::sweep(&mut new, live.last_stamp(), &tenant, &at);
        }
        prop_assert_eq!(invariant::check(new.rows()), []);
        let place = |rows: TenantRows<'_>, id| (rows.memory(id).is_some(), rows.trash_entry(id).is_some());
        if !self.has_searched {
            self.assert_erased(&new)?;
        }
        for id in &ids(backup) - &self.named {
            prop_assert_eq!(
                place(TenantRows::new(&new, &tenant), id),
                place(live, id),
                "{} is elsewhere after a recovery",
                id
            );
        }
        Ok(())
    }
}
