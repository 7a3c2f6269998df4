//! Lines of Waggle's files (`.abhi` and its JSON backup) and our records, both ways.
//!
//! What Waggle's fields cannot hold travels in `metadata.waggle_cluster` and is taken from there when it is well formed,
//! so that our own files come back exactly. Lines without it are read by the rules of imports: ids and times are kept,
//! an id that is no UUID becomes a name-based one, and what has no field here goes to the metadata.

pub(crate) mod edge;
pub(crate) mod fields;
pub(crate) mod node;
pub(crate) mod transcript;

use waggle_domain::base::id::Principal;
use waggle_domain::base::time::Millis;

/// Who imports: the author of what names none that is known here.
#[derive(Clone, Debug)]
pub struct Importer {
    /// From the credential.
    pub author: Principal,
    /// For records without a time.
    pub at: Millis,
}

/// What was changed while lines were read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// Ids that were no UUID.
    pub ids_renamed: u64,
    /// Links whose relationship is not known here, now relates_to.
    pub relationships_replaced: u64,
    /// Links from a memory to itself, left out.
    pub self_links_dropped: u64,
    /// Links with an end that is not in the file, left out.
    pub dangling_dropped: u64,
    /// Placeholders for missing evidence, left out.
    pub evidence_dropped: u64,
    /// Texts, lists or metadata above a bound, cut or left out.
    pub cut: u64,
}

/// A field of a record that was not imported in full.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Loss {
    /// `node`, `edge`, `transcript` or `session`.
    pub record: &'static str,
    /// The id of the record in the file.
    pub id: String,
    /// The name of the field.
    pub field: &'static str,
    /// `truncated` (over a limit), `invalid` (the value was dropped), `unsupported` (the record has no place for
    /// the value) or `self_link` (the edge was dropped).
    pub reason: &'static str,
}

/// The running counts, and the losses of the record that is being read.
#[derive(Default)]
pub(crate) struct ChangeLog {
    pub(crate) counts: Changes,
    /// Field and reason.
    pub(crate) losses: Vec<(&'static str, &'static str)>,
}

impl ChangeLog {
    fn truncated(&mut self, field: &'static str) {
        self.counts.cut += 1;
        self.record(field, "truncated");
    }

    fn record(&mut self, field: &'static str, reason: &'static str) {
        if !self.losses.contains(&(field, reason)) {
            self.losses.push((field, reason));
        }
    }
}

/// The member of metadata that holds what Waggle's fields cannot.
pub(crate) const OURS: &str = "waggle_cluster";
