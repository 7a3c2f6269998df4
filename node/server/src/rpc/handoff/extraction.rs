//! From stored messages to memories: exactly what observe_conversation does with two messages, with spans that point to
//! the real ones.

use waggle_domain::base::id::TurnId;
use waggle_domain::base::kind::{Confidence, Kind, Origin, Role};
use waggle_domain::base::scope::Scope;
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{Category, MemoryAttributes, Provenance};
use waggle_domain::graph::memory::VectorDraft;
use waggle_domain::graph::speaker;
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::{NewMemory, Remember, TenantCommand};
use waggle_domain::state::handoff::{Joined, RememberMessages};
use waggle_domain::state::outcome::{Outcome, Remembered};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::dialogue::is_explicit;
use waggle_language::extract::{Draft, Extraction, first_words, unextracted_sentences};
use waggle_language::quotation::{is_mostly_kept, typed};
use waggle_language::read::{StatementInput, read_statement};
use waggle_recall::briefing::Page;

use crate::call::Call;
use crate::error::CallError;
use crate::plan;
use crate::rpc::forget::Screened;
use crate::rpc::observe;

/// Longest block that the rules read at once: as long as a message of observe_conversation. What is longer is read in
/// several steps.
const BLOCK_BYTES_MAX: usize = 1024 * 1024;
/// Messages that are read at once.
const BLOCK_MESSAGES_MAX: usize = 500;
/// Times that somebody else may get in between before the rest is left to them.
const ATTEMPTS_MAX: usize = 3;
/// Suggestions of one prompt that rest on a cue alone.
const UNPARSED_MAX: usize = 8;

/// What became of a logical turn.
#[derive(Debug, Default)]
pub(super) struct Read {
    /// Something was extracted from, even if nothing was found in it.
    pub(super) done: bool,
    pub(super) created: u32,
    pub(super) reused: u32,
    pub(super) conflicts: u32,
    pub(super) over_limit: bool,
    pub(super) redactions: u32,
}

/// Messages that the rules read together.
struct Blocks {
    /// User messages first.
    turns: Vec<Turn>,
    user: Joined,
    /// The answers, which are only searched for secrets.
    answer: String,
}

/// Extracts from the given turns of one logical turn, user block first.
pub(super) async fn extract_pair(
    call: &Call,
    scope: &Scope,
    members: &[TurnId],
    is_episode: bool,
    screened: &Screened,
) -> Result<Read, CallError> {
    let mut read = Read::default();
    let mut rest = members;
    let mut attempts = 0;
    while !rest.is_empty() && attempts < ATTEMPTS_MAX {
        let asked = rest.to_vec();
        let (mut turns, taken) = call.read(move |_, rows| Ok(next_turns(rows, &asked))).await?;
        // While a deletion waits for approval, its spans hide nothing yet. A memory that was extracted from them would outlive it.
        for turn in &mut turns {
            turn.text = screened.blanked(turn.id, &turn.text);
        }
        if !turns.is_empty() && !remember(call, scope, Blocks::of(turns), is_episode, &mut read).await? {
            // Somebody extracted from one of them meanwhile: look again what is left.
            attempts += 1;
            continue;
        }
        attempts = 0;
        rest = rest.get(taken..).unwrap_or_default();
    }
    if is_episode && read.done {
        Box::pin(crate::rpc::prompt_links::after_episode(call, scope, members)).await;
    }
    Ok(read)
}

/// The next turns that nobody extracted from and that are read together, and how many of `members` they settle.
fn next_turns(rows: TenantRows<'_>, members: &[TurnId]) -> (Vec<Turn>, usize) {
    let (mut turns, mut user_bytes, mut assistant_bytes) = (Vec::new(), 0, 0);
    for (at, id) in members.iter().enumerate() {
        if rows.message_of(*id).is_none_or(|message| message.extracted) {
            continue;
        }
        let Some(turn) = rows.turn(*id) else { continue };
        let turn = waggle_recall::turns::blanked(rows, turn);
        let bytes = if turn.role == Role::User {
            &mut user_bytes
        } else {
            &mut assistant_bytes
        };
        *bytes += turn.text.len();
        // The messages of one role are read as one text, which can have only one name.
        let is_named = |turn: &Turn| speaker::of(&turn.text).is_some();
        let is_apart = turns
            .last()
            .is_some_and(|last: &Turn| last.role == turn.role && (is_named(last) || is_named(&turn)));
        if !turns.is_empty() && (is_apart || *bytes > BLOCK_BYTES_MAX || turns.len() >= BLOCK_MESSAGES_MAX) {
            return (turns, at);
        }
        turns.push(turn);
    }
    (turns, members.len())
}

impl Blocks {
    fn of(turns: Vec<Turn>) -> Self {
        let users = turns.iter().filter(|turn| turn.role == Role::User).count();
        let texts = || turns.iter().map(|turn| turn.text.as_str());
        Self {
            user: Joined::new(texts().take(users)),
            answer: Vec::from_iter(texts().skip(users)).join("\n"),
            turns,
        }
    }

    /// The moment that words such as "tomorrow" are read from.
    fn observed_at(&self) -> Millis {
        self.turns.first().map(|turn| turn.observed_at).unwrap_or_default()
    }

    /// Points a memory to the message that it was said in.
    fn place(&self, memory: &mut NewMemory, range: (usize, usize)) {
        let Some((turn, (start, end))) = self.user.locate(range) else {
            return;
        };
        let Some(said) = self.turns.get(turn) else { return };
        let number = |offset: usize| u32::try_from(offset).unwrap_or(u32::MAX);
        memory.evidence.span = Some(waggle_domain::state::command::NewSpan {
            turn: number(turn),
            start: number(start),
            end: number(end),
        });
        if let Some(words) = said.text.get(start..end).filter(|words| !words.is_empty()) {
            memory.evidence.text = words.to_owned();
        }
        memory.evidence.observed_at = Some(said.observed_at);
        memory.default_valid_from = Some(said.observed_at);
    }
}

/// Stores what the rules find. False when one of the turns was extracted from meanwhile.
async fn remember(
    call: &Call,
    scope: &Scope,
    blocks: Blocks,
    is_episode: bool,
    read: &mut Read,
) -> Result<bool, CallError> {
    let observed_at = blocks.observed_at();
    let answer = if is_episode {
        String::new()
    } else {
        blocks.answer.clone()
    };
    let Some(first) = blocks.turns.first() else {
        return Ok(true);
    };
    let mut extraction = observe::extracted(call, blocks.user.text(), answer, first.id, observed_at).await?;
    if is_episode {
        let own = typed(blocks.user.text());
        extraction.drafts.retain(|draft| {
            is_mostly_kept(&own, draft.span.0..draft.span.1) && !matches!(draft.kind, Kind::Entity | Kind::Question)
        });
        extraction.links.clear();
        // The sentence rules read "We always write dates in ISO form" as a fact.
        let is_cued_fact = |draft: &&mut Draft| draft.kind == Kind::Fact && is_explicit(&draft.content);
        for draft in extraction.drafts.iter_mut().filter(is_cued_fact) {
            draft
                .tags
                .extend(draft.statement.ends.is_empty().then(|| Category::Rule.tag().to_owned()));
        }
        if is_explicit(&own) {
            let (prompt, author) = (blocks.user.text().to_owned(), call.principal.0.clone());
            let size = prompt.len();
            let more = call.engine.with_text(&call.flow, size, move |_| {
                Ok(unparsed_rules(&prompt, &own, &author, observed_at))
            });
            extraction.drafts.extend(more.await?);
        }
        extraction.drafts.retain(crate::rpc::extracted::is_suggested);
    }
    let (over_limit, redactions) = (extraction.over_limit, extraction.redactions);
    let links = extraction.links.clone();
    let found = planned(call, &blocks, extraction).await;
    let (memories, links) = if is_episode {
        (
            plan::with_repeats(call, &scope.project_key(), found, observed_at).await?,
            Vec::new(),
        )
    } else {
        crate::rpc::extracted::select(call, scope, (found, links), observed_at).await?
    };
    let pair = blocks.turns.first().map_or_else(plan::new_pair_id, |turn| turn.pair);
    let command = RememberMessages {
        turns: blocks.turns.iter().map(|turn| turn.id).collect(),
        remember: Remember {
            tenant: call.tenant.clone(),
            namespace: crate::rpc::store_memory::namespace_of(&scope.project),
            scope: scope.clone(),
            origin: Origin::Handoff,
            pair,
            turns: Vec::new(),
            memories,
            links,
        },
    };
    let mut command = TenantCommand::RememberMessages(Box::new(command));
    if is_episode {
        command = Box::pin(crate::guards::pins::spare_lines(call, command)).await?;
    }
    match call.propose(command).await?.outcome {
        Outcome::Remembered(remembered) => {
            read.add(&remembered);
            read.over_limit |= over_limit;
            read.redactions += redactions;
            Ok(true)
        }
        Outcome::AlreadyExtracted => Ok(false),
        _ => Err(CallError::halted(
            "extract from messages",
            &"the outcome is of another command",
        )),
    }
}

/// The typed sentences of a prompt that have a rule's cue, and in which the sentence rules found nothing. A false suggestion costs
/// less than a lost rule. `own` is the prompt without what was pasted.
fn unparsed_rules(prompt: &str, own: &str, author: &str, observed_at: Millis) -> Vec<Draft> {
    let attributes = MemoryAttributes::default()
        .with(Provenance::Extracted)
        .with(Provenance::User)
        .in_category(Category::Rule);
    let draft = |sentence: &str| {
        let start = prompt.find(sentence)?;
        let (span, label) = ((start, start + sentence.len()), first_words(sentence));
        let mut statement = read_statement(&StatementInput {
            label: &label,
            content: sentence,
            kind: Kind::Concept,
            author,
            observed_at,
        });
        // It was not understood, so it ends and contradicts nothing.
        (statement.ends, statement.claims) = Default::default();
        (is_mostly_kept(own, span.0..span.1) && !label.trim().is_empty()).then(|| Draft {
            label,
            content: sentence.to_owned(),
            kind: Kind::Concept,
            tags: attributes.to_tags(),
            confidence: Confidence::Inferred,
            span,
            valid_from: None,
            valid_to: None,
            due: None,
            statement,
        })
    };
    let sentences = unextracted_sentences(prompt, observed_at).into_iter();
    let cued = sentences.filter(|sentence| sentence.len() <= Page::LINE_BYTES_MAX && is_explicit(sentence));
    cued.filter_map(draft).take(UNPARSED_MAX).collect()
}

/// Drafts in their command form, with vectors.
async fn planned(call: &Call, blocks: &Blocks, extraction: Extraction) -> Vec<NewMemory> {
    let texts = extraction.drafts.iter();
    let texts: Vec<String> = texts
        .map(|draft| plan::meaning_of(&draft.label, &draft.content))
        .collect();
    let mut vectors = if texts.is_empty() {
        Vec::new().into_iter()
    } else {
        call.engine
            .embedder
            .for_write(call.cache_scope(), texts)
            .await
            .into_iter()
    };
    let observed_at = blocks.observed_at();
    extraction
        .drafts
        .into_iter()
        .map(|draft| {
            let range = draft.span;
            let vector = vectors.next().unwrap_or(VectorDraft::Pending);
            let mut memory = plan::drafted(draft, None, blocks.user.text(), observed_at, vector);
            blocks.place(&mut memory, range);
            memory
        })
        .collect()
}

impl Read {
    fn add(&mut self, remembered: &Remembered) {
        let reused = remembered
            .memories
            .iter()
            .filter(|stored| stored.merged.is_some())
            .count();
        let created = remembered.memories.len() - reused;
        let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        self.done = true;
        self.created += number(created);
        self.reused += number(reused);
        self.conflicts += number(remembered.conflicts.len());
    }
}
