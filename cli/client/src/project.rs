//! The project of a working directory: what `.waggle.toml` names, else the repository's remote. Any other is personal.

mod remotes;

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use waggle_config::limits::SCOPE_PART_BYTES_MAX;
use waggle_domain::base::encoding::{LineEndings, decode};
use waggle_domain::base::owner::is_end_user;

const SETTINGS_FILE: &str = ".waggle.toml";
const FILE_BYTES_MAX: u64 = 1 << 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Project {
    pub(crate) name: String,
    /// The name of its folder, which an agent may mistake for the project's. `None` if the repository is out of reach.
    pub(crate) folder: Option<String>,
    /// Neither a remote nor a setting names a project. `name` is then a folder's, and is shared only without personal memory.
    #[serde(default)]
    pub(crate) is_personal: bool,
    /// The folder is in a repository, so if it is personal, it has a project of its own.
    #[serde(default)]
    pub(crate) is_work_tree: bool,
}

impl Project {
    /// `None` if the repository has opted out. Settings that cannot be read are an error, because they might say so.
    pub(crate) fn of(dir: &Path) -> Result<Option<Self>> {
        // The last ancestor of a relative path would be the current directory.
        let ancestors = || dir.ancestors().filter(|dir| dir.is_absolute());
        let root = repository(dir);
        let common = root.map(common_dir);
        let mut named = None;
        // An opt-out also covers the repositories and the folders with settings below it.
        // A linked worktree lacks the files that its main one has not committed.
        let main = common
            .as_deref()
            .filter(|common| common.ends_with(".git"))
            .and_then(Path::parent);
        let main = main
            .filter(|main| Some(*main) != root)
            .and_then(|main| main.canonicalize().ok());
        let of_main = main.iter().flat_map(|main| main.ancestors());
        for folder in ancestors()
            .chain(of_main)
            .filter(|folder| folder.join(SETTINGS_FILE).is_file())
        {
            let file = folder.join(SETTINGS_FILE);
            let settings = Settings::read(&file).with_context(|| format!("read {}", file.display()))?;
            if !settings.enabled {
                return Ok(None);
            }
            named = named.or(settings
                .project
                .filter(|_| root.is_none_or(|root| folder.starts_with(root))));
        }
        let folder = folder_name(root.unwrap_or(dir));
        let named = named.or_else(|| Some(unreserved(remotes::read_project(common.as_ref()?)?)));
        let (is_personal, is_work_tree) = (named.is_none(), root.is_some());
        if let Some(link) = root.and_then(broken_link).filter(|_| is_personal) {
            // Containers mount every worktree at the same path.
            return Ok(Some(Self {
                name: bounded(&format!("{folder}-{}", hex::encode(&Sha256::digest(link)[..4]))),
                folder: None,
                is_personal,
                is_work_tree,
            }));
        }
        let name = named
            .or_else(|| common.as_deref().map(repository_name))
            .unwrap_or_else(|| folder.clone());
        // In a linked worktree, the folder that people know is the main one.
        let main = common
            .as_deref()
            .filter(|common| common.ends_with(".git"))
            .map(repository_name);
        let folder = main.filter(|main| *main != name).unwrap_or(folder);
        Ok(Some(Self {
            folder: Some(bounded(&folder)),
            name: bounded(&name),
            is_personal,
            is_work_tree,
        }))
    }

    /// The repository of the current directory, if it has a name that colleagues know it by.
    pub(crate) fn here() -> Option<Self> {
        let project = Self::of(&std::env::current_dir().ok()?).ok()??;
        (!project.is_personal).then_some(project)
    }

    /// Whether a repository or a settings file around a directory decides its project.
    pub(crate) fn is_named(dir: &Path) -> bool {
        repository(dir).is_some() || dir.ancestors().any(|folder| folder.join(SETTINGS_FILE).is_file())
    }

    /// The project of a repository with only this remote.
    pub(crate) fn name_of_remote(url: &str) -> Option<String> {
        Some(bounded(&unreserved(remotes::project_of_url(url)?)))
    }
}

struct Settings {
    project: Option<String>,
    enabled: bool,
}

impl Settings {
    fn read(file: &Path) -> Result<Self> {
        let document: toml_edit::DocumentMut = read(file)?.parse()?;
        let mut settings = Self {
            project: None,
            enabled: true,
        };
        for (key, value) in document.iter() {
            match key {
                "enabled" => settings.enabled = value.as_bool().context("`enabled` must be true or false")?,
                "project" => {
                    let name = value
                        .as_str()
                        .map(str::trim)
                        .filter(|name| (1..=SCOPE_PART_BYTES_MAX).contains(&name.len()));
                    let name =
                        name.with_context(|| format!("`project` must be a text of 1 to {SCOPE_PART_BYTES_MAX} bytes"))?;
                    settings.project = Some(name.to_owned());
                }
                other => bail!("unknown key {other:?}; the keys are `project` and `enabled`"),
            }
        }
        Ok(settings)
    }
}

pub(crate) fn read(file: &Path) -> Result<String> {
    let mut bytes = Vec::new();
    fs::File::open(file)?.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    ensure!(
        bytes.len() as u64 <= FILE_BYTES_MAX,
        "it has more than {FILE_BYTES_MAX} bytes"
    );
    Ok(decode(&bytes, LineEndings::Keep)?)
}

fn bounded(name: &str) -> String {
    name.split_at(name.floor_char_boundary(SCOPE_PART_BYTES_MAX))
        .0
        .to_owned()
}

fn folder_name(dir: &Path) -> String {
    dir.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The root of the work tree that contains a directory.
pub(crate) fn work_tree(dir: &Path) -> Option<&Path> {
    dir.ancestors()
        .find(|dir| dir.is_absolute() && dir.join(".git").exists())
}

/// The path from `root` to `folder`, with `/` on every system.
pub(crate) fn relative(root: &Path, folder: &Path) -> String {
    let parts = folder.strip_prefix(root).into_iter().flat_map(Path::components);
    let names = parts.filter_map(|part| match part {
        std::path::Component::Normal(name) => Some(name.to_string_lossy()),
        _ => None,
    });
    names.collect::<Vec<_>>().join("/")
}

/// `None` with a detached head.
pub(crate) fn branch(root: &Path) -> Option<String> {
    let head = read(&git_dir(root).join("HEAD")).ok()?;
    // A repository that keeps its references in a reftable has this placeholder.
    Some(head.trim().strip_prefix("ref: refs/heads/")?.to_owned()).filter(|name| name != ".invalid")
}

fn follow(base: &Path, file: &str, prefix: &str) -> Option<PathBuf> {
    let text = read(&base.join(file)).ok()?;
    fs::canonicalize(base.join(text.strip_prefix(prefix)?.trim())).ok()
}

/// The `.git` file of a worktree whose repository is out of reach.
fn broken_link(root: &Path) -> Option<String> {
    let link = read(&root.join(".git")).ok()?;
    let is_whole = follow(root, ".git", "gitdir:")
        .is_some_and(|own| !own.join("commondir").exists() || follow(&own, "commondir", "").is_some());
    (!is_whole).then(|| link.trim().to_owned())
}

fn git_dir(root: &Path) -> PathBuf {
    follow(root, ".git", "gitdir:").unwrap_or_else(|| root.join(".git"))
}

/// The work tree that names a directory's project. That of a submodule is its parent's, and a home folder under Git is none.
fn repository(dir: &Path) -> Option<&Path> {
    let is_submodule = |root: &Path| {
        let own = git_dir(root);
        root.join(".git").is_file()
            && !own.join("commondir").exists()
            && own.components().any(|part| part.as_os_str() == "modules")
    };
    let mut roots = std::iter::successors(work_tree(dir), |root| work_tree(root.parent()?));
    let home = crate::platform::home().and_then(|home| home.canonicalize().ok());
    let holds_home = |root: &Path| {
        home.as_ref()
            .zip(root.canonicalize().ok())
            .is_some_and(|(home, root)| *home == root)
    };
    roots.find(|root| !is_submodule(root)).filter(|root| !holds_home(root))
}

/// The Git directory that all worktrees of a repository share.
fn common_dir(root: &Path) -> PathBuf {
    let own = git_dir(root);
    follow(&own, "commondir", "").unwrap_or(own)
}

/// The folder of the main worktree, or of a bare repository.
fn repository_name(common: &Path) -> String {
    match folder_name(common) {
        name if name.starts_with('.') => folder_name(common.parent().unwrap_or(common)),
        name => name.trim_end_matches(".git").to_owned(),
    }
}

/// A repository in a group named `users` is not an application's end user.
fn unreserved(name: String) -> String {
    match name.rsplit_once('/') {
        Some((group, repository)) if is_end_user(&name.to_lowercase()) => format!("{group}-{repository}"),
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_read_as_editors_save_them_and_hold_nothing_else() {
        let folder = tempfile::tempdir().unwrap();
        let of = |settings: &[u8]| {
            fs::write(folder.path().join(SETTINGS_FILE), settings).unwrap();
            Project::of(&folder.path().join("src")).map(|project| project.map(|project| project.name))
        };
        let text = "\u{feff}# ours\r\nproject = 'team/pay'\r\n";
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [text.as_bytes(), &utf16] {
            assert_eq!(of(saved).unwrap().as_deref(), Some("team/pay"));
        }
        assert_eq!(of(b"enabled = false").unwrap(), None);
        for bad in [
            "url = 'https://elsewhere'",
            "enabled = 'no'",
            "project = ''",
            "enabled = fals",
        ] {
            assert!(of(bad.as_bytes()).is_err(), "{bad}");
        }
    }
}
