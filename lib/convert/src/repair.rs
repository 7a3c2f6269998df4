//! Rewrites an office file before anydoc reads it: what is hidden goes, and what anydoc would drop becomes plain text.

mod charts;
mod diagrams;
mod number_formats;
pub(crate) mod open_document;
mod page_headers;
mod reading_order;
mod sheet_headers;
pub(crate) mod sheets;
mod slide_layout;
pub(crate) mod slides;
pub(crate) mod word;
mod word_lists;

use roxmltree::Node;

use crate::xml::Element as _;

/// What shapes say by their places, such as a flowchart or a ring around an answer, is in none of their text.
const HAS_DRAWING: &str =
    "has a drawing whose arrows, marks and places were not read, so its text may be in another order";

pub(crate) const HAS_TABLES_SIDE_BY_SIDE: &str = "has tables side by side, which are stored as one, so a row may be under the wrong header; put them below each other";

const HAS_UNREAD_DATA: &str = "has a chart or an embedded file whose values were not read";

/// For the end of a line.
fn is_arrow(end: Node<'_, '_>) -> bool {
    !matches!(end.value("type"), "" | "none")
}
