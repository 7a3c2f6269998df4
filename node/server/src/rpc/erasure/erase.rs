//! The first half of `waggle erase`: selecting rows and removing them from the tables.

use std::sync::Arc;
use std::time::{Duration, Instant};

use regex::{Regex, RegexBuilder};
use waggle_memory::erasure::select::{Cursor, Selector, memory_with_turns};
use waggle_memory::erasure::{Step, Target};
use waggle_memory::id::{MemoryId, Principal};
use waggle_memory::scope::name_key;
use waggle_memory::tables::typed::TenantRows;
use waggle_proto::wire::erase_request::Selector as Requested;
use waggle_proto::wire::{EraseReply, EraseRequest};

use super::command;
use crate::call::Call;
use crate::error::CallError;

/// A call returns its cursor after about this long.
const SCAN_TIME: Duration = Duration::from_secs(2);
/// A scan pauses to propose once it has this many targets.
const TARGETS_PER_COMMAND: usize = 256;
const SELECTOR_BYTES_MAX: usize = 4_096;
/// A shorter literal is probably a mistake, and would select most of a tenant.
const TEXT_CHARS_MIN: usize = 4;

/// A validated selector.
enum Selection {
    Memory(MemoryId),
    Session { project: Option<String>, id: String },
    Author(Principal),
    Pattern(Regex),
}

pub(super) async fn handle(call: &Call, request: EraseRequest) -> Result<EraseReply, CallError> {
    let selection = Arc::new(Selection::parse(request.selector, &request.project)?);
    let mut cursor =
        Cursor::parse(&request.cursor).ok_or_else(|| CallError::invalid("after", "is not the `next` of an erasure"))?;
    let deadline = Instant::now() + SCAN_TIME;
    let (mut reply, mut has_removed) = (EraseReply::default(), false);
    loop {
        let selection = Arc::clone(&selection);
        let (targets, next) = call.read(move |_, rows| selection.scan(rows, cursor, deadline)).await?;
        count(&mut reply, &targets);
        // The last step always requests a scrub: the text may have been deleted earlier and still be in files.
        if !request.dry_run && (!targets.is_empty() || next.is_none()) {
            let _exclusive = call.engine.compressing.write().await;
            let removed = call.propose_always(command(&call.tenant, Step::Remove(targets))).await;
            removed.map_err(|error| if has_removed { error.after_a_part() } else { error })?;
            has_removed = true;
        }
        match next {
            Some(next) if Instant::now() < deadline => cursor = next,
            next => {
                reply.next_cursor = next.map(|next| next.to_string()).unwrap_or_default();
                return Ok(reply);
            }
        }
    }
}

fn count(reply: &mut EraseReply, targets: &[Target]) {
    for target in targets {
        match target {
            Target::Memory(_) | Target::Approval(_) => reply.memories += 1,
            Target::Evidence(_, ids) => reply.evidence += ids.len() as u64,
            Target::Turn(_) => reply.turns += 1,
            Target::Link(_) => reply.links += 1,
            Target::Session(..) => reply.sessions += 1,
            Target::Title(..) => {}
        }
    }
}

impl Selection {
    /// No error quotes a pattern or a text: it may be the secret.
    fn parse(selector: Option<Requested>, project: &str) -> Result<Self, CallError> {
        if !project.is_empty() && !matches!(selector, Some(Requested::SessionId(_))) {
            return Err(CallError::invalid("project", "applies only together with session_id"));
        }
        Ok(match selector {
            None => return Err(CallError::invalid("selector", "is missing")),
            Some(Requested::MemoryId(id)) => Self::Memory(
                id.parse()
                    .map_err(|_| CallError::invalid("memory_id", "is not a UUID"))?,
            ),
            Some(Requested::SessionId(id)) => Self::Session {
                project: (!project.trim().is_empty()).then(|| name_key(project)),
                id: bounded("session_id", id)?,
            },
            Some(Requested::Author(author)) => Self::Author(Principal(bounded("author", author)?)),
            Some(Requested::Pattern(pattern)) => {
                Self::Pattern(compile("pattern", &bounded("pattern", pattern)?, false)?)
            }
            Some(Requested::Text(text)) if text.trim().chars().count() < TEXT_CHARS_MIN => {
                let why = format!("must have at least {TEXT_CHARS_MIN} characters");
                return Err(CallError::invalid("text", why));
            }
            Some(Requested::Text(text)) => {
                // Stored copies can differ in line endings and wrapping.
                let words: Vec<String> = bounded("text", text)?.split_whitespace().map(regex::escape).collect();
                Self::Pattern(compile("text", &words.join(r"\s+"), true)?)
            }
        })
    }

    /// Scans until there are enough targets for a command or the deadline has passed. Blocks.
    fn scan(
        &self,
        rows: TenantRows<'_>,
        mut cursor: Cursor,
        deadline: Instant,
    ) -> Result<(Vec<Target>, Option<Cursor>), CallError> {
        let is_match = |text: &str| matches!(self, Self::Pattern(regex) if regex.is_match(text));
        let selector = match self {
            Self::Memory(id) => {
                let targets = memory_with_turns(rows, *id);
                return Ok((
                    targets.ok_or_else(|| CallError::not_found("memory", &id.to_string()))?,
                    None,
                ));
            }
            Self::Session { project, id } => Selector::Session {
                project: project.as_deref(),
                id,
            },
            Self::Author(author) => Selector::Author(author),
            Self::Pattern(_) => Selector::Text(&is_match),
        };
        let mut targets = Vec::new();
        loop {
            match selector.scan_page(rows, cursor, &mut targets) {
                Some(next) if targets.len() < TARGETS_PER_COMMAND && Instant::now() < deadline => cursor = next,
                next => return Ok((targets, next)),
            }
        }
    }
}

fn bounded(field: &str, value: String) -> Result<String, CallError> {
    if value.trim().is_empty() || value.len() > SELECTOR_BYTES_MAX {
        let why = format!("must not be blank, and has at most {SELECTOR_BYTES_MAX} bytes");
        return Err(CallError::invalid(field, why));
    }
    Ok(value)
}

fn compile(field: &str, pattern: &str, ignore_case: bool) -> Result<Regex, CallError> {
    let regex = RegexBuilder::new(pattern).case_insensitive(ignore_case).build();
    // The earlier lines of a syntax error repeat the pattern.
    let regex = regex.map_err(|error| {
        let message = error.to_string();
        let cause = message.lines().last().unwrap_or_default().trim_start_matches("error: ");
        CallError::invalid(field, format!("is not a valid regular expression: {cause}"))
    })?;
    if regex.is_match("") {
        let why = "matches the empty string, so it would erase everything; use clear_all for that";
        return Err(CallError::invalid(field, why));
    }
    Ok(regex)
}
