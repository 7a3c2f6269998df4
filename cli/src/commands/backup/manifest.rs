//! The layout of a backup: compressed parts, and a manifest that is written last and has a checksum of each.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use waggle_client::output::print_error;

use super::clock::Step;
use super::encryption::Recipient;
use super::encryption::{Identities, encrypt};
use super::lines::Lineage;
use super::location::{Location, Unavailable};
use super::position::{Anchor, Position};
use super::segment;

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
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) lineage: Option<Lineage>,
    /// Of a full backup's snapshots. Empty if a release before 0.4.0 took part.
    #[serde(default, skip_serializing_if = "Position::is_empty")]
    pub(super) position: Position,
    /// From the last time in the line's previous backup to the start of this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) clock_step: Option<Step>,
    /// How far its log reaches, from other files.
    #[serde(skip)]
    pub(super) head: Option<Head>,
    /// The last segment of its log is corrupt, so the log may reach further than `head` says.
    #[serde(skip)]
    pub(super) has_unknown_end: bool,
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
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Head {
    pub(super) segments: u64,
    /// No write that was acknowledged before this time is missing.
    pub(super) until: i64,
    pub(super) format: u32,
    /// Of all segments.
    pub(super) bytes: u64,
    /// Releases before 0.4.0 wrote none of the following.
    #[serde(default, skip_serializing_if = "Position::is_empty")]
    pub(super) position: Position,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) anchors: BTreeMap<u32, Anchor>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) clock_steps: Vec<Step>,
}

impl Head {
    /// Only a hint: it spares reading the last segment, and tells that an idle log is complete up to a later time.
    pub(super) const FILE: &str = "head.json";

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
        self.parts().map(|part| part.bytes).sum::<u64>() + self.head.as_ref().map_or(0, |head| head.bytes)
    }

    /// It has every write that was acknowledged before this time.
    pub(super) fn known_until(&self) -> i64 {
        match &self.head {
            Some(head) if !head.clock_steps.is_empty() => head.until,
            head => head.as_ref().map_or(0, |head| head.until).max(self.started_at),
        }
    }

    /// The moments from its base to the end of its log. A wrong clock may have made some of them ambiguous.
    pub(super) fn period(&self) -> Option<RangeInclusive<i64>> {
        Some(self.base.as_ref()?.from..=self.head.as_ref()?.until).filter(|period| !period.is_empty())
    }

    pub(super) fn epoch(&self) -> u32 {
        self.lineage.as_ref().map_or(0, |lineage| lineage.epoch)
    }

    /// The name of its line.
    pub(super) fn line(&self) -> String {
        match self.epoch() {
            0 => self.cluster_id.clone(),
            epoch => format!("{}.{epoch}", self.cluster_id),
        }
    }

    /// Of its snapshots.
    pub(super) fn start_position(&self) -> Position {
        let of_base = |base: &Base| Position(base.shards.iter().map(|it| (it.shard, it.next_index)).collect());
        self.base.as_ref().map_or_else(|| self.position.clone(), of_base)
    }

    /// Of its end. `None` if a release before 0.4.0 made it.
    pub(super) fn position(&self) -> Option<&Position> {
        let position = self.head.as_ref().map_or(&self.position, |head| &head.position);
        Some(position).filter(|position| !position.is_empty())
    }

    /// Whether it is known to have a log entry that another backup of its line lacks. A new shard is an entry of the meta shard.
    pub(super) fn is_ahead_of(&self, other: &Self) -> bool {
        let positions = self.position().zip(other.position());
        positions.is_some_and(|(own, others)| own.is_ahead_of(others))
    }

    /// The first of its parts and log segments that is not among the sorted `files`.
    pub(super) fn first_missing(&self, files: &[String], segments: u64) -> Option<String> {
        let parts = self.parts().map(|part| part.file.clone());
        let mut needed = parts.chain((1..=segments).map(segment::file));
        needed.find(|file| files.binary_search(file).is_err())
    }

    pub(super) fn segments(&self) -> u64 {
        self.head.as_ref().map_or(0, |head| head.segments)
    }

    /// Completes the backup, unless a file has vanished meanwhile. Older backups may expire after this.
    pub(super) fn write(&self, location: &Location) -> Result<()> {
        // A credential may be allowed to write, and not to list.
        let listed = location.list(&self.id).ok();
        if let Some(file) = listed.and_then(|all| self.first_missing(&all.files, self.segments())) {
            bail!("{}/{file} has vanished from the location", self.id);
        }
        location.put(&self.id, FILE, seal(self)?)
    }

    /// None if the backup has no manifest.
    pub(super) fn read(location: &Location, id: &str) -> Result<Option<Self>> {
        let Some(bytes) = location.get(id, FILE, MANIFEST_BYTES_MAX)? else {
            return Ok(None);
        };
        let mut manifest = Self::decode(&bytes).with_context(|| format!("{id}/{FILE}"))?;
        ensure!(manifest.id == id, "{id}/{FILE} belongs to backup {}", manifest.id);
        if let Some(base) = &manifest.base {
            let hint = match Head::read(location, id) {
                Err(error) if error.is::<Unavailable>() => return Err(error),
                hint => hint.unwrap_or_else(|_| Head {
                    format: manifest.format,
                    ..Head::default()
                }),
            };
            let (mut head, has_unknown_end) = segment::find_end(location, id, hint)?;
            // The manifest is written once the log has reached the base's moment.
            if head.clock_steps.is_empty() && !has_unknown_end {
                head.until = head.until.max(base.from);
            }
            if manifest.lineage.is_some() {
                let later = std::mem::replace(&mut head.position, manifest.start_position());
                head.position.0.extend(later.0);
            }
            (manifest.head, manifest.has_unknown_end) = (Some(head), has_unknown_end);
        }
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
    let mut files = location.list(id)?.files;
    files.sort_by_key(|file| (file != FILE, file != Head::FILE));
    files.iter().try_for_each(|file| location.delete(id, file))
}

/// Deletes the oldest first, and goes on after a failure, because a bucket's lock may still hold the newer ones.
pub(super) fn expire(location: &Location, mut ids: Vec<&str>) -> Result<()> {
    ids.sort_unstable();
    let mut first_failure = Ok(());
    for id in ids {
        match delete(location, id) {
            Ok(()) => print_error(&format!("deleted the older backup {id}")),
            failure => first_failure = first_failure.and(failure),
        }
    }
    first_failure
}

/// Deletes what a failed backup has written.
pub(super) fn discard(location: &Location, id: &str) {
    if let Err(error) = delete(location, id) {
        print_error(&format!(
            "warning: files of the failed backup {id} may remain: {error:#}"
        ));
    }
}

fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flipped_bit_of_a_manifest_is_noticed() {
        let manifest = Manifest {
            version: VERSION,
            id: "20260102T030405678Z-1a2b3c".to_owned(),
            lineage: Some(Lineage::default()),
            position: Position([(0, 7), (1, 9)].into()),
            ..Manifest::default()
        };
        let bytes = seal(&manifest).unwrap();
        assert_eq!(Manifest::decode(&bytes).unwrap(), manifest);
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(Manifest::decode(&flipped).is_err(), "bit {bit}");
        }
    }
}
