//! QuotaService: a tenant's usage, and the rates that gateways report.

use std::sync::Arc;
use std::time::Duration;

use tonic::{Request, Response, Status};
use waggle_domain::governance::quota::{self, Resource};
use waggle_domain::query::usage;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::quota_service_server::QuotaService;
use waggle_proto::wire::quotas_reply::Usage;
use waggle_proto::wire::{QuotaSetting, QuotasReply, QuotasRequest, ShareRatesReply, ShareRatesRequest};

use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::guards::quotas::SharedRates;

/// Namespaces and agents in one response.
const SUBJECTS_MAX: usize = 1_000;

#[derive(Clone)]
pub(crate) struct QuotaCalls {
    pub(crate) engine: Arc<Engine>,
    pub(crate) rates: Arc<SharedRates>,
}

impl QuotaService for QuotaCalls {
    async fn quotas(&self, request: Request<QuotasRequest>) -> Result<Response<QuotasReply>, Status> {
        let call = Call::new(&self.engine, request.into_inner().context)?.with_access(ReadAccess::Upkeep);
        call.linearize().await?;
        Ok(Response::new(call.read(|_, rows| Ok(report(rows))).await?))
    }

    async fn share_rates(&self, request: Request<ShareRatesRequest>) -> Result<Response<ShareRatesReply>, Status> {
        let request = request.into_inner();
        let call = Call::new(&self.engine, request.context)?;
        call.check_leads()?;
        let now = self.engine.clock.monotonic();
        let backlogs = request.uses.into_iter().map(|used| {
            let time = Duration::from_micros(used.micros);
            let backlog = self.rates.add(&call.tenant, used.bucket, time, now);
            u64::try_from(backlog.as_micros()).unwrap_or(u64::MAX)
        });
        Ok(Response::new(ShareRatesReply {
            backlog_micros: backlogs.collect(),
        }))
    }
}

fn report(rows: TenantRows<'_>) -> QuotasReply {
    let (policy, subjects) = (rows.settings().tenant, usage::subjects(rows));
    let mut reply = QuotasReply {
        omitted: subjects.len().saturating_sub(SUBJECTS_MAX) as u64,
        ..QuotasReply::default()
    };
    for (subject, resource, limit) in quota::settings(&policy) {
        reply.settings.push(QuotaSetting {
            kind: subject.kind().to_owned(),
            name: subject.name().to_owned(),
            resource: resource.word().to_owned(),
            limit: Some(limit),
        });
    }
    for subject in subjects.iter().take(SUBJECTS_MAX) {
        reply.usage.extend(Resource::ALL.map(|resource| Usage {
            kind: subject.kind().to_owned(),
            name: subject.name().to_owned(),
            resource: resource.word().to_owned(),
            used: subject.used(rows, resource),
            limit: subject.limit(&policy, resource),
        }));
    }
    reply
}
