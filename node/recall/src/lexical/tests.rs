//! Scores and counts of short texts, and of long ones in passages.

use super::*;

fn hashes(lexicon: &Lexicon, text: &str) -> Vec<u64> {
    let mut hashes: Vec<u64> = text.split(' ').map(|word| lexicon.hasher.hash_one(word)).collect();
    hashes.sort_unstable();
    hashes
}

#[test]
fn a_text_scores_as_its_best_passage_across_windows() {
    let mut lexicon = Lexicon::new();
    for slot in 0..WINDOW as u32 {
        for passage in 0..3 {
            let length = if passage == slot / 2 % 3 { 1 } else { 9 };
            lexicon.commit_passage(slot, length, &hashes(&lexicon, "fox"));
        }
        lexicon.commit(slot, &[]);
    }
    let (postings, mut scores) = (lexicon.passage_terms.values().next().unwrap(), vec![1.0; WINDOW]);
    lexicon.add_best_passages(&[(1.0, postings), (2.0, postings)], f32::from, &mut scores);
    assert_eq!(scores, vec![2.5; WINDOW]);
}

#[test]
fn a_document_counts_once_in_however_many_passages_a_term_stands() {
    let add = |lexicon: &mut Lexicon, slot, passages: &[&str], label| {
        for passage in passages {
            lexicon.commit_passage(slot, 1, &hashes(lexicon, passage));
        }
        lexicon.commit(slot, &hashes(lexicon, label));
    };
    let slots = |lexicon: &Lexicon| {
        let mut slots = Vec::new();
        lexicon.slots_of("fox", |slot| slots.push(slot));
        assert_eq!(lexicon.frequency("fox"), slots.len());
        slots
    };
    let mut lexicon = Lexicon::new();
    add(&mut lexicon, 0, &["fox", "dog", "fox"], "dog");
    add(&mut lexicon, 1, &[], "fox");
    add(&mut lexicon, 2, &["fox", "fox"], "fox");
    add(&mut lexicon, 3, &["dog"], "fox");
    add(&mut lexicon, 4, &["dog"], "dog");
    assert_eq!(slots(&lexicon), [0, 1, 2, 3]);
    let mut kept = lexicon.compacted(|slot| slot.checked_sub(1));
    add(&mut kept, 4, &["fox"], "fox");
    assert_eq!(slots(&kept), [0, 1, 2, 4]);
}

#[test]
fn rare_words_and_short_texts_score_higher() {
    let mut lexicon = Lexicon::new();
    for (slot, text) in ["red fox", "red dog", "red fox and many more words than the others"]
        .iter()
        .enumerate()
    {
        lexicon.commit(slot as u32, &hashes(&lexicon, text));
    }
    let mut scores = [0.0; 3];
    let collection = Collection {
        count: 3,
        average_length: 13.0 / 3.0,
        lengths: &[2, 2, 9],
        frequencies: &["red", "fox"].map(|word| lexicon.frequency(word)),
        k1: 0.9,
        b: 0.4,
    };
    let terms = [
        Weighted {
            text: "red",
            weight: 1.0,
            is_word: true,
        },
        Weighted {
            text: "fox",
            weight: 1.0,
            is_word: true,
        },
    ];
    assert_eq!(lexicon.score(&terms, &collection, &mut scores), 1.0);
    assert!(scores[0] > scores[2] && scores[2] > scores[1], "{scores:?}");
    let kept = lexicon.compacted(|slot| slot.checked_sub(1));
    let mut slots = Vec::new();
    kept.slots_of("fox", |slot| slots.push(slot));
    assert_eq!(slots, [1]);
}
