//! Lists a tenant's audit events, pages through its chains, and sets their retention.

use waggle_domain::base::id::TenantId;
use waggle_domain::governance::audit::{Activity, BATCH_EVENTS_MAX, Chain, Event, Step};

use super::erase::target;
use crate::audit::client::ChainClient;
use crate::audit::{AuditEvent, ChainPage};
use crate::ops::prelude::*;

/// Reads of [`BATCH_EVENTS_MAX`] events in one listing call. A rare filter continues with the cursor.
const READS_MAX: usize = 40;
const FILTER_BYTES_MAX: usize = 512;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ListAuditEvents {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
    /// An event type, such as graph.node.deleted
    #[serde(rename = "type")]
    event_type: Name<FILTER_BYTES_MAX>,
    /// A principal, or the ID of an API key
    actor_id: Name<FILTER_BYTES_MAX>,
    resource_id: Name<FILTER_BYTES_MAX>,
    resource_type: Name<FILTER_BYTES_MAX>,
    /// ok, denied or failed
    status: Name<FILTER_BYTES_MAX>,
    since: Option<Time>,
    until: Option<Time>,
    limit: Int<1, AUDIT_PAGE_MAX, 100>,
    /// The `next_cursor` of the previous page
    after: Name<FILTER_BYTES_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct ReadAuditChain {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
    /// data or control
    chain: Name<NAME_BYTES_MAX>,
    /// The `next` of the previous page
    after: Name<NAME_BYTES_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct GetAuditRetention {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct SetAuditRetention {
    /// Required for an operator. Default: the caller's tenant
    tenant_id: Name<NAME_BYTES_MAX>,
    /// Up to 36,500; 0 keeps every event
    retention_days: u32,
}

output! {
    pub(crate) struct AuditEvents {
        tenant_id: String,
        /// Newest first.
        events: Vec<AuditEvent>,
        /// Null at the end. A short or empty page may still have one.
        next_cursor: Option<String>,
    }

    pub(crate) struct AuditRetention {
        tenant_id: String,
        /// 0 keeps every event.
        retention_days: u32,
    }
}

/// A chain that is read backwards.
struct Source {
    chain: Chain,
    /// Read but not yet examined, oldest first.
    buffer: Vec<Event>,
    /// The newest event that has not been read; 0 for none.
    unread: u64,
}

impl Source {
    fn new(chain: Chain, unread: u64) -> Self {
        let buffer = Vec::new();
        Self { chain, buffer, unread }
    }

    fn position(&self) -> u64 {
        self.buffer.last().map_or(self.unread, |event| event.seq)
    }

    fn needs_read(&self) -> bool {
        self.buffer.is_empty() && self.unread > 0
    }
}

impl ListAuditEvents {
    fn start(&self) -> Option<[Source; 2]> {
        let (data, control) = match self.after.0.as_str() {
            "" => (u64::MAX, u64::MAX),
            cursor => {
                let (data, control) = cursor.split_once('-')?;
                (data.parse().ok()?, control.parse().ok()?)
            }
        };
        Some([Source::new(Chain::Data, data), Source::new(Chain::Control, control)])
    }

    fn selects(&self, activity: &Activity) -> bool {
        let is = |wanted: &str, found: &str| wanted.is_empty() || wanted == found;
        is(&self.event_type.0, &activity.event_type)
            && is(&self.resource_type.0, &activity.resource_type)
            && is(&self.status.0, &activity.status)
            && (is(&self.actor_id.0, &activity.actor)
                || activity.actor.strip_prefix("key:") == Some(self.actor_id.0.as_str()))
            && (self.resource_id.0.is_empty() || activity.resource_ids.contains(&self.resource_id.0))
    }
}

impl Operation for ListAuditEvents {
    type Output = AuditEvents;
    const TITLE: &str = "List audit events";
    const DESCRIPTION: &str = "The tenant's audit events from both chains, newest first.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        if !matches!(self.status.0.as_str(), "" | "ok" | "denied" | "failed") {
            return Err(Fault::validation("status", "status must be ok, denied or failed"));
        }
        let bad_cursor = || Fault::validation("after", "after must be the next_cursor of the previous page");
        let [mut data, mut control] = self.start().ok_or_else(bad_cursor)?;
        let tenant = target(cx, &self.tenant_id.0).await?;
        let until = self.until.map(|time| time.0);
        let (mut events, mut reads) = (Vec::new(), 0);
        while events.len() < self.limit.0 as usize {
            if data.needs_read() || control.needs_read() {
                if reads == READS_MAX {
                    break;
                }
                reads += 1;
                let source = if data.needs_read() { &mut data } else { &mut control };
                let client = client_of(cx, &tenant, source.chain);
                let page = client.read(source.unread, BATCH_EVENTS_MAX as u32, until).await?;
                (source.buffer, source.unread) = (page.events, page.older);
                continue;
            }
            let is_data_newer = data.buffer.last().map(|event| event.at) >= control.buffer.last().map(|event| event.at);
            let source = if is_data_newer { &mut data } else { &mut control };
            let Some(event) = source.buffer.pop() else { break };
            if self.since.is_some_and(|since| event.at < since.millis()) {
                *source = Source::new(source.chain, 0);
            } else if self.selects(&event.activity) {
                events.push(AuditEvent::new(&tenant, source.chain, event));
            }
        }
        let (data, control) = (data.position(), control.position());
        Ok(Reply::from(AuditEvents {
            tenant_id: tenant.to_string(),
            events,
            next_cursor: (data > 0 || control > 0).then(|| format!("{data}-{control}")),
        }))
    }
}

impl Operation for ReadAuditChain {
    type Output = ChainPage;
    const TITLE: &str = "Read an audit chain";
    const DESCRIPTION: &str = "One page of a chain, oldest first, with its signed head. For verification and export.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let chain = Chain::from_word(&self.chain.0);
        let chain = chain.ok_or_else(|| Fault::validation("chain", "chain must be data or control"))?;
        let tenant = target(cx, &self.tenant_id.0).await?;
        let client = client_of(cx, &tenant, chain);
        let after: u64 = match self.after.0.as_str() {
            "" => client.read(0, 0, None).await?.head.pruned,
            text => text
                .parse()
                .map_err(|_| Fault::validation("after", "after must be a sequence number"))?,
        };
        let last = after.saturating_add(BATCH_EVENTS_MAX as u64);
        let mut page = client.read(last, BATCH_EVENTS_MAX as u32, None).await?;
        // At the end of the chain, the range extends further back.
        if last > page.head.seq {
            page.events.retain(|event| event.seq > after);
        }
        let events = page
            .events
            .into_iter()
            .map(|event| AuditEvent::new(&tenant, chain, event));
        Ok(Reply::from(ChainPage {
            tenant_id: tenant.to_string(),
            head: cx.app.audit_key.sign_head(&tenant, chain, &page.head, cx.now),
            events: events.collect(),
            next: (last < page.head.seq).then_some(last),
        }))
    }
}

impl Operation for GetAuditRetention {
    type Output = AuditRetention;
    const TITLE: &str = "Audit retention";
    const DESCRIPTION: &str = "For how many days the tenant's audit events are kept.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, &self.tenant_id.0).await?;
        let page = client_of(cx, &tenant, Chain::Data).read(0, 0, None).await?;
        Ok(Reply::from(AuditRetention {
            tenant_id: tenant.to_string(),
            retention_days: page.head.retention_days,
        }))
    }
}

impl Operation for SetAuditRetention {
    type Output = AuditRetention;
    const TITLE: &str = "Set audit retention";
    const DESCRIPTION: &str = "Delete audit events after a number of days. The change is itself an event.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let tenant = target(cx, &self.tenant_id.0).await?;
        // The data chain reports the setting, so it changes last: after a partial failure, the old value still shows.
        for chain in [Chain::Control, Chain::Data] {
            let client = client_of(cx, &tenant, chain);
            client
                .apply(&cx.caller.principal, Step::SetRetention(self.retention_days))
                .await?;
        }
        Ok(Reply::from(AuditRetention {
            tenant_id: tenant.to_string(),
            retention_days: self.retention_days,
        }))
    }
}

fn client_of<'a>(cx: &'a Context<'_>, tenant: &'a TenantId, chain: Chain) -> ChainClient<'a> {
    ChainClient {
        cluster: &cx.app.cluster,
        tenant,
        chain,
        deadline: cx.call.deadline,
    }
}
