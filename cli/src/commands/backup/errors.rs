//! The errors of reading a backup. A file that was not reached is never reported as damaged.

use waggle_client::failure::{self, Failure};

use super::location::Unavailable;

/// For a file that a restore needs.
pub(super) fn refused(error: &anyhow::Error) -> Failure {
    if error.is::<Unavailable>() {
        return unavailable(error);
    }
    Failure::new(failure::CHECK_FAILED, format!("nothing was restored: {error:#}")).next(
        "repair that backup from a copy, or move it out of the location; erasures that only it records are then lost",
    )
}

/// Gives a failed request to the location its exit code and its remedy.
pub(super) fn explained(error: anyhow::Error) -> anyhow::Error {
    if error.is::<Unavailable>() {
        return unavailable(&error).into();
    }
    error
}

fn unavailable(error: &anyhow::Error) -> Failure {
    Failure::new(failure::UNAVAILABLE, format!("the location cannot be read: {error:#}"))
        .next("check the location, the network and the credentials, and run this again; the backup is not known to be damaged")
}
