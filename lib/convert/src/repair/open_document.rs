//! Repairs an OpenDocument text.

use std::collections::HashSet;

use roxmltree::Node;

use super::page_headers::{self, FOOTER, HEADER, Piece};
use crate::package::Package;
use crate::report::{Error, Report};
use crate::styles::{Look, Position, Styles};
use crate::xml::{self, Element as _, Repair, escape, with_content};

const NAMESPACE: &str = r#"xmlns:text="urn:oasis:names:tc:opendocument:xmlns:text:1.0""#;
/// What can have paragraphs, and floats beside the text.
const BOXES: [&str; 6] = ["text-box", "custom-shape", "rect", "ellipse", "circle", "polygon"];

pub(crate) fn repair(package: &mut Package, report: &mut Report) -> Result<(), Error> {
    if package.count("META-INF/manifest.xml", &["encryption-data"])? > 0 {
        return Err(Error::Locked);
    }
    let shared = package.text("styles.xml")?;
    let shared = xml::parse(&shared)?;
    let content = package.text("content.xml")?;
    let content = xml::parse(&content)?;
    let mut text = Text {
        styles: Styles::default(),
        ticked: HashSet::new(),
        opening: String::new(),
        boxes: String::new(),
        report,
    };
    text.add_definitions(shared.root());
    let used = HashSet::<&str>::from_iter(content.descendants().map(|node| node.value("master-page-name")));
    let mut lines = Vec::new();
    let pages = shared.descendants().filter(|node| node.name() == "master-page");
    for (number, page) in pages.enumerate() {
        if number > 0 && !used.contains(page.value("name")) {
            continue;
        }
        for part in page.children().filter(|part| part.value("display") != "false") {
            let label = if part.name().starts_with("header") {
                HEADER
            } else {
                FOOTER
            };
            let mut pieces = Vec::new();
            text.add_pieces(part, &mut pieces);
            page_headers::add(&mut lines, label, &pieces);
        }
    }
    for line in lines {
        text.opening += &format!("<text:p {NAMESPACE}>{}</text:p>", escape(&line));
    }
    // Both parts number their automatic styles from one, so the body's come second.
    text.add_definitions(content.root());
    package.replace("content.xml", text.copy(content.root_element()));
    Ok(())
}

struct Text<'a> {
    styles: Styles,
    /// The IDs of the form's boxes, each with whether it is ticked.
    ticked: HashSet<(String, bool)>,
    /// The paragraphs that go before the body.
    opening: String,
    /// The paragraphs of the boxes in the open paragraph, which follow it.
    boxes: String,
    report: &'a mut Report,
}

impl Text<'_> {
    fn add_definitions(&mut self, root: Node<'_, '_>) {
        for node in root.descendants() {
            if node.name() == "checkbox" {
                let is_ticked = node.value("current-state") == "checked";
                self.ticked.insert((node.value("id").to_owned(), is_ticked));
            }
            if node.name() != "style" {
                continue;
            }
            let properties = node.find(&["text-properties"]).unwrap_or(node);
            let stated = |name: &str| Some(properties.value(name)).filter(|value| !value.is_empty());
            let look = Look {
                is_hidden: stated("display").map(|display| display != "true"),
                is_struck: None,
                position: stated("text-position").map(Position::at),
                font: stated("font-name").map(str::to_owned),
            };
            self.styles
                .add(node.value("name"), look, node.value("parent-style-name"));
        }
    }

    fn look(&self, node: Node<'_, '_>) -> Look {
        let mut look = Look::default();
        for outer in node.ancestors() {
            look = look.over(&self.styles.look(outer.value("style-name")));
            if matches!(outer.name(), "p" | "h") {
                break;
            }
        }
        look
    }

    /// The kind under which it is counted, if a reader does not see it.
    fn hidden_kind(&self, node: Node<'_, '_>) -> Option<&'static str> {
        let hides_paragraph = |field: Node<'_, '_>| field.name() == "hidden-paragraph" && field.is_true("is-hidden");
        let is_hidden = match node.name() {
            "annotation" => return Some("comment"),
            "table-row" if matches!(node.value("visibility"), "collapse" | "filter") => return Some("hidden_row"),
            // A condition is not evaluated, so its text stays private.
            "section" => matches!(node.value("display"), "none" | "condition"),
            "hidden-text" => node.value("is-hidden") != "false",
            "p" | "h" => node.descendants().any(hides_paragraph),
            "frame" | "note" => self.look(node).is_hidden == Some(true),
            // A variable that is set to be invisible.
            "variable-set" | "variable-input" | "user-field-get" => node.value("display") == "none",
            _ => false,
        };
        is_hidden.then_some("hidden_text")
    }

    fn shown(&mut self, text: Node<'_, '_>) -> String {
        let written = text.text().unwrap_or_default();
        let look = self.look(text);
        if look.is_hidden != Some(true) {
            return look.shown(written);
        }
        self.report
            .leave_out("hidden_text", usize::from(!written.trim().is_empty()));
        String::new()
    }

    fn add_pieces(&mut self, node: Node<'_, '_>, pieces: &mut Vec<Piece>) {
        if self.hidden_kind(node).is_some() || matches!(node.name(), "binary-data" | "tracked-changes") {
            return;
        }
        if matches!(node.name(), "p" | "h" | "tab" | "line-break") {
            pieces.push(Piece::default());
        }
        if let Some(piece) = pieces.last_mut() {
            match node.name() {
                "page-number" | "page-count" => return piece.has_page_number = true,
                "s" => piece.text.push(' '),
                _ if node.is_text() => piece.text += &self.shown(node),
                _ => {}
            }
        }
        for child in node.children() {
            self.add_pieces(child, pieces);
        }
    }

    fn inside(&mut self, node: Node<'_, '_>) -> String {
        let mut content = String::new();
        for child in node.children() {
            content += &if child.is_text() {
                escape(&self.shown(child))
            } else {
                self.copy(child)
            };
        }
        content
    }

    fn tick(&self, node: Node<'_, '_>) -> Option<&'static str> {
        let is_ticked = match node.name() {
            "fieldmark" if node.value("type").ends_with("FORMCHECKBOX") => {
                let mut settings = node.children();
                settings.any(|one| one.value("name") == "Checkbox_Checked" && one.is_true("value"))
            }
            "control" => {
                let id = node.value("control");
                [true, false]
                    .into_iter()
                    .find(|state| self.ticked.contains(&(id.to_owned(), *state)))?
            }
            _ => return None,
        };
        Some(if is_ticked { "☒" } else { "☐" })
    }
}

impl Repair for Text<'_> {
    fn replace(&mut self, node: Node<'_, '_>) -> Option<String> {
        if let Some(kind) = self.hidden_kind(node) {
            self.report.leave_out(kind, 1);
            return Some(String::new());
        }
        if let Some(tick) = self.tick(node) {
            return Some(tick.to_owned());
        }
        let is_within = |names: &[&str]| node.ancestors().skip(1).any(|outer| names.contains(&outer.name()));
        Some(match node.name() {
            "tracked-changes" | "ruby-text" | "binary-data" => String::new(),
            "text" if node.parent().is_some_and(|parent| parent.name() == "body") => {
                let mut content = std::mem::take(&mut self.opening);
                for child in node.children() {
                    content += &self.copy(child);
                    content += &std::mem::take(&mut self.boxes);
                }
                with_content(node, &content)
            }
            name if BOXES.contains(&name) => {
                let earlier = std::mem::take(&mut self.boxes);
                let content = self.content(node);
                self.boxes = earlier + &content + &self.boxes;
                String::new()
            }
            "p" | "h" => {
                let earlier = std::mem::take(&mut self.boxes);
                let content = self.inside(node);
                let boxes = std::mem::replace(&mut self.boxes, earlier);
                // A heading in a box is none for the text after that.
                if node.name() == "h" && is_within(&BOXES) {
                    format!("<text:p {NAMESPACE}>{content}</text:p>{boxes}")
                } else {
                    with_content(node, &content) + &boxes
                }
            }
            _ if is_within(&["p", "h"]) => with_content(node, &self.inside(node)),
            _ => return None,
        })
    }
}
