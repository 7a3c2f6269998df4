//! Preferences: what somebody likes, avoids or always does.

use waggle_domain::base::kind::Kind;
use waggle_domain::graph::attributes::tags::NEGATED;

use super::classify::{Class, View, tag_choice};
use crate::read::clause::Clause;
use crate::read::list::list;
use crate::read::slots::is_taste;
use crate::read::words::is_in;

impl View<'_> {
    pub(super) fn preference(&self, clause: &Clause) -> Option<Class> {
        if clause.used_to {
            // "I used to like short answers" says what nobody wants any more.
            return None;
        }
        let subject = self.subject(clause);
        let rest = self.rest(clause);
        let copula = clause.verb == "be" && (is_taste(subject) || is_taste(rest));
        let likes = is_in(list!("prefer like love hate dislike enjoy favor"), clause.verb)
            || clause
                .outer
                .is_some_and(|o| is_in(list!("prefer like love hate enjoy"), o));
        let person =
            self.is_mine(clause) || self.is_ours(clause) || (!subject.is_empty() && !self.is_unresolved(clause));
        let would = clause.modal.as_deref() == Some("would");
        let habit = self.is_mine(clause)
            && self
                .terms
                .iter()
                .any(|t| t.is_one_of(list!("always never usually generally")))
            && self.content_count() >= 2
            && !is_in(list!("be have know think see hear forget want"), clause.verb);
        let wants = self.is_mine(clause)
            && clause.verb == "want"
            && clause.outer.is_none()
            && self
                .terms
                .iter()
                .any(|t| t.is_one_of(list!("always never every all default")))
            && !self.terms.iter().any(|t| t.is_one_of(list!("you")));
        let avoids = clause.verb == "avoid" && (person || clause.imperative);
        // "I'm not a fan of Java."
        let fan = clause.verb == "be"
            && person
            && rest
                .windows(2)
                .any(|w| matches!(w, [a, b] if a.is_one_of(list!("fan")) && b.is_one_of(list!("of"))));
        // "I can't stand Monopoly."
        let loathes = clause.verb == "stand"
            && clause.negations > 0
            && clause.modal.as_deref().is_some_and(|m| is_in(list!("can could"), m))
            && person;
        if !(copula || (likes && person && !would) || habit || wants || avoids || loathes || fan)
            || (!copula && self.has_pronoun_object(clause))
        {
            return None;
        }
        if self.content_count() < 1 || (clause.outer.is_some() && self.terms.iter().any(|t| t.is_one_of(list!("you"))))
        {
            return None;
        }
        let mut class = Class::new(Kind::Preference, &[]);
        if clause.negations > 0 || is_in(list!("hate dislike avoid"), clause.verb) {
            class.tag(NEGATED.to_owned());
        }
        if let Some(choice) = &self.sentence.choice {
            tag_choice(&mut class, choice);
        } else if let Some(slot) = self.sentence.slots.claims.iter().find(|c| c.slot.contains("|choice|")) {
            class.tag(slot.slot_text.replace(' ', "-"));
            class.tag(format!(
                "choice:{}",
                slot.value_text.to_lowercase().replace([' ', '_'], "-")
            ));
        }
        Some(class)
    }
}
