//! A wide-area network on loopback: UDP relays with loss, delay and one-way cuts.

use std::collections::hash_map::{Entry, HashMap};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::texts::Dice;

/// Packets in flight per direction. More are dropped, as by a router.
const QUEUE_MAX: usize = 8_192;

#[derive(Clone, Copy, Debug, Default)]
pub struct Faults {
    /// In each direction.
    pub delay: Duration,
    /// Percent lost on the way to the listener, and on the way back.
    pub loss: [u64; 2],
}

/// Relays that share one set of faults. They end when this is dropped.
#[derive(Default)]
pub struct Wan {
    faults: watch::Sender<Faults>,
    relays: JoinSet<Result<()>>,
}

impl Wan {
    pub fn set(&self, faults: Faults) {
        self.faults.send_replace(faults);
    }

    /// An address that leads to `listener`.
    pub async fn relay(&mut self, listener: SocketAddr) -> Result<String> {
        let (front, faults) = (Arc::new(UdpSocket::bind("127.0.0.1:0").await?), self.faults.subscribe());
        let address = front.local_addr()?.to_string();
        self.relays.spawn(async move {
            let (mut flows, mut tasks, mut packet) = (HashMap::new(), JoinSet::new(), vec![0; 65_536]);
            loop {
                let (length, dialer) = front.recv_from(&mut packet).await?;
                let forward = match flows.entry(dialer) {
                    Entry::Occupied(flow) => flow.into_mut(),
                    Entry::Vacant(flow) => {
                        let back = Arc::new(UdpSocket::bind("127.0.0.1:0").await?);
                        let forward = Way::new(&mut tasks, Arc::clone(&back), listener, faults.clone(), 0);
                        let mut reverse = Way::new(&mut tasks, Arc::clone(&front), dialer, faults.clone(), 1);
                        tasks.spawn(async move {
                            let mut packet = vec![0; 65_536];
                            while let Ok((length, _)) = back.recv_from(&mut packet).await {
                                reverse.send(&packet[..length]);
                            }
                        });
                        flow.insert(forward)
                    }
                };
                forward.send(&packet[..length]);
            }
        });
        Ok(address)
    }
}

struct Way {
    queue: mpsc::Sender<(Instant, Vec<u8>)>,
    faults: watch::Receiver<Faults>,
    direction: usize,
    dice: Dice,
}

impl Way {
    fn new(
        tasks: &mut JoinSet<()>,
        socket: Arc<UdpSocket>,
        to: SocketAddr,
        faults: watch::Receiver<Faults>,
        direction: usize,
    ) -> Self {
        let (queue, mut queued) = mpsc::channel::<(Instant, Vec<u8>)>(QUEUE_MAX);
        tasks.spawn(async move {
            while let Some((due, packet)) = queued.recv().await {
                sleep_until(due).await;
                let _ = socket.send_to(&packet, to).await;
            }
        });
        Self {
            queue,
            faults,
            direction,
            dice: Dice::new(tasks.len() as u64),
        }
    }

    fn send(&mut self, packet: &[u8]) {
        let faults = *self.faults.borrow();
        if self.dice.below(100) >= faults.loss[self.direction] {
            let _ = self.queue.try_send((Instant::now() + faults.delay, packet.to_vec()));
        }
    }
}
