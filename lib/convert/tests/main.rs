//! What each kind of file becomes. The word SECRET is in everything that an author has hidden.

mod files;
mod headers;
mod slides;
mod values;

use std::fs;
use std::path::Path;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use waggle_convert::{Converted, Error, ROWS_MAX, convert};

fn read(extension: &str, bytes: impl AsRef<[u8]>) -> Converted {
    let converted = convert(extension, bytes.as_ref()).expect("a readable file");
    assert!(!converted.text.contains("SECRET"), "{}", converted.text);
    converted
}

fn left_out(converted: &Converted) -> Vec<(&str, u64)> {
    Vec::from_iter(converted.report.left_out.iter().map(|(kind, count)| (*kind, *count)))
}

fn add_parts(folder: &Path, prefix: &str, parts: &mut Vec<(String, String)>) -> std::io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
        if entry.path().is_dir() {
            add_parts(&entry.path(), &format!("{name}/"), parts)?;
        } else {
            parts.push((name, fs::read_to_string(entry.path())?));
        }
    }
    Ok(())
}

#[test]
fn the_sample_files_give_their_text() -> std::io::Result<()> {
    let shared = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/shared");
    let mut parts = Vec::new();
    add_parts(&shared.join("terms.docx"), "", &mut parts)?;
    let word = read("docx", files::archive(&parts));
    assert_eq!(word.text, fs::read_to_string(shared.join("terms.docx.txt"))?);
    assert_eq!(left_out(&word), [("comment", 1), ("hidden_text", 2)]);
    for (name, extension) in [("teams.vtt", "vtt"), ("zoom.vtt", "vtt"), ("rates.csv", "csv")] {
        let expected = fs::read_to_string(shared.join(format!("{name}.txt")))?;
        assert_eq!(read(extension, fs::read(shared.join(name))?).text, expected);
    }
    Ok(())
}

#[test]
fn an_open_document_loses_what_is_hidden_and_keeps_its_boxes() {
    let styles = "<style:style style:name='H' style:family='text'><style:text-properties text:display='none'/></style:style>\
        <style:style style:name='C' style:family='text' style:parent-style-name='H'/>\
        <style:style style:name='U' style:family='text'><style:text-properties style:text-position='super 58%'/></style:style>";
    let body = "<text:p>We have<draw:frame><draw:text-box><text:h>R&amp;D has 30.</text:h></draw:text-box></draw:frame> 25 \
        m<text:span text:style-name='U'>2</text:span>.<text:span text:style-name='C'>SECRET</text:span>\
        <office:annotation><text:p>SECRET</text:p></office:annotation></text:p>\
        <text:section text:display='none'><text:p>SECRET</text:p></text:section>";
    let converted = read("odt", files::open_document(styles, body));
    assert_eq!(converted.text, "We have 25 m².\n\nR&D has 30.\n");
    assert_eq!(left_out(&converted), [("comment", 1), ("hidden_text", 2)]);
}

fn shape(kind: &str, properties: &str, text: &str) -> String {
    format!(
        "<p:sp><p:nvSpPr><p:cNvPr {properties}/><p:nvPr><p:ph type='{kind}'/></p:nvPr></p:nvSpPr>\
         <p:txBody><a:p><a:r><a:t>{text}</a:t></a:r></a:p></p:txBody></p:sp>"
    )
}

#[test]
fn slides_keep_their_numbers_and_notes() {
    let secret = shape("body", "", "SECRET");
    let beside = secret.replace(
        "<p:txBody>",
        "<p:spPr><a:xfrm><a:off x='950' y='0'/><a:ext cx='9' cy='9'/></a:xfrm></p:spPr><p:txBody>",
    );
    let first = shape("body", "", "Sales rose.")
        + &shape("title", "", "Results")
        + &shape("body", "hidden='1'", "SECRET")
        + &beside;
    let all = [
        ("", first.as_str(), &*shape("body", "", "Thank the team.")),
        ("show='0'", &secret, &secret),
        ("", &shape("body", "", "Questions?"), &shape("sldNum", "", "3")),
    ];
    let converted = read("pptx", files::slides(&all));
    let expected =
        "## Slide 1: Results\n\nSales rose.\n\n### Speaker notes\n\nThank the team.\n\n## Slide 3\n\nQuestions?\n";
    assert_eq!(converted.text, expected);
    assert_eq!(left_out(&converted), [("hidden_slide", 1), ("hidden_text", 2)]);
}

#[test]
fn a_sheet_keeps_its_strikes_and_reports_its_filter() {
    let text = |text: &str| format!("<c t='inlineStr'><is><t>{text}</t></is></c>");
    let rows = [
        format!("<row>{}</row>", text("Rates of 2027")),
        format!(
            "<row>{}{}{}{}</row>",
            text("City"),
            text("Hotel"),
            text("Rebate"),
            text("SECRET")
        ),
        format!(
            "<row>{}<c t='s'><v>0</v></c><c s='1'><v>0.25</v></c></row>",
            text("Oslo")
        ),
        format!("<row hidden='1'>{0}</row><row ht='0'>{0}</row>", text("SECRET")),
    ];
    let filter = "<autoFilter><filterColumn><filters/></filterColumn></autoFilter>";
    let sheet = format!(
        "<cols><col min='4' max='4' width='0'/></cols><sheetData>{}</sheetData>{filter}",
        rows.concat()
    );
    let converted = read("xlsx", files::workbook(&sheet));
    let expected = "Rates of 2027\n\n| City | Hotel | Rebate |\n|---|---|---|\n| Oslo | ~~120~~150 | ~~25%~~ |\n";
    assert_eq!(converted.text, expected);
    assert_eq!(
        left_out(&converted),
        [("hidden_column", 1), ("hidden_row", 2), ("hidden_sheet", 1)]
    );
    assert!(
        converted
            .report
            .warnings
            .iter()
            .any(|warning| warning.contains("has a filter"))
    );
}

#[test]
fn a_web_page_is_read_without_its_site() {
    let page = "<title>Rates</title><style>.c1{text-decoration:line-through}.off{display:none}@media print{.c2{display:none}}</style>\
        <div id=breadcrumbs>SECRET</div><div id=main-content class=wiki-content><nav>SECRET</nav><h1>Hotels</h1>\
        <p class=c2><span class=c1>No dogs.</span> Up to 10<sup>2</sup> beds.<span class=off>SECRET</span><!-- SECRET -->\
        <ol type=a><li>One<li><input type=checkbox checked>Two</ol><pre>a\n\n  b</pre>\
        <table><tr><th rowspan=2>City<th colspan=2>Price<tr><th>Low<th>High\
        <tr><td rowspan=2>Oslo<td><p>90<p>a|b<td>130<tr><td><td>140</table></div>";
    let expected = "---\ntitle: \"Rates\"\n---\n\n# Hotels\n\n~~No dogs.~~ Up to 10² beds.\n\n- a. One\n- b. ☒ Two\n\n```\na\n\n  b\n```\n\n\
        | City | Price: Low | Price: High |\n|---|---|---|\n| Oslo | 90<br>a\\|b | 130 |\n| Oslo | | 140 |\n";
    assert_eq!(read("html", page).text, expected);
}

#[test]
fn text_that_a_selector_hides_is_left_out_or_refuses_the_page() {
    let page = |style: &str| {
        let body = "<p>Shown<div id=old class=box><p data-x=1>SECRET</p></div><ul><li>Open<li class=later>Too</ul>";
        format!("<style>{style}</style>{body}")
    };
    for style in [
        "#old{display:none}",
        ".box p{visibility:hidden}",
        "div > p{display:none}",
        "[data-x='1']{display:none}",
        "p + div{display:none}",
        "@media screen{#old{display:none}}",
        "@layer base{.box{display:none}}",
        "body > div, body > ul{display:none} ul:first-child, html ul{display:block}",
    ] {
        let text = read("html", page(style)).text;
        assert!(text.contains("Shown") && text.contains("Too"), "{style}: {text}");
    }
    for style in ["@media print{#old{display:none}}", "#old:hover{display:none}"] {
        let text = convert("html", page(style).as_bytes()).expect("a page").text;
        assert!(text.contains("SECRET"), "{style}");
    }
    for style in [":is(#old){display:none}", "li:nth-child(2){display:none}"] {
        let refused = convert("html", page(style).as_bytes());
        assert!(matches!(refused, Err(Error::UnknownSelector(_))), "{style}");
    }
}

#[test]
fn a_repeated_header_starts_a_table_and_a_tall_one_is_joined() {
    let form = "<table><tr><td><b>Policy</b><td><b>Answer</b><tr><td>Is there one?<td>Yes\
        <tr><td><b>Tools</b><td><b>Answer</b><tr><td>Any scanner?<td>No<tr><td><b>Total</b><td><b>1</b></table>";
    let expected = "| **Policy** | **Answer** |\n|---|---|\n| Is there one? | Yes |\n\n\
        | **Tools** | **Answer** |\n|---|---|\n| Any scanner? | No |\n| **Total** | **1** |\n";
    assert_eq!(read("html", form).text, expected);
    let tall = "<table><tr><td rowspan=3>Test<td colspan=2 rowspan=2>Tool<tr><tr><td>Yes-1<td>Manual-0<tr><td>Scan<td>1<td>0</table>";
    assert_eq!(
        read("html", tall).text,
        "| Test | Tool: Yes-1 | Tool: Manual-0 |\n|---|---|---|\n| Scan | 1 | 0 |\n"
    );
}

#[test]
fn any_space_parts_a_voice_from_its_name() {
    for space in [" ", "\t", "\u{a0}"] {
        let captions = format!("WEBVTT\n\n00:01.000 --> 00:02.000\n<v{space}Chair>We begin.</v>\n");
        assert_eq!(read("vtt", captions).text, "Chair: We begin.\n");
    }
}

#[test]
fn a_drawing_with_an_arrow_is_reported() {
    let body = "<w:p><w:r><w:t>Start</w:t><w:drawing><a:tailEnd type='triangle'/></w:drawing></w:r></w:p>";
    let converted = read("docx", files::word(body));
    assert!(
        converted
            .report
            .warnings
            .iter()
            .any(|warning| warning.contains("has a drawing"))
    );
}

#[test]
fn a_files_own_characters_are_no_markup() {
    let page = "<p># 1<br>---<p>&lt;!-- a --&gt; {% comment %} 2*3 &lt;b&gt; snake_case [a](b)<p>- 5<br>2027. A";
    let expected = "\\# 1\n\\---\n\n<\\!-- a --> {\\% comment %} 2\\*3 \\<b> snake_case [a]\\(b)\n\n\\- 5\n2027\\. A\n";
    assert_eq!(read("html", page).text, expected);
}

#[test]
fn each_limit_has_its_reason() {
    let refusal = |extension: &str, bytes: &[u8]| convert(extension, bytes).expect_err("a refusal");
    let rows = format!(
        "<sheetData>{}</sheetData>",
        "<row><c><v>1</v></c></row>".repeat(ROWS_MAX + 1)
    );
    assert!(matches!(refusal("xlsx", &files::workbook(&rows)), Error::TooManyRows));
    assert!(matches!(
        refusal("csv", "a,b\n".repeat(ROWS_MAX + 1).as_bytes()),
        Error::TooManyRows
    ));
    assert!(matches!(
        refusal("docx", &files::word(&" ".repeat(65 << 20))),
        Error::Swollen
    ));
    assert!(matches!(
        refusal("docx", &files::word(&"<w:sdt>".repeat(9_000))),
        Error::TooDeep
    ));
    assert!(matches!(refusal("html", "<b>".repeat(900).as_bytes()), Error::TooDeep));
    let spans = format!("<table><tr><td colspan=999 rowspan=0>a{}", "<tr>".repeat(5_000));
    assert!(matches!(refusal("html", spans.as_bytes()), Error::TooLong));
    assert!(matches!(refusal("docx", b"\xd0\xcf\x11\xe0"), Error::Locked));
    assert!(matches!(refusal("pptx", b"no archive"), Error::Damaged(_)));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_arrangement_of_elements_makes_a_reader_panic(choices in proptest::collection::vec(any::<u8>(), 0..200)) {
        files::convert_generated(&choices);
    }
}
