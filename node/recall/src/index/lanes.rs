//! The best candidates by keyword, or by embedding, over all segments of a search.

use super::TenantIndex;
use super::search::Found;
use crate::rank::Tuning;

/// One segment's share of the best candidates.
#[derive(Clone, Default)]
pub(super) struct Lane {
    pub(super) found: Found,
    /// So many of the first are among the very best, whose neighbours become candidates too.
    pub(super) leading: usize,
}

/// Cuts what each segment found to the best of all.
pub(super) fn best(indexes: &[&TenantIndex], mut found: Vec<Found>, tuning: &Tuning) -> Vec<Lane> {
    if let [only] = found.as_mut_slice() {
        return vec![Lane {
            found: std::mem::take(only),
            leading: tuning.neighbours_of,
        }];
    }
    let mut lanes = vec![Lane::default(); found.len()];
    let all = ranked(indexes, found.iter(), tuning.candidates_per_lane.max(1));
    for (rank, (segment, one)) in all.into_iter().enumerate() {
        lanes[segment].found.push(one);
        lanes[segment].leading += usize::from(rank < tuning.neighbours_of);
    }
    lanes
}

/// Best first, each with the number of its segment.
pub(super) fn ranked<'a>(
    indexes: &[&TenantIndex],
    found: impl Iterator<Item = &'a Found>,
    most: usize,
) -> Vec<(usize, (f32, u32))> {
    let numbered = found
        .enumerate()
        .flat_map(|(segment, found)| found.iter().map(move |one| (segment, *one)));
    let mut all: Vec<(usize, (f32, u32))> = numbered.collect();
    let age = |(segment, (_, slot)): &(usize, (f32, u32))| indexes[*segment].columns.age(*slot);
    let order =
        |a: &(usize, (f32, u32)), b: &(usize, (f32, u32))| b.1.0.total_cmp(&a.1.0).then_with(|| age(a).cmp(&age(b)));
    if all.len() > most {
        all.select_nth_unstable_by(most, order);
        all.truncate(most);
    }
    all.sort_unstable_by(order);
    all
}
