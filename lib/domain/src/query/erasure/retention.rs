//! Reads and validates a tenant's retention settings.

use std::ops::RangeInclusive;

use crate::governance::erasure::retention::Retention;
use crate::state::outcome::Rejection;
use crate::state::tables::typed::TenantRows;
use crate::state::tables::{Row, TenantKey};

/// Rejects a setting that is outside its range.
pub fn check_range(field: &'static str, value: u32, range: RangeInclusive<u32>) -> Result<u32, Rejection> {
    if range.contains(&value) {
        return Ok(value);
    }
    let why = format!("must be between {} and {}, not {value}", range.start(), range.end());
    Err(Rejection::Invalid { field, why })
}

impl TenantRows<'_> {
    /// The retention row, or the defaults if there is none.
    pub fn retention(&self) -> Retention {
        match self.get(TenantKey::Retention) {
            Some(Row::Retention(retention)) => *retention,
            _ => Retention::default(),
        }
    }
}
