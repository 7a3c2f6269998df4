//! Builds small office files, from given XML or from a string of choices. The fuzz target `convert` shares it.

use std::io::{Cursor, Write as _};

const SCHEMAS: &str = "http://schemas.openxmlformats.org";

pub(crate) fn archive(parts: &[(String, String)]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, text) in parts {
        let options = zip::write::SimpleFileOptions::default().compression_level(Some(1));
        archive.start_file(name.as_str(), options).expect("a new name");
        archive.write_all(text.as_bytes()).expect("room in memory");
    }
    archive.finish().expect("room in memory").into_inner()
}

/// Each relation is its kind and its target, which is also its ID.
pub(crate) fn relations(part: &str, all: &[(&str, &str)]) -> (String, String) {
    let mut xml = format!(r#"<Relationships xmlns="{SCHEMAS}/package/2006/relationships">"#);
    for (kind, target) in all {
        xml += &format!(
            r#"<Relationship Id="{target}" Type="{SCHEMAS}/officeDocument/2006/relationships/{kind}" Target="{target}"/>"#
        );
    }
    let (folder, file) = part.split_at(part.rfind('/').map_or(0, |at| at + 1));
    (format!("{folder}_rels/{file}.rels"), xml + "</Relationships>")
}

pub(crate) fn part(name: &str, root: &str, content: &str) -> (String, String) {
    let mut spaces =
        format!(r#"xmlns="{SCHEMAS}/spreadsheetml/2006/main" xmlns:r="{SCHEMAS}/officeDocument/2006/relationships""#);
    for (prefix, language) in [("w", "wordprocessingml"), ("p", "presentationml"), ("a", "drawingml")] {
        spaces += &format!(r#" xmlns:{prefix}="{SCHEMAS}/{language}/2006/main""#);
    }
    for prefix in ["office", "style", "text", "table"] {
        spaces += &format!(r#" xmlns:{prefix}="urn:oasis:names:tc:opendocument:xmlns:{prefix}:1.0""#);
    }
    spaces += r#" xmlns:draw="urn:oasis:names:tc:opendocument:xmlns:drawing:1.0""#;
    let end = root.split(' ').next().unwrap_or_default();
    (name.to_owned(), format!("<{root} {spaces}>{content}</{end}>"))
}

pub(crate) fn word(body: &str) -> Vec<u8> {
    archive(&[
        relations("", &[("officeDocument", "word/document.xml")]),
        part("word/document.xml", "w:document", &format!("<w:body>{body}</w:body>")),
    ])
}

pub(crate) fn open_document(styles: &str, body: &str) -> Vec<u8> {
    let content = format!(
        "<office:automatic-styles>{styles}</office:automatic-styles><office:body><office:text>{body}</office:text></office:body>"
    );
    archive(&[part("content.xml", "office:document-content", &content)])
}

/// Each slide is its attributes, its shapes and its notes' shapes.
pub(crate) fn slides(all: &[(&str, &str, &str)]) -> Vec<u8> {
    let names = Vec::from_iter((0..all.len()).map(|at| format!("slide{at}.xml")));
    let list = String::from_iter(names.iter().map(|name| format!(r#"<p:sldId id="1" r:id="{name}"/>"#)));
    let main = format!(r#"<p:sldIdLst>{list}</p:sldIdLst><p:sldSz cx="900" cy="600"/>"#);
    let mut parts = vec![
        relations("", &[("officeDocument", "ppt/presentation.xml")]),
        relations(
            "ppt/presentation.xml",
            &Vec::from_iter(names.iter().map(|name| ("slide", name.as_str()))),
        ),
        part("ppt/presentation.xml", "p:presentation", &main),
    ];
    for (name, (attributes, shapes, notes)) in names.iter().zip(all) {
        let tree = |shapes: &str| format!("<p:cSld><p:spTree>{shapes}</p:spTree></p:cSld>");
        parts.push(part(
            &format!("ppt/{name}"),
            &format!("p:sld {attributes}"),
            &tree(shapes),
        ));
        parts.push(part(&format!("ppt/notes-{name}"), "p:notes", &tree(notes)));
        parts.push(relations(
            &format!("ppt/{name}"),
            &[("notesSlide", &format!("notes-{name}"))],
        ));
    }
    archive(&parts)
}

/// Style 1 is struck and a percentage. The first shared string has a struck run. A second sheet is hidden.
pub(crate) fn workbook(sheet: &str) -> Vec<u8> {
    let sheets =
        r#"<sheets><sheet name="Rates" r:id="a.xml"/><sheet name="Pay" state="hidden" r:id="b.xml"/></sheets>"#;
    let styles = r#"<fonts><font/><font><strike/></font></fonts><cellXfs><xf/><xf fontId="1" numFmtId="9"/></cellXfs>"#;
    let hidden = r#"<sheetData><row><c t="inlineStr"><is><t>SECRET</t></is></c></row></sheetData>"#;
    archive(&[
        relations("", &[("officeDocument", "xl/workbook.xml")]),
        relations("xl/workbook.xml", &[("worksheet", "a.xml"), ("worksheet", "b.xml")]),
        part("xl/workbook.xml", "workbook", sheets),
        part("xl/styles.xml", "styleSheet", styles),
        part(
            "xl/sharedStrings.xml",
            "sst",
            "<si><r><rPr><strike/></rPr><t>120</t></r><r><t>150</t></r></si>",
        ),
        part("xl/a.xml", "worksheet", sheet),
        part("xl/b.xml", "worksheet", hidden),
    ])
}

/// `names` are the workbook's defined names, and `tables` the ranges of the sheet's defined tables.
#[allow(dead_code, reason = "the fuzz target has no use for it")]
pub(crate) fn one_sheet(sheet: &str, styles: &str, names: &str, tables: &[&str]) -> Vec<u8> {
    let main = format!(r#"<sheets><sheet name="Plan" r:id="a.xml"/></sheets><definedNames>{names}</definedNames>"#);
    let files = Vec::from_iter((0..tables.len()).map(|at| format!("table{at}.xml")));
    let mut parts = vec![
        relations("", &[("officeDocument", "xl/workbook.xml")]),
        relations("xl/workbook.xml", &[("worksheet", "a.xml"), ("styles", "styles.xml")]),
        relations(
            "xl/a.xml",
            &Vec::from_iter(files.iter().map(|file| ("table", file.as_str()))),
        ),
        part("xl/workbook.xml", "workbook", &main),
        part("xl/styles.xml", "styleSheet", styles),
        part("xl/a.xml", "worksheet", sheet),
    ];
    for (file, range) in files.iter().zip(tables) {
        parts.push(part(&format!("xl/{file}"), &format!("table ref='{range}'"), ""));
    }
    archive(&parts)
}

/// The start tags of each kind. One that ends in a slash has no content.
const TAGS: [(&str, &str); 5] = [
    (
        "docx",
        "w:p|w:r|w:t|w:rPr|w:pPr|w:vanish/|w:strike/|w:b/|w:vertAlign w:val='superscript'/|w:tbl|w:tr|w:tc|w:tcPr|w:vMerge/|\
         w:gridSpan w:val='3'/|w:sdt|w:sdtContent|w:drawing|w:txbxContent|w:del|w:br/|w:sym w:font='Symbol' w:char='F0B3'/|\
         w:fldChar w:fldCharType='begin'|w:ffData|w:checkBox/|w:outlineLvl w:val='0'/|w:footnoteReference w:id='1'/",
    ),
    (
        "odt",
        "text:p|text:h|text:span|text:list|text:list-item|text:note|text:note-body|text:section text:display='none'|table:table|\
         table:table-row|table:table-cell|table:table-cell table:number-rows-spanned='2' table:number-columns-spanned='2'|\
         table:covered-table-cell/|draw:frame|draw:text-box|office:annotation|text:line-break/",
    ),
    (
        "pptx",
        "p:sp|p:grpSp|p:nvSpPr|p:nvPr|p:ph p:type='title'/|p:cNvPr hidden='1'/|p:txBody|a:p|a:r|a:t|a:rPr baseline='30000'/|a:br/",
    ),
    (
        "xlsx",
        "sheetData|row|row ht='0'|c|c s='1'|c t='s'|c t='str' s='0'|c r='C9' t='inlineStr'|is|t|v|f|mergeCells|mergeCell ref='A1:C2'/",
    ),
    (
        "html",
        "p|h1|table|tr|td|td colspan=2|td rowspan=3|th rowspan=0|caption|ul|ol start=4|li|li value=9|pre|a href=x|s|b|sup|br/|\
         blockquote|div hidden|input type=checkbox/|style|select|option",
    ),
];
const TEXTS: [&str; 10] = [
    "0",
    "12.5",
    "Oslo",
    " ",
    "a|b *c*",
    "# é",
    "&lt;!--",
    "---",
    ".a{display:none}",
    "\n",
];

/// Converts a well-formed file with elements in any order, and the bytes themselves as each kind of text.
pub(crate) fn convert_generated(choices: &[u8]) {
    let Some((first, choices)) = choices.split_first() else {
        return;
    };
    let (extension, tags) = TAGS[usize::from(*first) % TAGS.len()];
    let tags = Vec::from_iter(tags.split('|'));
    let mut xml = String::new();
    let mut open = Vec::new();
    let end = |tag: &str| format!("</{}>", tag.split(' ').next().unwrap_or_default());
    for choice in choices.iter().map(|choice| usize::from(*choice)) {
        match choice % 4 {
            0 => xml += TEXTS[choice / 4 % TEXTS.len()],
            1 => xml.extend(open.pop().map(end)),
            _ => {
                let tag = tags[choice / 4 % tags.len()];
                xml += &format!("<{tag}>");
                open.extend(Some(tag).filter(|tag| !tag.ends_with('/')));
            }
        }
    }
    xml.extend(open.into_iter().rev().map(end));
    let bytes = match extension {
        "docx" => word(&xml),
        "odt" => open_document("", &xml),
        "pptx" => slides(&[("", &xml, &xml)]),
        "xlsx" => workbook(&xml),
        _ => xml.into_bytes(),
    };
    let captions = [b"WEBVTT\n\n0 --> 1\n", choices].concat();
    for (extension, bytes) in [
        (extension, &bytes[..]),
        ("html", choices),
        ("csv", choices),
        ("vtt", &captions),
    ] {
        if let Ok(converted) = waggle_convert::convert(extension, bytes) {
            assert!(converted.text.ends_with('\n'));
        }
    }
}
