//! Repairs a Word file.

use std::collections::HashMap;

use roxmltree::Node;

use super::{HAS_DRAWING, HAS_UNREAD_DATA, charts, diagrams, is_arrow, page_headers, word_lists};
use crate::package::Package;
use crate::report::{Error, Report};
use crate::styles::{Look, Position, Styles};
use crate::xml::{self, Element as _, Repair, escape, with_content};

/// Each new element declares it, because a file may have chosen another prefix.
const NAMESPACE: &str = r#"xmlns:w="http://schemas.openxmlformats.org/wordprocessingml/2006/main""#;
/// A list has nine levels, and a few other settings.
const LEVELS_READ_MAX: usize = 64;

pub(crate) fn repair(package: &mut Package, report: &mut Report) -> Result<(), Error> {
    let main = package.main_part("word/document.xml")?;
    let comments = package.count(&package.related(&main, "comments")?, &["comment"])?;
    report.leave_out("comment", comments);
    let mut word = Word {
        styles: styles(&package.text(&package.related(&main, "styles")?)?)?,
        opening: String::new(),
        boxes: ticks_of_lists(&package.text(&package.related(&main, "numbering")?)?)?,
        report,
    };
    for kind in ["footnotes", "endnotes"] {
        package.repair(&package.related(&main, kind)?, &mut word)?;
    }
    let mut lines = Vec::new();
    for (label, part) in page_headers::shown_in_word(package, &main)? {
        package.repair(&part, &mut word)?;
        page_headers::add(&mut lines, label, &page_headers::of_word(&package.text(&part)?)?);
    }
    for line in lines {
        word.opening += &format!("<w:p {NAMESPACE}>{}</w:p>", new_run(&line));
    }
    diagrams::repair(package, &main)?;
    if charts::repair(package, &main)? {
        word.report.warn(HAS_UNREAD_DATA);
    }
    package.repair(&main, &mut word)?;
    word_lists::repair(package, &main)
}

fn styles(text: &str) -> Result<Styles, Error> {
    let tree = xml::parse(text)?;
    let mut styles = Styles::default();
    for style in tree.root_element().children() {
        styles.add(style.value("styleId"), own_look(style), style.setting(&["basedOn"]));
    }
    Ok(styles)
}

fn ticks_of_lists(text: &str) -> Result<HashMap<(String, String), String>, Error> {
    let tree = xml::parse(text)?;
    let definitions = tree
        .root_element()
        .children()
        .filter(|node| node.name() == "abstractNum");
    let definitions = HashMap::<_, _>::from_iter(definitions.map(|node| (node.value("abstractNumId"), node)));
    let mut ticks = HashMap::new();
    for list in tree.root_element().children() {
        let definition = definitions.get(list.setting(&["abstractNumId"]));
        for level in definition.into_iter().flat_map(Node::children).take(LEVELS_READ_MAX) {
            let bullet = own_look(level).shown(level.setting(&["lvlText"]));
            if bullet.chars().count() == 1 && "☐❏❑❒□☑☒✓✔✗✘".contains(&bullet) {
                ticks.insert((list.value("numId").to_owned(), level.value("ilvl").to_owned()), bullet);
            }
        }
    }
    Ok(ticks)
}

/// Of a run, a style, or the mark that ends a paragraph.
fn own_look(node: Node<'_, '_>) -> Look {
    let property = |name: &str| node.find(&["rPr", name]);
    let font = property("rFonts").map(|fonts| fonts.value("ascii"));
    Look {
        is_hidden: property("vanish").map(|vanish| vanish.is_on()),
        is_struck: None,
        position: property("vertAlign").map(|align| Position::named(align.value("val"))),
        font: font.filter(|name| !name.is_empty()).map(str::to_owned),
    }
}

fn new_text(text: &str) -> String {
    format!(r#"<w:t {NAMESPACE} xml:space="preserve">{}</w:t>"#, escape(text))
}

fn new_run(text: &str) -> String {
    format!("<w:r {NAMESPACE}>{}</w:r>", new_text(text))
}

/// What a box or a list of an older form shows. It is in the field's settings, and not in its text.
fn form_value<'a>(run: Node<'a, '_>) -> Option<&'a str> {
    let field = run.find(&["fldChar", "ffData"])?;
    if let Some(tick) = field.find(&["checkBox"]) {
        let state = tick.find(&["checked"]).or(tick.find(&["default"]));
        return Some(if state.is_some_and(|state| state.is_on()) {
            "☒"
        } else {
            "☐"
        });
    }
    let list = field.find(&["ddList"])?;
    let chosen = list.find(&["result"]).or(list.find(&["default"]));
    let number = chosen.and_then(|chosen| chosen.value("val").parse().ok());
    let mut entries = list.children().filter(|entry| entry.name() == "listEntry");
    Some(entries.nth(number.unwrap_or(0))?.value("val"))
}

struct Word<'a> {
    styles: Styles,
    /// The paragraphs that go before the body.
    opening: String,
    /// The bullets that are boxes or ticks, by their list and level.
    boxes: HashMap<(String, String), String>,
    report: &'a mut Report,
}

impl Word<'_> {
    fn look(&self, run: Node<'_, '_>) -> Look {
        let mut look = own_look(run).over(&self.styles.look(run.setting(&["rPr", "rStyle"])));
        for (outer, path) in [("p", ["pPr", "pStyle"]), ("tbl", ["tblPr", "tblStyle"])] {
            if let Some(outer) = run.ancestors().find(|node| node.name() == outer) {
                look = look.over(&self.styles.look(outer.setting(&path)));
            }
        }
        look
    }

    fn run(&mut self, run: Node<'_, '_>) -> String {
        let look = self.look(run);
        let is_hidden = look.is_hidden == Some(true);
        if is_hidden && !run.words().trim().is_empty() {
            self.report.leave_out("hidden_text", 1);
        }
        let is_formula = run.ancestors().any(|node| node.name() == "oMath");
        let mut content = String::new();
        for child in run.children() {
            content += &match child.name() {
                // A field needs all its marks, even if one is hidden.
                "rPr" | "fldChar" | "instrText" => self.copy(child),
                _ if is_hidden => continue,
                "t" if !is_formula => new_text(&look.shown(child.text().unwrap_or_default())),
                "noBreakHyphen" => new_text("-"),
                "ruby" => new_text(&child.find(&["rubyBase"]).map(|base| base.words()).unwrap_or_default()),
                "sym" => new_text(&symbol(child)),
                _ => self.copy(child),
            };
        }
        let value = form_value(run).filter(|_| !is_hidden);
        value.map(new_run).unwrap_or_default() + &with_content(run, &content)
    }

    fn paragraph(&mut self, paragraph: Node<'_, '_>) -> String {
        let [list, level] = ["numId", "ilvl"].map(|name| paragraph.setting(&["pPr", "numPr", name]).to_owned());
        let tick = self
            .boxes
            .get(&(list, level))
            .filter(|_| !paragraph.words().trim().is_empty());
        let mut content = tick.map(|tick| new_run(&format!("{tick} "))).unwrap_or_default();
        // A text box can be anchored in the middle of a word, so it follows its paragraph.
        let mut boxes = String::new();
        for child in paragraph.children() {
            let is_box = child.has_descendant("txbxContent") && child.find(&["t"]).is_none();
            let target = if is_box { &mut boxes } else { &mut content };
            target.push_str(&self.copy(child));
        }
        // A paragraph that a tracked change removes must not take a clause's number.
        let is_removed = ["del", "moveFrom"].map(|name| paragraph.find(&["pPr", "rPr", name]).is_some());
        let mut kept = paragraph.children().filter(|child| child.name() != "moveFrom");
        if is_removed.contains(&true) && kept.all(|child| child.words().is_empty()) {
            return String::new();
        }
        with_content(paragraph, &(content + &boxes))
    }
}

fn symbol(node: Node<'_, '_>) -> String {
    let look = Look {
        font: Some(node.value("font").to_owned()),
        ..Look::default()
    };
    let code = u32::from_str_radix(node.value("char"), 16).ok();
    let character = code.and_then(char::from_u32).filter(|one| !one.is_control());
    look.shown(&character.unwrap_or(char::REPLACEMENT_CHARACTER).to_string())
}

impl Repair for Word<'_> {
    fn replace(&mut self, node: Node<'_, '_>) -> Option<String> {
        let is_word = node
            .tag_name()
            .namespace()
            .is_some_and(|name| !name.contains("drawingml"));
        let is_in_table = node.parent().is_some_and(|parent| parent.name() == "tbl");
        match node.name() {
            "r" if is_word => Some(self.run(node)),
            "p" if is_word => Some(self.paragraph(node)),
            "body" => {
                let opening = std::mem::take(&mut self.opening);
                Some(with_content(node, &(opening + &self.content(node))))
            }
            "tr" if node.find(&["trPr", "del"]).is_some() => Some(String::new()),
            "tr" if node.find(&["trPr", "hidden"]).is_some_and(|hidden| hidden.is_on()) => {
                self.report.leave_out("hidden_row", 1);
                Some(String::new())
            }
            // anydoc finds no row inside a content control, which is how a form repeats rows.
            "sdt" | "customXml" if is_in_table => Some(self.rows(node)),
            // A heading in a box is none for the text after that.
            "pStyle" | "outlineLvl" if node.ancestors().any(|outer| outer.name() == "txbxContent") => {
                Some(String::new())
            }
            "headEnd" | "tailEnd" if is_arrow(node) => {
                self.report.warn(HAS_DRAWING);
                None
            }
            "stroke" if !node.value("endarrow").is_empty() => {
                self.report.warn(HAS_DRAWING);
                None
            }
            // anydoc would pass over a picture without a description.
            "docPr" if node.value("descr").trim().is_empty() && node.parent()?.has_descendant("pic") => {
                self.report.leave_out("picture", 1);
                None
            }
            "OLEObject" => {
                self.report.warn(HAS_UNREAD_DATA);
                None
            }
            "altChunk" => {
                self.report
                    .warn("has another file inside it, whose text was not read; save it again in Word");
                None
            }
            _ => None,
        }
    }
}

impl Word<'_> {
    fn rows(&mut self, control: Node<'_, '_>) -> String {
        let mut rows = String::new();
        for child in control.children() {
            rows += &match child.name() {
                "tr" => self.copy(child),
                _ => self.rows(child),
            };
        }
        rows
    }
}
