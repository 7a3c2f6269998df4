//! Audit events and chain heads as the admin API and export files show them.

use std::collections::BTreeMap;

use serde::Deserialize;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::audit::{Activity, Chain, Event, Hash, Signature};

use crate::model::output;

output! {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    pub struct AuditEvent {
        event_id: String,
        tenant_id: String,
        /// data or control.
        chain: String,
        seq: u64,
        event_type: String,
        action: String,
        /// ok, denied or failed.
        status: String,
        error_code: String,
        /// api_key, user, site or system.
        actor_type: String,
        actor_id: String,
        api_key_id: String,
        resource_type: String,
        /// The first of `resource_ids`.
        resource_id: String,
        resource_ids: Vec<String>,
        request_id: String,
        created_at: String,
        created_at_ms: i64,
        metadata: BTreeMap<String, u64>,
        prev_hash: String,
        hash: String,
        /// Covers this event and all before it.
        signature: Option<AuditSignature>,
    }

    #[derive(Deserialize)]
    pub struct AuditSignature {
        signed_at_ms: i64,
        /// Ed25519, in hex.
        value: String,
    }

    /// Where a chain began and ended when it was read.
    #[derive(Deserialize)]
    pub struct AuditHead {
        tenant_id: String,
        chain: String,
        /// Above 1 once retention has deleted events.
        first_seq: u64,
        last_seq: u64,
        hash: String,
        public_key: String,
        signature: AuditSignature,
    }

    #[derive(Deserialize)]
    pub struct ChainPage {
        tenant_id: String,
        head: AuditHead,
        /// Oldest first.
        events: Vec<AuditEvent>,
        /// The `after` of the next page.
        next: Option<u64>,
    }
}

impl AuditEvent {
    pub(crate) fn new(tenant: &TenantId, chain: Chain, event: Event) -> Self {
        let activity = event.activity;
        let (actor_type, api_key_id) = match activity.actor.split_once(':') {
            Some(("key", id)) => ("api_key", id),
            Some(("user", _)) => ("user", ""),
            Some(("site", _)) => ("site", ""),
            _ => ("system", ""),
        };
        let (actor_type, api_key_id) = (actor_type.to_owned(), api_key_id.to_owned());
        Self {
            event_id: format!("{}-{}", chain.word(), event.seq),
            tenant_id: tenant.to_string(),
            chain: chain.word().to_owned(),
            seq: event.seq,
            event_type: activity.event_type,
            action: activity.action,
            status: activity.status,
            error_code: activity.error_code,
            actor_type,
            actor_id: activity.actor,
            api_key_id,
            resource_type: activity.resource_type,
            resource_id: activity.resource_ids.first().cloned().unwrap_or_default(),
            resource_ids: activity.resource_ids,
            request_id: activity.request_id,
            created_at: event.at.to_string(),
            created_at_ms: event.at.0,
            metadata: activity.counts,
            prev_hash: hex::encode(event.prev_hash),
            hash: hex::encode(event.hash),
            signature: event.signature.as_ref().map(AuditSignature::new),
        }
    }

    /// The stored event that this shows. `None` if a field is malformed, or a derived field disagrees with its source.
    pub(super) fn stored(&self, tenant: &TenantId, chain: Chain) -> Option<Event> {
        let event = Event {
            seq: self.seq,
            at: Millis(self.created_at_ms),
            activity: Activity {
                event_type: self.event_type.clone(),
                action: self.action.clone(),
                status: self.status.clone(),
                error_code: self.error_code.clone(),
                actor: self.actor_id.clone(),
                resource_type: self.resource_type.clone(),
                resource_ids: self.resource_ids.clone(),
                request_id: self.request_id.clone(),
                counts: self.metadata.clone(),
            },
            prev_hash: parse_hash(&self.prev_hash)?,
            hash: parse_hash(&self.hash)?,
            signature: self.signature.as_ref().and_then(AuditSignature::stored),
        };
        (Self::new(tenant, chain, event.clone()) == *self).then_some(event)
    }
}

impl AuditSignature {
    pub(super) fn new(signature: &Signature) -> Self {
        Self {
            signed_at_ms: signature.signed_at.0,
            value: hex::encode(&signature.bytes),
        }
    }

    pub(super) fn stored(&self) -> Option<Signature> {
        Some(Signature {
            signed_at: Millis(self.signed_at_ms),
            bytes: hex::decode(&self.value).ok()?,
        })
    }
}

/// 32 bytes in hex.
pub(super) fn parse_hash(text: &str) -> Option<Hash> {
    hex::decode(text).ok()?.try_into().ok()
}
