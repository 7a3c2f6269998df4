//! The XML parts of an office file. Its pictures and embedded files are never unpacked.

use std::collections::BTreeMap;
use std::io::{Cursor, Read as _, Write as _};

use anydoc::Format;
use anydoc::model::Document;
use waggle_domain::base::encoding::{LineEndings, decode};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipArchive, ZipWriter};

use crate::report::{Error, XML_BYTES_MAX};
use crate::xml::{self, Element as _, Repair};

/// How Microsoft's older formats start. A file with a password is wrapped in one.
const COMPOUND_FILE: [u8; 4] = [0xd0, 0xcf, 0x11, 0xe0];

#[derive(Clone, Default)]
pub(crate) struct Package {
    parts: BTreeMap<String, Vec<u8>>,
}

/// A link from one part to another.
pub(crate) struct Relation {
    pub(crate) id: String,
    /// The last word of its type, such as `styles`.
    pub(crate) kind: String,
    pub(crate) part: String,
}

impl Package {
    pub(crate) fn open(bytes: &[u8]) -> Result<Self, Error> {
        if bytes.starts_with(&COMPOUND_FILE) {
            return Err(Error::Locked);
        }
        let mut archive = ZipArchive::new(Cursor::new(bytes))?;
        let mut package = Self::default();
        let mut room = XML_BYTES_MAX;
        for number in 0..archive.len() {
            let entry = archive.by_index(number)?;
            let name = String::from_utf8_lossy(entry.name_raw()).replace('\\', "/");
            let ending = name.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
            if !["xml", "rels", "vml", "mimetype"].contains(&ending.as_str()) {
                continue;
            }
            let mut part = Vec::new();
            entry.take(room as u64 + 1).read_to_end(&mut part)?;
            room = room.checked_sub(part.len()).ok_or(Error::Swollen)?;
            package.parts.insert(name.trim_start_matches('/').to_owned(), part);
        }
        Ok(package)
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.parts.contains_key(name)
    }

    /// A missing part reads as an empty element.
    pub(crate) fn text(&self, name: &str) -> Result<String, Error> {
        let Some(bytes) = self.parts.get(name) else {
            return Ok("<missing/>".to_owned());
        };
        decode(bytes, LineEndings::Keep).map_err(|error| Error::Damaged(format!("in {name}, {error}")))
    }

    pub(crate) fn replace(&mut self, name: &str, text: String) {
        if let Some(part) = self.parts.get_mut(name) {
            *part = text.into_bytes();
        }
    }

    pub(crate) fn repair(&mut self, name: &str, repair: &mut impl Repair) -> Result<(), Error> {
        let text = self.text(name)?;
        let tree = xml::parse(&text)?;
        self.replace(name, repair.copy(tree.root_element()));
        Ok(())
    }

    /// How many of a part's elements have one of these names.
    pub(crate) fn count(&self, name: &str, elements: &[&str]) -> Result<usize, Error> {
        let text = self.text(name)?;
        let tree = xml::parse(&text)?;
        Ok(tree
            .descendants()
            .filter(|node| elements.contains(&node.name()))
            .count())
    }

    /// The part that has the document, the list of slides or the list of sheets.
    pub(crate) fn main_part(&self, usual: &str) -> Result<String, Error> {
        let mut relations = self.relations("")?.into_iter();
        let linked = relations.find(|relation| relation.kind == "officeDocument");
        let main = linked.map_or_else(|| usual.to_owned(), |relation| relation.part);
        if !self.has(&main) {
            return Err(Error::Damaged("its main part is missing".to_owned()));
        }
        Ok(main)
    }

    pub(crate) fn relations(&self, from: &str) -> Result<Vec<Relation>, Error> {
        let (folder, file) = from.split_at(from.rfind('/').map_or(0, |at| at + 1));
        let text = self.text(&format!("{folder}_rels/{file}.rels"))?;
        let tree = xml::parse(&text)?;
        let mut all = Vec::new();
        for node in tree.root_element().children() {
            if node.name() == "Relationship" && node.value("TargetMode") != "External" {
                all.push(Relation {
                    id: node.value("Id").to_owned(),
                    kind: node.value("Type").rsplit('/').next().unwrap_or_default().to_owned(),
                    part: self.resolve(folder, node.value("Target")),
                });
            }
        }
        Ok(all)
    }

    /// The part that `from` links to with this kind, or else the one beside it that is named after the kind.
    pub(crate) fn related(&self, from: &str, kind: &str) -> Result<String, Error> {
        let folder = from.rsplit_once('/').map_or("", |(folder, _)| folder);
        let mut relations = self.relations(from)?.into_iter();
        let linked = relations.find(|relation| relation.kind == kind);
        Ok(linked.map_or_else(
            || self.resolve(folder, &format!("{kind}.xml")),
            |relation| relation.part,
        ))
    }

    fn resolve(&self, folder: &str, target: &str) -> String {
        let start = if target.starts_with('/') { "" } else { folder };
        let mut steps = Vec::new();
        for step in start.split('/').chain(target.split(['/', '\\'])) {
            match step {
                "" | "." => {}
                ".." => drop(steps.pop()),
                _ => steps.push(step),
            }
        }
        let path = steps.join("/").replace("%20", " ");
        if self.has(&path) {
            return path;
        }
        // The standard compares the names of parts without case.
        let mut names = self.parts.keys();
        names
            .find(|name| name.eq_ignore_ascii_case(&path))
            .cloned()
            .unwrap_or(path)
    }

    pub(crate) fn parse(self, format: Format) -> Result<Document, Error> {
        let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
        let options = SimpleFileOptions::default().compression_method(CompressionMethod::Stored);
        for (name, bytes) in self.parts {
            archive.start_file(name, options)?;
            archive.write_all(&bytes)?;
        }
        Ok(anydoc::to_document(archive.finish()?.get_ref(), format)?)
    }
}
