//! One immutable file of an index: its IDs, its body, and then its int8 rows. The manifest has the checksums of the first two, and
//! each row has its own.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use prost::Message;
use waggle_domain::base::id::{Item, MemoryId, TurnId};
use xxhash_rust::xxh3::xxh3_64;

use crate::index::{Body, Rows, TenantIndex};
use crate::lexical::HashKey;
use waggle_vectors::stored::{CHECKSUM_BYTES, RowFile, checked_row, row_checksum};

const ID_BYTES: usize = 16;

/// What a manifest says about a file. It has only turns or only memories, which change far more often.
#[derive(Clone, Message)]
pub(super) struct Segment {
    #[prost(fixed64, tag = 1)]
    id: u64,
    #[prost(bool, tag = 2)]
    pub(super) has_turns: bool,
    #[prost(uint32, tag = 3)]
    pub(super) slots: u32,
    #[prost(uint32, tag = 4)]
    pub(super) rows: u32,
    /// The lowest and the highest ID.
    #[prost(bytes = "vec", tag = 5)]
    lowest: Vec<u8>,
    #[prost(bytes = "vec", tag = 6)]
    pub(super) highest: Vec<u8>,
    #[prost(fixed64, tag = 7)]
    ids_checksum: u64,
    #[prost(uint64, tag = 8)]
    body_bytes: u64,
    #[prost(fixed64, tag = 9)]
    body_checksum: u64,
    /// The slots whose items have changed or gone since.
    #[prost(uint32, repeated, tag = 10)]
    pub(super) dead: Vec<u32>,
}

pub(super) fn id_of(item: Item) -> [u8; ID_BYTES] {
    match item {
        Item::Memory(id) => id.bytes(),
        Item::Turn(id) => id.bytes(),
    }
}

pub(super) fn item_of(id: [u8; ID_BYTES], is_turn: bool) -> Item {
    if is_turn {
        Item::Turn(TurnId::from_bytes(id))
    } else {
        Item::Memory(MemoryId::from_bytes(id))
    }
}

impl Segment {
    /// Writes and syncs a new file. `None` for an empty index.
    pub(super) fn write(folder: &Path, index: TenantIndex, dimensions: usize) -> io::Result<Option<Self>> {
        let (items, body, rows) = index.encode();
        let (Some(lowest), Some(highest)) = (items.iter().min(), items.iter().max()) else {
            return Ok(None);
        };
        let (ids, body) = (
            Vec::from_iter(items.iter().flat_map(|item| id_of(*item))),
            body.encode_to_vec(),
        );
        let segment = Self {
            id: HashKey::random().0[0],
            has_turns: matches!(lowest, Item::Turn(_)),
            slots: items.len() as u32,
            rows: (rows.len() / dimensions) as u32,
            lowest: id_of(*lowest).into(),
            highest: id_of(*highest).into(),
            ids_checksum: xxh3_64(&ids),
            body_bytes: body.len() as u64,
            body_checksum: xxh3_64(&body),
            dead: Vec::new(),
        };
        std::fs::create_dir_all(folder)?;
        let mut file = BufWriter::with_capacity(1 << 18, File::create_new(folder.join(segment.name()))?);
        file.write_all(&ids)?;
        file.write_all(&body)?;
        for (position, row) in rows.chunks_exact(dimensions).enumerate() {
            file.write_all(row)?;
            file.write_all(&row_checksum(segment.id, position, row))?;
        }
        file.into_inner()?.sync_all()?;
        File::open(folder)?.sync_all()?;
        Ok(Some(segment))
    }

    pub(super) fn name(&self) -> String {
        format!("{:016x}.segment", self.id)
    }

    pub(super) fn living(&self) -> usize {
        (self.slots as usize).saturating_sub(self.dead.len())
    }

    /// All its items are in this range.
    pub(super) fn range(&self) -> std::ops::RangeInclusive<Item> {
        let item = |id: &[u8]| item_of(id.try_into().unwrap_or_default(), self.has_turns);
        item(&self.lowest)..=item(&self.highest)
    }

    /// An upper estimate of the RAM that it takes in an index.
    pub(super) fn resident_bytes(&self, resident_dimensions: usize) -> usize {
        self.slots as usize * 180 + 2 * self.body_bytes as usize + self.rows as usize * resident_dimensions
    }

    /// By slot; `None` for a dead one.
    pub(super) fn items(&self, folder: &Path) -> io::Result<Vec<Option<Item>>> {
        let ids = self.block(
            &File::open(folder.join(self.name()))?,
            0,
            self.ids_bytes(),
            Some(self.ids_checksum),
        )?;
        let mut items = Vec::from_iter(ids.as_chunks().0.iter().map(|id| Some(item_of(*id, self.has_turns))));
        for slot in &self.dead {
            *items.get_mut(*slot as usize).ok_or_else(|| self.damaged())? = None;
        }
        Ok(items)
    }

    /// Adds these of its [`Self::items`] to an index. Unless they are resident, their rows stay in the file.
    pub(super) fn append_to(
        &self,
        index: &mut TenantIndex,
        items: &[Option<Item>],
        folder: &Path,
        resident_dimensions: Option<usize>,
    ) -> io::Result<()> {
        let file = File::open(folder.join(self.name()))?;
        let body = self.block(&file, self.ids_bytes(), self.body_bytes, Some(self.body_checksum))?;
        let body = Body::decode(body.as_slice()).map_err(|_| self.damaged())?;
        let (id, offset, rows) = (self.id, self.ids_bytes() + self.body_bytes, self.rows as usize);
        let appended = match resident_dimensions {
            Some(dimensions) => {
                let stride = dimensions + CHECKSUM_BYTES;
                let bytes = self.block(&file, offset, (rows * stride) as u64, None)?;
                let checked = bytes
                    .chunks_exact(stride)
                    .enumerate()
                    .map(|(position, row)| checked_row(id, position, row));
                let checked: Option<Vec<&[u8]>> = checked.collect();
                checked.and_then(|rows| index.append(items, body, Rows::Resident(&rows)))
            }
            None => {
                let first = index.stored.add(RowFile { file, id, offset, rows });
                index.append(items, body, Rows::Stored(first))
            }
        };
        appended.ok_or_else(|| self.damaged())
    }

    /// Checks the file's length and all but its rows, each of which has a substitute in the database.
    pub(super) fn verify(&self, folder: &Path, dimensions: usize) -> io::Result<()> {
        let file = File::open(folder.join(self.name()))?;
        let rows_bytes = u64::from(self.rows) * (dimensions + CHECKSUM_BYTES) as u64;
        if file.metadata()?.len() != self.ids_bytes() + self.body_bytes + rows_bytes {
            return Err(self.damaged());
        }
        self.block(&file, 0, self.ids_bytes(), Some(self.ids_checksum))?;
        self.block(&file, self.ids_bytes(), self.body_bytes, Some(self.body_checksum))
            .map(drop)
    }

    fn ids_bytes(&self) -> u64 {
        u64::from(self.slots) * ID_BYTES as u64
    }

    fn block(&self, file: &File, offset: u64, length: u64, checksum: Option<u64>) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length as usize];
        file.read_exact_at(&mut bytes, offset)?;
        if checksum.is_some_and(|checksum| checksum != xxh3_64(&bytes)) {
            return Err(self.damaged());
        }
        Ok(bytes)
    }

    fn damaged(&self) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, format!("{} is damaged", self.name()))
    }
}
