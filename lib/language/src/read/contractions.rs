//! Words with an apostrophe: contractions written out, possessives.

use super::list::list;
use super::words::is_in;

/// What a word with an apostrophe stands for.
pub(super) enum Written<'a> {
    /// The word before the apostrophe, if it stays, and the words that were shortened.
    Short(&'a str, &'static [&'static str]),
    /// "Alice's".
    Possessive,
    /// "O'Reilly".
    Whole,
}

/// Reads `lower`, one word in small letters; `behind` is the text after it.
pub(super) fn expand<'a>(lower: &'a str, behind: &str) -> Written<'a> {
    let whole = match lower {
        "can't" | "cannot" => &["can", "not"],
        "won't" => &["will", "not"],
        "shan't" => &["shall", "not"],
        "ain't" => &["is", "not"],
        "let's" => &["let", "us"],
        "i'm" => &["i", "am"],
        "i'd" => &["i", "would"],
        _ => return expand_ending(lower, behind),
    };
    Written::Short("", whole)
}

fn expand_ending<'a>(lower: &'a str, behind: &str) -> Written<'a> {
    const ONLY_IS: super::list::WordList =
        list!("it he she that this there what who where when how here everything nothing");
    let (stem, ending) = lower.split_at(lower.rfind('\'').unwrap_or(0));
    match ending {
        "'t" if stem.ends_with('n') => Written::Short(stem.strip_suffix('n').unwrap_or(stem), &["not"]),
        "'re" => Written::Short(stem, &["are"]),
        "'ve" => Written::Short(stem, &["have"]),
        "'ll" => Written::Short(stem, &["will"]),
        "'d" => Written::Short(stem, &["would"]),
        "'s" if is_in(ONLY_IS, stem) || no_noun_follows(behind) => Written::Short(stem, &["is"]),
        "'s" => Written::Possessive,
        _ => Written::Whole,
    }
}

/// "My birthday's on June 12", "the dog's called Rex": nothing there that could belong to somebody.
fn no_noun_follows(behind: &str) -> bool {
    // As long as the longest of them, and one letter more: what follows may be a megabyte without a blank.
    let letters = behind.trim_start().chars().take(7);
    let next: String = letters.take_while(|letter| !letter.is_whitespace()).collect();
    is_in(
        list!("a an the on in at not called named down from"),
        &next.to_lowercase(),
    )
}
