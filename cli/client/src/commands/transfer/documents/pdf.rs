//! Chooses, page by page, between the ways in which Poppler orders a PDF's words (docs/develop/design/documents.md).

use std::collections::BTreeSet;

use anyhow::Result;
use unicode_normalization::UnicodeNormalization as _;

/// A page has columns of prose if this many lines have two runs of this many words.
const PROSE_LINES_MIN: usize = 3;
const PROSE_WORDS_MIN: usize = 5;
/// With runs of this many, it may be a table of phrases or a narrow column beside a wide one.
const DOUBTFUL_WORDS_MIN: usize = 3;
/// Fewer spaces may be those of a justified line.
const GAP: &str = "   ";
/// Pages that a warning names.
const NAMED_MAX: usize = 20;

#[derive(Clone, Copy)]
pub(super) enum Order {
    /// By their places, so that a table keeps its columns and its empty cells.
    Layout,
    /// As they were written, so that one column of prose ends before the next begins.
    Raw,
    /// As Poppler guesses that people read. Unlike the last, this suits text from right to left.
    Reading,
}

/// Returns the pages, with a form feed after each.
pub(super) fn read(extract: impl Fn(Order) -> Result<String>, warnings: &mut Vec<String>) -> Result<String> {
    let layout = extract(Order::Layout)?;
    let mut pages = Vec::from_iter(layout.split_terminator('\u{c}').map(str::to_owned));
    let numbers = |is_wanted: fn(&str) -> bool| Vec::from_iter((0..pages.len()).filter(|at| is_wanted(&pages[*at])));
    let blank = numbers(|page| !page.contains(char::is_alphanumeric));
    let prose = numbers(|page| lines_with_two_runs(page, PROSE_WORDS_MIN) >= PROSE_LINES_MIN);
    let mut mixed = numbers(|page| lines_with_two_runs(page, DOUBTFUL_WORDS_MIN) >= PROSE_LINES_MIN);
    mixed.retain(|at| prose.binary_search(at).is_err());
    let (leftward, rightward): (Vec<usize>, Vec<usize>) =
        prose.iter().partition(|at| pages[**at].contains(is_right_to_left));
    for (order, wanted) in [(Order::Raw, rightward), (Order::Reading, leftward)] {
        if wanted.is_empty() {
            continue;
        }
        for (at, page) in extract(order)?.split('\u{c}').enumerate() {
            if wanted.binary_search(&at).is_ok() {
                pages[at] = page.to_owned();
            }
        }
    }
    if !blank.is_empty() {
        warnings.push(format!(
            "has no text on {}, which may be scanned or blank",
            named(&blank)
        ));
    }
    if !mixed.is_empty() {
        warnings.push(format!(
            "has text beside text on {}, which was kept side by side like a table",
            named(&mixed)
        ));
    }
    if !prose.is_empty() {
        warnings.push(format!(
            "was read as columns of prose on {}, where a table or a form loses its columns",
            named(&prose)
        ));
    }
    let text = String::from_iter(pages.iter().map(|page| tidied(page) + "\u{c}"));
    if text.contains(|c| c == char::REPLACEMENT_CHARACTER || ('\u{e000}'..='\u{f8ff}').contains(&c)) {
        warnings.push("has signs that only a special font can show, so their meaning is lost".to_owned());
    }
    Ok(dehyphenated(&text))
}

fn named(pages: &[usize]) -> String {
    let numbers = Vec::from_iter(pages.iter().take(NAMED_MAX).map(|at| (at + 1).to_string())).join(", ");
    match pages.len() {
        1 => format!("page {numbers}"),
        count if count > NAMED_MAX => format!("pages {numbers} and {} more", count - NAMED_MAX),
        _ => format!("pages {numbers}"),
    }
}

fn lines_with_two_runs(page: &str, words_min: usize) -> usize {
    let is_prose = |run: &&str| run.split_whitespace().count() >= words_min;
    page.lines()
        .filter(|line| line.split("  ").filter(is_prose).count() >= 2)
        .count()
}

fn is_right_to_left(character: char) -> bool {
    matches!(character, '\u{590}'..='\u{8ff}' | '\u{fb1d}'..='\u{fdff}' | '\u{fe70}'..='\u{fefc}')
}

/// Prose loses its indentation. The lines of a table, and a lone cell between two of them, keep their columns.
fn tidied(page: &str) -> String {
    let mut plain = String::new();
    for character in page.chars() {
        match character {
            // Marks of direction, which Poppler adds, and ligatures and Arabic's letter shapes, which no search has.
            '\u{202a}'..='\u{202e}' => {}
            '\u{fb00}'..='\u{fdff}' | '\u{fe70}'..='\u{fefc}' => plain.extend(character.nfkc()),
            // A bullet in the font Symbol or Wingdings.
            '\u{f0b7}' | '\u{f0a7}' => plain.push('•'),
            _ => plain.push(character),
        }
    }
    let lines = Vec::from_iter(plain.lines().map(str::trim_end));
    let indent = |line: &str| line.len() - line.trim_start_matches(' ').len();
    let has_columns = |line: &str| {
        // A list's marker is no column.
        let mut cells = line.trim_start().split(GAP).filter(|cell| !cell.trim().is_empty());
        let is_marker = cells
            .next()
            .is_some_and(|first| first.chars().count() <= 1 && !first.contains(char::is_alphanumeric));
        cells.count() > usize::from(is_marker)
    };
    let margin = lines
        .iter()
        .filter(|line| !line.is_empty())
        .map(|line| indent(line))
        .min()
        .unwrap_or(0);
    let paragraphs = Vec::from_iter(lines.split(|line| line.is_empty()).filter(|lines| !lines.is_empty()));
    let is_table = Vec::from_iter(
        paragraphs
            .iter()
            .map(|lines| lines.iter().any(|line| has_columns(line))),
    );
    let mut written = Vec::new();
    for (at, paragraph) in paragraphs.iter().enumerate() {
        let is_between = at > 0 && is_table[at - 1] && is_table.get(at + 1) == Some(&true);
        let mut lines = Vec::new();
        for line in *paragraph {
            lines.push(match is_table[at] || is_between {
                true => line.get(margin..).unwrap_or_default().to_owned(),
                false => Vec::from_iter(line.split_whitespace()).join(" "),
            });
        }
        written.push(lines.join("\n") + "\n");
    }
    written.join("\n")
}

/// Joins the words that the end of a line divides. One that has the hyphen elsewhere in the text keeps it.
fn dehyphenated(text: &str) -> String {
    let is_boundary = |c: char| !c.is_alphanumeric() && c != '-';
    let compounds = BTreeSet::from_iter(text.split(is_boundary).filter(|word| word.contains('-')));
    let pieces = Vec::from_iter(text.split("-\n"));
    let mut joined = String::new();
    for (number, piece) in pieces.iter().enumerate() {
        joined.push_str(piece);
        let Some(next) = pieces.get(number + 1) else { break };
        let start = piece.rsplit(is_boundary).next().unwrap_or_default();
        let end = next.split(is_boundary).next().unwrap_or_default();
        // Joining two rows of a table would move the second one's cells.
        let lines = [piece.rsplit('\n').next(), next.split('\n').next()];
        let is_row = lines.into_iter().flatten().any(|line| line.contains(GAP));
        if is_row || !start.ends_with(char::is_alphabetic) || !end.starts_with(char::is_lowercase) {
            joined.push_str("-\n");
        } else if compounds.contains(format!("{start}-{end}").as_str()) {
            joined.push('-');
        }
    }
    joined.replace("\u{ad}\n", "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_page_has_the_order_that_suits_it() {
        let table = "     Grade    Car   Phone\n     Junior         20\n\n        Ask for  more.\n";
        let columns = "the left column has five words    the right one has five too\n".repeat(3);
        let extract = |order| match order {
            Order::Layout => Ok(format!("{table}\u{c}\u{c}{columns}\u{c}")),
            _ => Ok("a\u{c}\u{c}left\nright\n\u{c}".to_owned()),
        };
        let mut warnings = Vec::new();
        let text = read(extract, &mut warnings).expect("three pages");
        assert_eq!(
            text,
            "Grade    Car   Phone\nJunior         20\n\nAsk for more.\n\u{c}\u{c}left\nright\n\u{c}"
        );
        assert!(warnings[0].contains("no text on page 2") && warnings[1].contains("prose on page 3"));
    }

    #[test]
    fn divided_words_are_joined() {
        assert_eq!(
            dehyphenated("An on-call em-\nployee is on-\ncall 9-\n5 -\nor Mo-\nFr."),
            "An on-call employee is on-call 9-\n5 -\nor Mo-\nFr."
        );
    }
}
