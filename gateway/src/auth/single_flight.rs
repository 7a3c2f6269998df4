//! Lets concurrent callers share one lookup.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::OnceCell;

pub(super) struct SingleFlight<T>(Mutex<HashMap<String, Weak<OnceCell<T>>>>);

impl<T: Clone> SingleFlight<T> {
    pub(super) fn new() -> Self {
        Self(Mutex::default())
    }

    /// Joins the lookup of this name that is in progress, or runs `lookup`. A waiter takes over from a cancelled caller.
    pub(super) async fn run(&self, name: &str, lookup: impl Future<Output = T>) -> T {
        self.join(name).get_or_init(|| lookup).await.clone()
    }

    fn join(&self, name: &str) -> Arc<OnceCell<T>> {
        let mut all = self.0.lock();
        if let Some(cell) = all.get(name).and_then(Weak::upgrade)
            && !cell.initialized()
        {
            return cell;
        }
        if all.len() == all.capacity() {
            all.retain(|_, cell| cell.strong_count() > 0);
        }
        let cell = Arc::default();
        all.insert(name.to_owned(), Arc::downgrade(&cell));
        cell
    }

    /// Later callers do not join what is in progress.
    pub(super) fn forget(&self, name: &str) {
        self.0.lock().remove(name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_lookup_in_progress_is_shared() {
        let lookups = SingleFlight::new();
        let slow = async |value: u8| {
            tokio::task::yield_now().await;
            value
        };
        let after_revocation = async {
            lookups.forget("a");
            lookups.run("a", slow(4)).await
        };
        let results = tokio::join!(
            lookups.run("a", slow(1)),
            lookups.run("a", slow(2)),
            lookups.run("b", slow(3)),
            after_revocation
        );
        assert_eq!(results, (1, 1, 3, 4));
        assert_eq!(lookups.run("a", slow(5)).await, 5);
    }
}
