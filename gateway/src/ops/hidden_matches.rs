//! Lets `waggle redaction scan` search the hidden words of turns, which no export has.

use waggle_domain::cluster::meta::KeyScopes;
use wire::transcripts_request::{Action, Scan};

use super::prelude::*;

const TURNS_MAX: usize = 100;

#[derive(Deserialize, JsonSchema)]
pub(super) struct CountMatches {
    /// A policy file with redaction rules. Rules of your own need admin:write
    policy: Text<BODY_BYTES_MAX>,
    transcript_ids: List<Id, TURNS_MAX>,
}

output! {
    pub(super) struct Counted {
        /// One entry for each turn and rule with a match.
        found: Vec<RuleMatches>,
    }
    pub(super) struct RuleMatches {
        transcript_id: String,
        rule: String,
        action: String,
        matches: u64,
    }
}

impl Operation for CountMatches {
    type Output = Counted;
    const TITLE: &str = "Count matches in turns";
    const DESCRIPTION: &str = "Count the matches of redaction rules in turns, including their hidden words.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let scan = Scan {
            policy: self.policy.0,
            turn_ids: self.transcript_ids.0.into_iter().map(Id::to_vec).collect(),
            is_administrator: cx.caller.scopes.contains(KeyScopes::ADMIN_WRITE),
        };
        let mut found = Vec::new();
        for one in super::transcripts::manage(cx, Action::Scan(scan)).await?.matches {
            found.push(RuleMatches {
                transcript_id: id(&one.turn_id),
                rule: one.rule,
                action: one.action,
                matches: one.matches,
            });
        }
        Ok(Reply::from(Counted { found }))
    }
}
