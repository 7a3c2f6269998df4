//! The sections that a first import makes of a file.

use waggle_formats::vault::documents::is_draft;

use super::shard::Shard;

fn sections(path: &str, text: &str) -> Vec<String> {
    let mut shard = Shard::new("wiki");
    shard.import(&[(path, text)]);
    shard.texts()
}

#[test]
fn every_part_of_a_table_has_its_header_and_no_row_is_lost() {
    let rows = Vec::from_iter((0..120).map(|number| format!("| City {number} | {number} euros |")));
    let parts = sections(
        "a.md",
        &format!("| City   | Rate |\n|--------|------|\n{}\n", rows.join("\n")),
    );
    assert!(parts.len() > 2);
    let mut found = Vec::new();
    for part in &parts {
        let rest = part.strip_prefix("a.md\n| City | Rate |\n|---|---|\n").unwrap();
        found.extend(rest.lines());
    }
    assert_eq!(found, rows);
}

#[test]
fn the_rest_of_a_long_row_stays_in_its_column_and_has_the_rows_name() {
    let header = "| Role | Duties |\n|---|---|\n";
    let parts = sections("a.md", &format!("{header}| Lead | {}|\n", "plans ".repeat(250)));
    assert!(
        parts[1].starts_with(&format!("a.md\n{header}| Lead | … |\n| | plans")),
        "{parts:?}"
    );
}

#[test]
fn code_keeps_its_lines_its_comments_and_its_fences() {
    let lines = Vec::from_iter((0..80).map(|number| format!("  # step {number} <!-- kept -->")));
    let parts = sections("a.md", &format!("```sh\n{}\n```\n", lines.join("\n")));
    assert!(parts.len() > 1);
    let mut found = Vec::new();
    for part in &parts {
        let inner = part
            .strip_prefix("a.md\n```sh\n")
            .and_then(|rest| rest.strip_suffix("\n```"));
        found.extend(inner.unwrap().lines());
    }
    assert_eq!(found, lines);
}

#[test]
fn what_no_reader_sees_is_not_text() {
    let picture = format!("![Floor plan](data:image/png;base64,{})", "QUJD".repeat(2_000));
    for (path, text, expected) in [
        (
            "a.md",
            "---\ntitle: Leave\nweight: 3\n---\nAsk first.",
            "a.md › Leave\nAsk first.",
        ),
        (
            "a.md",
            "+++\ntitle = 'Leave'\n+++\nAsk first.",
            "a.md › Leave\nAsk first.",
        ),
        (
            "a.md",
            "---\ntitle: [broken\n---\nAsk first.",
            "a.md › [broken\nAsk first.",
        ),
        (
            "a.md",
            "---\naliases: [PTO]\n---\nAsk first.",
            "a.md\naliases: PTO\n\nAsk first.",
        ),
        (
            "a.md",
            "<!-- secret\n\nmore -->\n\nAsk first.\n\n[//]: # (secret)",
            "a.md\nAsk first.",
        ),
        (
            "a.mdx",
            "import Tabs from './tabs'\n\n{/* secret */}\n\nAsk first.",
            "a.mdx\nAsk first.",
        ),
        ("a.md", &picture, "a.md\nFloor plan"),
        (
            "a.rst",
            "Leave\n=====\n\n.. secret\n   more\n\nAsk first.",
            "a.rst › Leave\nAsk first.",
        ),
        (
            "a.adoc",
            "= Leave\n:toc:\n\n// secret\n\n////\nsecret\n////\nAsk first.",
            "a.adoc › Leave\nAsk first.",
        ),
    ] {
        assert_eq!(sections(path, text), [expected], "{text}");
    }
}

#[test]
fn headings_nest_in_every_syntax() {
    for (path, text) in [
        ("a.md", "Leave\n===\n## Days\nMany.\n## Pay\nFull.\n"),
        (
            "a.rst",
            "=====\nLeave\n=====\n\nDays\n----\n\nMany.\n\nPay\n---\n\nFull.\n",
        ),
        ("a.adoc", "= Leave\n\n== Days\nMany.\n\n== Pay\nFull.\n"),
    ] {
        let expected = ["Days\nMany.", "Pay\nFull."].map(|rest| format!("{path} › Leave › {rest}"));
        assert_eq!(sections(path, text), expected);
        let as_on_windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        assert_eq!(sections(path, &as_on_windows), expected);
    }
}

#[test]
fn a_converters_html_table_becomes_rows() {
    let table =
        "<table>\n<tr><th>City</th><th>Rate</th></tr>\n<tr><td><p>Oslo &amp; Bergen</p></td><td>90</td></tr>\n</table>";
    let expected = "a.docx\n| City | Rate |\n|---|---|\n| Oslo & Bergen | 90 |";
    assert_eq!(sections("a.docx", table), [expected]);
}

#[test]
fn a_table_in_markdown_keeps_its_merged_cells_and_strikes_across_a_blank_line() {
    let table = "<table><caption>Rates</caption>\n<tr><th>Region<th>City<th>Hotel</tr>\n\n\
        <tr><td rowspan=\"2\">North</td><td>Oslo</td><td><s>120</s>150</td></tr>\n\n\
        <tr><td colspan='2'><span style=\"text-decoration: line-through\"><span>Closed</span></span></td></tr>\n</table>\n\nAsk early.";
    let expected = "a.md\nRates\n\n| Region | City | Hotel |\n|---|---|---|\n| North | Oslo | ~~120~~150 |\n\
        | North | ~~Closed~~ | ~~Closed~~ |\n\nAsk early.";
    assert_eq!(sections("a.md", table), [expected]);
}

#[test]
fn a_section_of_a_pdf_names_its_page_and_keeps_its_columns() {
    let text = "Ask early.\n\u{c}\u{c}         Car   Phone\nJunior         20\n\u{c}";
    let expected = [
        "a.pdf › Page 1\nAsk early.",
        "a.pdf › Page 3\n         Car   Phone\nJunior         20",
    ];
    assert_eq!(sections("a.pdf", text), expected);
}

#[test]
fn what_a_word_file_shows_below_its_title_is_text() {
    let converted = "---\ntitle: Leave\nsubtitle: For all sites\nabstract: |\n  Ask early.\n---\n\nWe have 25 days.";
    let expected = "a.docx › Leave\nFor all sites\n\nAsk early.\n\nWe have 25 days.";
    assert_eq!(sections("a.docx", converted), [expected]);
}

#[test]
fn every_section_has_its_pages_status() {
    for (text, expected) in [
        ("---\ndeprecated: true\n---\n# Queue\nUse Redis.", "deprecated"),
        (
            "# Queue\n## Status\nSuperseded by [ADR 9](9.md)\n## Decision\nUse Redis.",
            "Superseded by ADR 9",
        ),
        ("# Queue\n**Status:** rejected\n## Decision\nUse Redis.", "rejected"),
    ] {
        let mut shard = Shard::new("wiki");
        shard.import(&[("a.md", text)]);
        assert_eq!(shard.with("Redis").attributes.page_status(), Some(expected));
    }
}

#[test]
fn a_draft_is_known_also_where_its_front_matter_has_a_mistake() {
    for front in ["draft: true", "published: false", "title: a: [b\ndraft: true"] {
        assert!(is_draft("a.md", &format!("---\n{front}\n---\nSoon.")), "{front}");
    }
    assert!(!is_draft("a.md", "---\ndraft: false\n---\ndraft: true"));
}

#[test]
fn doubled_percent_signs_are_a_comment_only_as_obsidian_writes_them() {
    for (path, text) in [
        ("a.md", "Run:\n\n    for %%f in (*.log) do del %%f"),
        ("a.md", "Type %% once.\n\nThis stays.\n\nType %% again."),
        ("a.docx", "Dear %%name%%, welcome."),
    ] {
        assert_eq!(sections(path, text), [format!("{path}\n{text}")]);
    }
    let hidden =
        "Shown. %%secret\n\nsecret%%\n\nShown. %%secret%%\n\n%%\nsecret\n\nsecret\n%%\n\n- One\n    - Two %%secret%%";
    assert!(!sections("a.md", hidden).concat().contains("secret"));
}
