//! The lines of a project that have come or gone lately.

use waggle_domain::base::time::Millis;
use waggle_domain::graph::memory::Memory;

use super::has_wider_copy;
use super::summary::{Class, Summary};
use crate::index::StateFilter;
use crate::pipeline::{Request, Source, current_in_scope};
use crate::project::{Candidate, ranked, select};

const RETIRED_MAX: usize = 50;
const RETIRED_AGE_MAX: i64 = 30 * Millis::DAY;
/// More than a team's agents store during one episode.
const RULES_MAX: usize = 200;

fn current_or_ended(source: Source<'_>, request: &Request, is_wanted: &dyn Fn(&Summary) -> bool) -> Vec<Candidate> {
    let mut filter = current_in_scope(source, request);
    filter.state = StateFilter::At {
        at: request.now,
        closed: true,
        scheduled: false,
    };
    select(source.rows, source.index, &filter, is_wanted)
}

/// The last 50 lines that were retired or replaced within 30 days, latest first.
pub fn recently_retired(source: Source<'_>, request: &Request) -> Vec<Memory> {
    let since = request.now.plus(-RETIRED_AGE_MAX).0;
    let mut all = current_or_ended(source, request, &|summary| {
        summary.weight > 0 && summary.has_ended(request.now) && summary.valid_to >= Some(since)
    });
    all.retain(|line| !has_wider_copy(source, line));
    let latest = ranked(&all, &|summary| Some((0, summary.valid_to?))).into_iter();
    latest
        .filter_map(|line| source.rows.memory(line.id))
        .take(RETIRED_MAX)
        .collect()
}

/// The lines that may have been stored or repeated since a moment, oldest change first. They may have ended since.
pub fn stored_since(source: Source<'_>, request: &Request, since: Millis) -> Vec<Memory> {
    let all = current_or_ended(source, request, &|summary| {
        summary.updated_at >= since.0
            && matches!(summary.class(), Class::Stored | Class::Pinned)
            && !summary.is_imported
    });
    let oldest = ranked(&all, &|summary| Some((0, summary.updated_at.saturating_neg()))).into_iter();
    oldest
        .filter_map(|rule| source.rows.memory(rule.id))
        .take(RULES_MAX)
        .collect()
}
