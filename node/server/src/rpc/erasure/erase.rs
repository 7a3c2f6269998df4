//! The first half of `waggle erase`: selecting rows, removing them from the tables, and searching for residue.

use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use regex::Regex;
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::{MemoryId, Principal};
use waggle_domain::base::owner::person_of;
use waggle_domain::base::scope::{Scope, name_key};
use waggle_domain::cluster::unit::Unit;
use waggle_domain::governance::erasure::literal::{Literal, composed, matches_any_form};
use waggle_domain::governance::erasure::{ProjectName, Step, Target};
use waggle_domain::query::erasure::select::{Cursor, Selector, memory_with_turns};
use waggle_domain::state::moving::MovedRow;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Row, TenantKey};
use waggle_proto::wire::erase_request::Selector as Requested;
use waggle_proto::wire::{EraseReply, EraseRequest};

use super::command;
use crate::call::Call;
use crate::error::CallError;

/// A call returns its cursor after about this long.
const SCAN_TIME: Duration = Duration::from_secs(2);
/// A scan pauses to propose once it has this many targets.
const TARGETS_PER_COMMAND: usize = 256;
/// Starts the cursor of the search for residue.
const RESIDUE: &str = "residue:";
/// Bytes of rows that the search reads at once.
const PAGE_BYTES: usize = 256 * 1024;
const SELECTOR_BYTES_MAX: usize = 4_096;
/// A shorter literal is probably a mistake, and would select most of a tenant.
const TEXT_CHARS_MIN: usize = 4;

/// A validated selector.
enum Selection {
    Memory(MemoryId),
    Session { project: Option<String>, id: String },
    Authors(Vec<Principal>),
    Project(String),
    Pattern(Regex),
    Text(Literal),
}

pub(super) async fn handle(call: &Call, request: EraseRequest) -> Result<EraseReply, CallError> {
    let selection = Arc::new(Selection::parse(
        request.selector,
        &request.project,
        request.other_authors,
    )?);
    if let Selection::Project(_) = *selection {
        call.engine.require_format(FormatVersion::FOURTH)?;
    }
    let bad_cursor = || CallError::invalid("after", "is not the `next` of an erasure");
    let deadline = Instant::now() + SCAN_TIME;
    if let Some(place) = request.cursor.strip_prefix(RESIDUE) {
        let place = URL_SAFE_NO_PAD.decode(place).map_err(|_| bad_cursor())?;
        return search(call, selection, place, deadline, EraseReply::default()).await;
    }
    let mut cursor = Cursor::parse(&request.cursor).ok_or_else(bad_cursor)?;
    let (mut reply, mut has_removed) = (EraseReply::default(), false);
    loop {
        let scanning = Arc::clone(&selection);
        let (mut targets, next) = call.read(move |_, rows| scanning.scan(rows, cursor, deadline)).await?;
        count(&mut reply, &targets);
        if call.engine.require_format(FormatVersion::THIRD).is_err() {
            // Their evidence stays too, so that they count as residue and are found again after the upgrade.
            let merged: Vec<MemoryId> = targets.iter().filter_map(merged_memory).collect();
            targets.retain(
                |target| !matches!(target, Target::Merges(id, _) | Target::Evidence(id, _) if merged.contains(id)),
            );
        } else if let Selection::Memory(id) = &*selection {
            // It was deleted before, and now must not be brought back.
            if !targets.contains(&Target::Memory(*id)) {
                targets.push(Target::Memory(*id));
            }
        } else if next.is_none() && !matches!(&*selection, Selection::Project(key) if person_of(key).is_none()) {
            targets.push(Target::EarlierDeletions);
        }
        // The last step always requests a scrub: the text may have been deleted earlier and still be in files.
        if !request.dry_run && (!targets.is_empty() || next.is_none()) {
            let _exclusive = call.engine.compressing.write().await;
            let removed = call.propose_always(command(&call.tenant, Step::Remove(targets))).await;
            removed.map_err(|error| if has_removed { error.after_a_part() } else { error })?;
            has_removed = true;
        }
        match next {
            Some(next) if Instant::now() < deadline => cursor = next,
            Some(next) => {
                reply.next_cursor = next.to_string();
                return Ok(reply);
            }
            None if request.dry_run => return Ok(reply),
            None => {
                let searched = search(call, selection, Vec::new(), deadline, reply).await;
                return searched.map_err(CallError::after_a_part);
            }
        }
    }
}

const fn merged_memory(target: &Target) -> Option<MemoryId> {
    match target {
        Target::Merges(id, _) => Some(*id),
        _ => None,
    }
}

/// Looks at every row of the tenant after `place`, until the deadline.
async fn search(
    call: &Call,
    selection: Arc<Selection>,
    mut place: Vec<u8>,
    deadline: Instant,
    mut reply: EraseReply,
) -> Result<EraseReply, CallError> {
    let (shard, unit) = (call.shard, Unit::Tenant(call.tenant.clone()));
    // The name of a personal project is an opaque ID, and keeps its tombstones hidden.
    let mut name = match &*selection {
        Selection::Project(key) if person_of(key).is_none() => Some(ProjectName {
            project_key: key.clone(),
            ..ProjectName::default()
        }),
        _ => None,
    };
    let (reply, name) = call
        .read(move |engine, rows| {
            let searched = selection.with_selector(|selector| {
                let view = engine.database.view(shard);
                loop {
                    let page = view.page_of(&unit, &place, PAGE_BYTES)?;
                    for row in page.rows.iter().filter_map(|stored| stored.row.as_ref()) {
                        if let Some(kind) = selector.residue_in(rows, row) {
                            *reply.residue.entry(kind.to_owned()).or_default() += 1;
                        }
                    }
                    place = page.cursor;
                    let is_full = name
                        .as_mut()
                        .is_some_and(|name| note_mentions(name, &page.rows) >= TARGETS_PER_COMMAND);
                    if !page.at_end && (is_full || Instant::now() >= deadline) {
                        reply.next_cursor = format!("{RESIDUE}{}", URL_SAFE_NO_PAD.encode(&place));
                    }
                    if page.at_end || !reply.next_cursor.is_empty() {
                        return view.check();
                    }
                }
            });
            let failed = |fault: waggle_store::Fault| CallError::unreadable("search for residue", &fault);
            searched.transpose().map_err(failed).map(|_| (reply, name))
        })
        .await?;
    if let Some(name) =
        name.filter(|name| reply.next_cursor.is_empty() || name.tombstones.len() + name.changes.len() > 0)
    {
        call.propose_always(command(&call.tenant, Step::Remove(vec![Target::ProjectName(name)])))
            .await?;
    }
    Ok(reply)
}

/// Adds the rows that name the project, and returns how many there are now.
fn note_mentions(name: &mut ProjectName, rows: &[MovedRow]) -> usize {
    let is_named = |scope: &Scope| scope.project_key() == name.project_key;
    for stored in rows {
        match (&stored.key, &stored.row) {
            (TenantKey::Tombstone(id), Some(Row::Tombstone(tombstone)))
                if tombstone.of.as_ref().is_some_and(|of| is_named(&of.scope)) =>
            {
                name.tombstones.push(*id);
            }
            (TenantKey::Change(number), Some(Row::Change(change))) if is_named(&change.scope) => {
                name.changes.push(*number)
            }
            _ => {}
        }
    }
    name.tombstones.len() + name.changes.len()
}

fn count(reply: &mut EraseReply, targets: &[Target]) {
    for target in targets {
        match target {
            Target::Memory(_) | Target::Approval(_) | Target::Edits(_) => reply.memories += 1,
            Target::Evidence(_, ids) => reply.evidence += ids.len() as u64,
            Target::Turn(_) => reply.turns += 1,
            Target::Link(_) => reply.links += 1,
            Target::Session(..) => reply.sessions += 1,
            Target::Title(..)
            | Target::Merges(..)
            | Target::EarlierDeletions
            | Target::ProjectName(_)
            | Target::Closure(_) => {}
        }
    }
}

impl Selection {
    /// No error quotes a pattern or a text: it may be the secret.
    fn parse(selector: Option<Requested>, project: &str, other_authors: Vec<String>) -> Result<Self, CallError> {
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
            Some(Requested::Author(author)) => Self::Authors(
                other_authors
                    .into_iter()
                    .chain([bounded("author", author)?])
                    .map(Principal)
                    .collect(),
            ),
            Some(Requested::WholeProject(name)) => Self::Project(name_key(&bounded("whole_project", name)?)),
            Some(Requested::Pattern(pattern)) => Self::Pattern(compile("pattern", &bounded("pattern", pattern)?)?),
            Some(Requested::Text(text)) => {
                let too_short =
                    || CallError::invalid("text", format!("must have at least {TEXT_CHARS_MIN} characters"));
                if text.trim().is_empty() {
                    return Err(too_short());
                }
                let literal = Literal::new(&bounded("text", text)?);
                Self::Text(
                    literal
                        .filter(|literal| literal.char_count() >= TEXT_CHARS_MIN)
                        .ok_or_else(too_short)?,
                )
            }
        })
    }

    /// `None` for a single memory, which needs no scan.
    fn with_selector<T>(&self, work: impl FnOnce(Selector<'_>) -> T) -> Option<T> {
        Some(match self {
            Self::Memory(_) => return None,
            Self::Session { project, id } => work(Selector::Session {
                project: project.as_deref(),
                id,
            }),
            Self::Authors(authors) => work(Selector::Authors(authors)),
            Self::Project(key) => work(Selector::Project(key)),
            Self::Pattern(regex) => work(Selector::Text(&|text| {
                matches_any_form(text, &|text| regex.is_match(text))
            })),
            Self::Text(literal) => work(Selector::Literal(literal)),
        })
    }

    /// Scans until there are enough targets for a command or the deadline has passed. Blocks.
    fn scan(
        &self,
        rows: TenantRows<'_>,
        mut cursor: Cursor,
        deadline: Instant,
    ) -> Result<(Vec<Target>, Option<Cursor>), CallError> {
        if let Self::Memory(id) = self {
            let targets = memory_with_turns(rows, *id);
            return Ok((
                targets.ok_or_else(|| CallError::not_found("memory", &id.to_string()))?,
                None,
            ));
        }
        let mut targets = Vec::new();
        let next = self.with_selector(|selector| {
            loop {
                match selector.scan_page(rows, cursor, &mut targets) {
                    Some(next) if targets.len() < TARGETS_PER_COMMAND && Instant::now() < deadline => cursor = next,
                    next => return next,
                }
            }
        });
        for target in &mut targets {
            let Target::Edits(edits) = target else { continue };
            let read = |rows: TenantRows<'_>| {
                Some(
                    waggle_domain::query::erasure::edits::without(rows, &rows.memory(edits.memory)?, &edits.authors)
                        .memory,
                )
            };
            if let Some(left) = read(rows).or_else(|| rows.in_trash(read)) {
                edits.statement = crate::rpc::statements::statement_of(&left, &left.content, left.recorded_at);
            }
        }
        Ok((targets, next.flatten()))
    }
}

fn bounded(field: &str, value: String) -> Result<String, CallError> {
    if value.trim().is_empty() || value.len() > SELECTOR_BYTES_MAX {
        let why = format!("must not be blank, and has at most {SELECTOR_BYTES_MAX} bytes");
        return Err(CallError::invalid(field, why));
    }
    Ok(value)
}

fn compile(field: &str, pattern: &str) -> Result<Regex, CallError> {
    let regex = Regex::new(&composed(pattern));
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
