//! The tokens that a curator may use in 24 hours.

use std::fs::File;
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

    /// A budget that several processes share.
    pub(in crate::commands) fn kept_in(file: PathBuf, limit: u64) -> Self {
        Self {
            file: Some(file),
            ..Self::new(limit)
        }
    }

    /// Starts the next period, if this one is over.
    pub(super) fn renew(&mut self) {
        let now = System::new().wall().0;
        if now.abs_diff(self.began_at) > Millis::DAY.unsigned_abs() {
            (self.began_at, self.spent) = (now, 0);
        }
    }

    /// Counts a request at its maximum before it is sent, because a provider may charge for one whose reply never arrives.
    /// Returns whether the budget covers it.
    pub(super) fn reserve(&mut self, tokens: u64) -> Result<bool> {
        let (limit, mut is_covered) = (self.limit, false);
        self.update(|spent| {
            is_covered = spent.saturating_add(tokens) <= limit;
            if is_covered { spent + tokens } else { spent }
        })?;
        Ok(is_covered)
    }

    /// Counts `tokens` in place of `reserved`.
    pub(super) fn charge(&mut self, reserved: u64, tokens: u64) -> Result<()> {
        self.update(|spent| spent.saturating_sub(reserved).saturating_add(tokens))
    }

    fn update(&mut self, change: impl FnOnce(u64) -> u64) -> Result<()> {
        let Some(file) = self.file.clone() else {
            self.spent = change(self.spent);
            return Ok(());
        };
        let lock = File::create(file.with_extension("lock")).context("open the token count's lock")?;
        lock.lock().context("lock the token count")?;
        let saved = std::fs::read(&file).unwrap_or_default();
        (self.began_at, self.spent) = serde_json::from_slice(&saved).unwrap_or_default();
        self.renew();
        self.spent = change(self.spent);
        identity::write(&file, &serde_json::to_vec(&(self.began_at, self.spent))?, Access::Owner)
            .context("save the token count")
    }
}
