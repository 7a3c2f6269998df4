//! What a clause is: its kind, tags, confidence. First match wins, in the order of the memory semantics.

use waggle_domain::base::kind::{Confidence, Kind, Modality};
use waggle_domain::graph::attributes::{Category, tags::NEGATED};

use super::Speaker;
use super::english::is_english;
use super::split::Piece;
use crate::read::Sentence;
use crate::read::choice::Choice;
use crate::read::clause::Clause;
use crate::read::list::{WordList, list};
use crate::read::roles::is_our_group;
use crate::read::term::{Term, TermKind};
use crate::read::words::{DETERMINERS, UNRESOLVED, is_content, is_in, verb};

/// What a clause becomes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Class {
    pub(crate) kind: Kind,
    pub(crate) tags: Vec<String>,
    pub(crate) confidence: Confidence,
}

impl Class {
    pub(super) fn new(kind: Kind, tags: &[&str]) -> Self {
        let tags = tags.iter().map(|t| (*t).to_owned()).collect();
        Self {
            kind,
            tags,
            confidence: Confidence::Inferred,
        }
    }

    fn weak(kind: Kind, tags: &[&str]) -> Self {
        Self {
            confidence: Confidence::Weak,
            ..Self::new(kind, tags)
        }
    }

    pub(super) fn tag(&mut self, tag: String) {
        self.tags.push(tag);
    }
}

/// Objects that a reader of the single clause cannot resolve.
const THIRD: WordList =
    WordList::new("that this it them these those him her one ones everything anything something nothing all");

/// What a question asks for when it asks for anything: "Any ideas?", "What else?"
const VAGUE: WordList = WordList::new(
    "next first best else exactly yet already still anymore done idea ideas thought thoughts suggestion suggestions opinion opinions tip tips comment \
     comments question questions objection objections",
);

/// A clause that is looked at.
pub(super) struct View<'a> {
    pub(super) sentence: &'a Sentence,
    pub(super) speaker: Speaker,
    pub(super) terms: &'a [Term],
}

/// The class of a clause, or nothing.
pub(crate) fn classify(piece: &Piece, sentence: &Sentence, speaker: Speaker) -> Option<Class> {
    let view = View {
        sentence,
        speaker,
        terms: &piece.terms,
    };
    if !is_english(view.terms) {
        return None;
    }
    if piece.phrase {
        return (view.content_count() >= 2).then(|| Class::new(Kind::Fact, &[]));
    }
    if piece.todo {
        return Some(Class::new(Kind::Note, &[Category::Todo.tag()]));
    }
    match sentence.modality {
        Modality::Question => return view.question(),
        Modality::Conditional => return view.uncertain("conditional"),
        Modality::Hedged if view.is_advice() => return view.advice(),
        Modality::Hedged => return view.uncertain("hedged"),
        _ => {}
    }
    if view.is_advice() {
        return view.advice();
    }
    let Some(clause) = sentence.clause.as_ref() else {
        // "No deployments on Fridays."
        let barred = speaker == Speaker::User
            && view.terms.first().is_some_and(|t| t.is_one_of(list!("no")))
            && view.content_count() >= 2;
        return barred.then(|| Class::new(Kind::Concept, &[Category::Rule.tag(), NEGATED]));
    };
    view.choice(clause)
        .or_else(|| view.rule(clause))
        .or_else(|| view.preference(clause))
        .or_else(|| view.task(clause))
        .or_else(|| view.definition(clause))
        .or_else(|| view.resolution(clause))
        .or_else(|| view.fact(clause))
}

impl View<'_> {
    pub(super) fn subject<'a>(&'a self, clause: &Clause) -> &'a [Term] {
        self.terms.get(clause.subject.0..clause.subject.1).unwrap_or_default()
    }

    pub(super) fn rest<'a>(&'a self, clause: &Clause) -> &'a [Term] {
        self.terms.get(clause.group.1..).unwrap_or_default()
    }

    pub(super) fn content_count(&self) -> usize {
        self.terms
            .iter()
            .filter(|t| !t.is_mark() && is_content(&t.lower))
            .count()
    }

    pub(super) fn is_ours(&self, clause: &Clause) -> bool {
        clause.lets || self.subject(clause).iter().any(|t| t.is_one_of(list!("we us")))
    }

    pub(super) fn is_mine(&self, clause: &Clause) -> bool {
        self.subject(clause).first().is_some_and(|t| t.is_one_of(list!("i")))
    }

    pub(super) fn is_unresolved(&self, clause: &Clause) -> bool {
        let subject = self.subject(clause);
        let lone = subject.iter().filter(|t| !t.is_one_of(UNRESOLVED)).count() == 0;
        lone || subject.iter().any(|t| t.is_one_of(list!("you he she they it there")))
    }

    /// "I love this", "let's do that": nothing to remember.
    pub(super) fn has_pronoun_object(&self, clause: &Clause) -> bool {
        let rest = self.rest(clause);
        let first = rest.iter().find(|t| !t.is_mark());
        let next = rest.get(1);
        // "All our memory" and "all the time" are no pronouns.
        let alone = |n: &Term| n.is_mark() || (!is_content(&n.lower) && !n.is_one_of(DETERMINERS));
        first.is_none_or(|t| t.is_one_of(THIRD) && next.is_none_or(alone))
    }

    fn question(&self) -> Option<Class> {
        let request = self
            .terms
            .first()
            .is_some_and(|t| t.is_one_of(list!("can could would will")))
            && self.terms.get(1).is_some_and(|t| t.is_one_of(list!("you")));
        let please = self.terms.iter().any(|t| t.is_one_of(list!("please")));
        // A question needs something it is about: a noun or a name, not only a verb.
        let about = self
            .terms
            .iter()
            .filter(|t| !t.is_one_of(VAGUE))
            .any(|t| t.is_value() || (!t.is_mark() && is_content(&t.lower) && verb(&t.lower).is_none()));
        let nouns = self
            .terms
            .windows(2)
            .any(|w| matches!(w, [a, b] if a.is_one_of(list!("the a our my what which")) && is_content(&b.lower) && !b.is_one_of(VAGUE)));
        let personal = self.terms.len() <= 4 && self.terms.iter().any(|t| t.is_one_of(list!("you")));
        (self.speaker == Speaker::User && !request && !please && !personal && (about || nouns))
            .then(|| Class::new(Kind::Question, &[]))
    }

    fn uncertain(&self, tag: &str) -> Option<Class> {
        let addressed = self.terms.iter().any(|t| t.is_one_of(list!("you your please")));
        let Some(clause) = self.sentence.clause.as_ref() else {
            // "Should the fees rise again, we'll move to Godot."
            let inverted = self
                .terms
                .first()
                .is_some_and(|t| t.is_one_of(list!("should were had")));
            return (inverted && !addressed && self.content_count() >= 3).then(|| Class::weak(Kind::Note, &[tag]));
        };
        let empty = self.has_pronoun_object(clause) && tag == "hedged";
        let options = self.sentence.choice.is_some();
        // "It might be worth trying Godot."
        let worth = self.terms.iter().any(|t| t.is_one_of(list!("worth"))) && self.terms.iter().any(Term::is_value);
        let lone = self.is_unresolved(clause) && !options && !clause.imperative && !worth;
        let least = if options || self.terms.iter().any(Term::is_value) {
            1
        } else {
            2
        };
        if addressed || empty || lone || self.content_count() < least {
            return None;
        }
        Some(Class::weak(Kind::Note, &[tag]))
    }

    /// "You could use X", "I'd recommend X"; from the assistant also "Use X".
    fn is_advice(&self) -> bool {
        let Some(clause) = &self.sentence.clause else {
            return false;
        };
        let to_you = self.subject(clause).iter().any(|t| t.is_one_of(list!("you")));
        let advises = is_in(list!("recommend suggest advise propose"), clause.verb)
            || clause
                .outer
                .is_some_and(|o| is_in(list!("recommend suggest advise propose consider"), o));
        let told = self.speaker == Speaker::Assistant
            && ((clause.imperative && !clause.lets)
                || (self.is_mine(clause) && clause.modal.as_deref() == Some("would")));
        (to_you && self.speaker == Speaker::Assistant) || (advises && !clause.passive) || told
    }

    fn advice(&self) -> Option<Class> {
        let choice = self.sentence.choice.as_ref()?;
        let mut class = Class::weak(Kind::Note, &["suggestion"]);
        for chosen in choice.chosen.iter().filter(|c| {
            let shown = &c.named.shown;
            c.named.mentions.is_some()
                || !c.purposes.is_empty()
                || shown.starts_with(char::is_uppercase)
                || (!shown.contains(' ') && shown.contains(['-', '.']))
        }) {
            class.tag(format!("choice:{}", chosen.named.tag()));
        }
        (class.tags.len() > 1).then_some(class)
    }

    fn choice(&self, clause: &Clause) -> Option<Class> {
        let choice = self.sentence.choice.as_ref()?;
        let ours =
            clause.imperative || self.is_ours(clause) || self.is_mine(clause) || is_our_group(self.subject(clause));
        let passive = clause.passive || clause.verb == "replace";
        let subject = self.subject(clause);
        if subject.iter().any(|t| t.is_one_of(list!("you"))) || (!ours && !passive) {
            return self.third_party(clause, choice, subject);
        }
        // "Use the latest file" is a request; an option has a name, or a purpose.
        let named = choice.chosen.iter().any(|c| {
            c.named.mentions.is_some()
                || c.named.class.is_some()
                || !c.purposes.is_empty()
                || c.named.shown.starts_with(char::is_uppercase)
        });
        let taken = is_in(
            list!("choose pick select adopt decide settle standardize go stick stay"),
            clause.verb,
        ) || clause.outer.is_some_and(|o| is_in(list!("decide choose agree opt"), o))
            || choice.change;
        let told = clause.imperative && !clause.lets;
        if told && !named && clause.verb != "avoid" {
            return None;
        }
        if !named && !taken && !choice.dropped {
            return None;
        }
        // Meetings and reports are dropped too, but are no options.
        let dated = choice
            .chosen
            .iter()
            .any(|c| c.named.shown.to_lowercase().contains("meeting"));
        if dated || (choice.dropped && !named && is_in(list!("remove kill decline"), clause.verb)) {
            return None;
        }
        // "Never use X" is a rule, not a choice.
        let group = self.terms.get(..clause.group.1).unwrap_or_default();
        if group.iter().any(|t| t.is_one_of(list!("never must")))
            || (clause.imperative && !clause.lets && clause.negations > 0)
        {
            return None;
        }
        let taste = choice.taste
            || clause.verb == "avoid"
            || (self.is_mine(clause) && is_in(list!("prefer like"), clause.verb));
        let kind = if taste { Kind::Preference } else { Kind::Decision };
        let mut class = Class::new(kind, &[]);
        if choice.dropped {
            class.tag(NEGATED.to_owned());
        }
        if self.sentence.modality == Modality::Planned {
            class.tag("planned".to_owned());
        }
        tag_choice(&mut class, choice);
        Some(class)
    }

    fn third_party(&self, clause: &Clause, choice: &Choice, subject: &[Term]) -> Option<Class> {
        if self.is_unresolved(clause) || subject.is_empty() {
            return None;
        }
        let kind = if choice.taste { Kind::Preference } else { Kind::Fact };
        let mut class = Class::new(kind, &[]);
        if choice.taste {
            tag_choice(&mut class, choice);
        }
        Some(class)
    }

    /// "We agreed to review schemas in pairs" is a decision, although it picks no named option.
    fn resolution(&self, clause: &Clause) -> Option<Class> {
        // An action that the lexicon does not know as a verb stays outside the verb group.
        let has_action =
            matches!(self.rest(clause), [to, action, ..] if to.is_one_of(list!("to")) && is_content(&action.lower));
        let verb = clause.outer.or(has_action.then_some(clause.verb));
        let is_decided = verb.is_some_and(|verb| is_in(list!("decide choose agree opt"), verb));
        let is_ours = self.is_ours(clause) || is_our_group(self.subject(clause));
        let fact = self
            .fact(clause)
            .filter(|_| is_decided && is_ours && clause.negations == 0 && clause.modal.is_none())?;
        Some(Class {
            kind: Kind::Decision,
            ..fact
        })
    }

    /// To-dos and one-off wishes.
    fn task(&self, clause: &Clause) -> Option<Class> {
        let mine = self.is_mine(clause) || self.is_ours(clause);
        // "I need a minute."
        let asks_you = self
            .terms
            .iter()
            .any(|t| t.is_one_of(list!("you minute moment second sec break coffee nap")));
        let needs = mine
            && (clause.outer.is_some_and(|o| is_in(list!("need have want"), o))
                || is_in(list!("need want"), clause.verb)
                || (is_in(list!("like love"), clause.verb) && clause.modal.as_deref() == Some("would")));
        let reminder = clause.imperative
            && (clause.outer == Some("forget")
                || (clause.verb == "remember" && self.rest(clause).first().is_some_and(|t| t.is_one_of(list!("to")))));
        let remind = clause.imperative
            && clause.verb == "remind"
            && self.rest(clause).first().is_some_and(|t| t.is_one_of(list!("me us")));
        let reminder = reminder || remind;
        let dated = self.terms.iter().any(|t| t.kind == TermKind::Date);
        let will = self.is_mine(clause) && self.sentence.modality == Modality::Planned && dated && clause.verb != "be";
        let wish = is_in(list!("want like love"), clause.verb) || clause.outer == Some("want");
        if asks_you
            || !(needs || reminder || will)
            || self.content_count() < 1
            || (wish && !dated)
            || self.has_pronoun_object(clause)
        {
            return None;
        }
        Some(Class::new(Kind::Note, &[Category::Todo.tag()]))
    }
}

pub(super) fn tag_choice(class: &mut Class, choice: &Choice) {
    for chosen in &choice.chosen {
        class.tags.extend(choice.category(chosen));
        class.tag(format!("choice:{}", chosen.named.tag()));
    }
    for previous in &choice.previous {
        class.tag(format!("previous:{}", previous.tag()));
    }
    for rejected in &choice.rejected {
        class.tag(format!("rejected:{}", rejected.tag()));
    }
}
