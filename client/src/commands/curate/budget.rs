//! The tokens that a curator may use in 24 hours.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use waggle_config::identity::{self, Access};
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_domain::base::time::Millis;

pub(in crate::commands) struct Budget {
    limit: u64,
    began_at: i64,
    spent: u64,
    file: Option<PathBuf>,
}

impl Budget {
    pub(super) fn new(limit: u64) -> Self {
        Self {
            limit,
            began_at: System::new().wall().0,
            spent: 0,
            file: None,
        }
    }

    /// A budget that successive processes share.
    pub(in crate::commands) fn kept_in(file: PathBuf, limit: u64) -> Self {
        let saved = std::fs::read(&file)
            .ok()
            .and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let (began_at, spent) = saved.unwrap_or_default();
        let mut budget = Self {
            limit,
            began_at,
            spent,
            file: Some(file),
        };
        budget.renew();
        budget
    }

    /// Starts the next period, if this one is over.
    pub(super) fn renew(&mut self) {
        let now = System::new().wall().0;
        if now.abs_diff(self.began_at) > Millis::DAY.unsigned_abs() {
            (self.began_at, self.spent) = (now, 0);
        }
    }

    pub(super) fn covers(&self, tokens: u64) -> bool {
        self.spent.saturating_add(tokens) <= self.limit
    }

    /// Counts `tokens` in place of `reserved`. A request is counted at its maximum before it is sent, because a provider may
    /// charge for one whose reply never arrives.
    pub(super) fn charge(&mut self, reserved: u64, tokens: u64) -> Result<()> {
        self.spent = self.spent.saturating_sub(reserved).saturating_add(tokens);
        let Some(file) = &self.file else { return Ok(()) };
        identity::write(file, &serde_json::to_vec(&(self.began_at, self.spent))?, Access::Owner)
            .context("save the token count")
    }
}
