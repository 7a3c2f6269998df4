//! Repairs SmartArt, whose texts are stored in the order in which somebody typed them. anydoc lists them so, without their groups.

use std::collections::{HashMap, HashSet};

use roxmltree::Node;

use crate::package::Package;
use crate::report::{Error, TEXT_BYTES_MAX};
use crate::xml::{self, Element as _, escape};

const NAMESPACE: &str = r#"xmlns="http://schemas.openxmlformats.org/drawingml/2006/diagram""#;

/// Gives each diagram of a part the order of its outline, and each text the one above it: "Fruit: Apples".
pub(super) fn repair(package: &mut Package, from: &str) -> Result<(), Error> {
    for relation in package.relations(from)? {
        if relation.kind != "diagramData" {
            continue;
        }
        let text = package.text(&relation.part)?;
        let tree = xml::parse(&text)?;
        let points = String::from_iter(
            lines(tree.root())?
                .iter()
                .map(|line| format!("<pt><t>{}</t></pt>", escape(line))),
        );
        if tree.root().has_descendant("cxn") {
            package.replace(&relation.part, format!("<dataModel {NAMESPACE}>{points}</dataModel>"));
        }
    }
    Ok(())
}

fn text_of(point: Node<'_, '_>) -> String {
    let paragraphs = point.descendants().filter(|node| node.name() == "p");
    Vec::from_iter(paragraphs.map(|paragraph| paragraph.words()))
        .join(" ")
        .trim()
        .to_owned()
}

fn lines(root: Node<'_, '_>) -> Result<Vec<String>, Error> {
    let points = Vec::from_iter(root.descendants().filter(|node| node.name() == "pt"));
    let texts = HashMap::<_, _>::from_iter(points.iter().map(|point| (point.value("modelId"), text_of(*point))));
    let mut children = HashMap::<&str, Vec<(u32, &str)>>::new();
    for link in root.descendants() {
        if link.name() == "cxn" && matches!(link.value("type"), "" | "parOf") {
            let order = link.value("srcOrd").parse().unwrap_or(0);
            children
                .entry(link.value("srcId"))
                .or_default()
                .push((order, link.value("destId")));
        }
    }
    // A point that no link reaches follows the others.
    let tops = points
        .iter()
        .filter(|point| point.value("type") == "doc")
        .chain(&points);
    let mut waiting = Vec::from_iter(tops.map(|point| (point.value("modelId"), "")));
    waiting.reverse();
    let mut seen = HashSet::new();
    let mut lines = Vec::new();
    let mut room = TEXT_BYTES_MAX;
    while let Some((id, above)) = waiting.pop() {
        if !seen.insert(id) {
            continue;
        }
        let own = texts.get(id).map_or("", String::as_str);
        if !own.is_empty() {
            room = room.checked_sub(above.len() + own.len()).ok_or(Error::TooLong)?;
            lines.push(if above.is_empty() {
                own.to_owned()
            } else {
                format!("{above}: {own}")
            });
        }
        let mut below = children.remove(id).unwrap_or_default();
        below.sort_unstable();
        waiting.extend(below.into_iter().rev().map(|(_, child)| (child, own)));
    }
    Ok(lines)
}
