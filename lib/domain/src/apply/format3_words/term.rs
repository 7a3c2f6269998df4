//! Groups tokens into terms, such as "visual studio code" or "fifteen minutes".

use super::list::list;

use super::numbers::quantity;
use super::technologies::is_plain_word;
use super::token::{Token, TokenKind};
use super::words::{self, Form, is_in, singular, spelling, technology, verb};

/// What a term is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TermKind {
    Word,
    /// A proper name: capital inside a sentence, acronym, mixed case, or letters of another script.
    Name,
    Technology,
    Quantity,
    /// Path, URL, flag, quoted text, code identifier: compares with case.
    Code,
    /// A comma.
    Comma,
    /// Colon, dash, slash, bracket: a boundary inside a sentence.
    Break,
    /// End of a sentence.
    Stop,
    /// Question mark.
    Ask,
}

pub(super) struct Term {
    /// The comparison text.
    pub(super) text: String,
    /// The first word in lower case.
    pub(super) lower: String,
    kind: TermKind,
}

impl Term {
    pub(super) fn is_word(&self) -> bool {
        matches!(self.kind, TermKind::Word | TermKind::Name | TermKind::Technology)
    }
}

fn blank(kind: TermKind, text: String, lower: String) -> Term {
    Term { text, lower, kind }
}

pub(super) fn terms(tokens: &[Token]) -> Vec<Term> {
    let mut out: Vec<Term> = Vec::with_capacity(tokens.len());
    let mut at = 0;
    while let Some(token) = tokens.get(at) {
        let title = at
            .checked_sub(1)
            .and_then(|i| tokens.get(i))
            .is_some_and(|t| is_in(list!("dr mr mrs ms prof"), &t.lower));
        if token.is(".") && title && tokens.get(at + 1).is_some() {
            // "Dr. Okafor" is one sentence.
            at += 1;
            continue;
        }
        let first = out
            .last()
            .is_none_or(|t: &Term| matches!(t.kind, TermKind::Stop | TermKind::Ask | TermKind::Break));
        let (term, taken) = one(tokens, at, first);
        let says_nothing = term.kind == TermKind::Break && term.text.is_empty();
        if !says_nothing {
            out.push(term);
        }
        at += taken.max(1);
    }
    out
}

fn one(tokens: &[Token], at: usize, first: bool) -> (Term, usize) {
    let Some(token) = tokens.get(at) else {
        return (blank(TermKind::Break, String::new(), String::new()), 1);
    };
    match token.kind {
        TokenKind::Punct => return (mark(token), 1),
        TokenKind::Path | TokenKind::Url | TokenKind::Flag | TokenKind::Quoted => {
            return (
                blank(TermKind::Code, format!("«{}»", token.text), token.lower.clone()),
                1,
            );
        }
        TokenKind::Word | TokenKind::Number => {}
    }
    if let Some((technology, taken)) = technology_at(tokens, at, first) {
        return (
            blank(TermKind::Technology, technology.to_owned(), token.lower.clone()),
            taken,
        );
    }
    if let Some(found) = quantity(tokens, at) {
        return (blank(TermKind::Quantity, found.key, token.lower.clone()), found.taken);
    }
    (word(tokens, at, token, first), 1)
}

fn mark(token: &Token) -> Term {
    let (kind, text) = match token.text.as_str() {
        "," | "、" => (TermKind::Comma, ","),
        "." | "!" | "¬" | "…" | ";" | "。" | "！" => (TermKind::Stop, "."),
        "?" | "？" => (TermKind::Ask, "?"),
        ":" | "—" | "(" | "[" | "{" => (TermKind::Break, ":"),
        "/" => (TermKind::Break, "/"),
        // Closing brackets and stray quotation marks.
        "=" | "+" | "|" | ">" => (TermKind::Break, token.text.as_str()),
        _ => (TermKind::Break, ""),
    };
    blank(kind, text.to_owned(), text.to_owned())
}

fn technology_at(tokens: &[Token], at: usize, first: bool) -> Option<(&'static str, usize)> {
    for count in (1..=3_usize).rev() {
        let Some(part) = tokens.get(at..at + count) else {
            continue;
        };
        if count > 1 && part.iter().any(|t| t.kind == TokenKind::Punct || t.lower.len() > 20) {
            continue;
        }
        let name = if let [only] = part {
            only.lower.clone()
        } else {
            part.iter().map(|t| t.lower.as_str()).collect::<Vec<_>>().join(" ")
        };
        if let Some(found) = technology(&name) {
            let token = tokens.get(at)?;
            let capital = token.text.starts_with(char::is_uppercase);
            let imperative = first && verb_like(&name) && !is_subject(tokens, at);
            if count == 1 && is_plain_word(&name) && (!capital || imperative) && !chosen_before(tokens, at) {
                return None;
            }
            return Some((found, count));
        }
    }
    None
}

/// At the head of a sentence "Go" and "Rest" may be imperatives.
fn verb_like(name: &str) -> bool {
    is_in(
        list!(
            "go rest express spring react stripe bootstrap slack travis rails oracle remix poetry temporal linear cypress elastic"
        ),
        name,
    )
}

/// "React is slow", "Go modules are painful": a verb follows, so the name at the head is no imperative.
fn is_subject(tokens: &[Token], at: usize) -> bool {
    let finite = |t: &Token| {
        is_in(words::BE, &t.lower)
            || is_in(words::HAVE, &t.lower)
            || verb(&t.lower).is_some_and(|(_, form)| matches!(form, Form::S | Form::Past))
    };
    let next = tokens.get(at + 1);
    let plural = next.is_some_and(|t| t.kind == TokenKind::Word && t.lower.ends_with('s'));
    next.is_some_and(finite) || (plural && tokens.get(at + 2).is_some_and(finite))
}

fn chosen_before(tokens: &[Token], at: usize) -> bool {
    let before = at
        .checked_sub(1)
        .and_then(|i| tokens.get(i))
        .map_or("", |t| t.lower.as_str());
    is_in(list!("use using uses chose choose prefer adopt adopted"), before)
}

fn word(tokens: &[Token], at: usize, token: &Token, first: bool) -> Term {
    let lower = token.lower.clone();
    let text = token.text.as_str();
    if lower == "'s" {
        return blank(TermKind::Word, "'s".to_owned(), lower);
    }
    let is_environment = text.contains('_') && text.len() > 2 && !text.bytes().any(|b| b.is_ascii_lowercase());
    if is_environment {
        return blank(TermKind::Code, format!("«{text}»"), lower);
    }
    if text == "A" && !first {
        // "Service A" is a name, no article.
        return blank(TermKind::Name, lower.clone(), lower);
    }
    let capital = text.starts_with(char::is_uppercase);
    let uppers = text.chars().filter(|c| c.is_uppercase()).count();
    let mixed = uppers > 1 || (!capital && uppers == 1);
    let foreign = !text.is_ascii();
    let code = text.contains(['_', '.', '(', '<', '#', '@', '\\', '$']);
    let known = is_in(words::PRONOUNS, &lower) || is_in(words::ADVERBS, &lower) || is_in(words::MODALS, &lower);
    let country = !first && is_in(list!("US IT WHO"), text);
    let upper_shout = !country
        && uppers == text.chars().count()
        && uppers > 1
        && (verb(&lower).is_some() || known || !words::is_content(&lower));
    if lower != "i"
        && !upper_shout
        && (mixed
            || foreign
            || code
            || (capital && !first && !known && words::is_content(&lower) && !starts_after_colon(tokens, at)))
    {
        // "JWTs" are several of "JWT".
        let base = text
            .strip_suffix('s')
            .filter(|b| b.len() > 1 && b.chars().all(char::is_uppercase));
        let key = base.map_or_else(|| spelling(&lower), str::to_lowercase);
        let mut term = blank(TermKind::Name, key, lower);
        if foreign && !mixed && !capital {
            term.kind = TermKind::Word;
        }
        return term;
    }
    let mut key = spelling(&lower);
    let next = tokens.get(at + 1).map_or("", |t| t.lower.as_str());
    let next_single = verb(next).is_some_and(|(_, form)| form != Form::Base) || is_in(list!("is was has does"), next);
    // At the head of a sentence "James owns it" has a name, "Deploys run" a plural: the verb tells.
    if !(first && capital && next_single) {
        key = singular(&key);
    }
    blank(TermKind::Word, key, lower)
}

fn starts_after_colon(tokens: &[Token], at: usize) -> bool {
    at.checked_sub(1).and_then(|i| tokens.get(i)).is_some_and(|t| t.is(":"))
}
