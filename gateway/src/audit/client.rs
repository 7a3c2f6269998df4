//! Calls to one audit chain, in whichever shard it is.

use tokio::time::Instant;
use waggle_domain::base::id::TenantId;
use waggle_domain::governance::audit::{Audit, AuditRow, Chain, Event, Head, Step};
use waggle_domain::state::tables::Row;
use waggle_proto::log::{RowKind, decode_row, encode_audit};
use waggle_proto::wire::{AuditRequest, CallContext};

use crate::auth::Caller;
use crate::fault::Fault;
use crate::route::{Call, Cluster};

pub(crate) struct ChainClient<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) tenant: &'a TenantId,
    pub(crate) chain: Chain,
    pub(crate) deadline: Instant,
}

pub(crate) struct Page {
    pub(crate) head: Head,
    /// Oldest first.
    pub(crate) events: Vec<Event>,
    /// The newest event before these; 0 at the start of the chain.
    pub(crate) older: u64,
}

impl ChainClient<'_> {
    /// The `count` events that end with `last`, or with the newest one up to the time `until` if that is earlier.
    pub(crate) async fn read(&self, last: u64, count: u32, until: Option<i64>) -> Result<Page, Fault> {
        let request = AuditRequest {
            last,
            count,
            until,
            ..AuditRequest::default()
        };
        self.send("system", request).await
    }

    /// Returns the head after the step.
    pub(crate) async fn apply(&self, principal: &str, step: Step) -> Result<Head, Fault> {
        let audit = Audit {
            tenant: self.tenant.clone(),
            chain: self.chain,
            step,
        };
        let request = AuditRequest {
            step: encode_audit(&audit),
            ..AuditRequest::default()
        };
        Ok(self.send(principal, request).await?.head)
    }

    async fn send(&self, principal: &str, mut request: AuditRequest) -> Result<Page, Fault> {
        let reply = match self.chain {
            Chain::Data => {
                let mut caller = Caller::for_upkeep(self.tenant.clone());
                caller.principal = principal.to_owned();
                let call = Call::new(String::new(), 0, self.deadline, !request.step.is_empty());
                self.cluster.call(&caller, &call, request).await?
            }
            Chain::Control => {
                request.context = Some(CallContext {
                    tenant: self.tenant.to_string(),
                    principal: principal.to_owned(),
                    ..CallContext::default()
                });
                let time = self.deadline.saturating_duration_since(Instant::now());
                self.cluster.meta_within(time, request).await?
            }
        };
        let Ok(Row::Audit(AuditRow::Head(head))) = decode_row(RowKind::Audit, &reply.head) else {
            return Err(Fault::internal());
        };
        let mut events = Vec::with_capacity(reply.events.len());
        for bytes in &reply.events {
            let Ok(Row::Audit(AuditRow::Event(event))) = decode_row(RowKind::Audit, bytes) else {
                return Err(Fault::internal());
            };
            events.push(*event);
        }
        Ok(Page {
            head,
            events,
            older: reply.older,
        })
    }
}
