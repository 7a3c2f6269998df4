//! BackupService: streams one snapshot of a shard.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};
use waggle_config::certificates::Subject;
use waggle_domain::apply::restore;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{Placement, ShardId};
use waggle_domain::governance::audit::{Activity, Audit, CLUSTER_TENANT, Chain, Step};
use waggle_domain::state::command::{Command, ShardCommand};
use waggle_domain::state::moving::missing_units;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Key, Row, ShardKey, typed};
use waggle_proto::wire::backup_service_server::BackupService;
use waggle_proto::wire::{self, BackupPage, BeginBackupRequest, ReadShardRequest};
use waggle_store::put_backup_row;

use super::backup_stream::{PAGE_BYTES, Sink, Stop, next_index, stream};
use super::placement::newest;
use crate::backup::{tenants_in, visit_tenant};
use crate::engine::{Engine, SYSTEM};
use crate::error::CallError;

type Page = Result<BackupPage, Status>;

/// BackupService.
#[derive(Clone)]
pub(crate) struct BackupCalls {
    pub(crate) engine: Arc<Engine>,
}

impl BackupService for BackupCalls {
    type ReadShardStream = ReceiverStream<Page>;

    async fn begin_backup(&self, request: Request<BeginBackupRequest>) -> Result<Response<wire::Placement>, Status> {
        let caller = request.extensions().get::<Subject>().map(|subject| subject.id);
        let by = caller.map_or_else(|| SYSTEM.to_owned(), |id| format!("gateway:{id}"));
        Ok(Response::new(begin(&self.engine, &by, request.into_inner()).await?))
    }

    async fn finish_backup(
        &self,
        request: Request<wire::FinishBackupRequest>,
    ) -> Result<Response<wire::FinishBackupReply>, Status> {
        let request = request.into_inner();
        let at = Millis(request.started_at).min(self.engine.clock.wall());
        let noted = self
            .engine
            .blocking(move |engine| {
                Ok(engine
                    .last_backup
                    .set(at)
                    .and(engine.last_backup.set_bytes(request.bytes)))
            })
            .await?;
        noted.map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(wire::FinishBackupReply {}))
    }

    async fn read_shard(&self, request: Request<ReadShardRequest>) -> Result<Response<Self::ReadShardStream>, Status> {
        Ok(Response::new(read(&self.engine, request.into_inner()).await?))
    }
}

fn tenant_of(text: &str) -> Result<Option<TenantId>, CallError> {
    let parsed = (!text.is_empty()).then(|| text.parse::<TenantId>()).transpose();
    parsed.map_err(|bad| CallError::invalid("tenant", bad.to_string()))
}

async fn begin(engine: &Arc<Engine>, by: &str, request: BeginBackupRequest) -> Result<wire::Placement, CallError> {
    let placement = newest(engine).await?;
    let only = tenant_of(&request.tenant)?;
    if let Some(tenant) = only.clone() {
        // The backup of a deleted tenant records its deletion.
        let is_known = engine.few_rows(ShardId::META, move |_, tables| {
            typed::tenant_info(tables, &tenant).is_some() || typed::tenant_policy(tables, &tenant).is_deleted()
        });
        if !is_known.await? {
            return Err(CallError::not_found("tenant", &request.tenant));
        }
    }
    let activity = Activity {
        actor: by.to_owned(),
        ..Activity::new(
            "backup.started",
            "read",
            if only.is_some() { "tenant" } else { "cluster" },
        )
        .on(&only)
    };
    for tenant in BTreeSet::from_iter(tenant_of(CLUSTER_TENANT)?.into_iter().chain(only)) {
        let step = Step::Append(vec![activity.clone()]);
        let chain = Chain::Control;
        let command = Command::Shard(ShardCommand::Audit(Box::new(Audit { tenant, chain, step })));
        // A cluster whose disks are full needs its backup most, and one that waits to be raised may have no audit log yet.
        if !engine.has_no_room(ShardId::META) && placement.may_use(command.min_format()) {
            engine.execute_as(by, ShardId::META, command).await?;
        }
    }
    Ok(wire::placement(&placement))
}

async fn read(engine: &Arc<Engine>, request: ReadShardRequest) -> Result<ReceiverStream<Page>, CallError> {
    let job = Job {
        shard: ShardId(request.shard),
        tenant: tenant_of(&request.tenant)?,
        erasures_only: request.erasures_only,
        placement: wire::placement_of(request.placement.unwrap_or_default())?,
    };
    if job.placement.cluster != engine.placement.load().cluster {
        let why = "this node belongs to another cluster";
        return Err(CallError::unavailable(why, Duration::from_secs(1)));
    }
    stream(engine, job.shard, move |engine, sink| {
        let mut out = Pages {
            sink,
            page: BackupPage::default(),
        };
        job.run(engine, &mut out)
    })
    .await
}

struct Job {
    shard: ShardId,
    placement: Placement,
    tenant: Option<TenantId>,
    erasures_only: bool,
}

impl Job {
    fn run(&self, engine: &Engine, out: &mut Pages<'_>) -> Result<(), Stop> {
        let view = engine.database.view(self.shard);
        // A replica that left this node before the snapshot was taken would look empty.
        engine.shard(self.shard).map_err(|gone| Stop::Failed(gone.into()))?;
        view.check()?;
        let only = self.tenant.as_ref();
        let missing = missing_units(&view, &self.placement, self.shard);
        if let Some(unit) = missing
            .iter()
            .find(|unit| only.is_none_or(|tenant| unit.contains(tenant)))
        {
            return Err(Stop::Failed(Status::aborted(format!("{unit} moved during the backup"))));
        }
        if self.shard == ShardId::META {
            view.visit_shard_rows::<Stop>(&mut |key, row| {
                if !restore::is_backed_up(&key, &row, only) {
                    return Ok(());
                }
                if restore::is_revocation(&row) {
                    out.erasure(&key, &row)?;
                }
                if self.erasures_only {
                    Ok(())
                } else {
                    out.row(&key, &row)
                }
            })?;
        } else {
            let tenants = match only {
                Some(tenant) => vec![tenant.clone()],
                None => tenants_in(&view, &self.placement, self.shard)?,
            };
            for tenant in &tenants {
                if TenantRows::new(&view, tenant).is_switching() && !self.erasures_only {
                    return Err(Stop::Failed(Status::aborted(format!("{tenant} is being restored"))));
                }
                restore::erasures::<Stop>(&view, tenant, &mut |key, row| out.erasure(&key, &row))?;
                if !self.erasures_only {
                    visit_tenant::<Stop>(&view, tenant, &mut |key, row| out.row(&key, &row))?;
                }
            }
            if !self.erasures_only {
                out.row(&Key::Shard(ShardKey::LastStamp), &Row::Stamp(typed::last_stamp(&view)))?;
            }
        }
        // The reader discards a stream without its last page.
        view.check()?;
        (out.page.last, out.page.next_index) = (true, next_index(&view)?);
        out.flush()
    }
}

struct Pages<'a> {
    sink: &'a Sink<'a, BackupPage>,
    page: BackupPage,
}

impl Pages<'_> {
    fn row(&mut self, key: &Key, row: &Row) -> Result<(), Stop> {
        put_backup_row(&mut self.page.rows, key, row);
        self.added()
    }

    fn erasure(&mut self, key: &Key, row: &Row) -> Result<(), Stop> {
        put_backup_row(&mut self.page.erasures, key, row);
        self.added()
    }

    fn added(&mut self) -> Result<(), Stop> {
        self.page.count += 1;
        if self.page.rows.len() + self.page.erasures.len() < PAGE_BYTES {
            return Ok(());
        }
        self.flush()
    }

    fn flush(&mut self) -> Result<(), Stop> {
        let page = std::mem::take(&mut self.page);
        self.sink.send(Ok(page))
    }
}
