//! Repairs a presentation: each slide's title gets its number, and hidden slides go.

use std::collections::HashSet;

use roxmltree::Node;

use super::{HAS_DRAWING, diagrams, is_arrow};
use crate::package::Package;
use crate::report::{Error, Report};
use crate::styles::{Look, Position};
use crate::xml::{self, Element as _, Repair, escape, with_content};

const NAMESPACES: &str = concat!(
    r#"xmlns:p="http://schemas.openxmlformats.org/presentationml/2006/main" "#,
    r#"xmlns:a="http://schemas.openxmlformats.org/drawingml/2006/main""#
);
const SHAPES: [&str; 5] = ["sp", "grpSp", "graphicFrame", "pic", "cxnSp"];

pub(crate) fn repair(package: &mut Package, report: &mut Report) -> Result<(), Error> {
    let main = package.main_part("ppt/presentation.xml")?;
    let relations = package.relations(&main)?;
    let text = package.text(&main)?;
    let tree = xml::parse(&text)?;
    let size = tree.root_element().find(&["sldSz"]);
    let size = size.and_then(|size| number(size, "cx").zip(number(size, "cy")));
    let list = tree.root_element().find(&["sldIdLst"]).into_iter();
    let entries = list.flat_map(|list| list.children()).filter(Node::is_element);
    let mut done = HashSet::new();
    let mut drawn = Vec::new();
    for (at, entry) in entries.enumerate() {
        let relation = relations.iter().find(|relation| relation.id == entry.relation());
        let Some(part) = relation.map(|relation| &relation.part).filter(|part| package.has(part)) else {
            return Err(Error::Damaged(format!("slide {} is missing", at + 1)));
        };
        if !done.insert(part) {
            continue;
        }
        let text = package.text(part)?;
        let tree = xml::parse(&text)?;
        let mut slide = Slide {
            label: format!("Slide {}", at + 1),
            is_hidden: matches!(tree.root_element().value("show"), "0" | "false"),
            is_notes: false,
            has_notes: package.count(&package.related(part, "notesSlide")?, &["r"])? > 0,
            size,
            report,
        };
        slide.report.leave_out("hidden_slide", usize::from(slide.is_hidden));
        package.replace(part, slide.copy(tree.root_element()));
        if !slide.is_hidden && has_drawing(tree.root()) {
            drawn.push((at + 1).to_string());
        }
        diagrams::repair(package, part)?;
        slide.is_notes = true;
        for relation in package.relations(part)? {
            match relation.kind.as_str() {
                "notesSlide" => package.repair(&relation.part, &mut slide)?,
                "comments" => slide
                    .report
                    .leave_out("comment", package.count(&relation.part, &["cm"])?),
                _ => {}
            }
        }
    }
    if !drawn.is_empty() {
        report.warn(format!("{HAS_DRAWING}; see slide {}", drawn.join(", ")));
    }
    Ok(())
}

/// Whether it has an arrow, or an empty shape that may ring a cell of its table.
fn has_drawing(slide: Node<'_, '_>) -> bool {
    let is_ring = |shape: Node<'_, '_>| {
        shape.name() == "sp"
            && shape.find(&["spPr", "noFill"]).is_some()
            && shape.find(&["spPr", "ln", "solidFill"]).is_some()
            && shape.words().trim().is_empty()
    };
    let has_arrow = slide
        .descendants()
        .any(|node| matches!(node.name(), "headEnd" | "tailEnd") && is_arrow(node));
    has_arrow || (slide.has_descendant("tbl") && slide.descendants().any(is_ring))
}

fn number(node: Node<'_, '_>, attribute: &str) -> Option<i64> {
    node.value(attribute).parse::<i32>().ok().map(i64::from)
}

fn placeholder<'a>(shape: Node<'a, '_>) -> &'a str {
    shape
        .find(&["nvSpPr", "nvPr", "ph"])
        .map_or("", |place| place.value("type"))
}

fn new_shape(kind: &str, runs: &str) -> String {
    format!(
        r#"<p:sp {NAMESPACES}><p:nvSpPr><p:nvPr><p:ph type="{kind}"/></p:nvPr></p:nvSpPr><p:txBody><a:p>{runs}</a:p></p:txBody></p:sp>"#
    )
}

fn new_run(text: &str) -> String {
    format!("<a:r><a:t>{}</a:t></a:r>", escape(text))
}

struct Slide<'a> {
    label: String,
    is_hidden: bool,
    /// The part that is being copied has the speaker's notes.
    is_notes: bool,
    has_notes: bool,
    size: Option<(i64, i64)>,
    report: &'a mut Report,
}

impl Slide<'_> {
    /// People park what they do not want to show beside the slide.
    fn is_beside(&self, shape: Node<'_, '_>) -> Option<bool> {
        let (width, height) = self.size.filter(|_| !self.is_notes)?;
        let paths: [&[&str]; 3] = [&["spPr", "xfrm"], &["grpSpPr", "xfrm"], &["xfrm"]];
        let frame = paths.into_iter().find_map(|path| shape.find(path))?;
        let corner = frame.find(&["off"])?;
        let extent = frame.find(&["ext"])?;
        let left = number(corner, "x")?;
        let top = number(corner, "y")?;
        Some(left >= width || top >= height || left + number(extent, "cx")? < 0 || top + number(extent, "cy")? < 0)
    }

    fn is_unseen(&self, shape: Node<'_, '_>) -> bool {
        let properties = shape.first_element_child().and_then(|first| first.find(&["cNvPr"]));
        // A shape in a group has the group's coordinates.
        let is_outermost = shape.parent().is_some_and(|parent| parent.name() == "spTree");
        properties.is_some_and(|one| one.is_true("hidden")) || (is_outermost && self.is_beside(shape) == Some(true))
    }

    fn shapes(&mut self, tree: Node<'_, '_>) -> String {
        if self.is_hidden {
            return String::new();
        }
        if self.is_notes {
            let mut notes = tree
                .children()
                .filter(|shape| matches!(placeholder(*shape), "body" | ""));
            if notes.all(|shape| shape.words().trim().is_empty()) {
                return String::new();
            }
            return new_shape("body", &new_run("Speaker notes:")) + &self.content(tree);
        }
        let mut title = new_run(&self.label);
        let mut separator = ": ";
        let mut others = String::new();
        for shape in tree.children() {
            if !matches!(placeholder(shape), "title" | "ctrTitle") || self.is_unseen(shape) {
                others += &self.copy(shape);
                continue;
            }
            for paragraph in shape.descendants() {
                if paragraph.name() == "p" && !paragraph.words().trim().is_empty() {
                    title += &new_run(std::mem::replace(&mut separator, " "));
                    title += &self.content(paragraph);
                }
            }
        }
        // A slide without any text would be stored as its number.
        let has_text =
            !tree.words().trim().is_empty() || tree.has_descendant("graphicFrame") || tree.has_descendant("pic");
        if !has_text && !self.has_notes {
            return others;
        }
        new_shape("title", &title) + &others
    }
}

impl Repair for Slide<'_> {
    fn replace(&mut self, node: Node<'_, '_>) -> Option<String> {
        match node.name() {
            "spTree" => Some(with_content(node, &self.shapes(node))),
            name if SHAPES.contains(&name) && self.is_unseen(node) => {
                self.report
                    .leave_out("hidden_text", usize::from(!node.words().trim().is_empty()));
                Some(String::new())
            }
            "t" => {
                let properties = node.parent()?.find(&["rPr"])?;
                let written = node.text()?;
                // A run has one font for letters, and another for the codes of symbols.
                let has_symbol = written
                    .chars()
                    .all(|one| one.is_whitespace() || ('\u{f020}'..='\u{f0ff}').contains(&one));
                let font = properties.find(&[if has_symbol { "sym" } else { "latin" }]);
                let look = Look {
                    position: Some(Position::at(properties.value("baseline"))),
                    font: font.map(|font| font.value("typeface").to_owned()),
                    ..Look::default()
                };
                Some(with_content(node, &escape(&look.shown(written))))
            }
            _ => None,
        }
    }
}
