//! How release 0.5.0 divided and named a document. A source needs that to take over what such an import stored.

use super::page::{Page, earlier_note};
use crate::vault::document::sections;

pub use crate::vault::document::Section;
pub use crate::vault::freeform::{Origin, WITHDRAWN_WHOLE, digest, first_id};

pub fn divided(page: &Page) -> Vec<Section> {
    earlier_note(&page.file, &page.raw).map_or_else(Vec::new, |note| sections(&note))
}
