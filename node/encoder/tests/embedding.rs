//! Embedding with the model inside the program. Here, unlike in unit tests, the encoder is optimised.

use std::sync::Arc;

use waggle_encoder::passages::passages;
use waggle_encoder::{Divided, Embedding, Encoder};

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

fn divided(text: String) -> Divided {
    Divided {
        passages: passages(&text),
        text,
    }
}

#[test]
fn each_passage_is_nearest_to_its_question_and_the_text_is_read_once() {
    let encoder = encoder();
    let filler = "The committee met again and went through the remaining items. ";
    for count in [8, 60] {
        let text = format!(
            "Dogs are welcome in the office on every day of the week. {}Invoices are paid within thirty days of their arrival.",
            filler.repeat(count)
        );
        let long = divided(text).after("Handbook: ");
        let found = encoder.embed_divided(&long);
        assert_eq!(found.len(), long.rows());
        assert_eq!(found[0].vector, encoder.embed(&long.text).vector);
        // Only a passage at the end of a full input is read again.
        assert!(found[0].tokens <= encoder.count_tokens(&long.text) * 11 / 10);
        for (question, expected) in [("May I bring my puppy?", 1), ("When do we pay bills?", long.rows() - 1)] {
            let asked = encoder.embed(question).vector.unwrap();
            let cosine = |row: &usize| found[*row].vector.as_ref().unwrap().dot(&asked);
            let nearest = (1..found.len()).max_by(|a, b| cosine(a).total_cmp(&cosine(b)));
            assert_eq!(nearest, Some(expected), "{question} {count}");
        }
    }
}

#[test]
fn any_division_gets_a_row_for_each_passage() {
    let encoder = encoder();
    let mixed = format!("{}{}", "ᚠᚢᚦ ᚨᚱᚲ ".repeat(200), "Plain words stand here. ".repeat(4));
    let found = encoder.embed_divided(&divided(mixed));
    assert!(found[0].vector.is_none() && found[1].vector.is_none());
    assert!(found.last().unwrap().vector.is_some());

    // Inside a word, inside a character, empty, beyond the end, and longer than an input.
    let odd = Divided {
        text: format!("unbelievable é {}", "word ".repeat(400)),
        passages: vec![0..5, 5..14, 14..14, 16..2_000, 9_000..9_001],
    };
    assert_eq!(encoder.embed_divided(&odd).len(), odd.rows());
}
