//! Rewrites an encrypted container as a plain one, so that the passphrase never leaves the user's machine.

use std::io::{Read, Seek, Write};

use serde_json::json;
use sha2::Digest as _;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use super::container::Container;
use super::manifest::Manifest;
use super::reader::hash_lines;
use super::{LINES, MANIFEST, crypt};
use crate::error::ReadError;
use crate::json::canonical;

/// Whether this is a container with encrypted members.
pub fn is_encrypted<R: Read + Seek>(input: R) -> bool {
    let manifest = Container::open(input).and_then(|mut container| Manifest::parse(&container.whole(MANIFEST)?));
    manifest.is_ok_and(|manifest| manifest.is_encrypted())
}

/// Verifies an encrypted container and writes it with plain members. The copy has a new content hash and no signature.
pub fn decrypt<R: Read + Seek, W: Write + Seek>(input: R, passphrase: &str, out: W) -> Result<W, ReadError> {
    let mut container = Container::open(input)?;
    let original = Manifest::parse(&container.whole(MANIFEST)?)?;
    original.check_members(|name| container.has(name))?;
    let (found, _) = hash_lines(&mut container, &original, Some(passphrase))?;
    if found.trim_start_matches("sha256:") != original.content_hash().trim_start_matches("sha256:") {
        let what = "the file".to_owned();
        return Err(ReadError::Hash { what });
    }

    let mut plain = original.clone();
    plain.value["encryption"] = json!({"algorithm": "", "enabled": false});
    plain.value["signatures"] = json!({"algorithm": "ed25519", "present": false});
    for name in LINES {
        if let Some(member) = original.member(name) {
            plain.value["members"][name] = json!({"encrypted": false, "sha256": member.sha256, "size": member.size});
        }
    }

    // Stored members cannot exceed the reader's limit on the compression ratio.
    let options = || SimpleFileOptions::default().compression_method(CompressionMethod::Stored);
    let mut zip = ZipWriter::new(out);
    let mut hash = plain.start_hash();
    for name in LINES {
        let Some(member) = original.member(name) else { continue };
        let mut lines = container.whole(name)?;
        if member.encrypted {
            lines = crypt::unseal(&lines, Some(passphrase))?;
        }
        hash.update(&lines);
        if lines.last().is_some_and(|last| *last != b'\n') {
            hash.update(b"\n");
        }
        zip.start_file(name, options()).map_err(std::io::Error::other)?;
        zip.write_all(&lines)?;
    }
    let digest: [u8; 32] = hash.finalize().into();
    plain.value["content_hash"] = json!(format!("sha256:{}", hex::encode(digest)));
    zip.start_file(MANIFEST, options()).map_err(std::io::Error::other)?;
    zip.write_all(canonical(&plain.value).as_bytes())?;
    Ok(zip.finish().map_err(std::io::Error::other)?)
}
