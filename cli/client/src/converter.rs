//! Turns the bytes of a document into the text of its page, for an import and for the gateway. PDF is the importer's own matter.

mod child;
pub(crate) mod decode;
pub(crate) mod program;

use std::time::Duration;

use tokio::process::Command;
use waggle_formats::vault::FILE_BYTES_MAX;
use waggle_formats::vault::documents::{
    Conversion, NotConverted, ORIGINAL_BYTES_MAX, Syntax, has_words, without_colours,
};

pub use child::run_if_asked;
use program::Ending;

/// Of HTML, CSV and captions. Pictures may be most of a web page's bytes.
const MARKUP_BYTES_MAX: usize = 32 << 20;
/// The padding of a PDF's columns is much of what Poppler writes.
pub(crate) const OUTPUT_BYTES_MAX: usize = 16 * FILE_BYTES_MAX;
pub(crate) const TIME_MAX: Duration = Duration::from_secs(60);

pub(crate) fn extension(path: &str) -> String {
    path.rsplit_once('.')
        .map_or("", |(_, extension)| extension)
        .to_ascii_lowercase()
}

/// The server compares a reader's name and version, so a change of the output must raise the last number.
fn reader(extension: &str) -> Option<&'static str> {
    match extension {
        "docx" | "odt" | "pptx" | "xlsx" | "csv" => Some("anydoc 0.2.4, repairs 3"),
        "html" | "htm" => Some("html5ever, repairs 4"),
        "vtt" => Some("captions 2"),
        _ => None,
    }
}

pub(crate) fn bytes_max(path: &str) -> usize {
    match extension(path).as_str() {
        "docx" | "odt" | "pptx" | "xlsx" | "pdf" => ORIGINAL_BYTES_MAX,
        "html" | "htm" | "csv" | "vtt" => MARKUP_BYTES_MAX,
        _ => FILE_BYTES_MAX,
    }
}

pub(crate) fn too_large(bytes_max: usize) -> NotConverted {
    NotConverted::Other(format!("has more than {bytes_max} bytes"))
}

pub(crate) fn too_much_text() -> NotConverted {
    NotConverted::Other(format!("has more than {FILE_BYTES_MAX} bytes of text; split it"))
}

/// The extension of `path` decides how the file is read. `charset` is that of a text that is not Unicode. It blocks.
pub fn convert(path: &str, bytes: Vec<u8>, charset: Option<&str>) -> Result<Conversion, NotConverted> {
    let extension = extension(path);
    if Syntax::of(path).is_none() || extension == "pdf" {
        return Err(NotConverted::Other(
            "is of no kind that this converter reads".to_owned(),
        ));
    }
    if bytes.len() > bytes_max(path) {
        return Err(too_large(bytes_max(path)));
    }
    let mut conversion = Conversion::default();
    if matches!(extension.as_str(), "docx" | "odt" | "pptx" | "xlsx") {
        conversion = in_child(&extension, &bytes)?;
    } else {
        let decoded = decode::decode(&bytes, extension.starts_with("htm"), charset)?;
        drop(bytes);
        match reader(&extension) {
            Some(_) => conversion = in_child(&extension, decoded.text.as_bytes())?,
            None => conversion.text = decoded.text,
        }
        conversion.warnings.extend(decoded.warning);
    }
    conversion.reader = reader(&extension);
    checked(conversion)
}

/// What holds for the text of every reader.
pub(crate) fn checked(mut conversion: Conversion) -> Result<Conversion, NotConverted> {
    if conversion.reader.is_some() && !has_words(&conversion.text) {
        return Err(NotConverted::NoText);
    }
    if conversion.text.len() > FILE_BYTES_MAX {
        return Err(too_much_text());
    }
    // As JSON, each would take six bytes.
    conversion.text = without_colours(&conversion.text).replace(|c: char| c.is_control() && !c.is_whitespace(), " ");
    Ok(conversion)
}

fn in_child(extension: &str, input: &[u8]) -> Result<Conversion, NotConverted> {
    let failed = |why: String| NotConverted::Other(format!("was not converted: its reader {why}"));
    if !child::is_offered() {
        return Err(failed(
            "is not in this build, which lacks the feature `converters`".to_owned(),
        ));
    }
    // A package's upgrade replaces the file of a server that goes on running.
    let program = if cfg!(target_os = "linux") {
        "/proc/self/exe".into()
    } else {
        std::env::current_exe().map_err(|error| failed(format!("was not found: {error}")))?
    };
    let mut command = Command::new(program);
    command.args([child::COMMAND, extension]);
    match program::run(command, input, TIME_MAX, OUTPUT_BYTES_MAX).map_err(|error| failed(error.to_string()))? {
        Ending::Done(output) => {
            serde_json::from_slice(&output).map_err(|error| failed(format!("gave no result: {error}")))
        }
        Ending::Cut(_) => Err(too_much_text()),
        Ending::Failed(Some(code), why) if code == i32::from(child::REFUSED) => Err(NotConverted::Other(why)),
        Ending::Failed(_, why) if why.starts_with("memory allocation") => Err(NotConverted::Other(format!(
            "needs more than {} MiB of memory to be read; split it",
            child::MEMORY_BYTES_MAX >> 20
        ))),
        Ending::Failed(_, why) => Err(failed(format!("crashed: {why}"))),
        Ending::NotInstalled => Err(failed("was replaced meanwhile; run it again".to_owned())),
    }
}
