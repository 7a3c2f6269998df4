//! Briefings without a process.

use waggle_recall::briefing::{compose, page};
use waggle_recall::pipeline::Request;

use crate::tenant::{NOW, Tenant};

#[test]
fn an_answered_question_stays_out() {
    let mut tenant = Tenant::new();
    tenant.say(
        2,
        "Should we use Kafka for the event bus?",
        "No, the volume is too small.",
    );
    tenant.say(1, "Should we use Redis for the cache?", "");
    let briefing = tenant.read(None, |source| {
        compose(source, &Request::new("", NOW), &[], Default::default()).briefing
    });
    let has = |word: &str| briefing.memories.iter().any(|memory| memory.content.contains(word));
    assert_eq!((has("Kafka"), has("Redis")), (false, true));
}

#[test]
fn a_sentence_from_a_peers_coding_conversation_is_a_suggestion() {
    for (agent, is_line) in [("claude-code", false), ("shop", true)] {
        let mut tenant = Tenant::new();
        (tenant.author, tenant.agent) = ("site:paris/key:a", agent);
        tenant.say(1, "Never use emoji in commit messages.", "Understood.");
        tenant.read(None, |source| {
            let request = Request::new("", NOW);
            let page = page(source, &request, "", true);
            let counts = (page.lines.len(), page.suggestions(source, &request).0.len());
            assert_eq!(counts, (usize::from(is_line), usize::from(!is_line)), "{agent}");
        });
    }
}
