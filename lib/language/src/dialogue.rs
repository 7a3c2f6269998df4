//! What a message does in a dialogue: it sets a rule, promises, reports a repair or answers.

use crate::read::list::list;
use crate::text::cues::{informative_terms, subject_terms};

/// By which a reply promises to keep to a rule, and reports a repair.
pub(crate) const PROMISES: [&str; 5] = ["from now on", "going forward", "in future", "in the future", "remember"];

const REPAIRS: [&str; 4] = ["fixed", "the fix", "root cause", "the bug"];

/// By which a sentence claims to hold beyond the task at hand.
const STANDING: [&str; 12] = [
    "always",
    "never",
    "must",
    "unless",
    "whenever",
    "every",
    "prefer",
    "we",
    "our",
    "do not",
    "from now on",
    "by default",
];

/// Whether a sentence claims to hold beyond the task at hand.
pub fn is_standing(text: &str) -> bool {
    has_phrase(&with_do_not(text), STANDING)
}

/// The text in lower case, with "do not" where a clause opens with "don't". After a subject, it forbids nothing.
fn with_do_not(text: &str) -> String {
    let lower = text.to_lowercase().replace('’', "'");
    let (mut words, mut opens_clause) = (Vec::new(), true);
    for word in lower.split_whitespace() {
        words.push(if opens_clause && matches!(word, "don't" | "dont") {
            "do not"
        } else {
            word
        });
        opens_clause = !word.ends_with(char::is_alphanumeric) || list!("please and but also so just then").has(word);
    }
    words.join(" ")
}

pub(crate) fn has_phrase<'a>(text: &str, phrases: impl IntoIterator<Item = &'a str>) -> bool {
    let words = format!(" {} ", text.to_lowercase().replace(|c: char| !c.is_alphanumeric(), " "));
    phrases.into_iter().any(|phrase| words.contains(&format!(" {phrase} ")))
}

/// Whether a prompt has a clause that asserts something. A bare order has no subject and no auxiliary verb.
pub fn asserts(prompt: &str) -> bool {
    has_phrase(prompt, "we i is are was were has have isn aren doesn".split(' ')) || is_explicit(prompt)
}

/// Whether an order holds only for the task at hand, as "Don't change anything yet" does.
pub fn is_for_now(sentence: &str) -> bool {
    const NOW: &str = "yet,for now,right now,this time,at the moment";
    const LASTING: &str = "always,never,unless,whenever,from now on,going forward";
    has_phrase(sentence, NOW.split(',')) && !has_phrase(sentence, LASTING.split(','))
}

/// Whether a preference is the speaker's own, and not tied to the project in which it was said.
pub fn is_personal_preference(text: &str) -> bool {
    has_phrase(text, ["i", "me", "my"]) && !has_phrase(text, ["we", "our", "here", "this", "these"])
}

/// Whether an answer names a cause, a repair or a rejected option.
pub fn explains(answer: &str) -> bool {
    const REASONS: &str =
        "because,cause,caused,causes,due to,reason,the problem,the issue,otherwise,instead,rather than";
    has_phrase(answer, REASONS.split(',').chain(REPAIRS))
}

/// A bare acknowledgement is no answer, and neither is a question in return.
pub fn is_answer(reply: &str) -> bool {
    let reply = reply.trim().to_lowercase();
    let first_word = reply.split(|c: char| !c.is_alphabetic()).next().unwrap_or_default();
    let asks_back = reply.matches(['.', '!', '?']).next() == Some("?");
    matches!(first_word, "yes" | "no") || (!asks_back && reply.split_whitespace().nth(2).is_some())
}

/// Whether a reply, in lower case, promises to keep to a rule.
pub fn promises(lower: &str) -> bool {
    PROMISES.iter().any(|cue| lower.contains(cue))
}

/// Whether a reply, in lower case, reports a repair.
pub fn repairs(lower: &str) -> bool {
    REPAIRS.iter().any(|cue| lower.contains(cue))
}

/// Whether a message is one plain question, and so tells nothing of its writer.
pub fn only_asks(text: &str) -> bool {
    let text = text.trim();
    text.ends_with(['?', '？']) && !text.contains(['.', '!', ',', '。'])
}

/// Whether a prompt asks for information. "Can you …?" asks for work.
pub fn is_question(prompt: &str) -> bool {
    let lower = prompt.to_lowercase();
    let mut words = lower
        .split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty());
    let (first, second) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let is_request = list!("can could would will").has(first) && second == "you";
    !is_request && (prompt.contains(['?', '？']) || list!("what which who where why how").has(first))
}

/// The number of terms by which a prompt names something, beyond consent and the steps that end every task.
pub fn subject_size(prompt: &str) -> usize {
    let routine = subject_terms(
        "commit push pull merge rebase branch main pr change fix run test lint review continue proceed ahead option try again",
    );
    let terms = &(&subject_terms(prompt) & &informative_terms(prompt)) - &routine;
    terms.iter().filter(|term| term.contains(char::is_alphabetic)).count()
}

/// An agent's answer without the sentences which only report that a step went well. They were true of that day's work only.
/// A sentence that names anything beside the step stays, because it may be the answer.
pub fn without_success_reports(answer: &str) -> String {
    let success = list!(
        "done committed pushed merged rebased deployed pass passes passed passing green succeeded succeeds successfully"
    );
    let is_report = |sentence: &str| {
        let lower = sentence.to_lowercase();
        let words = lower
            .split_whitespace()
            .map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()));
        let ends_well = words.clone().next_back().is_some_and(|last| success.has(last));
        let (cues, others): (Vec<&str>, Vec<&str>) = words.partition(|word| success.has(word));
        // What went well is the subject of a cue at the end.
        !cues.is_empty() && subject_size(&others.join(" ")) <= usize::from(ends_well)
    };
    let sentences = answer
        .split_inclusive(['\n', '!'])
        .flat_map(|line| line.split_inclusive(". "));
    sentences.filter(|sentence| !is_report(sentence)).collect()
}

/// Whether a sentence says in so many words that it is a rule, a decision or the speaker's preference.
pub fn is_explicit(sentence: &str) -> bool {
    const CUES: &str = "always,never,must,unless,whenever,do not,from now on,going forward,by default,decided,decision,agreed,\
                        chose,switched,no longer,we use,ll use,will use,going with,i prefer,we prefer,i like,rather";
    has_phrase(&with_do_not(sentence), CUES.split(','))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_contraction_forbids_as_the_full_form_does() {
        assert!(is_explicit("Don’t moor to port") && is_standing("Thanks, and please don't moor to port"));
        assert!(!is_explicit("The tides don't load"));
    }

    #[test]
    fn a_sentence_that_names_something_is_no_report() {
        for answer in [
            "Pass --frozen to the installer. Never pass --force.",
            "Rebased patches lose their signatures.",
            "The lamp turns green when the lock is open.",
            "The tide tables are cached until the buoy is deployed.",
        ] {
            let whole = format!("Done. All tests pass. The build succeeded. Committed and pushed. {answer}");
            assert_eq!(without_success_reports(&whole), answer);
        }
    }

    #[test]
    fn only_words_of_time_limit_an_order_to_its_task() {
        assert!(is_for_now("Do not moor in the north basin for now") && is_for_now("Don't hoist anything yet"));
        assert!(!is_for_now("Do not stow anything wet") && !is_for_now("Never sail a boat that is not insured yet"));
    }

    #[test]
    fn answers_are_told_from_other_replies() {
        for (reply, expected) in [
            ("No.", true),
            ("It is in the vault. Need more?", true),
            ("Noted.", false),
            ("Which region do you mean?", false),
        ] {
            assert_eq!(is_answer(reply), expected, "{reply}");
        }
    }
}
