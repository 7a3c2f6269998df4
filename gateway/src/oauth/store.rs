//! Typed, expiring records in the meta shard.

use serde::Serialize;
use serde::de::DeserializeOwned;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::sign_in::{ChangeSignIn, SignInRecord};
use waggle_proto::wire::sign_ins_reply::Record;
use waggle_proto::wire::{SignInsReply, SignInsRequest};

use crate::fault::Fault;
use crate::state::App;

pub(crate) trait Kind: Serialize + DeserializeOwned {
    const NAME: &str;
    /// Beyond this number in the cluster, the record that would expire first is removed.
    const KEPT_MAX: u64;
}

pub(crate) struct Stored<T> {
    pub(crate) name: String,
    pub(crate) value: T,
    pub(crate) expires_at: Millis,
    /// 0 for a new record.
    version: u64,
}

/// What a change leaves in a tenant's audit log.
pub(crate) struct Audited<'a> {
    pub(super) tenant: TenantId,
    pub(super) actor: &'a str,
    pub(super) event_type: &'static str,
}

async fn send(app: &App, request: SignInsRequest) -> Result<SignInsReply, Fault> {
    Box::pin(app.cluster.meta(request)).await
}

impl<T: Kind> Stored<T> {
    pub(crate) const fn new(name: String, value: T, expires_at: Millis) -> Self {
        Self {
            name,
            value,
            expires_at,
            version: 0,
        }
    }

    pub(crate) async fn get(app: &App, name: &str) -> Result<Option<Self>, Fault> {
        Ok(Self::between(app, name, name).await?.pop())
    }

    pub(crate) async fn between(app: &App, first: &str, last: &str) -> Result<Vec<Self>, Fault> {
        Self::current(app, Self::read(app, first, last).await?)
    }

    /// Every record of the kind, of all tenants.
    pub(super) async fn all(app: &App) -> Result<Vec<Self>, Fault> {
        let (mut all, mut seen) = (Vec::new(), String::new());
        loop {
            let mut records = Self::read(app, &seen, "~").await?;
            records.retain(|record| record.name > seen);
            let Some(last) = records.last() else {
                return Ok(all);
            };
            seen.clone_from(&last.name);
            all.extend(Self::current(app, records)?);
        }
    }

    async fn read(app: &App, first: &str, last: &str) -> Result<Vec<Record>, Fault> {
        let request = SignInsRequest {
            kind: T::NAME.to_owned(),
            first: first.to_owned(),
            last: last.to_owned(),
            ..SignInsRequest::default()
        };
        Ok(send(app, request).await?.records)
    }

    fn current(app: &App, records: Vec<Record>) -> Result<Vec<Self>, Fault> {
        records
            .into_iter()
            .filter(|record| record.expires_at > app.clock.wall().0)
            .map(|record| {
                let value = serde_json::from_str(&record.value).map_err(|_| Fault::internal())?;
                Ok(Self {
                    name: record.name,
                    value,
                    expires_at: Millis(record.expires_at),
                    version: record.version,
                })
            })
            .collect()
    }

    /// Returns false if somebody else has changed the record since it was read.
    pub(crate) async fn save(&self, app: &App, audited: Option<Audited<'_>>) -> Result<bool, Fault> {
        let value = serde_json::to_string(&self.value).map_err(|_| Fault::internal())?;
        let version = u64::from_be_bytes(super::tokens::random_bytes()?) | 1;
        match self
            .change(
                app,
                Some(SignInRecord {
                    version,
                    expires_at: self.expires_at,
                    value,
                }),
                audited,
            )
            .await
        {
            Err(fault) if fault.code == "version_conflict" => Ok(false),
            changed => changed.map(|()| true),
        }
    }

    /// Whatever has happened to it since it was read.
    pub(super) async fn remove(&self, app: &App, audited: Option<Audited<'_>>) -> Result<(), Fault> {
        self.change(app, None, audited).await
    }

    async fn change(&self, app: &App, value: Option<SignInRecord>, audited: Option<Audited<'_>>) -> Result<(), Fault> {
        let principal = audited.as_ref().map_or("system", |audited| audited.actor).to_owned();
        let event = audited.map(|audited| (audited.tenant, audited.event_type.to_owned()));
        let change = ChangeSignIn {
            kind: T::NAME.to_owned(),
            name: self.name.clone(),
            expected: value.as_ref().map(|_| self.version),
            value,
            kept_max: T::KEPT_MAX,
            event,
        };
        send(
            app,
            SignInsRequest {
                principal,
                change: waggle_proto::log::encode_sign_in(&change),
                ..SignInsRequest::default()
            },
        )
        .await?;
        change.event.iter().for_each(|(tenant, _)| {
            app.audit
                .touch(tenant, waggle_domain::governance::audit::Chain::Control)
        });
        Ok(())
    }
}
