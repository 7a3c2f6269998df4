//! An index in files: immutable segments, and a manifest that names them, their dead slots, and the items that no segment has yet.
//!
//! It is derived data. After any error, the owner drops the manifest and builds the index again. The owner also keeps the manifest,
//! knows what has changed since, and deletes the files that no manifest names. See docs/develop/design/recall.md#stored-indexes.

mod segment;

use std::collections::BTreeSet;
use std::hash::BuildHasher as _;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use prost::Message;
use waggle_domain::base::id::Item;

use crate::index::{Document, INDEX_VERSION, TenantIndex};
use crate::lexical::HashKey;
use crate::project::Summaries;
use segment::{Segment, id_of, item_of};
pub use waggle_vectors::stored::Fallback;

/// A segment is built in RAM, and an erasure rewrites it whole.
const SEGMENT_BYTES_MAX: usize = 16 << 20;
/// Documents that are read at once. A turn may have 1 MiB.
const PAGE: usize = 128;

/// Reads the documents of those items that belong to the index.
pub type ReadDocuments<'a> = &'a mut dyn FnMut(&[Item]) -> io::Result<Vec<Document>>;

type Summarize<'a> = &'a dyn Fn(&[Document]) -> Summaries;

/// What the stored indexes of one tenant have in common.
#[derive(Clone, Debug)]
pub struct Layout {
    folder: PathBuf,
    model: String,
    dimensions: usize,
    languages: Vec<String>,
    /// The slots of a full segment.
    pub segment_slots: usize,
    /// Fewer changed items than this get no segment, and are read from the rows when the index is opened.
    pub tail_items: usize,
}

impl Layout {
    /// `languages` are those that are stemmed.
    pub fn new(folder: PathBuf, (model, dimensions): (&str, usize), languages: &[String]) -> Self {
        Self {
            folder,
            model: model.to_owned(),
            dimensions,
            languages: languages.to_vec(),
            segment_slots: 16_384,
            tail_items: 1_024,
        }
    }

    /// Differs for another release, model or analysis, and if hashing itself has changed.
    fn digest(&self, key: HashKey) -> u64 {
        let release = (
            env!("CARGO_PKG_VERSION"),
            INDEX_VERSION,
            crate::index::metadata_tags(r#"{"a":1}"#),
        );
        key.hash_one((release, &self.model, self.dimensions, &self.languages))
    }
}

#[derive(Clone, Message)]
struct Manifest {
    #[prost(fixed64, repeated, tag = 1)]
    key: Vec<u64>,
    #[prost(fixed64, tag = 2)]
    layout: u64,
    #[prost(bool, tag = 3)]
    is_complete: bool,
    #[prost(message, repeated, tag = 4)]
    segments: Vec<Segment>,
    /// For each item, whether it is a turn, and its ID.
    #[prost(bytes = "vec", tag = 5)]
    tail: Vec<u8>,
}

/// The stored index of one part of a tenant.
pub struct StoredIndex<'a> {
    layout: &'a Layout,
    key: HashKey,
    is_complete: bool,
    /// In the order in which they were written.
    segments: Vec<Segment>,
    tail: BTreeSet<Item>,
}

impl<'a> StoredIndex<'a> {
    /// An incomplete one without items.
    pub fn new(layout: &'a Layout) -> Self {
        Self {
            layout,
            key: HashKey::random(),
            is_complete: false,
            segments: Vec::new(),
            tail: BTreeSet::new(),
        }
    }

    /// `None` if the manifest is of another layout.
    pub fn decode(layout: &'a Layout, manifest: &[u8]) -> Option<Self> {
        let manifest = Manifest::decode(manifest).ok()?;
        let key = HashKey(manifest.key.try_into().ok()?);
        let tail = manifest
            .tail
            .as_chunks::<17>()
            .0
            .iter()
            .map(|[is_turn, id @ ..]| item_of(*id, *is_turn == 1));
        (manifest.layout == layout.digest(key)).then(|| Self {
            layout,
            key,
            is_complete: manifest.is_complete,
            segments: manifest.segments,
            tail: tail.collect(),
        })
    }

    /// The manifest. Every file that it names has been synced.
    pub fn encode(&self) -> Vec<u8> {
        let entry = |item: &Item| {
            [u8::from(matches!(item, Item::Turn(_)))]
                .into_iter()
                .chain(id_of(*item))
        };
        let manifest = Manifest {
            key: self.key.0.into(),
            layout: self.layout.digest(self.key),
            is_complete: self.is_complete,
            segments: self.segments.clone(),
            tail: self.tail.iter().flat_map(entry).collect(),
        };
        manifest.encode_to_vec()
    }

    /// Whether [`Self::build`] has come to its end.
    pub fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// The names of its files.
    pub fn files(&self) -> impl Iterator<Item = String> {
        self.segments.iter().map(Segment::name)
    }

    /// Fails if a file is missing or damaged.
    pub fn verify(&self) -> io::Result<()> {
        let Layout { folder, dimensions, .. } = self.layout;
        self.segments
            .iter()
            .try_for_each(|segment| segment.verify(folder, *dimensions))
    }

    /// Notes the items of the tenant that have changed or gone, and those of them that now belong to this index.
    pub fn note_changes(&mut self, changed: &BTreeSet<Item>, own: &[Item]) -> io::Result<()> {
        for segment in self
            .segments
            .iter_mut()
            .filter(|segment| changed.range(segment.range()).next().is_some())
        {
            let slots = (0..).zip(segment.items(&self.layout.folder)?);
            let dead = slots.filter(|(_, item)| item.is_some_and(|item| changed.contains(&item)));
            segment.dead.extend(dead.map(|(slot, _): (u32, _)| slot));
        }
        self.tail.retain(|item| !changed.contains(item));
        self.tail.extend(own);
        Ok(())
    }

    /// Those of its items that no segment has, for [`Self::build`].
    pub fn missing(&self, mut all: Vec<Item>) -> io::Result<Vec<Item>> {
        all.sort_unstable();
        all.dedup();
        let mut is_stored = vec![false; all.len()];
        for segment in &self.segments {
            let items = segment.items(&self.layout.folder)?.into_iter().flatten();
            items
                .filter_map(|item| all.binary_search(&item).ok())
                .for_each(|at| is_stored[at] = true);
        }
        Ok(all
            .into_iter()
            .zip(is_stored)
            .filter_map(|(item, is_stored)| (!is_stored).then_some(item))
            .collect())
    }

    /// Writes one segment of the first `missing` items, and takes them off that list. Changes may be noted between two calls.
    pub fn build(
        &mut self,
        missing: &mut Vec<Item>,
        read: ReadDocuments<'_>,
        summarize: Summarize<'_>,
    ) -> io::Result<()> {
        missing.retain(|item| !self.tail.contains(item));
        let taken = self.write_first(missing, read, summarize)?;
        missing.drain(..taken);
        self.is_complete = missing.is_empty();
        Ok(())
    }

    /// Moves a long tail into segments, and merges the small ones.
    pub fn flush(&mut self, read: ReadDocuments<'_>, summarize: Summarize<'_>) -> io::Result<()> {
        if self.is_complete && self.tail.len() >= self.layout.tail_items {
            let (tail, mut taken) = (Vec::from_iter(std::mem::take(&mut self.tail)), 0);
            while taken < tail.len() {
                taken += self.write_first(&tail[taken..], read, summarize)?;
            }
        }
        for has_turns in [false, true] {
            while let Some(pair) = self.mergeable(has_turns) {
                self.rewrite(&pair)?;
            }
        }
        self.rewrite_each(|segment| segment.dead.len() * 4 > segment.slots as usize)
    }

    /// Replaces every segment that has a dead slot. The key is stored, so terms could be guessed from what is left.
    pub fn scrub(&mut self) -> io::Result<()> {
        self.rewrite_each(|segment| !segment.dead.is_empty())
    }

    /// The index without the items that have `changed` since the manifest, and the items that are still to be added from the rows.
    /// The oldest turns are left out if it would exceed `bytes_max`. Above `resident_rows_max`, the turns' rows stay in the files.
    pub fn open(
        mut self,
        (changed, own): (&BTreeSet<Item>, &[Item]),
        (bytes_max, resident_rows_max): (usize, usize),
        fallback: Fallback,
    ) -> io::Result<(TenantIndex, Vec<Item>)> {
        self.note_changes(changed, own)?;
        self.segments
            .sort_by(|a, b| a.has_turns.cmp(&b.has_turns).then(b.highest.cmp(&a.highest)));
        let slots = self.segments.iter().map(Segment::living).sum::<usize>() + self.tail.len();
        let is_large = self.segments.iter().map(|segment| segment.rows as usize).sum::<usize>() > resident_rows_max;
        let (folder, mut index) = (&self.layout.folder, self.empty(slots.min(bytes_max / 512)));
        for segment in &self.segments {
            let resident =
                Some(self.layout.dimensions).filter(|_| !(is_large && segment.has_turns && segment.rows > 0));
            let (mut items, needed) = (segment.items(folder)?, segment.resident_bytes(resident.unwrap_or(0)));
            if index.resident_bytes() + needed > bytes_max {
                index.shrink();
            }
            let room = bytes_max.saturating_sub(index.resident_bytes());
            if segment.has_turns && needed > room {
                let left_out = items.len() - items.len() * room / needed;
                items[..left_out].fill(None);
                index.is_cut = true;
            }
            segment.append_to(&mut index, &items, folder, resident)?;
            if index.is_cut {
                break;
            }
        }
        (index.stored.fallback, index.opened_rows) = (Some(fallback), index.row_counts().0);
        Ok((index, self.tail.into_iter().collect()))
    }

    fn empty(&self, slots: usize) -> TenantIndex {
        TenantIndex::with_key(&self.layout.model, self.layout.dimensions, self.key, slots)
    }

    /// Writes a segment of the first of these sorted items, and returns how many it took.
    fn write_first(&mut self, items: &[Item], read: ReadDocuments<'_>, summarize: Summarize<'_>) -> io::Result<usize> {
        let memories = items.partition_point(|item| matches!(item, Item::Memory(_)));
        let alike = if memories > 0 { memories } else { items.len() };
        let (mut index, mut taken) = (self.empty(0), 0);
        for page in items[..alike.min(self.layout.segment_slots)].chunks(PAGE) {
            let documents = read(page)?;
            documents.iter().for_each(|document| index.add_for_segment(document));
            index.add_summaries(summarize(&documents));
            taken += page.len();
            if index.resident_bytes() >= SEGMENT_BYTES_MAX {
                break;
            }
        }
        self.segments
            .extend(Segment::write(&self.layout.folder, index, self.layout.dimensions)?);
        Ok(taken)
    }

    /// Two neighbours that fit into one segment, unless the earlier is much larger. An item is then rewritten only a few times.
    fn mergeable(&self, has_turns: bool) -> Option<[usize; 2]> {
        let alike = Vec::from_iter((0..self.segments.len()).filter(|at| self.segments[*at].has_turns == has_turns));
        let mut pairs = alike.windows(2).rev().map(|pair| [pair[0], pair[1]]);
        pairs.find(|pair| {
            let [earlier, later] = pair.map(|at| &self.segments[at]);
            let bytes = [earlier, later].map(|segment| segment.resident_bytes(self.layout.dimensions));
            earlier.living() <= 2 * later.living()
                && earlier.living() + later.living() <= self.layout.segment_slots
                && bytes[0] + bytes[1] <= SEGMENT_BYTES_MAX
        })
    }

    fn rewrite_each(&mut self, is_due: impl Fn(&Segment) -> bool) -> io::Result<()> {
        while let Some(at) = self.segments.iter().position(&is_due) {
            self.rewrite(&[at])?;
        }
        Ok(())
    }

    /// Replaces the segments at these ascending positions by one with their living slots.
    fn rewrite(&mut self, positions: &[usize]) -> io::Result<()> {
        let (Layout { folder, dimensions, .. }, mut index) = (self.layout, self.empty(0));
        for segment in positions.iter().map(|at| &self.segments[*at]) {
            segment.append_to(&mut index, &segment.items(folder)?, folder, Some(*dimensions))?;
        }
        let mut written = Segment::write(folder, index, *dimensions)?;
        for at in positions.iter().rev() {
            self.segments.splice(*at..=*at, written.take());
        }
        Ok(())
    }
}

impl TenantIndex {
    /// Whether a search has met a damaged row in its files.
    pub fn has_damaged_file(&self) -> bool {
        self.stored.is_damaged.load(Ordering::Relaxed)
    }

    /// Whether it holds a file open that has been deleted.
    pub fn has_deleted_file(&self) -> bool {
        self.stored.has_deleted_file()
    }

    /// Whether opening it from its files again would move many rows out of RAM.
    pub fn has_long_tail(&self, resident_rows_max: usize) -> bool {
        let (resident, all) = self.row_counts();
        all > resident_rows_max && resident.saturating_sub(self.opened_rows) > (resident_rows_max / 4).max(all / 16)
    }
}
