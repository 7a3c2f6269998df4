//! ApprovalService: reading a tenant's approvals and deciding on them.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use waggle_domain::governance::approval::Decide;
use waggle_domain::query::approvals::contents;
use waggle_domain::state::command::{Command, Entry, TenantCommand};
use waggle_domain::state::tables::Row;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::redaction::{Error, Pass};
use waggle_proto::log::encode_row;
use waggle_proto::wire::approval_service_server::ApprovalService;
use waggle_proto::wire::approvals_reply::Preview;
use waggle_proto::wire::{ApprovalsReply, ApprovalsRequest, CallContext, DecideApprovalRequest};

use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::access::WriteAccess;
use crate::guards::redaction::{self, Redactable, Target};

/// Of one held write in a list.
const PREVIEW_BYTES_MAX: usize = 4_096;

#[derive(Clone)]
pub(crate) struct ApprovalCalls {
    pub(crate) engine: Arc<Engine>,
}

impl ApprovalService for ApprovalCalls {
    async fn approvals(&self, request: Request<ApprovalsRequest>) -> Result<Response<ApprovalsReply>, Status> {
        let mut request = request.into_inner();
        let call = Call::new(&self.engine, request.context.take())?;
        call.linearize().await?;
        Ok(Response::new(call.read(move |_, rows| Ok(read(rows, &request))).await?))
    }

    async fn decide_approval(
        &self,
        request: Request<DecideApprovalRequest>,
    ) -> Result<Response<ApprovalsReply>, Status> {
        Ok(Response::new(
            Box::pin(decide(&self.engine, request.into_inner())).await?,
        ))
    }
}

async fn decide(engine: &Arc<Engine>, mut request: DecideApprovalRequest) -> Result<ApprovalsReply, CallError> {
    // The first decision stands, so a repetition needs no request ID.
    let call = Call::new(engine, request.context.take())?.without_request();
    call.linearize().await?;
    let id = request.id;
    let (policies, approvals) = call.read(|_, rows| Ok((rows.policy_view(), rows.approvals()))).await?;
    let Some(approval) = approvals.find(id) else {
        return Err(CallError::rejected("not_found", format!("no approval '{id}'")));
    };
    let mut projects = approval.projects.clone();
    projects.push(approval.namespace.clone());
    let (request, _) = redaction::redact(&call, policies, projects, request).await?;
    let command = TenantCommand::Decide(Decide {
        tenant: call.tenant.clone(),
        id,
        approve: request.approve,
        note: request.note,
    });
    if request.approve {
        crate::guards::approvals::check_rules(&call, id).await?;
        let held = call.read(move |_, rows| Ok(rows.held(id))).await?;
        // Apply knows credentials, and not whose they are.
        if held
            .as_ref()
            .is_some_and(|held| held.principal != call.principal && call.is_own(&held.principal))
        {
            let why = "a write cannot be approved by its requester, under any credential; ask another administrator";
            return Err(CallError::invalid("id", why));
        }
        if let Some(scope) = held.as_ref().and_then(|held| held.command.scope()) {
            WriteAccess::of(&call).await?.require_unfinished(&scope.project)?;
        }
        call.propose(command).await?;
        // An approver need not be among those who write to a read-only project.
        let approver = call.with_access(ReadAccess::ApprovedWrite);
        if let Some(held) = &held {
            Box::pin(super::prompt_links::after_approval(&approver, held)).await;
            if let Command::Tenant(TenantCommand::UpdateMemory(update)) = &held.command
                && let Err(error) = Box::pin(super::repetitions::replace(&approver, update.id)).await
            {
                tracing::warn!(
                    ?error,
                    approval = id,
                    "an approved edit was stored, but its repetitions were not replaced"
                );
            }
        }
        if let Some(Entry {
            principal,
            command: Command::Tenant(TenantCommand::StoreMessages(stored)),
            ..
        }) = held
        {
            let mut requester = approver;
            requester.principal = principal;
            if let Err(error) = super::handoff::extract_approved(&requester, &stored).await {
                tracing::warn!(
                    ?error,
                    approval = id,
                    "an approved conversation was stored, but nothing was extracted from it"
                );
            }
        }
    } else {
        call.propose_always(command).await?;
    }
    call.read(|_, rows| Ok(read(rows, &ApprovalsRequest::default()))).await
}

impl Redactable for DecideApprovalRequest {
    /// The namespace is that of the approval, which [`decide`] looks up.
    fn destination(&self) -> Result<Option<(Option<CallContext>, Target)>, CallError> {
        Ok(None)
    }

    fn redact(&mut self, pass: &mut Pass<'_>, namespace: &str) -> Result<(), Error> {
        pass.text(namespace, "note", &mut self.note)?;
        Ok(())
    }
}

fn read(rows: TenantRows<'_>, request: &ApprovalsRequest) -> ApprovalsReply {
    let approvals = rows.approvals();
    if request.known_event == Some(approvals.last_event) {
        return ApprovalsReply::default();
    }
    let bytes_max = if request.complete {
        usize::MAX
    } else {
        PREVIEW_BYTES_MAX
    };
    let wanted = approvals
        .pending()
        .filter(|approval| request.previews.contains(&approval.id));
    let previews =
        wanted.filter_map(|approval| Some(preview(rows, approval.id, &rows.held(approval.id)?.command, bytes_max)));
    let previews = previews.collect();
    ApprovalsReply {
        row: encode_row(&Row::Approvals(approvals)),
        previews,
    }
}

/// The words of a held conversation may have been forgotten or made private, and an approver reads no more than any other reader.
fn without_hidden_words(rows: TenantRows<'_>, command: &Command) -> Command {
    let mut command = command.clone();
    let (scope, held) = match &mut command {
        Command::Tenant(TenantCommand::Remember(remember)) => (&remember.scope, Vec::from_iter(&mut remember.turns)),
        Command::Tenant(TenantCommand::RememberLinked(linked)) => {
            (&linked.remember.scope, Vec::from_iter(&mut linked.remember.turns))
        }
        Command::Tenant(TenantCommand::StoreMessages(store)) => (
            &store.scope,
            Vec::from_iter(store.messages.iter_mut().map(|new| &mut new.turn)),
        ),
        _ => return command,
    };
    for turn in held {
        turn.text = waggle_recall::turns::held_text(rows, scope, turn);
    }
    command
}

fn preview(rows: TenantRows<'_>, id: u64, command: &Command, mut bytes_left: usize) -> Preview {
    let mut preview = Preview {
        id,
        ..Preview::default()
    };
    let deleted = match command {
        Command::Tenant(TenantCommand::DeleteMemory { id, .. }) => std::slice::from_ref(id),
        Command::Tenant(TenantCommand::Forget(forget)) => forget.memories.as_slice(),
        _ => &[],
    };
    let deleted = deleted
        .iter()
        .filter_map(|id| Some(("delete", rows.resolved(*id)?.content)));
    for (name, value) in deleted.chain(contents(&without_hidden_words(rows, command))) {
        let mut line = format!("{name}: {value}");
        if line.len() > bytes_left {
            line.truncate((0..=bytes_left).rfind(|at| line.is_char_boundary(*at)).unwrap_or(0));
            preview.lines.push(format!("{line}…"));
            preview.truncated = true;
            break;
        }
        bytes_left -= line.len();
        preview.lines.push(line);
    }
    preview
}
