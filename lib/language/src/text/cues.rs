//! English word classes that say what a query wants, or that a statement changes an earlier one. They are compared by
//! stem wherever the inflection does not matter, so that no rule depends on one wording.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use super::word_terms;
use crate::values::ValueKind;

/// Words of a query that are looked at.
const WORDS_MAX: usize = 512;
/// Words on each side of a name that are about it.
const NEAR_WORDS: usize = 3;

/// Words for asking about activity in general. A query with only these and a period has no subject.
static REQUEST: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    word_terms(
        "accomplish achieve activity again agree also anyone anything around ask away back brief briefing bring busy catch \
         change chat check come conversation cover debrief decide decision development digest discuss discussion done down \
         during else event ever everybody everyone everything far fill find finish gap get give gist go got happen headline \
         help here hey hi highlight important interesting item just key kindly know land lately latest learn let like list log \
         look loop lowdown main major make matter meeting memory mention miss move much need new news note notable noteworthy now \
         occur off ok okay out outline over overview past people place please pls point progress quick quickly real recall \
         recap recent recently record refresh relevant remember remind report review round roundup run rundown say scoop see \
         share ship short show significant since someone something speed state status stuff sum summarise summarize summary \
         sync take talk team tell thanks thing through throughout time tl tldr dr topic transpire up update walk want wat \
         whats work worth wrap write folks guys",
    )
});

/// Words by which a statement replaces one thing by another.
pub(crate) static REPLACEMENT: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    word_terms(
        "abandon anymore cancel ditch drop dump instead migrate move rather replace revert scrap scratch swap switch",
    )
});

/// Those, and the words by which a statement changes an amount or a date.
static CHANGE: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let changing = word_terms(
        "actually adjust bump change correction cut decrease delay double expand extend fell grew grown halve improve increase \
         lower now postpone push raise reach reduce reschedule revise rise rose shift shorten shrink slip trim update upgrade",
    );
    &changing | &REPLACEMENT
});

/// Further words that end a choice when they stand near its name.
static REJECTION: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    word_terms("bin bye dead done fired forget gone goodbye kill leave mistake nope off out over quit retire rid stop")
});

/// Words of a decision that do not name what was chosen.
static DECIDING: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    word_terms(
        "agree also always book buy choose decide decision default do every get go handle keep let make need now ok okay order \
         out pick plan prefer put run send settle sign start stick take team through up use via want work new",
    )
});

/// Words that add no information to a turn.
static FILLER: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    word_terms(
        "acknowledged actually alright also anyway because btw done fyi good got great hello hey hi noted ok okay please \
         remember since sounds sure thanks understood well",
    )
});

fn words(text: &str) -> Vec<String> {
    let words = text
        .split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty());
    words.take(WORDS_MAX).map(str::to_lowercase).collect()
}

fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

/// Whether a query asks what the assistant said or did, rather than asking it to do something.
pub fn asks_about_assistant(query: &str) -> bool {
    let words = words(query);
    let is_past = |verb: &str| {
        verb.len() > 4 && verb.ends_with("ed") && !verb.ends_with("eed")
            || is_in(
                "said told gave wrote made found chose sent showed built came thought were had",
                verb,
            )
    };
    words.iter().any(|word| word == "assistant")
        || words.windows(2).any(|pair| match (pair[0].as_str(), pair[1].as_str()) {
            ("did" | "have" | "had" | "were", "you") => true,
            ("you", verb) => is_past(verb),
            ("your", noun) => is_in("advice answer earlier explanation last previous proposal reply", noun),
            _ => false,
        })
}

/// The kinds of value that would answer a query: all if it does not say which, none if it asks for no value or compares.
pub fn values_asked(query: &str) -> &'static [ValueKind] {
    use ValueKind::{Date, Duration, Money, Number, Percent, Time};
    let words = words(query);
    let has = |list: &str| words.iter().any(|word| is_in(list, word));
    let follows = |first: &str, list: &str| {
        words
            .windows(2)
            .any(|pair| is_in(first, &pair[0]) && is_in(list, &pair[1]))
    };
    if has("between compare compared difference ever earlier why") || follows("how", "can could should") {
        &[]
    } else if follows("how", "long") || follows("many", "seconds minutes hours days weeks months years") {
        &[Duration, Date]
    } else if follows("how", "many often old big large far") {
        &[Number, Percent]
    } else if follows("how", "much") || has("budget cost costs price fee rent salary") {
        &[Money, Percent, Number]
    } else if follows("what which", "time") {
        &[Time]
    } else if words.first().is_some_and(|word| word == "when") || has("deadline date due") {
        &[Date, Time]
    } else if has("amount count level limit number percentage rate ratio score size target time total")
        || follows("what", "is are s")
        || !has("what which who where how can could would should do does did is are")
    {
        &[Date, Time, Money, Percent, Duration, Number]
    } else {
        &[]
    }
}

/// The terms of a query that are neither stop words nor a way of asking what went on.
pub fn subject_terms(query: &str) -> BTreeSet<String> {
    &word_terms(query) - &REQUEST
}

/// Whether a query marks something as its subject, by a preposition or a capital letter.
pub fn names_subject(query: &str) -> bool {
    let words: Vec<&str> = query.split_whitespace().collect();
    words.windows(2).any(|pair| {
        let is_marked = is_in("about regarding concerning with for on the our my", pair[0])
            || pair[1].starts_with(char::is_uppercase);
        is_marked && !subject_terms(pair[1]).is_empty()
    })
}

/// Whether a statement is worded as a change.
pub fn is_change(text: &str) -> bool {
    let words = words(text);
    let is_phrase = |pair: &[String]| match (pair[0].as_str(), pair[1].as_str()) {
        ("going" | "goes" | "go" | "went" | "gone" | "is" | "s", next) if is_in("up down forward rather", next) => true,
        ("up" | "down" | "back", "to") | ("here", "on") | ("as", "of") | ("no", "longer" | "more") => true,
        (first, next) => is_in("starting from effective", first) && is_in("today tomorrow next", next),
    };
    !word_terms(text).is_disjoint(&CHANGE) || words.windows(2).any(is_phrase)
}

/// Whether a text only wonders about something.
pub fn is_hypothetical(text: &str) -> bool {
    let words = words(text);
    let wonders = |pair: &[String]| is_in("what how", &pair[0]) && is_in("if about", &pair[1]);
    words.windows(2).any(wonders)
        || words
            .iter()
            .any(|word| is_in("suppose supposing imagine hypothetically", word))
}

/// Whether a statement that contains one of `names` gives it up: it replaces something, or rejects it in so many words.
pub fn gives_up(text: &str, names: &BTreeSet<String>) -> bool {
    let words = words(text);
    let mut named = (0..words.len()).filter(|at| !word_terms(&words[*at]).is_disjoint(names));
    !word_terms(text).is_disjoint(&REPLACEMENT)
        || named.any(|at| {
            let near = &words[at.saturating_sub(NEAR_WORDS)..words.len().min(at + NEAR_WORDS + 1)];
            let ends = |pair: &[String]| is_in("no not", &pair[0]) && is_in("more longer using", &pair[1]);
            near.windows(2).any(ends) || !word_terms(&near.join(" ")).is_disjoint(&REJECTION)
        })
}

/// Whether `later` is about a sibling of what the query asks for: "the production timeout" for "the staging timeout". It
/// has the query's noun with another word in place of the query's qualifier, and `earlier` does not.
pub fn is_about_sibling(query: &str, earlier: &BTreeSet<String>, later: &str) -> bool {
    let pairs = |text: &str| {
        let words = text.split_whitespace().take(WORDS_MAX);
        let terms: Vec<(Option<String>, bool)> = words
            .map(|word| (word_terms(word).pop_first(), word.ends_with(char::is_alphabetic)))
            .collect();
        let joined = terms.windows(2).filter(|pair| pair[0].1);
        joined
            .filter_map(|pair| pair[0].0.clone().zip(pair[1].0.clone()))
            .collect::<Vec<_>>()
    };
    let (asked, said, own) = (word_terms(query), word_terms(later), pairs(later));
    let is_other = |word: &String| {
        let is_generic = CHANGE.contains(word) || FILLER.contains(word) || is_in("new current latest total", word);
        !(is_generic || asked.contains(word) || earlier.contains(word))
    };
    let lacking = pairs(query)
        .into_iter()
        .filter(|(qualifier, _)| earlier.contains(qualifier) && !said.contains(qualifier));
    lacking
        .into_iter()
        .any(|(_, noun)| own.iter().any(|(word, next)| *next == noun && is_other(word)))
}

/// The terms of a decision without the words of deciding.
pub fn chosen_terms(decision: &str) -> BTreeSet<String> {
    &word_terms(decision) - &DECIDING
}

/// The terms of a turn that carry information.
pub fn informative_terms(text: &str) -> BTreeSet<String> {
    &word_terms(text) - &FILLER
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_question_about_the_assistant_is_told_from_a_request_to_it() {
        for query in [
            "What did you suggest?",
            "the library you mentioned",
            "repeat your earlier plan",
        ] {
            assert!(asks_about_assistant(query), "{query}");
        }
        for query in ["Can you recommend a hotel?", "do you need a key", "what did I say"] {
            assert!(!asks_about_assistant(query), "{query}");
        }
    }

    #[test]
    fn a_request_for_news_has_no_subject() {
        assert!(subject_terms("Could you please bring us up to speed on what happened?").is_empty());
        assert_eq!(subject_terms("any news about billing").len(), 1);
        assert!(names_subject("any news about billing") && !names_subject("synopsis please"));
    }
}
