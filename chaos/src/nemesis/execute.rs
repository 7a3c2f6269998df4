//! A plan, done to a cluster.

mod repair;
mod steps;

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde::Serialize;

use super::wires::bent;
use super::{Fault, Kind, Plan, Planned};
use crate::cluster::{Cluster, Peer, STOP_MAX};
use crate::history::{Micros, Recorder};
use crate::proxy::{Counted, Wire};

/// Between two steps of a fault that goes on and on.
const STEP: Duration = Duration::from_millis(400);
const READY_MAX: Duration = Duration::from_secs(60);
/// Longest time for an election, on a busy machine.
const LEADER_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    Begin,
    /// One of several within a storm.
    Step,
    End,
    /// It could not be done; what the harness tried is in the note.
    Failed,
}

/// What really happened, and when.
#[derive(Clone, Debug, Serialize)]
pub struct Event {
    pub at: Micros,
    pub number: usize,
    pub kind: Kind,
    pub phase: Phase,
    pub note: String,
}

/// A fault that goes on.
struct Active {
    planned: Planned,
    /// Who was hurt, if a leader was to be.
    leader: Option<u64>,
    next_step: Instant,
    steps: u64,
    /// Steps that came to something.
    taken: u64,
    /// What the wires had done before.
    before: Counted,
}

pub struct Nemesis<'a> {
    cluster: &'a mut Cluster,
    recorder: &'a Recorder,
    began: Instant,
    pub events: Vec<Event>,
    active: Vec<Active>,
}

impl<'a> Nemesis<'a> {
    pub fn new(cluster: &'a mut Cluster, recorder: &'a Recorder) -> Self {
        Self {
            cluster,
            recorder,
            began: Instant::now(),
            events: Vec::new(),
            active: Vec::new(),
        }
    }

    /// The whole plan, and then everything healed. Gives the moment from which on everything could work.
    pub async fn run(&mut self, plan: &Plan) -> Result<Instant> {
        self.began = Instant::now();
        let mut waiting: std::collections::VecDeque<Planned> = {
            let mut faults = plan.faults.clone();
            faults.sort_by_key(|fault| fault.at_ms);
            faults.into()
        };
        let end = Duration::from_millis(plan.millis);
        // What is late, because a node took its time to stop, gets its time all the same.
        while self.began.elapsed() < end || (waiting.len() + self.active.len() > 0 && self.began.elapsed() < 3 * end) {
            let now = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
            while let Some(at) = self.active.iter().position(|active| active.planned.end_ms() <= now) {
                let over = self.active.remove(at);
                self.end(over).await;
            }
            while waiting.front().is_some_and(|next| next.at_ms <= now) {
                if let Some(next) = waiting.pop_front() {
                    // Whatever made us late, a fault lasts as long as it was to last.
                    let late = now - next.at_ms;
                    self.begin(Planned {
                        at_ms: next.at_ms + late,
                        ..next
                    })
                    .await;
                }
            }
            self.steps().await;
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        self.heal().await
    }

    fn note(&mut self, planned: &Planned, phase: Phase, note: impl Into<String>) {
        let event = Event {
            at: self.recorder.now(),
            number: planned.number,
            kind: planned.kind,
            phase,
            note: note.into(),
        };
        self.events.push(event);
    }

    async fn begin(&mut self, planned: Planned) {
        if !planned.kind.is_wire() {
            self.forgive_nobody();
        }
        let leader = match planned.fault {
            Fault::KillLeader
            | Fault::PauseLeader
            | Fault::IsolateLeader { .. }
            | Fault::Bridge { .. }
            | Fault::OneWay { .. }
            | Fault::DeafLeader
            | Fault::HeldResponses { .. }
            | Fault::SlowLeader { .. }
            | Fault::PartialPartition { .. }
            | Fault::CutGateway { .. } => {
                let Some(leader) = self.leader().await else {
                    self.note(&planned, Phase::Failed, "nobody leads");
                    return;
                };
                Some(leader)
            }
            _ => None,
        };
        let who = leader.map_or_else(String::new, |leader| format!(" (node {leader})"));
        let before = self.recorder.now();
        let done = self.inflict(&planned, leader).await;
        // Clients feel it from the first moment on that it may have been there.
        match done {
            Ok(note) => self.events.push(Event {
                at: before,
                number: planned.number,
                kind: planned.kind,
                phase: Phase::Begin,
                note: format!("{:?}{who}{note}", planned.fault),
            }),
            Err(problem) => self.note(
                &planned,
                Phase::Failed,
                format!("{:?}{who}: {problem:#}", planned.fault),
            ),
        }
        // To find the leader takes time, too, when it has just been hurt.
        let now = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.active.push(Active {
            planned: Planned { at_ms: now, ..planned },
            leader,
            next_step: Instant::now(),
            steps: 0,
            taken: 0,
            before: self.cluster.counted(),
        });
        self.bend();
    }

    /// The leader of the data shard with the lowest number, once there is one.
    async fn leader(&self) -> Option<u64> {
        let deadline = Instant::now() + LEADER_MAX;
        loop {
            let leaders = self.cluster.leaders().await;
            let data = leaders.iter().find(|(shard, _)| *shard != "shd_0");
            if let Some((_, node)) = data {
                return Some(*node);
            }
            if Instant::now() >= deadline {
                return None;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    async fn inflict(&mut self, planned: &Planned, leader: Option<u64>) -> Result<String> {
        match &planned.fault {
            Fault::Kill { nodes } => {
                for &node in nodes {
                    self.cluster.node(node)?.process.kill_nine()?;
                }
            }
            Fault::KillLeader => self.cluster.node(leader.unwrap_or(1))?.process.kill_nine()?,
            Fault::PowerCut { garbage } => {
                let nodes: Vec<u64> = self.cluster.nodes.keys().copied().collect();
                for &node in &nodes {
                    self.cluster.node(node)?.process.kill_nine()?;
                }
                let mut note = String::new();
                for node in nodes {
                    note.push_str(&format!(
                        "; node {node}: {}",
                        self.cluster.cut_power(node, *garbage).await?.trim()
                    ));
                }
                return Ok(note);
            }
            Fault::Pause { node } => self.cluster.node(*node)?.process.pause()?,
            Fault::PauseLeader => self.cluster.node(leader.unwrap_or(1))?.process.pause()?,
            Fault::Restart { node } => self.cluster.node(*node)?.process.stop(STOP_MAX).await?,
            Fault::DiskFull { node } => {
                self.cluster.node(*node)?.process.excuse();
                let bytes = self.cluster.fill_disk()?;
                return Ok(format!(", {bytes} bytes of ballast"));
            }
            Fault::Clock { node, offset_ms } => {
                let process = &mut self.cluster.node(*node)?.process;
                process.stop(STOP_MAX).await?;
                process.set_variable("WAGGLE_CLOCK_OFFSET_MS", Some(offset_ms.to_string()));
                process.start()?;
            }
            Fault::GatewayKill { gateway } => self.cluster.gateway(*gateway)?.process.kill_nine()?,
            Fault::Decommission { node } => {
                let node = node.to_string();
                self.cluster.admin(&["nodes", "decommission", &node, "--json"]).await?;
            }
            Fault::CancelledDecommission { node, cancel_ms } => {
                return self.cancel_decommission(*node, *cancel_ms).await;
            }
            Fault::ReturnDuringRepair { node } => return self.return_during_repair(*node).await,
            Fault::PermanentDeath { node } => self.cluster.node(*node)?.process.kill_for_good()?,
            Fault::DiskDamage { node, percent } => return self.damage(*node, *percent).await,
            Fault::DiskRollback { node } => return self.roll_back(*node).await,
            // On the wires, or step by step.
            _ => {}
        }
        Ok(String::new())
    }

    /// What is repeated while its fault goes on.
    async fn steps(&mut self) {
        for at in 0..self.active.len() {
            if Instant::now() < self.active[at].next_step {
                continue;
            }
            let (planned, step) = (self.active[at].planned.clone(), self.active[at].steps);
            let node = 1 + step % self.cluster.shape.nodes.max(1);
            let done = match &planned.fault {
                Fault::RestartStorm => self.storm(node),
                Fault::Resets => {
                    self.cluster.reset_wires();
                    Ok("all connections reset".to_owned())
                }
                Fault::LeaderTransfer => self.transfer(node).await,
                Fault::ShardMoves => self.move_tenant(step).await,
                // Its stages depend on its age.
                Fault::HeldResponses { .. } => {
                    self.bend();
                    continue;
                }
                _ => continue,
            };
            match done {
                Ok(note) => {
                    self.active[at].taken += 1;
                    self.note(&planned, Phase::Step, note);
                }
                Err(problem) => self.note(&planned, Phase::Step, format!("refused: {problem:#}")),
            }
            self.active[at].steps += 1;
            self.active[at].next_step = Instant::now() + STEP;
        }
    }

    async fn end(&mut self, active: Active) {
        let Active {
            planned,
            leader,
            before,
            taken,
            ..
        } = active;
        let now = self.cluster.counted();
        self.bend();
        // A cut that met no byte did not happen.
        let met = match planned.kind {
            Kind::Delay | Kind::Bandwidth | Kind::Latency | Kind::SlowLeader => now.delayed > before.delayed,
            Kind::Resets => now.resets > before.resets,
            kind if kind.is_wire() => now.held > before.held,
            _ => true,
        };
        if !met {
            self.note(&planned, Phase::Failed, "no byte met it");
        }
        if matches!(planned.kind, Kind::LeaderTransfer | Kind::ShardMoves) && taken == 0 {
            self.note(&planned, Phase::Failed, "none was accepted");
        }
        let done = self.mend(&planned, leader).await;
        match done {
            Ok(()) => self.note(&planned, Phase::End, ""),
            Err(problem) => self.note(
                &planned,
                Phase::Failed,
                format!("end of {:?}: {problem:#}", planned.fault),
            ),
        }
    }

    async fn mend(&mut self, planned: &Planned, leader: Option<u64>) -> Result<()> {
        match &planned.fault {
            Fault::Kill { nodes } => {
                for &node in nodes {
                    self.cluster.node(node)?.process.start()?;
                }
            }
            Fault::KillLeader => self.cluster.node(leader.unwrap_or(1))?.process.start()?,
            Fault::PowerCut { .. } => {
                for id in self.cluster.nodes.keys().copied().collect::<Vec<_>>() {
                    self.cluster.node(id)?.process.start()?;
                }
            }
            Fault::Pause { node } => self.cluster.node(*node)?.process.resume()?,
            Fault::PauseLeader => self.cluster.node(leader.unwrap_or(1))?.process.resume()?,
            Fault::Restart { node } => self.cluster.node(*node)?.process.start()?,
            Fault::DiskFull { node } => {
                self.cluster.free_disk()?;
                // It may have ended: a log that cannot be written ends a node.
                self.cluster.node(*node)?.process.start()?;
            }
            Fault::Clock { node, .. } => {
                let process = &mut self.cluster.node(*node)?.process;
                // First: whatever becomes of the stop, the next start has the right time.
                process.set_variable("WAGGLE_CLOCK_OFFSET_MS", None);
                process.stop(STOP_MAX).await?;
                process.start()?;
            }
            Fault::GatewayKill { gateway } => self.cluster.gateway(*gateway)?.process.start()?,
            Fault::Decommission { node } => self.take_back(*node).await?,
            Fault::CancelledDecommission { node, .. } => self.start_unless_gone(*node).await?,
            _ => {}
        }
        Ok(())
    }

    /// Sets every wire to what all faults that go on make of it.
    fn bend(&self) {
        let (now, nodes) = (&self.active, self.cluster.shape.nodes);
        let elapsed_ms = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.cluster.set_wires(|from, to| {
            now.iter().fold(Wire::default(), |wire, active| {
                let age_ms = elapsed_ms.saturating_sub(active.planned.at_ms);
                let leader = active.leader.unwrap_or(0);
                bent(wire, &active.planned.fault, age_ms, leader, nodes, from, to)
            })
        });
    }

    /// Ends all that is active, starts what is dead, and makes every wire good.
    pub async fn heal(&mut self) -> Result<Instant> {
        while let Some(active) = self.active.pop() {
            self.end(active).await;
        }
        self.bend();
        for id in self.cluster.nodes.keys().copied().collect::<Vec<_>>() {
            let process = &mut self.cluster.node(id)?.process;
            process.resume()?;
            process.start()?;
        }
        for id in self.cluster.gateways.keys().copied().collect::<Vec<_>>() {
            self.cluster.gateway(id)?.process.start()?;
        }
        self.forgive_nobody();
        let healed = Instant::now();
        for peer in self.cluster.peers() {
            if matches!(peer, Peer::Node(id) if self.cluster.node(id)?.process.is_lost()) {
                continue;
            }
            self.cluster
                .until_alive(peer, READY_MAX)
                .await
                .context("after everything was healed")?;
        }
        Ok(healed)
    }

    /// Ends what a full disk excuses: its node has had time to say the last of it.
    fn forgive_nobody(&mut self) {
        for member in self.cluster.nodes.values_mut() {
            member.process.excuse_no_longer();
        }
    }

    pub fn save(&self, path: &Path) -> Result<()> {
        let mut text = String::new();
        for event in &self.events {
            text.push_str(&serde_json::to_string(event)?);
            text.push('\n');
        }
        std::fs::write(path, text).with_context(|| format!("write {}", path.display()))
    }
}
