//! Links a rule or fact that an agent stores to the prompt that caused it. An agent's call does not name its conversation, so the two meet by
//! author, time and meaning, when the later of them arrives. Both are stored by then, so a failure only leaves the link out.

use std::ops::Range;
use std::sync::Arc;

use waggle_domain::base::id::{Item, MemoryId, TurnId};
use waggle_domain::base::kind::Role;
use waggle_domain::base::order::Order as _;
use waggle_domain::base::owner::person_of;
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::Audience;
use waggle_domain::graph::memory::{Evidence, Memory, Vector};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::graph::transcript::storage::{ChangeTurns, TurnChange, TurnLink};
use waggle_domain::state::command::{Command, Entry, TenantCommand};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::dialogue::is_question;
use waggle_language::fragment::sentences;
use waggle_language::quotation::{is_mostly_kept, typed};
use waggle_language::wording::Wording;
use waggle_recall::briefing::{is_suggestion, stored_since};

use super::lines::{recent_turns, similarity, wait_for_index, wait_for_vector, with_project};
use crate::call::{Call, ReadAccess};
use crate::error::CallError;
use crate::plan;

/// The similarity that a sentence needs if the rule was stored during its episode, and if it was stored after it.
const DURING_MIN: f32 = 0.4;
const AFTER_MIN: f32 = 0.55;
/// A fact is often what the agent found out for a task, so it must say nearly the same as the sentence.
const FACT_MIN: f32 = 0.75;
/// How far a laptop's clock may be behind.
pub(super) const SKEW_MAX: i64 = 5 * 60 * Millis::SECOND;
/// The caller's last prompts that a new rule is compared with.
const PROMPTS_MAX: usize = 3;
/// The rules of one episode that are linked.
const RULES_MAX: usize = 16;
/// The sentences of one prompt that are embedded: those that share the most words with the rule.
const SENTENCES_MAX: usize = 8;
const EVIDENCE_MAX: usize = 16;

struct Rule {
    memory: Memory,
    vector: Option<Vector>,
}

impl Rule {
    fn new(rows: TenantRows<'_>, memory: Memory) -> Self {
        let vector = rows.vector(Item::Memory(memory.id));
        Self { memory, vector }
    }

    async fn similarity(&self, call: &Call, text: &str) -> f32 {
        let vector = match self.vector {
            Some(_) => wait_for_vector(call, text.to_owned()).await,
            None => None,
        };
        let by_meaning = similarity((text, vector.as_ref()), (&self.memory.content, self.vector.as_ref()));
        by_meaning.max(self.shared_words(text))
    }

    fn shared_words(&self, text: &str) -> f32 {
        similarity((text, None), (&self.memory.content, None))
    }
}

struct Prompt {
    turn: Turn,
    /// Those that its user typed.
    sentences: Vec<Range<usize>>,
    /// The passages of its open suggestions.
    suggestions: Vec<Range<usize>>,
    /// Those of its other memories.
    settled: Vec<Range<usize>>,
}

impl Prompt {
    fn read(rows: TenantRows<'_>, id: TurnId) -> Option<Self> {
        let turn = waggle_recall::turns::read(rows, id)?;
        let own = typed(&turn.text);
        let mut prompt = Self {
            sentences: sentences(&turn.text),
            suggestions: Vec::new(),
            settled: Vec::new(),
            turn,
        };
        prompt
            .sentences
            .retain(|sentence| is_mostly_kept(&own, sentence.clone()));
        for memory in prompt.turn.memories.iter().filter_map(|id| rows.memory(*id)) {
            let spans = rows
                .evidence_of(&memory, EVIDENCE_MAX)
                .into_iter()
                .filter_map(|(_, one)| one.turn);
            let passages = spans
                .filter(|span| span.turn == id)
                .map(|span| span.start as usize..span.end as usize);
            if memory.valid_to.is_none() && is_suggestion(rows, &memory) {
                prompt.suggestions.extend(passages);
            } else {
                prompt.settled.extend(passages);
            }
        }
        Some(prompt)
    }

    /// The passage that is nearest to a rule, with its similarity.
    async fn passage_for(&self, call: &Call, rule: &Rule) -> Option<(f32, Range<usize>)> {
        let text = |range: &Range<usize>| self.turn.text.get(range.clone()).unwrap_or_default();
        let mut candidates = Vec::from_iter(self.sentences.iter().map(|one| (rule.shared_words(text(one)), one)));
        // An agent that miscopies a number deletes its note later, which would hide the user's right number as the note's evidence.
        let stored = Wording::of(&rule.memory.content);
        candidates.retain(|(_, one)| !Wording::of(text(one)).changes_a_number_of(&stored));
        candidates.order_by(|a, b| b.0.total_cmp(&a.0));
        candidates.truncate(SENTENCES_MAX);
        let scoring = candidates.iter().map(|(_, one)| rule.similarity(call, text(one)));
        let scores = futures::future::join_all(Vec::from_iter(scoring)).await;
        let (score, (_, sentence)) = scores.into_iter().zip(candidates).max_by(|a, b| a.0.total_cmp(&b.0))?;

        // One sentence can state two rules, and then the other stays a suggestion.
        let clauses = Vec::from_iter(
            self.suggestions
                .iter()
                .filter(|clause| overlap(clause, sentence))
                .take(SENTENCES_MAX),
        );
        if clauses.len() < 2 {
            return Some((score, sentence.clone()));
        }
        let mut near = Vec::new();
        for clause in &clauses {
            if rule.similarity(call, text(clause)).await >= DURING_MIN {
                near.push(*clause);
            }
        }
        if near.len() == clauses.len() {
            return Some((score, sentence.clone()));
        }
        let start = near.iter().map(|clause| clause.start).min()?;
        let end = near.iter().map(|clause| clause.end).max()?;
        Some((score.max(DURING_MIN), start..end))
    }
}

const fn overlap(one: &Range<usize>, other: &Range<usize>) -> bool {
    one.start < other.end && other.start < one.end
}

/// For an episode that has just ended: links the rules that its user's agent stored while it ran.
pub(super) async fn after_episode(call: &Call, scope: &Scope, members: &[TurnId]) {
    if wait_for_index(call, scope).await.is_none() {
        return;
    }
    let caller = call.clone();
    let scope = scope.clone();
    let members = members.to_vec();
    let found = call.read(move |engine, rows| {
        let turns = Vec::from_iter(members.iter().filter_map(|id| rows.turn_row(*id)));
        let Some(period) = period_of(&turns) else {
            return Ok(Default::default());
        };
        let mut rules = with_project(engine, rows, caller.shard, &scope, |source, request| {
            stored_since(source, &request, period.start)
        })?;
        let is_callers = |(_, one): &(u32, Evidence)| {
            one.turn.is_none()
                && one.id != one.id.for_prompt_link()
                && caller.is_own(&one.author)
                && period.contains(&one.observed_at)
        };
        rules.retain(|rule| may_link(rule, &scope) && rows.evidence_of(rule, EVIDENCE_MAX).iter().any(is_callers));
        rules.truncate(RULES_MAX);
        let prompts = turns
            .iter()
            .filter(|turn| turn.role == Role::User && !rules.is_empty())
            .take(PROMPTS_MAX);
        let prompts = Vec::from_iter(prompts.filter_map(|turn| Prompt::read(rows, turn.id)));
        Ok((
            Vec::from_iter(rules.into_iter().map(|rule| Rule::new(rows, rule))),
            prompts,
        ))
    });
    let (rules, prompts) = found.await.unwrap_or_default();
    for rule in rules {
        link(call, rule, &prompts, DURING_MIN).await;
    }
}

/// When an episode ran, by the server's clock.
pub(super) fn period_of(turns: &[Turn]) -> Option<Range<Millis>> {
    let last = turns.last()?;
    // A turn that arrives before its own time shows how far its laptop's clock is ahead.
    let ahead = (last.observed_at.0 - last.recorded_at.0).max(0);
    Some(turns.first()?.observed_at.plus(-ahead)..last.observed_at.plus(SKEW_MAX - ahead))
}

/// Nothing connects a personal project with a shared one, or a conversation with what end users read.
fn may_link(rule: &Memory, prompt: &Scope) -> bool {
    let project = rule.scope.project_key();
    let is_teams = project.is_empty() && rule.attributes.audience(&project) == Audience::Team;
    project == prompt.project_key() || (is_teams && person_of(&prompt.project_key()).is_none())
}

/// For a rule that has just been stored: links it to one of the caller's last prompts in its project.
pub(super) async fn after_rule(call: &Call, scope: &Scope, rule: MemoryId, written_at: Millis) {
    if !call.is_warm_for_write(&scope.project_key()).await.unwrap_or(false) {
        return;
    }
    let call = call.with_access(ReadAccess::WritableTranscripts);
    let caller = call.clone();
    let scope = scope.clone();
    let found = call.read(move |engine, rows| {
        let Some(rule) = rows.memory(rule) else { return Ok(None) };
        let is_cause = |turn: &Turn| {
            turn.observed_at.min(turn.recorded_at) <= written_at
                && may_link(&rule, &turn.scope)
                && rows.is_of_episode(turn)
        };
        let turns = with_project(engine, rows, caller.shard, &scope, |source, request| {
            let own = recent_turns(&caller, source, request, Role::User, written_at);
            Vec::from_iter(own.filter(is_cause).take(PROMPTS_MAX))
        })?;
        let mut prompts = Vec::new();
        for turn in turns.iter().filter(|turn| !turn.memories.contains(&rule.id)) {
            let Some(mut prompt) = Prompt::read(rows, turn.id) else {
                continue;
            };
            // A successor resembles the sentence that caused its predecessor, and must not make that current again.
            prompt
                .sentences
                .retain(|sentence| !prompt.settled.iter().any(|passage| overlap(passage, sentence)));
            prompts.push(prompt);
        }
        Ok(Some((Rule::new(rows, rule), prompts)))
    });
    if let Ok(Some((rule, prompts))) = found.await {
        link(&call, rule, &prompts, AFTER_MIN).await;
    }
}

/// For a write that has waited for approval, during which its episode may have ended.
pub(super) async fn after_approval(approver: &Call, held: &Entry) {
    let remember = match &held.command {
        Command::Tenant(TenantCommand::Remember(remember)) => remember,
        Command::Tenant(TenantCommand::RememberLinked(linked)) => &linked.remember,
        _ => return,
    };
    let mut requester = approver.clone();
    requester.principal = held.principal.clone();
    Arc::make_mut(&mut requester.rights.viewer).authors.clear();
    if let [new] = remember.memories.as_slice()
        && remember.turns.is_empty()
        && new.attributes().is_binding(new.kind)
    {
        after_rule(&requester, &remember.scope, new.id, held.stamp.wall).await;
    }
}

async fn link(call: &Call, mut rule: Rule, prompts: &[Prompt], mut floor: f32) {
    if rule.vector.is_none() && !prompts.is_empty() {
        rule.vector = wait_for_vector(call, rule.memory.content.clone()).await;
    }
    let is_fact = !rule.memory.attributes.is_binding(rule.memory.kind);
    if is_fact {
        floor = FACT_MIN;
    }
    let mut best = None;
    for prompt in prompts {
        if let Some((score, passage)) = prompt.passage_for(call, &rule).await
            && score >= floor
            && !(is_fact && prompt.turn.text.get(passage.clone()).is_some_and(is_question))
        {
            floor = score;
            best = Some(TurnLink {
                turn: prompt.turn.id,
                memory: rule.memory.id,
                evidence: plan::new_evidence_id().for_prompt_link(),
                start: passage.start as u32,
                end: passage.end as u32,
            });
        }
    }
    if let Some(best) = best
        && let Err(error) = propose(call, best).await
    {
        tracing::warn!(?error, "a rule was stored, but not linked to its prompt");
    }
}

async fn propose(call: &Call, link: TurnLink) -> Result<(), CallError> {
    let command = ChangeTurns {
        tenant: call.tenant.clone(),
        change: TurnChange::Link(vec![link]),
    };
    call.without_request()
        .propose(TenantCommand::ChangeTurns(Box::new(command)))
        .await
        .map(drop)
}
