//! Which of the two programs is running, so that advice names only commands that it has.

use std::sync::atomic::{AtomicBool, Ordering};

static IS_CLIENT: AtomicBool = AtomicBool::new(false);

/// Declares that this is the program for laptops.
pub fn set_client() {
    IS_CLIENT.store(true, Ordering::Relaxed);
}

pub(crate) fn advice<'a>(for_server: &'a str, for_client: &'a str) -> &'a str {
    if IS_CLIENT.load(Ordering::Relaxed) {
        for_client
    } else {
        for_server
    }
}
