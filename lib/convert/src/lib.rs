//! Turns office files, web pages and transcripts into Markdown, as their reader sees them (docs/develop/design/documents.md).
//!
//! An office file is repaired and then parsed by anydoc. Every kind ends in anydoc's model, for which there is one writer.
//! Only the two programs link this crate. They run it in a child process, for an import and for the gateway.

mod captions;
mod html;
mod package;
mod repair;
mod report;
mod styles;
mod values;
mod write;
mod xml;

use anydoc::Format;
use anydoc::model::Document;

use package::Package;
pub use report::{Error, ROWS_MAX, Report};

/// What a file says, and what its reader should know about that.
#[derive(Debug, serde::Serialize)]
pub struct Converted {
    pub text: String,
    #[serde(flatten)]
    pub report: Report,
}

/// `extension` is in lower case. The bytes of HTML, CSV and captions are UTF-8.
pub fn convert(extension: &str, bytes: &[u8]) -> Result<Converted, Error> {
    let mut report = Report::default();
    let mut options = write::Options {
        // A sheet's bold cells only tell where its headers are.
        marks_bold: extension != "xlsx",
        ..write::Options::default()
    };
    let document = match extension {
        "docx" => office(bytes, Format::Docx, repair::word::repair, &mut report)?,
        "odt" => office(bytes, Format::Odt, repair::open_document::repair, &mut report)?,
        "pptx" => repair::slides::with_headed_notes(office(bytes, Format::Pptx, repair::slides::repair, &mut report)?),
        "xlsx" => repair::sheets::read(bytes, &mut options.headers, &mut report)?,
        "csv" => values::read(&String::from_utf8_lossy(bytes), &mut options.headers, &mut report)?,
        "vtt" => captions::read(&String::from_utf8_lossy(bytes))?,
        "html" | "htm" => html::read(&String::from_utf8_lossy(bytes), &mut options.title, &mut report)?,
        _ => return Err(Error::Damaged("no reader takes this kind of file".to_owned())),
    };
    let text = write::markdown(&document, options, &mut report)?;
    Ok(Converted { text, report })
}

type Repair = fn(&mut Package, &mut Report) -> Result<(), Error>;

fn office(bytes: &[u8], format: Format, repair: Repair, report: &mut Report) -> Result<Document, Error> {
    let mut package = Package::open(bytes)?;
    repair(&mut package, report)?;
    package.parse(format)
}
