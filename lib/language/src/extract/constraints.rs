//! Constraints and requirements: what must, may or must not be.

use waggle_domain::base::kind::Kind;
use waggle_domain::graph::attributes::{Category, tags::NEGATED, tags::REQUIREMENT};

use super::Speaker;
use super::classify::{Class, View};
use crate::read::clause::Clause;
use crate::read::list::{WordList, list};
use crate::read::term::TermKind;
use crate::read::words::is_in;

impl View<'_> {
    /// Constraints and requirements.
    pub(super) fn rule(&self, clause: &Clause) -> Option<Class> {
        let ours = self.is_ours(clause);
        let mine = self.is_mine(clause);
        let has = |list: WordList| self.terms.iter().any(|t| t.kind == TermKind::Word && t.is_one_of(list));
        if (self.is_unresolved(clause) && !clause.imperative) || mine {
            return None;
        }
        let negated = clause.negations > 0 || has(list!("never no forbidden prohibited"));
        let limit = has(list!("before until without unless"));
        let modal = clause.modal.as_deref().unwrap_or_default();
        let order =
            is_in(list!("must shall"), modal) || (clause.imperative && !clause.lets && has(list!("never always only")));
        let barred = clause.negations > 0
            && (is_in(list!("may"), modal)
                || (modal == "can" && (limit || clause.passive))
                || (modal == "should" && !ours));
        let denied = (clause.passive || clause.verb == "be") && has(list!("forbidden prohibited disallowed banned"))
            || (clause.negations > 0 && has(list!("allowed supported permitted acceptable")));
        let told_not = clause.imperative
            && !clause.lets
            && clause.negations > 0
            && self.speaker == Speaker::User
            && !is_in(list!("forget worry mind bother"), clause.outer.unwrap_or(clause.verb));
        let permits = modal == "may" && clause.negations == 0 && !ours;
        if order || barred || denied || told_not || permits {
            let mut class = Class::new(Kind::Concept, &[Category::Rule.tag()]);
            if negated && !(limit && modal == "can") {
                class.tag(NEGATED.to_owned());
            }
            return Some(class);
        }
        let needed = (clause.passive && clause.verb == "require")
            || has(list!("mandatory"))
            || (has(list!("required")) && clause.verb == "be");
        let needs = is_in(list!("need require"), clause.verb)
            && ours
            && clause.outer.is_none()
            && !self.has_pronoun_object(clause);
        // People are to do something, a product is to be able to.
        let named = self.subject(clause).iter().any(|t| t.kind == TermKind::Name);
        let able = clause.outer == Some("need")
            && (ours || !named)
            && is_in(
                list!(
                    "support comply handle store keep ensure encrypt retain meet provide allow accept be have scale run work offer"
                ),
                clause.verb,
            );
        let have_to = clause.outer == Some("have") && !mine && !self.rest(clause).is_empty();
        let should = modal == "should" && !ours && !clause.imperative && self.content_count() >= 3;
        if needed || needs || able || have_to || should {
            let mut class = Class::new(Kind::Concept, &[REQUIREMENT]);
            if clause.negations > 0 {
                class.tag(NEGATED.to_owned());
            }
            return Some(class);
        }
        None
    }
}
