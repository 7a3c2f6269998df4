//! The approximate scan of a large index against the exact one.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::RwLock;
use waggle_domain::base::id::{Item, MemoryId};
use waggle_domain::graph::memory::Vector;
use waggle_encoder::{self as encoder, DIMENSIONS};
use waggle_recall::index::{Document, Filter, Focus, IndexQuery, Preferences, QueryVector, TenantIndex};
use waggle_recall::rank::Tuning;

use crate::index_search::{MODEL, NOW, memory};

const DOCUMENTS: u32 = 30_000;
const TOPICS: u32 = 300;

/// The normalised sum of a pseudo-random direction for each seed.
fn mixture(seeds: &[u32]) -> encoder::Vector {
    let mut sum = [0.0; DIMENSIONS];
    for seed in seeds {
        let mut state = u64::from(*seed).wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
        for component in &mut sum {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            *component += f32::from((state >> 40) as i8);
        }
    }
    encoder::Vector::from_floats(&sum).expect("a direction")
}

fn document(number: u32) -> Document {
    let vector = mixture(&[number % TOPICS, number / 100 % TOPICS, TOPICS + number]);
    Document {
        item: Item::Memory(MemoryId::from_bytes(u128::from(number).to_be_bytes())),
        project_key: if number.is_multiple_of(50) { "small" } else { "large" }.to_owned(),
        vector: Some(Vector {
            model: MODEL.to_owned(),
            scale_bits: vector.scale.to_bits(),
            components: vector.components.into_vec(),
        }),
        ..memory(0, "")
    }
}

fn top_ten(index: &TenantIndex, topic: u32, project: &str, exact_scan_max: usize) -> Vec<Item> {
    let vector = mixture(&[topic]);
    let filter = Filter {
        projects: Some(vec![project.to_owned()]),
        ..Filter::current(NOW)
    };
    let answer = index.search(
        &IndexQuery {
            text: "",
            vector: Some(QueryVector {
                components: &vector.components,
                scale: vector.scale,
            }),
            filter: &filter,
            prefer: Preferences::default(),
            now: NOW,
            limit: 10,
            explain: false,
            tuning: &Tuning {
                exact_scan_max,
                ..Tuning::default()
            },
        },
        Focus::default(),
    );
    answer.hits.into_iter().map(|hit| hit.item).collect()
}

#[test]
fn the_shortlist_finds_the_exact_best_within_the_filter_whatever_the_history() {
    let mut index = TenantIndex::new(MODEL, DIMENSIONS);
    (0..DOCUMENTS).for_each(|number| index.upsert(&document(number)));
    let mut compacted = TenantIndex::new(MODEL, DIMENSIONS);
    (0..DOCUMENTS * 3 / 2)
        .rev()
        .for_each(|number| compacted.upsert(&document(number)));
    for number in DOCUMENTS..DOCUMENTS * 3 / 2 {
        compacted.remove(document(number).item);
    }
    assert!(compacted.compact_if_needed());
    for topic in (0..TOPICS).step_by(50) {
        for project in ["large", "small"] {
            let exact = top_ten(&index, topic, project, usize::MAX);
            assert_eq!(exact.iter().collect::<BTreeSet<_>>().len(), 10);
            assert_eq!(top_ten(&index, topic, project, 1_000), exact, "{topic}, {project}");
            assert_eq!(top_ten(&compacted, topic, project, 1_000), exact, "{topic}, {project}");
        }
    }
}

#[test]
fn the_shortlist_of_many_segments_finds_the_exact_best_also_if_a_small_one_has_them_all() {
    let mut segments = Vec::from_iter((0..40).map(|_| TenantIndex::new(MODEL, DIMENSIONS)));
    for number in 0..DOCUMENTS {
        // The last segment has nothing but the first topic.
        let home = if number.is_multiple_of(TOPICS) { 39 } else { number % 39 };
        segments[home as usize].upsert(&Document {
            project_key: "large".to_owned(),
            ..document(number)
        });
    }
    let segments = segments.into_iter().map(|index| Arc::new(RwLock::new(index)));
    let combined = TenantIndex::combining(MODEL, DIMENSIONS, segments.collect());
    for topic in (0..TOPICS).step_by(50) {
        let exact = top_ten(&combined, topic, "large", usize::MAX);
        assert_eq!(exact.len(), 10);
        assert_eq!(top_ten(&combined, topic, "large", 1_000), exact, "{topic}");
    }
}

#[test]
fn a_passage_stands_for_its_document_until_it_is_replaced() {
    let mut index = TenantIndex::new(MODEL, DIMENSIONS);
    (0..5_000).for_each(|number| index.upsert(&document(number)));
    let (short, topic) = (document(1), 1_000_000);
    let mut long = short.clone();
    let components = &mut long.vector.as_mut().expect("a vector").components;
    components.extend(mixture(&[topic]).components);
    for exact_scan_max in [usize::MAX, 1_000] {
        index.upsert(&long);
        assert_eq!(top_ten(&index, topic, "large", exact_scan_max), [long.item]);
        assert_eq!(top_ten(&index, topic, "small", exact_scan_max), []);
        index.upsert(&short);
        assert_eq!(top_ten(&index, topic, "large", exact_scan_max), []);
    }
}
