//! BackupStatusService: the cluster's parent, and the reports of the backup commands.

use prost::Message as _;
use tonic::{Request, Response, Status};
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::tables::typed;
use waggle_proto::wire::backup_status_service_server::BackupStatusService;
use waggle_proto::wire::{BackupReport, BackupReportReply, GetParentReply, GetParentRequest};

use super::backup::BackupCalls;
use super::placement::newest;
use crate::backup::{PARENT, Reports};
use crate::error::CallError;

impl BackupStatusService for BackupCalls {
    async fn get_parent(&self, _: Request<GetParentRequest>) -> Result<Response<GetParentReply>, Status> {
        // Only the leader answers, because a replica that has just joined may have no rows yet.
        newest(&self.engine).await?;
        let read = self.engine.few_rows(ShardId::META, |_, tables| {
            let policy = typed::cluster_policy(tables);
            policy
                .find_texts(PARENT, "")
                .and_then(|(_, texts)| texts.first().cloned())
        });
        let parent = read.await?.unwrap_or_default();
        Ok(Response::new(GetParentReply { parent }))
    }

    async fn report(&self, request: Request<BackupReport>) -> Result<Response<BackupReportReply>, Status> {
        let report = request.into_inner();
        if report.encoded_len() > Reports::BYTES_MAX {
            let why = format!("a report has at most {} bytes", Reports::BYTES_MAX);
            return Err(CallError::invalid("findings", why).into());
        }
        let saved = self.engine.blocking(move |engine| {
            let now = engine.clock.wall();
            let drilled = report.has_passed_drill.then(|| engine.last_backup.set_drilled(now));
            Ok(engine.backup_reports.add(report, now).and(drilled.unwrap_or(Ok(()))))
        });
        saved.await?.map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(BackupReportReply {}))
    }
}
