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
fn pattern_of(code: &str) -> String {
    String::from_iter(symbols(code).into_iter().map(|(_, one)| one)).replace("general", "")
}

/// Whether it has a place for a digit, apart from the fraction of a second.
fn is_number(code: &str) -> bool {
    let pattern = pattern_of(code);
    let digits = pattern.split_once("s.0").map_or(pattern.as_str(), |(before, _)| before);
    digits.contains(['0', '#', '?']) || code.to_ascii_lowercase().contains("general")
}

pub(super) fn is_date_or_time(code: &str) -> bool {
    !is_number(code) && pattern_of(code).contains(['y', 'm', 'd', 'h', 's'])
}

/// Programs store a code as it was typed, as in `0.0 kg`. anydoc gives up on a character that it does not know.
fn with_escaped_text(code: &str) -> String {
    let lower = code.to_ascii_lowercase();
    let letters = if is_number(code) { "" } else { "ymdhs" };
    let mut escaped = String::new();
    let mut copied = 0;
    let mut keyword_end = 0;
    for (at, one) in symbols(code) {
        for keyword in ["general", "am/pm", "a/p", "e+", "e-"] {
            if lower[at..].starts_with(keyword) {
                keyword_end = at + keyword.len();
            }
        }
        if at >= keyword_end && !one.is_ascii_digit() && !"#?.,%@$-+():/; ".contains(one) && !letters.contains(one) {
            escaped += &code[copied..at];
            escaped.push('\\');
            copied = at;
        }
    }
    escaped + &code[copied..]
}

/// The text that a piece of a code shows as it is.
fn literal_text(piece: &str) -> String {
    let mut text = String::new();
    let mut characters = piece.chars();
    while let Some(one) = characters.next() {
        match one {
            '"' => text.extend(characters.by_ref().take_while(|next| *next != '"')),
            '[' => {
                let inside = String::from_iter(characters.by_ref().take_while(|next| *next != ']'));
                let currency = inside.strip_prefix('$').unwrap_or_default();
                text.extend(currency.split('-').next());
            }
            '\\' => text.extend(characters.next()),
            '_' | '*' => _ = characters.next(),
            ',' | '.' => {}
            other => text.push(other),
        }
    }
    text
}

/// A chart's number with all its digits, in the scale and between the texts of its code's first section, as `$1.2M`.
pub(super) fn with_unit(mut number: f64, code: &str) -> String {
    let mut places = Vec::new();
    let mut end = code.len();
    for (at, one) in symbols(code) {
        match one {
            ';' => {
                end = at;
                break;
            }
            '0' | '#' | '?' => places.push(at),
            _ => {}
        }
    }
    let mut before = "";
    let mut after = "";
    // With a condition, another section may apply.
    if let (Some(first), Some(last)) = (places.first(), places.last())
        && !has_condition(code)
    {
        before = &code[..*first];
        after = &code[last + 1..end];
    }
    for one in pattern_of(after).chars() {
        match one {
            ',' => number /= 1000.0,
            '%' => number = (number * 10_000.0).round() / 100.0,
            _ => {}
        }
    }
    // A spreadsheet computes with 15 digits.
    let number = format!("{number:.14e}").parse().unwrap_or(number);
    format!("{}{number}{}", literal_text(before), literal_text(after))
}

fn has_condition(code: &str) -> bool {
    code.contains("[<") || code.contains("[>") || code.contains("[=")
}

fn readable(code: &str) -> String {
    let pattern = pattern_of(code);
    let has_local_digits = code.to_ascii_lowercase().contains("[dbnum");
    let has_era = pattern.contains("ge") || (pattern.contains('e') && pattern.contains('m'));
    let is_local = has_era || pattern.contains("aaa") || (has_local_digits && pattern.contains(['y', 'd']));
    if is_local && !is_number(code) {
        return format!("yyyy-mm-dd{}", if pattern.contains('h') { " h:mm" } else { "" });
    }
    let code = with_escaped_text(code);
    with_minus(&code).unwrap_or(code)
}

fn with_minus(code: &str) -> Option<String> {
    // The second section is for a negative number, and may show that only by its colour.
    let mut ends = symbols(code)
        .into_iter()
        .filter(|(_, one)| *one == ';')
        .map(|(at, _)| at);
    let start = ends.next()? + 1;
    let negative = &code[start..ends.next().unwrap_or(code.len())];
    let (colour, number) = negative.strip_prefix('[')?.split_once(']')?;
    let is_colour = colour.starts_with(|one: char| one.is_ascii_alphabetic());
    let has_sign = pattern_of(number).contains(['-', '('])
        || ["\\-", "\\(", "\"-", "\"(", "−", "△", "▲"]
            .iter()
            .any(|sign| number.contains(sign));
    let (before, after) = code.split_at(start + colour.len() + "[]".len());
    (is_colour && !has_condition(code) && !has_sign && number.contains(['0', '#']))
        .then(|| format!("{before}\\-{after}"))
}

/// For the part with a workbook's styles.
pub(super) struct NumberFormats;

impl Repair for NumberFormats {
    fn replace(&mut self, node: Node<'_, '_>) -> Option<String> {
        let id: u32 = node.value("numFmtId").parse().ok()?;
        if node.name() == "numFmt" {
            let code = escape(&readable(node.value("formatCode"))).replace('"', "&quot;");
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
