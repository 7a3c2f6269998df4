//! The errors that recur in several conversations. They are derived from the episodes that the reader may see, and never stored.

mod attempt;
mod groups;

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};
use waggle_domain::base::id::{Item, MemoryId, TurnId};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::episode::{ExplainedActivity, REPLACES_FAILURES, failure_metadata};

use crate::index::{Items, metadata_tags};
use crate::pipeline::{Request, Source, activities, newest};
pub(super) use attempt::Attempt;

/// Activities with a failure that are examined, and as many with a success.
const ACTIVITIES_MAX: usize = 400;
/// Failures that are listed, and as many hidden ones.
const SHOWN_MAX: usize = 8;

/// An error that several conversations have met.
#[derive(Debug)]
pub struct RecurringFailure {
    /// A hash of the error without its numbers, IDs and directories.
    pub id: String,
    /// The activity that is quoted.
    pub turn: TurnId,
    /// The start of the command, or the tool.
    pub command: String,
    /// An excerpt.
    pub error: String,
    /// What the agent said next, if two conversations agree on that.
    pub explanation: String,
    /// How many have met it.
    pub conversations: usize,
    /// When it last occurred.
    pub at: Millis,
    /// The memory by which somebody has hidden or replaced it.
    pub hidden_by: Option<MemoryId>,
}

/// Most frequent first.
pub fn recurring_failures(source: Source<'_>, request: &Request) -> Vec<RecurringFailure> {
    let mut listing = request.clone();
    (listing.items, listing.limit) = (Items::Both, ACTIVITIES_MAX);
    let listed = activities(source, &listing);
    let attempts: Vec<_> = listed
        .iter()
        .map(|one| super::memo::attempts(source.rows, one.turn))
        .collect();
    let episodes = listed.iter().zip(&attempts).map(|(one, attempts)| groups::Episode {
        conversation: one.conversation,
        days: request.now.0.saturating_sub(one.at.0) as f32 / Millis::DAY as f32,
        attempts: attempts.as_deref().unwrap_or_default(),
    });
    let groups = groups::recurring(&Vec::from_iter(episodes));
    let replacements = if groups.is_empty() {
        Vec::new()
    } else {
        replacements(source, request)
    };
    let (mut counts, mut quoted) = ([0; 2], BTreeSet::new());
    let failure = |group: groups::Group| {
        let id = format!("{:012x}", group.error >> 16);
        let [_, member] = failure_metadata(&id);
        let hidden_by = replacements
            .iter()
            .find(|(_, members)| members.contains_key(&member))
            .map(|(id, _)| *id);
        let count = &mut counts[usize::from(hidden_by.is_some())];
        if *count == SHOWN_MAX {
            return None;
        }
        let turn = listed[group.episode].turn.id;
        let activity = ExplainedActivity::parse(&crate::turns::read(source.rows, turn)?.text)?;
        let [command, error, explanation] = attempt::quote(&activity, group.position, group.is_explained)?;
        let is_new = quoted.insert((error.clone(), explanation.clone()));
        *count += usize::from(is_new);
        let (conversations, at) = (group.conversations, listed[group.latest].at);
        is_new.then_some(RecurringFailure {
            id,
            turn,
            command,
            error,
            explanation,
            conversations,
            at,
            hidden_by,
        })
    };
    groups.into_iter().filter_map(failure).collect()
}

/// The memories that stand for failures, also ended ones, with their metadata.
fn replacements(source: Source<'_>, request: &Request) -> Vec<(MemoryId, Map<String, Value>)> {
    let mut listing = request.clone();
    (listing.items, listing.limit, listing.include_invalidated) = (Items::Memories, usize::MAX, true);
    listing.tags = metadata_tags(&json!({REPLACES_FAILURES: true}).to_string());
    let read = |item| match item {
        Item::Memory(id) => Some((id, serde_json::from_str(&source.rows.memory(id)?.metadata).ok()?)),
        Item::Turn(_) => None,
    };
    newest(source, &listing).into_iter().filter_map(read).collect()
}
