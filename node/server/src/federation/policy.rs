//! `waggle policy`, at the leader of the meta shard, and the way of the cluster's policy to every data shard.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::timeout;
use waggle_config::policy_file::{self, Owner, PolicyFile};
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::governance::audit::CLUSTER_TENANT;
use waggle_domain::governance::policy::{Pattern, Policies, Policy};
use waggle_domain::governance::projects::Projects;
use waggle_domain::governance::quota;
use waggle_domain::graph::transcript::settings;
use waggle_domain::state::command::{ClusterCommand, Command, ShardCommand};
use waggle_domain::state::tables::typed;
use waggle_federation::Directory;
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::federation::{Call, Reply, ShardPolicy};
use waggle_proto::wire::policy_reply::Setting;
use waggle_proto::wire::{PolicyReply, PolicyRequest, QuotaSetting, SweepReport};

use super::projects::Request;
use super::registry::{decode_policy, encode_policy};
use super::rules::{is_wide, sibling};
use super::{Site, call, tenant_of};
use crate::error::CallError;
use crate::jobs::sweep::{DUE_COUNT_MAX, count_due, tenants};
use crate::jobs::{Job, Round};

const LEADER_TIMEOUT: Duration = Duration::from_secs(2);
/// A shard that is down must not keep an operator from changing a policy.
const SHARD_TIMEOUT: Duration = Duration::from_secs(10);
const STRAYS_SHOWN_MAX: usize = 50;
const ROUND_EVERY: Duration = Duration::from_secs(1);

impl Site {
    pub(crate) async fn administer_policy(&self, request: PolicyRequest) -> Result<PolicyReply, CallError> {
        let meta = self.engine.shard(ShardId::META)?;
        meta.linearizable_read(LEADER_TIMEOUT).await?;
        self.engine.require_served()?;
        let by = request.principal.as_str();
        if let Some(text) = &request.configured {
            self.install_configured(by, text).await?;
            return Ok(PolicyReply {
                applied: true,
                ..PolicyReply::default()
            });
        }
        if request.delete_tenant {
            self.delete_tenant(by, &tenant_of(&request.tenant)?).await?;
            return Ok(PolicyReply::default());
        }
        let tenant = match request.tenant.as_str() {
            "" => None,
            name => Some(self.tenant(name).await?),
        };
        if let Some(tenant) = tenant.as_ref().filter(|_| !request.quotas.is_empty()) {
            let changes = crate::guards::quotas::Changes::parse(&self.under_all_names(tenant, &request.quotas).await?)?;
            self.change_policy(by, tenant, |policy| changes.apply_to(policy))
                .await?;
            tracing::info!(by, %tenant, "changed a quota");
            return Ok(PolicyReply::default());
        }
        if let Some(tenant) = tenant.as_ref().filter(|_| !request.first_list.is_empty()) {
            Box::pin(self.give_first_list(tenant, request.first_list)).await?;
            return Ok(PolicyReply::default());
        }
        if let Some((tenant, asked)) = tenant.as_ref().zip(request.projects.as_ref()) {
            let edit = Request {
                edits: &asked.read()?,
                dry_run: request.dry_run,
                needs_confirmation: !asked.is_confirmed,
                accepts_new_names: asked.accepts_new_names,
                ..Request::default()
            };
            return Box::pin(self.edit_and_report(by, tenant, edit)).await;
        }
        if let Some((tenant, change)) = tenant.as_ref().zip(request.team.and_then(|team| team.change)) {
            return Box::pin(self.change_team(by, tenant, change, request.dry_run)).await;
        }
        let directory = self.refresh().await?;
        let own = tenant.as_ref().and_then(|tenant| directory.policies.get(tenant));
        let mut policies = Policies {
            tenant: own.cloned().unwrap_or_default(),
            cluster: self.cluster_policy().await?,
        };
        let (owner, policy) = match tenant {
            Some(_) => (Owner::Tenant, &mut policies.tenant),
            None => (Owner::Cluster, &mut policies.cluster),
        };
        let mut reply = PolicyReply::default();
        if let Some(text) = &request.file {
            let file = policy_file::parse(text, owner).map_err(|problems| {
                let why = format!("refused; the installed policy stays in force:\n{}", problems.join("\n"));
                CallError::invalid("policy", why)
            })?;
            reply.warnings.clone_from(&file.warnings);
            for section in file.kept_in(policy) {
                reply
                    .warnings
                    .push(format!("the file has no [{section}], so that section stays as it is"));
            }
            file.apply_to(policy);
            reply.due = Some(self.preview(tenant.as_ref(), policy).await);
            if let Some(tenant) = &tenant {
                let replace = |policy: &mut Policy| file.apply_to(policy);
                let edit = Request {
                    first: Some(&replace),
                    dry_run: request.dry_run,
                    ..Request::default()
                };
                let edited = Box::pin(self.edit_projects(by, tenant, edit)).await?;
                reply.warnings.extend(edited.report.warnings);
                *policy = edited.policy;
            } else {
                reply.warnings.extend(strays_of_cluster(&directory, policy));
                if !request.dry_run {
                    *policy = self.change_cluster_policy(by, &file, &mut reply.warnings).await?;
                }
            }
            if !request.dry_run {
                reply.applied = true;
                let tenant = request.tenant.as_str();
                tracing::info!(by, tenant, version = policy.version, "applied a policy");
            }
        }
        (reply.version, reply.file) = (policy.version, policy_file::render(policy));
        if let Some(given) = &request.namespace {
            let projects = Projects::of(&policies);
            let project = projects.list().resolve(given);
            let names = projects.list().names_for_rules(project);
            if project != given {
                reply.warnings.push(format!("{given:?} is stored as {project:?}"));
            }
            if names.namespace != project {
                let namespace = &names.namespace;
                reply
                    .warnings
                    .push(format!("the namespace of {project:?} is '{namespace}'"));
            }
            for one in policy_file::explain(&policies, &names) {
                reply.settings.push(Setting {
                    name: one.name,
                    value: one.value,
                    source: one.source,
                });
            }
        }
        Ok(reply)
    }

    /// Adds the same quotas for the other names of a renamed project.
    async fn under_all_names(&self, tenant: &TenantId, given: &[QuotaSetting]) -> Result<Vec<QuotaSetting>, CallError> {
        let policy = self.refresh().await?.policies.get(tenant).cloned().unwrap_or_default();
        let present = quota::settings(&policy);
        let has_quota = |name: &Pattern| present.iter().any(|(subject, ..)| subject.name() == name.to_string());
        let mut all = given.to_vec();
        for setting in given.iter().filter(|setting| setting.kind == "namespace") {
            let Ok(pattern) = setting.name.parse() else { continue };
            // A quota for `care/*` does not overrule that of `care` itself.
            if is_wide(&pattern) && has_quota(&sibling(&pattern)) {
                continue;
            }
            for name in self.rule_names(tenant, &pattern, has_quota).await?.into_iter().skip(1) {
                all.extend((!name.is_project_name()).then(|| QuotaSetting {
                    name: name.to_string(),
                    ..setting.clone()
                }));
            }
        }
        Ok(all)
    }

    /// The job that keeps the cluster's policy takes it to the data shards.
    async fn install_configured(&self, by: &str, text: &str) -> Result<(), CallError> {
        let file = policy_file::parse(text, Owner::Cluster);
        let file = file.map_err(|problems| CallError::invalid("transcripts", problems.join("; ")))?;
        let current = self.cluster_policy().await?;
        let mut policy = current.clone();
        if !file.apply_as_configured(&mut policy) {
            tracing::warn!(
                "the [transcripts] section of a configuration file is ignored: `waggle policy apply` has set one"
            );
        } else if policy != current {
            policy.version += 1;
            self.engine
                .execute_as(
                    by,
                    ShardId::META,
                    Command::Shard(ShardCommand::SetClusterPolicy(policy)),
                )
                .await?;
            tracing::info!("installed the [transcripts] section of a configuration file as the cluster's policy");
        }
        Ok(())
    }

    /// Repeating it completes an interrupted deletion, and so does the job that installs policies.
    async fn delete_tenant(&self, by: &str, tenant: &TenantId) -> Result<(), CallError> {
        if tenant.as_str() == CLUSTER_TENANT {
            return Err(CallError::invalid(
                "tenant_id",
                "the operators' tenant cannot be deleted",
            ));
        }
        let tombstone = |directory: Arc<Directory>| {
            directory
                .policies
                .get(tenant)
                .filter(|policy| policy.is_deleted())
                .cloned()
        };
        if tombstone(self.refresh().await?).is_none() {
            let command = Command::Cluster(ClusterCommand::DeleteTenant(tenant.clone()));
            self.engine.execute_as(by, ShardId::META, command).await?;
            tracing::info!(by, %tenant, "deleted a tenant");
        }
        let policy = tombstone(self.refresh().await?).unwrap_or_default();
        let installed = self
            .at_leader(call(tenant, "", Kind::Install(encode_policy(&policy))))
            .await;
        installed.map_err(|error| {
            let detail = &error.detail;
            error.code.with(format!(
                "the tenant is deleted, and its data goes when its shard is available: {detail}"
            ))
        })?;
        Ok(())
    }

    /// Changes settings of a tenant's policy other than its projects. It is in force in the data shard when this returns.
    pub(super) async fn change_policy(
        &self,
        by: &str,
        tenant: &TenantId,
        change: impl Fn(&mut Policy) + Sync,
    ) -> Result<Policy, CallError> {
        let committed = self.commit(by, |directory| {
            let mut policy = directory.policies.get(tenant).cloned().unwrap_or_default();
            change(&mut policy);
            policy.version += 1;
            Ok(Command::Cluster(ClusterCommand::SetPolicy(tenant.clone(), policy)))
        });
        let policy = committed.await?.policies.get(tenant).cloned().unwrap_or_default();
        self.install_policy(tenant, &policy).await?;
        Ok(policy)
    }

    pub(super) async fn install_policy(&self, tenant: &TenantId, policy: &Policy) -> Result<(), CallError> {
        let install = call(tenant, "", Kind::Install(encode_policy(policy)));
        self.at_leader(install).await.map_err(|error| {
            error.code.with(format!(
                "the policy is saved, and takes effect when the tenant's shard is available: {}",
                error.detail
            ))
        })?;
        Ok(())
    }

    pub(super) async fn cluster_policy(&self) -> Result<Policy, CallError> {
        self.engine
            .few_rows(ShardId::META, |_, tables| typed::cluster_policy(tables))
            .await
    }

    async fn change_cluster_policy(
        &self,
        by: &str,
        file: &PolicyFile,
        warnings: &mut Vec<String>,
    ) -> Result<Policy, CallError> {
        let current = self.cluster_policy().await?;
        let mut policy = current.clone();
        file.apply_to(&mut policy);
        if policy != current {
            policy.version += 1;
            let command = Command::Shard(ShardCommand::SetClusterPolicy(policy.clone()));
            self.engine.execute_as(by, ShardId::META, command).await?;
        }
        warnings.extend(Box::pin(self.follow_cluster_policy(by, &current)).await?);
        for (shard, reply) in self.ask_shards(self.data_shards(), "", &policy, false).await {
            if reply.is_none() {
                warnings.push(format!(
                    "shard {} is unavailable; it gets the policy when it is back",
                    shard.0
                ));
            }
        }
        Ok(policy)
    }

    /// What would be due under a policy. A shard that does not respond makes the counts lower bounds.
    async fn preview(&self, tenant: Option<&TenantId>, policy: &Policy) -> SweepReport {
        let (shards, name): (Vec<ShardId>, String) = match tenant {
            Some(tenant) => (
                Vec::from_iter(self.engine.placement.load().shard_of(tenant)),
                tenant.to_string(),
            ),
            None => (self.data_shards(), String::new()),
        };
        let mut sum = SweepReport {
            ageing: policy.settings.contains_key(settings::TTL.name),
            ..SweepReport::default()
        };
        for (_, reply) in self.ask_shards(shards, &name, policy, true).await {
            let Some(due) = reply.and_then(|reply| reply.due) else {
                sum.more = true;
                continue;
            };
            sum.archived += due.archived;
            sum.pruned += due.pruned;
            sum.pruned_bytes += due.pruned_bytes;
            sum.more |= due.more;
            sum.ageing |= due.ageing;
        }
        sum
    }

    fn data_shards(&self) -> Vec<ShardId> {
        let placement = self.engine.placement.load();
        let all = placement.shards.iter().map(|known| known.shard);
        all.filter(|shard| *shard != ShardId::META).collect()
    }

    /// Sends a policy to the leaders of these shards, all at once.
    async fn ask_shards(
        &self,
        shards: Vec<ShardId>,
        tenant: &str,
        policy: &Policy,
        preview: bool,
    ) -> Vec<(ShardId, Option<Reply>)> {
        let mut asked = Vec::new();
        for shard in shards {
            let request = Call {
                tenant: tenant.to_owned(),
                peer: String::new(),
                kind: Some(Kind::ShardPolicy(ShardPolicy {
                    shard: shard.0,
                    policy: encode_policy(policy),
                    preview,
                })),
                ..Call::default()
            };
            asked.push(Box::pin(async move {
                let reply = timeout(SHARD_TIMEOUT, self.at_leader(request)).await;
                (shard, reply.ok().and_then(Result::ok))
            }));
        }
        join_all(asked).await
    }

    /// At the leader of a data shard: installs the cluster's policy, or counts what a policy would make due.
    pub(super) async fn shard_policy(&self, tenant: &str, request: ShardPolicy) -> Result<Reply, CallError> {
        let (shard, policy) = (ShardId(request.shard), decode_policy(&request.policy)?);
        if !request.preview {
            let installed = self
                .engine
                .few_rows(shard, |_, tables| typed::cluster_policy(tables).version);
            if installed.await? < policy.version {
                let result = self.engine.execute(shard, ShardCommand::SetClusterPolicy(policy)).await;
                // A conflict means that this version or a newer one arrived meanwhile.
                result.or_else(|error| {
                    if error.is_version_conflict() {
                        Ok(())
                    } else {
                        Err(error)
                    }
                })?;
            }
            return Ok(Reply::default());
        }
        let only = if tenant.is_empty() {
            None
        } else {
            Some(tenant_of(tenant)?)
        };
        let due = self.engine.blocking(move |engine| {
            let (mut budget, mut report) = (DUE_COUNT_MAX, SweepReport::default());
            let all = match &only {
                Some(tenant) => vec![tenant.clone()],
                None => tenants(engine, shard)?,
            };
            for tenant in &all {
                engine.with_rows(shard, tenant, |rows| {
                    let mut policies = rows.settings();
                    if only.is_some() {
                        policies.tenant.clone_from(&policy);
                    } else {
                        policies.cluster.clone_from(&policy);
                    }
                    count_due(rows, &policies, engine.now(rows), &mut budget, &mut report);
                    Ok(())
                })?;
            }
            Ok(report)
        });
        Ok(Reply {
            due: Some(due.await?),
            ..Reply::default()
        })
    }
}

/// Tenants name their projects differently, so a rule of the cluster that misses one is no reason to refuse it.
fn strays_of_cluster(directory: &Directory, cluster: &Policy) -> Vec<String> {
    let mut warnings = Vec::new();
    for (tenant, own) in &directory.policies {
        let policies = Policies {
            tenant: own.clone(),
            cluster: cluster.clone(),
        };
        let strays = Projects::of(&policies).list().stray_rules(&policies, &BTreeMap::new());
        warnings.extend(strays.iter().map(|stray| format!("in {tenant}, {stray}")));
    }
    if warnings.len() > STRAYS_SHOWN_MAX {
        let more = warnings.split_off(STRAYS_SHOWN_MAX).len();
        warnings.push(format!("{more} more rules miss a renamed project"));
    }
    warnings
}

/// The meta leader installs the cluster's policy in each shard that may lack it. Holds the installed versions.
pub(super) struct ClusterPolicy(pub(super) Arc<Site>, pub(super) BTreeMap<ShardId, u64>);

impl Job for ClusterPolicy {
    const NAME: &str = "cluster_policy";
    const CALLS_PEERS: bool = true;
    const INTERVAL: Duration = ROUND_EVERY;
    const BACKOFF_MAX: Duration = ROUND_EVERY;

    async fn run(&mut self, round: &mut Round) {
        let Self(site, installed) = self;
        if !site.leads(ShardId::META) {
            return;
        }
        let configured = site.configured.lock().clone();
        if configured.is_some() {
            let request = PolicyRequest {
                principal: crate::engine::SYSTEM.to_owned(),
                configured,
                ..PolicyRequest::default()
            };
            if round.check(Box::pin(site.administer_policy(request)).await).is_some() {
                site.configured.lock().take();
            }
        }
        let Some(policy) = round.check(site.cluster_policy().await) else {
            return;
        };
        let mut behind = site.data_shards();
        behind.retain(|shard| installed.get(shard).copied().unwrap_or(0) < policy.version);
        for (shard, reply) in site.ask_shards(behind, "", &policy, false).await {
            if reply.is_some() {
                installed.insert(shard, policy.version);
            } else {
                round.fail(&format!("the cluster's policy is not installed in {shard} yet"));
            }
        }
    }
}
