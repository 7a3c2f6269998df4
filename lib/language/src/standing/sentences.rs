//! The sentences of a message that the user says about themselves.

use std::ops::Range;

use unicode_segmentation::UnicodeSegmentation as _;
use waggle_domain::graph::speaker;

use super::{Score, continues};
use crate::quotation::{is_mostly_kept, unquoted};

/// Parts of the words with which people ask to translate, rewrite or correct a text.
const TEXT_WORK: &str = "translat|rewrit|rephras|reword|paraphras|proofread|summari|grammar|spelling|typo|more formal|more polite|\
    more casual|more profession|how do you say|how do i say|übersetz|umschreib|umformul|formulier|korrigier|tradu|reformul|réécri|\
    reescri|reescrev|riscriv|riformul|corrig|corrij|corregg|vertaal|herschrijf|przetłumacz|popraw|çevir|düzelt|перевед|перепиш|\
    исправь|перефраз|переклад|翻译|翻譯|改写|润色|翻訳|訳して|書き直|添削|校正|번역|고쳐|다듬|ترجم|अनुवाद|terjemah|แปล";
const ENGLISH_LANGUAGE_NAMES: &str = "arabic chinese dutch english french german hindi italian japanese korean polish portuguese russian spanish turkish";
/// Marks after which a request carries its text itself.
const TEXT_MARKS: [char; 8] = [':', '：', '"', '“', '„', '«', '「', '『'];
/// Log odds from which a sentence with such a word is still a fact, as in "I work as a translator".
const CLEAR_FACT_MIN: f32 = 2.0;

/// The sentences that are not quoted, pasted, or given to be translated or rewritten.
pub fn own_sentences(message: &str) -> Vec<Range<usize>> {
    let (_, words) = speaker::split(message);
    let offset = message.len() - words.len();
    let ranges = sentences_of(words).into_iter();
    ranges.map(|range| range.start + offset..range.end + offset).collect()
}

fn sentences_of(message: &str) -> Vec<Range<usize>> {
    let mut ranges: Vec<Range<usize>> = Vec::new();
    for (start, sentence) in message
        .split_sentence_bound_indices()
        .filter(|(_, sentence)| !sentence.trim().is_empty())
    {
        let end = start + sentence.trim_end().len();
        match ranges
            .last_mut()
            .filter(|last| continues(&message[(**last).clone()], sentence))
        {
            Some(last) => last.end = end,
            None => ranges.push(start..end),
        }
    }
    if let Some(at) = ranges
        .iter()
        .position(|range| asks_for_text_work(&message[range.clone()]))
    {
        let request = message[ranges[at].clone()].to_lowercase();
        let points_back = request
            .split(|c: char| !c.is_alphabetic())
            .any(|word| ["that", "it", "above"].contains(&word));
        let follows_its_text = at + 1 == ranges.len() && points_back && !request.contains(TEXT_MARKS);
        ranges.truncate(if follows_its_text { 0 } else { at });
    }
    let own = unquoted(message);
    ranges.retain(|range| is_mostly_kept(&own, range.clone()));
    ranges
}

fn asks_for_text_work(sentence: &str) -> bool {
    let lower = sentence.to_lowercase();
    let wants_language =
        |name| lower.contains(&format!("in {name} please")) || lower.contains(&format!("in {name}, please"));
    let is_clear_fact =
        || !lower.contains(TEXT_MARKS) && Score::of(sentence).is_some_and(|score| score.fact >= CLEAR_FACT_MIN);
    (TEXT_WORK.split('|').any(|part| lower.contains(part)) && !is_clear_fact())
        || (ENGLISH_LANGUAGE_NAMES.split(' ').any(wants_language)
            && !lower.contains("answer")
            && !lower.contains("repl"))
}

#[test]
fn a_text_to_work_on_is_not_about_the_user() {
    for (message, expected) in [
        (
            "I own a dog. Check the grammar, please. I am a pilot. I live in Oslo.",
            &["I own a dog."][..],
        ),
        ("Korrigiere das bitte:\nIch bin Pilot. Ich wohne in Oslo.", &[]),
        ("I am a pilot. Translate that into Dutch.", &[]),
        ("「私は先生です」を翻訳して。", &[]),
        (
            "I work as a translator. I own a dog.",
            &["I work as a translator.", "I own a dog."],
        ),
    ] {
        let found: Vec<&str> = own_sentences(message)
            .into_iter()
            .map(|range| &message[range])
            .collect();
        assert_eq!(found, expected);
    }
}
