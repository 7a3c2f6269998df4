//! One call of one tenant: who, on which shard, and the two things that calls do: read and propose.

mod rights;

use std::sync::Arc;
use std::time::Duration;

use waggle_config::limits::REQUEST_ID_BYTES_MAX;
use waggle_config::runtime::fair_queue::Flow;
use waggle_domain::base::id::{Principal, RequestId, TenantId};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::permissions::{Permissions, Right};
use waggle_domain::governance::projects::Membership;
use waggle_domain::state::command::{Command, Request, ShardCommand, TenantCommand};
use waggle_domain::state::outcome::Outcome;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::CallContext;
use waggle_shard::{Proposal, Unavailable};

use crate::engine::embed::CacheScope;
use crate::engine::indexes::{Cover, Reach};
use crate::engine::reads::{AnyRead, AnyReadOfRows, AnyReading, AnyResult, Reading, boxed};
use crate::engine::{Engine, leader_eligibility};
use crate::error::CallError;
use crate::timings::{self, Phase};

pub(crate) use rights::{ReadAccess, Rights};

/// Longest wait of a bounded read for a replica that lags.
const BOUNDED_WAIT_MAX: Duration = Duration::from_millis(250);
/// Entries that a replica may lack for a bounded read: under load some are always on their way.
const BOUNDED_LAG_MAX: u64 = 1_000;
/// Longest wait of a write for the index of its tenant.
const INDEX_WAIT_MAX: Duration = Duration::from_millis(100);
/// Another node takes over within seconds, if there is one.
const STANDS_STILL_RETRY_AFTER: Duration = Duration::from_millis(500);
const BOUNDED_POLL: Duration = Duration::from_millis(5);

type ReadOnce = Box<dyn FnOnce(&Engine, TenantRows<'_>) -> AnyResult + Send>;
type RepeatableRead = Box<dyn Fn(&Engine, TenantRows<'_>) -> AnyResult + Send>;

/// A call whose tenant this node serves.
#[derive(Clone)]
pub(crate) struct Call {
    pub(crate) engine: Arc<Engine>,
    pub(crate) tenant: TenantId,
    pub(crate) principal: Principal,
    pub(crate) shard: ShardId,
    /// Whose turns its work takes.
    pub(crate) flow: Flow,
    /// Every read and proposal of the call applies them.
    pub(crate) rights: Rights,
    /// A recall may be served by a follower.
    pub(crate) any_replica: bool,
    /// A model makes the call, at the endpoint for agents.
    pub(crate) is_agent: bool,
    /// It has named the project `.all`.
    pub(crate) is_for_team: bool,
    /// What it stores comes from a file.
    pub(crate) is_import: bool,
    request: Option<Request>,
}

/// A write that is in the log.
pub(crate) struct Written {
    pub(crate) outcome: Outcome,
}

impl Call {
    /// Checks that the caller named everything and that this tenant's shard is here.
    pub(crate) fn new(engine: &Arc<Engine>, context: Option<CallContext>) -> Result<Self, CallError> {
        engine.require_served()?;
        let context = context.ok_or_else(|| CallError::invalid("context", "is missing"))?;
        let tenant: TenantId = context
            .tenant
            .parse()
            .map_err(|bad| CallError::invalid("context.tenant", format!("{bad}")))?;
        if context.principal.is_empty() || context.principal.len() > 512 {
            return Err(CallError::invalid("context.principal", "1 to 512 bytes"));
        }
        if context.request_id.len() > REQUEST_ID_BYTES_MAX || context.request_id.contains('\0') {
            return Err(CallError::invalid(
                "context.request_id",
                format!("at most {REQUEST_ID_BYTES_MAX} bytes, no NUL"),
            ));
        }
        let placement = engine.placement.load();
        // The owner of this very tenant decides, not equality of versions: an old table may be right about it.
        let owner = placement
            .shard_of(&tenant)
            .ok_or_else(|| CallError::invalid("context.tenant", "has no shard"))?;
        if context.shard != owner.0 || engine.shards.get(owner).is_none() {
            return Err(CallError::wrong_shard(owner.0, placement.version));
        }
        engine
            .load
            .count(owner, &tenant, &context.principal, engine.clock.monotonic());
        let permissions = context.permissions.as_ref().map(|rules| rules.read()).transpose()?;
        let mut viewer = context.viewer.unwrap_or_default();
        let hides_end_users = viewer.hides_end_users;
        let membership = viewer.membership.take().map(Membership::from).unwrap_or_default();
        let viewer = Arc::new(crate::guards::viewer::read(viewer));
        let permissions = permissions.map(|rules| {
            viewer
                .person
                .iter()
                .fold(rules, |rules, person| rules.with_personal(person))
        });
        let principal = Principal(context.principal);
        let request = (!context.request_id.is_empty()).then(|| Request {
            id: RequestId::scoped(&principal, &context.request_id),
            arguments: context.arguments_fingerprint,
        });
        Ok(Self {
            engine: Arc::clone(engine),
            flow: Flow::new(tenant.as_str(), &principal.0),
            tenant,
            principal,
            shard: owner,
            rights: Rights {
                permissions,
                viewer,
                hides_end_users,
                membership: Some(Arc::new(membership)),
            },
            any_replica: context.any_replica,
            is_agent: context.is_agent,
            is_for_team: context.is_for_team,
            is_import: context.is_import,
            request,
        })
    }

    /// The same call, which also reads what this reason justifies.
    pub(crate) fn with_access(&self, reason: ReadAccess) -> Self {
        let mut call = self.clone();
        call.rights.widen(reason);
        call
    }

    /// The same call, as if it had named the end user with this project key.
    pub(crate) fn for_end_user(&self, project_key: &str) -> Self {
        let mut call = self.clone();
        let viewer = Arc::make_mut(&mut call.rights.viewer);
        viewer.end_user = Some(project_key.to_owned());
        viewer.person = None;
        call.rights.hides_end_users = false;
        call
    }

    /// The call that reads what has been deleted from `project`, so that the caller's write does not store it again.
    pub(crate) async fn for_deletion_check(&self, project: &str) -> Result<Self, CallError> {
        let view = self.current_view().await?;
        let may_write = view.is_none_or(|view| view.allows_project(Right::Write, project));
        Ok(self.with_access(ReadAccess::DeletionRecords { may_write }))
    }

    /// What the call's reads are filtered by. `None` filters nothing.
    pub(crate) fn view(&self, rows: TenantRows<'_>) -> Option<Permissions> {
        self.rights.view(rows)
    }

    /// [`Self::view`] as of now.
    pub(crate) async fn current_view(&self) -> Result<Option<Permissions>, CallError> {
        if self.rights.viewer.is_privileged {
            return Ok(self.rights.permissions.clone());
        }
        let caller = self.clone();
        self.with_access(ReadAccess::WholeTenant)
            .read_few(move |_, rows| Ok(caller.view(rows)))
            .await
    }

    pub(crate) fn is_own(&self, author: &Principal) -> bool {
        *author == self.principal || self.rights.viewer.authors.contains(author)
    }

    /// The same caller for a step that is harmless to repeat: its outcome is not kept under the request id.
    pub(crate) fn without_request(&self) -> Self {
        Self {
            request: None,
            ..self.clone()
        }
    }

    pub(crate) fn request_id(&self) -> Option<&RequestId> {
        self.request.as_ref().map(|request| &request.id)
    }

    /// The same call as one of several commands: each has a request id of its own, the same on every repetition.
    pub(crate) fn step(&self, number: u32) -> Self {
        let request = self.request.as_ref().map(|request| Request {
            id: RequestId(format!("{}\u{1}{number}", request.id.0)),
            arguments: request.arguments,
        });
        Self {
            request,
            ..self.clone()
        }
    }

    /// Whose recent embeddings this call may reuse.
    pub(crate) fn cache_scope(&self) -> CacheScope<'_> {
        (&self.tenant, &self.principal)
    }

    fn time_max(&self) -> Duration {
        self.engine.options.call_time_max
    }

    /// Waits until the tables show every write acknowledged before this call began (I-11).
    pub(crate) async fn linearize(&self) -> Result<u64, CallError> {
        let _timer = timings::time(Phase::ConfirmRead);
        let point = self
            .engine
            .shard(self.shard)?
            .linearizable_read(self.time_max())
            .await?;
        Ok(point.applied_index)
    }

    /// For a bounded read: waits a moment until the tables of this replica, which need not lead, show an entry that the
    /// caller has seen. One that lags more is refused, and the caller goes to the leader.
    pub(crate) async fn at_least(&self, index: u64) -> Result<u64, CallError> {
        let shard = self.engine.shard(self.shard)?;
        // Whoever leads knows without waiting; the entry may also be one of a shard that the tenant has left.
        if shard.leads() {
            return self.linearize().await;
        }
        let deadline = tokio::time::Instant::now() + BOUNDED_WAIT_MAX;
        loop {
            let status = shard.status();
            // Without a leader that was heard lately nobody can say how old this replica is, and one that comes back may lack
            // days.
            let is_level = status.is_led && status.lacks.is_some_and(|lacks| lacks <= BOUNDED_LAG_MAX);
            match status.applied_index {
                Some(applied) if is_level && applied >= index => return Ok(applied),
                _ if tokio::time::Instant::now() >= deadline => {
                    let leader = status.leader.filter(|_| status.is_led);
                    return Err(CallError::not_leader(leader.map_or(0, |(_, member)| member.node)));
                }
                _ => tokio::time::sleep(BOUNDED_POLL).await,
            }
        }
    }

    /// For writes that need work before they are proposed: refuses at once what would be refused after it.
    pub(crate) fn check_leads(&self) -> Result<(), CallError> {
        let shard = self.engine.shard(self.shard)?;
        if shard.leads() {
            return Ok(());
        }
        let status = shard.status();
        match status.leader.filter(|_| status.is_led) {
            // The proposal has the reason.
            _ if status.halted.is_some() => Ok(()),
            Some((replica, member)) if replica != status.replica => Err(CallError::not_leader(member.node)),
            _ => Err(Unavailable::NoQuorum.into()),
        }
    }

    /// The indexes that this call needs.
    pub(crate) async fn cover(&self, reach: Reach) -> Result<Cover, CallError> {
        let call = self.clone();
        self.engine
            .few_rows_for(Some(&self.flow), self.shard, move |engine, tables| {
                let rows = TenantRows::new(tables, &call.tenant);
                // Only a search of the whole tenant has projects to leave out.
                let view = matches!(reach, Reach::Tenant).then(|| call.view(rows)).flatten();
                engine.cover(call.shard, rows, &reach, view.as_ref())
            })
            .await
    }

    /// Waits until they are loaded.
    pub(crate) async fn warm_for(&self, reach: Reach) -> Result<Cover, CallError> {
        let cover = self.cover(reach).await?;
        self.engine.warm(&cover).await?;
        Ok(cover)
    }

    /// The same for a project, or for the items without one.
    pub(crate) async fn warm(&self, project_key: &str) -> Result<(), CallError> {
        self.warm_for(Reach::Project(project_key.to_owned())).await.map(|_| ())
    }

    /// Whether this write can look for similar memories. Only the leader is to load an index for it; and a large one
    /// that is not in memory, as after a change of leader, takes seconds, which the write does not wait for: exact repetitions are found
    /// without it.
    pub(crate) async fn is_warm_for_write(&self, project_key: &str) -> Result<bool, CallError> {
        if !self.engine.shard(self.shard)?.leads() {
            // The proposal says why not.
            return Ok(false);
        }
        let cover = self.cover(Reach::Project(project_key.to_owned())).await?;
        let warm = self.engine.warm(&cover);
        match tokio::time::timeout(INDEX_WAIT_MAX, warm).await {
            Ok(warmed) => warmed.map(|()| true),
            Err(_) => Ok(false),
        }
    }

    /// Reads the tenant's rows on a blocking thread.
    pub(crate) fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Engine, TenantRows<'_>) -> Result<T, CallError> + Send + 'static,
    ) -> Reading<'_, T> {
        Reading::new(self.read_any(Box::new(move |engine, rows| boxed(read(engine, rows)))))
    }

    fn read_any(&self, read: ReadOnce) -> AnyReading<'_> {
        let call = self.clone();
        let permitted: AnyRead = Box::new(move |engine| {
            engine.with_rows(call.shard, &call.tenant, |rows| {
                rows.permitted(call.view(rows).as_ref(), |rows| read(engine, rows))
            })
        });
        self.engine.blocking_any(Some(&self.flow), permitted)
    }

    /// Reads a few of the tenant's rows, without another thread if they lie in memory. `read` may run twice.
    pub(crate) fn read_few<T: Send + 'static>(
        &self,
        read: impl Fn(&Engine, TenantRows<'_>) -> Result<T, CallError> + Send + 'static,
    ) -> Reading<'_, T> {
        Reading::new(self.read_few_any(Box::new(move |engine, rows| boxed(read(engine, rows)))))
    }

    fn read_few_any(&self, read: RepeatableRead) -> AnyReading<'_> {
        let call = self.clone();
        let permitted: AnyReadOfRows = Box::new(move |engine, tables| {
            engine.gated(call.shard, &call.tenant, tables, |rows| {
                rows.permitted(call.view(rows).as_ref(), |rows| read(engine, rows))
            })
        });
        self.engine.few_rows_any(Some(&self.flow), self.shard, permitted)
    }

    /// What this call led to the first time, if it is a repetition: what it was about may be gone by now (I-10).
    pub(crate) async fn first_outcome(&self) -> Result<Option<Outcome>, CallError> {
        let Some(request) = self.request.clone() else {
            return Ok(None);
        };
        let first = self.read_few(move |_, rows| Ok(rows.first_outcome(&request))).await?;
        match first {
            Some(Outcome::Rejected(rejection)) => Err(rejection.into()),
            None => Ok(None),
            // What the answer rests on is known only with the shard's consent.
            first => self.linearize().await.map(|_| first),
        }
    }

    /// Returns once every earlier proposal of this leader has been applied. A linearizable read waits only for committed ones.
    pub(crate) async fn wait_for_proposals(&self) -> Result<(), CallError> {
        let without_effect = Proposal {
            principal: self.principal.clone(),
            request: None,
            command: Command::Shard(ShardCommand::ExpireRequests {
                before: waggle_domain::base::time::Millis(0),
            }),
        };
        self.engine.propose(self.shard, without_effect, self.time_max()).await?;
        Ok(())
    }

    /// Proposes a command that adds data; refused while the disk is below its reserve.
    pub(crate) async fn propose(&self, command: TenantCommand) -> Result<Written, CallError> {
        // Whoever does not lead says who does, whatever its own disk is like.
        if self.engine.shard(self.shard)?.leads() && self.engine.has_no_room(self.shard) {
            return Err(CallError::storage_full(
                "the disks of this shard have reached their reserve: only reads and deletions are possible; free space or add disks",
            ));
        }
        crate::guards::cap::check_cap(self, &command).await?;
        self.propose_always(command).await
    }

    /// Proposes a command that frees data: deletions work on a full disk, too.
    pub(crate) async fn propose_always(&self, command: TenantCommand) -> Result<Written, CallError> {
        // What is proposed stays in memory until it is on the disk, also when its caller has given up.
        if self.engine.shard(self.shard)?.leads() && leader_eligibility::is_disk_stalled(&self.engine) {
            return Err(CallError::unavailable(
                "the shard leader's disk is stalled; the write was not applied and is safe to retry",
                STANDS_STILL_RETRY_AFTER,
            ));
        }
        if self.rights.permissions.is_some()
            && let Some(outcome) = Box::pin(crate::guards::permissions::authorize(self, &command)).await?
        {
            return Ok(Written { outcome });
        }
        Box::pin(crate::guards::viewer::authorize(self, &command)).await?;
        Box::pin(crate::guards::review::refuse_if_not_holdable(self, &command)).await?;
        let command = Box::pin(crate::guards::audience::mark(self, command)).await?;
        let command = Box::pin(crate::guards::pins::protect(self, command)).await?;
        let command = Box::pin(crate::guards::review::decide(self, command)).await?;
        let proposal = Proposal {
            principal: self.principal.clone(),
            request: self.request.clone(),
            command: command.into(),
        };
        let proposed = self.engine.propose(self.shard, proposal, self.time_max()).await?;
        match proposed.outcome {
            Outcome::Rejected(rejection)
                if self.rights.permissions.is_some() || self.rights.viewer.end_user.is_some() =>
            {
                Err(crate::guards::permissions::without_usage(rejection).into())
            }
            Outcome::Rejected(rejection) => Err(rejection.into()),
            outcome => Ok(Written { outcome }),
        }
    }
}
