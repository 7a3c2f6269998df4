//! Policies and the site registry.

use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::federation::{Peer, Sites};
use waggle_domain::governance::policy::{Pattern, Policy};

use super::generated as pb;
use super::malformed::{Malformed, bounded, texts};
use super::message::{Persisted, from_messages, to_messages};

pub(super) fn of_tenant(tenant: &TenantId, policy: &Policy) -> pb::TenantPolicy {
    pb::TenantPolicy {
        tenant: tenant.to_string(),
        policy: Some(policy.to_message()),
    }
}

impl Persisted for Policy {
    type Message = pb::Policy;

    fn to_message(&self) -> Self::Message {
        let settings = self.settings.iter().flat_map(|(name, values)| {
            values.iter().map(|(pattern, value)| pb::policy::Setting {
                name: name.clone(),
                pattern: pattern.to_string(),
                value: *value,
            })
        });
        let texts = self.texts.iter().flat_map(|(name, values)| {
            values.iter().map(|(pattern, items)| pb::policy::Texts {
                name: name.clone(),
                pattern: pattern.to_string(),
                items: items.clone(),
            })
        });
        pb::Policy {
            version: self.version,
            settings: settings.collect(),
            texts: texts.collect(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        bounded("policy.settings", m.settings.len())?;
        let mut policy = Self {
            version: m.version,
            ..Self::default()
        };
        for setting in m.settings {
            policy.set(
                &setting.name,
                Pattern::from_stored(setting.pattern),
                Some(setting.value),
            );
        }
        bounded("policy.texts", m.texts.len())?;
        for list in m.texts {
            let values = policy.texts.entry(list.name).or_default();
            values.insert(Pattern::from_stored(list.pattern), texts("policy.items", list.items)?);
        }
        Ok(policy)
    }
}

impl Persisted for Sites {
    type Message = pb::Sites;

    fn to_message(&self) -> Self::Message {
        pb::Sites {
            version: self.version,
            name: self.name.clone(),
            private_key: self.private_key.clone(),
            first_key: self.first_key.clone(),
            peers: to_messages(&self.peers),
            removed: to_messages(&self.removed),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self {
            version: m.version,
            name: m.name,
            private_key: m.private_key,
            first_key: m.first_key,
            peers: from_messages("sites.peers", m.peers)?,
            removed: from_messages("sites.removed", m.removed)?,
        })
    }
}

impl Persisted for Peer {
    type Message = pb::sites::Peer;

    fn to_message(&self) -> Self::Message {
        pb::sites::Peer {
            name: self.name.clone(),
            fingerprint: self.fingerprint.clone(),
            addresses: self.addresses.clone(),
            paused: self.paused,
            invitation: self.invitation.clone(),
            invitation_expires: self.invitation_expires.0,
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self {
            name: m.name,
            fingerprint: m.fingerprint,
            addresses: texts("peer.addresses", m.addresses)?,
            paused: m.paused,
            invitation: m.invitation,
            invitation_expires: Millis(m.invitation_expires),
        })
    }
}
