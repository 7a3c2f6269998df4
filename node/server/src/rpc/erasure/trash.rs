//! Lists, restores and empties the trash, one page for each call.

use std::collections::BTreeMap;
use std::sync::Arc;

use waggle_domain::base::id::{ErasedId, TurnId};
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::approval::Review;
use waggle_domain::governance::permissions::{Permissions, Right};
use waggle_domain::graph::record::Record;
use waggle_domain::graph::removal::{Removal, RemovalKey, RemovedKind};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::query::trash;
use waggle_domain::state::command::TenantCommand;
use waggle_domain::state::recovery::{Difference, RecoveryStep, TrashEntry};
use waggle_domain::state::tables::TenantKey;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::redaction::Texts;
use waggle_proto::wire::trash_reply::Item;
use waggle_proto::wire::trash_request::Action;
use waggle_proto::wire::{TrashReply, TrashRequest};
use waggle_recall::turns;

use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::redaction::with_pass;
use crate::jobs::trash::command;

/// Entries that one call reads, and that it changes.
const SCANNED_MAX: usize = 5_000;
const CHANGED_MAX: usize = 500;
const PREVIEW_BYTES_MAX: usize = 400;
/// A list with whole texts ends at about this size.
const TEXTS_BYTES_MAX: usize = 1 << 20;

/// An entry that the caller has chosen and may see.
struct Chosen {
    id: ErasedId,
    entry: TrashEntry,
    removal: Removal,
    preview: String,
    texts: Vec<String>,
    is_section: bool,
}

impl Chosen {
    /// `None` for what users never name.
    fn kind(&self) -> Option<&'static str> {
        match self.entry.kind {
            RemovedKind::Memory => Some("memory"),
            RemovedKind::Turn => Some("turn"),
            RemovedKind::Link if !self.removal.is_dependent => Some("link"),
            _ => None,
        }
    }

    fn into_item(self) -> Option<Item> {
        Some(Item {
            id: self.id.bytes().to_vec(),
            kind: self.kind()?.to_owned(),
            project: self.entry.project,
            preview: self.preview,
            texts: self.texts,
            is_section: self.is_section,
            batch: self.entry.batch,
            cause: self.removal.cause.word().to_owned(),
            deleted_by: self.removal.author.0,
            deleted_at: self.removal.at.0,
            expires_at: self.entry.expires_at.0,
        })
    }
}

pub(super) async fn handle(engine: &Arc<Engine>, request: TrashRequest) -> Result<TrashReply, CallError> {
    let (mut call, action) = (
        Call::new(engine, request.context.clone())?.without_request(),
        request.action(),
    );
    // An administrator's clear takes personal and restricted projects too, so its undo must. It shows none of their text.
    if request.is_administrator
        && action != Action::List
        && request.id.is_none()
        && call.rights.viewer.end_user.is_none()
    {
        call = call.with_access(ReadAccess::Upkeep);
    }
    call.linearize().await?;
    let (caller, asked) = (call.clone(), request.clone());
    let (chosen, mut reply) = call
        .with_access(ReadAccess::WholeTenant)
        .read(move |_, rows| choose(&caller, rows, &asked))
        .await?;
    let ids = |some: &[Chosen]| some.iter().map(|one| one.id).collect();
    match action {
        Action::List => {
            reply.items = chosen.into_iter().filter_map(Chosen::into_item).collect();
            return Ok(reply);
        }
        Action::Restore => {
            mask(&call.with_access(ReadAccess::WholeTenant), ids(&chosen)).await?;
            let mut projects: BTreeMap<String, Vec<ErasedId>> = BTreeMap::new();
            chosen
                .iter()
                .for_each(|one| projects.entry(one.entry.project.clone()).or_default().push(one.id));
            for (project, ids) in projects {
                let restore = command(&call.tenant, RecoveryStep::Untrash { project, ids });
                call.propose(if request.is_administrator {
                    TenantCommand::Reviewed(Review::Waived, Box::new(restore))
                } else {
                    restore
                })
                .await?;
            }
        }
        Action::Empty => {
            let all = call.with_access(ReadAccess::WholeTenant);
            if let Some(last_batch) = chosen.iter().map(|one| one.entry.batch).max() {
                all.propose_always(command(
                    &call.tenant,
                    RecoveryStep::Purge {
                        last_batch,
                        ids: ids(&chosen),
                    },
                ))
                .await?;
            }
        }
    }
    call.with_access(ReadAccess::WholeTenant)
        .read(move |_, rows| {
            for (one, kind) in chosen.iter().filter_map(|one| Some((one, one.kind()?))) {
                match rows.trash_entry(one.id) {
                    Some(_) => reply.kept += 1,
                    None => *reply.counts.entry(kind.to_owned()).or_default() += 1,
                }
            }
            Ok(reply)
        })
        .await
}

/// Applies the redaction rules that came after the deletion. A rule that refuses a text keeps it in the trash.
pub(in crate::rpc) async fn mask(call: &Call, ids: Vec<ErasedId>) -> Result<(), CallError> {
    crate::guards::redaction::catch_up(call).await?;
    let read = call.read(move |engine, rows| {
        let (policies, mut changed) = (rows.policy_view(), Vec::new());
        let project = |id| {
            Some((
                id,
                rows.resolved(id)
                    .or_else(|| rows.in_trash(|trash| trash.memory(id)))?
                    .scope
                    .project,
            ))
        };
        for id in ids.into_iter().filter(|_| {
            policies
                .settings
                .has_section(waggle_domain::governance::redaction::SECTION)
        }) {
            with_pass(engine, &policies, Texts::Stored, |pass| {
                for mut item in trash::contents(rows, id) {
                    let projects = match &item {
                        Difference::Put(Record::Link(link), _) => {
                            [link.source, link.target].into_iter().filter_map(project).collect()
                        }
                        Difference::Version(memory, _) => project(*memory).into_iter().collect(),
                        _ => BTreeMap::new(),
                    };
                    let before = pass.masked();
                    super::restore_tenant::prepare(engine, pass, &projects, &mut item)?;
                    // A link has pieces of the words of its ends.
                    let quotes_masked = before > 0 && matches!(item, Difference::Put(Record::Link(_), _));
                    if (pass.masked() > before || quotes_masked) && !changed.contains(&item) {
                        changed.push(item);
                    }
                }
                Ok::<_, CallError>(())
            })?;
        }
        Ok((rows.retention().erasures, changed))
    });
    let (erasures, changed) = read.await?;
    for item in changed {
        call.propose(command(
            &call.tenant,
            RecoveryStep::Mask {
                erasures,
                items: vec![item],
            },
        ))
        .await?;
    }
    Ok(())
}

fn choose(call: &Call, rows: TenantRows<'_>, request: &TrashRequest) -> Result<(Vec<Chosen>, TrashReply), CallError> {
    let days = rows.trash_days(request.project.as_deref().unwrap_or_default());
    let mut reply = TrashReply {
        days: u32::try_from(days).unwrap_or_default(),
        ..TrashReply::default()
    };
    let view = call.view(rows);
    if let Some(id) = &request.id {
        let id = waggle_proto::wire::memory_id("id", id)?;
        let found = visible(call, view.as_ref(), rows, request, id.into());
        return Ok((
            vec![found.ok_or_else(|| {
                CallError::rejected(
                    "not_found",
                    format!("{id} is not in the trash; see `waggle trash list`"),
                )
            })?],
            reply,
        ));
    }
    let after = RemovalKey::from_bytes(&request.after);
    if after.is_none() && !request.after.is_empty() {
        return Err(CallError::invalid("after", "is not the `next` of an earlier response"));
    }
    let is_list = request.action() == Action::List;
    let limit = if is_list { request.limit as usize } else { CHANGED_MAX };
    let page = rows.trash_page(
        request.batch.map_or(0..=u64::MAX, |batch| batch..=batch),
        after,
        is_list,
        SCANNED_MAX,
    );
    let (mut chosen, mut bytes) = (Vec::new(), 0);
    for (read, (position, id)) in page.into_iter().enumerate() {
        let found = visible(call, view.as_ref(), rows, request, id).filter(|one| !is_list || one.kind().is_some());
        bytes += found.iter().flat_map(|one| &one.texts).map(String::len).sum::<usize>();
        chosen.extend(found);
        if chosen.len() >= limit || bytes >= TEXTS_BYTES_MAX || read + 1 == SCANNED_MAX {
            reply.next = position.to_bytes();
            break;
        }
    }
    Ok((chosen, reply))
}

/// A turn in the trash with its hidden words, if the trash lists the turn for this caller.
pub(in crate::rpc) fn listed_turn(
    call: &Call,
    rows: TenantRows<'_>,
    id: TurnId,
    is_administrator: bool,
) -> Option<Turn> {
    let mut request = TrashRequest {
        is_administrator,
        ..TrashRequest::default()
    };
    request.set_action(Action::List);
    visible(call, call.view(rows).as_ref(), rows, &request, id.into())?;
    rows.in_trash(|trash| trash.turn(id))
}

/// Within their permissions, people see what they wrote or deleted, and administrators see everything.
fn visible(
    call: &Call,
    view: Option<&Permissions>,
    rows: TenantRows<'_>,
    request: &TrashRequest,
    id: ErasedId,
) -> Option<Chosen> {
    let (entry, removal) = (rows.trash_entry(id)?, rows.removal(id)?);
    let allows = |right, project: &str| {
        view.is_none_or(|view| {
            view.allows_project(right, project)
                && (request.action() == Action::List || view.allows_project(Right::Write, project))
        })
    };
    let right = if entry.kind == RemovedKind::Turn {
        Right::Transcripts
    } else {
        Right::Read
    };
    // Two projects that were joined keep their deletions under their own names.
    let is_elsewhere = |project: &String| {
        let is_joined = || {
            rows.project_settings()
                .list()
                .names_of(project)
                .contains(&entry.project)
        };
        name_key(project) != entry.project && !is_joined()
    };
    if !allows(right, &entry.project) || request.project.as_ref().is_some_and(is_elsewhere) {
        return None;
    }
    let mut is_section = false;
    let (author, mut preview) = rows.in_trash(|trash| match entry.key {
        TenantKey::Memory(id) => trash.memory(id).map(|memory| {
            is_section = memory.attributes.is_document();
            (
                trash
                    .speaker_of(&memory)
                    .filter(|speaker| call.is_own(speaker))
                    .unwrap_or(memory.author),
                memory.content,
            )
        }),
        // Reading a corrupt text fails here, and not in apply. It can still be emptied.
        TenantKey::Turn(id) if request.action() != Action::Empty => {
            let turn = turns::blanked(rows, trash.turn(id)?);
            Some((turn.author, turn.text))
        }
        TenantKey::Link(id) => {
            let link = trash.link(id)?;
            let end = |id| rows.resolved(id).or_else(|| trash.memory(id));
            let [source, target] = [link.source, link.target].map(end);
            if target
                .as_ref()
                .is_some_and(|target| !allows(Right::Read, &target.scope.project))
            {
                return None;
            }
            let [source, target] = [source, target].map(|end| end.map(|memory| memory.label).unwrap_or_default());
            Some((link.author, format!("{source} [{}] {target}", link.relationship)))
        }
        _ => Some((removal.author.clone(), String::new())),
    })?;
    if !(request.is_administrator || call.is_own(&author) || call.is_own(&removal.author)) {
        return None;
    }
    let texts = match entry.key {
        _ if !request.with_texts => Vec::new(),
        TenantKey::Turn(_) => vec![preview.clone()],
        _ => trash::texts(rows, &entry),
    };
    if request.action() == Action::List
        && with_pass(&call.engine, &rows.policy_view(), Texts::Shown, |pass| {
            pass.text(&entry.project, "preview", &mut preview)
        })
        .is_err()
    {
        "(withheld by a redaction rule)".clone_into(&mut preview);
    }
    if preview.len() > PREVIEW_BYTES_MAX {
        preview = format!("{}…", &preview[..preview.floor_char_boundary(PREVIEW_BYTES_MAX)]);
    }
    Some(Chosen {
        texts,
        id,
        entry,
        removal,
        preview,
        is_section,
    })
}
