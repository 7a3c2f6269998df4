//! Reads Word, OpenDocument, HTML and PDF files through programs on this machine.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tokio::process::Command;
use waggle_formats::vault::FILE_BYTES_MAX;
use waggle_formats::vault::documents::{compact, has_words};

use super::program::{self, Ending};
use super::text_boxes::unboxed_copy;

const INPUT_BYTES_MAX: u64 = 100 << 20;
/// Embedded pictures and the padding of tables are much of what a converter writes.
const OUTPUT_BYTES_MAX: usize = 16 * FILE_BYTES_MAX;
const TIME_MAX: Duration = Duration::from_secs(60);
/// An archive can unpack to far more than its size.
const PANDOC_MEMORY: [&str; 3] = ["+RTS", "-M1024M", "-RTS"];
/// Its exit code for an option that it does not know.
const PANDOC_UNKNOWN_OPTION: i32 = 6;

/// A file that has only pictures, such as a scan. Importing it again would not help.
#[derive(Debug, thiserror::Error)]
#[error("has no text, so it may be a scan; run text recognition on it first")]
pub(super) struct NoText;

#[derive(Clone, Copy)]
pub(super) enum Converter {
    /// With the name of its reader.
    Pandoc(&'static str),
    PdfToText,
}

impl Converter {
    pub(super) fn of(path: &str) -> Option<Self> {
        Some(match path.rsplit_once('.')?.1.to_ascii_lowercase().as_str() {
            "docx" => Self::Pandoc("docx"),
            "odt" => Self::Pandoc("odt"),
            "html" | "htm" => Self::Pandoc("html-native_divs-native_spans"),
            "pdf" => Self::PdfToText,
            _ => return None,
        })
    }

    /// Its name and version, and that of the repairs below. A change of their output must raise the last number.
    pub(super) fn reader(self) -> &'static str {
        static READERS: [OnceLock<String>; 2] = [OnceLock::new(), OnceLock::new()];
        let (reader, words) = match self {
            Self::Pandoc(_) => (&READERS[0], ["pandoc", "--version"]),
            Self::PdfToText => (&READERS[1], ["pdftotext", "-v"]),
        };
        reader.get_or_init(|| {
            let [name, option] = words;
            let version = program::first_words(name, option, TIME_MAX).unwrap_or_else(|| name.to_owned());
            format!("{version}, repairs 1")
        })
    }

    /// The file is its standard input, so no file's name can pass for an option or an address.
    pub(super) fn convert(self, place: &Path) -> Result<String> {
        let file = File::open(place)?;
        ensure!(
            file.metadata()?.len() <= INPUT_BYTES_MAX,
            "has more than {} MiB",
            INPUT_BYTES_MAX >> 20
        );
        let (name, package) = match self {
            Self::Pandoc(_) => ("pandoc", "pandoc 2.15 or later"),
            Self::PdfToText => ("pdftotext", "Poppler (poppler-utils)"),
        };
        let mut command = Command::new(name);
        match self {
            // A standalone document has its title, which Word keeps apart from the text.
            Self::Pandoc(reader) => command.args(PANDOC_MEMORY).args([
                "--sandbox",
                "--standalone",
                "--wrap=none",
                "--to=gfm",
                "--from",
                reader,
            ]),
            // In the order in which it was written. Otherwise a table comes column by column, and no row keeps its values.
            Self::PdfToText => command.args(["-raw", "-enc", "UTF-8", "-eol", "unix", "-", "-"]),
        };
        let copy = match self {
            Self::Pandoc("docx" | "odt") => {
                unboxed_copy(place).map_err(|error| anyhow::anyhow!("was not converted: {error}"))?
            }
            _ => None,
        };
        command.stdin(copy.unwrap_or(file));
        let ending = program::run(command, TIME_MAX, OUTPUT_BYTES_MAX);
        let output = match ending.map_err(|error| anyhow::anyhow!("was not converted: {name} {error}"))? {
            Ending::Done(output) => output,
            Ending::Cut(_) => bail!("has more than {FILE_BYTES_MAX} bytes of text; split it"),
            Ending::Failed(Some(PANDOC_UNKNOWN_OPTION), _) if name == "pandoc" => bail!("needs {package}; upgrade it"),
            Ending::Failed(_, why) => bail!("was not converted: {name} says {why}"),
            Ending::NotInstalled => bail!("needs {name}; install {package} on this machine"),
        };
        let text = compact(&String::from_utf8(output).context("was not converted to text")?);
        ensure!(has_words(&text), NoText);
        Ok(match self {
            Self::Pandoc(_) => with_footnotes_in_place(&with_table_headers(&text)),
            Self::PdfToText => dehyphenated(&text),
        })
    }
}

/// pandoc writes an empty header where a file marks none, as most do not. The first row then heads each part of a long table.
fn with_table_headers(text: &str) -> String {
    let mut blocks = Vec::new();
    for block in text.split("\n\n") {
        let mut lines = Vec::from_iter(block.split('\n'));
        if let [header, rule, first, ..] = lines[..]
            && header.chars().all(|c| c == '|' || c == ' ')
            && (rule.starts_with("|-") || rule.starts_with("|:"))
            && first.starts_with('|')
        {
            lines[0] = lines.remove(2);
        }
        blocks.push(lines.join("\n"));
    }
    blocks.join("\n\n")
}

/// pandoc writes footnotes at the end, where they would seem to belong to the last heading.
fn with_footnotes_in_place(text: &str) -> String {
    let mut body = text;
    let mut notes = BTreeMap::new();
    while let Some((before, note)) = body.rsplit_once("\n\n[^")
        && let Some((number, rest)) = note.split_once("]:")
        && number.parse::<u32>().is_ok()
        && !notes.contains_key(number)
        && rest
            .lines()
            .skip(1)
            .all(|line| line.is_empty() || line.starts_with(' '))
    {
        notes.insert(number, format!("[^{}", note.trim_end()));
        body = before;
    }
    let mut blocks = Vec::new();
    for block in body.split("\n\n") {
        blocks.push(block.to_owned());
        for (number, _) in block.split("[^").skip(1).filter_map(|rest| rest.split_once(']')) {
            blocks.extend(notes.remove(number));
        }
    }
    blocks.extend(notes.into_values());
    blocks.join("\n\n")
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
        if !start.ends_with(char::is_alphabetic) || !end.starts_with(char::is_lowercase) {
            joined.push_str("-\n");
        } else if compounds.contains(format!("{start}-{end}").as_str()) {
            joined.push('-');
        }
    }
    joined.replace("\u{ad}\n", "")
}

#[cfg(test)]
mod tests {
    #[test]
    fn divided_words_are_joined() {
        assert_eq!(
            super::dehyphenated("An on-call em-\nployee is on-\ncall 9-\n5 -\nor Mo-\nFr."),
            "An on-call employee is on-call 9-\n5 -\nor Mo-\nFr."
        );
    }
}
