//! A value is stored under the name and in the place where a reader sees it, or is left out with a warning.

use super::files::{self, archive, part, relations};
use super::read;

fn csv(text: &str) -> String {
    read("csv", text).text
}

#[test]
fn underscores_are_escaped_only_where_they_would_be_emphasis() {
    let text = csv("Name,Kind\n__init__,snake_case_name\n_id,Sign ____ here ____\n");
    assert!(text.contains(r"| \_\_init__ | snake_case_name |"), "{text}");
    assert!(text.contains("| _id | Sign ____ here ____ |"), "{text}");
}

#[test]
fn a_csv_file_is_one_table_under_its_first_row_with_two_values() {
    let converted = read(
        "csv",
        "Staff\nName,Notes,\nAnn,likes tea,left in May\n\nName,Notes,\nBob,likes coffee,\n",
    );
    let start = "Staff\n\n| Name | Notes | |\n|---|---|---|\n| Ann | likes tea | left in May |\n";
    assert!(converted.text.starts_with(start), "{}", converted.text);
    assert_eq!(converted.text.matches("|---|\n").count(), 1);
    assert!(format!("{:?}", converted.report).contains("no name for column 3"));
    assert!(
        read("csv", "Name,Notes,\nBob,likes coffee,\n")
            .report
            .warnings
            .is_empty()
    );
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
fn a_loss_has_its_sign_and_an_east_asian_date_is_a_date() {
    let styles = r##"<numFmts><numFmt numFmtId="164" formatCode="#,##0;[Red]#,##0"/></numFmts>
        <cellXfs><xf/><xf numFmtId="164"/><xf numFmtId="31"/></cellXfs>"##;
    let sheet = "<sheetData><row><c s='1'><v>-500</v></c><c s='2'><v>46096</v></c></row></sheetData>";
    let text = read("xlsx", files::one_sheet(sheet, styles, "", &[])).text;
    assert!(text.contains("-500") && text.contains("2026-03-15"), "{text}");
}

#[test]
fn a_number_format_may_have_unquoted_words() {
    for (code, value, shown) in [
        ("0.0 kg", "12.5", "12.5 kg"),
        ("0 days", "3", "3 days"),
        ("#,##0.00 €", "1234.5", "1,234.50 €"),
        ("0.0E+00", "1200", "1.2E+03"),
        ("yyyy年m月d日", "46096", "2026-03-15"),
        ("yyyy-mm-ddThh:mm:ss", "46096.5", "2026-03-15 12:00:00"),
        ("h:mm AM/PM", "0.5", "12:00"),
        ("mm:ss.0", "0.5", "12:00"),
        ("[$-411]ggge年m月d日", "46096", "2026-03-15"),
    ] {
        let styles = format!(
            "<numFmts><numFmt numFmtId='164' formatCode='{code}'/></numFmts><cellXfs><xf numFmtId='164'/></cellXfs>"
        );
        let sheet = format!("<sheetData><row><c s='0'><v>{value}</v></c></row></sheetData>");
        let text = read("xlsx", files::one_sheet(&sheet, &styles, "", &[])).text;
        assert!(text.starts_with(shown), "{code}: {text}");
    }
}

#[test]
fn a_clause_in_a_headings_style_is_a_paragraph_and_a_picture_is_counted() {
    let heading =
        |text: &str| format!("<w:p><w:pPr><w:outlineLvl w:val='0'/></w:pPr><w:r><w:t>{text}</w:t></w:r></w:p>");
    let clause = "The board meets once a month. ".repeat(8);
    let picture = "<w:p><w:r><w:drawing><a:inline><a:docPr/><a:pic/></a:inline></w:drawing></w:r></w:p>";
    let converted = read("docx", files::word(&(heading("Board") + &heading(&clause) + picture)));
    assert_eq!(converted.text, format!("# Board\n\n{}\n", clause.trim()));
    assert_eq!(super::left_out(&converted), [("picture", 1)]);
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
    let axis = "<c:valAx><c:title><a:p><a:r><a:t>of all orders</a:t></a:r></a:p></c:title></c:valAx>";
    let chart = "xmlns:c='http://schemas.openxmlformats.org/drawingml/2006/chart'";
    let frame = format!(
        "<p:cSld><p:spTree><p:graphicFrame><a:graphic><a:graphicData uri='http://schemas.openxmlformats.org/drawingml/2006/chart'>\
         <c:chart {chart} r:id='chart.xml'/></a:graphicData></a:graphic></p:graphicFrame>\
         <p:sp><p:txBody><a:p><a:r><a:t>Sales</a:t></a:r></a:p></p:txBody></p:sp></p:spTree></p:cSld>"
    );
    let plot =
        format!("<c:chart><c:plotArea><c:barChart><c:ser>{series}</c:ser></c:barChart>{axis}</c:plotArea></c:chart>");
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
    assert!(text.contains("Q2 | 64%") && text.contains("of all orders"), "{text}");
    let millions = plain.replace("0%", r#""$"0.0,,"M""#).replace("0.64", "1250000");
    let text = read("pptx", deck_with_chart(&millions)).text;
    assert!(text.contains("$1.25M"), "{text}");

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
