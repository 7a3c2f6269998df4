//! Turns a file into the text that is sent. Poppler reads PDF, and [`converter`] the other kinds.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::sync::OnceLock;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use tokio::process::Command;
use waggle_formats::vault::documents::Conversion;

use super::pdf::{self, Order};
use crate::converter::program::{self, Ending};
use crate::converter::{self, OUTPUT_BYTES_MAX, TIME_MAX};

/// `path` is the file's in its source, and decides how it is read.
pub(super) fn read(path: &str, place: &Path, charset: Option<&str>) -> Result<Conversion> {
    let bytes_max = converter::bytes_max(path);
    let mut bytes = Vec::new();
    File::open(place)?.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= bytes_max, converter::too_large(bytes_max));
    if converter::extension(path) != "pdf" {
        return Ok(converter::convert(path, bytes, charset)?);
    }
    let mut read = Conversion::default();
    read.text = pdf::read(|order| pdf_to_text(&bytes, order), &mut read.warnings)?;
    read.reader = Some(poppler());
    Ok(converter::checked(read)?)
}

/// The server compares a reader's name and version, so a change of the output must raise the last number.
fn poppler() -> &'static str {
    static NAME: OnceLock<String> = OnceLock::new();
    NAME.get_or_init(|| {
        let version = program::first_words("pdftotext", "-v", TIME_MAX);
        format!("{}, repairs 2", version.as_deref().unwrap_or("pdftotext"))
    })
}

fn pdf_to_text(bytes: &[u8], order: Order) -> Result<String> {
    let mut command = Command::new("pdftotext");
    command.args(match order {
        Order::Layout => Some("-layout"),
        Order::Raw => Some("-raw"),
        Order::Reading => None,
    });
    command.args(["-enc", "UTF-8", "-eol", "unix", "-", "-"]);
    let ending = program::run(command, bytes, TIME_MAX, OUTPUT_BYTES_MAX);
    match ending.map_err(|error| anyhow!("was not converted: pdftotext {error}"))? {
        Ending::Done(output) => String::from_utf8(output).context("was not converted to text"),
        Ending::Cut(_) => Err(converter::too_much_text().into()),
        Ending::Failed(_, why) => bail!("was not converted: pdftotext says {why}"),
        Ending::NotInstalled => bail!("needs pdftotext; install Poppler (poppler-utils) on this machine"),
    }
}
