//! The memory that all decoders of a process share.

use parking_lot::{Condvar, Mutex};

/// The size of the budget.
pub(crate) const BUDGET_BYTES: usize = 128 << 20;

static RESERVED: Mutex<usize> = Mutex::new(0);
static RELEASED: Condvar = Condvar::new();

/// A share of the budget, returned on drop. A thread holds one at a time: waiting for a second could deadlock.
#[derive(Debug)]
pub struct Reservation(usize);

impl Reservation {
    /// Blocks until `bytes` are free.
    pub fn acquire(bytes: usize) -> Self {
        let bytes = bytes.min(BUDGET_BYTES);
        let mut reserved = RESERVED.lock();
        RELEASED.wait_while(&mut reserved, |reserved| *reserved + bytes > BUDGET_BYTES);
        *reserved += bytes;
        Self(bytes)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        *RESERVED.lock() -= self.0;
        RELEASED.notify_all();
    }
}
