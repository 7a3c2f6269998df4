//! Finds out what `waggle import` was given and converts it to something that the gateway accepts.

use std::fs::File;
use std::io::{self, BufWriter, Read as _, Seek as _, Write as _};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::id::Principal;
use waggle_formats::abhi::{self, Importer};
use waggle_formats::foreign::{self, Detected, Format, Skipped};
use waggle_formats::limits::FILE_BYTES_MAX;
use waggle_formats::text;

use super::progress::Progress;
use super::vault;
use crate::failure::{self, Failure};

const PASSPHRASE: &str = "WAGGLE_ABHI_PASSPHRASE";
const ZIP_MAGIC: &[u8] = b"PK\x03\x04";
const NOTE_EXTENSIONS: [&str; 2] = ["md", "markdown"];

pub(super) enum Source {
    /// UTF-8 text for the hand-off, and the other files of its archive.
    Conversations(File, Format, Skipped),
    /// A Letta file or an export of Claude.ai: its messages, and its memories.
    Both(File, Upload, Skipped),
    /// A file for the import route.
    Upload(Upload),
}

pub(super) struct Upload {
    pub(super) file: File,
    /// The route's `format` parameter.
    pub(super) format: &'static str,
    /// What it was converted from.
    pub(super) original: Option<Format>,
    pub(super) skipped: Skipped,
    /// The notes of a coding client's memory that become rules.
    pub(super) rules: Vec<String>,
    /// It is text of no format that was detected here. The gateway may still read it.
    pub(super) is_unknown: bool,
    /// The gateway is to divide its files into sections.
    pub(super) has_documents: bool,
    /// For an export of mem0 that has users, the project below which each has got their own.
    pub(super) application: Option<String>,
}

impl Upload {
    pub(super) fn of(file: File, format: &'static str) -> Self {
        Self {
            file,
            format,
            original: None,
            skipped: Skipped::default(),
            rules: Vec::new(),
            is_unknown: false,
            has_documents: false,
            application: None,
        }
    }
}

/// Each user of a mem0 export gets a project below `project`.
pub(super) fn open(path: &Path, project: Option<&str>, progress: &Progress) -> Result<Source> {
    let extension = path.extension().unwrap_or_default();
    let is_note = NOTE_EXTENSIONS
        .iter()
        .any(|known| extension.eq_ignore_ascii_case(known))
        || super::cursor_rules::path_of(&path.to_string_lossy()).is_some();
    if path.is_dir() {
        return Ok(Source::Upload(vault::pack(path, progress)?));
    }
    if is_note && !(path.is_file() && super::logs::is_log(path)) {
        return Ok(Source::Upload(Upload::of(vault::pack_note(path)?, "vault")));
    }
    let mut file = seekable(path)?;
    progress.step("reading", Some(&file));
    let mut magic = Vec::new();
    (&file).take(4).read_to_end(&mut magic)?;
    file.rewind()?;
    if magic == ZIP_MAGIC || magic == abhi::MAGIC {
        return archive(file);
    }

    let mut decoded = temporary()?;
    text::copy(&file, &decoded)?;
    if let Some(inner) = foreign::unquoted(&decoded) {
        decoded = temporary()?;
        decoded.write_all(inner.as_bytes())?;
    }
    progress.step("converting", Some(&decoded));
    Ok(match foreign::detect(&mut decoded)? {
        Some(detected) if detected.format.is_conversation() && detected.format != Format::Letta => {
            Source::Conversations(decoded, detected.format, Skipped::default())
        }
        Some(detected) if detected.format != Format::Backup => {
            let application = foreign::application_of_users(&mut decoded, detected, project)?;
            let upload = convert(&mut decoded, detected, application)?;
            match detected.format {
                Format::Letta => Source::Both(decoded, upload, Skipped::default()),
                _ => Source::Upload(upload),
            }
        }
        detected => Source::Upload(Upload {
            is_unknown: detected.is_none(),
            ..Upload::of(decoded, "auto")
        }),
    })
}

fn convert(text: &mut File, detected: Detected, per_user: Option<&str>) -> Result<Upload> {
    let importer = Importer {
        author: Principal("file".to_owned()),
        at: System::new().wall(),
    };
    let backup = temporary()?;
    let out = &mut BufWriter::new(backup.try_clone()?);
    Ok(Upload {
        original: Some(detected.format),
        application: per_user.map(str::to_owned),
        skipped: foreign::convert_memories(text, detected, &importer, per_user, out)?,
        ..Upload::of(backup, "backup")
    })
}

/// An encrypted container is decrypted, and an export of ChatGPT or Claude.ai unpacked. The gateway reads any other archive itself.
fn archive(mut file: File) -> Result<Source> {
    if abhi::is_encrypted(&mut file) {
        let passphrase = std::env::var(PASSPHRASE).map_err(|_| {
            Failure::new(failure::GENERAL, "the file is encrypted").next(format!("set {PASSPHRASE} to its passphrase"))
        })?;
        let plain = abhi::decrypt(file, &passphrase, temporary()?)?;
        return Ok(Source::Upload(Upload::of(plain, "backup")));
    }
    let mut unpacked = temporary()?;
    if foreign::unpack_chatgpt(&mut file, &unpacked)?
        && let Some(format @ (Format::ChatGpt | Format::ClaudeAi)) =
            foreign::detect(&mut unpacked)?.map(|detected| detected.format)
    {
        let mut memories = temporary()?;
        let mut others = foreign::unpack_memories(&mut file, &memories)?;
        if let Some(detected) =
            foreign::detect(&mut memories)?.filter(|detected| detected.format == Format::ClaudeMemories)
        {
            return Ok(Source::Both(unpacked, convert(&mut memories, detected, None)?, others));
        }
        if memories.metadata()?.len() > 0 {
            others.mention("memories.json", "has no memories in a known format");
        }
        return Ok(Source::Conversations(unpacked, format, others));
    }
    ensure!(!foreign::is_unknown_archive(&mut file), super::import::UNKNOWN_FORMAT);
    Ok(Source::Upload(Upload::of(file, "auto")))
}

/// The file, or a copy if it is a pipe.
fn seekable(path: &Path) -> Result<File> {
    let mut file = File::open(path)?;
    if !file.metadata()?.is_file() {
        let mut copy = temporary()?;
        io::copy(&mut file.take(FILE_BYTES_MAX + 1), &mut copy)?;
        copy.rewind()?;
        file = copy;
    }
    ensure!(
        file.metadata()?.len() <= FILE_BYTES_MAX,
        "it has more than {FILE_BYTES_MAX} bytes"
    );
    Ok(file)
}

fn temporary() -> Result<File> {
    tempfile::tempfile().context("make a temporary file")
}
