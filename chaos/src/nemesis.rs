//! Who hurts the cluster: a plan that follows from a seed, and its execution.

mod execute;
mod plan;
mod probe;
mod wires;

use serde::{Deserialize, Serialize};

pub use execute::{Event, Nemesis, Phase};
pub use plan::{Plan, Planned, Wishes};
pub use probe::{Capability, probe};

/// A kind of fault. Coverage is counted by kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    KillOne,
    KillLeader,
    KillMajority,
    KillAll,
    PowerCut,
    Pause,
    PauseLeader,
    Restart,
    RestartStorm,
    Isolate,
    IsolateLeader,
    Bridge,
    OneWay,
    DeafLeader,
    CutGateway,
    Delay,
    Bandwidth,
    Resets,
    DiskFull,
    Clock,
    LeaderTransfer,
    GatewayKill,
    ShardMoves,
    Decommission,
    HeldResponses,
    Latency,
    SlowLeader,
    PartialPartition,
    ReturnDuringRepair,
    PermanentDeath,
    DiskDamage,
    DiskRollback,
    CancelledDecommission,
}

impl Kind {
    pub const ALL: [Self; 33] = [
        Self::KillOne,
        Self::KillLeader,
        Self::KillMajority,
        Self::KillAll,
        Self::PowerCut,
        Self::Pause,
        Self::PauseLeader,
        Self::Restart,
        Self::RestartStorm,
        Self::Isolate,
        Self::IsolateLeader,
        Self::Bridge,
        Self::OneWay,
        Self::DeafLeader,
        Self::CutGateway,
        Self::Delay,
        Self::Bandwidth,
        Self::Resets,
        Self::DiskFull,
        Self::Clock,
        Self::LeaderTransfer,
        Self::GatewayKill,
        Self::ShardMoves,
        Self::Decommission,
        Self::HeldResponses,
        Self::Latency,
        Self::SlowLeader,
        Self::PartialPartition,
        Self::ReturnDuringRepair,
        Self::PermanentDeath,
        Self::DiskDamage,
        Self::DiskRollback,
        Self::CancelledDecommission,
    ];

    pub const fn word(self) -> &'static str {
        match self {
            Self::KillOne => "kill one",
            Self::KillLeader => "kill the leader",
            Self::KillMajority => "kill a majority",
            Self::KillAll => "kill all",
            Self::PowerCut => "power cut",
            Self::Pause => "pause one",
            Self::PauseLeader => "pause the leader",
            Self::Restart => "restart one",
            Self::RestartStorm => "restart storm",
            Self::Isolate => "isolate one",
            Self::IsolateLeader => "isolate the leader",
            Self::Bridge => "bridge",
            Self::OneWay => "one-way cut",
            Self::DeafLeader => "deaf leader",
            Self::CutGateway => "cut off a gateway",
            Self::Delay => "delay",
            Self::Bandwidth => "bandwidth",
            Self::Resets => "connection resets",
            Self::DiskFull => "disk full",
            Self::Clock => "clock offset",
            Self::LeaderTransfer => "leader transfers",
            Self::GatewayKill => "kill a gateway",
            Self::ShardMoves => "shard moves",
            Self::Decommission => "decommission",
            Self::HeldResponses => "held responses",
            Self::Latency => "latency",
            Self::SlowLeader => "slow leader",
            Self::PartialPartition => "partial partition",
            Self::ReturnDuringRepair => "return during repair",
            Self::PermanentDeath => "permanent death",
            Self::DiskDamage => "disk damage",
            Self::DiskRollback => "disk rollback",
            Self::CancelledDecommission => "cancelled decommission",
        }
    }

    /// Whether the cluster must repair it. These use up spare nodes, so each happens once, and only if it is asked for.
    pub const fn needs_repair(self) -> bool {
        matches!(
            self,
            Self::ReturnDuringRepair | Self::PermanentDeath | Self::DiskDamage | Self::DiskRollback
        )
    }

    /// Whether it is planned on its own, and long enough for the availability check.
    pub const fn is_sustained(self) -> bool {
        matches!(
            self,
            Self::HeldResponses | Self::Latency | Self::SlowLeader | Self::PartialPartition
        )
    }

    /// Whether every shard with at least three replicas keeps a running, connected majority.
    pub const fn leaves_healthy_majority(self) -> bool {
        self.is_sustained()
            || matches!(
                self,
                Self::KillOne
                    | Self::KillLeader
                    | Self::Pause
                    | Self::PauseLeader
                    | Self::Isolate
                    | Self::IsolateLeader
                    | Self::DeafLeader
            )
    }

    /// Whether it goes on while processes are hurt.
    pub const fn accompanies_others(self) -> bool {
        (self.is_wire() && !self.is_sustained()) || matches!(self, Self::ShardMoves | Self::Decommission)
    }

    /// Whether it happens on the wires, where two faults at once add up.
    pub const fn is_wire(self) -> bool {
        matches!(
            self,
            Self::Isolate
                | Self::IsolateLeader
                | Self::Bridge
                | Self::OneWay
                | Self::DeafLeader
                | Self::CutGateway
                | Self::Delay
                | Self::Bandwidth
                | Self::Resets
        ) || self.is_sustained()
    }
}

/// One fault with all that chance decides about it. A leader is known only when it is hurt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "fault", rename_all = "snake_case")]
pub enum Fault {
    /// SIGKILL; started again at the end.
    Kill {
        nodes: Vec<u64>,
    },
    KillLeader,
    /// SIGKILL of all, and what was not synced is gone, or garbage.
    PowerCut {
        garbage: bool,
    },
    /// SIGSTOP; SIGCONT at the end.
    Pause {
        node: u64,
    },
    PauseLeader,
    /// SIGTERM and a start.
    Restart {
        node: u64,
    },
    /// Kill and start, node after node, until the end.
    RestartStorm,
    /// No bytes between this node and any other; with `gateways`, between it and anybody.
    Isolate {
        node: u64,
        gateways: bool,
    },
    IsolateLeader {
        gateways: bool,
    },
    /// The leader and the others see one node only, so many places behind the leader, and it sees all.
    Bridge {
        place: u64,
    },
    /// What the leader sends does not arrive at the node so many places behind it, or the other way round, whoever
    /// dialled. Between two followers nothing may be said for a long time.
    OneWay {
        outward: bool,
        place: u64,
    },
    /// The leader is heard and hears no other node.
    DeafLeader,
    /// No bytes between this gateway and the leader; all nodes reach each other.
    CutGateway {
        gateway: u64,
    },
    /// On every wire between nodes.
    Delay {
        delay_ms: u64,
        jitter_ms: u64,
    },
    Bandwidth {
        bytes_per_second: u64,
    },
    /// Every connection between any two, again and again until the end.
    Resets,
    /// Not one byte is left on the disk of this node.
    DiskFull {
        node: u64,
    },
    /// The node is started again with a clock that is wrong by so much, and at the end with a right one.
    Clock {
        node: u64,
        offset_ms: i64,
    },
    /// Leadership is asked for by node after node until the end.
    LeaderTransfer,
    GatewayKill {
        gateway: u64,
    },
    /// Tenant after tenant is sent to another shard until the end.
    ShardMoves,
    /// The node gives its replicas away; at the end it takes them back, unless it has left by then.
    Decommission {
        node: u64,
    },
    /// The node is killed and decommissioned, and is resumed after `cancel_ms`, while leaders promote its replacements. It starts
    /// again at the end.
    CancelledDecommission {
        node: u64,
        cancel_ms: u64,
    },
    /// Nothing reaches the leader from other nodes, and after `cut_ms` its requests are held, too. After `release_ms`, past
    /// an election, it receives the old responses and nothing else, so it cannot learn of its successor.
    HeldResponses {
        cut_ms: u64,
        release_ms: u64,
    },
    /// A delay in each direction between the leader and every other node.
    SlowLeader {
        delay_ms: u64,
    },
    /// The leader reaches only the node `bridge` positions after it, and the node `isolated` positions after it reaches no
    /// other. Of five nodes three remain connected, and one of them still hears the leader.
    PartialPartition {
        bridge: u64,
        isolated: u64,
    },
    /// SIGKILL, and a start as soon as repair has begun to replace the node.
    ReturnDuringRepair {
        node: u64,
    },
    /// SIGKILL, and no start ever again.
    PermanentDeath {
        node: u64,
    },
    /// One bit flips in the node's largest table file, `percent` of the way into it.
    DiskDamage {
        node: u64,
        percent: u64,
    },
    /// The node is killed, and starts on a copy of its disk that is some seconds old.
    DiskRollback {
        node: u64,
    },
}
