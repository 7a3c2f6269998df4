//! Briefings without a process.

use waggle_recall::briefing::compose;
use waggle_recall::pipeline::Request;

use crate::tenant::{NOW, Tenant};

#[test]
fn an_answered_question_stays_out_while_the_index_loads() {
    let mut tenant = Tenant::new();
    tenant.say(
        2,
        "Should we use Kafka for the event bus?",
        "No, the volume is too small.",
    );
    tenant.say(1, "Should we use Redis for the cache?", "");
    for is_partial in [false, true] {
        let briefing = tenant.read(None, is_partial, |source| compose(source, &Request::new("", NOW), &[]));
        let has = |word: &str| briefing.memories.iter().any(|memory| memory.content.contains(word));
        assert_eq!((has("Kafka"), has("Redis")), (false, true), "partial: {is_partial}");
    }
}
