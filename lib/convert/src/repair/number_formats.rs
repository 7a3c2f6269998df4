//! Rewrites the number formats that anydoc would show as another value than a reader sees.

use roxmltree::Node;

use crate::xml::{Element as _, Repair, escape, tags};

const NAMESPACE: &str = r#"xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main""#;

/// The built-in formats of East Asian versions, as the international ones for a date, a time or both.
const fn international(id: u32) -> Option<u32> {
    match id {
        27..=31 | 36 | 50..=54 | 57 | 58 | 71..=74 | 81 => Some(14),
        32 | 33 | 75 | 76 => Some(21),
        // These are dates in one language and times in another.
        34 | 35 | 55 | 56 | 77 => Some(22),
        _ => None,
    }
}

/// The characters of a code that are no literal text, colour or condition, in lower case and with their offsets.
fn symbols(code: &str) -> Vec<(usize, char)> {
    let mut all = Vec::new();
    let mut characters = code.char_indices();
    while let Some((at, one)) = characters.next() {
        match one {
            '"' => _ = characters.find(|(_, next)| *next == '"'),
            '[' => _ = characters.find(|(_, next)| *next == ']'),
            '\\' | '_' | '*' => _ = characters.next(),
            _ => all.push((at, one.to_ascii_lowercase())),
        }
    }
    all
}

/// The letters and signs that decide what a code shows.
pub(super) fn pattern_of(code: &str) -> String {
    String::from_iter(symbols(code).into_iter().map(|(_, one)| one)).replace("general", "")
}

fn readable(code: &str) -> Option<String> {
    let pattern = pattern_of(code);
    let has_local_digits = code.to_ascii_lowercase().contains("[dbnum");
    let has_era = pattern.contains('g') || (pattern.contains('e') && pattern.contains('m'));
    if has_era || pattern.contains("aaa") || (has_local_digits && pattern.contains(['y', 'd'])) {
        return Some(format!(
            "yyyy-mm-dd{}",
            if pattern.contains('h') { " h:mm" } else { "" }
        ));
    }

    // The second section is for a negative number, and may show that only by its colour.
    let mut ends = symbols(code)
        .into_iter()
        .filter(|(_, one)| *one == ';')
        .map(|(at, _)| at);
    let start = ends.next()? + 1;
    let negative = &code[start..ends.next().unwrap_or(code.len())];
    let (colour, number) = negative.strip_prefix('[')?.split_once(']')?;
    let is_colour = colour.starts_with(|one: char| one.is_ascii_alphabetic());
    let has_condition = code.contains("[<") || code.contains("[>") || code.contains("[=");
    let has_sign = pattern_of(number).contains(['-', '('])
        || ["\\-", "\\(", "\"-", "\"(", "−", "△", "▲"]
            .iter()
            .any(|sign| number.contains(sign));
    let (before, after) = code.split_at(start + colour.len() + "[]".len());
    (is_colour && !has_condition && !has_sign && number.contains(['0', '#'])).then(|| format!("{before}\\-{after}"))
}

/// For the part with a workbook's styles.
pub(super) struct NumberFormats;

impl Repair for NumberFormats {
    fn replace(&mut self, node: Node<'_, '_>) -> Option<String> {
        let id: u32 = node.value("numFmtId").parse().ok()?;
        if node.name() == "numFmt" {
            let code = escape(&readable(node.value("formatCode"))?).replace('"', "&quot;");
            return Some(format!(r#"<numFmt {NAMESPACE} numFmtId="{id}" formatCode="{code}"/>"#));
        }
        let known = international(id).filter(|_| node.name() == "xf")?;
        // A file may give such a number a code of its own.
        let formats = node.document().root_element().find(&["numFmts"]).into_iter();
        if formats
            .flat_map(|list| list.children())
            .any(|own| own.value("numFmtId") == node.value("numFmtId"))
        {
            return None;
        }
        let (start, end) = tags(node);
        let mut start = start.to_owned();
        for quote in ['"', '\''] {
            start = start.replacen(
                &format!("numFmtId={quote}{id}{quote}"),
                &format!(r#"numFmtId="{known}""#),
                1,
            );
        }
        Some(start + &self.content(node) + end)
    }
}
