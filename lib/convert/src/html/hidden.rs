//! Finds the elements that a page's own style sheets hide by any selector other than one class, which `css.rs` covers.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::rc::Rc;

use markup5ever_rcdom::{Handle, Node};
use simplecss::{AttributeOperator, PseudoClass, Selector};

use super::{attribute, children, name, text_of};
use crate::report::Error;

/// What follows these in a selector applies to no element of a page that has just been opened.
const NOT_AT_FIRST: [&str; 10] = [
    "::", ":before", ":after", ":hover", ":focus", ":active", ":checked", ":target", ":empty", ":visited",
];

/// One selector of a rule that sets `display` or `visibility`.
pub(super) struct Rule {
    pub(super) selector: String,
    pub(super) hides: bool,
    /// It is for some screens, or for a printer.
    pub(super) is_conditional: bool,
}

struct Page<'a> {
    elements: Vec<&'a Handle>,
    /// The positions of each element's parent and previous sibling.
    relatives: Vec<[Option<usize>; 2]>,
}

#[derive(Clone, Copy)]
struct Element<'a>(&'a Page<'a>, usize);

impl simplecss::Element for Element<'_> {
    fn parent_element(&self) -> Option<Self> {
        Some(Self(self.0, self.0.relatives[self.1][0]?))
    }

    fn prev_sibling_element(&self) -> Option<Self> {
        Some(Self(self.0, self.0.relatives[self.1][1]?))
    }

    fn has_local_name(&self, wanted: &str) -> bool {
        name(self.0.elements[self.1]).eq_ignore_ascii_case(wanted)
    }

    fn attribute_matches(&self, name: &str, operator: AttributeOperator<'_>) -> bool {
        attribute(self.0.elements[self.1], name).is_some_and(|value| operator.matches(&value))
    }

    fn pseudo_class_matches(&self, class: PseudoClass<'_>) -> bool {
        class == PseudoClass::FirstChild && self.prev_sibling_element().is_none()
    }
}

impl<'a> Page<'a> {
    fn new(nodes: &'a [Handle]) -> Self {
        let elements = Vec::from_iter(nodes.iter().filter(|node| !name(node).is_empty()));
        let positions: HashMap<_, _> = elements
            .iter()
            .enumerate()
            .map(|(at, node)| (Rc::as_ptr(node), at))
            .collect();
        let mut relatives = vec![[None, None]; elements.len()];
        for (parent, node) in elements.iter().enumerate() {
            let mut previous = None;
            for child in children(node) {
                if let Some(at) = positions.get(&Rc::as_ptr(&child)) {
                    relatives[*at] = [Some(parent), previous.replace(*at)];
                }
            }
        }
        Self { elements, relatives }
    }

    /// The selector's specificity, and the positions of its elements. `None` if it cannot be read.
    fn select(&self, text: &str) -> Option<([u8; 3], Vec<usize>)> {
        if let Some((wider, excluded)) = text.strip_suffix(')').and_then(|rest| rest.rsplit_once(":not(")) {
            let wider = if wider.is_empty() || wider.ends_with([' ', '>', '+']) {
                format!("{wider}*")
            } else {
                wider.to_owned()
            };
            let (specificity, mut found) = self.select(&wider)?;
            let excluded = Selector::parse(excluded).filter(|_| !excluded.contains(','))?;
            found.retain(|at| !excluded.matches(&Element(self, *at)));
            return Some((specificity, found));
        }
        let selector = Selector::parse(text)?;
        let found = (0..self.elements.len()).filter(|at| selector.matches(&Element(self, *at)));
        Some((selector.specificity(), found.collect()))
    }
}

/// The tags, classes and IDs that a selector names.
fn parts(selector: &str) -> HashSet<&str> {
    selector
        .split([' ', '>', '+', '~', '.', '#', ':'])
        .filter(|part| !part.is_empty())
        .collect()
}

pub(super) fn elements(nodes: &[Handle], rules: &[Rule]) -> Result<HashSet<*const Node>, Error> {
    let mut hidden = HashSet::new();
    let is_one_class = |selector: &str| {
        let is_name = |text: &str| {
            text.chars()
                .all(|one| one.is_alphanumeric() || one == '-' || one == '_')
        };
        selector
            .split_once('.')
            .is_some_and(|(tag, class)| is_name(tag) && is_name(class))
    };
    let is_decided_here = |rule: &Rule| {
        rule.hides
            && !rule.is_conditional
            && !is_one_class(&rule.selector)
            && !NOT_AT_FIRST.iter().any(|state| rule.selector.contains(state))
    };
    if !rules.iter().any(is_decided_here) {
        return Ok(hidden);
    }
    let page = Page::new(nodes);
    let mut showing = Vec::new();
    for (number, rule) in rules.iter().enumerate().filter(|(_, rule)| !rule.hides) {
        let (specificity, found) = page.select(&rule.selector).unwrap_or_default();
        showing.push((rule, (specificity, number), found));
    }
    for (number, rule) in rules.iter().enumerate().filter(|(_, rule)| is_decided_here(rule)) {
        let Some((specificity, found)) = page.select(&rule.selector) else {
            refuse_if_it_may_hide(&page, &rule.selector)?;
            continue;
        };
        // A reader can open a tab or a menu. Such an element has a rule that shows it in another state, or that shows its sibling now.
        let own_parts = parts(&rule.selector);
        let mut found = BTreeSet::from_iter(found);
        for (other, rank, shown) in &showing {
            let other_parts = parts(&other.selector);
            if other_parts.len() > own_parts.len() && other_parts.is_superset(&own_parts) {
                found.clear();
            } else if other.is_conditional || *rank > (specificity, number) {
                found.retain(|at| shown.binary_search(at).is_err());
            }
        }
        hidden.extend(found.iter().map(|at| Rc::as_ptr(page.elements[*at])));
    }
    Ok(hidden)
}

/// A selector that cannot be read is harmless if even its widest reading selects no text.
fn refuse_if_it_may_hide(page: &Page<'_>, selector: &str) -> Result<(), Error> {
    let plain = selector.split([':', '[']).next().unwrap_or_default();
    let widest = plain.rsplit('~').next().unwrap_or_default().trim();
    let widest = if widest.is_empty() { "*" } else { widest };
    let (_, found) = page.select(widest).unwrap_or_default();
    if found.iter().any(|at| !text_of(page.elements[*at]).trim().is_empty()) {
        return Err(Error::UnknownSelector(selector.chars().take(100).collect()));
    }
    Ok(())
}
