//! Repairs a presentation: each slide's title gets its number, its shapes their order, and hidden slides go.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use anydoc::model::{Block, Document, Inline};
use roxmltree::Node;

use super::reading_order::{self, Area};
use super::slide_layout::{Layout, is_hidden, number, placeholder, role};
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
/// With less text than this beside its title, a slide's large picture is likely what it has to say.
const LITTLE_TEXT_BYTES: usize = 200;

const HAS_OVERLAP: &str = "has text boxes that overlap, so their text may be in another order";
const HAS_PICTURE: &str = "has a large picture without a description, and little text beside it";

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
    let mut doubted = BTreeMap::<&str, Vec<String>>::new();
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
            layout: Layout::read(package, &package.related(part, "slideLayout")?)?,
            doubts: BTreeSet::new(),
            report,
        };
        slide.report.leave_out("hidden_slide", usize::from(slide.is_hidden));
        package.replace(part, slide.copy(tree.root_element()));
        if !slide.is_hidden && has_drawing(tree.root()) {
            slide.doubts.insert(HAS_DRAWING);
        }
        if !slide.is_hidden && (charts::repair(package, part)? || tree.root().has_descendant("oleObj")) {
            slide.doubts.insert(HAS_UNREAD_DATA);
        }
        for doubt in &slide.doubts {
            doubted.entry(doubt).or_default().push((at + 1).to_string());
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
    for (warning, slides) in doubted {
        report.warn(format!("{warning}; see slide {}", slides.join(", ")));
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

/// `properties` are those that make it a placeholder.
fn new_shape(properties: &str, runs: &str) -> String {
    format!(
        "<p:sp {NAMESPACES}><p:nvSpPr><p:nvPr>{properties}</p:nvPr></p:nvSpPr><p:txBody><a:p>{runs}</a:p></p:txBody></p:sp>"
    )
}

fn is_undescribed(picture: Node<'_, '_>) -> bool {
    let properties = picture.find(&["nvPicPr", "cNvPr"]);
    picture.name() == "pic" && properties.is_none_or(|one| one.value("descr").trim().is_empty())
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
    layout: Layout,
    doubts: BTreeSet<&'static str>,
    report: &'a mut Report,
}

impl Slide<'_> {
    /// People park what they do not want to show beside the slide.
    fn is_beside(&self, [down, across]: &Area) -> bool {
        let Some((width, height)) = self.size.filter(|_| !self.is_notes) else {
            return false;
        };
        across.start >= width || down.start >= height || across.end < 0 || down.end < 0
    }

    fn is_unseen(&self, shape: Node<'_, '_>) -> bool {
        // A shape in a group has the group's coordinates.
        let is_outermost = shape.parent().is_some_and(|parent| parent.name() == "spTree");
        is_hidden(shape) || (is_outermost && self.layout.area(shape).is_some_and(|area| self.is_beside(&area)))
    }

    /// Whether it covers a quarter of the slide.
    fn is_large(&self, shape: Node<'_, '_>) -> bool {
        let Some(((width, height), [down, across])) = self.size.zip(self.layout.area(shape)) else {
            return false;
        };
        (down.end - down.start) * (across.end - across.start) >= width * height / 4
    }

    /// A shape without any place comes first. A footer, or a shape without text, would only close the gaps between the others.
    fn in_reading_order<'a, 'input>(&mut self, parent: Node<'a, 'input>) -> Vec<Node<'a, 'input>> {
        let mut first = Vec::new();
        let mut placed = Vec::new();
        let mut last = Vec::new();
        for shape in parent.children() {
            let has_text = shape.name() == "graphicFrame" || !shape.words().trim().is_empty();
            match self.layout.area(shape).filter(|_| SHAPES.contains(&shape.name())) {
                Some(area) if has_text && role(shape) == "body" && !self.is_unseen(shape) => {
                    placed.push((reading_order::core(area), shape));
                }
                Some(_) => last.push(shape),
                None => first.push(shape),
            }
        }
        if !reading_order::sort(&mut placed, 0) {
            self.doubts.insert(HAS_OVERLAP);
        }
        first.extend(placed.into_iter().map(|(_, shape)| shape));
        first.extend(last);
        first
    }

    /// A notice is often all in its layout. On a slide with text of its own, a layout's text is the decoration of every such slide.
    fn text_of_layout(&self, tree: Node<'_, '_>) -> String {
        let mut shapes = String::new();
        if matches!(tree.document().root_element().value("showMasterSp"), "0" | "false") {
            return shapes;
        }
        for (area, paragraph) in &self.layout.paragraphs {
            if !paragraph.trim().is_empty() && !self.is_beside(area) {
                shapes += &new_shape("", &new_run(paragraph));
            }
        }
        shapes
    }

    fn shapes(&mut self, tree: Node<'_, '_>) -> String {
        if self.is_hidden {
            return String::new();
        }
        if self.is_notes {
            let mut notes = tree
                .children()
                .filter(|shape| placeholder(*shape).is_none_or(|holder| matches!(holder.value("type"), "body" | "")));
            if notes.all(|shape| shape.words().trim().is_empty()) {
                return String::new();
            }
            return self.content(tree);
        }
        let mut title = new_run(&self.label);
        let mut separator = ": ";
        let mut others = String::new();
        let mut body_bytes = 0;
        let mut has_large_picture = false;
        for shape in self.in_reading_order(tree) {
            if role(shape) == "body" && !self.is_unseen(shape) {
                body_bytes += shape.words().trim().len();
                has_large_picture |= is_undescribed(shape) && self.is_large(shape);
            }
            if role(shape) != "title" || self.is_unseen(shape) {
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
        if has_large_picture && body_bytes < LITTLE_TEXT_BYTES {
            self.doubts.insert(HAS_PICTURE);
        }
        let has_object = tree.has_descendant("graphicFrame") || tree.has_descendant("pic");
        let mut inherited = String::new();
        if body_bytes == 0 && !has_object {
            inherited = self.text_of_layout(tree);
        }
        // A slide without any text would be stored as its number.
        if tree.words().trim().is_empty() && inherited.is_empty() && !has_object && !self.has_notes {
            return others;
        }
        new_shape(r#"<p:ph type="title"/>"#, &title) + &inherited + &others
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
            // anydoc would pass over it without a trace.
            "pic" if is_undescribed(node) => {
                self.report.leave_out("picture", 1);
                Some(String::new())
            }
            "grpSp" => {
                let mut shapes = String::new();
                for shape in self.in_reading_order(node) {
                    shapes += &self.copy(shape);
                }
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
