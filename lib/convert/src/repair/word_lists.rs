//! Word counts all lists of one definition together, and anydoc counts each alone. So a paragraph is given the list that last started its
//! definition's count.

use std::collections::{HashMap, HashSet};

use roxmltree::Node;

use crate::package::Package;
use crate::report::Error;
use crate::xml::{self, Element as _, Repair, escape, with_content};

const NAMESPACE: &str = r#"xmlns:w="http://schemas.openxmlformats.org/wordprocessingml/2006/main""#;
/// Of styles that are based on each other.
const ANCESTORS_MAX: usize = 16;

pub(super) fn repair(package: &mut Package, main: &str) -> Result<(), Error> {
    let numbering = package.text(&package.related(main, "numbering")?)?;
    let styles = package.text(&package.related(main, "styles")?)?;
    let numbering = xml::parse(&numbering)?;
    let styles = xml::parse(&styles)?;
    let lists = numbering.root_element().children().filter(|node| node.name() == "num");
    let mut repair = Lists {
        lists: lists.map(|list| (list.value("numId"), list)).collect(),
        styles: styles
            .root_element()
            .children()
            .map(|style| (style.value("styleId"), style))
            .collect(),
        counting: HashMap::new(),
        begun: HashSet::new(),
    };
    if repair.lists.len() < 2 {
        return Ok(());
    }
    package.repair(main, &mut repair)
}

struct Lists<'a, 'input> {
    lists: HashMap<&'a str, Node<'a, 'input>>,
    styles: HashMap<&'a str, Node<'a, 'input>>,
    /// By definition, the list that has its count.
    counting: HashMap<&'a str, &'a str>,
    /// The lists whose restart has happened.
    begun: HashSet<&'a str>,
}

impl Lists<'_, '_> {
    /// `numId` or `ilvl` of a paragraph, which may have it from its style.
    fn setting(&self, properties: Node<'_, '_>, name: &str) -> String {
        let mut value = properties.setting(&["numPr", name]);
        let mut style = properties.setting(&["pStyle"]);
        for _ in 0..ANCESTORS_MAX {
            if let Some(found) = self.styles.get(style).filter(|_| value.is_empty()) {
                value = found.setting(&["pPr", "numPr", name]);
                style = found.setting(&["basedOn"]);
            }
        }
        value.to_owned()
    }
}

impl Repair for Lists<'_, '_> {
    fn replace(&mut self, node: Node<'_, '_>) -> Option<String> {
        if node.name() != "pPr" || node.parent()?.name() != "p" {
            return None;
        }
        let level = self.setting(node, "ilvl").parse::<u8>().unwrap_or(0);
        let (&own, &list) = self.lists.get_key_value(self.setting(node, "numId").as_str())?;
        let definition = list.setting(&["abstractNumId"]);
        let restarts = list.has_descendant("startOverride") && !self.begun.contains(own);
        // A list with levels of its own must keep its look, and one that restarts further down leaves the upper count alone.
        if list.has_descendant("lvl") || (restarts && level > 0) {
            return None;
        }
        if restarts {
            self.begun.insert(own);
            self.counting.insert(definition, own);
        }
        let counting = *self.counting.entry(definition).or_insert(own);
        if counting == own {
            return None;
        }
        let mut content = String::new();
        for child in node.children().filter(|child| child.name() != "numPr") {
            content += &self.copy(child);
        }
        let counting = escape(counting).replace('"', "");
        content += &format!(r#"<w:numPr {NAMESPACE}><w:ilvl w:val="{level}"/><w:numId w:val="{counting}"/></w:numPr>"#);
        Some(with_content(node, &content))
    }
}
