//! Choices: which option a sentence takes, drops or replaces, and for what.

pub(crate) use super::named::{Named, noun, text_of};

use super::clause::Clause;
use super::options::{objects, purposes, rejections};
use super::technologies::{category_of_word, technology};
use super::term::{Term, TermKind};
use super::words::is_in;
use crate::read::list::{WordList, list};

/// An option taken, with what for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Chosen {
    pub(crate) named: Named,
    /// Noun phrases after for, as, in, on.
    pub(crate) purposes: Vec<(String, String)>,
    /// Terms of the option and its phrases.
    pub(crate) range: (usize, usize),
}

/// What the sentence does with options.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Choice {
    pub(crate) chosen: Vec<Chosen>,
    /// "from y", "replace y with".
    pub(crate) previous: Vec<Named>,
    /// "over y", "instead of y", "not y".
    pub(crate) rejected: Vec<Named>,
    /// "instead of" and "not" end what they name; "over" does not.
    pub(crate) rejected_ends: bool,
    /// Dropped, stopped, no longer: `chosen` is what ended.
    pub(crate) dropped: bool,
    /// A change verb: moved to, switched to.
    pub(crate) change: bool,
    /// A matter of taste: prefer, always use.
    pub(crate) taste: bool,
    /// Several options without purposes of their own: none of them is the only one.
    pub(crate) listed: bool,
}

impl Choice {
    /// Category and further purpose of an option taken: the slot it fills.
    pub(crate) fn slot(&self, chosen: &Chosen) -> Option<(String, String)> {
        let named = &chosen.named;
        // "Corvid Hosting as our supplier": what it is taken as goes before what its name says.
        let told = chosen.purposes.iter().any(|(preposition, text)| {
            preposition == "as" && text.split(' ').next_back().and_then(category_of_word).is_some()
        });
        let mut category: Option<String> = named.own_category.filter(|_| !told).map(str::to_owned);
        let mut rest: Vec<String> = Vec::new();
        for (preposition, text) in &chosen.purposes {
            let words: Vec<&str> = text.split(' ').filter(|w| !is_in(list!("our the my"), w)).collect();
            let (last, before) = words.split_last()?;
            let role = category_of_word(last);
            match (preposition.as_str(), role) {
                ("as", None) if category.is_none() => category = Some(words.join("-")),
                ("for" | "as", Some(role)) if category.is_none() => {
                    category = Some(role.to_owned());
                    if !before.is_empty() {
                        rest.push(before.join(" "));
                    }
                }
                _ => rest.push(words.join(" ")),
            }
        }
        let categories = named
            .technology_entry()
            .map_or(&[] as &[&str], |t| t.categories.as_slice());
        let language = categories == ["programming-language"];
        if category.is_none() {
            category = match categories {
                [only] if !language || self.taste || !rest.is_empty() => Some((*only).to_owned()),
                [] => named.class.map(str::to_owned),
                _ => None,
            };
        }
        if category.is_none() && rest.is_empty() {
            return None;
        }
        rest.sort();
        Some((category.unwrap_or_else(|| "choice".to_owned()), rest.join(", ")))
    }

    /// Category of an option for a tag, by purpose or by what it is.
    pub(crate) fn category(&self, chosen: &Chosen) -> Option<String> {
        let slot = self
            .slot(chosen)
            .map(|(category, _)| category)
            .filter(|c| c != "choice");
        let known = chosen.named.technology.or(chosen.named.mentions).and_then(technology);
        slot.or_else(|| {
            known.and_then(|t| {
                if let [only] = t.categories.as_slice() {
                    Some((*only).to_owned())
                } else {
                    None
                }
            })
        })
    }
}

/// Verb and particle of taking an option.
const TAKE: WordList = WordList::new("recommend suggest use choose pick select adopt prefer employ");
const TAKE_WITH: &[(&str, WordList)] = &[
    ("go", WordList::new("with for")),
    ("stick", WordList::new("with to")),
    ("stay", WordList::new("with on")),
    ("settle", WordList::new("on for")),
    ("decide", WordList::new("on for")),
    ("opt", WordList::new("for")),
    ("standardize", WordList::new("on")),
    ("deploy", WordList::new("on to with")),
    ("host", WordList::new("on with")),
    ("run", WordList::new("on")),
    ("rely", WordList::new("on")),
    ("switch", WordList::new("to from over")),
    ("move", WordList::new("to from over onto")),
    ("migrate", WordList::new("to from over")),
    ("change", WordList::new("to from")),
    ("convert", WordList::new("to from")),
    ("upgrade", WordList::new("from")),
    ("build", WordList::new("on with")),
    ("start", WordList::new("with")),
    ("keep", WordList::new("with")),
    ("continue", WordList::new("with")),
    ("work", WordList::new("with")),
    ("agree", WordList::new("on")),
    ("land", WordList::new("on")),
];
const CHANGE: WordList = WordList::new("switch move migrate change convert upgrade replace swap");
const DROP: WordList = WordList::new(
    "drop abandon ditch retire deprecate cancel discard decommission kill reject avoid scrap sunset remove \
     decline",
);

/// Whether the verb replaces or drops an option.
pub(super) fn is_change_verb(verb: &str) -> bool {
    is_in(CHANGE, verb) || is_in(DROP, verb)
}

/// Reads the choice in `terms`, one sentence with that clause.
pub(crate) fn read(terms: &[Term], clause: &Clause) -> Option<Choice> {
    let mut choice = read_object(terms, clause)?;
    // "For caching, we use Redis", "Instead of MySQL we use PostgreSQL"
    let lead = terms.get(clause.lead.0..clause.lead.1).unwrap_or_default();
    let timed = lead.iter().any(|t| t.kind == TermKind::Date);
    if let ([first, inner @ ..], [chosen], false) = (lead, choice.chosen.as_mut_slice(), timed) {
        if first.is_one_of(list!("for as in on at with")) {
            chosen.purposes.push((first.lower.clone(), text_of(inner)));
        } else if first.is_one_of(list!("instead")) {
            choice.rejected.extend(noun(inner, 1).0);
            choice.rejected_ends = true;
        }
    }
    Some(choice)
}

fn read_object(terms: &[Term], clause: &Clause) -> Option<Choice> {
    let subject = terms.get(clause.subject.0..clause.subject.1)?;
    let ours = clause.imperative
        || subject
            .iter()
            .any(|t| t.is_one_of(list!("i we us you team company user")));
    let rest_at = clause.group.1;
    let next = terms.get(rest_at);
    let mut choice = Choice {
        change: is_in(CHANGE, clause.verb),
        ..Choice::default()
    };
    choice.taste = is_in(list!("prefer"), clause.verb)
        || clause.outer == Some("prefer")
        || terms
            .get(clause.group.0..clause.group.1)?
            .iter()
            .any(|t| t.is_one_of(list!("always usually")));
    let stopped = clause.outer.is_some_and(|o| is_in(list!("stop quit avoid finish"), o));
    if clause.passive {
        return passive(terms, clause, choice);
    }
    if clause.verb == "replace" || clause.verb == "swap" {
        return replace(terms, clause, choice, ours);
    }
    // "Nadia prefers metric units": the taste of somebody with a name.
    let theirs = clause.verb == "prefer" && clause.outer.is_none() && subject.iter().any(|t| t.capital);
    if !ours && !theirs {
        return None;
    }
    let two_words = |second: &str, third: &str| {
        next.is_some_and(|t| t.lower == second) && terms.get(rest_at + 1).is_some_and(|t| t.lower == third)
    };
    if (clause.verb == "get" && two_words("rid", "of")) || (clause.verb == "move" && two_words("away", "from")) {
        choice.dropped = true;
        return objects(terms, rest_at + 2, choice);
    }
    if (clause.verb == "move" && next.is_some_and(|t| t.is_one_of(list!("off"))))
        || (clause.verb == "rule" && next.is_some_and(|t| t.is_one_of(list!("out"))))
    {
        choice.dropped = true;
        return objects(terms, rest_at + 1, choice);
    }
    let parted = (clause.verb == "call" && next.is_some_and(|t| t.is_one_of(list!("off"))))
        || (clause.verb == "phase" && next.is_some_and(|t| t.is_one_of(list!("out"))));
    if parted || (clause.verb == "give" && two_words("up", "on")) {
        choice.dropped = true;
        return objects(terms, rest_at + if parted { 1 } else { 2 }, choice);
    }
    if is_in(DROP, clause.verb) {
        let instead = (rest_at..terms.len().min(rest_at + 12)).find(|at| {
            let is = |i: usize, list: WordList| terms.get(at + i).is_some_and(|t| t.is_one_of(list));
            is(0, list!("in")) && is(1, list!("favor favour")) && is(2, list!("of"))
        });
        if let (Some(at), 0) = (instead, clause.negations) {
            // "We dropped React in favour of Svelte."
            choice.previous.extend(noun(terms, rest_at).0);
            choice.change = true;
            return objects(terms, at + 3, choice);
        }
        choice.dropped = clause.negations == 0;
        return objects(terms, rest_at, choice);
    }
    let advised = subject.iter().any(|t| t.is_one_of(list!("you"))) && is_in(list!("try consider"), clause.verb);
    // "We run Jellyfin for films", "we're running Sonarr", "we hired Acme as our agency", "we're keeping Jellyfin".
    let named = next.is_some_and(|t| matches!(t.kind, TermKind::Name | TermKind::Technology));
    let rest = terms.get(rest_at..).unwrap_or_default();
    let numbered = rest.get(1).is_some_and(|t| t.kind == TermKind::Quantity);
    let taken = named
        && !numbered
        && match clause.verb {
            "run" => clause.progressive || rest.iter().any(|t| t.is_one_of(list!("for"))),
            "hire" | "appoint" | "engage" => rest.iter().any(|t| t.is_one_of(list!("as"))),
            "keep" => clause.progressive || clause.modal.is_some(),
            _ => false,
        };
    if is_in(TAKE, clause.verb) || advised || taken {
        choice.dropped = stopped || clause.negations > 0;
        // "used to" and "used for" are no choices.
        if next.is_some_and(|t| t.is_one_of(list!("to"))) {
            return None;
        }
        return objects(terms, rest_at, choice);
    }
    let (_, particles) = TAKE_WITH.iter().find(|(verb, _)| *verb == clause.verb)?;
    let mut at = rest_at;
    // "migrate the API to Kubernetes": what moves is the purpose.
    let mut moved = None;
    if choice.change || is_in(list!("deploy host run build standardize"), clause.verb) {
        if terms
            .get(at)
            .is_some_and(|t| t.is_one_of(list!("everything all it this")))
        {
            at += 1;
        }
        let (named, end) = noun(terms, at);
        if let Some(named) = named
            && terms.get(end).is_some_and(|t| t.is_one_of(*particles))
        {
            moved = Some(named);
            at = end;
        }
    }
    let particle = terms.get(at).filter(|t| t.is_one_of(*particles));
    // "We have gone over to Reaper", but not "we went over the plan".
    let over_to = clause.verb == "go" && (two_words("over", "to") || two_words("back", "to"));
    let particle = particle.or_else(|| next.filter(|_| over_to))?;
    choice.dropped = stopped || clause.negations > 0;
    // "We work with Acme" says less than "We no longer work with Acme".
    if clause.verb == "work" && !choice.dropped {
        return None;
    }
    if particle.is_one_of(list!("from")) {
        let (previous, end) = noun(terms, at + 1);
        choice.previous.extend(previous);
        // "From PostgreSQL back to MySQL."
        let end = end + usize::from(terms.get(end).is_some_and(|t| t.is_one_of(list!("back"))));
        if !terms.get(end).is_some_and(|t| t.is_one_of(list!("to"))) {
            return None;
        }
        at = end;
    } else if particle.is_one_of(list!("over back")) {
        at += usize::from(terms.get(at + 1).is_some_and(|t| t.is_one_of(list!("to"))));
    }
    // A date or a number is moved to, not chosen.
    if terms
        .get(at + 1)
        .is_some_and(|t| matches!(t.kind, TermKind::Date | TermKind::Quantity))
    {
        return None;
    }
    let mut choice = objects(terms, at + 1, choice)?;
    // "We've switched to Yarn from npm."
    let left = (at + 1..terms.len()).find(|i| terms.get(*i).is_some_and(|t| t.is_one_of(list!("from"))));
    if let Some(from) = left.filter(|_| choice.change && choice.previous.is_empty()) {
        choice.previous.extend(noun(terms, from + 1).0);
    }
    // People move house; a project moves to another tool.
    let known = choice.chosen.iter().any(|c| c.named.mentions.is_some())
        || choice.previous.iter().any(|p| p.mentions.is_some());
    let project = clause.imperative || subject.iter().any(|t| t.is_one_of(list!("we team company")));
    if clause.verb == "move" && !known && !project {
        return None;
    }
    if let Some(moved) = moved {
        for chosen in &mut choice.chosen {
            chosen.purposes.push(("for".to_owned(), moved.key.clone()));
        }
    }
    Some(choice)
}

/// "FastAPI was chosen for the service", "MySQL was replaced by PostgreSQL".
fn passive(terms: &[Term], clause: &Clause, mut choice: Choice) -> Option<Choice> {
    let (named, end) = noun(terms.get(..clause.subject.1)?, clause.subject.0);
    let named = named.filter(|_| end == clause.subject.1)?;
    if clause.verb == "replace" {
        let by = terms.get(clause.group.1).filter(|t| t.is_one_of(list!("by with")));
        by?;
        choice.previous.push(named);
        return objects(terms, clause.group.1 + 1, choice);
    }
    let dropped = is_in(DROP, clause.verb);
    // "Volunteers are used to Trello": they know it.
    let used_to = clause.verb == "use" && terms.get(clause.group.1).is_some_and(|t| t.is_one_of(list!("to")));
    if (!is_in(TAKE, clause.verb) && !dropped) || used_to {
        return None;
    }
    choice.dropped = dropped != (clause.negations > 0);
    let (purposes, end) = purposes(terms, clause.group.1, terms.len());
    rejections(terms, end, &mut choice);
    choice.chosen.push(Chosen {
        named,
        purposes,
        range: (clause.subject.0, terms.len()),
    });
    Some(choice)
}

/// "replace Y with X", "X replaces Y".
fn replace(terms: &[Term], clause: &Clause, mut choice: Choice, ours: bool) -> Option<Choice> {
    let (old, end) = noun(terms, clause.group.1);
    let old = old?;
    if ours {
        let with = terms.get(end).filter(|t| t.is_one_of(list!("with by for")));
        with?;
        choice.previous.push(old);
        return objects(terms, end + 1, choice);
    }
    let (new, subject_end) = noun(terms.get(..clause.subject.1)?, clause.subject.0);
    let new = new.filter(|n| subject_end == clause.subject.1 && n.technology.is_some())?;
    choice.previous.push(old);
    let purposes = purposes(terms, end, terms.len()).0;
    choice.chosen.push(Chosen {
        named: new,
        purposes,
        range: (clause.subject.0, terms.len()),
    });
    Some(choice)
}
