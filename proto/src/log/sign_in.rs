//! Records of the authorisation server.

use waggle_domain::cluster::sign_in::{ChangeSignIn, SignInRecord};

use super::field::persisted;
use super::generated as pb;
use super::malformed::{Malformed, tenant};
use super::message::{Persisted, optional};

persisted!(SignInRecord as pb::SignInRecord, "sign_in_record" { version, expires_at, value });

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
