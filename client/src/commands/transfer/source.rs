//! Finds out what `waggle import` was given and converts it to something that the gateway accepts.

use std::fs::File;
use std::io::{self, BufWriter, Read as _, Seek as _, Write as _};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::id::Principal;
use waggle_formats::abhi::{self, Importer};
use waggle_formats::foreign::{self, Format, Skipped};
use waggle_formats::limits::FILE_BYTES_MAX;
use waggle_formats::text;

use super::progress::Progress;
use super::vault;
use crate::failure::{self, Failure};

const PASSPHRASE: &str = "WAGGLE_ABHI_PASSPHRASE";
const ZIP_MAGIC: &[u8] = b"PK\x03\x04";
const NOTE_EXTENSIONS: [&str; 2] = ["md", "markdown"];

pub(super) enum Source {
    /// UTF-8 text for the hand-off.
    Conversations(File),
    /// A Letta file: its messages, and its memory blocks.
    Both(File, Upload),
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
    /// It is text of no format that was detected here. The gateway may still read it.
    pub(super) is_unknown: bool,
}

impl Upload {
    fn of(file: File, format: &'static str) -> Self {
        Self {
            file,
            format,
            original: None,
            skipped: Skipped::default(),
            is_unknown: false,
        }
    }
}

/// `per_user` is the project below which each user of a mem0 export gets one.
pub(super) fn open(path: &Path, per_user: Option<&str>, progress: &Progress) -> Result<Source> {
    let extension = path.extension().unwrap_or_default();
    let is_note = NOTE_EXTENSIONS
        .iter()
        .any(|known| extension.eq_ignore_ascii_case(known));
    if path.is_dir() {
        let (file, skipped) = vault::pack(path, progress)?;
        return Ok(Source::Upload(Upload {
            skipped,
            ..Upload::of(file, "vault")
        }));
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
            Source::Conversations(decoded)
        }
        Some(detected) if detected.format != Format::Backup => {
            let importer = Importer {
                author: Principal("file".to_owned()),
                at: System::new().wall(),
            };
            let backup = temporary()?;
            let out = &mut BufWriter::new(backup.try_clone()?);
            let skipped = foreign::convert_memories_per_user(&mut decoded, detected, &importer, per_user, out)?;
            let upload = Upload {
                original: Some(detected.format),
                skipped,
                ..Upload::of(backup, "backup")
            };
            match detected.format {
                Format::Letta => Source::Both(decoded, upload),
                _ => Source::Upload(upload),
            }
        }
        detected => Source::Upload(Upload {
            is_unknown: detected.is_none(),
            ..Upload::of(decoded, "auto")
        }),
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
        && foreign::detect(&mut unpacked)?
            .is_some_and(|detected| matches!(detected.format, Format::ChatGpt | Format::ClaudeAi))
    {
        return Ok(Source::Conversations(unpacked));
    }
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
