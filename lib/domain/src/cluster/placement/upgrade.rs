//! Raising the format version of the whole cluster: only when every node supports the next version, and never back. The cluster
//! reaches [`FormatVersion::SERVED_MIN`] by itself, and any later version when an operator says so.

use super::Refused;
use crate::base::format::FormatVersion;
use crate::cluster::meta::{NodeInfo, NodeState, Placement};

/// The version that the cluster is on its way to: the newest that one of its nodes supports.
pub fn target(now: &Placement) -> FormatVersion {
    let newest = present(now).map(|node| node.formats.highest).max();
    newest.map_or(now.format, |newest| newest.max(now.format))
}

/// The placement with the version that every node supports. None if it is active already.
pub fn finalize(now: &Placement) -> Result<Option<Placement>, Refused> {
    advance(now, target(now))
}

/// The placement with the oldest version that is served. None if the cluster is served already.
///
/// A later version would be supported too, but would end the way back to the previous release.
pub fn raise(now: &Placement) -> Result<Option<Placement>, Refused> {
    advance(now, FormatVersion::SERVED_MIN)
}

/// Says why data of a format is not served.
pub fn check_served(format: FormatVersion) -> Result<(), Refused> {
    if format >= FormatVersion::SERVED_MIN {
        return Ok(());
    }
    Err(Refused(format!(
        "the cluster's data has format {format}, and is served once it has been raised to format {}; that waits until every node \
         runs this release, and on a single server for its backup; see `waggle status`",
        FormatVersion::SERVED_MIN
    )))
}

fn advance(now: &Placement, target: FormatVersion) -> Result<Option<Placement>, Refused> {
    if target <= now.format {
        return Ok(None);
    }
    let others: Vec<String> = present(now)
        .filter(|node| !node.formats.contains(target))
        .map(|node| format!("node {} (supports {})", node.id.0, node.formats))
        .collect();
    if !others.is_empty() {
        return Err(Refused(format!(
            "not every node supports format version {target}: {}; start the new release there, or remove the node \
             with `waggle nodes decommission`",
            others.join(", ")
        )));
    }
    let mut next = now.clone();
    next.version += 1;
    next.format = target;
    Ok(Some(next))
}

/// A node that gives its replicas away still has them, so it counts until it is gone.
fn present(placement: &Placement) -> impl Iterator<Item = &NodeInfo> {
    placement.nodes.iter().filter(|node| node.state != NodeState::Gone)
}

/// What no bug of a proposer may do to the version. A node that does not fit stops nothing else: it was let in before this
/// was checked.
pub(super) fn check(now: &Placement, next: &Placement) -> Result<(), Refused> {
    if next.format < now.format {
        return Err(Refused("the format version went back".to_owned()));
    }
    let fits = |placement: &Placement, node: &NodeInfo| node.formats.contains(placement.format);
    for node in present(next) {
        let fitted = now.node(node.id).is_none_or(|before| fits(now, before));
        if fitted && !fits(next, node) {
            return Err(Refused(format!(
                "node {} supports format version {}, the cluster uses {}",
                node.id.0, node.formats, next.format
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::format::FormatRange;
    use crate::base::time::Millis;
    use crate::cluster::meta::{ClusterId, NodeId};
    use crate::cluster::placement;

    fn range(lowest: u32, highest: u32) -> FormatRange {
        FormatRange {
            lowest: FormatVersion(lowest),
            highest: FormatVersion(highest),
        }
    }

    /// Nodes 1, 2, ... with these ranges.
    fn cluster(ranges: &[(u32, u32)]) -> Placement {
        let mut nodes = (1..).zip(ranges).map(|(id, (lowest, highest))| NodeInfo {
            id: NodeId(id),
            address: String::new(),
            zone: String::new(),
            weight: NodeInfo::WEIGHT,
            state: NodeState::Active,
            joined_at: Millis(0),
            incarnation: [0; 16],
            formats: range(*lowest, *highest),
        });
        let first = nodes.next().expect("a node");
        let mut placement = Placement::initial(ClusterId([7; 16]), first, 2, 1);
        placement.nodes.extend(nodes);
        placement.format = FormatVersion::FIRST;
        placement
    }

    #[test]
    fn the_version_rises_when_every_node_that_is_not_gone_supports_it() {
        let mut now = cluster(&[(1, 2), (1, 1), (1, 2), (1, 1)]);
        let refused = finalize(&now).expect_err("node 2 and 4 are old").0;
        assert!(
            refused.contains("version 2: node 2 (supports 1), node 4 (supports 1);"),
            "{refused}"
        );
        now.nodes[1].formats = range(1, 2);
        now.nodes[3].state = NodeState::Decommissioning;
        assert!(
            finalize(&now).is_err(),
            "a node that leaves has replicas until it is gone"
        );
        now.nodes[3].state = NodeState::Gone;
        let next = finalize(&now)
            .expect("all support it")
            .expect("there is something to do");
        placement::check(&now, &next).expect("allowed");
        assert_eq!(next.format, FormatVersion(2));
        assert_eq!(finalize(&next), Ok(None), "once more changes nothing");
    }

    #[test]
    fn old_data_rises_to_the_oldest_served_version_and_no_further() {
        let mut now = cluster(&[(1, 10), (1, 3), (1, 10)]);
        now.format = FormatVersion(3);
        assert!(check_served(now.format).is_err());
        let refused = raise(&now).expect_err("node 2 has not started with this release").0;
        assert!(refused.contains("version 9: node 2 (supports 1 to 3);"), "{refused}");

        now.nodes[1].state = NodeState::Gone;
        let mut next = raise(&now).expect("the others support it").expect("something to do");
        placement::check(&now, &next).expect("allowed");
        assert_eq!(next.format, FormatVersion(9));
        assert_eq!(check_served(next.format), Ok(()));
        assert_eq!(raise(&next), Ok(None));
        next.format = FormatVersion(10);
        assert_eq!(raise(&next), Ok(None));
    }

    #[test]
    fn nothing_rises_while_no_node_supports_more() {
        assert_eq!(finalize(&cluster(&[(1, 1), (1, 1)])), Ok(None));
    }

    #[test]
    fn newer_formats_wait_for_the_version_of_the_cluster_not_for_the_release() {
        let now = cluster(&[(1, 2), (1, 2)]);
        assert!(now.may_use(FormatVersion(1)) && !now.may_use(FormatVersion(2)));
        let next = finalize(&now).expect("all support it").expect("something to do");
        assert!(next.may_use(FormatVersion(2)) && !next.may_use(FormatVersion(3)));
    }

    #[test]
    fn no_proposer_lowers_the_version_or_has_a_node_that_does_not_support_it() {
        let mut now = cluster(&[(1, 2), (1, 2)]);
        now.format = FormatVersion(2);
        let refused = |change: &dyn Fn(&mut Placement)| {
            let mut next = now.clone();
            next.version += 1;
            change(&mut next);
            placement::check(&now, &next).expect_err("refused").0
        };
        assert_eq!(
            refused(&|p| p.format = FormatVersion(1)),
            "the format version went back"
        );
        assert_eq!(
            refused(&|p| p.nodes[1].formats = range(1, 1)),
            "node 2 supports format version 1, the cluster uses 2"
        );
        assert_eq!(
            refused(&|p| p.format = FormatVersion(3)),
            "node 1 supports format version 1 to 2, the cluster uses 3"
        );
    }
}
