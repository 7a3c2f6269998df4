//! Changes a tenant's projects, at the leader of the meta shard. Every route, policy file and link writes them through here.

use std::collections::BTreeMap;
use std::time::Duration;

use waggle_domain::base::id::TenantId;
use waggle_domain::base::owner::PersonId;
use waggle_domain::base::scope::name_key;
use waggle_domain::federation::{Share, Sharing};
use waggle_domain::governance::members::{Entries, Member};
use waggle_domain::governance::policy::{Pattern, Policies, Policy};
use waggle_domain::governance::projects::{Circumstances, Edit, Projects, Refusal, Report};
use waggle_domain::state::command::{ClusterCommand, Command};
use waggle_federation::Directory;
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::{EditedProjects, PolicyReply};

use super::registry::encode_policy;
use super::{Site, call, offices};
use crate::error::CallError;

/// How long a change waits for the projects in use, if it can do without them.
const OPTIONAL_LOOKUP_TIME: Duration = Duration::from_secs(2);

/// One atomic change of a tenant's policy.
#[derive(Clone, Copy, Default)]
pub(super) struct Request<'a> {
    pub(super) edits: &'a [Edit],
    /// Changes settings before the edits, as a policy file does.
    pub(super) first: Option<&'a (dyn Fn(&mut Policy) + Sync)>,
    /// The cluster's policy before it was changed, because a tenant without a list has that one's.
    pub(super) earlier_cluster: Option<&'a Policy>,
    /// A peer, and the rules that it is about to get.
    pub(super) new_link: Option<(&'a str, &'a Sharing)>,
    pub(super) dry_run: bool,
    /// Edits that would open or join projects are only tried.
    pub(super) needs_confirmation: bool,
    pub(super) accepts_new_names: bool,
}

pub(super) struct Edited {
    pub(super) before: Projects,
    pub(super) after: Projects,
    pub(super) report: Report,
    pub(super) policy: Policy,
    pub(super) is_applied: bool,
}

impl Site {
    /// The names of the projects that have ever held anything, by key. Personal ones are left out.
    pub(super) async fn stored_projects(&self, tenant: &TenantId) -> Result<BTreeMap<String, String>, CallError> {
        let all = Sharing::from_rules(Pattern::covering("default").map(|any| (any, Share::from_bits(1))));
        let plan = Kind::Plan(encode_policy(&all.into_policy()));
        let planned = self.at_leader(call(tenant, "", plan)).await?.planned;
        Ok(planned
            .into_iter()
            .map(|one| (name_key(&one.project), one.project))
            .collect())
    }

    /// A new name must not be given blindly. An existing list and the members stay changeable while the tenant's data cannot be read.
    async fn in_use_for(&self, tenant: &TenantId, request: Request<'_>) -> Result<BTreeMap<String, String>, CallError> {
        let keeps_listings = |policy: &Policy| Entries::are_in(policy) || Projects::need_format_9(policy);
        let has_listings_to_keep = self.directory().policies.get(tenant).is_some_and(keeps_listings);
        // A file's rules must hold under both names of a join.
        let mut is_useful = request.first.is_some() || (has_listings_to_keep && request.earlier_cluster.is_some());
        for edit in request.edits {
            match edit {
                Edit::Rename { .. } | Edit::Finish(_) | Edit::Follow(_) => return self.stored_projects(tenant).await,
                Edit::SetAliases(_) => is_useful = true,
                Edit::Add(_) | Edit::Remove(_) | Edit::SetList(_) => is_useful |= has_listings_to_keep,
                Edit::Describe { .. }
                | Edit::Members(..)
                | Edit::Confirm(_)
                | Edit::RemoveMember(_)
                | Edit::SetDescriptions(_) => {}
            }
        }
        if is_useful
            && let Ok(Ok(found)) = tokio::time::timeout(OPTIONAL_LOOKUP_TIME, self.stored_projects(tenant)).await
        {
            return Ok(found);
        }
        Ok(BTreeMap::new())
    }

    /// The change is in force in the data shard when this returns.
    pub(super) async fn edit_projects(
        &self,
        by: &str,
        tenant: &TenantId,
        request: Request<'_>,
    ) -> Result<Edited, CallError> {
        Box::pin(self.list_projects_in_use(tenant)).await?;
        self.refresh().await?;
        let in_use = Box::pin(self.in_use_for(tenant, request)).await?;
        loop {
            let cluster = self.cluster_policy().await?;
            let directory = self.refresh().await?;
            let mut edited = plan(&directory, tenant, cluster, &in_use, request)?;
            let must_ask = !edited.report.opened.is_empty() || !edited.report.joined.is_empty();
            if request.dry_run || (request.needs_confirmation && must_ask) {
                return Ok(edited);
            }
            // A policy file always makes a new version, which its operator is shown.
            if request.first.is_some() || edited.policy != directory.policies.get(tenant).cloned().unwrap_or_default() {
                edited.policy.version += 1;
                if !self
                    .try_commit(
                        by,
                        Command::Cluster(ClusterCommand::SetPolicy(tenant.clone(), edited.policy.clone())),
                    )
                    .await?
                {
                    continue;
                }
                self.refresh().await?;
            }
            self.install_policy(tenant, &edited.policy).await?;
            edited.is_applied = true;
            return Ok(edited);
        }
    }

    /// The same for an administrator, who is also told what the change means at other sites.
    pub(super) async fn edit_and_report(
        &self,
        by: &str,
        tenant: &TenantId,
        request: Request<'_>,
    ) -> Result<PolicyReply, CallError> {
        let edited = Box::pin(self.edit_projects(by, tenant, request)).await?;
        let effects = offices::effects(&self.directory(), tenant, &edited, request.edits);
        let Edited {
            before,
            after,
            report,
            policy,
            is_applied,
        } = edited;
        Ok(PolicyReply {
            version: policy.version,
            applied: is_applied,
            warnings: [report.warnings, effects.sentences].concat(),
            sites: effects.sites.into_iter().collect(),
            projects: Some(EditedProjects {
                before: EditedProjects::pack(&before),
                after: EditedProjects::pack(&after),
                reached: report.reached.into_iter().collect(),
                missed: report.missed.into_iter().collect(),
                joined: report.joined.into_iter().collect(),
                opened: report.opened.into_iter().collect(),
            }),
            ..PolicyReply::default()
        })
    }

    /// Takes a person out of every project. Returns the entries as they were.
    pub(crate) async fn end_memberships(
        &self,
        by: &str,
        tenant: &TenantId,
        id: &PersonId,
    ) -> Result<Entries, CallError> {
        let entries = self
            .refresh()
            .await?
            .policies
            .get(tenant)
            .map(Entries::of)
            .unwrap_or_default();
        let member = Member::Person(id.clone());
        if entries.has_member(&member) {
            let edits = &[Edit::RemoveMember(member)];
            self.edit_projects(
                by,
                tenant,
                Request {
                    edits,
                    ..Request::default()
                },
            )
            .await?;
        }
        Ok(entries)
    }

    /// Follows a change of the cluster's policy, whose list and aliases apply to tenants without their own. Returns warnings.
    pub(super) async fn follow_cluster_policy(&self, by: &str, earlier: &Policy) -> Result<Vec<String>, CallError> {
        let cluster = self.cluster_policy().await?;
        let directory = self.refresh().await?;
        let request = Request {
            earlier_cluster: Some(earlier),
            ..Request::default()
        };
        let mut warnings = Vec::new();
        for (tenant, policy) in directory.policies.iter().filter(|(_, own)| {
            Entries::are_in(own) || Projects::need_format_9(own) || Sharing::peers(own).next().is_some()
        }) {
            let planned = plan(&directory, tenant, cluster.clone(), &BTreeMap::new(), request)?;
            if planned.policy != *policy || planned.before != planned.after {
                let report = self.edit_projects(by, tenant, request).await?.report;
                warnings.extend(report.warnings.iter().map(|warning| format!("in {tenant}, {warning}")));
            }
        }
        Ok(warnings)
    }

    /// As this node last loaded them.
    pub(super) async fn projects(&self, tenant: &TenantId) -> Result<Projects, CallError> {
        let tenant = self.directory().policies.get(tenant).cloned().unwrap_or_default();
        Ok(Projects::of(&Policies {
            tenant,
            cluster: self.cluster_policy().await?,
        }))
    }
}

fn plan(
    directory: &Directory,
    tenant: &TenantId,
    cluster: Policy,
    in_use: &BTreeMap<String, String>,
    request: Request<'_>,
) -> Result<Edited, CallError> {
    let mut policies = Policies {
        tenant: directory.policies.get(tenant).cloned().unwrap_or_default(),
        cluster: request.earlier_cluster.unwrap_or(&cluster).clone(),
    };
    let before = Projects::of(&policies);
    let known_strays = before.list().stray_rules(&policies, in_use);
    policies.cluster = cluster;
    if let Some(first) = request.first {
        first(&mut policies.tenant);
    }
    let mut links = BTreeMap::from_iter(
        Sharing::peers(&policies.tenant).map(|peer| (peer.to_owned(), Sharing::new(policies.tenant.clone(), peer))),
    );
    links.extend(request.new_link.map(|(peer, rules)| (peer.to_owned(), rules.clone())));
    let sites_of = |key: &str| {
        let shares = links
            .iter()
            .map(|(peer, sharing)| (peer.clone(), sharing.by_rules(key).bits()));
        shares.filter(|(_, bits)| *bits != 0).collect()
    };
    let circumstances = Circumstances {
        in_use,
        sites_of: &sites_of,
        policies: &policies,
        accepts_new_names: request.accepts_new_names,
    };
    let edited = Projects::of(&policies).edit(&before, request.edits, &circumstances);
    let (after, mut report) = edited.map_err(|refusal| match refusal {
        Refusal::Invalid(field, why) => CallError::invalid(field, why),
        Refusal::NotFound(why) => CallError::rejected("not_found", why),
        Refusal::TooLarge(why) => CallError::rejected("limit_exceeded", why),
    })?;
    // A file or a whole list of aliases gives names without a rename. What was stray before must not block every later change.
    let is_file = request.first.is_some();
    if is_file || request.edits.iter().any(|edit| matches!(edit, Edit::SetAliases(_))) {
        for stray in after.list().stray_rules(&policies, in_use) {
            if !known_strays.contains(&stray) {
                let field = if is_file { "policy" } else { "aliases" };
                return Err(CallError::invalid(field, format!("refused, because {stray}")));
            }
            report.warnings.extend(is_file.then(|| stray.to_string()));
        }
    }
    after.store(&mut policies);
    Sharing::limit_under_all_names(&mut policies.tenant, after.list());
    Ok(Edited {
        before,
        after,
        report,
        policy: policies.tenant,
        is_applied: false,
    })
}
