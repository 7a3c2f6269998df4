//! The parts of an erasure and a restore that a leader and the command line do outside apply.

use std::collections::BTreeSet;

use crate::selector::Selector;
use waggle_domain::apply::restore::{erase_page, erased_names};
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::MemoryId;
use waggle_domain::governance::erasure::Target;
use waggle_domain::query::erasure::review::earlier_page;
use waggle_domain::query::erasure::search::{Found, Search};
use waggle_domain::query::erasure::select::Cursor;
use waggle_domain::query::tenant_restore::{Screened, screen_since};
use waggle_domain::state::recovery::RestorePage;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;

pub(super) use waggle_domain::query::ownership::is_evicted;

pub(super) fn select(rows: TenantRows<'_>, selector: Selector<'_>) -> Vec<Target> {
    let (mut targets, mut next) = (Vec::new(), Cursor::parse(""));
    while let Some(cursor) = next {
        next = selector.scan_page(rows, cursor, &mut targets);
    }
    if rows.format() < FormatVersion::FIFTH {
        return [targets, vec![Target::EarlierDeletions]].concat();
    }
    [targets, Search::from(selector).records(rows, [7; 16])].concat()
}

/// What the erasure's report lists.
pub(super) fn report(rows: TenantRows<'_>, selector: Selector<'_>) -> Found {
    let (mut found, mut next) = (Found::default(), Cursor::parse(""));
    while let Some(cursor) = next {
        next = Search::from(selector).scan_page(rows, cursor, &mut found);
    }
    found
}

pub(super) fn review(rows: TenantRows<'_>, selector: Selector<'_>) -> Vec<MemoryId> {
    report(rows, selector).review.into_iter().collect()
}

/// What `erase --status` lists.
pub(super) fn left_to_review(rows: TenantRows<'_>) -> BTreeSet<MemoryId> {
    let (mut found, mut next) = (BTreeSet::new(), Cursor::parse(""));
    while let Some(cursor) = next {
        next = earlier_page(rows, cursor, &mut found);
    }
    found
}

pub(super) fn repeat_erasures(live: TenantRows<'_>, backup: &mut Model) {
    let (records, _) = live.erasure_records(None, usize::MAX);
    let search = Search::Names(erased_names(TenantRows::new(backup, live.tenant()), &records));
    let mut next = Cursor::parse("");
    while let Some(cursor) = next {
        next = erase_page(backup, live.last_stamp(), live.tenant(), &search, cursor, &|_, _| ());
    }
}

pub(super) fn screen(rows: TenantRows<'_>, page: &mut RestorePage) -> Screened {
    let searched_at = Some(rows.retention().unmarked_until()).filter(|at| *at > page.searched_at);
    screen_since(rows, page, searched_at, None)
}
