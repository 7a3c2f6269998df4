//! The order of a slide's shapes, and what it takes from its layout.

use waggle_convert::Converted;

use super::files::{archive, part, relations};
use super::{left_out, read};

fn place(x: u32, y: u32, width: u32, height: u32) -> String {
    format!("<p:spPr><a:xfrm><a:off x='{x}' y='{y}'/><a:ext cx='{width}' cy='{height}'/></a:xfrm></p:spPr>")
}

fn shape(placeholder: &str, place: &str, text: &str) -> String {
    format!(
        "<p:sp><p:nvSpPr><p:cNvPr/><p:nvPr>{placeholder}</p:nvPr></p:nvSpPr>{place}\
         <p:txBody><a:p><a:r><a:t>{text}</a:t></a:r></a:p></p:txBody></p:sp>"
    )
}

fn boxes(all: &[(u32, u32, &str)]) -> String {
    String::from_iter(all.iter().map(|(x, y, text)| shape("", &place(*x, *y, 200, 90), text)))
}

fn slide(own: &str, layout: &str, master: &str) -> Converted {
    let tree = |shapes: &str| format!("<p:cSld><p:spTree>{shapes}</p:spTree></p:cSld>");
    let main = "<p:sldIdLst><p:sldId id='1' r:id='slide.xml'/></p:sldIdLst><p:sldSz cx='900' cy='600'/>";
    let file = archive(&[
        relations("", &[("officeDocument", "ppt/presentation.xml")]),
        relations("ppt/presentation.xml", &[("slide", "slide.xml")]),
        relations("ppt/slide.xml", &[("slideLayout", "layout.xml")]),
        relations("ppt/layout.xml", &[("slideMaster", "master.xml")]),
        part("ppt/presentation.xml", "p:presentation", main),
        part("ppt/slide.xml", "p:sld", &tree(own)),
        part("ppt/layout.xml", "p:sldLayout", &tree(layout)),
        part("ppt/master.xml", "p:sldMaster", &tree(master)),
    ]);
    read("pptx", file)
}

fn order(converted: &Converted) -> Vec<&str> {
    converted.text.lines().skip(1).filter(|line| !line.is_empty()).collect()
}

#[test]
fn the_files_order_stays_only_where_it_goes_by_rows_or_columns() {
    let rows = [
        (0, 100, "Hotel"),
        (500, 100, "130"),
        (0, 200, "Meals"),
        (500, 200, "28"),
    ];
    assert_eq!(order(&slide(&boxes(&rows), "", "")), ["Hotel", "130", "Meals", "28"]);
    let drawn = [(500, 200, "65"), (0, 100, "Team"), (500, 100, "Pro"), (0, 200, "40")];
    let converted = slide(&boxes(&drawn), "", "");
    assert_eq!(order(&converted), ["Team", "40", "Pro", "65"]);
    assert!(converted.report.warnings.is_empty());
}

#[test]
fn a_placeholder_has_the_place_of_its_layout_or_master() {
    let holder = |index: u32| format!("<p:ph idx='{index}'/>");
    let master = shape("<p:ph type='body' idx='2'/>", &place(0, 400, 200, 90), "SECRET");
    let layout = shape(&holder(1), "", "SECRET") + &shape(&holder(2), &place(0, 100, 200, 90), "SECRET");
    let own = shape(&holder(1), "", "Low") + &shape(&holder(2), "", "High") + &boxes(&[(0, 250, "Middle")]);
    assert_eq!(order(&slide(&own, &layout, &master)), ["High", "Middle", "Low"]);
}

#[test]
fn only_a_slide_without_text_takes_that_of_its_layout() {
    let layout = boxes(&[(0, 100, "No talk of prices."), (950, 0, "SECRET")]);
    assert_eq!(
        order(&slide(&boxes(&[(0, 0, "")]), &layout, "")),
        ["No talk of prices."]
    );
    assert_eq!(order(&slide(&boxes(&[(0, 0, "Agenda")]), &layout, "")), ["Agenda"]);
}

#[test]
fn an_overlap_and_a_large_picture_are_named() {
    let overlapping = slide(&boxes(&[(50, 130, "First"), (0, 100, "Second")]), "", "");
    assert_eq!(order(&overlapping), ["First", "Second"]);
    assert!(
        format!("{:?}", overlapping.report).contains("overlap, so their text may be in another order; see slide 1")
    );
    for (width, is_named) in [(800, true), (50, false)] {
        let picture = format!(
            "<p:pic><p:nvPicPr><p:cNvPr/></p:nvPicPr>{}</p:pic>",
            place(0, 100, width, 400)
        );
        let converted = slide(&picture, "", "");
        assert_eq!(left_out(&converted), [("picture", 1)]);
        assert_eq!(!converted.report.warnings.is_empty(), is_named);
    }
}
