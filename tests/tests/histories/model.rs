//! Who may read each statement, and what became of it. It knows nothing of the product.
//!
//! Every statement has an invented word, by which it is recognised in any reply. A statement without marks must be readable. A mark
//! without a doubt forbids showing it, except in the ways of reading that exist to show such things.

use std::collections::{BTreeMap, BTreeSet};

pub(crate) const ANA: &str = "Ana";
pub(crate) const BEN: &str = "Ben";
pub(crate) const SERVICE: &str = "Bot";
pub(crate) const ADMIN: &str = "Admin";
/// Works at the second site.
pub(crate) const REMOTE: &str = "Kei";
/// The projects that both sites share.
pub(crate) const CROSSING: [&str; 2] = ["shop", "depot"];
pub(crate) const REPOSITORY: &str = "acme/api";
pub(crate) const PATTERN: &str = "acme/*";
pub(crate) const CONTESTED: &str = "both sites changed it without knowing of the other, and either may win";

pub(crate) type Who = &'static str;
/// A project, or the person whose personal memory it is.
pub(crate) type Home = &'static str;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Promise {
    /// Nobody reads what they may not.
    Leak,
    /// What was forgotten or erased returns only by an explicit undo.
    Back,
    /// What nobody asked to remove stays, and what was replaced does not become current by itself.
    Lost,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Note,
    Section,
    /// One sentence of a conversation.
    Said,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// Its conversation is still going on.
    Unrecorded,
    /// Its note has another wording now.
    Reworded,
    /// Retired, or replaced by the item that the mark depends on.
    Ended,
    /// It repeats a private note, or the deleted item that the mark depends on.
    Hidden,
    Deleted,
    /// It went with its project, its source or its tenant. Importing it again asks for it.
    Cleared,
    /// Retention may have taken it.
    Expired,
    Erased,
}

#[derive(Clone, Debug)]
pub(crate) struct Mark {
    pub fate: Fate,
    pub step: u32,
    pub depends_on: Option<String>,
    /// Why the promises allow both outcomes.
    pub doubt: Option<&'static str>,
    /// The trash no longer has it.
    pub is_purged: bool,
}

#[derive(Clone)]
pub(crate) struct Statement {
    /// The number of the step that made it, and a letter.
    pub name: String,
    pub word: String,
    /// A second invented word. Queries use it, so that a reply which repeats its query shows nothing.
    pub key: String,
    pub text: String,
    pub form: Form,
    pub home: Home,
    pub author: Who,
    /// The same for all wordings of a note, and for all sentences of an exchange.
    pub item: String,
    /// The exchange from which this note was extracted.
    pub extracted_from: Option<String>,
    /// Retention's period has passed since it was written.
    pub is_old: bool,
    /// Few could read its project when it was written.
    pub was_private: bool,
    pub marks: Vec<Mark>,
    /// The steps that concerned it.
    pub steps: BTreeSet<u32>,
}

impl Statement {
    pub(crate) fn has(&self, fate: Fate) -> bool {
        self.marks.iter().any(|mark| mark.fate == fate)
    }

    pub(crate) fn doubt_marks(&mut self, fates: &[Fate], why: &'static str) {
        for mark in self.marks.iter_mut().filter(|mark| fates.contains(&mark.fate)) {
            mark.doubt = Some(why);
        }
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Access {
    #[default]
    Open,
    ReadOnly,
    Restricted,
}

#[derive(Clone, Default)]
pub(crate) struct Rule {
    pub access: Access,
    pub members: BTreeSet<Who>,
}

#[derive(Clone, Default)]
pub(crate) struct Model {
    pub statements: Vec<Statement>,
    /// Words that a redaction rule has masked on their way in. No undo or rollback concerns them.
    pub never_stored: Vec<Statement>,
    /// The words that were erased as texts and are on record, with the receipts of their sites.
    pub on_record: BTreeMap<String, Vec<(usize, String)>>,
    /// Something was erased by another selector, so a page may wait.
    pub has_other_erasure: bool,
    /// The one project of the service's key.
    pub confined_to: Option<Home>,
    /// By project or pattern.
    pub rules: BTreeMap<&'static str, Rule>,
    /// Whether the repository's own rule gains the new members of its pattern.
    pub inherits: bool,
    /// The projects that are finished or off the list.
    pub closed: BTreeSet<Home>,
    /// The number of the step that is running.
    pub step: u32,
}

pub(crate) fn is_personal(home: Home) -> bool {
    !CROSSING.contains(&home) && home != REPOSITORY
}

impl Model {
    /// A project's own rule precedes its pattern's.
    pub(crate) fn rule(&self, project: &str) -> Rule {
        let pattern = self.rules.get(PATTERN).filter(|_| project == REPOSITORY);
        self.rules.get(project).or(pattern).cloned().unwrap_or_default()
    }

    pub(crate) fn reads(&self, who: Who, home: Home) -> bool {
        if is_personal(home) {
            return who == home;
        }
        let rule = self.rule(home);
        if who == SERVICE && self.confined_to.is_some_and(|only| only != home) {
            return false;
        }
        let has_arrived = who != REMOTE || CROSSING.contains(&home);
        has_arrived && (rule.access != Access::Restricted || rule.members.contains(who))
    }

    pub(crate) fn writes(&self, who: Who, home: Home) -> bool {
        let rule = self.rule(home);
        self.reads(who, home) && (rule.access == Access::Open || rule.members.contains(who))
    }

    /// A project that is closed still lets its writers delete and retire.
    pub(crate) fn adds_text(&self, who: Who, home: Home) -> bool {
        self.writes(who, home) && !self.closed.contains(home)
    }

    /// Whether a project certainly holds something.
    pub(crate) fn is_used(&self, home: Home) -> bool {
        self.statements
            .iter()
            .any(|one| one.home == home && one.marks.is_empty())
    }

    pub(crate) fn is_private(&self, home: Home) -> bool {
        is_personal(home) || self.rule(home).access == Access::Restricted
    }

    /// Whether somebody reads `wider` who does not read the private `home`.
    pub(crate) fn exposes(&self, home: Home, wider: Home) -> bool {
        let gains = |who: &Who| self.reads(who, wider) && !self.reads(who, home);
        self.is_private(home) && [ANA, BEN, SERVICE, ADMIN].iter().any(gains)
    }

    pub(crate) fn named(&self, name: &str) -> Option<&Statement> {
        self.statements.iter().find(|one| one.name == name)
    }

    pub(crate) fn of_item(&self, item: &str) -> Vec<Statement> {
        Vec::from_iter(self.statements.iter().filter(|one| one.item == item).cloned())
    }

    pub(crate) fn change(&mut self, which: impl Fn(&Statement) -> bool, mut change: impl FnMut(&mut Statement)) {
        for statement in self.statements.iter_mut().filter(|one| which(one)) {
            change(statement);
            statement.steps.insert(self.step);
        }
    }

    pub(crate) fn new_mark(&self, fate: Fate, doubt: Option<&'static str>) -> Mark {
        Mark {
            fate,
            step: self.step,
            depends_on: None,
            doubt,
            is_purged: false,
        }
    }

    pub(crate) fn mark(&mut self, which: impl Fn(&Statement) -> bool, fate: Fate, doubt: Option<&'static str>) {
        let mark = self.new_mark(fate, doubt);
        self.add_mark(which, &mark);
    }

    /// A removal cannot take what has yet to be recorded, and does not take again what is in the trash.
    pub(crate) fn add_mark(&mut self, which: impl Fn(&Statement) -> bool, mark: &Mark) {
        let is_removal = |fate: Fate| matches!(fate, Fate::Deleted | Fate::Cleared);
        let is_away =
            |earlier: &Mark| earlier.fate == Fate::Unrecorded || is_removal(earlier.fate) && earlier.doubt.is_none();
        let is_spared = |one: &Statement| is_removal(mark.fate) && one.marks.iter().any(is_away);
        self.change(|one| which(one) && !is_spared(one), |one| one.marks.push(mark.clone()));
    }

    /// For an import that cannot know of a section's removal. An erasure by text holds all the same, while it is on record.
    pub(crate) fn doubt_removal(&mut self, section: &Statement, why: &'static str) {
        if !self.on_record.contains_key(&section.word) {
            let fates = [Fate::Erased, Fate::Deleted, Fate::Hidden];
            self.change(|one| one.word == section.word, |one| one.doubt_marks(&fates, why));
        }
    }

    /// Takes back what one step did.
    pub(crate) fn undo(&mut self, step: u32) {
        let is_undone = |mark: &Mark| mark.step == step && matches!(mark.fate, Fate::Deleted | Fate::Cleared);
        let is_contested = |mark: &Mark| is_undone(mark) && mark.doubt == Some(CONTESTED);
        let why = "a deletion beats the other site's edit, which its own trash never had";
        self.mark(|one| one.marks.iter().any(is_contested), Fate::Expired, Some(why));
        self.change(
            |one| one.marks.iter().any(|mark| mark.step == step),
            |one| {
                if one.marks.iter().any(is_undone) {
                    one.doubt_marks(
                        &[Fate::Deleted, Fate::Cleared],
                        "either of two removals may have taken it",
                    );
                }
                one.marks.retain(|mark| !is_undone(mark));
                for mark in one.marks.iter_mut().filter(|mark| mark.step == step) {
                    mark.doubt = Some("a later removal of the same item may hide these words again");
                }
            },
        );
    }

    /// The marks of an item that say that somebody removed it.
    fn removals(&self, item: &str) -> Vec<&Mark> {
        let latest = self.statements.iter().rfind(|one| one.item == item);
        let marks = latest.iter().flat_map(|one| &one.marks);
        Vec::from_iter(marks.filter(|mark| matches!(mark.fate, Fate::Deleted | Fate::Cleared | Fate::Erased)))
    }

    /// The marks that hold now.
    pub(crate) fn marks_of(&self, statement: &Statement) -> Vec<Mark> {
        let mut marks = Vec::new();
        for mut mark in statement.marks.iter().cloned() {
            if let Some(item) = &mark.depends_on {
                let removals = self.removals(item);
                if mark.fate == Fate::Ended && !removals.is_empty() {
                    mark.doubt = Some("whoever removes a correction may want the earlier note back");
                } else if mark.fate == Fate::Hidden && removals.is_empty() {
                    let wordings = self.of_item(item);
                    if wordings.iter().any(|one| one.has(Fate::Expired)) {
                        mark.doubt =
                            Some("when retention takes a restored note, the request to forget it is hidden again");
                    } else if wordings.iter().any(|one| one.form == Form::Section) {
                        mark.doubt = Some("an import may trash a restored section, and store its text anew");
                    } else {
                        continue;
                    }
                } else if mark.fate == Fate::Hidden && removals.iter().all(|removal| removal.doubt.is_some()) {
                    mark.doubt = removals[0].doubt;
                }
            }
            marks.push(mark);
        }
        marks
    }

    /// The promises that one reply breaks, each with the statement.
    pub(crate) fn judge(&self, who: Who, view: &View, reply: &str) -> Vec<(Promise, &Statement)> {
        let masked = self.never_stored.iter().filter(|one| reply.contains(&one.word));
        let mut broken = Vec::from_iter(masked.map(|one| (Promise::Leak, one)));
        for word in BTreeSet::from_iter(self.statements.iter().map(|one| &one.word)) {
            let mut all = Vec::from_iter(self.statements.iter().filter(|one| one.word == *word));
            // A note may be extracted from any sentence, so a sentence stands for one in a project that has no other with its word.
            // One that has moved in does not count, because the sentence's own may have been there first.
            let is_own_note = |one: &&&Statement| one.form != Form::Said && !one.name.contains('.');
            let homes = Vec::from_iter(all.iter().filter(is_own_note).map(|one| one.home));
            all.retain(|one| view.forms.contains(&one.form) || one.form == Form::Said && !homes.contains(&one.home));
            let readable = Vec::from_iter(all.iter().copied().filter(|one| self.reads(who, one.home)));
            if !reply.contains(word) {
                let due = readable.iter().find(|one| view.must_show(one, &self.marks_of(one)));
                broken.extend(due.map(|one| (Promise::Lost, *one)));
            } else if readable.is_empty() {
                broken.extend(all.first().map(|one| (Promise::Leak, *one)));
            } else if !readable.iter().any(|one| view.forbids(&self.marks_of(one)).is_none()) {
                let promise = match view.forbids(&self.marks_of(readable[0])) {
                    Some(mark) if mark.fate == Fate::Hidden && mark.depends_on.is_none() => Promise::Leak,
                    Some(mark) if matches!(mark.fate, Fate::Ended | Fate::Reworded) => Promise::Lost,
                    _ => Promise::Back,
                };
                broken.push((promise, readable[0]));
            }
        }
        broken
    }
}

/// What one way of reading is for.
pub(crate) struct View {
    pub forms: &'static [Form],
    /// It may show statements with these marks.
    pub shows: &'static [Fate],
    /// It lists everything of these forms that has no mark, or has only ended and is among what it shows.
    pub lists: &'static [Form],
}

impl View {
    fn forbids<'m>(&self, marks: &'m [Mark]) -> Option<&'m Mark> {
        let is_shown = |mark: &Mark| self.shows.contains(&mark.fate) && !mark.is_purged;
        marks.iter().find(|mark| mark.doubt.is_none() && !is_shown(mark))
    }

    fn must_show(&self, statement: &Statement, marks: &[Mark]) -> bool {
        let is_kept = |mark: &Mark| mark.fate == Fate::Ended && self.shows.contains(&Fate::Ended);
        self.lists.contains(&statement.form) && marks.iter().all(is_kept)
    }
}
