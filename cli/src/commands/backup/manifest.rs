//! The layout of a backup: compressed parts, and a manifest that is written last and has a checksum of each.

use anyhow::{Context as _, Result, anyhow, ensure};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::encryption::Recipient;
use super::encryption::{Identities, encrypt};
use super::location::Location;

pub(super) const VERSION: u32 = 1;
/// Of an encrypted backup, which a release that knows only the first must refuse.
pub(super) const ENCRYPTED_VERSION: u32 = 2;
const ENCRYPTED_SUFFIX: &str = ".age";
const FILE: &str = "manifest.json";
const MANIFEST_BYTES_MAX: u64 = 256 << 20;
/// The limit for a part, compressed or not. A part ends with the page that fills it, and a row has at most 16 MiB.
const PART_BYTES_MAX: usize = 64 << 20;
const ZSTD_LEVEL: i32 = 3;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub(super) version: u32,
    pub(super) id: String,
    pub(super) cluster_id: String,
    /// None for the whole cluster.
    pub(super) tenant: Option<String>,
    pub(super) erasures_only: bool,
    pub(super) format: u32,
    pub(super) shards: u32,
    pub(super) replication: u32,
    /// Identifies the pepper and the cluster secret without revealing them.
    pub(super) secret_marks: Vec<u8>,
    /// Milliseconds since the epoch.
    pub(super) started_at: i64,
    pub(super) finished_at: i64,
    pub(super) row_count: u64,
    pub(super) rows: Vec<Part>,
    pub(super) erasures: Vec<Part>,
    /// The public keys that its parts are encrypted to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) recipients: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Part {
    pub(super) file: String,
    pub(super) bytes: u64,
    plain_bytes: usize,
    sha256: String,
}

impl Manifest {
    pub(super) fn parts(&self) -> impl Iterator<Item = &Part> {
        self.rows.iter().chain(&self.erasures)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.parts().map(|part| part.bytes).sum()
    }

    /// Completes the backup.
    pub(super) fn write(&self, location: &Location) -> Result<()> {
        location.put(&self.id, FILE, self.encode()?)
    }

    /// None if the backup has no manifest.
    pub(super) fn read(location: &Location, id: &str) -> Result<Option<Self>> {
        let Some(bytes) = location.get(id, FILE, MANIFEST_BYTES_MAX)? else {
            return Ok(None);
        };
        let manifest = Self::decode(&bytes).with_context(|| format!("{id}/{FILE}"))?;
        ensure!(manifest.id == id, "{id}/{FILE} belongs to backup {}", manifest.id);
        Ok(Some(manifest))
    }

    fn encode(&self) -> Result<Vec<u8>> {
        let body = serde_json::to_string(self)?;
        Ok(format!("{{\"sha256\":\"{}\",\"backup\":{body}}}\n", sha256(body.as_bytes())).into_bytes())
    }

    fn decode(bytes: &[u8]) -> Result<Self> {
        let (_, body) = std::str::from_utf8(bytes)
            .ok()
            .and_then(|text| text.strip_prefix("{\"sha256\":\"")?.strip_suffix("}\n"))
            .and_then(|text| text.split_once("\",\"backup\":"))
            .filter(|(checksum, body)| *checksum == sha256(body.as_bytes()))
            .context("corrupt: its checksum does not match")?;
        let fields: serde_json::Value = serde_json::from_str(body)?;
        ensure!(
            fields["version"] == VERSION || fields["version"] == ENCRYPTED_VERSION,
            "backup version {} needs a newer release",
            fields["version"]
        );
        Ok(serde_json::from_value(fields)?)
    }
}

impl Part {
    pub(super) fn write(
        location: &Location,
        id: &str,
        mut file: String,
        plain: &[u8],
        recipients: &[Recipient],
    ) -> Result<Self> {
        let mut compressed = zstd::bulk::compress(plain, ZSTD_LEVEL).context("compress a part")?;
        if !recipients.is_empty() {
            compressed = encrypt(recipients, &compressed).context("encrypt a part")?;
            file.push_str(ENCRYPTED_SUFFIX);
        }
        let part = Self {
            file,
            bytes: compressed.len() as u64,
            plain_bytes: plain.len(),
            sha256: sha256(&compressed),
        };
        location.put(id, &part.file, compressed)?;
        Ok(part)
    }

    /// The checked and decompressed content.
    pub(super) fn read(&self, location: &Location, id: &str, keys: &Identities) -> Result<Vec<u8>> {
        let (name, mut compressed) = (format!("{id}/{}", self.file), self.read_stored(location, id)?);
        if self.file.ends_with(ENCRYPTED_SUFFIX) {
            compressed = keys.decrypt(&compressed).with_context(|| format!("decrypt {name}"))?;
        }
        zstd::bulk::decompress(&compressed, self.plain_bytes.min(PART_BYTES_MAX))
            .with_context(|| format!("decompress {name}"))
    }

    /// The file, if its checksum matches.
    pub(super) fn read_stored(&self, location: &Location, id: &str) -> Result<Vec<u8>> {
        let name = format!("{id}/{}", self.file);
        let compressed = location.get(id, &self.file, PART_BYTES_MAX as u64)?;
        let compressed = compressed.ok_or_else(|| anyhow!("{name} is missing"))?;
        ensure!(
            sha256(&compressed) == self.sha256,
            "{name} is corrupt: its checksum does not match"
        );
        Ok(compressed)
    }
}

/// Deletes a backup. The manifest goes first, so that an interruption leaves an incomplete backup and not a corrupt one.
pub(super) fn delete(location: &Location, id: &str) -> Result<()> {
    let mut files = location.files(id)?;
    files.sort_by_key(|file| file != FILE);
    files.iter().try_for_each(|file| location.delete(id, file))
}

/// A backup as found in a location.
pub(super) enum Found {
    Complete(Box<Manifest>),
    /// It is still running, was interrupted, or lost its manifest.
    Incomplete,
    Unreadable(anyhow::Error),
}

/// All backups of a location by ID, newest first.
pub(super) fn catalog(location: &Location) -> Result<Vec<(String, Found)>> {
    let mut backups = Vec::new();
    for id in location.folders()?.into_iter().rev().filter(|name| is_id(name)) {
        let found = match Manifest::read(location, &id) {
            Ok(Some(manifest)) => Found::Complete(Box::new(manifest)),
            // Some S3 servers keep listing a folder after its last file is deleted.
            Ok(None) if location.files(&id)?.is_empty() => continue,
            Ok(None) => Found::Incomplete,
            Err(error) => Found::Unreadable(error),
        };
        backups.push((id, found));
    }
    Ok(backups)
}

/// An ID such as `20260102T030405678Z-1a2b3c`, from an RFC 3339 time. IDs sort by time.
pub(super) fn new_id(time: &str) -> String {
    let random = uuid::Uuid::new_v4().simple().to_string();
    format!("{}-{}", time.replace(['-', ':', '.'], ""), &random[..6])
}

/// Tells backups from other folders, such as `lost+found`.
fn is_id(name: &str) -> bool {
    name.len() == 26 && name.get(8..9) == Some("T") && name.get(18..20) == Some("Z-")
}

fn sha256(bytes: &[u8]) -> String {
    Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flipped_bit_of_a_manifest_is_noticed() {
        let manifest = Manifest {
            version: VERSION,
            id: new_id("2026-01-02T03:04:05.678Z"),
            ..Manifest::default()
        };
        assert!(is_id(&manifest.id) && !is_id("lost+found"), "{}", manifest.id);
        let bytes = manifest.encode().unwrap();
        assert_eq!(Manifest::decode(&bytes).unwrap(), manifest);
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(Manifest::decode(&flipped).is_err(), "bit {bit}");
        }
    }
}
