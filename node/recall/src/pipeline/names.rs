//! Finds the names in a question that nothing readable mentions.
//!
//! "Who is our contact at Vandelay?" resembles every note on a customer's contact, so its hits are not weak, and all are wrong.

use waggle_domain::base::id::Item;
use waggle_language::text::word_terms;

use super::Source;
use super::phrases::READ_MAX;
use super::request::{Context, Request};
use crate::index::{Categories, Filter, Items, StateFilter};

/// The names of one question that are looked up.
const NAMES_MAX: usize = 8;

/// `others` are the question's other wordings.
pub fn unknown(source: Source<'_>, question: &Request, others: &[String]) -> Vec<String> {
    let mut names = names_in(question, others);
    if names.is_empty() {
        return names;
    }
    let cx = Context::new(source, question);
    let filter = Filter {
        items: Items::Both,
        session: None,
        agent_key: None,
        kinds: Vec::new(),
        categories: Categories::default(),
        tags: Vec::new(),
        condition: None,
        state: StateFilter::At {
            at: question.now,
            closed: true,
            scheduled: true,
        },
        period: None,
        bounds: None,
        ..cx.filter.clone()
    };
    names.retain(|name| word_terms(name).iter().any(|term| !is_mentioned(&cx, &filter, term)));
    names
}

/// Its capitalised words. The first word of a sentence counts only if it stands alone, or if another wording capitalises it too.
fn names_in(question: &Request, others: &[String]) -> Vec<String> {
    let words_of = |text: &str| Vec::from_iter(text.split(|c: char| !c.is_alphanumeric()).map(str::to_owned));
    let elsewhere = Vec::from_iter(others.iter().flat_map(|other| words_of(other)));
    let of_time = word_terms(&question.intent.words.join(" "));
    let is_alone = question.question.split_whitespace().count() == 1;
    let mut names = Vec::new();
    for sentence in question.question.split(['.', '!', '?', ':', '\n']) {
        let words = words_of(sentence).into_iter().filter(|word| !word.is_empty());
        for (position, word) in words.enumerate() {
            let is_name =
                word.starts_with(char::is_uppercase) && (position > 0 || is_alone || elsewhere.contains(&word));
            if is_name && names.len() < NAMES_MAX && !names.contains(&word) && !word_terms(&word).is_subset(&of_time) {
                names.push(word);
            }
        }
    }
    names
}

/// The index also has hidden words, and the notes that an end user may not read. So rows are read until one shows the term.
fn is_mentioned(cx: &Context<'_>, filter: &Filter, term: &str) -> bool {
    let shows_it = |item: &Item| match *item {
        Item::Memory(id) => cx.memory(id).is_some(),
        Item::Turn(id) => cx.turn(id).is_some_and(|turn| {
            !crate::turns::may_have_hidden_words(cx.rows, id) || word_terms(&turn.text).contains(term)
        }),
    };
    let index = cx.source.index.read();
    let items = index.some_with_term(term, filter, cx.rows.permissions(), READ_MAX);
    drop(index);
    items.iter().any(shows_it) || items.len() == READ_MAX
}

#[cfg(test)]
mod tests {
    use waggle_domain::base::time::Millis;

    use super::*;

    #[test]
    fn a_name_is_capitalised_for_its_own_sake() {
        let names = |question: &str, other: &str| {
            names_in(&Request::new(question, Millis(1_800_000_000_000)), &[other.to_owned()]).join(" ")
        };
        assert_eq!(
            names("Summarise what I told Ødegård's team. Skip Hooli.", ""),
            "Ødegård Hooli"
        );
        assert_eq!(names("Wonka renewal in March 2026?", ""), "");
        assert_eq!(names("Wonka renewal", "Wonka contract"), "Wonka");
        assert_eq!(names("Wonka", ""), "Wonka");
    }
}
