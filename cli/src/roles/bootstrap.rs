//! The first tenants and keys of a cluster, made over the same service that gateways use. Every step can be repeated:
//! a key is written to its file first and announced second, so a crash in between is made up for by the next start.

use std::path::Path;

use anyhow::{Context as _, Result, bail};
use tonic::transport::Channel;
use waggle_config::identity::{self, Access};
use waggle_config::runtime::clock::Clock;
use waggle_domain::cluster::meta::{ApiKey, KeyScopes};
use waggle_domain::cluster::people::PersonKind;
use waggle_gateway::OPERATOR_TENANT;
use waggle_gateway::keys::{ApiKeyText, hash_matches};
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_proto::wire::team_change::Change;
use waggle_proto::wire::{
    CreateKeyRequest, CreateTenantRequest, FindKeyRequest, FindTenantRequest, KeyInfo, ListKeysRequest, PolicyRequest,
    TeamChange,
};

const PRINCIPAL: &str = "system";

/// A key that lives in a file.
struct FileKey<'a> {
    file: &'a Path,
    tenant: &'a str,
    name: &'a str,
    scopes: KeyScopes,
    environment: &'a str,
    /// Its owner is a new service. Otherwise nobody has claimed it.
    is_service: bool,
}

pub(crate) struct Bootstrap<'a> {
    pub(crate) meta: MetaServiceClient<Channel>,
    pub(crate) pepper: &'a str,
    pub(crate) clock: &'a dyn Clock,
}

impl Bootstrap<'_> {
    /// The operators' tenant, and a key of it in `file`.
    pub(crate) async fn operator(&mut self, file: &Path, environment: &str) -> Result<String> {
        self.tenant(OPERATOR_TENANT, "Operators").await?;
        let scopes = KeyScopes::ADMIN_READ.with(KeyScopes::ADMIN_WRITE);
        self.key(&FileKey {
            file,
            tenant: OPERATOR_TENANT,
            name: "first operator",
            scopes,
            environment,
            is_service: false,
        })
        .await
    }

    /// Whether somebody has revoked or rotated the key in a file. A file that cannot be read is reported when it is used.
    pub(super) async fn has_ended(&mut self, file: &Path) -> Result<bool> {
        let Some(key) = identity::read_key(file)
            .ok()
            .and_then(|text| ApiKeyText::parse(&text).ok())
        else {
            return Ok(false);
        };
        let request = FindKeyRequest {
            key_id: key.kid().to_owned(),
            any_replica: false,
        };
        let found = self.meta.find_key(request).await.context("look up a key")?;
        let now = self.clock.wall().0;
        Ok(found
            .into_inner()
            .key
            .is_some_and(|info| info.revoked_at.is_some() || info.expires_at.is_some_and(|at| at <= now)))
    }

    /// The tenant of `waggle dev`, and the key that it prints.
    pub(crate) async fn developer(&mut self, file: &Path, tenant: &str) -> Result<String> {
        self.tenant(tenant, "Development").await?;
        self.key(&FileKey {
            file,
            tenant,
            name: "waggle dev",
            scopes: KeyScopes::ALL,
            environment: "dev",
            is_service: false,
        })
        .await
    }

    /// The key of the server's curator. An administrator who has ended that key has stopped the curator, and a restart must not undo that.
    pub(super) async fn curator(&mut self, file: &Path, tenant: &str, environment: &str) -> Result<String> {
        if self.has_ended(file).await? {
            tracing::warn!(
                "the curator's key has ended; delete {} and restart to make a new service",
                file.display()
            );
            return Ok(identity::read_key(file)?);
        }
        let name = self.free_name(tenant, "Curator").await?;
        self.key(&FileKey {
            file,
            tenant,
            name: &name,
            scopes: KeyScopes::GRAPH_READ.with(KeyScopes::GRAPH_WRITE),
            environment,
            is_service: true,
        })
        .await
    }

    /// Lets the tenant of `waggle dev` share every project, unless it has a list. One person tries things out there.
    pub(crate) async fn share_all(&mut self, tenant: &str) -> Result<()> {
        let request = PolicyRequest {
            principal: PRINCIPAL.to_owned(),
            tenant: tenant.to_owned(),
            first_list: vec!["*".to_owned()],
            ..PolicyRequest::default()
        };
        self.meta
            .administer_policy(request)
            .await
            .context("list the projects")?;
        Ok(())
    }

    /// Creates a team's tenant. One that exists stays as it is.
    pub(super) async fn team(&mut self, tenant: &str) -> Result<()> {
        let request = FindTenantRequest {
            tenant_id: tenant.to_owned(),
        };
        let found = self
            .meta
            .find_tenant(request)
            .await
            .context("look for the team's tenant")?;
        if found.into_inner().tenant.is_some() {
            return Ok(());
        }
        self.tenant(tenant, tenant).await
    }

    /// A team's first administrator. Returns the ID of that person's key, which has no secret.
    pub(super) async fn first_administrator(&mut self, tenant: &str, environment: &str) -> Result<String> {
        let name = self.free_name(tenant, "Administrator").await?;
        let key_id = ApiKeyText::make(environment)?.kid().to_owned();
        let request = CreateKeyRequest {
            principal: PRINCIPAL.to_owned(),
            key: Some(KeyInfo {
                key_id: key_id.clone(),
                tenant_id: tenant.to_owned(),
                name,
                scopes: u32::from(KeyScopes::GRAPH_READ.with(KeyScopes::GRAPH_WRITE).bits()),
                created_by: PRINCIPAL.to_owned(),
                created_at: self.clock.wall().0,
                ..KeyInfo::default()
            }),
            secret_hash: ApiKey::NO_SECRET.to_vec(),
            new_person_kind: PersonKind::Person as u32,
            ..CreateKeyRequest::default()
        };
        let key = self
            .meta
            .create_key(request)
            .await
            .context("create the first administrator")?
            .into_inner();
        let request = PolicyRequest {
            principal: PRINCIPAL.to_owned(),
            tenant: tenant.to_owned(),
            team: Some(TeamChange {
                change: Some(Change::Promote(
                    key.owner.context("the first administrator's key has no owner")?.id,
                )),
            }),
            ..PolicyRequest::default()
        };
        self.meta
            .administer_policy(request)
            .await
            .context("promote the first administrator")?;
        Ok(key_id)
    }

    /// After a restore to an earlier moment, the tenant still has its last first administrator, and commands find people by name.
    async fn free_name(&mut self, tenant: &str, name: &str) -> Result<String> {
        let mut request = ListKeysRequest {
            tenant_id: tenant.to_owned(),
            ..ListKeysRequest::default()
        };
        let mut earlier = 0;
        loop {
            let page = self.meta.list_keys(request.clone()).await;
            let page = page.context("list the tenant's keys")?.into_inner();
            let is_alike = |key: &&KeyInfo| key.created_by == PRINCIPAL && key.name.starts_with(name);
            earlier += page.keys.iter().filter(is_alike).count();
            match page.keys.last().filter(|_| page.truncated) {
                Some(last) => (request.after_tenant, request.after_key) = (last.tenant_id.clone(), last.key_id.clone()),
                None if earlier == 0 => return Ok(name.to_owned()),
                None => return Ok(format!("{name} {}", earlier + 1)),
            }
        }
    }

    pub(super) async fn tenant(&mut self, id: &str, name: &str) -> Result<()> {
        let request = CreateTenantRequest {
            principal: PRINCIPAL.to_owned(),
            tenant_id: id.to_owned(),
            name: name.to_owned(),
        };
        self.meta
            .create_tenant(request)
            .await
            .with_context(|| format!("create the tenant '{id}'"))?;
        Ok(())
    }

    async fn key(&mut self, wanted: &FileKey<'_>) -> Result<String> {
        let doing = || format!("create the key in {}", wanted.file.display());
        if wanted.file.exists() {
            let text = identity::read_key(wanted.file)?;
            let key = ApiKeyText::parse(&text).with_context(|| {
                format!(
                    "read {}; remove it, and the next start creates a new one",
                    wanted.file.display()
                )
            })?;
            let request = FindKeyRequest {
                key_id: key.kid().to_owned(),
                any_replica: false,
            };
            let found = self.meta.find_key(request).await.with_context(doing)?.into_inner();
            let Some(info) = found.key else {
                self.announce(wanted, &key).await.with_context(doing)?;
                return Ok(text);
            };
            if !hash_matches(&found.secret_hash, &key.keyed_hash(self.pepper.as_bytes())) {
                bail!(
                    "the key in {} is not valid for this cluster: the key or pepper was replaced; restore the old \
                     file, or remove it to get a new key",
                    wanted.file.display()
                );
            }
            if info.tenant_id != wanted.tenant {
                bail!(
                    "{} contains a key of tenant '{}'; specify another file",
                    wanted.file.display(),
                    info.tenant_id
                );
            }
            let is_over = info.expires_at.is_some_and(|at| at <= self.clock.wall().0);
            if info.revoked_at.is_none() && !is_over {
                return Ok(text);
            }
            tracing::info!(file = %wanted.file.display(), "the key was revoked or has expired; creating a new one");
        }
        let key = ApiKeyText::make(wanted.environment).with_context(doing)?;
        identity::write(wanted.file, format!("{}\n", key.reveal()).as_bytes(), Access::Owner)?;
        self.announce(wanted, &key).await.with_context(doing)?;
        Ok(key.reveal())
    }

    async fn announce(&mut self, wanted: &FileKey<'_>, key: &ApiKeyText) -> Result<()> {
        let info = KeyInfo {
            owner: None,
            last_used_at: None,
            key_id: key.kid().to_owned(),
            tenant_id: wanted.tenant.to_owned(),
            name: wanted.name.to_owned(),
            scopes: u32::from(wanted.scopes.bits()),
            created_by: PRINCIPAL.to_owned(),
            created_at: self.clock.wall().0,
            expires_at: None,
            revoked_at: None,
            unlimited: true,
            restriction: None,
        };
        let secret_hash = key.keyed_hash(self.pepper.as_bytes()).to_vec();
        let request = CreateKeyRequest {
            person: String::new(),
            new_person_kind: if wanted.is_service {
                PersonKind::Service as u32
            } else {
                0
            },
            principal: PRINCIPAL.to_owned(),
            key: Some(info),
            secret_hash,
        };
        self.meta.create_key(request).await?;
        Ok(())
    }
}
