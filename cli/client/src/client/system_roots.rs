//! Caches the system's root certificates in decoded form. On Linux they are hundreds of PEM files, and decoding them would be
//! most of a hook's work. The cache is used only while none of those files has changed, so it trusts exactly what they do.

use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use reqwest::Certificate;
use sha2::{Digest as _, Sha256};
use waggle_config::identity::{self, Access};

const FILE: &str = "system-roots.cache";

/// `None` if there are none, or there is no place for the cache.
pub(super) fn load() -> Option<Vec<Certificate>> {
    let probed = openssl_probe::probe();
    let named = std::env::var_os("SSL_CERT_DIR").unwrap_or_default();
    let file = std::env::var_os("SSL_CERT_FILE").map(PathBuf::from);
    // The variables also decide which of the probed places are read.
    let mut sources = vec![file.unwrap_or_default(), PathBuf::from(&named)];
    sources.extend(probed.cert_file);
    let mut folders: Vec<PathBuf> = probed
        .cert_dir
        .into_iter()
        .chain(std::env::split_paths(&named))
        .collect();
    folders.sort_unstable();
    folders.dedup();
    let cache = crate::context::config_home()?.join(FILE);
    let roots = cached(&cache, &state_of(&sources, &folders), || {
        let usable =
            |der: &rustls::pki_types::CertificateDer<'_>| rustls::RootCertStore::empty().add(der.clone()).is_ok();
        let all = rustls_native_certs::load_native_certs().certs.into_iter();
        all.filter(usable).map(|der| der.to_vec()).collect()
    });
    let roots: Option<Vec<Certificate>> = roots.iter().map(|der| Certificate::from_der(der).ok()).collect();
    roots.filter(|roots| !roots.is_empty())
}

/// A hash that changes when any of these files, or any file in these folders, is added, removed, replaced or edited.
fn state_of(files: &[PathBuf], folders: &[PathBuf]) -> [u8; 32] {
    let listed = folders.iter().filter_map(|folder| std::fs::read_dir(folder).ok());
    let listed = listed.flatten().flatten().map(|entry| entry.path());
    let mut hash = Sha256::new();
    for path in files.iter().cloned().chain(listed) {
        hash.update(path.as_os_str().as_bytes());
        hash.update([0]);
        if let Ok(file) = std::fs::metadata(&path) {
            hash.update([file.ino(), file.size()].map(u64::to_le_bytes).as_flattened());
            hash.update([file.ctime(), file.ctime_nsec()].map(i64::to_le_bytes).as_flattened());
        }
    }
    hash.finalize().into()
}

/// The file has the state, the number of certificates, and each one after its length.
fn cached(file: &Path, state: &[u8; 32], read: impl FnOnce() -> Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    let saved = std::fs::read(file).unwrap_or_default();
    saved.strip_prefix(state).and_then(decode).unwrap_or_else(|| {
        let roots = read();
        let mut bytes = [state.as_slice(), &(roots.len() as u32).to_le_bytes()].concat();
        for der in &roots {
            bytes.extend((der.len() as u32).to_le_bytes());
            bytes.extend(der);
        }
        // Without the cache, the next call is only slower.
        let _ = identity::write(file, &bytes, Access::Owner);
        roots
    })
}

fn decode(bytes: &[u8]) -> Option<Vec<Vec<u8>>> {
    let (count, mut rest) = bytes.split_first_chunk()?;
    let next = |_| {
        let (length, after) = rest.split_first_chunk()?;
        let (der, after) = after.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        rest = after;
        rustls::RootCertStore::empty()
            .add(der.into())
            .ok()
            .map(|()| der.to_vec())
    };
    (0..u32::from_le_bytes(*count)).map(next).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_change_of_the_sources_is_noticed() {
        let folder = tempfile::tempdir().unwrap();
        let (bundle, roots) = (folder.path().join("bundle"), folder.path().join("roots"));
        let (link, target) = (roots.join("link"), folder.path().join("target"));
        std::fs::create_dir(&roots).unwrap();
        let state = || state_of(std::slice::from_ref(&bundle), std::slice::from_ref(&roots));
        let changes: [&dyn Fn() -> std::io::Result<()>; 6] = [
            &|| std::fs::write(&bundle, "one"),
            &|| std::fs::write(&bundle, "one, two"),
            &|| std::os::unix::fs::symlink(&target, &link),
            &|| std::fs::write(&target, "three"),
            &|| std::fs::write(&target, ""),
            &|| std::fs::remove_file(&link),
        ];
        for change in changes {
            let before = state();
            assert_eq!(state(), before);
            change().unwrap();
            assert_ne!(state(), before);
        }
    }

    #[test]
    fn a_stale_or_damaged_cache_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let (file, reads) = (folder.path().join(FILE), std::cell::Cell::new(0));
        let load = |state: u8, roots: &[&[u8]]| {
            cached(&file, &[state; 32], || {
                reads.set(reads.get() + 1);
                roots.iter().map(|der| der.to_vec()).collect()
            });
            reads.get()
        };
        assert_eq!([load(1, &[]), load(1, &[]), load(2, &[b"no certificate"])], [1, 1, 2]);
        assert_eq!([load(2, &[]), load(2, &[])], [3, 3]);
        std::fs::write(&file, [2; 34]).unwrap();
        assert_eq!(load(2, &[]), 4);
    }
}
