//! Checks a new note, or a change to an earlier one, against its evidence.

use std::cell::Cell;

use serde_json::json;
use waggle_domain::base::kind::{Confidence, Kind, Role};
use waggle_domain::graph::episode::Activity;
use waggle_domain::graph::memory::{Memory, VectorDraft};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::command::{NewEvidence, NewMemory};
use waggle_domain::state::curation::{DEMOTED, FROM_OUTPUT, NoteChange, PINNED, TAG, TRAP, is_curated};
use waggle_language::deleted::is_deleted;
use waggle_language::extract::first_words;
use waggle_language::extract::secrets::find_secrets;
use waggle_language::text::word_terms;
use waggle_proto::wire::curation_request::{Add, Cited};
use waggle_recall::briefing::Page;
use waggle_recall::episode::activity_of;

use super::evidence::{Authority, Sources};
use super::read::for_model;
use crate::plan;
use crate::rpc::store_memory::kind_of;

const CONTENT_BYTES_MAX: usize = 1_000;
pub(super) const NOT_A_NOTE: &str = "only a person can change what a person wrote, edited or pinned";

/// The evidence that it takes to write, confirm, replace or retire such a memory.
fn authority_needed(kind: Kind, tags: &[String]) -> Authority {
    let has = |tag: &str| tags.iter().any(|own| own == tag);
    match kind {
        _ if has("constraint") || has("requirement") => Authority::Typed,
        Kind::Preference => Authority::Typed,
        _ if has(TRAP) => Authority::Output,
        _ => Authority::Reported,
    }
}

fn require(needed: Authority, given: Authority) -> Result<(), &'static str> {
    match needed {
        _ if given >= needed => Ok(()),
        Authority::Typed => Err("a rule needs words that a user typed about it"),
        Authority::Reported | Authority::Output => Err("tool output and quotations can support only a trap"),
    }
}

/// Whether a person has edited these words out of a note.
pub(super) fn was_corrected(page: &Page, content: &str) -> bool {
    let edited = page
        .lines
        .iter()
        .chain(&page.others)
        .filter(|line| !is_curated(line) && line.tags.iter().any(|tag| tag == TAG));
    edited
        .flat_map(|line| &line.aliases)
        .any(|earlier| word_terms(&earlier.text) == word_terms(content))
}

/// The evidence for confirming or retiring a note.
pub(super) fn cited(sources: &Sources<'_>, note: &Memory, cited: &Cited) -> Result<NewEvidence, &'static str> {
    if !is_curated(note) {
        return Err(NOT_A_NOTE);
    }
    let quote = sources.find(cited.turn_index, &cited.quote)?;
    require(
        authority_needed(note.kind, &note.tags),
        quote.authority_on(&note.content),
    )?;
    Ok(quote.evidence)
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
    if authority_needed(note.kind, &note.tags) == Authority::Typed
        && room.replace(room.get() + note.content.len()) > Page::LINE_BYTES_MAX
    {
        return Err("the page has room for this rule");
    }
    Ok(NoteChange::Demote)
}

pub(super) fn new_memory(sources: &Sources<'_>, add: &Add, replaced: &[Memory]) -> Result<NewMemory, &'static str> {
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
        !is_curated(old)
            && old
                .tags
                .iter()
                .any(|tag| tag == PINNED || (sources.are_episodes && tag == TAG))
    };
    if replaced.iter().any(is_edited) {
        return Err(NOT_A_NOTE);
    }
    let kind = kind_of(add.kind).map_err(|_| "its kind is unknown")?;
    let mut tags = vec![TAG.to_owned()];
    tags.extend(
        ["constraint", "todo", TRAP]
            .contains(&add.tag.as_str())
            .then(|| add.tag.clone()),
    );
    tags.extend(add.demoted.then(|| DEMOTED.to_owned()));

    let needs = |old: &Memory| authority_needed(old.kind, &old.tags);
    let rules = replaced.iter().filter(|old| needs(old) == Authority::Typed);
    let on_rules = rules
        .clone()
        .map(|old| quote.authority_on(&old.content))
        .fold(quote.authority, Authority::min);
    let inherited: String = rules.flat_map(|old| [old.content.as_str(), "\n"]).collect();
    let authority = on_rules.min(sources.authority_of(content, &inherited));
    let needed = replaced
        .iter()
        .map(needs)
        .fold(authority_needed(kind, &tags), Authority::max);
    // Outside episodes, a reply that restates the user's rule is evidence too.
    if sources.are_episodes || (needed == Authority::Typed && authority == Authority::Output) {
        require(needed, authority)?;
    }
    let turn = &quote.turn;
    let origin = match (turn.role, authority) {
        (_, Authority::Output) if sources.are_episodes => FROM_OUTPUT,
        (Role::User, _) => "speaker:user",
        _ => "speaker:assistant",
    };
    tags.push(origin.to_owned());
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
