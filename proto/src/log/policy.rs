//! Policies and the site registry.

use waggle_domain::base::id::TenantId;
use waggle_domain::federation::{Peer, Sites};
use waggle_domain::governance::policy::{Pattern, Policy};

use super::field::persisted;
use super::generated as pb;
use super::malformed::{Malformed, bounded, texts};
use super::message::Persisted;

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

persisted!(Sites as pb::Sites, "sites" { version, name, private_key, first_key, peers, removed });

persisted!(Peer as pb::sites::Peer, "peer" { name, fingerprint, addresses, paused, invitation, invitation_expires });
