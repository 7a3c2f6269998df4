//! The project of a working directory: what `.waggle.toml` names, else the repository's remote, else its main worktree.

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use serde::{Deserialize, Serialize};
use waggle_config::limits::SCOPE_PART_BYTES_MAX;
use waggle_domain::base::encoding::{LineEndings, decode};

const SETTINGS_FILE: &str = ".waggle.toml";
const FILE_BYTES_MAX: u64 = 1 << 20;
/// A name with more segments would be in the namespace `default`.
const SEGMENTS_MAX: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Project {
    pub(crate) name: String,
    /// The folder's name, under which hooks of format 2 and earlier recorded, if it is another.
    pub(crate) former_name: Option<String>,
}

impl Project {
    /// `None` if the repository has opted out. Settings that cannot be read are an error, because they might say so.
    pub(crate) fn of(dir: &Path) -> Result<Option<Self>> {
        // The last ancestor of a relative path would be the current directory.
        let ancestors = || dir.ancestors().filter(|dir| dir.is_absolute());
        let root = ancestors().find(|dir| dir.join(".git").exists());
        let common = root.map(common_dir);
        let mut named = None;
        // An opt-out also covers the repositories and the folders with settings below it.
        for folder in ancestors().filter(|folder| folder.join(SETTINGS_FILE).is_file()) {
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
        let name = named
            .or_else(|| normalise(&remote_url(&read(&common.as_ref()?.join("config")).ok()?)?))
            .or_else(|| common.as_deref().map(repository_name))
            .unwrap_or_else(|| folder.clone());
        // In a linked worktree, the former name with most of the memories is that of the main one.
        let former = common
            .as_deref()
            .filter(|common| common.ends_with(".git"))
            .map(repository_name);
        let former = former.filter(|former| *former != name).unwrap_or(folder);
        Ok(Some(Self {
            former_name: (former.to_lowercase() != name.to_lowercase() && !former.is_empty()).then(|| bounded(&former)),
            name: bounded(&name),
        }))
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

fn read(file: &Path) -> Result<String> {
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

/// The Git directory that all worktrees of a repository share.
fn common_dir(root: &Path) -> PathBuf {
    let follow = |base: &Path, file: &str, prefix: &str| {
        let text = read(&base.join(file)).ok()?;
        fs::canonicalize(base.join(text.strip_prefix(prefix)?.trim())).ok()
    };
    let own = follow(root, ".git", "gitdir:").unwrap_or_else(|| root.join(".git"));
    follow(&own, "commondir", "").unwrap_or(own)
}

/// The folder of the main worktree, or of a bare repository.
fn repository_name(common: &Path) -> String {
    match folder_name(common) {
        name if name.starts_with('.') => folder_name(common.parent().unwrap_or(common)),
        name => name.trim_end_matches(".git").to_owned(),
    }
}

/// The URL of `upstream`, which the forks of colleagues share, else of `origin`, else of the first remote.
fn remote_url(config: &str) -> Option<String> {
    let (mut remotes, mut current) = (Vec::new(), None);
    for line in config.lines().map(str::trim) {
        if let Some(section) = line.strip_prefix('[') {
            current = section.strip_prefix("remote ").and_then(|rest| rest.split('"').nth(1));
        } else if let Some((name, (key, url))) = current.zip(line.split_once('='))
            && key.trim().eq_ignore_ascii_case("url")
        {
            remotes.push((name, url.trim().trim_matches('"')));
        }
    }
    let named = |wanted: &str| remotes.iter().find(|(name, _)| *name == wanted);
    let (_, url) = named("upstream").or_else(|| named("origin")).or(remotes.first())?;
    Some((*url).to_owned())
}

/// `HOST/PATH`, the same for every protocol, and without credentials. `None` for a path on this machine.
fn normalise(url: &str) -> Option<String> {
    let url = url.to_lowercase();
    let (authority, path) = match url.split_once("://") {
        Some(("file", _)) => return None,
        Some((_, rest)) => rest.split(['?', '#']).next()?.split_once('/')?,
        None => url.split_once(':').filter(|(host, _)| !host.contains('/'))?,
    };
    let host = authority.rsplit('@').next()?.split(':').next()?;
    let host = host
        .strip_prefix("ssh.")
        .or_else(|| host.strip_prefix("www."))
        .unwrap_or(host);
    let path = path.trim_matches('/').trim_end_matches(".git");
    // Bitbucket Data Center and Azure DevOps have other paths over HTTPS than over SSH.
    let path = path.strip_prefix("scm/").unwrap_or(path);
    let path = path
        .strip_prefix("v3/")
        .filter(|_| host == "dev.azure.com")
        .unwrap_or(path);
    let segments = path
        .split('/')
        .filter(|segment| !matches!(*segment, "" | "." | ".." | "_git"));
    let mut name = host.replace(|c| !is_legal(c), "-");
    for (number, segment) in segments.enumerate() {
        name.push(if number + 1 < SEGMENTS_MAX { '/' } else { '-' });
        name.push_str(&segment.replace(|c| !is_legal(c), "-"));
    }
    (!host.is_empty() && name.contains('/')).then_some(name)
}

fn is_legal(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '-' | '_' | '.')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_a_remote_gives_one_name() {
        for (urls, name) in [
            (
                "https://ana:token@GitHub.com/Acme/API.git/ git@github.com:acme/api.git",
                Some("github.com/acme/api"),
            ),
            (
                "ssh://git@ssh.github.com:443/acme/api git://github.com/acme/api",
                Some("github.com/acme/api"),
            ),
            (
                "https://o@dev.azure.com/o/p/_git/r git@ssh.dev.azure.com:v3/o/p/r",
                Some("dev.azure.com/o/p/r"),
            ),
            (
                "https://git.corp/scm/pay/api.git ssh://git@git.corp:7999/pay/api.git",
                Some("git.corp/pay/api"),
            ),
            ("git@git.sr.ht:~ana/api", Some("git.sr.ht/-ana/api")),
            ("https://h/1/2/3/4/5/6/7/8/9", Some("h/1/2/3/4/5/6/7-8-9")),
            ("/srv/api.git ../api file:///srv/api ./a:b https://host", None),
        ] {
            for url in urls.split(' ') {
                assert_eq!(normalise(url).as_deref(), name, "{url}");
            }
        }
    }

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
