//! Decides which files are a source's pages. Nothing else does.

use std::collections::BTreeSet;
use std::fs::{self, DirEntry};
use std::path::{Path, PathBuf};

use anyhow::{Result, bail, ensure};
use waggle_formats::foreign::Skipped;
use waggle_formats::vault::documents::{Conversion, Syntax, is_converted, is_draft, is_page};
use waggle_formats::vault::{ArchiveError, ArchiveLimits, belongs, document_path, is_note};

use super::{Request, convert, git};
use crate::commands::transfer::progress::Progress;
use crate::commands::transfer::vault;
use crate::converter::extension;
use crate::project::work_tree;

const NO_DOCUMENT: &str = "is no document; those are Markdown, text, reStructuredText, AsciiDoc, HTML, PDF, .docx, .odt, .pptx, .xlsx, \
    .csv and .vtt files";
/// Such a file may be `salaries.xlsx`, so a folder's are read only on request.
pub(crate) const FURTHER_KINDS: [&str; 4] = ["pptx", "xlsx", "csv", "vtt"];

/// A coding client loads such a file by itself, and its agent would read the page a second time.
const INSTRUCTION_FILES: [&str; 4] = ["AGENTS.md", "CLAUDE.md", "CLAUDE.local.md", "GEMINI.md"];

/// Why a file is not read, with the format that would be.
fn refusal(path: &str) -> String {
    let newer = match extension(path).as_str() {
        "zip" => return "is an archive; import it alone, with its own --source".to_owned(),
        "doc" | "docm" | "rtf" | "pages" => "docx",
        "ppt" | "pps" | "ppsx" | "pptm" | "odp" => "pptx",
        "xls" | "xlsm" | "xlsb" | "ods" | "numbers" => "xlsx",
        _ => return NO_DOCUMENT.to_owned(),
    };
    format!("has a format that is not read; save it as .{newer}")
}

pub(super) struct File {
    /// In the source.
    pub(super) path: String,
    pub(super) place: PathBuf,
    pub(super) committed_at: Option<String>,
    /// Its charset, if it is not Unicode.
    charset: Option<&'static str>,
}

impl File {
    /// What is sent.
    pub(super) fn read(&self) -> Result<Conversion> {
        convert::read(&self.path, &self.place, self.charset)
    }
}

#[derive(Default)]
pub(super) struct Chosen {
    pub(super) pages: Vec<File>,
    /// What is imported as a vault: the path in that, and the file.
    pub(super) notes: Vec<(String, PathBuf)>,
    /// Files and folders that are there, so that their pages stay.
    pub(super) unreadable: Vec<String>,
    pub(super) skipped: Skipped,
    pub(super) is_folder: bool,
    is_named: bool,
    /// Those of [`FURTHER_KINDS`] that were asked for.
    kinds: Vec<String>,
    charset: Option<&'static str>,
    /// The composed paths of the source's pages. Their files are read whatever their kind, or the pages would go stale.
    stored: BTreeSet<String>,
    /// The paths that Git ignores. Those of folders end in `/`.
    ignored: BTreeSet<String>,
    /// Why Git could not say that.
    git_error: Option<anyhow::Error>,
    has_ignore_file: bool,
}

impl Chosen {
    pub(super) fn of(
        request: &Request<'_>,
        stored: &crate::commands::source::Pages,
        progress: &Progress,
    ) -> Result<Self> {
        let path = request.path;
        let whole = path.canonicalize()?;
        let mut chosen = Self {
            is_folder: whole.is_dir(),
            is_named: request.source.is_named(),
            kinds: request.kinds.to_vec(),
            charset: request.charset,
            stored: stored
                .pages
                .iter()
                .map(|page| super::paths::composed(&page.path))
                .collect(),
            ..Self::default()
        };
        let folder = if chosen.is_folder {
            &whole
        } else {
            whole.parent().unwrap_or(&whole)
        };
        progress.step("choosing files", None);
        if chosen.is_folder {
            chosen.add_root(folder)?;
        } else {
            // A link keeps the name under which it was given.
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            ensure!(Syntax::of(&name).is_some(), "it {}", refusal(&name));
            chosen.add_file(&name, &whole)?;
        }
        if !chosen.pages.is_empty() && work_tree(folder).is_some() {
            progress.step("reading the files' history", None);
            let paths = BTreeSet::from_iter(chosen.pages.iter().map(|file| file.path.clone()));
            let mut dates = git::last_changes(folder, &paths, !chosen.is_folder);
            for file in &mut chosen.pages {
                file.committed_at = dates.remove(&file.path).map(|at| at.to_string());
            }
        }
        Ok(chosen)
    }

    fn add_root(&mut self, folder: &Path) -> Result<()> {
        if let Some(root) = work_tree(folder) {
            let mut above = folder.ancestors().take_while(|one| one.starts_with(root));
            self.has_ignore_file = above.any(|one| one.join(".gitignore").exists());
            self.ask_git(folder, "");
        }
        self.add_folder(folder, "", 0)?;
        if let Some(error) = self.git_error.take().filter(|_| self.has_ignore_file) {
            bail!("Git cannot tell which files it ignores, so nothing was imported: {error}");
        }
        if self.pages.is_empty() {
            let mut report = serde_json::json!({});
            self.skipped.report(&mut report);
            // Its last pages may have become drafts, which must leave the source.
            if report["left_out"].is_object() {
                return Ok(());
            }
            let first = &report["skipped"][0];
            match (first["place"].as_str(), first["reason"].as_str()) {
                (Some(place), Some(reason)) => bail!("it has no Markdown or text file to import; {place} {reason}"),
                _ => bail!("it has no Markdown or text file to import"),
            }
        }
        Ok(())
    }

    fn ask_git(&mut self, folder: &Path, prefix: &str) {
        match git::ignored(folder) {
            Ok(paths) => self.ignored.extend(paths.iter().map(|path| format!("{prefix}{path}"))),
            Err(error) => self.git_error = Some(error),
        }
    }

    fn add_folder(&mut self, folder: &Path, prefix: &str, depth: usize) -> Result<()> {
        ensure!(
            depth <= vault::DEPTH_MAX,
            "is more than {} folders deep",
            vault::DEPTH_MAX
        );
        // A submodule has its own rules.
        if depth > 0 && folder.join(".git").exists() {
            self.ask_git(folder, prefix);
        }
        let mut entries = fs::read_dir(folder)?.collect::<Result<Vec<DirEntry>, _>>()?;
        entries.sort_by_key(DirEntry::file_name);
        for entry in &entries {
            let path = format!("{prefix}{}", entry.file_name().to_string_lossy());
            self.has_ignore_file |= entry.file_name() == ".gitignore";
            if let Err(error) = self.add_entry(entry, &path, depth) {
                let has_text = is_note(&path) || document_path(&path).is_some() || entry.file_type()?.is_dir();
                if has_text {
                    self.skipped.add(&path, &error.to_string());
                } else {
                    self.skipped.mention(&path, &error.to_string());
                }
                self.unreadable.push(path);
            }
            let files_max = ArchiveLimits::UPLOAD.files_max;
            ensure!(self.pages.len() <= files_max, "it has more than {files_max} files");
        }
        Ok(())
    }

    /// Links are not followed: they could lead anywhere.
    fn add_entry(&mut self, entry: &DirEntry, path: &str, depth: usize) -> Result<()> {
        let kind = entry.file_type()?;
        let inner = if kind.is_dir() {
            format!("{path}/")
        } else {
            path.to_owned()
        };
        if matches!(belongs(&inner), Ok(false)) || entry.file_name() == ".git" {
            return Ok(());
        }
        if vault::is_hidden(entry, path, false) {
            self.skipped.leave_out("hidden");
            return Ok(());
        }
        if self.ignored.contains(&inner) {
            self.skipped.leave_out("ignored_by_git");
            return Ok(());
        }
        if kind.is_dir() {
            return self.add_folder(&entry.path(), &inner, depth + 1);
        }
        // Word keeps such a file beside each one that is open.
        let is_lock = entry.file_name().to_string_lossy().starts_with("~$");
        ensure!(Syntax::of(path).is_some() && !is_lock, refusal(path));
        ensure!(kind.is_file(), "is a link or another special file");
        let has_page = self.stored.contains(&super::paths::composed(path));
        if self.is_named && !has_page && INSTRUCTION_FILES.iter().any(|name| entry.file_name() == *name) {
            self.skipped.leave_out("instructions_for_agents");
            return Ok(());
        }
        let kind = extension(path);
        ensure!(
            !FURTHER_KINDS.contains(&kind.as_str()) || self.kinds.contains(&kind) || has_page,
            "is read only with --include {kind}, or when it is imported alone"
        );
        self.add_file(path, &entry.path())
    }

    fn add_file(&mut self, path: &str, place: &Path) -> Result<()> {
        if let Err(ArchiveError::Member { why, .. }) = belongs(&format!("{path}.md")) {
            bail!("{why}");
        }
        let file = File {
            path: path.to_owned(),
            place: place.to_owned(),
            committed_at: None,
            charset: self.charset,
        };
        let is_converted = is_converted(path);
        let text = if is_converted { String::new() } else { file.read()?.text };
        // Only a document can be in another charset than Unicode.
        let is_page = || is_page(path, vault::read_note(place).as_deref().unwrap_or(&text));
        if is_draft(path, &text) {
            self.skipped.leave_out("draft");
        } else if self.is_named || is_converted || is_page() {
            self.pages.push(file);
        } else {
            self.notes.push((document_path(path).unwrap_or(file.path), file.place));
        }
        Ok(())
    }
}
