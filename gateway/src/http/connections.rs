//! The places of a listener's connections. Clients that have stopped must not keep a caller out, so a full listener closes one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::body::Body;
use http_body_util::BodyExt as _;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

/// A new connection has this long to show its credential.
const GRACE: Duration = Duration::from_secs(1);
/// How often a listener whose connections are all busy looks for an idle one.
const POLL: Duration = Duration::from_millis(50);

pub(super) struct Connections {
    listener: &'static str,
    places: Arc<Semaphore>,
    open: Mutex<BTreeMap<u64, Arc<Activity>>>,
    count: AtomicU64,
}

/// What one connection is doing.
pub(super) struct Activity {
    state: Mutex<State>,
    displaced: CancellationToken,
}

struct State {
    requests: usize,
    has_credential: bool,
    opened: Instant,
    /// When it was opened, or last began or ended a request.
    since: Instant,
}

/// A connection's place, until this is dropped.
pub(super) struct Place {
    pub(super) activity: Arc<Activity>,
    connections: Arc<Connections>,
    number: u64,
    _permit: Option<OwnedSemaphorePermit>,
}

/// In a request's extensions: the client that waits for the response.
#[derive(Clone)]
pub(crate) struct Asker {
    activity: Arc<Activity>,
    /// Cancelled when nobody waits any more.
    pub(crate) gone: CancellationToken,
}

/// A request in progress, until this is dropped.
pub(super) struct Serving {
    activity: Arc<Activity>,
    _gone: DropGuard,
}

impl Connections {
    pub(super) fn new(listener: &'static str, most: usize) -> Arc<Self> {
        Arc::new(Self {
            listener,
            places: Arc::new(Semaphore::new(most)),
            open: Mutex::default(),
            count: AtomicU64::new(0),
        })
    }

    /// A place for a new connection. It waits only while every other one serves a caller with a credential.
    pub(super) async fn admit(self: &Arc<Self>) -> Place {
        let permit = loop {
            if self.places.available_permits() == 0 {
                self.displace_one();
            }
            if let Ok(permit) = tokio::time::timeout(POLL, Arc::clone(&self.places).acquire_owned()).await {
                break permit.ok();
            }
        };
        let state = State {
            requests: 0,
            has_credential: false,
            opened: Instant::now(),
            since: Instant::now(),
        };
        let activity = Arc::new(Activity {
            state: Mutex::new(state),
            displaced: CancellationToken::new(),
        });
        let number = self.count.fetch_add(1, Ordering::Relaxed);
        self.open.lock().insert(number, Arc::clone(&activity));
        Place {
            activity,
            connections: Arc::clone(self),
            number,
            _permit: permit,
        }
    }

    /// Closes the connection that has been idle longest, first among those without a credential. A request without one, such as
    /// a sign-in whose body never arrives, does not protect its connection for long.
    fn displace_one(&self) {
        let now = Instant::now();
        let mut open = self.open.lock();
        let mut candidates = Vec::new();
        for (number, activity) in open.iter() {
            let state = activity.state.lock();
            let is_stranger = !state.has_credential && now - state.opened >= GRACE;
            if is_stranger || (state.has_credential && state.requests == 0) {
                candidates.push((
                    !is_stranger,
                    state.requests > 0,
                    state.since,
                    *number,
                    state.has_credential,
                ));
            }
        }
        if let Some((.., number, has_credential)) = candidates.into_iter().min()
            && let Some(activity) = open.remove(&number)
        {
            activity.displaced.cancel();
            let credential = if has_credential { "true" } else { "false" };
            metrics::counter!("waggle_connections_displaced_total", "listener" => self.listener, "credential" => credential).increment(1);
        }
    }
}

impl Place {
    /// Ends when the connection must make room.
    pub(super) async fn lost(&self) {
        self.activity.displaced.cancelled().await;
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.connections.open.lock().remove(&self.number);
    }
}

impl Activity {
    pub(super) fn begin_request(self: &Arc<Self>) -> (Serving, Asker) {
        let mut state = self.state.lock();
        state.requests += 1;
        state.since = Instant::now();
        let asker = Asker {
            activity: Arc::clone(self),
            gone: CancellationToken::new(),
        };
        let serving = Serving {
            activity: Arc::clone(self),
            _gone: asker.gone.clone().drop_guard(),
        };
        (serving, asker)
    }
}

impl Asker {
    pub(super) fn note_credential(&self) {
        self.activity.state.lock().has_credential = true;
    }
}

impl Serving {
    /// A download is in progress for as long as its body is.
    pub(super) fn until_sent(self, body: Body) -> Body {
        // Unlike a mapping of the frames, this keeps the body's known length.
        Body::new(body.map_err(move |error| {
            let _held = &self;
            error
        }))
    }
}

impl Drop for Serving {
    fn drop(&mut self) {
        let mut state = self.activity.state.lock();
        state.requests -= 1;
        state.since = Instant::now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Admits another connection, and returns the position of the one that had to go for it.
    async fn displaced(connections: &Arc<Connections>, places: &mut Vec<Place>) -> usize {
        let leave = async {
            let lost = places.iter().map(|place| Box::pin(place.lost()));
            let (_, at, _) = futures::future::select_all(lost).await;
            places.remove(at);
            at
        };
        let (new, at) = tokio::join!(connections.admit(), leave);
        places.push(new);
        at
    }

    #[tokio::test]
    async fn the_longest_idle_connection_goes_and_first_one_without_a_credential() {
        let connections = Connections::new("test", 4);
        let mut places = Vec::new();
        for _ in 0..4 {
            places.push(connections.admit().await);
        }
        let (_busy, asker) = places[0].activity.begin_request();
        asker.note_credential();
        for at in [1, 2] {
            places[at].activity.begin_request().1.note_credential();
        }
        for (place, age) in places.iter().zip([5, 3, 4, 2]) {
            let mut state = place.activity.state.lock();
            state.since -= age * GRACE;
            state.opened -= age * GRACE;
        }
        assert_eq!(displaced(&connections, &mut places).await, 3);
        // The new one has had no time to show a credential.
        assert_eq!(displaced(&connections, &mut places).await, 2);
        assert!(!asker.gone.is_cancelled());
    }

    #[tokio::test]
    async fn a_callers_request_keeps_its_place_until_its_response_has_gone() {
        let connections = Connections::new("test", 1);
        let mut places = vec![connections.admit().await];
        let (serving, asker) = places[0].activity.begin_request();
        asker.note_credential();
        let body = serving.until_sent(Body::from("whole"));
        assert_eq!(hyper::body::Body::size_hint(&body).exact(), Some(5));
        assert!(tokio::time::timeout(2 * POLL, connections.admit()).await.is_err());
        drop(body);
        assert!(asker.gone.is_cancelled());
        assert_eq!(displaced(&connections, &mut places).await, 0);
    }
}
