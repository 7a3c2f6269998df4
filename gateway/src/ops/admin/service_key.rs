//! Keys for applications, which a tenant's administrator may also create on the public listener.

use waggle_domain::cluster::people::PersonKind;

use super::create_key::{CreateKey, CreatedKey};
use crate::ops::people::{authors_named, find};
use crate::ops::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct CreateServiceKey {
    #[serde(flatten)]
    key: CreateKey,
    /// Without `person`, refuses a name that a service or a person already has
    require_new_name: bool,
}

impl Operation for CreateServiceKey {
    type Output = CreatedKey;
    const TITLE: &str = "Create an application's key";
    const DESCRIPTION: &str =
        "Create a key without admin scopes for a new service, or for the one that `person` names.";
    const EFFECT: Effect = Effect::Write;

    async fn run(mut self, cx: &Context<'_>) -> Outcome<Self> {
        let refused = |what: &str| {
            Fault::new(
                "authorization_failed",
                format!("{what} is created on the admin listener"),
            )
        };
        if self.key.scopes.iter().any(|scope| scope.starts_with("admin:")) {
            return Err(refused("a key with admin scopes"));
        }
        if let Some(person) = &self.key.person
            && find(cx, &cx.admin_tenant(&self.key.tenant_id.0)?, person).await?.kind != PersonKind::Service as u32
        {
            return Err(refused("a person's key"));
        }
        if self.require_new_name && self.key.person.is_none() {
            let wanted = self.key.name.0.trim().to_lowercase();
            if !authors_named(cx, |name, _| name.to_lowercase() == wanted)
                .await?
                .is_empty()
            {
                let what =
                    "a service or a person has this name already; renew that service's key, or choose another name";
                return Err(Fault::validation("name", what));
            }
        }
        self.key.service = self.key.person.is_none();
        self.key.create(cx, true).await
    }
}
