//! A segment of a continuous backup's log: one file with a line that describes it, and then its compressed entries.

use anyhow::{Context as _, Result, anyhow, ensure};
use serde::{Deserialize, Serialize};

use super::encryption::{Identities, Recipient};
use super::location::Location;
use super::manifest::{Head, PART_BYTES_MAX, Part, seal, unseal};

#[derive(Serialize, Deserialize)]
struct Header {
    id: String,
    head: Head,
    part: Part,
}

pub(super) struct Segment {
    header: Header,
    stored: Vec<u8>,
}

/// Marks a failure of the location, after which the file may still be intact.
#[derive(Debug)]
pub(super) struct Unread;

impl std::fmt::Display for Unread {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("read the log")
    }
}

fn file(number: u64) -> String {
    format!("log-{number:08}")
}

/// Appends a segment to the log that ends at `head`, and returns the new end. `head` has the segment's time and format already.
pub(super) fn write(
    location: &Location,
    id: &str,
    mut head: Head,
    plain: &[u8],
    recipients: &[Recipient],
) -> Result<Head> {
    head.segments += 1;
    let (part, stored) = Part::pack(file(head.segments), plain, recipients)?;
    head.bytes += part.bytes;
    let id = id.to_owned();
    let header = Header { id, head, part };
    location.put(&header.id, &file(head.segments), [seal(&header)?, stored].concat())?;
    Ok(head)
}

impl Segment {
    /// `None` if there is no such file. Checks its checksums.
    pub(super) fn read(location: &Location, id: &str, number: u64) -> Result<Option<Self>> {
        let name = format!("{id}/{}", file(number));
        let Some(mut line) = location.get(id, &file(number), PART_BYTES_MAX as u64).context(Unread)? else {
            return Ok(None);
        };
        let stored = line.split_off(line.iter().position(|byte| *byte == b'\n').map_or(0, |end| end + 1));
        let header: Header = unseal(&line).with_context(|| name.clone())?;
        ensure!(
            header.id == id && header.head.segments == number,
            "{name} is the copy of another file"
        );
        header.part.check(id, &stored)?;
        Ok(Some(Self { header, stored }))
    }

    pub(super) fn missing(id: &str, number: u64) -> anyhow::Error {
        anyhow!("{id}/{} is missing", file(number))
    }

    pub(super) const fn head(&self) -> Head {
        self.header.head
    }

    pub(super) fn unpack(self, keys: &Identities) -> Result<Vec<u8>> {
        self.header.part.unpack(&self.header.id, self.stored, keys)
    }
}
