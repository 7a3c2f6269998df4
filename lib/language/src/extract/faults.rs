//! Which statement finds fault with an option that was not taken.

use waggle_domain::base::kind::Kind;

use crate::read::list::{WordList, list};
use crate::read::technologies::technology;
use crate::read::term::{Term, TermKind};
use crate::read::words::{DETERMINERS, PRONOUNS, is_content};

/// Words that find fault with something.
const FAULTS: WordList = WordList::new(
    "painful slow unreliable expensive hard difficult buggy broken issue issues problem problems fail fails \
     failed failing lack lacks limited flaky unstable complex complicated cumbersome brittle fragile missing poor bad \
     worse struggle struggles painfully outdated deprecated unmaintained insecure unsupported blocking not cannot leak \
     leaks crash crashes costly heavy confusing break breaks breaking breakage nightmare mess killing kills hurting hurts \
     pain pains headache headaches annoying frustrating tedious terrible awful horrible unusable clunky bloated brittle lag \
     lags lagging unresponsive bottleneck outage outages corrupt corrupts corrupted corruption loses losing slows slowing \
     burned burnt drop drops dropping eat eats eating hog hogs ridiculous ridiculously fortune timeouts verbose overkill unmanageable unpredictable",
);

/// The technologies that a draft finds fault with: only facts do.
pub(crate) fn faulted(kind: Kind, terms: &[Term]) -> Vec<&str> {
    let fault = terms.iter().any(|t| t.kind == TermKind::Word && t.is_one_of(FAULTS)) || keeps_happening(terms);
    if kind != Kind::Fact || !fault {
        return Vec::new();
    }
    // What the lists do not know is taken for the other option if the sentence begins with it.
    let unknown = terms
        .first()
        .filter(|t| t.capital && matches!(t.kind, TermKind::Name | TermKind::Word) && t.verb.is_none())
        .filter(|t| !t.is_one_of(DETERMINERS) && !t.is_one_of(PRONOUNS) && is_content(&t.lower));
    terms
        .iter()
        .filter(|t| t.kind == TermKind::Technology)
        .chain(unknown)
        .map(|t| t.text.as_str())
        .collect()
}

/// "It keeps corrupting our indexes": what keeps happening is mostly bad.
fn keeps_happening(terms: &[Term]) -> bool {
    const GOOD: WordList =
        WordList::new("getting improving growing working running going holding up serving scaling winning");
    terms.windows(2).any(|pair| {
        matches!(pair, [keeps, what] if keeps.is_one_of(list!("keep keeps kept"))
            && what.lower.ends_with("ing")
            && !what.is_one_of(GOOD))
    })
}

/// A rejected or previous option, or another one of the category of the chosen one.
pub(crate) fn is_rival(tags: &[String], name: &str) -> bool {
    let is = |prefix: &str| tags.iter().any(|t| t.strip_prefix(prefix) == Some(name));
    let rival = technology(name).is_some_and(|t| t.categories.iter().any(|c| tags.iter().any(|tag| tag == c)));
    let chosen = tags.iter().find_map(|t| t.strip_prefix("choice:"));
    let both_unknown =
        technology(name).is_none() && chosen.is_some_and(|c| technology(c).is_none() && !c.contains(name));
    is("rejected:") || is("previous:") || ((rival || both_unknown) && !is("choice:"))
}
