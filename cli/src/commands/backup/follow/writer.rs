//! Appends segments to the log of one continuous backup. No stored segment is ever replaced by another.

use anyhow::Result;

use crate::commands::backup::encryption::Recipient;
use crate::commands::backup::location::{Location, is_refusal};
use crate::commands::backup::manifest::{Head, PART_BYTES_MAX};
use crate::commands::backup::segment;

/// Another follower has written the next segment, so the log is now that one's.
#[derive(Debug, thiserror::Error)]
#[error("another archiver continues backup {0}")]
pub(super) struct Taken(String);

/// How a writer keeps from replacing another follower's segment.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::commands::backup) enum Fence {
    /// The location refuses that.
    Conditional,
    /// It looks first, which two followers can do at the same time. Such a log is continued only while no base can be taken.
    Lookup,
}

pub(in crate::commands::backup) struct Writer<'a> {
    pub(super) location: &'a Location,
    pub(super) id: String,
    recipients: &'a [Recipient],
    fence: Fence,
    /// A segment whose upload has failed, and may still arrive. It is repeated with the same bytes.
    staged: Option<(Head, Vec<u8>)>,
    /// The end of the log, which can be later than the last segment's.
    pub(in crate::commands::backup) head: Head,
    /// The end that a reader finds.
    pub(super) published: Head,
    can_overwrite: bool,
}

impl<'a> Writer<'a> {
    pub(in crate::commands::backup) fn new(
        location: &'a Location,
        id: String,
        recipients: &'a [Recipient],
        fence: Fence,
        head: Head,
    ) -> Self {
        Self {
            location,
            id,
            recipients,
            fence,
            staged: None,
            published: head.clone(),
            head,
            can_overwrite: true,
        }
    }

    /// Prepares the segment that ends the log at `head`. The last one must have been flushed.
    pub(in crate::commands::backup) fn stage(&mut self, head: Head, entries: &[u8]) -> Result<()> {
        self.staged = Some(segment::pack(&self.id, head, entries, self.recipients)?);
        Ok(())
    }

    pub(in crate::commands::backup) fn flush(&mut self) -> Result<()> {
        let Some((head, bytes)) = &self.staged else {
            return Ok(());
        };
        let (location, id, file) = (self.location, &self.id, segment::file(head.segments));
        let stored = || location.get(id, &file, 2 * PART_BYTES_MAX as u64);
        let written = match self.fence {
            Fence::Conditional => location.put_new(id, &file, bytes.clone()),
            Fence::Lookup => match stored() {
                Ok(Some(_)) => Ok(false),
                Err(error) if !is_refusal(&error) => return Err(error),
                _ => location.put(id, &file, bytes.clone()).map(|()| true),
            },
        };
        // An earlier attempt may have arrived after all.
        match written {
            Ok(true) => {}
            Ok(false) => match stored() {
                Ok(Some(stored)) if stored == *bytes => {}
                Err(error) if !is_refusal(&error) => return Err(error),
                _ => return Err(Taken(id.clone()).into()),
            },
            Err(error) if is_refusal(&error) && stored().is_ok_and(|it| it.as_ref() == Some(bytes)) => {}
            Err(error) => return Err(error),
        }
        self.head = head.clone();
        self.staged = None;
        Ok(())
    }

    /// Makes the end visible. On a location that replaces no file, an empty segment does that in place of `head.json`.
    pub(in crate::commands::backup) fn publish(&mut self) -> Result<()> {
        self.flush()?;
        let is_written = self.can_overwrite
            && match self.head.write(self.location, &self.id) {
                Err(error) if is_refusal(&error) => false,
                written => written.map(|()| true)?,
            };
        if !is_written {
            self.stage(self.head.clone(), &[])?;
            self.flush()?;
            self.can_overwrite = false;
        }
        self.published = self.head.clone();
        Ok(())
    }
}
