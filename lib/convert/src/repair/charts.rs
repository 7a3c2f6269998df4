//! Repairs the charts of a slide or a Word file. anydoc lists their points in order, without their places and formats.

use roxmltree::Node;

use super::number_formats::{is_date_or_time, with_unit};
use crate::package::Package;
use crate::report::{Error, ROWS_MAX};
use crate::xml::{self, Element as _, Repair, escape, with_content};

const NAMESPACE: &str = r#"xmlns:c="http://schemas.openxmlformats.org/drawingml/2006/chart""#;
const LISTS: [&str; 4] = ["numCache", "numLit", "strCache", "strLit"];

/// Returns whether the values of one of a part's charts were left out.
pub(super) fn repair(package: &mut Package, part: &str) -> Result<bool, Error> {
    let mut has_unread = false;
    for relation in package.relations(part)? {
        // anydoc does not know the later kinds, such as a waterfall.
        has_unread |= relation.kind == "chartEx";
        if relation.kind == "chart" {
            let text = package.text(&relation.part)?;
            let tree = xml::parse(&text)?;
            let mut chart = Chart {
                is_table: is_table(tree.root()),
            };
            has_unread |= !chart.is_table;
            package.replace(&relation.part, chart.copy(tree.root_element()));
        }
    }
    Ok(has_unread)
}

/// The points in their places, as a reader sees them. `None` for dates, times and more points than a sheet has rows.
fn points(list: Node<'_, '_>) -> Option<Vec<String>> {
    let code = list
        .find(&["formatCode"])
        .and_then(|code| code.text())
        .unwrap_or_default();
    let mut all = Vec::new();
    for point in list.children().filter(|point| point.name() == "pt") {
        let place = point
            .value("idx")
            .parse::<usize>()
            .ok()
            .filter(|place| *place < ROWS_MAX)?;
        let code = Some(point.value("formatCode"))
            .filter(|own| !own.is_empty())
            .unwrap_or(code);
        let written = point.find(&["v"]).and_then(|value| value.text()).unwrap_or_default();
        all.resize(all.len().max(place + 1), String::new());
        all[place] = match written.parse::<f64>().ok().filter(|_| list.name().starts_with("num")) {
            Some(_) if is_date_or_time(code) => return None,
            Some(number) => with_unit(number, code),
            None => written.to_owned(),
        };
    }
    Some(all)
}

fn points_of(series: Node<'_, '_>, name: &str) -> Option<Vec<String>> {
    let mut inner = series.find(&[name])?.descendants();
    points(inner.find(|node| LISTS.contains(&node.name()))?)
}

/// Whether all series have their values over the same plain categories. A scatter chart and categories with levels have none.
fn is_table(chart: Node<'_, '_>) -> bool {
    let mut first = None;
    for series in chart.descendants().filter(|node| node.name() == "ser") {
        let (Some(categories), Some(values)) = (points_of(series, "cat"), points_of(series, "val")) else {
            return false;
        };
        if values.len() > categories.len() || *first.get_or_insert_with(|| categories.clone()) != categories {
            return false;
        }
    }
    true
}

/// Of a chart or an axis. A title is typed, or taken from a cell.
fn title_of(owner: Node<'_, '_>) -> String {
    let mut lines = Vec::new();
    for node in owner.find(&["title"]).iter().flat_map(Node::descendants) {
        match node.name() {
            "p" => lines.push(node.words()),
            "v" => lines.extend(node.text().map(str::to_owned)),
            _ => {}
        }
    }
    lines.join(" ").trim().to_owned()
}

/// anydoc reads only a chart's first title, but the unit is in that of the value axis.
fn title_with_units(chart: Node<'_, '_>) -> String {
    let mut titles = vec![title_of(chart)];
    for axis in chart.descendants().filter(|node| node.name() == "valAx") {
        // Such an axis shows thousands or millions, and its title would not fit the values.
        if axis.find(&["dispUnits"]).is_none() {
            titles.push(title_of(axis));
        }
    }
    titles.retain(|title| !title.is_empty());
    format!("<c:title {NAMESPACE}>{}</c:title>", escape(&titles.join(" · ")))
}

struct Chart {
    is_table: bool,
}

impl Repair for Chart {
    fn replace(&mut self, node: Node<'_, '_>) -> Option<String> {
        if node.name() == "chart" {
            let content = title_with_units(node) + &self.content(node);
            return Some(with_content(node, &content));
        }
        if node.name() == "ser" && !self.is_table {
            return Some(String::new());
        }
        if !LISTS.contains(&node.name()) {
            return None;
        }
        let mut content = String::new();
        for point in points(node)? {
            content += &format!("<c:pt {NAMESPACE}><c:v>{}</c:v></c:pt>", escape(&point));
        }
        Some(with_content(node, &content))
    }
}
