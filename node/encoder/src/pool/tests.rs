//! Order, bounds and endings of the queue, with the real encoder.

use super::*;

fn pool(threads: usize, queue_texts_max: usize) -> EncoderPool {
    let encoder = Arc::new(Encoder::embedded().expect("the embedded model loads"));
    EncoderPool::start(encoder, threads, queue_texts_max)
}

fn texts(count: usize, text: &str) -> Vec<Divided> {
    (0..count).map(|index| format!("{text} {index}").into()).collect()
}

/// Holds the only thread of a pool at its next text for as long as the guard lives.
fn stall(pool: &EncoderPool) -> impl Sized + '_ {
    pool.0.shared.encoder.spare.lock()
}

#[test]
fn a_batch_comes_back_in_order_whatever_thread_did_it() {
    let pool = pool(2, 100);
    let batch = texts(9, "the ferry comes in at");
    let alone = Vec::from_iter((0..9).map(|index| pool.encoder().embed(&format!("the ferry comes in at {index}"))));
    let receiver = pool
        .submit(&Flow::default(), Priority::Write, batch)
        .expect("there is room");
    assert_eq!(receiver.wait_blocking(), Ok(alone));
    assert_eq!(pool.queue_length(), 0);
    assert_eq!(pool.estimated_wait(&Flow::default(), 0), Duration::ZERO);
    let empty = pool
        .submit(&Flow::default(), Priority::Query, Vec::new())
        .expect("there is room");
    assert_eq!(empty.wait_blocking(), Ok(Vec::new()));
}

/// The positions of these texts, in the order in which they are embedded.
fn order(texts: &[(&str, &str, Priority)]) -> Vec<usize> {
    let mut queue = Queue::default();
    for (index, &(tenant, key, priority)) in texts.iter().enumerate() {
        let batch = Arc::new(Mutex::new(Batch {
            done: Vec::new(),
            missing: 0,
            answer: None,
        }));
        queue.push(
            &Flow::new(tenant, key),
            Text {
                batch,
                index,
                text: String::new().into(),
                priority,
                tokens: 1,
            },
        );
    }
    std::iter::from_fn(|| queue.next()).map(|text| text.index).collect()
}

#[test]
fn queries_go_before_writes_that_came_first() {
    let priorities = [
        Priority::Late,
        Priority::Write,
        Priority::Write,
        Priority::Query,
        Priority::Query,
    ];
    assert_eq!(order(&priorities.map(|priority| ("a", "x", priority))), [3, 4, 1, 2, 0]);
}

#[test]
fn a_flood_of_queries_holds_up_no_other_tenant_or_key() {
    for (ours, ahead) in [
        (("b", "x", Priority::Query), 1),
        (("a", "y", Priority::Query), 1),
        (("b", "x", Priority::Write), 1),
        (("b", "x", Priority::Late), LATE_AFTER),
    ] {
        let mut texts = vec![("a", "x", Priority::Query); 100];
        texts.push(ours);
        assert_eq!(order(&texts)[ahead], 100, "{ours:?}");
    }
}

#[test]
fn a_flood_leaves_others_room_and_time_for_their_vectors() {
    let pool = pool(1, 100);
    let _stalled = stall(&pool);
    let noisy = Flow::new("a", "x");
    let quiet = Flow::new("a", "y");
    let _flood = pool
        .submit(&noisy, Priority::Query, texts(60, "ferry"))
        .expect("there is room");
    assert!(pool.submit(&noisy, Priority::Query, texts(1, "ferry")).is_err());
    assert!(10 * pool.estimated_wait(&quiet, 5) < pool.estimated_wait(&noisy, 5));
    assert!(pool.submit(&quiet, Priority::Write, texts(1, "tug")).is_ok());
}

#[test]
fn a_full_queue_refuses_the_whole_batch_and_says_how_full_it_is() {
    let pool = pool(1, 4);
    let stalled = stall(&pool);
    let first = pool
        .submit(&Flow::default(), Priority::Write, texts(3, "first"))
        .expect("there is room");
    let before = pool.estimated_wait(&Flow::default(), 0);
    assert!(before > Duration::ZERO);
    assert!(pool.estimated_wait(&Flow::default(), 40) > before);
    let refused = pool.submit(&Flow::default(), Priority::Query, texts(4, "second"));
    let refused = refused.expect_err("three or two wait already");
    assert_eq!((refused.refused, refused.queue_texts_max), (4, 4));
    assert!((2..=3).contains(&refused.waiting));
    drop(stalled);
    assert_eq!(first.wait_blocking().map(|done| done.len()), Ok(3));
}

#[test]
fn shutdown_answers_those_who_wait_and_those_who_come_later() {
    let pool = pool(1, 100);
    let stalled = stall(&pool);
    let waiting = pool
        .submit(&Flow::default(), Priority::Write, texts(50, "text"))
        .expect("there is room");
    pool.0.close();
    drop(stalled);
    pool.shutdown();
    assert_eq!(waiting.wait_blocking(), Err(PoolStopped));
    let late = pool
        .submit(&Flow::default(), Priority::Query, texts(1, "late"))
        .expect("nothing is full");
    assert_eq!(late.wait_blocking(), Err(PoolStopped));
    assert_eq!(pool.queue_length(), 0);
    pool.shutdown();
}

#[test]
fn a_receiver_that_went_away_costs_no_encoding() {
    let pool = pool(1, 100);
    let stalled = stall(&pool);
    let gone = pool
        .submit(&Flow::default(), Priority::Write, texts(50, "nobody wants this"))
        .expect("there is room");
    let last = pool
        .0
        .shared
        .queue
        .lock()
        .awaited
        .items_of(&Flow::default())
        .last()
        .map(|text| Arc::clone(&text.batch));
    let batch = last.expect("one thread cannot hold all of them");
    drop(gone);
    drop(stalled);
    let next = pool
        .submit(&Flow::default(), Priority::Write, texts(1, "but this"))
        .expect("there is room");
    assert_eq!(next.wait_blocking().map(|done| done.len()), Ok(1));
    // At most the text that was in hand when the receiver went.
    assert!(batch.lock().done.iter().flatten().count() <= 1);
}

#[test]
fn the_threads_end_with_the_last_handle() {
    let pool = pool(2, 100);
    let shared = Arc::clone(&pool.0.shared);
    let threads = std::mem::take(&mut *pool.0.threads.lock());
    let second = pool.clone();
    drop(pool);
    assert!(!shared.queue.lock().closed);
    drop(second);
    for thread in threads {
        thread.join().expect("an encoder thread ends in order");
    }
}
