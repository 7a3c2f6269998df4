//! Roles with one holder, and versions of what is run.

use super::choice::{self, text_of};
use super::list::{WordList, list};
use super::slots::{Reader, holder_key, is_taste, owned, subject_key};
use super::term::{Term, TermKind};
use super::values::other_phrases;
use super::words::{PREPOSITIONS, is_in};

const ROLES: &[(&str, &str)] = &[
    ("own", "owner"),
    ("lead", "lead"),
    ("head", "lead"),
    ("manage", "manager"),
    ("maintain", "maintainer"),
    ("oversee", "manager"),
    ("supervise", "manager"),
    ("coach", "coach"),
];
/// Nouns of [`Reader::roles`].
pub(super) const ROLE_NOUNS: WordList =
    WordList::new("owner lead leader manager maintainer supplier vendor ceo cto head supervisor");

/// The role that a verb gives its subject, by what stands behind the verb.
pub(crate) fn role_of(verb: &str, rest: &[Term]) -> Option<&'static str> {
    let named = ROLES.iter().find(|(known, _)| *known == verb).map(|(_, role)| *role);
    // A process runs a job; somebody who runs a team leads it.
    let runs = || {
        let (_, end) = choice::noun(rest, 0);
        let group = end
            .checked_sub(1)
            .and_then(|last| rest.get(last))
            .is_some_and(|t| t.lower == "team" || t.is_one_of(list!("department group squad guild division unit")));
        (verb == "run" && group).then_some("lead")
    };
    named.or_else(runs)
}

/// "Our team has switched to Slack": as good as "we".
pub(crate) fn is_our_group(subject: &[Term]) -> bool {
    matches!(subject, [our, group] if our.is_one_of(list!("our"))
        && group.is_one_of(list!("team company org organization organisation department squad startup")))
}

/// "Our security officer", "the owner of the parser": what somebody or some company is to us.
pub(crate) fn is_post(side: &[Term]) -> bool {
    const POSTS: WordList = WordList::new(
        "lead leader manager owner ceo cto cfo coo cio ciso cpo supplier vendor designer engineer client customer partner head \
         director founder officer architect administrator admin supervisor maintainer treasurer president chair",
    );
    // "Our package manager", "my mail client": tools.
    const TOOLS: WordList = WordList::new(
        "password package window process file task version dependency state session device download email mail chat ftp ssh \
         git http https api sql vpn database web rest desktop",
    );
    let end = side
        .iter()
        .position(|t| t.is_mark() || t.is_one_of(PREPOSITIONS))
        .unwrap_or(side.len());
    let Some([first, inner @ .., head]) = side.get(..end) else {
        return false;
    };
    // A CTO is written like a name.
    let tool = inner.last().is_some_and(|t| is_in(TOOLS, &t.lower));
    first.is_one_of(list!("our my the")) && is_in(POSTS, &head.lower) && !tool && !is_taste(side)
}

/// What somebody who "is in charge of" or "is responsible for" it has.
pub(crate) fn charge(rest: &[Term]) -> Option<&[Term]> {
    let is = |at: usize, list: WordList| rest.get(at).is_some_and(|t| t.is_one_of(list));
    let from = if is(0, list!("in")) && is(1, list!("charge")) && is(2, list!("of")) {
        3
    } else if is(0, list!("responsible")) && is(1, list!("for")) {
        2
    } else {
        return None;
    };
    rest.get(from..).filter(|thing| !thing.is_empty())
}

impl Reader<'_> {
    /// One holder per role: "Alice owns X", "the owner of X is Alice", "Alice is the owner of X".
    pub(super) fn roles(&mut self) {
        let clause = self.clause;
        let subject = self
            .terms
            .get(clause.subject.0..clause.subject.1)
            .unwrap_or_default()
            .to_vec();
        let rest = self.rest().to_vec();
        if let [over, taken @ ..] = rest.as_slice()
            && over.is_one_of(list!("over"))
            && clause.verb == "take"
        {
            return self.taken_over(taken, &subject);
        }
        if let Some(role) = role_of(clause.verb, &rest) {
            let (object, end) = choice::noun(&rest, 0);
            let agent = clause
                .passive
                .then(|| rest.iter().position(|t| t.is_one_of(list!("by"))))
                .flatten();
            let (thing, holder) = match agent {
                Some(by) => (text_of(&subject), rest.get(by + 1..).unwrap_or_default().to_vec()),
                None if clause.passive => return,
                None => {
                    let thing = object.map(|o| o.key).unwrap_or_default();
                    (owned(rest.get(..end).unwrap_or_default(), &thing, self.author), subject)
                }
            };
            if !thing.is_empty()
                && !holder.is_empty()
                && (clause.passive
                    || rest
                        .get(end..)
                        .is_none_or(|r| !r.iter().any(|t| t.is_one_of(list!("and")))))
            {
                let value = holder_key(&holder, self.author);
                let shown = holder.iter().map(|t| t.shown.as_str()).collect::<Vec<_>>().join(" ");
                self.claim(
                    self.narrowed(format!("{thing}|{role}|")),
                    format!("{role} of {thing}"),
                    value,
                    shown,
                    false,
                );
            }
            return;
        }
        if clause.verb != "be" || clause.passive {
            return;
        }
        if let Some(thing) = charge(&rest).filter(|_| !subject.is_empty()) {
            let (thing, holder) = (text_of(thing), holder_key(&subject, self.author));
            let shown = subject.iter().map(|t| t.shown.as_str()).collect::<Vec<_>>().join(" ");
            let slot = self.narrowed(format!("{thing}|lead|"));
            return self.claim(slot, format!("lead of {thing}"), holder, shown, false);
        }
        let of = |side: &[Term]| -> Option<(String, String)> {
            let at = side.iter().position(|t| is_in(ROLE_NOUNS, &t.text))?;
            let role = side.get(at)?.text.replace("leader", "lead");
            let role = if role == "head" { "lead".to_owned() } else { role };
            let thing = if side.get(at + 1).is_some_and(|t| t.is_one_of(list!("of for"))) {
                text_of(side.get(at + 2..)?)
            } else {
                text_of(side.get(..at)?.split(|t| t.lower == "'s").next()?)
            };
            let ours = side.iter().any(|t| t.is_one_of(list!("our")));
            // "Carol is our CTO", "our new supplier": of the project.
            let bare = thing
                .split(' ')
                .all(|w| is_in(list!("new current main primary next first only"), w));
            let mine = side.iter().any(|t| t.is_one_of(list!("my")));
            let thing = if (thing.is_empty() || bare) && ours {
                "we".to_owned()
            } else if mine {
                // "My manager" is another one for everybody who says it.
                format!("author {} {thing}", self.author)
            } else {
                thing
            };
            (!thing.is_empty()).then_some((thing, role))
        };
        let definite = rest
            .first()
            .is_some_and(|t| t.is_one_of(list!("the our")) || matches!(t.kind, TermKind::Name))
            || rest.iter().any(|t| t.lower == "'s");
        let (thing, role, holder) = match (of(&subject), of(&rest)) {
            (Some((thing, role)), None) => (thing, role, rest.clone()),
            (None, Some((thing, role))) if definite => (thing, role, subject),
            _ => return,
        };
        let value = holder_key(&holder, self.author);
        let shown = holder.iter().map(|t| t.shown.as_str()).collect::<Vec<_>>().join(" ");
        self.out.claims.retain(|c| !c.slot.contains("|is|"));
        self.claim(
            self.narrowed(format!("{thing}|{role}|")),
            format!("{role} of {thing}"),
            value,
            shown,
            false,
        );
    }

    /// "Bob took over the search team from Alice."
    fn taken_over(&mut self, taken: &[Term], subject: &[Term]) {
        let (thing, end) = choice::noun(taken, 0);
        let Some(thing) = thing.filter(|_| !subject.is_empty() && !self.clause.passive) else {
            return;
        };
        // A team is led, anything else is owned.
        let role = role_of("run", taken).unwrap_or("owner");
        let slot = self.narrowed(format!("{}|{role}|", thing.key));
        let text = format!("{role} of {}", thing.shown);
        let shown = |terms: &[Term]| terms.iter().map(|t| t.shown.as_str()).collect::<Vec<_>>().join(" ");
        let from = taken.get(end).is_some_and(|t| t.is_one_of(list!("from")));
        let (before, _) = choice::noun(taken, end + 1);
        let before = before.filter(|_| from);
        self.claim(
            slot.clone(),
            text.clone(),
            holder_key(subject, self.author),
            shown(subject),
            before.is_none(),
        );
        if let Some(before) = before {
            self.end(slot, text, before.key, before.shown);
        }
    }

    /// "runs Python 3.1": one version at a time.
    pub(super) fn version(&mut self) {
        let rest = self.rest().to_vec();
        let named = |t: &Term| t.kind == TermKind::Technology || t.kind == TermKind::Name;
        let Some(first) = rest.iter().take(3).position(named) else {
            return;
        };
        // "Home Assistant 2027.1": all of the name.
        let count = rest.iter().skip(first).take_while(|t| named(t)).count();
        let (at, name) = (first + count - 1, rest.get(first..first + count).unwrap_or_default());
        // In digits: "Ostrava Nine" is a name.
        let number = rest.get(at + 1).filter(|t| {
            t.kind == TermKind::Quantity
                && t.text.starts_with("n:")
                && t.shown.starts_with(|c: char| c.is_ascii_digit())
        });
        let Some(number) = number.filter(|_| is_in(list!("run use be upgrade deploy"), self.clause.verb)) else {
            return;
        };
        let words = |of: fn(&Term) -> &str| name.iter().map(of).collect::<Vec<_>>().join(" ");
        let subject = subject_key(self.terms, self.clause, self.author);
        let purpose = other_phrases(rest.get(at + 2..).unwrap_or_default());
        let change = self.clause.verb == "upgrade";
        let (slot, text) = (
            format!("{subject}|version {}|{purpose}", words(|t| &t.text)),
            format!("{} version", words(|t| &t.shown)),
        );
        let (value, shown) = (number.text.clone(), number.shown.clone());
        let slot = self.narrowed(slot);
        self.claim(slot, text, value, shown, change);
    }
}
