//! Reads XML by local names, and copies it with some elements replaced.

use roxmltree::{Document, Node, ParsingOptions};

use crate::report::{DEPTH_MAX, Error};

/// As many as anydoc takes.
const NODES_MAX: u32 = 2_000_000;

pub(crate) fn parse(text: &str) -> Result<Document<'_>, Error> {
    check_depth(text)?;
    let options = ParsingOptions {
        nodes_limit: NODES_MAX,
        ..ParsingOptions::default()
    };
    match Document::parse_with_options(text.trim_start(), options) {
        Err(roxmltree::Error::NodesLimitReached) => Err(Error::TooLong),
        result => result.map_err(|error| Error::Damaged(error.to_string())),
    }
}

/// The parser and the copy call themselves for each level.
fn check_depth(text: &str) -> Result<(), Error> {
    let mut depth = 0_usize;
    for tag in text.split('<').skip(1) {
        let is_empty = tag.split_once('>').is_some_and(|(inside, _)| inside.ends_with('/'));
        if tag.starts_with('/') {
            depth = depth.saturating_sub(1);
        } else if !is_empty && !tag.starts_with(['?', '!']) {
            depth += 1;
        }
        if depth > DEPTH_MAX {
            return Err(Error::TooDeep);
        }
    }
    Ok(())
}

pub(crate) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Names have no prefix here, because Office's strict files use other namespaces for the same elements.
pub(crate) trait Element<'a>: Sized {
    fn name(&self) -> &'a str;
    /// Empty if the attribute is missing.
    fn value(&self, attribute: &str) -> &'a str;
    /// The first element along a path of children.
    fn find(&self, path: &[&str]) -> Option<Self>;
    fn has_descendant(&self, name: &str) -> bool;
    /// The text of the `t` elements inside it, which is where Office keeps text.
    fn words(&self) -> String;
    /// The ID of the relation that it refers to.
    fn relation(&self) -> &'a str;

    fn is_true(&self, attribute: &str) -> bool {
        matches!(self.value(attribute), "1" | "true")
    }

    /// Such an element is on unless its value says otherwise.
    fn is_on(&self) -> bool {
        !matches!(self.value("val"), "0" | "false" | "off")
    }

    /// The attribute `val` at the end of a path.
    fn setting(&self, path: &[&str]) -> &'a str {
        self.find(path).map_or("", |node| node.value("val"))
    }
}

impl<'a, 'input: 'a> Element<'a> for Node<'a, 'input> {
    fn name(&self) -> &'a str {
        self.tag_name().name()
    }

    fn value(&self, attribute: &str) -> &'a str {
        let found = self.attributes().find(|one| one.name() == attribute);
        found.map_or("", |one| one.value())
    }

    fn find(&self, path: &[&str]) -> Option<Self> {
        let mut node = *self;
        for name in path {
            node = node.children().find(|child| child.name() == *name)?;
        }
        Some(node)
    }

    fn has_descendant(&self, name: &str) -> bool {
        self.descendants().any(|node| node.name() == name)
    }

    fn words(&self) -> String {
        let pieces = self.descendants().filter(|node| node.name() == "t");
        pieces.filter_map(|node| node.text()).collect()
    }

    fn relation(&self) -> &'a str {
        let mut ids = self.attributes().filter(|one| one.name() == "id");
        ids.find(|one| one.namespace().is_some()).map_or("", |one| one.value())
    }
}

/// An element's start tag and end tag as they were written, which are the whole of an empty element.
pub(crate) fn tags<'a>(node: Node<'a, '_>) -> (&'a str, &'a str) {
    let source = node.document().input_text();
    let whole = source.get(node.range()).unwrap_or_default();
    if !node.has_children() {
        return (whole, "");
    }
    let after_attributes = node
        .attributes()
        .next_back()
        .map_or(node.range().start, |last| last.range().end);
    let skipped = after_attributes - node.range().start;
    let length = whole.get(skipped..).and_then(|rest| rest.find('>')).unwrap_or(0);
    let start = whole.get(..=skipped + length).unwrap_or_default();
    let end = whole.get(whole.rfind('<').unwrap_or(0)..).unwrap_or_default();
    (start, end)
}

/// The element with other content. An empty element stays empty.
pub(crate) fn with_content(node: Node<'_, '_>, content: &str) -> String {
    match tags(node) {
        (whole, "") => whole.to_owned(),
        (start, end) => [start, content, end].concat(),
    }
}

pub(crate) trait Repair {
    /// The XML that takes an element's place, or `None` if only what is inside it may change.
    fn replace(&mut self, node: Node<'_, '_>) -> Option<String>;

    fn copy(&mut self, node: Node<'_, '_>) -> String {
        if node.is_text() {
            return escape(node.text().unwrap_or_default());
        }
        if !node.is_element() {
            return String::new();
        }
        match self.replace(node) {
            Some(xml) => xml,
            None => with_content(node, &self.content(node)),
        }
    }

    fn content(&mut self, node: Node<'_, '_>) -> String {
        node.children().map(|child| self.copy(child)).collect()
    }
}
