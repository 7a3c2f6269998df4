//! Unpacks a ZIP file of documents, so that it is imported like its folder.

use std::fs::{self, File};
use std::io::BufReader;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use tempfile::TempDir;
use waggle_formats::foreign::Skipped;
use waggle_formats::vault::{ArchiveLimits, unpack_documents};

/// The exit code that a shell gives after Ctrl-C.
const INTERRUPTED: i32 = 130;

pub(in crate::commands::transfer) fn is_zip(path: &Path) -> bool {
    path.is_file()
        && path
            .extension()
            .is_some_and(|ending| ending.eq_ignore_ascii_case("zip"))
}

/// People interrupt the wait for vectors, and a signal would end the process without dropping anything.
fn remove_when_interrupted(folder: PathBuf) {
    let wait = async {
        #[cfg(unix)]
        {
            let mut terminate = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?;
            tokio::select! {
                _ = terminate.recv() => {}
                result = tokio::signal::ctrl_c() => result?,
            }
        }
        #[cfg(not(unix))]
        tokio::signal::ctrl_c().await?;
        Ok(())
    };
    std::thread::spawn(move || {
        if crate::client::block_on(wait).is_ok() {
            drop(fs::remove_dir_all(folder));
            std::process::exit(INTERRUPTED);
        }
    });
}

/// The folder goes when it is dropped.
pub(in crate::commands::transfer) fn unpack(path: &Path, skipped: &mut Skipped) -> Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
    let folder = builder.prefix("waggle-").tempdir().context("make a temporary folder")?;
    remove_when_interrupted(folder.path().to_owned());
    let create = |inner: &str| {
        let place = folder.path().join(inner);
        fs::create_dir_all(place.parent().unwrap_or(&place))?;
        File::create_new(place)
    };
    let archive = BufReader::new(File::open(path)?);
    unpack_documents(archive, &ArchiveLimits::UPLOAD, skipped, create)
        .with_context(|| format!("unpack {}; nothing was imported", path.display()))?;
    Ok(folder)
}
