//! A segment of a continuous backup's log: one file with a line that describes it, and then its compressed entries.

use anyhow::{Context as _, Result, anyhow, ensure};
use serde::{Deserialize, Serialize};

use super::encryption::{Identities, Recipient};
use super::location::{Location, Unavailable};
use super::manifest::{Head, PART_BYTES_MAX, Part, seal, unseal};

pub(super) const PREFIX: &str = "log-";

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

pub(super) fn file(number: u64) -> String {
    format!("{PREFIX}{number:08}")
}

/// The file that follows a log's last segment, and the new end. `head` has the segment's time, position and format already.
pub(super) fn pack(id: &str, mut head: Head, plain: &[u8], recipients: &[Recipient]) -> Result<(Head, Vec<u8>)> {
    head.segments += 1;
    let (part, stored) = Part::pack(file(head.segments), plain, recipients)?;
    head.bytes += part.bytes;
    let id = id.to_owned();
    let header = Header { id, head, part };
    let bytes = [seal(&header)?, stored].concat();
    Ok((header.head, bytes))
}

/// The end of a log, from `hint` and the segments after it. Also returns whether the last segments cannot be read, in which case
/// the end counts them, but has the time and position of an earlier one.
pub(super) fn find_end(location: &Location, id: &str, hint: Head) -> Result<(Head, bool)> {
    let later = location.files_after(id, &file(hint.segments))?;
    let numbers = later
        .iter()
        .filter_map(|name| name.strip_prefix(PREFIX)?.parse::<u64>().ok());
    let mut numbers = Vec::from_iter(numbers);
    numbers.sort_unstable();
    let Some(&segments) = numbers.last() else {
        return Ok((hint, false));
    };
    for number in numbers.into_iter().rev() {
        match Segment::read(location, id, number) {
            Ok(Some(segment)) => {
                return Ok((
                    Head {
                        segments,
                        ..segment.header.head
                    },
                    number < segments,
                ));
            }
            Err(error) if error.is::<Unavailable>() => return Err(error),
            _ => {}
        }
    }
    Ok((Head { segments, ..hint }, true))
}

impl Segment {
    /// `None` if there is no such file. Checks its checksums.
    pub(super) fn read(location: &Location, id: &str, number: u64) -> Result<Option<Self>> {
        let name = format!("{id}/{}", file(number));
        let Some(mut line) = location.get(id, &file(number), PART_BYTES_MAX as u64)? else {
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

    pub(super) const fn head(&self) -> &Head {
        &self.header.head
    }

    pub(super) fn unpack(self, keys: &Identities) -> Result<Vec<u8>> {
        self.header.part.unpack(&self.header.id, self.stored, keys)
    }
}
