//! The erased texts that one import masks, and the matches for its audit event.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use waggle_domain::base::id::ErasedId;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::erasure::text::Matcher;

/// Stands in a placeholder where a rule's name would.
pub(super) const RULE: &str = "erased";
pub const ERASED_PLACEHOLDER: &str = "[REDACTED:erased]";

#[derive(Debug, Default)]
pub struct ErasedTexts {
    matcher: Arc<Matcher>,
    matches: Mutex<BTreeMap<ErasedId, u64>>,
}

impl ErasedTexts {
    pub fn new(matcher: Arc<Matcher>) -> Self {
        Self {
            matcher,
            matches: Mutex::default(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.matcher.is_empty()
    }

    /// The number of matches of each record since the last call.
    pub fn take_matches(&self) -> BTreeMap<ErasedId, u64> {
        std::mem::take(&mut self.matches.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn find(&self, text: &str, since: Millis, is_kept: impl Fn(&Range<usize>) -> bool) -> Vec<Range<usize>> {
        let mut ranges = Vec::new();
        for (range, record) in self.matcher.find(text) {
            if record.erased_at >= since && is_kept(&range) {
                let mut matches = self.matches.lock().unwrap_or_else(PoisonError::into_inner);
                *matches.entry(record.id).or_default() += 1;
                ranges.push(range);
            }
        }
        ranges
    }
}
