//! Why a site cannot store what a peer sends. Its next pull says so, as a kind without details.

use waggle_proto::wire::federation::Obstacle;

use crate::{Code, Error};

/// These reach the connection's node only as the text of a shard's refusal.
pub const DISK_FULL: &str = "the disks of the tenant's shard have reached their reserve";
const QUARANTINE_FULL: &str = waggle_domain::federation::QUARANTINE_FULL;

pub(crate) fn of(error: &Error) -> Obstacle {
    match error.code {
        Code::ClockAhead => Obstacle::ClockAhead,
        _ if error.detail.contains(DISK_FULL) => Obstacle::DiskFull,
        _ if error.detail.contains(QUARANTINE_FULL) => Obstacle::QuarantineFull,
        _ => Obstacle::Unspecified,
    }
}

/// For the sender's operator.
pub(crate) const fn explain(obstacle: Obstacle) -> Option<&'static str> {
    match obstacle {
        Obstacle::Unspecified => None,
        Obstacle::DiskFull => Some("its disk is full"),
        Obstacle::QuarantineFull => Some("its quarantine is full"),
        Obstacle::ClockAhead => Some("this site's records are dated ahead of its clock"),
    }
}
