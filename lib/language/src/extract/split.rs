//! A message to clauses: sets aside what is nobody's statement, then bullets, sentences, clauses.

use super::units::{Unit, units};
use crate::read::clause::parse;
use crate::read::lead_in::lead_in;
use crate::read::list::{WordList, list};
use crate::read::modality::is_conditional;
use crate::read::term::{Term, TermKind, terms};
use crate::read::token::{Token, tokens};
use crate::read::words::is_in;
use jiff::civil::Date;

/// How a clause hangs on another one of its sentence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Joint {
    /// The other clause is the reason of this one.
    HasReason(usize),
    /// No more than standing beside it.
    Beside,
}

/// One clause.
#[derive(Clone, Debug)]
pub(crate) struct Piece {
    /// Bytes of the message, without lead-in and final mark.
    pub(crate) span: (usize, usize),
    /// Its terms, with places in the message.
    pub(crate) terms: Vec<Term>,
    pub(crate) asked: bool,
    pub(crate) joint: Joint,
    /// Number of its sentence in the message.
    pub(crate) sentence: usize,
    /// It is a list item.
    pub(crate) bullet: bool,
    /// "TODO:" or the like stood before it.
    pub(crate) todo: bool,
    /// A noun phrase given as a reason ("due to X"): no clause.
    pub(crate) phrase: bool,
}

/// A sentence of more terms is no sentence of a person; it makes no memory.
const SENTENCE_MAX: usize = 300;

const ABBREVIATIONS: WordList =
    WordList::new("etc vs approx mr mrs ms dr prof inc ltd corp co st no fig eq resp incl excl dept est min max jr sr");

/// The clauses of `text`.
pub(crate) fn pieces(text: &str, today: Option<Date>) -> Vec<Piece> {
    let mut found = Vec::new();
    let mut sentence = 0;
    for unit in units(text) {
        let part = text.get(unit.start..unit.end).unwrap_or_default();
        let all = tokens(part);
        let mut from = 0;
        for at in 0..all.len() {
            if let Some(asked) = ends_sentence(&all, at) {
                push_sentence(&mut found, part, &unit, all.get(from..at), asked, sentence, today);
                sentence += 1;
                from = at + 1;
            }
        }
        push_sentence(&mut found, part, &unit, all.get(from..), false, sentence, today);
        sentence += 1;
    }
    found
}

/// Whether token `at` ends a sentence, and whether that is asked.
fn ends_sentence(all: &[Token], at: usize) -> Option<bool> {
    let token = all.get(at)?;
    if token.is("?") || token.is("？") {
        return Some(true);
    }
    if token.is("!") || token.is(";") || token.is("…") || token.is("。") || token.is("！") {
        return Some(false);
    }
    if !token.is(".") {
        return None;
    }
    let before = at
        .checked_sub(1)
        .and_then(|i| all.get(i))
        .map_or("", |t| t.lower.as_str());
    if is_in(ABBREVIATIONS, before) && all.get(at + 1).is_some() {
        // "min." and "no." may also end a sentence: a capital after it tells.
        let next = all.get(at + 1).is_some_and(|t| t.text.starts_with(char::is_uppercase));
        return (next && is_in(list!("etc no min max"), before)).then_some(false);
    }
    Some(false)
}

fn push_sentence(
    found: &mut Vec<Piece>,
    part: &str,
    unit: &Unit,
    all: Option<&[Token]>,
    asked: bool,
    sentence: usize,
    today: Option<Date>,
) {
    let Some(all) = all.filter(|all| !all.is_empty() && all.len() <= SENTENCE_MAX * 2) else {
        return;
    };
    let mut body = terms(part, all, today);
    while body
        .last()
        .is_some_and(|t| matches!(t.kind, TermKind::Comma | TermKind::Break))
    {
        body.pop();
    }
    let marked = todo_mark(&body);
    let todo = (marked > 0 || unit.task) && body.len() > marked + 1;
    let skip = if todo { marked } else { lead_in(&body) };
    let body = body.get(skip..).unwrap_or_default();
    if body.is_empty() || body.len() > SENTENCE_MAX {
        return;
    }
    let whole = asked
        || is_conditional(body)
        || todo
        || body.iter().any(|t| t.is_one_of(list!("if unless")))
        || body
            .first()
            .is_some_and(|t| t.is_one_of(list!("what which who how why when where")));
    let cuts = if whole {
        vec![Cut {
            from: 0,
            to: body.len(),
            joint: Joint::Beside,
            phrase: false,
        }]
    } else {
        cut(body)
    };
    let base = found.len();
    for Cut {
        from,
        to,
        joint,
        phrase,
    } in cuts
    {
        let inner = body.get(from..to).unwrap_or_default();
        let (Some(first), Some(last)) = (inner.first(), inner.last()) else {
            continue;
        };
        let mut span = (unit.start + first.start, unit.start + last.end);
        if asked {
            // The question mark is part of what was said.
            span.1 += part
                .get(last.end..)
                .map_or(0, |rest| rest.find('?').filter(|at| *at < 4).map_or(0, |at| at + 1));
        }
        let mut terms: Vec<Term> = inner.to_vec();
        if let Some(first) = terms.first_mut() {
            first.first = true;
        }
        for term in &mut terms {
            term.start += unit.start;
            term.end += unit.start;
        }
        let joint = match joint {
            Joint::HasReason(other) => Joint::HasReason(base + other),
            Joint::Beside => Joint::Beside,
        };
        found.push(Piece {
            span,
            terms,
            asked,
            joint,
            sentence,
            bullet: unit.bullet,
            todo,
            phrase,
        });
    }
}

/// How many terms say that what follows is to be done: "TODO:", "TODO(marta):", "To do:", "Action item:".
fn todo_mark(body: &[Term]) -> usize {
    let is = |at: usize, list: WordList| body.get(at).is_some_and(|t| is_in(list, &t.lower));
    let colon = |at: usize| {
        body.get(at)
            .is_some_and(|t| t.kind == TermKind::Break && t.shown == ":")
    };
    let words = if is(0, list!("todo to-do fixme")) {
        1
    } else if (is(0, list!("to")) && is(1, list!("do")) || is(0, list!("action")) && is(1, list!("item items")))
        && colon(2)
    {
        2
    } else if body.first().is_some_and(|t| t.lower.starts_with("todo(")) {
        body.iter().take(4).position(|t| t.is_mark()).unwrap_or(0)
    } else {
        return 0;
    };
    words + body.iter().skip(words).take_while(|t| t.is_mark()).count()
}

struct Cut {
    from: usize,
    to: usize,
    joint: Joint,
    phrase: bool,
}

fn is_clause(terms: &[Term]) -> bool {
    let near = terms.get(..terms.len().min(24)).unwrap_or_default();
    parse(near).is_some_and(|c| !c.imperative || c.lets)
}

fn any_clause(terms: &[Term]) -> bool {
    parse(terms.get(..terms.len().min(24)).unwrap_or_default()).is_some()
}

/// Cuts a sentence at dashes, and at "and", "but", "so", "because", "since" before a new subject and verb.
fn cut(body: &[Term]) -> Vec<Cut> {
    let mut cuts: Vec<Cut> = Vec::new();
    // "Because X, we chose Y."
    let mut from = 0;
    if body
        .first()
        .is_some_and(|t| t.is_one_of(list!("because since as given")))
        && let Some(comma) = body.iter().position(|t| t.kind == TermKind::Comma)
        && is_clause(body.get(comma + 1..).unwrap_or_default())
        && is_clause(body.get(1..comma).unwrap_or_default())
    {
        cuts.push(Cut {
            from: 1,
            to: comma,
            joint: Joint::Beside,
            phrase: false,
        });
        cuts.push(Cut {
            from: comma + 1,
            to: body.len(),
            joint: Joint::HasReason(0),
            phrase: false,
        });
        return cuts;
    }
    let mut joint = Joint::Beside;
    let mut reason_of: Option<usize> = None;
    let close =
        |cuts: &mut Vec<Cut>, from: usize, mut to: usize, joint: Joint, reason_of: Option<usize>, phrase: bool| {
            while to > from
                && body
                    .get(to - 1)
                    .is_some_and(|t| t.kind == TermKind::Comma || t.kind == TermKind::Break)
            {
                to -= 1;
            }
            let index = cuts.len();
            if let Some(cut) = reason_of.and_then(|i| cuts.get_mut(i)) {
                cut.joint = Joint::HasReason(index);
            }
            cuts.push(Cut {
                from,
                to,
                joint,
                phrase,
            });
        };
    let mut at = 1;
    while at < body.len() {
        let Some(term) = body.get(at) else { break };
        let conjunction =
            term.kind == TermKind::Word && term.is_one_of(list!("and but so because since therefore while whereas"));
        let dash = term.kind == TermKind::Break && term.text == ":" && term.shown.starts_with(['-', '—', '–']);
        let due = term.is_one_of(list!("due"))
            && body.get(at + 1).is_some_and(|t| t.is_one_of(list!("to")))
            && !body.get(at - 1).is_some_and(|t| t.is_one_of(list!("is are was be")));
        let of = term.is_one_of(list!("because")) && body.get(at + 1).is_some_and(|t| t.is_one_of(list!("of")));
        if !(conjunction || dash || due) || at <= from {
            at += 1;
            continue;
        }
        let left = body.get(from..at).unwrap_or_default();
        if due || of {
            if any_clause(left) {
                close(&mut cuts, from, at, joint, reason_of.take(), false);
                reason_of = Some(cuts.len() - 1);
                (from, joint) = (at + 2, Joint::Beside);
                let to = body.len();
                close(&mut cuts, from, to, joint, reason_of.take(), true);
                return cuts;
            }
            at += 1;
            continue;
        }
        let mut next = at + 1;
        while body
            .get(next)
            .is_some_and(|t| t.kind == TermKind::Comma || t.is_one_of(list!("then therefore also")))
        {
            next += 1;
        }
        let right = body.get(next..).unwrap_or_default();
        let that = right.first().is_some_and(|t| t.is_one_of(list!("that far")));
        // "Looks good, but public functions need comments."
        let praise = term.is_one_of(list!("but"))
            && left.len() <= 5
            && left.first().is_some_and(|t| {
                is_in(
                    list!("looks great good nice thanks lgtm ok fine sounds perfect cool"),
                    &t.lower,
                )
            });
        if praise && is_clause(right) {
            from = next;
            at = next + 1;
            continue;
        }
        if that || !any_clause(left) || !is_clause(right) {
            at += 1;
            continue;
        }
        close(&mut cuts, from, at, joint, reason_of.take(), false);
        let previous = cuts.len() - 1;
        joint = Joint::Beside;
        if term.is_one_of(list!("so therefore")) {
            joint = Joint::HasReason(previous);
        } else if term.is_one_of(list!("because since")) {
            reason_of = Some(previous);
        }
        from = next;
        at = next + 1;
    }
    close(&mut cuts, from, body.len(), joint, reason_of, false);
    cuts
}
