//! The layout of a backup: compressed parts, and a manifest that is written last and has a checksum of each.

use std::ops::RangeInclusive;

use anyhow::{Context as _, Result, anyhow, ensure};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::encryption::Recipient;
use super::encryption::{Identities, encrypt};
use super::location::Location;

pub(super) const VERSION: u32 = 1;
/// Of an encrypted backup, which a release that knows only the first must refuse.
pub(super) const ENCRYPTED_VERSION: u32 = 2;
/// Of a base with its log, which earlier releases must refuse too.
pub(super) const CONTINUOUS_VERSION: u32 = 3;
const ENCRYPTED_SUFFIX: &str = ".age";
pub(super) const FILE: &str = "manifest.json";
const MANIFEST_BYTES_MAX: u64 = 256 << 20;
/// A part is written once it has this many bytes before compression.
pub(super) const PART_BYTES: usize = 8 << 20;
/// The limit for a part, compressed or not. A part ends with the page that fills it, and a row has at most 16 MiB.
pub(super) const PART_BYTES_MAX: usize = 64 << 20;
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
    /// Set for a continuous backup, which has its base here instead of in `rows`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) base: Option<Base>,
    /// How far its log reaches, from a file of its own.
    #[serde(skip)]
    pub(super) head: Option<Head>,
}

/// The snapshots with which a continuous backup begins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Base {
    /// False for one that follows a gap or a restart.
    pub(super) is_scheduled: bool,
    /// The time of the last snapshot, and so the first moment that can be restored.
    pub(super) from: i64,
    pub(super) shards: Vec<ShardBase>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ShardBase {
    pub(super) shard: u32,
    pub(super) next_index: u64,
    pub(super) rows: Vec<Part>,
}

/// The end of a continuous backup's log, as of a segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Head {
    pub(super) segments: u64,
    /// No write that was acknowledged before this time is missing.
    pub(super) until: i64,
    pub(super) format: u32,
    /// Of all segments.
    pub(super) bytes: u64,
}

impl Head {
    const FILE: &str = "head.json";

    pub(super) fn write(&self, location: &Location, id: &str) -> Result<()> {
        location.put(id, Self::FILE, seal(self)?)
    }

    pub(super) fn read(location: &Location, id: &str) -> Result<Self> {
        let bytes = location.get(id, Self::FILE, MANIFEST_BYTES_MAX)?;
        let bytes = bytes.ok_or_else(|| anyhow!("{id}/{} is missing", Self::FILE))?;
        unseal(&bytes).with_context(|| format!("{id}/{}", Self::FILE))
    }
}

/// One line of JSON with its checksum.
pub(super) fn seal(value: &impl Serialize) -> Result<Vec<u8>> {
    let body = serde_json::to_string(value)?;
    Ok(format!("{{\"sha256\":\"{}\",\"backup\":{body}}}\n", sha256(body.as_bytes())).into_bytes())
}

pub(super) fn unseal<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    let (_, body) = std::str::from_utf8(bytes)
        .ok()
        .and_then(|text| text.strip_prefix("{\"sha256\":\"")?.strip_suffix("}\n"))
        .and_then(|text| text.split_once("\",\"backup\":"))
        .filter(|(checksum, body)| *checksum == sha256(body.as_bytes()))
        .context("corrupt: its checksum does not match")?;
    Ok(serde_json::from_str(body)?)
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
        let base = self
            .base
            .iter()
            .flat_map(|base| &base.shards)
            .flat_map(|shard| &shard.rows);
        self.rows.iter().chain(&self.erasures).chain(base)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.parts().map(|part| part.bytes).sum::<u64>() + self.head.map_or(0, |head| head.bytes)
    }

    /// It has every write that was acknowledged before this time.
    pub(super) fn known_until(&self) -> i64 {
        self.head
            .map_or(self.started_at, |head| head.until.max(self.started_at))
    }

    /// The moments that a continuous backup can restore.
    pub(super) fn period(&self) -> Option<RangeInclusive<i64>> {
        Some(self.base.as_ref()?.from..=self.head?.until).filter(|period| !period.is_empty())
    }

    /// Completes the backup.
    pub(super) fn write(&self, location: &Location) -> Result<()> {
        location.put(&self.id, FILE, seal(self)?)
    }

    /// None if the backup has no manifest.
    pub(super) fn read(location: &Location, id: &str) -> Result<Option<Self>> {
        let Some(bytes) = location.get(id, FILE, MANIFEST_BYTES_MAX)? else {
            return Ok(None);
        };
        let mut manifest = Self::decode(&bytes).with_context(|| format!("{id}/{FILE}"))?;
        ensure!(manifest.id == id, "{id}/{FILE} belongs to backup {}", manifest.id);
        // Restoring and verifying report a head that cannot be read.
        manifest.head = manifest.base.as_ref().and_then(|_| Head::read(location, id).ok());
        Ok(Some(manifest))
    }

    fn decode(bytes: &[u8]) -> Result<Self> {
        let fields: serde_json::Value = unseal(bytes)?;
        ensure!(
            [VERSION, ENCRYPTED_VERSION, CONTINUOUS_VERSION]
                .iter()
                .any(|known| fields["version"] == *known),
            "backup version {} needs a newer release",
            fields["version"]
        );
        Ok(serde_json::from_value(fields)?)
    }
}

impl Part {
    /// Compresses and encrypts a file's content.
    pub(super) fn pack(mut file: String, plain: &[u8], recipients: &[Recipient]) -> Result<(Self, Vec<u8>)> {
        let mut stored = zstd::bulk::compress(plain, ZSTD_LEVEL).context("compress a part")?;
        if !recipients.is_empty() {
            stored = encrypt(recipients, &stored).context("encrypt a part")?;
            file.push_str(ENCRYPTED_SUFFIX);
        }
        let part = Self {
            file,
            bytes: stored.len() as u64,
            plain_bytes: plain.len(),
            sha256: sha256(&stored),
        };
        Ok((part, stored))
    }

    /// The checked and decompressed content.
    pub(super) fn read(&self, location: &Location, id: &str, keys: &Identities) -> Result<Vec<u8>> {
        self.unpack(id, self.read_stored(location, id)?, keys)
    }

    pub(super) fn unpack(&self, id: &str, mut stored: Vec<u8>, keys: &Identities) -> Result<Vec<u8>> {
        let name = format!("{id}/{}", self.file);
        if self.file.ends_with(ENCRYPTED_SUFFIX) {
            stored = keys.decrypt(&stored).with_context(|| format!("decrypt {name}"))?;
        }
        zstd::bulk::decompress(&stored, self.plain_bytes.min(PART_BYTES_MAX))
            .with_context(|| format!("decompress {name}"))
    }

    /// The file, if its checksum matches.
    pub(super) fn read_stored(&self, location: &Location, id: &str) -> Result<Vec<u8>> {
        let stored = location.get(id, &self.file, PART_BYTES_MAX as u64)?;
        let stored = stored.ok_or_else(|| anyhow!("{id}/{} is missing", self.file))?;
        self.check(id, &stored).map(|()| stored)
    }

    pub(super) fn check(&self, id: &str, stored: &[u8]) -> Result<()> {
        ensure!(
            sha256(stored) == self.sha256,
            "{id}/{} is corrupt: its checksum does not match",
            self.file
        );
        Ok(())
    }
}

/// Collects pages into numbered parts.
pub(super) struct Series<'a> {
    recipients: &'a [Recipient],
    location: &'a Location,
    id: &'a str,
    name: String,
    pending: Vec<u8>,
    parts: Vec<Part>,
}

impl<'a> Series<'a> {
    pub(super) fn new(recipients: &'a [Recipient], location: &'a Location, id: &'a str, name: &str) -> Self {
        Self {
            recipients,
            location,
            id,
            name: name.to_owned(),
            pending: Vec::new(),
            parts: Vec::new(),
        }
    }

    pub(super) fn append(&mut self, page: &[u8]) -> Result<()> {
        self.pending.extend_from_slice(page);
        if self.pending.len() >= PART_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<()> {
        let file = format!("{}-{:06}.zst", self.name, self.parts.len() + 1);
        let (part, stored) = Part::pack(file, &self.pending, self.recipients)?;
        self.location.put(self.id, &part.file, stored)?;
        self.parts.push(part);
        self.pending.clear();
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<Vec<Part>> {
        if !self.pending.is_empty() {
            self.flush()?;
        }
        Ok(self.parts)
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
        let bytes = seal(&manifest).unwrap();
        assert_eq!(Manifest::decode(&bytes).unwrap(), manifest);
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(Manifest::decode(&flipped).is_err(), "bit {bit}");
        }
    }
}
