//! Finds the statements of a list that are on one subject.

use std::collections::BTreeMap;

use crate::text::word_terms;

/// A term that more statements have names no subject. This also bounds a group.
const STATEMENTS_MAX: usize = 3;

/// The positions of all statements, in groups that share most rare terms. Groups are in the order of their first members.
pub fn by_subject(statements: &[&str]) -> Vec<Vec<usize>> {
    let terms: Vec<_> = statements.iter().map(|text| word_terms(text)).collect();
    let mut users: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (at, terms) in terms.iter().enumerate() {
        terms.iter().for_each(|term| users.entry(term).or_default().push(at));
    }
    users.retain(|term, users| users.len() <= STATEMENTS_MAX && term.contains(char::is_alphabetic));
    let mut is_placed = vec![false; statements.len()];
    let group = |first: usize| {
        if is_placed[first] {
            return None;
        }
        let mut shared: BTreeMap<usize, usize> = BTreeMap::new();
        let others = terms[first]
            .iter()
            .filter_map(|term| users.get(term.as_str()))
            .flatten();
        for other in others.filter(|other| **other > first && !is_placed[**other]) {
            *shared.entry(*other).or_default() += 1;
        }
        let most = shared.values().max();
        let mut group: Vec<usize> = shared
            .keys()
            .copied()
            .filter(|other| shared.get(other) == most)
            .collect();
        group.insert(0, first);
        group.truncate(STATEMENTS_MAX);
        group.iter().for_each(|member| is_placed[*member] = true);
        Some(group)
    };
    (0..statements.len()).filter_map(group).collect()
}

#[test]
fn a_change_is_grouped_with_what_it_changes() {
    let statements = [
        "I live in Hull.",
        "I own a kayak.",
        "Ich wohne in Ulm.",
        "I now live in Bath.",
        "Jetzt wohne ich in Kiel.",
    ];
    assert_eq!(by_subject(&statements), [vec![0, 3], vec![1], vec![2, 4]]);
}
