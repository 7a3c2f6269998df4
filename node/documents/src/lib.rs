//! Plans the import of a document: compares a file with the sections that are stored of it, and returns the commands that make them agree
//! without undoing what people have corrected. docs/develop/design/documents.md has the reasons. Only the node may use this crate.
//!
//! # Words
//!
//! A *source* is an imported folder, and has a *page* for each file. A page is stored as *sections*, each of which is one memory. A *unit*
//! is a sentence, a table's row or a line of code. Each section has a row with the digests of the units that it was imported with. An
//! import compares the file with those digests and never with the memory's text, which a person may have edited.
//!
//! In a *named* source, a changed file wins over corrections, and sections are followed when they move. An import without a source's name
//! overrules no person, and follows no move. The rest of this page is about named sources.
//!
//! # Example
//!
//! The first import of `leave.md` stores three sections, A, B and C:
//!
//! ```text
//! # Holidays       Everybody has 25 days.          A
//! # Sick leave     Tell your manager before ten.   B
//! # Sabbaticals    One lasts three months.         C
//! ```
//!
//! A colleague then edits B in Waggle to say "before nine". The file's author knows nothing of that, and changes the file:
//!
//! ```text
//! # Holidays       Everybody has 28 days.
//! # Sick leave     Tell your manager before ten.
//! # Parking        Park behind the kiln.
//! # Bicycles       The shed is locked at six.
//! ```
//!
//! [`Import::plan`] takes four steps:
//!
//! 1. The file still has B's imported sentence, so B is unchanged, and keeps the colleague's edit.
//! 2. None of the other three sentences was erased or has come from another page, and the page need not wait (`held.rs`).
//! 3. Those sentences have different headings, so they make three sections.
//! 4. The first is under A's heading, so it revises A. The other two stand where C stood, under headings that are new, so the one that
//!    shares more words with C revises C. Neither shares any, so that is the first. The last is new.
//!
//! The result is one `ChangeSections` command, which revises A and C, and stores a new section for "Bicycles". Had the file only dropped
//! C, the command would move C to the trash. Had it changed B's sentence, the file would win over the edit, and the report would say so.
//! `tests/example.rs` runs this example.
//!
//! # Sections that move to another file
//!
//! A request has only a few pages, so the client finds moves with two dry runs. In the first, each page reports the corrected sections
//! that it would lose ([`PageReport::departed`]). The second offers those to all pages, and a page that has the text reports it
//! ([`PageReport::arrived`]). The real import then names these sections in [`Import::moved`], and the new page adopts each memory with its ID
//! and its correction. A section that has moved and also changed counts as new text, so its correction ends (`moves.rs`).

mod erased;
mod guards;
mod held;
mod import;
mod inventory;
mod matching;
mod moves;
mod names;
mod report;
mod stored;
mod takeover;
mod trail;
mod writes;

pub use guards::Guards;
pub use held::Release;
pub use import::Import;
pub use inventory::{Inventory, StoredPage, StoredSource, corrected_pages, sources};
pub use names::{copies, plan_page};
pub use report::{Held, HoldReason, MovedSection, Notice, NoticeKind, PagePlan, PageReport};
pub use writes::{as_section, note_of_folder, note_of_last_file, removals};
