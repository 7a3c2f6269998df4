//! A folder of notes as one ZIP, in a file without a name. What is packed is decided in waggle-formats, as for every other
//! reader of vaults.

use std::collections::BTreeSet;
use std::fs::{self, DirEntry, File};
use std::io::{BufWriter, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use waggle_domain::base::encoding::{LineEndings, decode};
use waggle_formats::foreign::Skipped;
use waggle_formats::vault::{ArchiveError, ArchiveLimits, BASE_PATH, FILE_BYTES_MAX, Packer, belongs, is_note};

use waggle_formats::vault::documents::is_draft;

use super::cursor_rules;
use super::documents::git;
use super::memory_folder::{MemoryFolder, is_index};
use super::progress::Progress;
use super::source::Upload;

/// Deepest folder below the vault.
pub(super) const DEPTH_MAX: usize = 32;
/// The gateway's limit for the merge base.
const BASE_BYTES_MAX: usize = 128 << 20;

/// Packs the readable notes of a folder and names the other files.
pub(super) fn pack(folder: &Path, progress: &Progress) -> Result<Upload> {
    let mut found = Found::default();
    match git::ignored(folder) {
        Ok(paths) => found.ignored.extend(paths),
        Err(error) if folder.join(".git").exists() => {
            bail!("Git cannot tell which files it ignores, so nothing was imported: {error}")
        }
        Err(_) => {}
    }
    found.collect(folder, "", 0)?;
    let Found {
        mut files, mut skipped, ..
    } = found;
    files.sort_by_cached_key(|(path, _)| (is_index(path), path.clone()));
    let mut memory_folder = MemoryFolder::default();
    ensure!(files.iter().any(|(path, _)| path != BASE_PATH), "it has no .md file");
    let mut packer = packer()?;
    for (index, (path, place)) in files.iter().enumerate() {
        progress.step(&format!("packing note {} of {}", index + 1, files.len()), None);
        if path == BASE_PATH {
            packer.put(path, &read(place, BASE_BYTES_MAX).context(BASE_PATH)?)?;
            continue;
        }
        match read_note(place) {
            Ok(text) if is_draft(path, &text) => skipped.leave_out("draft"),
            Ok(text) => match memory_folder.screen(path, &text) {
                Some(why) => skipped.mention(path, why),
                None => packer.put(path, &text)?,
            },
            Err(error) => skipped.add(path, &error.to_string()),
        }
    }
    Ok(Upload {
        skipped,
        rules: memory_folder.rules,
        ..Upload::of(finish(packer)?, "vault")
    })
}

/// Packs a vault of one note.
pub(super) fn pack_note(note: &Path) -> Result<File> {
    let name = note.file_stem().unwrap_or_default().to_string_lossy();
    let mut packer = packer()?;
    let path = cursor_rules::path_of(&note.file_name().unwrap_or_default().to_string_lossy());
    packer.put(&path.unwrap_or_else(|| format!("{name}.md")), &read_note(note)?)?;
    finish(packer)
}

/// Packs files of a folder of documents, which are given with their paths in the archive.
pub(super) fn upload_of_documents(files: &[(String, PathBuf)]) -> Result<Upload> {
    let mut packer = packer()?;
    for (path, place) in files {
        packer.put(path, &read_packed(path, place).with_context(|| path.clone())?)?;
    }
    Ok(Upload {
        has_documents: true,
        ..Upload::of(finish(packer)?, "vault")
    })
}

/// The text that an archive has under this path.
pub(super) fn read_packed(path: &str, place: &Path) -> Result<String> {
    if path == BASE_PATH {
        read(place, BASE_BYTES_MAX)
    } else {
        read_note(place)
    }
}

/// Whether the notes are an export, or say themselves which project they belong to.
pub(super) fn names_projects(path: &Path) -> bool {
    let mut found = Found::default();
    if found.collect(path, "", 0).is_err() {
        found.files.push((String::new(), path.to_owned()));
    }
    let names_one = |text: String| {
        let mut front = text.lines().skip(1).take_while(|line| line.trim_end() != "---");
        text.starts_with("---") && front.any(|line| line.starts_with("project:") || line.starts_with("node_id:"))
    };
    found
        .files
        .iter()
        .any(|(path, place)| path == BASE_PATH || read_note(place).is_ok_and(names_one))
}

pub(super) fn read_note(place: &Path) -> Result<String> {
    let text = read(place, FILE_BYTES_MAX)?;
    let is_cursors = cursor_rules::path_of(&place.to_string_lossy()).is_some();
    Ok(if is_cursors {
        cursor_rules::to_markdown(&text)
    } else {
        super::rule_files::with_folders(place, text)
    })
}

fn packer() -> Result<Packer<BufWriter<File>>> {
    let file = tempfile::tempfile().context("create a temporary file")?;
    Ok(Packer::new(BufWriter::new(file)))
}

fn finish(packer: Packer<BufWriter<File>>) -> Result<File> {
    packer.finish()?.into_inner().context("write a temporary file")
}

/// Line endings stay: an exported note is recognised by the hash of its text.
pub(super) fn read(place: &Path, bytes_max: usize) -> Result<String> {
    let mut bytes = Vec::new();
    File::open(place)?.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= bytes_max, "has more than {bytes_max} bytes");
    Ok(decode(&bytes, LineEndings::Keep)?)
}

#[derive(Default)]
struct Found {
    /// The path in the vault, and the path on disk.
    files: Vec<(String, PathBuf)>,
    skipped: Skipped,
    /// What Git ignores. The paths of folders end in `/`.
    ignored: BTreeSet<String>,
}

/// Whether the owner of a folder has hidden a file or a folder in it. With `takes_rules`, Cursor's rules and a vault's own record of its
/// export do not count, because their programs chose those names.
pub(super) fn is_hidden(entry: &DirEntry, path: &str, takes_rules: bool) -> bool {
    let is_at = |wanted: &str| format!("{wanted}/").starts_with(&format!("{path}/"));
    let is_of_cursor = entry.file_name() == ".cursor" || cursor_rules::path_of(path).is_some();
    if takes_rules && (is_of_cursor || is_at(BASE_PATH)) {
        return false;
    }
    let is_beside_rules = path.split('/').rev().nth(1) == Some(".cursor") && entry.file_name() != "rules";
    entry.file_name().as_encoded_bytes().starts_with(b".") || is_beside_rules || has_hidden_attribute(entry)
}

#[cfg(windows)]
fn has_hidden_attribute(entry: &DirEntry) -> bool {
    use std::os::windows::fs::MetadataExt as _;
    const FILE_ATTRIBUTE_HIDDEN: u32 = 2;
    entry
        .metadata()
        .is_ok_and(|found| found.file_attributes() & FILE_ATTRIBUTE_HIDDEN != 0)
}

#[cfg(not(windows))]
fn has_hidden_attribute(_: &DirEntry) -> bool {
    false
}

impl Found {
    fn collect(&mut self, folder: &Path, prefix: &str, depth: usize) -> Result<()> {
        ensure!(depth <= DEPTH_MAX, "is more than {DEPTH_MAX} folders deep");
        let mut entries = fs::read_dir(folder)?.collect::<Result<Vec<DirEntry>, _>>()?;
        entries.sort_by_key(DirEntry::file_name);
        for entry in &entries {
            let path = format!("{prefix}{}", entry.file_name().to_string_lossy());
            if let Err(error) = self.entry(entry, &path, depth) {
                if is_note(&path) || entry.file_type()?.is_dir() {
                    self.skipped.add(&path, &error.to_string());
                } else {
                    self.skipped.mention(&path, &error.to_string());
                }
            }
            let files_max = ArchiveLimits::UPLOAD.files_max;
            ensure!(
                self.files.len() <= files_max + 1,
                "the vault has more than {files_max} files"
            );
        }
        Ok(())
    }

    /// Links are not followed: they could lead anywhere.
    fn entry(&mut self, entry: &DirEntry, path: &str, depth: usize) -> Result<()> {
        let kind = entry.file_type()?;
        let file = if kind.is_dir() {
            format!("{path}/note.md")
        } else {
            cursor_rules::path_of(path).unwrap_or_else(|| path.to_owned())
        };
        let is_ignored = self.ignored.contains(path) || self.ignored.contains(&format!("{path}/"));
        match belongs(&file) {
            Ok(false) => {}
            Ok(true) if is_hidden(entry, path, true) => self.skipped.leave_out("hidden"),
            Ok(true) if is_ignored && !BASE_PATH.starts_with(path) => self.skipped.leave_out("ignored_by_git"),
            Ok(true) if kind.is_dir() => self.collect(&entry.path(), &format!("{path}/"), depth + 1)?,
            Ok(true) if kind.is_file() => self.files.push((file, entry.path())),
            Ok(true) => bail!("is a link or another special file"),
            Err(ArchiveError::Member { why, .. }) => bail!("{why}"),
            Err(other) => return Err(other.into()),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[cfg(unix)]
    #[test]
    fn notes_and_the_base_are_packed_and_other_files_named() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let progress = Progress::default();
        assert!(pack(folder.path(), &progress).is_err(), "an empty folder is no vault");
        for path in [
            "a/b.md",
            "a/c.png",
            ".waggle/vault.json",
            ".obsidian/app.json",
            "a/.DS_Store",
        ] {
            let path = folder.path().join(path);
            fs::create_dir_all(path.parent().context("find the folder")?)?;
            fs::write(path, "text")?;
        }
        fs::write(folder.path().join("latin.md"), b"caf\xe9")?;
        std::os::unix::fs::symlink("a/b.md", folder.path().join("link.md"))?;

        let mut found = Found::default();
        found.collect(folder.path(), "", 0)?;
        let paths: Vec<&str> = found.files.iter().map(|(path, _)| path.as_str()).collect();
        assert_eq!(paths, [".waggle/vault.json", "a/b.md", "latin.md"]);

        let Upload { file: zip, skipped, .. } = pack(folder.path(), &progress)?;
        assert!(waggle_formats::vault::is_zip_of_notes(zip)?);
        let mut report = json!({});
        skipped.report(&mut report);
        let places = [0, 1, 2].map(|index: usize| report["skipped"][index]["place"].as_str().unwrap_or_default());
        assert_eq!(places, ["a/c.png", "link.md", "latin.md"]);
        Ok(())
    }
}
