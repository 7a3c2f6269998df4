//! Where things lie: the repository, and the binary under test.

use std::path::Path;

pub use waggle_launcher::binary;

/// The root of the repository.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the tests lie one level below the root")
}
