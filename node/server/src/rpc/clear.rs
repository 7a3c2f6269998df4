//! clear_session, clear_project, clear_all: erase a scope, in steps that are commands of their own. Every step has a
//! request id of its own, made from the caller's: a call that was cut off goes on where it stopped when it is repeated,
//! and its answer counts the earlier steps, too. Works on a full disk.

use std::collections::BTreeSet;
use std::sync::Arc;

use waggle_config::limits::CLEAR_ROWS_PER_STEP;
use waggle_domain::base::id::LinkId;
use waggle_domain::base::scope::{Scope, name_key};
use waggle_domain::governance::permissions::Right;
use waggle_domain::graph::memory::Memory;
use waggle_domain::query::federation::foreign::{clear_warning, sites_losing};
use waggle_domain::query::ownership::outlives_session;
use waggle_domain::state::clear::{Clear, ClearTarget, Cleared};
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::clear_request::What;
use waggle_proto::wire::{ClearReply, ClearRequest};

use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::error::CallError;

/// Rows that one step touches.
const ROWS_PER_STEP: u32 = CLEAR_ROWS_PER_STEP as u32;
/// Most steps of one call; whoever needs more repeats it.
const STEPS_MAX: u32 = 1_000_000;
/// Memories and evidence read at once while counting, and links at one memory that are counted.
const PAGE: usize = 500;

pub(super) async fn handle(engine: &Arc<Engine>, request: ClearRequest) -> Result<ClearReply, CallError> {
    let call = Call::new(engine, request.context.clone())?.with_access(ReadAccess::WritableTranscripts);
    let target = target_of(&request)?;
    call.linearize().await?;
    let named = under_all_names(&call, target.clone()).await?;
    if request.dry_run || !request.confirm {
        let counted = named.clone();
        let counts = call.read(move |_, rows| Ok(counts_of_all(rows, &counted))).await?;
        let mut sites = Vec::new();
        // A confined key sees no record of federation, and learns nothing of a scope that it cannot read.
        if counts != Cleared::default() {
            sites.extend(
                call.with_access(ReadAccess::WholeTenant)
                    .read(move |_, rows| {
                        Ok(BTreeSet::from_iter(
                            named.iter().flat_map(|one| sites_losing(rows, one)),
                        ))
                    })
                    .await?,
            );
        }
        if request.dry_run {
            return Ok(ClearReply {
                sites,
                ..reply(counts, true)
            });
        }
        let mut question = unconfirmed(&counts);
        question.extend(clear_warning(&sites).map(|warning| format!(". {warning}")));
        return Err(CallError::confirm_required(question));
    }
    let mut sum = Cleared::default();
    let mut from = None;
    let mut targets = Vec::new();
    for one in named {
        crate::guards::review::check_clear(&call, one.clone()).await?;
        targets.extend(visible_parts(&call, one).await?);
    }
    let is_split = targets != [target];
    for number in 0..STEPS_MAX {
        let Some(target) = targets.last() else {
            return Ok(reply(sum, false));
        };
        let command = Clear {
            tenant: call.tenant.clone(),
            target: target.clone(),
            from: from.take(),
            rows_max: ROWS_PER_STEP,
        };
        // A retry may find fewer parts, so their steps cannot be told apart by number.
        let step = if is_split {
            call.without_request()
        } else {
            call.step(number)
        };
        let written = step.propose_always(TenantCommand::Clear(command)).await;
        let written = written.map_err(|error| if number > 0 { error.after_a_part() } else { error })?;
        let Outcome::Cleared(done) = written.outcome else {
            return Err(CallError::halted(
                "delete a scope",
                &"the outcome is of another command",
            ));
        };
        from = done.next.clone();
        add(&mut sum, *done);
        if from.is_none() {
            targets.pop();
        }
    }
    Err(CallError::unavailable(
        "the scope is larger than one call deletes; repeat the call to delete the rest",
        std::time::Duration::from_secs(1),
    ))
}

/// A joined project has memory under several names. The other names count as far as the caller may write there.
async fn under_all_names(call: &Call, target: ClearTarget) -> Result<Vec<ClearTarget>, CallError> {
    let (ClearTarget::Project(project)
    | ClearTarget::Session {
        project: Some(project), ..
    }) = &target
    else {
        return Ok(vec![target]);
    };
    let key = name_key(project);
    let view = call.current_view().await?;
    let mut targets = Vec::new();
    for name in call.read_few(move |_, rows| Ok(rows.other_names(&key))).await? {
        if view
            .as_ref()
            .is_none_or(|view| view.allows_project(Right::Write, &name))
        {
            targets.push(match &target {
                ClearTarget::Session { session, .. } => ClearTarget::Session {
                    project: Some(name),
                    session: session.clone(),
                },
                ClearTarget::Project(_) | ClearTarget::All => ClearTarget::Project(name),
            });
        }
    }
    targets.push(target);
    Ok(targets)
}

/// A session without a project is cleared in every project, except in those to which the caller may not write.
async fn visible_parts(call: &Call, target: ClearTarget) -> Result<Vec<ClearTarget>, CallError> {
    let ClearTarget::Session { project: None, session } = target.clone() else {
        return Ok(vec![target]);
    };
    let caller = call.clone();
    call.with_access(ReadAccess::WholeTenant)
        .read(move |_, rows| {
            // A caller with rules is refused whole, and is not given a part.
            let view = caller.view(rows).filter(|view| !view.has_rules());
            let view = view.map(|view| view.hiding_end_users(false));
            let writes = |key: &String| view.as_ref().is_none_or(|view| view.allows_project(Right::Write, key));
            let keys = rows
                .project_keys("", usize::MAX)
                .into_iter()
                .filter(|key| rows.session(key, &session).is_some());
            let (own, hidden): (Vec<String>, Vec<String>) = keys.partition(writes);
            let part = |key| ClearTarget::Session {
                project: Some(key),
                session: session.clone(),
            };
            Ok(if hidden.is_empty() {
                vec![target]
            } else {
                own.into_iter().map(part).collect()
            })
        })
        .await
}

fn target_of(request: &ClearRequest) -> Result<ClearTarget, CallError> {
    let named = |field: &str, value: &str| {
        if value.trim().is_empty() {
            return Err(CallError::invalid(field, "must not be blank"));
        }
        if value.len() > Scope::FIELD_BYTES_MAX || value.contains('\0') {
            let why = format!("at most {} bytes, no NUL", Scope::FIELD_BYTES_MAX);
            return Err(CallError::invalid(field, why));
        }
        Ok(value.to_owned())
    };
    Ok(match request.what() {
        What::All => ClearTarget::All,
        What::Project => ClearTarget::Project(named("project", &request.project)?),
        What::Session => ClearTarget::Session {
            project: match request.project.trim() {
                "" => None,
                project => Some(named("project", project)?),
            },
            session: named("session_id", &request.session_id)?,
        },
        What::Unspecified => return Err(CallError::invalid("what", "must be named")),
    })
}

fn add(sum: &mut Cleared, step: Cleared) {
    for (sum, count) in sum.memories_by_kind.iter_mut().zip(step.memories_by_kind) {
        *sum += count;
    }
    sum.links += step.links;
    sum.turns += step.turns;
    sum.sessions += step.sessions;
    sum.evidence += step.evidence;
    sum.receipt = step.receipt;
}

fn reply(counts: Cleared, dry_run: bool) -> ClearReply {
    ClearReply {
        memories_by_kind: counts.memories_by_kind.to_vec(),
        links: counts.links,
        turns: counts.turns,
        sessions: counts.sessions,
        evidence: counts.evidence,
        dry_run,
        receipt: counts.receipt,
        sites: Vec::new(),
    }
}

fn unconfirmed(counts: &Cleared) -> String {
    format!(
        "this would delete {} memories, {} edges, {} transcript turns and {} sessions; call again with \
         confirm: true to proceed, or with dry_run: true to see the counts by kind",
        counts.memories_by_kind.iter().sum::<u64>(),
        counts.links,
        counts.turns,
        counts.sessions
    )
}

fn counts_of_all(rows: TenantRows<'_>, targets: &[ClearTarget]) -> Cleared {
    let mut sum = Cleared::default();
    for target in targets {
        add(&mut sum, counts(rows, target));
    }
    // A project's counters have only the links that start there, and those that end there go too.
    let mut links = BTreeSet::new();
    for target in targets {
        let ClearTarget::Project(name) = target else { return sum };
        add_links(rows, &name_key(name), &mut links);
    }
    sum.links = u64::try_from(links.len()).unwrap_or(u64::MAX);
    sum
}

fn add_links(rows: TenantRows<'_>, key: &str, links: &mut BTreeSet<LinkId>) {
    let mut after = None;
    loop {
        let page = rows.memories_of_project(key, after, PAGE);
        for (_, id) in &page {
            links.extend(
                rows.links_at(*id, Memory::LINKS_MAX as usize)
                    .iter()
                    .map(|link| link.id),
            );
        }
        if page.len() < PAGE {
            return;
        }
        after = page.last().copied();
    }
}

/// What a clearing would erase: from counters, but for a session, whose memories are looked at.
fn counts(rows: TenantRows<'_>, target: &ClearTarget) -> Cleared {
    let counters = match target {
        ClearTarget::All => rows.state().counters,
        ClearTarget::Project(name) => rows.project(name).unwrap_or_default().counters,
        ClearTarget::Session { project, session } => return counts_of_session(rows, project.as_deref(), session),
    };
    Cleared {
        memories_by_kind: counters.memories_by_kind,
        links: counters.links_total(),
        turns: counters.turns,
        sessions: counters.sessions,
        ..Cleared::default()
    }
}

fn counts_of_session(rows: TenantRows<'_>, project: Option<&str>, session: &str) -> Cleared {
    let keys = match project {
        Some(name) => vec![name_key(name)],
        None => rows.project_keys("", usize::MAX),
    };
    let mut counts = Cleared::default();
    let mut links: BTreeSet<LinkId> = BTreeSet::new();
    for key in keys {
        if rows.session(&key, session).is_none() {
            continue;
        }
        counts.sessions += 1;
        // Not the session's counter, which includes erased turns.
        counts.turns += rows.turns_of_session(&key, session, usize::MAX).len() as u64;
        let mut after = None;
        loop {
            let page = rows.memories_of_project(&key, after, PAGE);
            for (_, id) in &page {
                let evidence = rows.evidence(*id, PAGE);
                let of_session = evidence.iter().filter(|(_, e)| e.scope.session_id == session).count();
                // One without evidence belongs to the session that it names.
                let goes =
                    |memory: &Memory| of_session > 0 || (evidence.is_empty() && memory.scope.session_id == session);
                let Some(memory) = rows.memory(*id).filter(goes) else {
                    continue;
                };
                if outlives_session(rows, *id, session) {
                    counts.evidence += u64::try_from(of_session).unwrap_or(u64::MAX);
                    continue;
                }
                let kind = counts.memories_by_kind.get_mut(usize::from(memory.kind.number()));
                if let Some(count) = kind {
                    *count += 1;
                }
                links.extend(rows.links_at(*id, PAGE).iter().map(|link| link.id));
            }
            if page.len() < PAGE {
                break;
            }
            after = page.last().copied();
        }
    }
    counts.links = u64::try_from(links.len()).unwrap_or(u64::MAX);
    counts
}
