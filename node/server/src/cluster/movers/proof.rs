//! What must be true of both ends before a unit changes its owner.

use tonic::Status;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::placement::moves::Evidence;
use waggle_proto::wire::ProveMoveReply;

use crate::error::CallError;

/// How far the last write of a unit may be in the future for a move.
const STAMP_AHEAD_MAX: i64 = 60 * Millis::SECOND;

/// The target takes the source's last stamp over, and with it all its tenants. After a clock was ahead that may be a month.
pub(super) fn check_stamps(source: &ProveMoveReply, target: &ProveMoveReply, now: Millis) -> Result<(), Status> {
    let ahead = source.stamp_wall - target.stamp_wall.max(now.0);
    if ahead <= STAMP_AHEAD_MAX {
        return Ok(());
    }
    let why = format!(
        "the source's last write is {} s in the future because a clock was wrong, and would advance the target's \
         clock too; retry the move after that time",
        ahead / Millis::SECOND
    );
    Err(CallError::invalid("move", why).into())
}

/// Made before the seal and the fence are, and used only after both answered.
pub(super) fn evidence(at_source: &ProveMoveReply, at_target: &ProveMoveReply) -> Result<Evidence, Status> {
    let proof = |reply: &ProveMoveReply| {
        let hash = <[u8; 32]>::try_from(reply.hash.as_slice());
        hash.map(|hash| (hash, reply.rows))
            .map_err(|_| Status::from(CallError::invalid("hash", "has 32 bytes")))
    };
    let evidence = Evidence {
        frozen: true,
        fenced: true,
        at_source: proof(at_source)?,
        at_target: proof(at_target)?,
        sealed: true,
    };
    if evidence.at_source != evidence.at_target {
        tracing::error!(
            source = at_source.rows,
            target = at_target.rows,
            "a move was aborted: rows differ between source and target"
        );
        return Err(CallError::invalid("move", "rows differ between source and target").into());
    }
    Ok(evidence)
}
