//! Which cluster a list of seed nodes stands for. A node that lost its disk may have formed a cluster of its own under its
//! old address, so the others must outvote it.

use crate::wire::Placement;

/// How many of the answers are of the same cluster as `of`.
pub fn votes(told: &[Placement], of: &Placement) -> usize {
    told.iter().filter(|other| other.cluster_id == of.cluster_id).count()
}

/// The newest placement of the cluster with the most votes, and among those, with the most nodes.
pub fn most_told(told: &[Placement]) -> Option<&Placement> {
    told.iter()
        .max_by_key(|placement| (votes(told, placement), placement.nodes.len(), placement.version))
}

/// Whether a cluster has too few nodes for its replication and has never heard of most seeds. That is how a stray node
/// looks, and also a new or restored cluster until its other nodes join.
pub fn may_be_stray(placement: &Placement, seeds: &[u64]) -> bool {
    let known = seeds
        .iter()
        .filter(|seed| placement.nodes.iter().any(|node| node.id == **seed));
    placement.nodes.len() < placement.replication as usize && 2 * known.count() <= seeds.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::NodeInfo;

    fn placement(cluster: u8, nodes: u64, version: u64) -> Placement {
        let node = |id| NodeInfo {
            id,
            ..NodeInfo::default()
        };
        Placement {
            cluster_id: vec![cluster; 16],
            version,
            replication: 3,
            nodes: (1..=nodes).map(node).collect(),
            ..Placement::default()
        }
    }

    #[test]
    fn a_node_that_was_made_anew_is_outvoted() {
        let chosen = |told: &[Placement]| most_told(told).map(|told| (told.cluster_id[0], told.version));
        let (anew, old, older) = (placement(2, 1, 900), placement(1, 3, 8), placement(1, 3, 7));
        assert_eq!(chosen(&[anew.clone(), older, old.clone()]), Some((1, 8)));
        assert_eq!(chosen(&[anew.clone(), old]), Some((1, 8)), "it has more nodes");
        assert_eq!(chosen(&[anew]), Some((2, 900)));
        assert_eq!(chosen(&[]), None);
    }

    #[test]
    fn a_lone_node_is_trusted_only_as_the_only_seed() {
        assert!(may_be_stray(&placement(1, 1, 1), &[1, 2, 3]));
        assert!(!may_be_stray(&placement(1, 1, 1), &[1]) && !may_be_stray(&placement(1, 2, 1), &[1, 2, 3]));
    }
}
