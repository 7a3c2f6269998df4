//! Which of a user's sentences describe the user beyond one conversation.

use crate::dialogue::has_phrase;
use crate::extract::is_english_text;
use crate::revision::is_past_event;
use crate::text::cues::{informative_terms, is_hypothetical};

/// How much a sentence deserves a place in a profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// What the user did or is doing.
    Activity,
    /// What the user is or has, and any statement in another language.
    Fact,
    /// What the user likes or usually does.
    Preference,
    /// What the user cannot have or will not accept.
    Limit,
    /// An allergy or a medical condition.
    Health,
}

const HEALTH: &str = "allergic,allergy,allergies,intolerant,intolerance,diagnosed,diabetic,diabetes,coeliac,celiac,asthma,\
                      epilepsy,pregnant,medication,disability,wheelchair";
const LIMITS: &str = "vegan,vegetarian,halal,kosher,can t,cannot,unable,never,avoid,refuse,hate,\
                      dislike,despise,detest,aversion,averse,afraid,fear,i don t,i do not,i m not,i am not,i have no,i only,\
                      strictly,exclusively,won t,will not";
const PREFERENCES: &str = "prefer,preference,rather,favourite,favorite,love,enjoy,i like,fan,always,usually,normally,tend to,\
                           every,i find,i value";
/// These concern the conversation or the task at hand.
const PASSING: &str = "you,your,thanks,thank,sorry,sounds,idea,ideas,suggestion,suggestions,wondering,curious,thinking,\
                       considering,looking for,looking forward,hoping,i hope,i think,i see,i guess,i ll,i will,i d like,\
                       i d love,i would like,i want,i need,not sure,t know,t understand,t wait,today,tonight,right now";
const REQUESTS: &str = "add book cancel check create explain find fix generate get give help list make open order recommend \
                        search send show suggest summarise summarize track translate update write";

/// Whether `next` belongs to the sentence before it, which ended with an abbreviation or began a list.
pub fn continues(before: &str, next: &str) -> bool {
    [":", " St.", " Dr.", " Mr.", " Mrs.", " Ms.", " Mt."]
        .iter()
        .any(|end| before.ends_with(end))
        || (before.contains(':') && next.trim_start().starts_with(['-', '*', '•']))
}

/// `None` for questions, requests and small talk.
pub fn standing(sentence: &str) -> Option<Standing> {
    let sentence = sentence
        .trim_end_matches(['.', '!'])
        .trim_end_matches(", thanks")
        .trim_end_matches(", thank you");
    let has = |phrases: &str| has_phrase(sentence, phrases.split(','));
    let asks = sentence.contains(['?', '？', '¿', '؟']);
    let (words, terms) = (sentence.split_whitespace().count(), informative_terms(sentence).len());
    if terms == 0 || is_hypothetical(sentence) {
        return None;
    }
    let first = sentence
        .split(|c: char| !c.is_alphanumeric())
        .next()
        .unwrap_or_default();
    let starts_with = |words: &str| has_phrase(first, words.split(' '));
    let is_own = has("i") || starts_with("my im we our allergic") || (has("my") && has("is,are,has"));
    if !is_own {
        let instructs = starts_with("always never") || has("from now on,call me,please always,please never");
        // English of three words or more almost always has a stop word.
        let is_foreign =
            !is_english_text(sentence) || (words >= 3 && terms >= words && !starts_with(REQUESTS) && !has("please"));
        let is_sentence = words >= 2 || sentence.len() >= 15;
        return match () {
            () if asks => None,
            () if instructs => Some(Standing::Preference),
            () => (is_foreign && is_sentence).then_some(Standing::Fact),
        };
    }
    let is_trouble = has("can t get,can t find,can t open,can t log,can t access,can t seem,can t figure");
    let is_ongoing = || {
        let words: Vec<&str> = sentence.split(|c: char| !c.is_alphanumeric()).collect();
        words
            .windows(2)
            .any(|pair| matches!(pair, ["m" | "am" | "been", verb] if verb.ends_with("ing")))
    };
    match () {
        () if asks && !starts_with("i my we our as since") => None,
        () if has(HEALTH) => Some(Standing::Health),
        () if has(LIMITS) && !has("not sure,t know,t understand,t wait,t think,t see") && !is_trouble => {
            Some(Standing::Limit)
        }
        () if is_trouble => None,
        () if has(PASSING) || asks => has("prefer").then_some(Standing::Preference),
        () if has(PREFERENCES) => Some(Standing::Preference),
        () if is_past_event(sentence) || is_ongoing() => Some(Standing::Activity),
        () => Some(Standing::Fact),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lasting_statements_are_told_from_talk() {
        for (sentences, expected) in [
            (
                "I'm allergic to kiwi, is this one safe?|Our niece has asthma.",
                Some(Standing::Health),
            ),
            ("I can't climb stairs, thanks.", Some(Standing::Limit)),
            (
                "I enjoy long ferry rides.|Always answer in Dutch.",
                Some(Standing::Preference),
            ),
            (
                "I'm 61.|My boat is a ketch.|Mam dwa koty.|猫を二匹飼っています。",
                Some(Standing::Fact),
            ),
            ("I'm taking warfarin.|I broke my wrist.", Some(Standing::Activity)),
            (
                "Thanks!|Can I pay later?|I need a receipt.|Track parcel status|I can't open it.|Cancel my order.|I'm not sure.|Wo ist das Paket?",
                None,
            ),
        ] {
            for sentence in sentences.split('|') {
                assert_eq!(standing(sentence), expected, "{sentence}");
            }
        }
    }
}
