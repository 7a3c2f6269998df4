//! Checks a new note, or a change to an earlier one, against its evidence.

use std::cell::Cell;

use serde_json::json;
use waggle_domain::base::kind::{Confidence, Relationship, Role};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::attributes::{Category, MemoryAttributes, Placement, Provenance};
use waggle_domain::graph::episode::Activity;
use waggle_domain::graph::memory::{Memory, State, VectorDraft};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::{NewEvidence, NewMemory};
use waggle_domain::state::curation::{DEMOTED, NoteChange, TAG, is_curated, is_extracted};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_language::content_words::words_of;
use waggle_language::deleted::is_deleted;
use waggle_language::extract::first_words;
use waggle_language::extract::secrets::find_secrets;
use waggle_language::text::word_terms;
use waggle_proto::wire::curation_request::{Add, Cited};
use waggle_recall::briefing::{Page, is_suggestion};
use waggle_recall::episode::activity_of;

use super::evidence::{Authority, Sources};
use super::read::for_model;
use crate::plan;
use crate::rpc::lines::retired_twin;
use crate::rpc::store_memory::kind_of;

const CONTENT_BYTES_MAX: usize = 1_000;
pub(super) const NOT_A_NOTE: &str = "only a person can change what a person wrote, edited or pinned";

const NOT_TYPED: &str = "a rule needs words that a user typed about it";
pub(super) const KEEPS_TYPED: &str = "only a person's words can replace or retire what a person typed";

fn is_rule(memory: &Memory) -> bool {
    memory.attributes.is_binding(memory.kind)
}

/// Whether a memory rests on words that a person typed.
fn is_typed(memory: &Memory) -> bool {
    is_rule(memory) || memory.attributes.has(Provenance::User)
}

/// Whether a person has edited these words out of a note.
pub(super) fn was_corrected(page: &Page, content: &str) -> bool {
    let edited = page
        .lines
        .iter()
        .chain(&page.others)
        .filter(|line| !is_curated(line) && line.attributes.has(Provenance::Curated));
    edited
        .flat_map(|line| &line.aliases)
        .any(|earlier| word_terms(&earlier.text) == word_terms(content))
}

/// Whether a memory was retired on purpose, or is a rule that has a successor.
pub(super) fn was_withdrawn(rows: TenantRows<'_>, memory: &Memory, now: Millis) -> bool {
    let is_replaced = memory.superseded_by.is_some() && is_rule(memory);
    (memory.confidence == Confidence::Explicit || is_replaced || rows.was_dismissed(memory))
        && memory.state_at(now) == State::Closed
}

/// Refuses a note that brings back a retired line: in its words, or from its passage. What was said after the retirement restates it.
pub(super) fn check_not_retired(sources: &Sources<'_>, new: &NewMemory, now: Millis) -> Result<(), &'static str> {
    let (rows, span) = (sources.rows, new.evidence.span.as_ref());
    let Some((span, turn)) = span.and_then(|span| Some((span, sources.turns.get(span.turn as usize)?))) else {
        return Ok(());
    };
    let has_passage = |memory: &Memory| {
        let evidence = rows.evidence_of(memory, Memory::EVIDENCE_KEPT_MAX as usize);
        let mut spans = evidence.into_iter().filter_map(|(_, one)| one.turn);
        spans.any(|own| own.turn == turn.id && own.start < span.end && span.start < own.end)
    };
    let cited = turn.memories.iter().filter_map(|id| rows.memory(*id));
    let mut retired = cited
        .filter(|memory| was_withdrawn(rows, memory, now) && has_passage(memory))
        .chain(retired_twin(rows, &turn.scope.project_key(), &new.statement, now));
    if retired.any(|memory| was_withdrawn(rows, &memory, now) && memory.valid_to > Some(turn.observed_at)) {
        return Err("it was retired after this was said");
    }
    Ok(())
}

pub(super) fn confirmation(sources: &Sources<'_>, note: &Memory, cited: &Cited) -> Result<NewEvidence, &'static str> {
    evidence_on(sources, note, cited, is_rule(note).then_some(NOT_TYPED))
}

pub(super) fn retirement(sources: &Sources<'_>, note: &Memory, cited: &Cited) -> Result<NewEvidence, &'static str> {
    evidence_on(sources, note, cited, is_typed(note).then_some(KEEPS_TYPED))
}

/// `unless_typed` is the refusal, if the quote must be a person's words about the note.
fn evidence_on(
    sources: &Sources<'_>,
    note: &Memory,
    cited: &Cited,
    unless_typed: Option<&'static str>,
) -> Result<NewEvidence, &'static str> {
    if !is_curated(note) {
        return Err(NOT_A_NOTE);
    }
    let quote = sources.find(cited.turn_index, &cited.quote)?;
    match unless_typed.filter(|_| quote.authority_on(&note.content) < Authority::Typed) {
        Some(refusal) => Err(refusal),
        None => Ok(quote.evidence),
    }
}

/// A conversation that is curated late does not remove what was said after it.
pub(super) fn check_removal(sources: &Sources<'_>, note: &Memory) -> Result<(), &'static str> {
    let evidence = sources.rows.evidence_of(note, Memory::EVIDENCE_KEPT_MAX as usize);
    let said_at = evidence.iter().map(|(_, evidence)| evidence.observed_at).max();
    match sources.turns.iter().map(|turn| turn.observed_at).max() {
        _ if !is_curated(note) => Err(NOT_A_NOTE),
        read_until if read_until < said_at => Err("the note is newer than these turns"),
        _ => Ok(()),
    }
}

/// A demotion needs no evidence, so a rule leaves the page only while room is needed. `room` grows with each.
pub(super) fn demotion(note: &Memory, room: &Cell<usize>) -> Result<NoteChange, &'static str> {
    if is_rule(note) && room.replace(room.get() + note.content.len()) > Page::LINE_BYTES_MAX {
        return Err("the page has room for this rule");
    }
    Ok(NoteChange::Demote)
}

/// Only a person's own words about a memory that was stored on purpose replace that memory. Other evidence opens a conflict, as does a
/// quoted question whose answer came from elsewhere.
pub(super) fn relationship_to(sources: &Sources<'_>, add: &Add, old: &Memory) -> Relationship {
    let quote = sources.find(add.turn_index, &add.quote);
    let is_typed = quote.is_ok_and(|quote| {
        quote.authority_on(&old.content) == Authority::Typed
            && quote.has_wording_of(add.content.trim(), &format!("{}\n", old.content))
    });
    if is_typed || is_extracted(old) || is_curated(old) {
        Relationship::Updates
    } else {
        Relationship::Contradicts
    }
}

/// Whether a note says what an older one said, and perhaps more. "Use poetry instead of uv" has every word of "Use uv" too, so the words
/// must be the same, or the new ones must follow the old text.
pub(super) fn rewords(new: &str, old: &str) -> bool {
    let continues = new
        .to_lowercase()
        .starts_with(old.to_lowercase().trim_end_matches(['.', '!']));
    continues || words_of(new) == words_of(old)
}

/// Removes from `replaced` what the evidence cannot replace.
pub(super) fn new_memory(
    sources: &Sources<'_>,
    add: &Add,
    replaced: &mut Vec<Memory>,
) -> Result<NewMemory, &'static str> {
    let content = add.content.trim();
    if content.is_empty() {
        return Err("its content is empty, or a redaction rule refuses it");
    }
    if content.len() > CONTENT_BYTES_MAX || content.contains(char::is_control) {
        return Err("its content is not one line of 1 to 1,000 bytes");
    }
    let quote = sources.find(add.turn_index, &add.quote)?;
    if !find_secrets(content).is_empty() {
        return Err("it contains a secret");
    }
    let is_edited = |old: &Memory| {
        let attributes = &old.attributes;
        let is_note = sources.are_episodes && attributes.has(Provenance::Curated);
        !is_curated(old) && (attributes.placement() == Placement::Pinned || is_note)
    };
    if replaced.iter().any(is_edited) {
        return Err(NOT_A_NOTE);
    }
    let kind = kind_of(add.kind).map_err(|_| "its kind is unknown")?;
    let mut tags = vec![TAG.to_owned()];
    tags.extend(Category::from_tag(&add.tag).map(|category| category.tag().to_owned()));
    tags.extend(add.demoted.then(|| DEMOTED.to_owned()));

    let is_new_rule = MemoryAttributes::from_tags(&tags).is_binding(kind);
    let may_replace = |old: &Memory| !is_typed(old) || quote.authority_on(&old.content) == Authority::Typed;
    // An amendment in new words is stored beside its rule. It continues that rule verbatim, or has only the person's words.
    let may_extend = |old: &Memory| {
        quote.authority_on(content) == Authority::Typed
            && content
                .to_lowercase()
                .starts_with(old.content.to_lowercase().trim_end_matches(['.', '!']))
    };
    let mut inherited = String::new();
    for old in replaced.iter().filter(|old| is_rule(old)) {
        if !sources.are_episodes || may_replace(old) || (is_new_rule && may_extend(old)) {
            inherited.extend([old.content.as_str(), "\n"]);
        } else if is_new_rule
            && !is_suggestion(sources.rows, old)
            && !word_terms(content).is_subset(&word_terms(&quote.turn.text))
        {
            return Err(NOT_TYPED);
        }
    }
    if sources.are_episodes {
        replaced.retain(may_replace);
    }
    let turn = &quote.turn;
    let (wording, has_wording) = (
        sources.authority_of(content, &inherited),
        quote.has_wording_of(content, &inherited),
    );
    let authority = quote.authority.min(wording);
    let speaker = if turn.role == Role::User {
        Provenance::User
    } else {
        Provenance::Assistant
    };
    let origin: &[Provenance] = match authority {
        // Outside episodes, a reply that restates the user's rule is evidence too.
        Authority::Output if !sources.are_episodes && (is_new_rule || !inherited.is_empty()) => return Err(NOT_TYPED),
        _ if !sources.are_episodes => &[speaker],
        Authority::Typed if has_wording => &[speaker],
        _ if is_new_rule => return Err(NOT_TYPED),
        Authority::Output => &[Provenance::ToolOutput],
        _ if turn.role == Role::Assistant && has_wording => &[speaker],
        _ if quote.authority == Authority::Typed => &[speaker, Provenance::ModelWorded],
        _ => &[Provenance::ModelWorded],
    };
    tags.extend(origin.iter().map(|provenance| provenance.tag().to_owned()));
    // A harmless quote must not let planted words take the place of a person's.
    if sources.are_episodes && authority == Authority::Output {
        replaced.retain(|old| !is_rule(old));
    }
    let given = plan::Given {
        label: Some(first_words(content))
            .filter(|label| !label.trim().is_empty())
            .ok_or("it has no words")?,
        content: content.to_owned(),
        kind,
        tags,
        source_prompt: String::new(),
        metadata: place_in_git(sources, turn, &add.files).unwrap_or_default(),
        valid_from: None,
        valid_to: None,
    };
    let mut new = plan::given(given, &turn.author.0, turn.observed_at, VectorDraft::Pending);
    if is_deleted(sources.rows, &turn.scope.project_key(), &new.statement) {
        return Err("it was deleted");
    }
    // The rules would close an explicit memory whose end the text states.
    new.statement.ends.clear();
    (new.confidence, new.default_valid_from) = (Confidence::Inferred, Some(turn.observed_at));
    new.evidence = quote.evidence;
    Ok(new)
}

/// A note's metadata: the branch of its episode, the next commit there, and those of `files` that the agent edited.
fn place_in_git(sources: &Sources<'_>, turn: &Turn, files: &[String]) -> Option<String> {
    let rows = sources.rows;
    let redacted =
        |turn: &Turn| Activity::parse(&for_model(rows, &turn.scope, &activity_of(rows, turn)?.to_string()).ok()?);
    let branch = redacted(turn)?.branch;
    let logs = sources.turns.iter().filter(|other| other.role == Role::Tool);
    let logs: Vec<(u32, Activity)> = logs.filter_map(|log| Some((log.turn_index, redacted(log)?))).collect();
    let mut later = logs
        .iter()
        .filter(|(index, log)| *index >= turn.turn_index && log.branch == branch);
    let commit = later.find_map(|(_, log)| log.commits.last()?.split(' ').next());
    let files: Vec<&String> = files
        .iter()
        .filter(|file| logs.iter().any(|(_, log)| log.edited.contains(file)))
        .collect();
    let metadata = json!({"branch": branch, "commit": commit.unwrap_or_default(), "files": files}).to_string();
    (metadata.len() <= waggle_domain::state::import::check::METADATA_BYTES_MAX).then_some(metadata)
}
