//! The directory of pulled models: one packed file per model.

use std::io;
use std::path::{Path, PathBuf};

/// Longest name of a model, without its owner.
const NAME_BYTES_MAX: usize = 96;
/// Larger files are refused before they are read.
const FILE_BYTES_MAX: u64 = 1 << 30;

/// Where `waggle model pull` writes and a node reads.
#[derive(Clone, Debug)]
pub struct ModelFolder(PathBuf);

#[derive(Debug, thiserror::Error)]
pub enum FolderError {
    #[error("there is no home directory for models; set WAGGLE_MODELS_DIR")]
    NoHome,
    #[error("{0:?} is not a model name: use 1 to {NAME_BYTES_MAX} letters, digits, '-', '_' and '.'")]
    Name(String),
    #[error("the model {0} is not installed; run `waggle model pull {0}`")]
    Missing(String),
    #[error("the file of the model {0} is larger than {FILE_BYTES_MAX} bytes")]
    TooLarge(String),
    #[error("the file of the model {name} cannot be read: {cause}")]
    Read { name: String, cause: io::Error },
}

/// The name under which a model is installed: the part after the last slash, in lower case.
pub fn short_name(name: &str) -> Result<String, FolderError> {
    let last = name.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    if last.is_empty() || last.len() > NAME_BYTES_MAX || last.starts_with('.') || !last.bytes().all(allowed) {
        return Err(FolderError::Name(name.to_owned()));
    }
    Ok(last.to_ascii_lowercase())
}

impl ModelFolder {
    /// The configured directory, else `WAGGLE_MODELS_DIR`, else `waggle/models` in the user's cache directory.
    pub fn locate(configured: Option<&Path>) -> Result<Self, FolderError> {
        let variable = |name: &str| {
            std::env::var_os(name)
                .filter(|value| !value.is_empty())
                .map(PathBuf::from)
        };
        configured
            .map(Path::to_path_buf)
            .or_else(|| variable("WAGGLE_MODELS_DIR"))
            .or_else(|| Some(variable("XDG_CACHE_HOME")?.join("waggle/models")))
            .or_else(|| Some(variable("HOME")?.join(".cache/waggle/models")))
            .map(Self)
            .ok_or(FolderError::NoHome)
    }

    pub fn directory(&self) -> &Path {
        &self.0
    }

    /// The packed file of a model, which may not exist.
    pub fn path(&self, name: &str) -> Result<PathBuf, FolderError> {
        Ok(self.0.join(format!("{}.wgl", short_name(name)?)))
    }

    /// The packed bytes of an installed model.
    pub fn read(&self, name: &str) -> Result<Vec<u8>, FolderError> {
        let path = self.path(name)?;
        let failed = |cause: io::Error| match cause.kind() {
            io::ErrorKind::NotFound => FolderError::Missing(name.to_owned()),
            _ => FolderError::Read {
                name: name.to_owned(),
                cause,
            },
        };
        if std::fs::metadata(&path).map_err(failed)?.len() > FILE_BYTES_MAX {
            return Err(FolderError::TooLarge(name.to_owned()));
        }
        std::fs::read(&path).map_err(failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_one_file_name() {
        for name in ["owner/My-Model", "my-model", "/srv/models/my-model/"] {
            assert_eq!(short_name(name).ok().as_deref(), Some("my-model"), "{name}");
        }
        for name in ["", "/", "owner/..", "a b", "a?b", "a".repeat(97).as_str()] {
            assert!(short_name(name).is_err(), "{name}");
        }
    }
}
