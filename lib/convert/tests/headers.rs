//! Which rows of a table are its header.

use super::{files, read};

/// Cells are parted by commas, and a row that starts with `*` is bold. `around` has the sheet's other elements.
fn sheet(rows: &[&str], around: &str, names: &str, tables: &[&str]) -> String {
    let styles = "<fonts><font/><font><b/></font></fonts><cellXfs><xf/><xf fontId='1'/></cellXfs>";
    let mut xml = String::new();
    for row in rows {
        let style = u8::from(row.starts_with('*'));
        xml += "<row>";
        for text in row.trim_start_matches('*').split(',') {
            xml += &match text.parse::<u32>() {
                Ok(number) => format!("<c s='{style}'><v>{number}</v></c>"),
                Err(_) => format!("<c s='{style}' t='inlineStr'><is><t>{text}</t></is></c>"),
            };
        }
        xml += "</row>";
    }
    let sheet = format!("<sheetData>{xml}</sheetData>{around}");
    read("xlsx", files::one_sheet(&sheet, styles, names, tables)).text
}

fn frozen(rows: u32) -> String {
    format!("<sheetViews><sheetView><pane ySplit='{rows}' state='frozen'/></sheetView></sheetViews>")
}

fn headers(text: &str) -> Vec<&str> {
    let lines = Vec::from_iter(text.lines());
    let pairs = lines.windows(2).filter(|pair| pair[1].starts_with("|---"));
    pairs.map(|pair| pair[0]).collect()
}

#[test]
fn a_declared_header_comes_before_any_guess() {
    let rows = [
        "Prices",
        "Part,Net,",
        "Hinge,low,none",
        "",
        "*Part,Gross,Dealer",
        "Lock,4,5",
        "Key,1,2",
    ];
    let printed = "<definedName name='_xlnm.Print_Titles' localSheetId='0'>Plan!$A:$A,Plan!$1:$2</definedName>";
    for text in [sheet(&rows, &frozen(2), "", &[]), sheet(&rows, "", printed, &[])] {
        assert!(
            text.starts_with("Prices\n\n| Part | Net | |\n|---|---|---|\n| Hinge"),
            "{text}"
        );
        assert_eq!(headers(&text).len(), 1, "{text}");
    }
    let text = sheet(&rows, &frozen(1), "", &["A2:C3", "A5:C7"]);
    assert_eq!(headers(&text), ["| Part | Net | |", "| Part | Gross | Dealer |"]);
}

#[test]
fn a_frozen_preamble_and_frozen_totals_are_no_header() {
    let rows = [
        "Owner,Ida",
        "",
        "Town,Hotel,Meals",
        "Total,320,105",
        "Oslo,180,60",
        "Rome,140,45",
    ];
    let text = sheet(&rows, &frozen(4), "", &[]);
    assert_eq!(headers(&text).last(), Some(&"| Town | Hotel | Meals |"), "{text}");
    assert!(
        text.contains("| Owner | Ida |") && text.contains("| Total | 320 | 105 |"),
        "{text}"
    );
}

#[test]
fn only_a_row_like_a_header_starts_another_table() {
    let count = |rows: &[&str]| headers(&sheet(rows, "", "", &[])).len();
    assert_eq!(
        count(&["Hotel,2026,2027", "Oslo,170,180", "", "Meals,2026,2027", "Oslo,55,60"]),
        2
    );
    assert_eq!(count(&["Team,Lead", "Sales,Ida", "", "Support,Jon", "Legal,Eva"]), 1);
    let groups = [
        "*Firm,Person,May,June",
        ",Ida,1,1",
        "",
        "*Acme,,Y,N",
        ",Jon,1,",
        ",Eva,1,1",
    ];
    assert_eq!(count(&groups), 1);
}

#[test]
fn a_row_without_a_name_joins_the_merged_cell_above_it() {
    let rows = ["*Task,Place,Days,", "*,,2026,2027", "Paint,Yard,3,8", "Saw,Shed,1,2"];
    let merged = "<mergeCells><mergeCell ref='C1:D1'/></mergeCells>";
    for around in [merged.to_owned(), frozen(2) + merged] {
        let text = sheet(&rows, &around, "", &[]);
        assert_eq!(headers(&text), ["| Task | Place | Days: 2026 | Days: 2027 |"]);
    }
}

#[test]
fn a_form_has_no_header() {
    let rows = "<tr><td><b>Reason</b><td>Too small<tr><td><b>Owner</b><td>Ida";
    assert_eq!(headers(&read("html", format!("<table>{rows}</table>")).text), ["| | |"]);
    assert_eq!(
        headers(&sheet(&["Salary,100000", "Legal,5000"], "", "", &[])),
        ["| | |"]
    );
    let headed = read(
        "html",
        format!("<table><tr><td><b>Field</b><td><b>Answer</b>{rows}</table>"),
    );
    assert_eq!(headers(&headed.text), ["| **Field** | **Answer** |"]);
}

#[test]
fn blocks_under_one_guessed_header_are_named() {
    let rows = "<tr><td>Caps<td>Few<td>Many<tr><td>Plain<td>90<td>70<tr><td><td><td><tr><td>Logo<td>500<td>900<tr><td>Plate<td>20<td>30";
    let warnings = read("html", format!("<h1>Prices</h1><table>{rows}</table>"))
        .report
        .warnings;
    assert!(
        warnings
            .iter()
            .any(|one| one.contains("guessed header") && one.ends_with("see Prices")),
        "{warnings:?}"
    );
}
