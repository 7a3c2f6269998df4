//! Counts the matches of redaction rules in turns with hidden words, which no export carries. Only counts leave the node.

use waggle_config::policy_file::{self, Owner};
use waggle_domain::governance::policy::{Policies, Policy};
use waggle_domain::governance::projects::PolicyView;
use waggle_formats::redaction::Pass;
use waggle_proto::wire::transcripts_reply::RuleMatches;
use waggle_proto::wire::transcripts_request::Scan;

use super::erasure::trash;
use super::transcripts::turn_id;
use crate::call::{Call, ReadAccess};
use crate::error::CallError;

pub(super) async fn count(call: &Call, scan: Scan) -> Result<Vec<RuleMatches>, CallError> {
    let file = policy_file::parse(&scan.policy, Owner::Cluster);
    let file = file.map_err(|problems| CallError::invalid("policy", problems.join("; ")))?;
    // With a pattern of one's own, the counts would spell out any hidden word.
    let mut entries = file.policy.texts.values().flat_map(|lists| lists.values().flatten());
    if !scan.is_administrator && entries.any(|entry| entry.contains('=')) {
        let why = "searching hidden words with rules of your own needs the scope admin:write";
        return Err(CallError::rejected("authorization_failed", why));
    }
    let view = PolicyView::new(Policies {
        tenant: Policy::default(),
        cluster: file.policy,
    });
    let mut ids = Vec::new();
    for id in &scan.turn_ids {
        ids.push(turn_id("transcript_ids", id)?);
    }
    let (caller, deleted) = (call.clone(), ids.clone());
    let whole = call.with_access(ReadAccess::WholeTenant);
    let in_trash = whole.read(move |_, rows| {
        let listed = |id| trash::listed_turn(&caller, rows, id, scan.is_administrator);
        Ok(Vec::from_iter(deleted.into_iter().filter_map(listed)))
    });
    let in_trash = in_trash.await?;
    call.read(move |_, rows| {
        let mut found = Vec::new();
        for mut turn in ids.into_iter().filter_map(|id| rows.turn(id)).chain(in_trash) {
            let mut pass = Pass::for_report(&view);
            pass.text(&turn.scope.project, "text", &mut turn.text)?;
            for ((rule, action), matches) in pass.counts() {
                found.push(RuleMatches {
                    turn_id: turn.id.bytes().to_vec(),
                    rule: (*rule).to_owned(),
                    action: action.word().to_owned(),
                    matches: *matches,
                });
            }
        }
        Ok(found)
    })
    .await
}
