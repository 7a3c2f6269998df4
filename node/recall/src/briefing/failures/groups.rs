//! Groups failures by their error, and within that by what the agent said about them. Only the rarity of shared terms decides
//! whether two explanations agree.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use waggle_domain::base::order::Order as _;

use super::attempt::Attempt;

/// The cosine from which two explanations agree.
const AGREEMENT: f32 = 0.4;
/// An explained failure is dropped after this many days, and a bare one after this many other conversations.
const DAYS_MAX: f32 = 14.0;
const CONVERSATIONS_MAX: usize = 40;
/// An occurrence counts half after this many days, and after this many other conversations.
const HALF_LIFE: (f32, f32) = (7.0, 80.0);
/// The newest occurrences of one error whose explanations are compared.
const COMPARED_MAX: usize = 40;

pub(super) struct Episode<'a> {
    pub(super) conversation: u64,
    /// Its age.
    pub(super) days: f32,
    pub(super) attempts: &'a [Attempt],
}

pub(super) struct Group {
    pub(super) error: u64,
    /// The episode and the command to quote.
    pub(super) episode: usize,
    pub(super) position: usize,
    pub(super) is_explained: bool,
    pub(super) conversations: usize,
    /// The episode in which it last occurred.
    pub(super) latest: usize,
    weight: f32,
}

struct Occurrence<'a> {
    episode: usize,
    position: usize,
    /// Its conversation. The most recent is 0.
    rank: usize,
    days: f32,
    attempt: &'a Attempt,
}

/// The squared weight of each term of the explanations.
struct Rarity(HashMap<u32, f32>);

impl Rarity {
    fn of(episodes: &[Episode<'_>]) -> Self {
        let explained = episodes
            .iter()
            .flat_map(|episode| episode.attempts)
            .filter(|one| !one.terms.is_empty());
        let (total, mut weights) = (explained.clone().count() as f32, HashMap::new());
        explained
            .flat_map(|one| &one.terms)
            .for_each(|term| *weights.entry(*term).or_insert(0.0) += 1.0);
        weights
            .values_mut()
            .for_each(|weight: &mut f32| *weight = (total / *weight).ln_1p().powi(2));
        Self(weights)
    }

    fn sum<'a>(&self, terms: impl Iterator<Item = &'a u32>) -> f32 {
        terms.filter_map(|term| self.0.get(term)).sum()
    }

    fn agree(&self, one: &[u32], other: &[u32]) -> bool {
        let shared = self.sum(one.iter().filter(|term| other.binary_search(term).is_ok()));
        shared > 0.0 && shared >= AGREEMENT * (self.sum(one.iter()) * self.sum(other.iter())).sqrt()
    }
}

/// The groups that two conversations share, most frequent first. The episodes are newest first.
pub(super) fn recurring(episodes: &[Episode<'_>]) -> Vec<Group> {
    let (mut ranks, mut by_error) = (HashMap::new(), BTreeMap::<u64, Vec<Occurrence<'_>>>::new());
    for (number, episode) in episodes.iter().enumerate() {
        let next = ranks.len();
        let (rank, days) = (
            *ranks.entry(episode.conversation).or_insert(next),
            episode.days.max(0.0),
        );
        for (position, attempt) in episode.attempts.iter().enumerate().rev() {
            if let Some(error) = attempt.error {
                by_error.entry(error).or_default().push(Occurrence {
                    episode: number,
                    position,
                    rank,
                    days,
                    attempt,
                });
            }
        }
    }
    by_error.retain(|_, all| conversations(all.iter()) > 1 && !has_passed(episodes, &all[0]));
    let (rarity, mut groups) = (Rarity::of(episodes), Vec::new());
    for (error, all) in &by_error {
        let explained = explained(*error, all, &rarity);
        let last = &all[0];
        if explained.is_empty() && last.attempt.stands_alone && last.rank < CONVERSATIONS_MAX {
            groups.push(group(*error, &Vec::from_iter(all), last, false));
        }
        groups.extend(explained);
    }
    groups.order_by(|a, b| b.is_explained.cmp(&a.is_explained).then(b.weight.total_cmp(&a.weight)));
    // One cause may show in several errors.
    let mut said: Vec<&[u32]> = Vec::new();
    groups.retain(|group| {
        let terms = &episodes[group.episode].attempts[group.position].terms;
        let is_new = !group.is_explained || said.iter().all(|earlier| !rarity.agree(earlier, terms));
        said.extend((is_new && group.is_explained).then_some(&**terms));
        is_new
    });
    groups
}

fn conversations<'a>(occurrences: impl Iterator<Item = &'a Occurrence<'a>>) -> usize {
    occurrences.map(|one| one.rank).collect::<BTreeSet<_>>().len()
}

/// Whether the command has since passed in two other conversations, without failing there first.
fn has_passed(episodes: &[Episode<'_>], last: &Occurrence<'_>) -> bool {
    let (mut passed, mut failed) = (BTreeSet::new(), BTreeSet::from([episodes[last.episode].conversation]));
    for episode in episodes[..last.episode]
        .iter()
        .filter(|_| last.attempt.command.is_some())
    {
        for attempt in episode
            .attempts
            .iter()
            .filter(|attempt| attempt.command == last.attempt.command)
        {
            if attempt.has_failed { &mut failed } else { &mut passed }.insert(episode.conversation);
        }
    }
    passed.difference(&failed).count() > 1
}

/// A group for each explanation on which two conversations agree, quoting the one that agrees with most.
fn explained(error: u64, all: &[Occurrence<'_>], rarity: &Rarity) -> Vec<Group> {
    let all: Vec<&Occurrence<'_>> = all
        .iter()
        .filter(|one| !one.attempt.terms.is_empty())
        .take(COMPARED_MAX)
        .collect();
    let mut near = vec![Vec::new(); all.len()];
    for (a, one) in all.iter().enumerate() {
        for (b, _) in all
            .iter()
            .enumerate()
            .take(a)
            .filter(|(_, other)| rarity.agree(&one.attempt.terms, &other.attempt.terms))
        {
            near[a].push(b);
            near[b].push(a);
        }
        near[a].push(a);
    }
    let mut groups = Vec::new();
    loop {
        let count = |at: &usize| conversations(near[*at].iter().map(|other| all[*other]));
        let Some(best) = (0..all.len()).rev().max_by_key(count).filter(|best| count(best) > 1) else {
            return groups;
        };
        let taken = near[best].clone();
        let members: Vec<&Occurrence<'_>> = taken.iter().map(|at| all[*at]).collect();
        groups.extend((members[0].days <= DAYS_MAX).then(|| group(error, &members, all[best], true)));
        for (at, others) in near.iter_mut().enumerate() {
            others.retain(|other| !taken.contains(other) && !taken.contains(&at));
        }
    }
}

/// The members are newest first.
fn group(error: u64, members: &[&Occurrence<'_>], quoted: &Occurrence<'_>, is_explained: bool) -> Group {
    let days: BTreeMap<usize, f32> = members.iter().rev().map(|one| (one.rank, one.days)).collect();
    let weight = |(rank, days): (&usize, &f32)| 0.5_f32.powf((days / HALF_LIFE.0).max(*rank as f32 / HALF_LIFE.1));
    Group {
        error,
        episode: quoted.episode,
        position: quoted.position,
        is_explained,
        conversations: days.len(),
        latest: members[0].episode,
        weight: days.iter().map(weight).sum(),
    }
}
