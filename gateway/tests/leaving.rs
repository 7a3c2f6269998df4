//! How a gateway ends behind a balancer: it says that it leaves, serves on for a while and ends each connection with an answer,
//! and only then refuses new ones. Spoken here byte by byte, as a balancer passes it on.

use std::time::Duration;

use http::Method;
use waggle_domain::cluster::meta::KeyScopes;

use crate::support::Running;
use crate::support::connection::Connection;

const LEAVE_TIME: Duration = Duration::from_secs(5);

#[tokio::test]
async fn who_leaves_serves_on_and_ends_connections_with_an_answer() {
    let gateway = Running::start_with(|options| options.leave_time = LEAVE_TIME).await;
    let key = gateway.key(KeyScopes::GRAPH_READ);
    let (mut idle, mut second) = (
        Connection::open(gateway.public).await.unwrap(),
        Connection::open(gateway.public).await.unwrap(),
    );
    for connection in [&mut idle, &mut second] {
        let head = connection.ping(&key).await.unwrap();
        assert!(
            head.starts_with("http/1.1 200") && !head.contains("connection: close"),
            "{head}"
        );
    }

    gateway.shutdown.cancel();
    let mut ready = 200;
    for _ in 0..100 {
        let asked = gateway.request(Method::GET, "/readyz", None).body(Default::default());
        ready = gateway.send(asked.unwrap()).await.status.as_u16();
        if ready == 503 {
            break;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert_eq!(ready, 503, "a balancer that asks goes elsewhere");

    // A connection that was idle is not cut under a call that is on its way; the answer ends it.
    let head = idle.ping(&key).await.unwrap();
    assert!(
        head.starts_with("http/1.1 200") && head.contains("connection: close"),
        "{head}"
    );
    assert!(idle.has_ended().await);
    // One that a balancer opens before it has noticed is served, too.
    let mut late = Connection::open(gateway.public).await.unwrap();
    let head = late.ping(&key).await.unwrap();
    assert!(
        head.starts_with("http/1.1 200") && head.contains("connection: close"),
        "{head}"
    );

    // In the end what is idle ends, and nothing is accepted.
    assert!(second.has_ended().await);
    let refused = Connection::open(gateway.public).await;
    assert!(refused.is_err(), "somebody still listens");
}

/// A machine that vanishes after it has connected sends nothing, not even an end: its place must not be lost for ever.
#[tokio::test]
async fn who_connects_and_says_nothing_loses_the_connection() {
    let idle_time = Duration::from_secs(3);
    let gateway = Running::start_with(|options| options.public.idle_time = idle_time).await;
    let key = gateway.key(KeyScopes::GRAPH_READ);
    let mut silent = Connection::open(gateway.public).await.unwrap();
    let mut asked = Connection::open(gateway.public).await.unwrap();
    asked.ping(&key).await.unwrap();
    assert!(silent.has_ended().await && asked.has_ended().await);
}
