//! Finds the turns of an episode, and decides what may be extracted from one.

use waggle_domain::base::id::TurnId;
use waggle_domain::base::kind::{Kind, Role};
use waggle_domain::graph::episode::{Activity, CODING_CLIENTS};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::dialogue::is_explicit;
use waggle_language::fragment::is_fragment;

use crate::durability::Rating;
use crate::index::TenantIndex;

/// Positions on each side of a turn in which the rest of its episode is looked for.
const REACH: u32 = 16;
/// Durability from which a sentence of a prompt counts as plainly stated.
const STATED_DURABILITY: f32 = 0.6;

/// Whether a hook or a log import stored the turn. `observe_conversation` may use the same agent IDs.
pub fn is_of_episode(rows: TenantRows<'_>, turn: &Turn) -> bool {
    CODING_CLIENTS.contains(&turn.scope.agent_id.as_str()) && rows.message_of(turn.id).is_some()
}

/// The activity of the episode that a turn belongs to.
pub fn activity_of(rows: TenantRows<'_>, turn: &Turn) -> Option<Activity> {
    if !CODING_CLIENTS.contains(&turn.scope.agent_id.as_str()) {
        return None;
    }
    let mut is_answered = false;
    for (_, id) in rows.turns_from(
        &turn.scope.project_key(),
        &turn.scope.session_id,
        turn.turn_index,
        REACH as usize,
    ) {
        match rows.turn_row(id)?.role {
            Role::Tool => return Activity::parse(&rows.turn(id)?.text),
            Role::User if is_answered => break,
            role => is_answered |= role == Role::Assistant,
        }
    }
    None
}

/// Whether an extracted sentence is a user's rule, decision or preference that makes sense alone and outlasts its task.
pub fn is_plainly_stated(kind: Kind, tags: &[String], content: &str, rating: Rating) -> bool {
    let has = |tag: &str| tags.iter().any(|own| own == tag);
    let is_rule = has("constraint") || has("requirement");
    has("speaker:user")
        && (is_rule || matches!(kind, Kind::Decision | Kind::Preference))
        && is_explicit(content)
        && !is_fragment(content)
        && rating.durable >= STATED_DURABILITY
}

#[derive(Clone, Copy)]
pub(crate) struct Episode {
    /// Its first turn, which identifies it.
    pub(crate) start: TurnId,
    pub(crate) prompt: Option<TurnId>,
    pub(crate) answer: Option<TurnId>,
}

impl Episode {
    /// `None` for a turn that no coding client wrote. What a user adds before the answer belongs to the same episode.
    pub(crate) fn of(index: &TenantIndex, id: TurnId) -> Option<Self> {
        let position = index.coding_turn(id)?.turn_index;
        let near = index.turns_near(id, position.saturating_sub(REACH)..=position.saturating_add(REACH));
        // After an erasure, the turns on the two sides of the gap do not belong together.
        let mut episodes = near.chunk_by(|a, b| (a.is_by_user || !b.is_by_user) && a.turn_index + 1 == b.turn_index);
        let turns = episodes.find(|turns| turns.iter().any(|turn| turn.id == id))?;
        let first = turns.first()?;
        Some(Self {
            start: first.id,
            prompt: first.is_by_user.then_some(first.id),
            answer: turns
                .iter()
                .rfind(|turn| !turn.is_by_user && !turn.is_by_tool)
                .map(|turn| turn.id),
        })
    }
}
