use super::*;

fn record(number: u8, text: &str) -> ErasedText {
    ErasedText {
        id: ErasedId::from_bytes([number; 16]),
        erased_at: Millis(1),
        hash: TextHash::of(text, [number; 16]),
    }
}

fn found<'t>(erased: &[&str], text: &'t str) -> Vec<&'t str> {
    let matcher = Matcher::new((1..).zip(erased).map(|(number, one)| record(number, one)));
    Vec::from_iter(matcher.find(text).into_iter().map(|(range, _)| &text[range]))
}

#[test]
fn whole_words_match_whatever_their_case_spacing_and_punctuation() {
    for (erased, text, wanted) in [
        (
            "555 0142",
            "Dial (555) 01-42, or 5550142.",
            &["555) 01-42", "5550142"][..],
        ),
        ("555 0142", "Dial 1555 0142 or 555 01423.", &[]),
        (
            "555 0142",
            "555&nbsp;0142 tel:555%200142",
            &["555&nbsp;0142", "555%200142"],
        ),
        ("555 0142", r#"{"a":"call\n555\t0142"}"#, &[r"555\t0142"]),
        (r"CORP\name", r"Log in as corp\name, not 50%25.", &[r"corp\name"]),
        (
            "Zoë Quist",
            "Ask **ZOE\u{308}**\n_quist_'s desk.",
            &["ZOE\u{308}**\n_quist"],
        ),
        ("Zoë Quist", "/people/Zo%C3%AB%20Quist", &["Zo%C3%AB%20Quist"]),
        ("Quist", "Lindquist and Quistad", &[]),
        ("Jose", "Jose\u{301} and José", &[]),
        ("ΟΔΟΣ", "η οδος", &["οδος"]),
        ("abc123", "ＡＢＣ１２３", &["ＡＢＣ１２３"]),
        ("山田太郎", "担当は山田太郎です", &["山田太郎"]),
    ] {
        assert_eq!(found(&[erased], text), wanted, "{text}");
    }
}

#[test]
fn texts_of_one_length_and_overlapping_ones_are_all_found() {
    let erased = ["blue door", "door code", "grey door"];
    assert_eq!(found(&erased, "The blue door code."), ["blue door", "door code"]);
}

#[test]
fn a_text_with_few_letters_has_no_hash() {
    assert_eq!(TextHash::of("p@$$-1", [0; 16]), None);
    assert!(TextHash::is_guessable("555 0142") && !TextHash::is_guessable("correct horse battery staple"));
}

#[test]
fn a_record_of_an_empty_text_matches_nothing() {
    let hash = TextHash {
        salt: [1; 16],
        digest: digest([1; 16], b""),
        length: 0,
        checksum: 0,
    };
    let empty = ErasedText {
        hash: Some(hash),
        ..record(1, "")
    };
    assert_eq!(Matcher::new([empty]).find("two words"), []);
}

#[test]
fn a_stored_hash_keeps_its_value() {
    let hash = TextHash::of("Zoë: 555-0142", [7; 16]).unwrap();
    assert!(hash.is_of("zoë 5550142") && !hash.is_of("zoe 5550142"));
    let digest = u128::from_be_bytes(hash.digest);
    assert_eq!(
        (hash.length, hash.checksum, digest),
        (12, 43_038, 0xc9d6_27c7_acf5_81c5_1408_9a87_3636_f66d)
    );
}
