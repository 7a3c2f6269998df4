//! Rewrites a plain container as an encrypted one, so that the passphrase never leaves the user's machine.

use std::io::{self, Read, Seek, Write};

use serde_json::json;
use sha2::Digest as _;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use super::container::{Container, Offset, too_large};
use super::manifest::Manifest;
use super::writer::Encryption;
use super::{LINES, MAGIC, MANIFEST, crypt};
use crate::error::ReadError;
use crate::json::canonical;
use crate::limits::ENCRYPTED_BYTES_MAX;

/// Base64 enlarges a member, and the result must still be readable.
const PLAIN_BYTES_MAX: usize = ENCRYPTED_BYTES_MAX / 2;

/// Writes a plain container with encrypted members to an empty target. The copy has a new content hash and no signature.
pub fn encrypt<R: Read + Seek, W: Write + Seek>(
    input: R,
    encryption: &mut Encryption<'_>,
    mut out: W,
) -> Result<(), ReadError> {
    let mut container = Container::open(input)?;
    let original = Manifest::parse(&container.whole(MANIFEST)?)?;
    original.check_members(|name| container.has(name))?;
    if original.is_encrypted() {
        return Err(ReadError::Passphrase("the file is encrypted already"));
    }
    let mut sealed = original.clone();
    sealed.value["encryption"] = json!({"algorithm": "aes-256-gcm", "enabled": true});
    sealed.value["signatures"] = json!({"algorithm": "ed25519", "present": false});
    for name in LINES {
        if original.member(name).is_some() {
            sealed.value["members"][name]["encrypted"] = json!(true);
        }
    }

    out.write_all(&MAGIC)?;
    let options = || SimpleFileOptions::default().compression_method(CompressionMethod::Deflated);
    let mut zip = ZipWriter::new(Offset::new(out, 4));
    let mut hash = sealed.start_hash();
    for name in LINES {
        if original.member(name).is_none() {
            continue;
        }
        let lines = container.whole(name)?;
        if lines.len() > PLAIN_BYTES_MAX {
            return Err(too_large(name, "bytes", PLAIN_BYTES_MAX as u64));
        }
        hash.update(&lines);
        if lines.last().is_some_and(|last| *last != b'\n') {
            hash.update(b"\n");
        }
        let (mut salt, mut nonce) = ([0; 16], [0; 12]);
        (encryption.random)(&mut salt);
        (encryption.random)(&mut nonce);
        let member = crypt::seal(&lines, encryption.passphrase, salt, nonce).map_err(io::Error::other)?;
        zip.start_file(name, options()).map_err(io::Error::other)?;
        zip.write_all(&member)?;
    }
    let digest: [u8; 32] = hash.finalize().into();
    sealed.value["content_hash"] = json!(format!("sha256:{}", hex::encode(digest)));
    zip.start_file(MANIFEST, options()).map_err(io::Error::other)?;
    zip.write_all(canonical(&sealed.value).as_bytes())?;
    Ok(zip.finish().map_err(io::Error::other)?.flush()?)
}
