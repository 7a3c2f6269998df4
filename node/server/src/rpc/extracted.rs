//! Which of the statements that the rules found become memories. The others are still in their turns.

use waggle_domain::base::kind::Kind;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::MemoryAttributes;
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::graph::speaker;
use waggle_domain::state::command::{NewLink, NewMemory};
use waggle_language::extract::{Draft, DraftLink};
use waggle_recall::durability::{Rating, is_fragment};
use waggle_recall::episode::may_be_rule;
use waggle_recall::rank::Tuning;

use crate::call::Call;
use crate::error::CallError;
use crate::plan;

/// The memories that are kept, with their repeats marked, and the links among them.
pub(super) async fn select(
    call: &Call,
    scope: &Scope,
    (memories, links): (Vec<NewMemory>, Vec<DraftLink>),
    observed_at: Millis,
) -> Result<(Vec<NewMemory>, Vec<NewLink>), CallError> {
    let is_kept: Vec<bool> = memories
        .iter()
        .map(|new| is_worth_keeping(new, &call.engine.tuning))
        .collect();
    let position = |draft: usize| {
        let before = is_kept.iter().take(draft).filter(|is_kept| **is_kept).count();
        u32::try_from(before).ok().filter(|_| is_kept.get(draft) == Some(&true))
    };
    let links = links.into_iter().filter_map(|link| {
        let (source, target) = (position(link.source)?, position(link.target)?);
        Some(NewLink {
            source,
            target,
            ..super::observe::new_link(&link)?
        })
    });
    let links = links.collect();
    let kept = memories.into_iter().zip(&is_kept).filter(|(_, is_kept)| **is_kept);
    let kept = kept.map(|(new, _)| new).collect();
    Ok((
        plan::with_repeats(call, &scope.project_key(), kept, observed_at).await?,
        links,
    ))
}

/// Only clear cases go, because this is final; briefings are stricter. What ends or changes something always stays.
fn is_worth_keeping(new: &NewMemory, tuning: &Tuning) -> bool {
    let statement = &new.statement;
    let is_change = !statement.ends.is_empty() || statement.claims.iter().any(|claim| claim.change);
    if is_change
        || new.due.is_some()
        || !matches!(new.kind, Kind::Fact | Kind::Decision | Kind::Concept | Kind::Preference)
    {
        return true;
    }
    let rating = rating(new);
    match new.kind {
        _ if is_fragment(speaker::split(&new.content).1) => false,
        Kind::Fact => true,
        Kind::Concept => rating.durable >= tuning.task_durability || rating.task < 0.5,
        _ => rating.durable >= tuning.task_durability * tuning.task_durability,
    }
}

fn rating(new: &NewMemory) -> Rating {
    let vector = match &new.vector {
        VectorDraft::Ready(vector) => Some(vector),
        VectorDraft::Pending | VectorDraft::None => None,
    };
    Rating::of(speaker::split(&new.content).1, vector)
}

/// Whether a sentence of a prompt to a coding agent becomes a suggestion. One that ends an earlier decision always does.
pub(super) fn is_suggested(new: &Draft) -> bool {
    !new.statement.ends.is_empty() || may_be_rule(new.kind, &MemoryAttributes::from_tags(&new.tags), &new.content)
}
