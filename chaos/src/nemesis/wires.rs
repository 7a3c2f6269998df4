//! What faults make of wires.

use std::time::Duration;

use super::Fault;
use crate::cluster::Peer;
use crate::proxy::Wire;

/// What one fault adds to one wire, `age_ms` after it began. `from` dials `to`.
pub(super) fn bent(mut wire: Wire, fault: &Fault, age_ms: u64, leader: u64, nodes: u64, from: Peer, to: Peer) -> Wire {
    let behind = |place: u64| (leader.saturating_sub(1) + place) % nodes.max(1) + 1;
    let has = |node: u64| from == Peer::Node(node) || to == Peer::Node(node);
    let between_nodes = matches!(from, Peer::Node(_));
    let mut hold = |forward: bool, backward: bool| {
        wire.hold_forward |= forward;
        wire.hold_backward |= backward;
    };
    match fault {
        Fault::Isolate { node, gateways } => {
            let cut = has(*node) && (between_nodes || *gateways);
            hold(cut, cut);
        }
        Fault::IsolateLeader { gateways } => {
            let cut = has(leader) && (between_nodes || *gateways);
            hold(cut, cut);
        }
        Fault::Bridge { place } => {
            let cut = between_nodes && !has(behind(*place));
            hold(cut, cut);
        }
        Fault::OneWay { outward, place } => {
            let (sender, deaf) = if *outward {
                (leader, behind(*place))
            } else {
                (behind(*place), leader)
            };
            hold(
                (from, to) == (Peer::Node(sender), Peer::Node(deaf)),
                (from, to) == (Peer::Node(deaf), Peer::Node(sender)),
            );
        }
        Fault::DeafLeader => {
            hold(
                between_nodes && to == Peer::Node(leader),
                between_nodes && from == Peer::Node(leader),
            );
        }
        Fault::CutGateway { gateway } => {
            let cut = (from, to) == (Peer::Gateway(*gateway), Peer::Node(leader));
            hold(cut, cut);
        }
        Fault::HeldResponses { cut_ms, release_ms } if between_nodes && has(leader) => {
            let inbound = to == Peer::Node(leader);
            hold(inbound || age_ms >= *cut_ms, inbound || age_ms < *release_ms);
        }
        Fault::PartialPartition { bridge, isolated } if between_nodes => {
            let cut = has(behind(*isolated)) || (has(leader) && !has(behind(*bridge)));
            hold(cut, cut);
        }
        Fault::SlowLeader { delay_ms } if between_nodes && has(leader) => {
            wire.delay += Duration::from_millis(*delay_ms);
        }
        Fault::Delay { delay_ms, jitter_ms } if between_nodes => {
            wire.delay += Duration::from_millis(*delay_ms);
            wire.jitter += Duration::from_millis(*jitter_ms);
        }
        Fault::Bandwidth { bytes_per_second } if between_nodes => {
            let least = wire.bytes_per_second.unwrap_or(u64::MAX).min(*bytes_per_second);
            wire.bytes_per_second = Some(least);
        }
        _ => {}
    }
    wire
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The held directions among three nodes and a gateway, as `who hears whom not`.
    fn silence(fault: &Fault, leader: u64) -> Vec<String> {
        let peers = [Peer::Node(1), Peer::Node(2), Peer::Node(3), Peer::Gateway(1)];
        let name = |peer: Peer| match peer {
            Peer::Node(id) => id.to_string(),
            Peer::Gateway(id) => format!("g{id}"),
        };
        let mut found = Vec::new();
        for from in peers {
            for to in peers
                .into_iter()
                .filter(|to| matches!(to, Peer::Node(_)) && *to != from)
            {
                let wire = bent(Wire::default(), fault, 0, leader, 3, from, to);
                if wire.hold_forward {
                    found.push(format!("{}>{}", name(from), name(to)));
                }
                if wire.hold_backward {
                    found.push(format!("{}>{}", name(to), name(from)));
                }
            }
        }
        found.sort();
        found.dedup();
        found
    }

    #[test]
    fn cuts_hold_what_they_say() {
        let isolated = ["1>2", "1>3", "2>1", "3>1"];
        let alone = Fault::Isolate {
            node: 1,
            gateways: false,
        };
        assert_eq!(silence(&alone, 0), isolated);
        let all = Fault::IsolateLeader { gateways: true };
        assert_eq!(silence(&all, 1), ["1>2", "1>3", "1>g1", "2>1", "3>1", "g1>1"]);
        assert_eq!(silence(&Fault::Bridge { place: 1 }, 1), ["1>3", "3>1"]);
        let outward = |outward| Fault::OneWay { outward, place: 2 };
        assert_eq!(silence(&outward(true), 1), ["1>3"]);
        assert_eq!(silence(&outward(false), 2), ["1>2"]);
        assert_eq!(silence(&Fault::DeafLeader, 2), ["1>2", "3>2"]);
        assert_eq!(silence(&Fault::CutGateway { gateway: 1 }, 2), ["2>g1", "g1>2"]);
        assert!(silence(&Fault::Resets, 2).is_empty());
    }

    #[test]
    fn held_responses_are_released_while_the_leader_stays_cut_off() {
        let fault = Fault::HeldResponses {
            cut_ms: 100,
            release_ms: 3_000,
        };
        for (age_ms, held) in [(0, (false, true)), (100, (true, true)), (3_000, (true, false))] {
            let wire = |from, to| bent(Wire::default(), &fault, age_ms, 1, 3, Peer::Node(from), Peer::Node(to));
            assert_eq!((wire(1, 2).hold_forward, wire(1, 2).hold_backward), held);
            assert_eq!(wire(2, 1), Wire::held());
            assert_eq!(wire(2, 3), Wire::default());
        }
    }

    #[test]
    fn a_partial_partition_leaves_three_of_five_connected_and_the_leader_with_one_of_them() {
        let fault = Fault::PartialPartition { bridge: 1, isolated: 2 };
        let open: Vec<(u64, u64)> = (1..=5_u64)
            .flat_map(|a| (a + 1..=5).map(move |b| (a, b)))
            .filter(|(a, b)| !bent(Wire::default(), &fault, 0, 1, 5, Peer::Node(*a), Peer::Node(*b)).hold_forward)
            .collect();
        assert_eq!(open, [(1, 2), (2, 4), (2, 5), (4, 5)]);
    }
}
