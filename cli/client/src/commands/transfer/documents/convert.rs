//! Turns a file into the text that is sent. Poppler reads PDF, and a child process of this program reads the other converted kinds.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Read as _, Seek as _, Write as _};
use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use tokio::process::Command;
use waggle_formats::vault::FILE_BYTES_MAX;
use waggle_formats::vault::documents::has_words;

use super::decode::decode;
use super::pdf::{self, Order};
use super::program::{self, Ending};
use crate::converter;

const INPUT_BYTES_MAX: usize = 100 << 20;
/// Of HTML, CSV and captions. Pictures may be most of a web page's bytes.
const MARKUP_BYTES_MAX: usize = 32 << 20;
/// The padding of a PDF's columns is much of what Poppler writes.
const OUTPUT_BYTES_MAX: usize = 16 * FILE_BYTES_MAX;
const TIME_MAX: Duration = Duration::from_secs(60);

/// A file that has only pictures, such as a scan. Importing it again would not help.
#[derive(Debug, thiserror::Error)]
#[error("has no text, so it is empty or may be a scan; a scan needs text recognition first")]
pub(super) struct NoText;

#[derive(Clone, Debug, Default, serde::Deserialize)]
pub(super) struct Text {
    pub(super) text: String,
    /// Counts by kind, such as `hidden_slide`.
    pub(super) left_out: BTreeMap<String, u64>,
    pub(super) warnings: Vec<String>,
}

pub(super) fn extension(path: &str) -> String {
    path.rsplit_once('.')
        .map_or("", |(_, extension)| extension)
        .to_ascii_lowercase()
}

/// The name and version of what converts a file. The server compares them, so a change of the output must raise the last number.
pub(super) fn reader(path: &str) -> Option<&'static str> {
    static POPPLER: OnceLock<String> = OnceLock::new();
    let poppler = || {
        let version = program::first_words("pdftotext", "-v", TIME_MAX);
        format!("{}, repairs 2", version.as_deref().unwrap_or("pdftotext"))
    };
    Some(match extension(path).as_str() {
        "docx" | "odt" | "pptx" | "xlsx" | "csv" => "anydoc 0.2.4, repairs 2",
        "html" | "htm" => "html5ever, repairs 3",
        "vtt" => "captions 2",
        "pdf" => POPPLER.get_or_init(poppler),
        _ => return None,
    })
}

/// `path` is the file's in its source, and decides how it is read.
pub(super) fn read(path: &str, place: &Path) -> Result<Text> {
    let extension = extension(path);
    let mut read = Text::default();
    match extension.as_str() {
        "pdf" => read.text = pdf::read(|order| pdf_to_text(place, order), &mut read.warnings)?,
        "docx" | "odt" | "pptx" | "xlsx" => read = in_child(&extension, open(place)?)?,
        "html" | "htm" | "csv" | "vtt" => {
            let decoded = decode(&bytes_of(place, MARKUP_BYTES_MAX)?, extension.starts_with("htm"))?;
            ensure!(!decoded.text.contains('\0'), "has a NUL character, so it is no text");
            let mut copy = tempfile::tempfile()?;
            copy.write_all(decoded.text.as_bytes())?;
            copy.rewind()?;
            read = in_child(&extension, copy)?;
            read.warnings.extend(decoded.warning);
        }
        _ => {
            let decoded = decode(&bytes_of(place, FILE_BYTES_MAX)?, false)?;
            read.text = decoded.text;
            read.warnings.extend(decoded.warning);
            return Ok(read);
        }
    }
    ensure!(has_words(&read.text), NoText);
    Ok(read)
}

fn bytes_of(place: &Path, bytes_max: usize) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(place)?.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= bytes_max, "has more than {bytes_max} bytes");
    Ok(bytes)
}

/// The file is a converter's standard input, so no file's name can pass for an option or an address.
fn open(place: &Path) -> Result<File> {
    let file = File::open(place)?;
    let is_small = file.metadata()?.len() <= INPUT_BYTES_MAX as u64;
    ensure!(is_small, "has more than {} MiB", INPUT_BYTES_MAX >> 20);
    Ok(file)
}

fn in_child(extension: &str, input: File) -> Result<Text> {
    ensure!(
        converter::is_offered(),
        "is not read by this build, which lacks the feature `converters`"
    );
    let mut command = Command::new(std::env::current_exe()?);
    command.args([converter::COMMAND, extension]).stdin(input);
    let ending = program::run(command, TIME_MAX, OUTPUT_BYTES_MAX);
    match ending.map_err(|error| anyhow!("was not converted: its reader {error}"))? {
        Ending::Done(output) => Ok(serde_json::from_slice(&output)?),
        Ending::Cut(_) => bail!("has more than {FILE_BYTES_MAX} bytes of text; split it"),
        Ending::Failed(Some(code), why) if code == i32::from(converter::REFUSED) => bail!("{why}"),
        Ending::Failed(_, why) if why.starts_with("memory allocation") => {
            bail!(
                "needs more than {} MiB of memory to be read; split it",
                converter::MEMORY_BYTES_MAX >> 20
            )
        }
        Ending::Failed(_, why) => bail!("was not converted, because its reader crashed: {why}"),
        Ending::NotInstalled => bail!("was not converted, because this program was replaced meanwhile; run it again"),
    }
}

fn pdf_to_text(place: &Path, order: Order) -> Result<String> {
    let mut command = Command::new("pdftotext");
    command.args(match order {
        Order::Layout => Some("-layout"),
        Order::Raw => Some("-raw"),
        Order::Reading => None,
    });
    command
        .args(["-enc", "UTF-8", "-eol", "unix", "-", "-"])
        .stdin(open(place)?);
    let ending = program::run(command, TIME_MAX, OUTPUT_BYTES_MAX);
    match ending.map_err(|error| anyhow!("was not converted: pdftotext {error}"))? {
        Ending::Done(output) => String::from_utf8(output).context("was not converted to text"),
        Ending::Cut(_) => bail!("has more than {FILE_BYTES_MAX} bytes of text; split it"),
        Ending::Failed(_, why) => bail!("was not converted: pdftotext says {why}"),
        Ending::NotInstalled => bail!("needs pdftotext; install Poppler (poppler-utils) on this machine"),
    }
}
