//! The audit log's command and rows.

use waggle_domain::base::time::Millis;
use waggle_domain::governance::audit::{Activity, Audit, Chain, Event, Hash, Head, Signature, Step};

use super::generated as pb;
use super::malformed::{Malformed, bounded, need, tenant, texts};
use super::message::{Persisted, from_messages, needed, optional, to_messages};

fn hash(field: &'static str, bytes: &[u8]) -> Result<Hash, Malformed> {
    bytes.try_into().map_err(|_| Malformed::BadId(field))
}

impl Persisted for Activity {
    type Message = pb::AuditActivity;

    fn to_message(&self) -> pb::AuditActivity {
        let counts = self.counts.iter().map(|(name, value)| pb::audit_activity::Count {
            name: name.clone(),
            value: *value,
        });
        pb::AuditActivity {
            event_type: self.event_type.clone(),
            action: self.action.clone(),
            status: self.status.clone(),
            error_code: self.error_code.clone(),
            actor: self.actor.clone(),
            resource_type: self.resource_type.clone(),
            resource_ids: self.resource_ids.clone(),
            request_id: self.request_id.clone(),
            counts: counts.collect(),
        }
    }

    fn from_message(m: pb::AuditActivity) -> Result<Self, Malformed> {
        bounded("audit.counts", m.counts.len())?;
        Ok(Self {
            event_type: m.event_type,
            action: m.action,
            status: m.status,
            error_code: m.error_code,
            actor: m.actor,
            resource_type: m.resource_type,
            resource_ids: texts("audit.resource_ids", m.resource_ids)?,
            request_id: m.request_id,
            counts: m.counts.into_iter().map(|count| (count.name, count.value)).collect(),
        })
    }
}

impl Persisted for Signature {
    type Message = pb::AuditSignature;

    fn to_message(&self) -> pb::AuditSignature {
        pb::AuditSignature {
            signed_at: self.signed_at.0,
            value: self.bytes.clone(),
        }
    }

    fn from_message(m: pb::AuditSignature) -> Result<Self, Malformed> {
        Ok(Self {
            signed_at: Millis(m.signed_at),
            bytes: m.value,
        })
    }
}

impl Persisted for Event {
    type Message = pb::AuditEvent;

    fn to_message(&self) -> pb::AuditEvent {
        pb::AuditEvent {
            seq: self.seq,
            at: self.at.0,
            activity: Some(self.activity.to_message()),
            prev_hash: self.prev_hash.to_vec(),
            hash: self.hash.to_vec(),
            signature: self.signature.as_ref().map(Persisted::to_message),
        }
    }

    fn from_message(m: pb::AuditEvent) -> Result<Self, Malformed> {
        Ok(Self {
            seq: m.seq,
            at: Millis(m.at),
            activity: needed("audit.activity", m.activity)?,
            prev_hash: hash("audit.prev_hash", &m.prev_hash)?,
            hash: hash("audit.hash", &m.hash)?,
            signature: optional(m.signature)?,
        })
    }
}

impl Persisted for Head {
    type Message = pb::AuditHead;

    fn to_message(&self) -> pb::AuditHead {
        pb::AuditHead {
            seq: self.seq,
            hash: self.hash.to_vec(),
            pruned: self.pruned,
            signed: self.signed,
            retention_days: self.retention_days,
        }
    }

    fn from_message(m: pb::AuditHead) -> Result<Self, Malformed> {
        Ok(Self {
            seq: m.seq,
            hash: hash("audit.hash", &m.hash)?,
            pruned: m.pruned,
            signed: m.signed,
            retention_days: m.retention_days,
        })
    }
}

impl Persisted for Audit {
    type Message = pb::Audit;

    fn to_message(&self) -> pb::Audit {
        use pb::audit::Step as Case;
        let step = match &self.step {
            Step::Append(activities) => Case::Append(pb::audit::Append {
                activities: to_messages(activities),
            }),
            Step::Sign(seq, hash, signature) => Case::Sign(pb::audit::Sign {
                seq: *seq,
                hash: hash.to_vec(),
                signature: Some(signature.to_message()),
            }),
            Step::SetRetention(days) => Case::SetRetention(*days),
            Step::Prune(at) => Case::Prune(at.0),
        };
        pb::Audit {
            tenant: self.tenant.as_str().to_owned(),
            control: self.chain == Chain::Control,
            step: Some(step),
        }
    }

    fn from_message(m: pb::Audit) -> Result<Self, Malformed> {
        use pb::audit::Step as Case;
        Ok(Self {
            tenant: tenant("audit.tenant", &m.tenant)?,
            chain: if m.control { Chain::Control } else { Chain::Data },
            step: match need("audit.step", m.step)? {
                Case::Append(append) => Step::Append(from_messages("audit.activities", append.activities)?),
                Case::Sign(sign) => Step::Sign(
                    sign.seq,
                    hash("audit.hash", &sign.hash)?,
                    needed("audit.signature", sign.signature)?,
                ),
                Case::SetRetention(days) => Step::SetRetention(days),
                Case::Prune(at) => Step::Prune(Millis(at)),
            },
        })
    }
}
