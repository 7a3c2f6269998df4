//! Repairs a presentation: each slide's title gets its number, its shapes their order, and hidden slides go.

use std::collections::HashSet;

use anydoc::model::{Block, Document, Inline};
use roxmltree::Node;

use super::reading_order::{self, Area};
use super::{HAS_DRAWING, HAS_UNREAD_DATA, charts, diagrams, is_arrow};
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
    let mut unread = Vec::new();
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
        if !slide.is_hidden && (charts::repair(package, part)? || tree.root().has_descendant("oleObj")) {
            unread.push((at + 1).to_string());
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
    for (warning, slides) in [(HAS_DRAWING, drawn), (HAS_UNREAD_DATA, unread)] {
        if !slides.is_empty() {
            report.warn(format!("{warning}; see slide {}", slides.join(", ")));
        }
    }
    Ok(())
}

/// anydoc quotes a speaker's notes. Under a heading, each of their sections says that it was not on the slide.
pub(crate) fn with_headed_notes(mut document: Document) -> Document {
    for block in std::mem::take(&mut document.blocks) {
        match block {
            Block::BlockQuote(notes) => {
                document
                    .blocks
                    .push(Block::heading(3, vec![Inline::plain("Speaker notes")]));
                document.blocks.extend(notes);
            }
            other => document.blocks.push(other),
        }
    }
    document
}

fn area(shape: Node<'_, '_>) -> Option<Area> {
    let paths: [&[&str]; 3] = [&["spPr", "xfrm"], &["grpSpPr", "xfrm"], &["xfrm"]];
    let frame = paths.into_iter().find_map(|path| shape.find(path))?;
    let corner = frame.find(&["off"])?;
    let extent = frame.find(&["ext"])?;
    let left = number(corner, "x")?;
    let top = number(corner, "y")?;
    Some([top..top + number(extent, "cy")?, left..left + number(extent, "cx")?])
}

/// A shape that has its place from the layout comes first. One without text would only close the gaps between the others.
fn in_reading_order<'a, 'input>(parent: Node<'a, 'input>) -> Vec<Node<'a, 'input>> {
    let mut first = Vec::new();
    let mut placed = Vec::new();
    let mut last = Vec::new();
    for shape in parent.children() {
        match area(shape).filter(|_| SHAPES.contains(&shape.name())) {
            Some(area) if shape.name() == "graphicFrame" || !shape.words().trim().is_empty() => {
                placed.push((area, shape))
            }
            Some(_) => last.push(shape),
            None => first.push(shape),
        }
    }
    reading_order::sort(&mut placed, 0);
    first.extend(placed.into_iter().map(|(_, shape)| shape));
    first.extend(last);
    first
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

fn new_title(runs: &str) -> String {
    format!(
        r#"<p:sp {NAMESPACES}><p:nvSpPr><p:nvPr><p:ph type="title"/></p:nvPr></p:nvSpPr><p:txBody><a:p>{runs}</a:p></p:txBody></p:sp>"#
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
        let [down, across] = area(shape)?;
        Some(across.start >= width || down.start >= height || across.end < 0 || down.end < 0)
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
            return self.content(tree);
        }
        let mut title = new_run(&self.label);
        let mut separator = ": ";
        let mut others = String::new();
        for shape in in_reading_order(tree) {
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
        new_title(&title) + &others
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
            "grpSp" => {
                let shapes = String::from_iter(in_reading_order(node).into_iter().map(|shape| self.copy(shape)));
                Some(with_content(node, &shapes))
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
