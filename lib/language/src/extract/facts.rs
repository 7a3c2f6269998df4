//! Facts and definitions: what is so, what somebody is, what a word means.

use waggle_domain::base::kind::{Kind, Modality};
use waggle_domain::graph::attributes::tags::NEGATED;

use super::classify::{Class, View};
use crate::read::clause::Clause;
use crate::read::list::list;
use crate::read::roles::is_post;
use crate::read::words::{DETERMINERS, is_content, is_in};

impl View<'_> {
    pub(super) fn fact(&self, clause: &Clause) -> Option<Class> {
        let subject = self.subject(clause);
        let slots = &self.sentence.slots;
        // "They postponed the opening": who did it does not matter.
        let moved = subject.len() == 1
            && subject.iter().any(|t| t.is_one_of(list!("they")))
            && slots.claims.iter().any(|c| c.slot.contains("|when|"));
        if clause.imperative || subject.is_empty() || (self.is_unresolved(clause) && !moved) {
            return None;
        }
        let own = slots
            .claims
            .iter()
            .find(|c| !c.slot.contains("holds|") && !c.slot.contains("state|") && !c.slot.contains("permit|"));
        let mine = self.is_mine(clause);
        let my = subject.iter().any(|t| t.is_one_of(list!("my")));
        if mine && !self.is_personal(clause) && own.is_none() {
            return None;
        }
        // "Jenkins plugins keep breaking" has no object and says enough; "It broke" does not.
        let rest = self.rest(clause);
        let whole = rest.is_empty() && self.content_count() >= 3;
        let thin = self.has_pronoun_object(clause) && !whole && own.is_none() && !clause.passive;
        // "I'm vegetarian."
        let vague = rest.get(1).is_none_or(|t| t.is_one_of(list!("bit little lot tad")));
        let trait_of_mine =
            mine && clause.verb == "be" && !(rest.first().is_some_and(|t| t.is_one_of(list!("a an"))) && vague);
        let least = if trait_of_mine { 1 } else { 2 };
        if thin || self.content_count() < least && own.is_none() {
            return None;
        }
        // Ours without a matter: "We are happy", "We had a chat".
        if self.is_ours(clause)
            && is_in(
                list!("be get go come think know see feel talk discuss want hope"),
                clause.verb,
            )
            && own.is_none()
            && !clause.passive
        {
            return None;
        }
        let mut class = Class::new(Kind::Fact, &[]);
        if self.is_ours(clause) && self.sentence.modality == Modality::Planned {
            class.kind = Kind::Decision;
            class.tag("planned".to_owned());
        }
        if mine || my {
            class.tag("personal".to_owned());
        }
        let own = own.or_else(|| slots.ends.iter().find(|e| !e.slot.contains("holds|")));
        let role = own.is_some_and(|c| {
            is_in(
                list!("owner lead manager maintainer supplier vendor coach"),
                c.slot.split('|').nth(1).unwrap_or_default(),
            )
        });
        // "Marek is our security officer", "Our CTO is Helen Park".
        let named =
            |side: &[crate::read::term::Term]| side.first().is_some_and(|t| t.capital && !t.is_one_of(DETERMINERS));
        let post = clause.verb == "be"
            && !clause.passive
            && ((is_post(rest) && named(subject)) || (is_post(subject) && named(rest)));
        if role || post {
            class.tag("role".to_owned());
        }
        let scheduled = own.is_some_and(|c| c.slot.split('|').nth(1).is_some_and(|a| a.ends_with("when")));
        let yearly = self.terms.iter().any(|t| t.is_one_of(list!("birthday anniversary")));
        if scheduled && !my && !yearly {
            class.tag("schedule".to_owned());
        }
        if let Some(previous) = slots.ends.iter().find(|e| {
            e.slot.contains("|where|")
                || e.slot.contains("|when|")
                || (e.slot.contains("|is|") && !e.value.contains(':'))
        }) {
            // A date is compared by its day and shown as it was said.
            let shown = if previous.slot.contains("|when|") || previous.slot.contains("|where|") {
                previous.value_text.to_lowercase()
            } else {
                previous.value.clone()
            };
            class.tag(format!("previous:{}", shown.replace([' ', '_'], "-")));
        }
        if clause.negations > 0 {
            class.tag(NEGATED.to_owned());
        }
        Some(class)
    }

    fn is_personal(&self, clause: &Clause) -> bool {
        let rest = self.rest(clause);
        let first = rest.first();
        if clause.verb == "be" && !clause.passive && !clause.progressive {
            return first.is_some_and(|t| t.is_one_of(list!("a an allergic vegetarian vegan based left-handed colorblind lactose from colour-blind color-blind colourblind pregnant married divorced retired bilingual trilingual autistic deaf blind married dyslexic diabetic")))
                && self.content_count() >= 1;
        }
        // "I'll have a look" is not what somebody has.
        let had = clause.verb == "have"
            && self.sentence.modality != Modality::Planned
            && rest.iter().any(|t| {
                is_content(&t.lower)
                    && !t.is_one_of(list!("question questions problem issue idea bug meeting request doubt"))
            })
            && !rest
                .iter()
                .any(|t| t.is_one_of(list!("question questions problem issue idea bug request doubt")));
        had || is_in(
            list!(
                "live reside speak study work own manage lead maintain oversee wear suffer commute play volunteer coach teach"
            ),
            clause.verb,
        ) || (clause.verb == "grow" && first.is_some_and(|t| t.is_one_of(list!("up"))))
            || (clause.passive && is_in(list!("base call name bear"), clause.verb))
    }

    pub(super) fn definition(&self, clause: &Clause) -> Option<Class> {
        let means = clause.verb == "mean"
            || (clause.verb == "stand" && self.rest(clause).first().is_some_and(|t| t.is_one_of(list!("for"))))
            || (clause.verb == "refer" && !self.is_unresolved(clause));
        (means && !self.is_unresolved(clause) && self.content_count() >= 2).then(|| Class::new(Kind::Concept, &[]))
    }
}
