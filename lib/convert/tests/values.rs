//! A value is stored under the name and in the place where a reader sees it, or is left out with a warning.

use super::files::{self, archive, part, relations};
use super::read;

fn csv(text: &str) -> String {
    read("csv", text).text
}

#[test]
fn a_header_is_all_rows_down_to_the_fullest() {
    let text = csv("Travel limits,2027-01-01,\n,Hotel,Meals\nOslo,180,60\nRome,140,45\n");
    let header = text.lines().find(|line| line.starts_with('|')).unwrap_or_default();
    assert!(header.contains("Hotel") && header.contains("Meals"), "{text}");
}

#[test]
fn only_a_row_like_a_header_starts_another_table() {
    let tables = |text: &str| csv(text).lines().filter(|line| line.contains("---")).count();
    assert_eq!(
        tables("Hotel,2026,2027\nOslo,170,180\n\nMeals,2026,2027\nOslo,55,60\n"),
        2
    );
    assert_eq!(tables("Team,Lead\nSales,Ida\n\nSupport,Jon\nLegal,Eva\n"), 1);
}

#[test]
fn a_decimal_comma_parts_no_values() {
    for file in [
        "Teil;Preis, netto\nSchraube;1,20\n",
        "sep=;\nTeil;Preis\nSchraube;1,20\n",
    ] {
        let text = csv(file);
        assert!(text.contains("Schraube | 1,20") && !text.contains("sep="), "{text}");
    }
}

#[test]
fn a_cell_keeps_its_lines() {
    let text = csv("Step,Commands\nReset,\"cd db\nmake seed\"\n");
    assert!(text.contains("cd db<br>make seed"), "{text}");
}

#[test]
fn a_long_speech_is_one_paragraph() {
    let mut file = "WEBVTT\n".to_owned();
    for second in 10..50 {
        file +=
            &format!("\n00:00:{second}.000 --> 00:00:{second}.900\n<v Ida>This is sentence {second} of the plan.\n");
    }
    let text = read("vtt", file).text;
    assert_eq!(text.matches("Ida").count(), 1, "{text}");
    assert!(text.contains("sentence 10") && text.contains("sentence 49"));
}

#[test]
fn a_slide_is_read_by_columns_and_not_as_it_was_drawn() {
    let shape = |x: u32, y: u32, text: &str| {
        format!(
            "<p:sp><p:nvSpPr><p:cNvPr/><p:nvPr/></p:nvSpPr><p:spPr><a:xfrm><a:off x='{x}' y='{y}'/><a:ext cx='200' cy='90'/></a:xfrm>\
             </p:spPr><p:txBody><a:p><a:r><a:t>{text}</a:t></a:r></a:p></p:txBody></p:sp>"
        )
    };
    let drawn = [
        (500, 200, "65 euros"),
        (0, 100, "Team"),
        (500, 100, "Pro"),
        (0, 200, "40 euros"),
    ];
    let shapes = drawn.map(|(x, y, text)| shape(x, y, text)).concat();
    let text = read("pptx", files::slides(&[("", &shapes, "")])).text;
    assert!(text.contains("Team\n\n40 euros\n\nPro\n\n65 euros"), "{text}");
}

#[test]
fn a_loss_has_its_sign_and_an_east_asian_date_is_a_date() {
    let styles = r##"<numFmts><numFmt numFmtId="164" formatCode="#,##0;[Red]#,##0"/></numFmts>
        <cellXfs><xf/><xf numFmtId="164"/><xf numFmtId="31"/></cellXfs>"##;
    let file = archive(&[
        relations("", &[("officeDocument", "xl/workbook.xml")]),
        relations("xl/workbook.xml", &[("worksheet", "a.xml"), ("styles", "styles.xml")]),
        part(
            "xl/workbook.xml",
            "workbook",
            r#"<sheets><sheet name="Result" r:id="a.xml"/></sheets>"#,
        ),
        part("xl/styles.xml", "styleSheet", styles),
        part(
            "xl/a.xml",
            "worksheet",
            "<sheetData><row><c s='1'><v>-500</v></c><c s='2'><v>46096</v></c></row></sheetData>",
        ),
    ]);
    let text = read("xlsx", file).text;
    assert!(text.contains("-500") && text.contains("2026-03-15"), "{text}");
}

#[test]
fn empty_formulas_are_no_rows() {
    let first = "<row><c t='inlineStr'><is><t>Oslo</t></is></c></row>";
    let filled_down = "<row><c t='str'><f>A1</f><v></v></c></row>".repeat(waggle_convert::ROWS_MAX + 1);
    let file = files::workbook(&format!("<sheetData>{first}{filled_down}</sheetData>"));
    assert!(read("xlsx", file).text.contains("Oslo"));
}

#[test]
fn lists_of_one_definition_count_together() {
    let clause = |list: u32, text: &str| {
        format!(
            "<w:p><w:pPr><w:numPr><w:ilvl w:val='0'/><w:numId w:val='{list}'/></w:numPr></w:pPr><w:r><w:t>{text}</w:t></w:r></w:p>\
             <w:p><w:r><w:t>More.</w:t></w:r></w:p>"
        )
    };
    let numbering = "<w:abstractNum w:abstractNumId='0'><w:lvl w:ilvl='0'><w:start w:val='1'/><w:numFmt w:val='decimal'/>\
        <w:lvlText w:val='%1.'/></w:lvl></w:abstractNum><w:num w:numId='1'><w:abstractNumId w:val='0'/></w:num>\
        <w:num w:numId='2'><w:abstractNumId w:val='0'/><w:lvlOverride w:ilvl='0'><w:startOverride w:val='1'/></w:lvlOverride></w:num>";
    let body = [
        clause(1, "Scope"),
        clause(1, "Terms"),
        clause(2, "Leave"),
        clause(1, "Pay"),
    ]
    .concat();
    let file = archive(&[
        relations("", &[("officeDocument", "word/document.xml")]),
        relations("word/document.xml", &[("numbering", "numbering.xml")]),
        part("word/document.xml", "w:document", &format!("<w:body>{body}</w:body>")),
        part("word/numbering.xml", "w:numbering", numbering),
    ]);
    let text = read("docx", file).text;
    assert!(text.contains("1. Leave") && text.contains("2. Pay"), "{text}");
}

fn deck_with_chart(series: &str) -> Vec<u8> {
    let chart = "xmlns:c='http://schemas.openxmlformats.org/drawingml/2006/chart'";
    let frame = format!(
        "<p:cSld><p:spTree><p:graphicFrame><a:graphic><a:graphicData uri='http://schemas.openxmlformats.org/drawingml/2006/chart'>\
         <c:chart {chart} r:id='chart.xml'/></a:graphicData></a:graphic></p:graphicFrame>\
         <p:sp><p:txBody><a:p><a:r><a:t>Sales</a:t></a:r></a:p></p:txBody></p:sp></p:spTree></p:cSld>"
    );
    let plot = format!("<c:chart><c:plotArea><c:barChart><c:ser>{series}</c:ser></c:barChart></c:plotArea></c:chart>");
    archive(&[
        relations("", &[("officeDocument", "ppt/presentation.xml")]),
        relations("ppt/presentation.xml", &[("slide", "slide.xml")]),
        relations("ppt/slide.xml", &[("chart", "chart.xml")]),
        part(
            "ppt/presentation.xml",
            "p:presentation",
            "<p:sldIdLst><p:sldId id='1' r:id='slide.xml'/></p:sldIdLst>",
        ),
        part("ppt/slide.xml", "p:sld", &frame),
        part("ppt/chart.xml", &format!("c:chartSpace {chart}"), &plot),
    ])
}

#[test]
fn a_charts_value_keeps_its_category_or_is_left_out() {
    let point = |place: u32, value: &str| format!("<c:pt idx='{place}'><c:v>{value}</c:v></c:pt>");
    let values = format!(
        "<c:val><c:numRef><c:numCache><c:formatCode>0%</c:formatCode>{}</c:numCache></c:numRef></c:val>",
        point(1, "0.64")
    );
    let quarters = point(0, "Q1") + &point(1, "Q2");
    let plain = format!("<c:cat><c:strRef><c:strCache>{quarters}</c:strCache></c:strRef></c:cat>{values}");
    let text = read("pptx", deck_with_chart(&plain)).text;
    assert!(text.contains("Q2 | 64%"), "{text}");

    let days = point(0, "43137") + &point(1, "43138");
    let dated = format!(
        "<c:cat><c:numRef><c:numCache><c:formatCode>d-mmm</c:formatCode>{days}</c:numCache></c:numRef></c:cat>{values}"
    );
    let converted = read("pptx", deck_with_chart(&dated));
    assert!(
        !converted.text.contains("4313") && !converted.text.contains("64"),
        "{}",
        converted.text
    );
    let warned = |file: &waggle_convert::Converted| format!("{:?}", file.report);
    assert_ne!(warned(&converted), warned(&read("pptx", deck_with_chart(&plain))));
}

#[test]
fn tables_side_by_side_are_warned_of_and_a_spacing_column_is_not() {
    for (row, is_warned) in [("Oslo,Ida,,Payroll,Jon\n", true), ("Oslo,170,,180,190\n", false)] {
        let converted = read("csv", format!("City,Lead,,System,Owner\n{}", row.repeat(6)));
        assert_eq!(!converted.report.warnings.is_empty(), is_warned, "{row}");
    }
}

#[test]
fn a_bold_header_below_a_remark_starts_its_table() {
    let rows = "<tr><td>Author:<td>Ida<tr><td><td><tr><td><b>Prefixes</b><td>Used in names\
        <tr><td><b>Resource</b><td><b>Prefix</b><tr><td>Subnet<td>snet<tr><td>Disk<td>osd";
    let text = read("html", format!("<table>{rows}</table>")).text;
    let lines = Vec::from_iter(text.lines());
    let rule = lines.iter().rposition(|line| line.starts_with("|---")).unwrap_or(1);
    assert!(
        lines[rule - 1].contains("Resource") && lines[rule + 1].contains("Subnet"),
        "{text}"
    );
}

#[test]
fn a_table_that_is_bold_throughout_keeps_its_rows() {
    let rows = "<tr><td><b>Opened</b><td><b>3/4/26</b><tr><td><b>Lead</b><td>\
        <tr><td><b>Site</b><td><b>Harbour</b><tr><td><b>State</b><td><b>Late</b>";
    let text = read("html", format!("<table>{rows}</table>")).text.replace("**", "");
    assert!(
        text.contains("| Lead | |") && text.contains("| Site | Harbour |"),
        "{text}"
    );
}
