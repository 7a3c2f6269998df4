//! Records of the authorisation server.

use waggle_domain::base::time::Millis;
use waggle_domain::cluster::sign_in::{ChangeSignIn, SignInRecord};

use super::generated as pb;
use super::malformed::{Malformed, tenant};
use super::message::{Persisted, optional};

impl Persisted for SignInRecord {
    type Message = pb::SignInRecord;

    fn to_message(&self) -> Self::Message {
        pb::SignInRecord {
            version: self.version,
            expires_at: self.expires_at.0,
            value: self.value.clone(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self {
            version: m.version,
            expires_at: Millis(m.expires_at),
            value: m.value,
        })
    }
}

impl Persisted for ChangeSignIn {
    type Message = pb::ChangeSignIn;

    fn to_message(&self) -> Self::Message {
        let (tenant, event) = self.event.clone().unzip();
        pb::ChangeSignIn {
            kind: self.kind.clone(),
            name: self.name.clone(),
            expected: self.expected,
            value: self.value.as_ref().map(Persisted::to_message),
            kept_max: self.kept_max,
            tenant: tenant.map(|tenant| tenant.to_string()),
            event: event.unwrap_or_default(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        let tenant = m.tenant.map(|id| tenant("sign_in.tenant", &id)).transpose()?;
        Ok(Self {
            kind: m.kind,
            name: m.name,
            expected: m.expected,
            value: optional(m.value)?,
            kept_max: m.kept_max,
            event: tenant.map(|tenant| (tenant, m.event)),
        })
    }
}
