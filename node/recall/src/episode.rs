//! Finds the turns of an episode, and decides what may be extracted from one.

use waggle_domain::base::id::TurnId;
use waggle_domain::base::kind::{Kind, Role};
use waggle_domain::graph::attributes::{MemoryAttributes, Provenance};
use waggle_domain::graph::episode::{Activity, CODING_CLIENTS};
use waggle_domain::graph::transcript::{Session, Turn};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::dialogue::{is_explicit, is_for_now, subject_size};
use waggle_language::extract::secrets::masked;
use waggle_language::fragment::is_fragment;
use waggle_language::passage::PassageFinder;

use crate::durability::Rating;
use crate::index::{IndexedTurn, TenantIndex};

/// Positions on each side of a turn in which the rest of its episode is looked for.
const REACH: u32 = 16;
/// The start of a turn in which a title is looked for.
const TITLED_BYTES_MAX: usize = 4_000;
/// Durability from which a sentence of a prompt counts as plainly stated.
const STATED_DURABILITY: f32 = 0.6;

/// Whether a hook or a log import stored the turn. `observe_conversation` may use the same agent IDs.
pub fn is_of_episode(rows: TenantRows<'_>, turn: &Turn) -> bool {
    rows.is_of_episode(turn)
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
            Role::Tool => return Activity::parse(&crate::turns::read(rows, id)?.text),
            Role::User | Role::System if is_answered => break,
            role => is_answered |= role == Role::Assistant,
        }
    }
    None
}

/// A conversation's title and its turn: the first line of a prompt that names some work, or else of an answer.
pub fn title_of(rows: TenantRows<'_>, project_key: &str, session: &str) -> Option<(TurnId, String)> {
    let ids = rows.turns_of_session(project_key, session, REACH as usize);
    let titled = |roles: &[Role]| {
        ids.iter().find_map(|(_, id)| {
            let turn = rows.turn_row(*id).filter(|turn| roles.contains(&turn.role))?;
            let text = crate::turns::read(rows, turn.id)?.text;
            let text = masked(&text[..text.floor_char_boundary(TITLED_BYTES_MAX)]).to_string();
            let lines = text
                .split("```")
                .next()?
                .lines()
                .map(|line| line.trim().trim_start_matches(['#', ' ']));
            let is_prose = |line: &&str| !line.starts_with(['|', '{', '[', '<', '>']);
            let mut named = lines.filter(is_prose).filter(|line| subject_size(line) >= 2);
            // "Implement the following plan:" only announces the subject.
            let line = named
                .clone()
                .find(|line| !line.ends_with(':'))
                .or_else(|| named.next())?;
            Some((
                *id,
                PassageFinder::default().excerpt(line, Session::TITLE_BYTES_MAX - '…'.len_utf8()),
            ))
        })
    };
    titled(&[Role::User, Role::System]).or_else(|| titled(&[Role::Assistant]))
}

/// Whether an extracted sentence is a user's rule, decision or preference that makes sense alone and outlasts its task.
pub(crate) fn is_plainly_stated(kind: Kind, attributes: &MemoryAttributes, content: &str, rating: Rating) -> bool {
    may_be_rule(kind, attributes, content) && rating.durable >= STATED_DURABILITY
}

/// Whether an extracted sentence is worded as a user's rule, decision or preference. Only a model or a person can tell if it lasts.
pub fn may_be_rule(kind: Kind, attributes: &MemoryAttributes, content: &str) -> bool {
    attributes.has(Provenance::User)
        && (attributes.is_binding(kind) || kind == Kind::Decision)
        && is_explicit(content)
        && !is_fragment(content)
        && !is_for_now(content)
}

#[derive(Clone, Copy)]
pub(crate) struct Episode {
    /// Its first turn, which identifies it.
    pub(crate) start: TurnId,
    pub(crate) prompt: Option<TurnId>,
    pub(crate) answer: Option<TurnId>,
    /// Its first turn of a tool.
    pub(crate) activity: Option<TurnId>,
}

impl Episode {
    /// `None` for a turn that no coding client wrote. What a user adds before the answer belongs to the same episode.
    pub(crate) fn of(index: &TenantIndex, id: TurnId) -> Option<Self> {
        index.coding_turn(id)?;
        // After an erasure, the turns on the two sides of the gap do not belong together.
        let turns = index.turns_joined(id, REACH, |a, b| {
            (a.is_prompt || !b.is_prompt) && a.turn_index + 1 == b.turn_index
        });
        let first = turns.first()?;
        // A short turn after a long one, or after the activity, is a remark on a background task.
        let is_answer = |turn: &&IndexedTurn| !turn.is_prompt && !turn.is_by_tool;
        let before_activity = turns
            .iter()
            .take_while(|turn| !turn.is_by_tool)
            .filter(is_answer)
            .last();
        let answers = turns.iter().filter(is_answer);
        let long = answers.clone().rfind(|turn| turn.is_long);
        Some(Self {
            start: first.id,
            activity: turns.iter().find(|turn| turn.is_by_tool).map(|turn| turn.id),
            prompt: first.is_prompt.then_some(first.id),
            answer: long
                .or(before_activity)
                .or(answers.clone().next_back())
                .map(|turn| turn.id),
        })
    }
}
