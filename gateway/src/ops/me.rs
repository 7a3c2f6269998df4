//! Who the caller is.

use waggle_domain::base::id::Principal;
use waggle_domain::cluster::people::{PeopleChange, PersonKind};

use super::prelude::*;
use crate::auth::Caller;

#[derive(Deserialize, JsonSchema)]
pub(super) struct GetMe {}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ClaimKey {}

output! {
    pub(super) struct Me {
        author: String,
        /// Those of the same person's other credentials.
        other_authors?: Vec<String>,
        scopes: Vec<&'static str>,
        person?: Option<PersonName>,
        /// `person`, `service` or `unclaimed`.
        kind?: &'static str,
        /// Absent without personal memory.
        personal_project?: Option<String>,
        /// The repositories that the tenant shares.
        repositories: Vec<String>,
        /// Each is `NAME=PROJECT`.
        repository_aliases?: Vec<String>,
        /// The projects that only their members read, whether the caller is one or not.
        restricted_projects?: Vec<String>,
        key_expires_at?: Option<String>,
        warnings?: Vec<String>,
    }
}

async fn describe(cx: &Context<'_>, caller: &Caller) -> Outcome<GetMe> {
    let sharing = cx.app.sharing.of(cx.app, &caller.tenant).await?;
    let list = sharing.projects.list().to_stored();
    Ok(Reply::from(Me {
        restricted_projects: sharing.restricted(),
        repositories: list.shared,
        repository_aliases: list.aliases,
        author: caller.principal.clone(),
        other_authors: caller
            .authors()
            .filter(|author| **author != caller.principal)
            .cloned()
            .collect(),
        scopes: caller.scopes.words(),
        person: caller.identity.owner.as_deref().and_then(PersonName::of),
        kind: caller.kind().map_or("", PersonKind::word),
        personal_project: caller.person().map(|id| id.project()),
        key_expires_at: caller.identity.key_expires_at.map(time),
        warnings: caller.expiry_warnings(cx.now).collect(),
    }))
}

impl Operation for GetMe {
    type Output = Me;
    const TITLE: &str = "Who am I";
    const DESCRIPTION: &str = "The person or service that this credential belongs to.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        describe(cx, cx.caller).await
    }
}

impl Operation for ClaimKey {
    type Output = Me;
    const TITLE: &str = "Claim a key";
    const DESCRIPTION: &str = "Confirm that nobody else uses this key, which gives it personal memory.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let mut caller = cx.caller.clone();
        if caller.person().is_none() {
            let claim = PeopleChange::Claim(Principal(cx.principal()));
            let mut request = crate::people::change(caller.tenant.clone(), &caller.principal, claim);
            request.authors.push(cx.principal());
            caller.identity.owner = cx.send_meta(request).await?.owners.into_values().next().map(Into::into);
            cx.app.auth.forget(&caller.key_id);
        }
        describe(cx, &caller).await
    }
}
