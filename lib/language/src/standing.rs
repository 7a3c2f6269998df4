//! Which of a user's sentences describe the user beyond one conversation, in any language.

mod repetition;
mod sentences;
mod subjects;
mod weights;

pub use repetition::Shown;
pub use sentences::own_sentences;
pub use subjects::by_subject;

use crate::text::cues::{informative_terms, is_hypothetical};

/// How much a sentence deserves a place in a profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// What the user did or is doing. [`standing`] gives [`Self::Fact`] for it.
    Activity,
    /// What the user is, has or does.
    Fact,
    /// What the user likes or avoids.
    Preference,
    /// What the user cannot have or will not accept. [`standing`] gives [`Self::Preference`] or [`Self::Health`] for it.
    Limit,
    /// An allergy, a medical condition or another matter of safety.
    Health,
}

/// Log odds from which a sentence counts as a fact, or as about health. A lost fact costs more than a kept request.
const FACT_MIN: f32 = -1.0;
const HEALTH_MIN: f32 = 0.0;
const QUESTION_MARKS: [char; 4] = ['?', '？', '¿', '؟'];
const CLAUSE_ENDS: [char; 8] = [',', ';', '，', '、', '；', '،', '—', '–'];

/// How likely a text belongs in a profile, as log odds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Score {
    /// That it says something lasting about a person.
    pub fact: f32,
    /// That it concerns a person's health or safety.
    pub health: f32,
    /// That it says what a person likes, avoids or insists on.
    pub preference: f32,
}

impl Score {
    /// A question counts only by a clause that precedes it, as in "I'm diabetic, is this sweet?". `None` if nothing is stated.
    pub fn of(text: &str) -> Option<Self> {
        let stated = match text.find(QUESTION_MARKS) {
            Some(mark) if text[mark..].starts_with('¿') => &text[..mark],
            Some(mark) => &text[..text[..mark].rfind(CLAUSE_ENDS)?],
            None => text,
        };
        let says_nothing = informative_terms(stated).is_empty() || is_hypothetical(stated);
        (!says_nothing).then(|| Self::of_stored(stated))
    }

    /// For a text that is known to be a statement.
    pub fn of_stored(text: &str) -> Self {
        let [fact, health, preference] = weights::log_odds(text);
        Self {
            fact,
            health,
            preference,
        }
    }

    /// Whether it is a fact and not a request or small talk.
    pub fn is_fact(self) -> bool {
        self.fact >= FACT_MIN
    }

    /// Whether it is about health or safety.
    pub fn is_health(self) -> bool {
        self.health >= HEALTH_MIN
    }
}

/// Whether `next` belongs to the sentence before it, which ended with an abbreviation or began a list.
pub fn continues(before: &str, next: &str) -> bool {
    [":", " St.", " Dr.", " Mr.", " Mrs.", " Ms.", " Mt."]
        .iter()
        .any(|end| before.ends_with(end))
        || (before.contains(':') && next.trim_start().starts_with(['-', '*', '•']))
}

/// [`Score`] as a class. `None` for questions, requests and small talk.
pub fn standing(sentence: &str) -> Option<Standing> {
    let score = Score::of(sentence).filter(|score| score.is_fact())?;
    Some(if score.is_health() {
        Standing::Health
    } else if score.preference >= 0.0 {
        Standing::Preference
    } else {
        Standing::Fact
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lasting_statements_are_told_from_talk() {
        let mut wrong = Vec::new();
        for (sentences, expected) in [
            (
                "I'm allergic to kiwi, is this one safe?|Our niece has asthma.|I'm taking warfarin.|The customer has epilepsy|\
                 Ich bin gegen Sellerie allergisch.|Soy diabética, ¿lleva azúcar?|私は喘息があります。|Mam alergię na orzechy.",
                Some(Standing::Health),
            ),
            (
                "I enjoy long ferry rides.|I avoid harbours with night life.|辛いものが好きです。",
                Some(Standing::Preference),
            ),
            (
                "My name is Tom.|My boat is a ketch.|Mam dwa koty.|猫を二匹飼っています。|Ik woon in Gent.",
                Some(Standing::Fact),
            ),
            (
                "Thanks!|Can I pay later?|Track parcel status|Cancel my order.|Wo ist das Paket?|Stell den Wecker auf sieben.|\
                 明日の天気を教えて。|",
                None,
            ),
        ] {
            wrong.extend(sentences.split('|').filter(|sentence| standing(sentence) != expected));
        }
        assert_eq!(wrong, [""; 0]);
    }
}
