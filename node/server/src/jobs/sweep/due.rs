//! Counts what a sweep would do, without doing it.

use waggle_domain::base::id::TurnId;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::policy::Policies;
use waggle_domain::graph::transcript::settings;
use waggle_domain::graph::transcript::storage::{Queue, TurnInfo};
use waggle_domain::query::turns::has_expired;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::SweepReport;

/// Rows that one count reads in a shard. Beyond it the result is a lower bound.
pub(crate) const DUE_COUNT_MAX: usize = 100_000;
const PAGE: usize = 64;

fn ages(policies: &Policies, turn: &waggle_domain::graph::transcript::Turn) -> bool {
    settings::ages(policies, &waggle_domain::base::scope::namespace_of(&turn.scope.project))
}

/// Whether some namespace lets turns age once their memories have expired.
pub(super) fn ages_expired(policies: &Policies) -> bool {
    let values = [&policies.tenant, &policies.cluster].map(|policy| policy.settings.get(settings::AGE_EXPIRED));
    values.into_iter().flatten().flatten().any(|(_, flag)| *flag == 1)
}

/// The turns in the page after `after` that are to be archived for that reason, and the last turn of the page.
pub(super) fn expired_after(
    rows: TenantRows<'_>,
    policies: &Policies,
    now: Millis,
    after: Option<TurnId>,
) -> (Vec<TurnId>, Option<TurnId>) {
    let page = rows.turns_without_body(after, PAGE);
    let expired = page.iter().filter(|(turn, info)| {
        info.as_ref().is_some_and(|info| info.archived_at.is_none())
            && ages(policies, turn)
            && has_expired(rows, policies, turn, now)
    });
    (
        expired.map(|(turn, _)| turn.id).collect(),
        page.last().map(|(turn, _)| turn.id),
    )
}

/// Adds a tenant's due turns to `report`, and takes the rows that it read from `budget`.
pub(crate) fn count_due(
    rows: TenantRows<'_>,
    policies: &Policies,
    now: Millis,
    budget: &mut usize,
    report: &mut SweepReport,
) {
    if !settings::any_ages(policies) {
        return;
    }
    report.ageing = true;
    for (namespace, _) in rows.transcript_totals() {
        if !settings::ages(policies, &namespace) {
            continue;
        }
        let mut due = |queue: Queue| {
            let cutoff = queue.cutoff(policies, &namespace, now).unwrap_or(Millis(i64::MIN));
            let entries = rows.queued(queue, &namespace, Millis(i64::MIN)..cutoff, *budget);
            *budget = budget.saturating_sub(entries.len());
            entries
        };
        report.archived += due(Queue::Archive).len() as u64;
        for entry in due(Queue::Prune) {
            report.pruned += 1;
            report.pruned_bytes += entry.size;
        }
    }
    let (mut unindexed, mut after) = (rows.unindexed_turns(), None);
    while unindexed > 0 && *budget > 0 {
        let page = rows.turns_without_body(after, PAGE);
        let Some((last, _)) = page.last() else { break };
        after = Some(last.id);
        *budget = budget.saturating_sub(page.len());
        for (turn, _) in page.iter().filter(|(_, info)| info.is_none()) {
            unindexed = unindexed.saturating_sub(1);
            report.archived +=
                u64::from(ages(policies, turn) && TurnInfo::of(turn).is_due(Queue::Archive, policies, now));
        }
    }
    let mut after = None;
    while ages_expired(policies) && *budget > 0 {
        let (expired, last) = expired_after(rows, policies, now, after);
        if last.is_none() {
            break;
        }
        (after, *budget) = (last, budget.saturating_sub(PAGE));
        report.archived += expired.len() as u64;
    }
    report.more |= *budget == 0;
}
