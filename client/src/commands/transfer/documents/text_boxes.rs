//! pandoc drops the text boxes of Word and OpenDocument files, so it gets a copy in which their text follows their paragraph.
//! It also drops the header rows of an OpenDocument table, which are ordinary rows there.

use std::fs::File;
use std::io::{Read as _, Seek as _, Write as _};
use std::path::Path;

use anyhow::{Result, ensure};
use quick_xml::Reader;
use quick_xml::events::Event;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipArchive, ZipWriter};

/// pandoc could not read more within its memory.
const XML_BYTES_MAX: usize = 64 << 20;
/// Of boxes in boxes.
const DEPTH_MAX: usize = 16;
/// Word for the web uses the second name.
const BODIES: [&str; 3] = ["word/document.xml", "word/document2.xml", "content.xml"];
const BOXES: [&str; 5] = [
    "w:txbxContent",
    "draw:text-box",
    "draw:custom-shape",
    "draw:rect",
    "draw:ellipse",
];
const HEADER_ROWS: &str = "table:table-header-rows";
/// No paragraph is read inside these.
const ANCHORS: [&str; 6] = ["w:p", "text:p", "text:h", "draw:frame", "draw:g", "draw:a"];

/// `None` if the file has neither, or is no archive, which pandoc then reports.
pub(super) fn unboxed_copy(place: &Path) -> Result<Option<File>> {
    let Ok(mut archive) = ZipArchive::new(File::open(place)?) else {
        return Ok(None);
    };
    let Some((name, body)) = BODIES
        .into_iter()
        .find_map(|name| Some((name, archive.index_for_name(name)?)))
    else {
        return Ok(None);
    };
    let mut bytes = Vec::new();
    archive
        .by_index(body)?
        .take(XML_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes)?;
    ensure!(
        bytes.len() <= XML_BYTES_MAX,
        "its text unpacks to more than {} MiB",
        XML_BYTES_MAX >> 20
    );
    let xml = String::from_utf8_lossy(&bytes);
    if !BOXES.iter().any(|name| xml.contains(name)) && !xml.contains(HEADER_ROWS) {
        return Ok(None);
    }
    let mut copy = ZipWriter::new(tempfile::tempfile()?);
    // The entries of an archive can overlap.
    let mut room = place.metadata()?.len();
    for number in (0..archive.len()).filter(|number| *number != body) {
        let entry = archive.by_index_raw(number)?;
        ensure!(entry.compressed_size() <= room, "its archive is damaged");
        room -= entry.compressed_size();
        copy.raw_copy_file(entry)?;
    }
    copy.start_file(
        name,
        SimpleFileOptions::default().compression_method(CompressionMethod::Stored),
    )?;
    copy.write_all(unboxed(xml.trim_start_matches('\u{feff}'))?.as_bytes())?;
    let mut file = copy.finish()?;
    file.rewind()?;
    Ok(Some(file))
}

/// The body, or the inside of one box.
#[derive(Default)]
struct Flow {
    xml: String,
    /// The content of the boxes in the open anchors.
    waiting: String,
    open_anchors: usize,
    /// Word saves a box twice: as a choice, and as a fallback for older readers.
    has_choice: bool,
    is_repeating: bool,
    /// Tracked changes keep what they remove.
    open_removals: usize,
}

fn unboxed(xml: &str) -> Result<String> {
    let mut reader = Reader::from_str(xml);
    let mut flow = Flow::default();
    let mut outer = Vec::new();
    loop {
        let start = usize::try_from(reader.buffer_position())?;
        let event = reader.read_event()?;
        let end = usize::try_from(reader.buffer_position())?;
        let written = xml.get(start..end).unwrap_or_default();
        match event {
            Event::Eof => return Ok(flow.xml),
            Event::Start(tag) if BOXES.contains(&tag.name().0) => {
                ensure!(
                    outer.len() < DEPTH_MAX,
                    "its text boxes are nested more than {DEPTH_MAX} deep"
                );
                outer.push(std::mem::take(&mut flow));
            }
            Event::End(tag) if BOXES.contains(&tag.name().0) => {
                let inside = std::mem::replace(&mut flow, outer.pop().unwrap_or_default());
                if !flow.is_repeating && flow.open_removals == 0 {
                    flow.waiting.push_str(&inside.xml);
                }
                flow.has_choice = true;
            }
            Event::Start(tag) if tag.name().0 == HEADER_ROWS => {}
            Event::End(tag) if tag.name().0 == HEADER_ROWS => {}
            // A heading in a box is none for the text after that.
            Event::Empty(tag) if !outer.is_empty() && tag.name().0 == "w:pStyle" => {}
            Event::Start(tag) if !outer.is_empty() && tag.name().0 == "text:h" => flow.xml.push_str("<text:p>"),
            Event::End(tag) if !outer.is_empty() && tag.name().0 == "text:h" => flow.xml.push_str("</text:p>"),
            Event::Start(tag) => {
                flow.xml.push_str(written);
                match tag.name().0 {
                    "mc:AlternateContent" => flow.has_choice = false,
                    "mc:Fallback" => flow.is_repeating = flow.has_choice,
                    "w:del" | "w:moveFrom" => flow.open_removals += 1,
                    name if ANCHORS.contains(&name) => flow.open_anchors += 1,
                    _ => {}
                }
            }
            Event::End(tag) => {
                flow.xml.push_str(written);
                match tag.name().0 {
                    "mc:Fallback" => flow.is_repeating = false,
                    // The reader refuses an end without its start.
                    name if ANCHORS.contains(&name) => flow.open_anchors -= 1,
                    "w:del" | "w:moveFrom" => flow.open_removals -= 1,
                    _ => {}
                }
            }
            _ => flow.xml.push_str(written),
        }
        if flow.open_anchors == 0 {
            flow.xml.push_str(&std::mem::take(&mut flow.waiting));
        }
    }
}
