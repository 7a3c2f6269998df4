//! Embedding with the model inside the program. Here, unlike in unit tests, the encoder is optimised.

use std::sync::Arc;

use waggle_recall::encoder::{Embedding, Encoder};

fn encoder() -> Encoder {
    Encoder::embedded().expect("the embedded model loads")
}

#[test]
fn what_has_no_words_has_no_vector() {
    let encoder = encoder();
    for text in ["", " \n\t", "สวัสดีชาวโลก", "ᚠᚢᚦᚨᚱᚲ"] {
        let embedding = encoder.embed(text);
        assert_eq!(embedding.vector, None, "{text:?}");
        assert!(!embedding.truncated);
    }
    assert_eq!(encoder.embed("").tokens, 2);
    // One unknown sign among words takes nothing away.
    assert!(encoder.embed("what a day 🎉").vector.is_some());
}

#[test]
fn a_long_text_is_cut_and_says_so() {
    let encoder = encoder();
    let long = "one more word ".repeat(100_000);
    let embedding = encoder.embed(&long);
    assert_eq!(embedding.tokens, 256);
    assert!(embedding.truncated);
    let vector = embedding.vector.expect("words have a vector");
    assert_eq!(vector.check(), Ok(()));
    assert_eq!(encoder.count_tokens(&long), 300_002);
    let exact = encoder.embed(&"word ".repeat(254));
    assert!(!exact.truncated);
    assert_eq!(exact.tokens, 256);
}

#[test]
fn like_is_near_and_unlike_is_far() {
    let encoder = encoder();
    let vector = |text| encoder.embed(text).vector.expect("words have a vector");
    let question = vector("Which food can she not eat?");
    let answer = vector("My daughter is allergic to walnuts.");
    let other = vector("The build is green on the main branch.");
    assert!(question.dot(&answer) > question.dot(&other) + 0.2);
}

#[test]
fn threads_share_one_encoder_and_get_the_same_bytes() {
    let encoder = Arc::new(encoder());
    let texts = ["a short one", "the quick survey of tools gave us three candidates"];
    let alone: Vec<Embedding> = texts.iter().map(|text| encoder.embed(text)).collect();
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                for _ in 0..5 {
                    for (text, alone) in texts.iter().zip(&alone) {
                        assert_eq!(&encoder.embed(text), alone);
                    }
                }
            });
        }
    });
}
