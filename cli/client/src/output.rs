//! Data on stdout, as a table for people or as JSON for programs; progress and errors go to stderr.

use std::io::{self, IsTerminal as _, Write as _};

use clap::ValueEnum;
use serde_json::Value;
use waggle_domain::base::handle::Handle;
use waggle_domain::base::id::MemoryId;

/// How a reading verb shows its data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    #[default]
    Table,
    Json,
}

#[derive(clap::Args, Clone, Copy, Debug)]
pub struct OutputArgs {
    /// Output format.
    #[arg(long, value_enum, default_value_t, help_heading = "Output")]
    output: Format,
    /// Short for --output json.
    #[arg(long, conflicts_with = "output", help_heading = "Output")]
    json: bool,
}

impl OutputArgs {
    /// `--verbose` asks for the whole record.
    #[must_use]
    pub fn with(mut self, detail: Detail) -> Self {
        self.json |= detail.verbose;
        self
    }
    pub fn format(self) -> Format {
        if self.json { Format::Json } else { self.output }
    }

    /// Shows data in the chosen way.
    pub fn show(self, data: &Value, table: impl FnOnce() -> String) -> anyhow::Result<()> {
        match self.format() {
            Format::Json => print(&format!("{data:#}\n")),
            Format::Table => print(&table()),
        }
    }
}

/// For commands that sum up a record.
#[derive(clap::Args, Clone, Copy, Debug, Default)]
pub struct Detail {
    /// Print the whole record, as --json does.
    #[arg(long, help_heading = "Output")]
    verbose: bool,
}

/// For commands that give a pipe JSON in any case, so that scripts need not know which ones do.
#[derive(clap::Args, Clone, Debug)]
pub struct JsonArgs {
    /// Output format; a pipe always gets JSON.
    #[arg(long, value_parser = ["json"], help_heading = "Output")]
    output: Option<String>,
    /// Short for --output json.
    #[arg(long, conflicts_with = "output", help_heading = "Output")]
    json: bool,
}

impl JsonArgs {
    #[expect(clippy::unused_self, reason = "the flags are accepted and change nothing")]
    pub fn show(&self, data: &Value) -> anyhow::Result<()> {
        print(&format!("{data:#}\n"))
    }

    pub fn show_or_tell(&self, detail: Detail, data: &Value, summary: &str) -> anyhow::Result<()> {
        if io::stdout().is_terminal() && !detail.verbose && !self.json && self.output.is_none() {
            return print(summary);
        }
        self.show(data)
    }
}

/// Replaces control and bidirectional formatting characters with `\uXXXX`. Newlines and tabs are kept; CRLF becomes LF.
///
/// The notation is JSON's own, so serialized JSON still parses to the same value afterwards.
pub(crate) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.replace("\r\n", "\n").chars() {
        let changes_layout =
            matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{206f}');
        if changes_layout || (c.is_control() && !matches!(c, '\n' | '\t')) {
            escaped.push_str(&format!("\\u{:04x}", u32::from(c)));
        } else {
            escaped.push(c);
        }
    }
    escaped
}

/// Writes the warnings of a response to stderr.
pub fn print_warnings(response: &Value) {
    for warning in response["warnings"].as_array().into_iter().flatten() {
        print_error(&format!("warning: {}", cell(warning)));
    }
}

/// The one form in which commands print the ID of a memory, a message or a link. A `#` would start a comment in a shell.
pub fn short_id(id: &str) -> String {
    match id.parse::<MemoryId>() {
        Ok(id) => Handle::of(&id.bytes()).to_string().replace('#', ""),
        Err(_) => id.to_owned(),
    }
}

/// A text for a table. A terminal gets its beginning, and a pipe all of it, so that `grep` finds every word.
pub fn text_cell(text: &str, chars_max: usize) -> String {
    let line = Vec::from_iter(text.split_whitespace()).join(" ");
    if io::stdout().is_terminal() {
        beginning(&line, chars_max)
    } else {
        line
    }
}

/// At most so many characters, with a mark where something was cut.
pub(crate) fn beginning(line: &str, chars_max: usize) -> String {
    if line.chars().count() <= chars_max {
        return line.to_owned();
    }
    let cut: String = line.chars().take(chars_max - 1).collect();
    // Not in the middle of a word, if there is a word to end with.
    let end = cut.rfind(' ').filter(|end| *end > chars_max / 2).unwrap_or(cut.len());
    format!("{}…", cut.get(..end).unwrap_or(&cut))
}

/// Writes an escaped line to stderr.
pub fn print_error(line: &str) {
    eprintln!("{}", escape(line));
}

/// Writes escaped text to stdout. A reader that went away, such as `head`, is not an error.
pub fn print(text: &str) -> anyhow::Result<()> {
    let mut stdout = io::stdout().lock();
    match stdout.write_all(escape(text).as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        other => Ok(other?),
    }
}

/// Columns as wide as their widest cell, no borders.
pub fn table(head: &[&str], rows: &[Vec<String>]) -> String {
    // Cells are escaped before they are measured, and cannot start a row of their own.
    let rows: Vec<Vec<String>> = rows
        .iter()
        .map(|row| row.iter().map(|cell| escape(cell).replace(['\n', '\t'], " ")).collect())
        .collect();
    let width = |column: usize| {
        let cells = rows
            .iter()
            .filter_map(|row| row.get(column))
            .map(|cell| cell.chars().count());
        cells
            .chain(head.get(column).map(|title| title.len()))
            .max()
            .unwrap_or(0)
    };
    let widths: Vec<usize> = (0..head.len()).map(width).collect();
    let line = |cells: &mut dyn Iterator<Item = &str>| {
        let padded: Vec<String> = cells
            .zip(&widths)
            .map(|(cell, width)| format!("{cell:<width$}"))
            .collect();
        format!("{}\n", padded.join("  ").trim_end())
    };
    let mut text = line(&mut head.iter().copied());
    for row in &rows {
        text.push_str(&line(&mut row.iter().map(String::as_str)));
    }
    text
}

/// A cell: the text of a field, a dash for none.
pub fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(cell).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}

/// A table row from values of different types, each shown by [`cell`].
#[macro_export]
macro_rules! row {
    ($($value:expr),* $(,)?) => {
        vec![$($crate::output::cell(&serde_json::json!($value))),*]
    };
}
pub use row;

/// Asks a question at the terminal. Without one, the answer is no.
pub(crate) fn agrees(question: &str) -> bool {
    answers_yes(question, false)
}

/// The same, where Enter alone may mean yes. The end of the input never does.
pub(crate) fn answers_yes(question: &str, is_proposed: bool) -> bool {
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return false;
    }
    eprint!("{question}");
    let mut answer = String::new();
    if !io::stdin().read_line(&mut answer).is_ok_and(|bytes| bytes > 0) {
        return false;
    }
    let answer = answer.trim().to_lowercase();
    matches!(answer.as_str(), "y" | "yes") || (is_proposed && answer.is_empty())
}

/// Reads a response as a type. `--json` prints the response itself, with any newer fields.
pub fn decode<T: serde::de::DeserializeOwned>(response: &Value) -> anyhow::Result<T> {
    T::deserialize(response).map_err(|error| anyhow::anyhow!("the gateway's response is malformed: {error}"))
}

/// The field of a record that has the name by which people know its project.
pub(crate) fn project_field(record: &Value) -> &'static str {
    if record["shown_name"].is_string() {
        "shown_name"
    } else {
        "project"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_aligned_and_lines_end_without_blanks() {
        let rows = [
            vec!["a".to_owned(), "long cell".to_owned()],
            vec!["bcdef".to_owned(), String::new()],
        ];
        assert_eq!(table(&["ID", "NAME"], &rows), "ID     NAME\na      long cell\nbcdef\n");
    }

    #[test]
    fn control_and_bidi_characters_are_escaped() {
        assert_eq!(
            escape("\u{1b}[2J\r\u{7f}\u{9b}\u{202e}\u{2066}"),
            r"\u001b[2J\u000d\u007f\u009b\u202e\u2066"
        );
        assert_eq!(escape("a\tü\r\n日本\u{200d}\n"), "a\tü\n日本\u{200d}\n");
        let rows = [vec!["\u{7}\nx".to_owned(), "y".to_owned()]];
        assert_eq!(table(&["A", "B"], &rows), "A         B\n\\u0007 x  y\n");
    }

    #[test]
    fn escaped_json_parses_to_the_same_value() {
        let text: String = ('\0'..='\u{2100}').flat_map(|c| ['\\', c]).collect();
        let value = serde_json::json!([text, "\r\n"]);
        let parsed: Value = serde_json::from_str(&escape(&format!("{value:#}"))).expect("JSON");
        assert_eq!(parsed, value);
    }
}
