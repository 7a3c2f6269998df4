//! Known faults of the product. A seed leaves out the step that would meet one, so that the model can state its promises whole.
//!
//! Whoever mends a fault removes its entry. docs/develop/histories.md says what a user would see.

use anyhow::Result;

use crate::history::applies_if;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Exclusion {
    /// A site that never had a section imports it after the other site has erased or deleted it.
    ErasureUnknownAtSite,
    /// Text is erased after its section has left the trash, and its file is still there.
    SectionLeftTrash,
    /// An erased section changes in a page that only another site has compared with it.
    ChangeInAnotherPage,
    /// A file still has text that was erased before an export. The new tenant is then copied, or that text moves to another page and back.
    ErasureBeforeExport,
    /// A file changes beside a sentence that somebody has deleted or asked to forget.
    FileOverrulesDeletion,
    /// A restart or an erasure comes between a deletion or private note, and the recording of the exchange that asked for it.
    QuoteLost,
    /// A service deletes with one key, and records the exchange that asked for it with another.
    ServiceChangesKey,
    /// A note returns whose deletion hid words in another project, whose readers may be unable to read the note.
    UndoInAnotherProject,
    /// A note is stored without a chat, just after one in which its writer said nearly the same. That chat counts as its source.
    TwinBesideChat,
}

/// Ends the step as one that does not apply, if it would meet the fault.
pub(crate) fn exclude(exclusion: Exclusion, meets_it: bool) -> Result<()> {
    applies_if(!meets_it).map_err(|error| error.context(format!("{exclusion:?}")))
}
