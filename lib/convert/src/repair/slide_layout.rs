//! What a slide takes from its layout and the layout's master: the places of its placeholders, and text.

use roxmltree::Node;

use super::reading_order::Area;
use crate::package::Package;
use crate::report::Error;
use crate::xml::{self, Element as _};

#[derive(Default)]
pub(super) struct Layout {
    /// The index, the kind and the place of each placeholder.
    places: Vec<(String, String, Area)>,
    /// The place and the text of each paragraph outside the placeholders, whose own text only prompts the author.
    pub(super) paragraphs: Vec<(Area, String)>,
}

pub(super) fn number(node: Node<'_, '_>, attribute: &str) -> Option<i64> {
    node.value(attribute).parse::<i32>().ok().map(i64::from)
}

pub(super) fn placeholder<'a, 'input>(shape: Node<'a, 'input>) -> Option<Node<'a, 'input>> {
    shape.first_element_child()?.find(&["nvPr", "ph"])
}

pub(super) fn is_hidden(shape: Node<'_, '_>) -> bool {
    let properties = shape.first_element_child().and_then(|first| first.find(&["cNvPr"]));
    properties.is_some_and(|one| one.is_true("hidden"))
}

/// A placeholder has none until somebody moves or resizes it.
fn own_area(shape: Node<'_, '_>) -> Option<Area> {
    let paths: [&[&str]; 3] = [&["spPr", "xfrm"], &["grpSpPr", "xfrm"], &["xfrm"]];
    let frame = paths.into_iter().find_map(|path| shape.find(path))?;
    let corner = frame.find(&["off"])?;
    let extent = frame.find(&["ext"])?;
    let left = number(corner, "x")?;
    let top = number(corner, "y")?;
    Some([
        top..top + number(extent, "cy")?.max(0),
        left..left + number(extent, "cx")?.max(0),
    ])
}

/// The kind of the master's placeholder that stands for this one.
fn kind_of<'a>(placeholder: Node<'a, '_>) -> &'a str {
    match placeholder.value("type") {
        "title" | "ctrTitle" => "title",
        kind @ ("dt" | "ftr" | "sldNum") => kind,
        _ => "body",
    }
}

/// `title`, `body` or the kind of a footer. A shape that is no placeholder is part of the body.
pub(super) fn role<'a>(shape: Node<'a, '_>) -> &'a str {
    placeholder(shape).map_or("body", kind_of)
}

impl Layout {
    pub(super) fn read(package: &Package, part: &str) -> Result<Self, Error> {
        let master = Self::default().below(package, &package.related(part, "slideMaster")?)?;
        master.below(package, part)
    }

    /// Reads the part that inherits from this one.
    fn below(mut self, package: &Package, part: &str) -> Result<Self, Error> {
        // A master's indexes mean nothing to a layout.
        for (index, ..) in &mut self.places {
            index.clear();
        }
        let text = package.text(part)?;
        let tree = xml::parse(&text)?;
        let mut layout = Self::default();
        let shapes = tree.root_element().find(&["cSld", "spTree"]).into_iter();
        for shape in shapes.flat_map(|tree| tree.children()) {
            if let Some(holder) = placeholder(shape) {
                let place = |area| (holder.value("idx").to_owned(), kind_of(holder).to_owned(), area);
                layout.places.extend(self.area(shape).map(place));
            } else if let Some(area) = own_area(shape).filter(|_| shape.name() == "sp" && !is_hidden(shape)) {
                for paragraph in shape.descendants().filter(|node| node.name() == "p") {
                    layout.paragraphs.push((area.clone(), paragraph.words()));
                }
            }
        }
        Ok(layout)
    }

    pub(super) fn area(&self, shape: Node<'_, '_>) -> Option<Area> {
        if let Some(own) = own_area(shape) {
            return Some(own);
        }
        let holder = placeholder(shape)?;
        let index = holder.value("idx");
        let by_index = self.places.iter().find(|(own, ..)| !index.is_empty() && own == index);
        let by_kind = self.places.iter().find(|(_, kind, _)| kind == kind_of(holder));
        by_index.or(by_kind).map(|(.., area)| area.clone())
    }
}
