//! Entities: file paths and code identifiers wherever they stand, people and teams where a role introduces them.

use crate::read::clause::Clause;
use crate::read::list::{WordList, list};
use crate::read::roles::{charge, is_post, role_of};
use crate::read::term::{Term, TermKind};

/// Something with a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entity {
    pub(crate) name: String,
    pub(crate) span: (usize, usize),
    pub(crate) path: bool,
}

/// Last parts of identifiers in mixed case that people use in code.
const SUFFIXES: &[&str] = &[
    "Handler",
    "Service",
    "Controller",
    "Manager",
    "Factory",
    "Client",
    "Server",
    "Provider",
    "Repository",
    "Model",
    "View",
    "Error",
    "Exception",
    "Config",
    "Builder",
    "Parser",
    "Router",
    "Store",
    "Context",
    "Component",
    "Module",
    "Adapter",
    "Helper",
    "Util",
    "Utils",
    "Request",
    "Response",
    "Middleware",
    "Interceptor",
    "Worker",
    "Queue",
    "Test",
    "Loader",
    "Writer",
    "Reader",
    "Uploader",
    "Scheduler",
    "Job",
    "Task",
    "Processor",
    "Validator",
    "Serializer",
    "Policy",
    "Calculator",
    "Listener",
    "Observer",
    "Strategy",
    "Formatter",
    "Renderer",
    "Resolver",
    "Dispatcher",
    "Generator",
    "Registry",
    "Buffer",
    "Iterator",
    "Encoder",
    "Decoder",
    "Mapper",
    "Reducer",
    "Consumer",
    "Producer",
    "Publisher",
    "Subscriber",
    "Limiter",
    "Converter",
    "Importer",
    "Exporter",
    "Logger",
    "Executor",
    "Watcher",
    "Collector",
    "Lexer",
    "Tokenizer",
];

/// Words behind a name in mixed case that say it is one of the code: "the TokenStream struct".
const CODE_NOUNS: WordList = WordList::new(
    "struct class classes function method type trait interface component module enum hook model bug code test tests object \
     macro package mixin decorator annotation endpoint",
);

/// Paths and identifiers among `terms`.
pub(crate) fn code(terms: &[Term]) -> Vec<Entity> {
    let file = |term: &Term| term.kind == TermKind::Code && is_file(shown(term));
    let beside_file = terms.iter().any(file);
    terms
        .iter()
        .enumerate()
        .filter_map(|(at, term)| {
            let name = shown(term);
            let path = file(term);
            let next = terms.get(at + 1..).unwrap_or_default().iter().take(2);
            let told = beside_file || next.clone().any(|t| t.is_one_of(CODE_NOUNS));
            let fits = path
                || (matches!(term.kind, TermKind::Name | TermKind::Code)
                    && (is_identifier(name) || (told && has_humps(name))));
            let quotes = term.shown.find(name).unwrap_or(0);
            // Normalised text may be longer or shorter than what stands there.
            let as_said = term.end - term.start == term.shown.len();
            let start = term.start + quotes;
            let span = if as_said {
                (start, start + name.len())
            } else {
                (term.start, term.end)
            };
            (fits && name.len() <= 200).then(|| Entity {
                name: name.to_owned(),
                span,
                path,
            })
        })
        .collect()
}

fn shown(term: &Term) -> &str {
    term.shown.trim_matches(['`', '"', '“', '”'])
}

/// `TaxCalculator`, `handleClick`: two words or more, each with small letters. Products are written so, too.
fn has_humps(name: &str) -> bool {
    let letters = name.bytes().all(|b| b.is_ascii_alphabetic());
    let starts: Vec<usize> = name
        .char_indices()
        .filter(|(at, c)| *at == 0 || c.is_ascii_uppercase())
        .map(|(at, _)| at)
        .chain(std::iter::once(name.len()))
        .collect();
    letters
        && starts.len() >= 3
        && starts
            .windows(2)
            .all(|pair| matches!(pair, [from, to] if to - from >= 3))
}

fn is_file(name: &str) -> bool {
    let url = name.contains("://") || name.contains('@');
    let spaced = name.contains(char::is_whitespace);
    !url && !spaced
        && !name.starts_with('-')
        && (name.contains('/') || name.contains('.'))
        && name.chars().any(char::is_alphabetic)
        && name
            .rsplit(['/', '.'])
            .next()
            .is_some_and(|e| !e.is_empty() || name.ends_with('/'))
}

fn is_identifier(name: &str) -> bool {
    if !name.is_ascii() || name.len() < 4 || name.contains(char::is_whitespace) {
        return false;
    }
    let bare = name.trim_end_matches("()");
    let word = bare
        .bytes()
        .all(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b':');
    let uppers = bare.bytes().filter(u8::is_ascii_uppercase).count();
    let lowers = bare.bytes().filter(u8::is_ascii_lowercase).count();
    let snake = bare.contains('_') && !bare.starts_with('_') && uppers + lowers > 2;
    let call = bare.len() < name.len() && lowers > 0;
    let camel = uppers >= 2 && lowers > uppers && SUFFIXES.iter().any(|s| bare.ends_with(s) && bare.len() > s.len());
    let humps = uppers >= 3
        && lowers > uppers
        && bare.ends_with(|c: char| c.is_ascii_lowercase())
        && bare.starts_with(|c: char| c.is_ascii_uppercase());
    let scoped = bare.contains("::");
    word && (snake || call || camel || humps || scoped)
}

/// People, teams and organisations that a clause introduces by a role ("leads", "is our").
pub(crate) fn introduced(terms: &[Term], clause: &Clause) -> Vec<Entity> {
    let rest = terms.get(clause.group.1..).unwrap_or_default();
    let took_over = clause.verb == "take" && rest.first().is_some_and(|t| t.is_one_of(list!("over")));
    let role = (clause.verb == "found" || took_over || role_of(clause.verb, rest).is_some()) && clause.outer.is_none();
    let subject = terms.get(clause.subject.0..clause.subject.1).unwrap_or_default();
    // "Our CTO is Helen Park": the name comes last.
    let named_last = clause.verb == "be" && !clause.passive && is_post(subject);
    let ours = clause.verb == "be" && is_post(rest);
    let charged = clause.verb == "be" && charge(rest).is_some();
    if !(role || ours || charged || named_last) || clause.imperative {
        return Vec::new();
    }
    let mut found = Vec::new();
    // A name is all of the subject: "Alice Johnson", not "The new manager"; or each of "Sofia Lind and Ken Ito" is one.
    let people: Vec<&[Term]> = subject
        .split(|t| t.is_mark() || t.is_one_of(list!("and")))
        .filter(|part| !part.is_empty())
        .collect();
    let whole = people.iter().copied().flatten().all(|t| {
        t.capital
            && matches!(t.kind, TermKind::Name | TermKind::Word)
            && !t.is_one_of(list!("i we the a an our my this that"))
    });
    if whole {
        found.extend(people.into_iter().filter_map(entity));
    }
    // "The Costume Design team is led by Felix": the team is named first.
    let named_first = if whole || !clause.passive { &[] } else { subject };
    let mut run: Vec<Term> = Vec::new();
    let end = stop();
    for term in named_first.iter().chain([&end]).chain(rest).chain([&end]) {
        if term.kind == TermKind::Name && term.capital {
            run.push(term.clone());
        } else {
            found.extend(entity(&run));
            run.clear();
        }
    }
    found
}

fn entity(run: &[Term]) -> Option<Entity> {
    let (first, last) = (run.first()?, run.last()?);
    let name = run.iter().map(|t| t.shown.as_str()).collect::<Vec<_>>().join(" ");
    let fits = (2..=200).contains(&name.len());
    fits.then_some(Entity {
        name,
        span: (first.start, last.end),
        path: false,
    })
}

fn stop() -> Term {
    Term {
        text: String::new(),
        lower: String::new(),
        shown: String::new(),
        kind: TermKind::Stop,
        start: 0,
        end: 0,
        capital: false,
        verb: None,
        days: None,
        first: false,
    }
}
