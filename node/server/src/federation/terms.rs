//! The terms of an invitation: the same share rules at both sites.

mod accepting;

use std::collections::BTreeSet;

use waggle_domain::base::id::TenantId;
use waggle_domain::base::owner::PERSONAL;
use waggle_domain::base::scope::name_key;
use waggle_domain::federation::{OfficeRole, Rules, Share, Sharing};
use waggle_domain::governance::members::Access;
use waggle_domain::governance::policy::{Pattern, Policy};
use waggle_domain::governance::projects::path_of;
use waggle_domain::governance::repositories::ALL;
use waggle_federation::{Code, convert, invitation};
use waggle_proto::wire::federation::Reply;
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::site::{Offer, Project, Proposal, Rule, Shared, Terms};

use super::Site;
use super::list::access_of;
use crate::error::CallError;

const PATTERNS_MAX: usize = Policy::VALUES_MAX / 2;

/// Checked terms.
pub(super) struct Agreement {
    pub(super) tenant: TenantId,
    rules: Rules,
    without_names: bool,
    warnings: Vec<String>,
    /// What the other site is from now on.
    role: Option<OfficeRole>,
    /// It replaces an invitation that nobody has accepted.
    withdraws_offer: bool,
    /// The other site is a partner, which knows nothing of this site's members.
    protects_read_only: bool,
}

impl Agreement {
    /// What an operator has excluded or limited to one direction stays so.
    fn apply_to(&self, sharing: &mut Sharing) {
        if self.withdraws_offer {
            withdraw(sharing);
        }
        sharing.set_role(self.role);
        let before = sharing.clone();
        for (pattern, share) in &self.rules {
            let known = before.covering(pattern).unwrap_or(*share);
            let both = Share::from_bits(share.bits() | known.bits());
            if known.send && known.receive && self.protects_read_only {
                sharing.add_by_default(pattern.clone(), both);
            } else if known.send && known.receive {
                sharing.add(pattern.clone(), both);
            }
        }
        sharing.set_offered(true);
        if self.without_names {
            sharing.set_sends_names(false);
        }
    }
}

/// A new invitation replaces one that nobody has accepted, and so do its terms. Exclusions stay.
fn withdraw(sharing: &mut Sharing) {
    for (pattern, share) in sharing.to_rules() {
        let is_read_only = sharing.entries().access(path_of(&pattern.to_string())) == Access::ReadOnly;
        if share.send && (share.receive || is_read_only) {
            sharing.set(pattern, None);
        }
    }
    sharing.set_offered(false);
    sharing.set_role(None);
}

impl Site {
    fn has_open_offer(&self, tenant: &TenantId, peer: &str) -> bool {
        let directory = self.directory();
        let is_invited = directory
            .sites
            .peer(peer)
            .is_some_and(|known| known.fingerprint.is_empty());
        is_invited && directory.sharing(tenant, peer).is_offered()
    }

    pub(super) async fn withdraw_terms(&self, peer: &str, by: &str) -> Result<(), CallError> {
        for tenant in self.directory().tenants(peer) {
            if self.has_open_offer(&tenant, peer) {
                self.change_rules(&tenant, peer, by, false, withdraw).await?;
            }
        }
        Ok(())
    }

    /// The terms of a new invitation, with what they let leave.
    pub(super) async fn propose_terms(&self, peer: &str, proposal: Proposal) -> Result<(Agreement, Offer), CallError> {
        let tenant = self.tenant(&proposal.tenant).await?;
        Box::pin(self.list_projects_in_use(&tenant)).await?;
        let projects = self.projects(&tenant).await?;
        let list = projects.list().to_stored();
        let withdraws_offer = self.has_open_offer(&tenant, peer);
        let mut link = self.directory().sharing(&tenant, peer);
        if withdraws_offer {
            withdraw(&mut link);
        }
        for name in &proposal.patterns {
            self.check_shareable(&tenant, &pattern_of(name)?, true)?;
        }
        let mut names = BTreeSet::from_iter(proposal.patterns);
        let mut warnings = Vec::new();
        let mut listed = Vec::new();
        if proposal.team {
            let why =
                "this tenant lists no project by name; add some with `waggle project add`, or name them with --share";
            let entries = Vec::from_iter(list.shared.iter().filter(|entry| *entry != "*"));
            if entries.is_empty() {
                return Err(CallError::invalid("team", why));
            }
            for entry in entries {
                match usable(entry) {
                    Ok(_) => listed.push(entry),
                    Err(warning) => warnings.push(warning),
                }
            }
            names.extend(listed.iter().copied().cloned());
            names.insert(ALL.to_owned());
        }
        let share = Share {
            send: true,
            receive: true,
            turns: proposal.turns,
            transit: proposal.transit,
        };
        let mut sharing = Sharing::from_rules([]);
        // Many projects below one prefix would not fit into an invitation, and the prefix's rule shares them all.
        let has_too_many = names.len() > PATTERNS_MAX;
        let patterns = BTreeSet::from_iter(
            names
                .iter()
                .filter(|_| has_too_many)
                .filter_map(|name| pattern_of(name).ok()),
        );
        for name in &names {
            let pattern = pattern_of(name)?;
            if !link.excludes(path_of(name)) && !is_covered_by_another(&patterns, &pattern) {
                sharing.set(pattern, Some(share));
            }
        }
        // A renamed repository has its memory under both names.
        // The stored name comes first, so that a project with three names crosses under all of them.
        for (further, stored) in list.aliases.iter().filter_map(|alias| alias.split_once('=')) {
            if sharing.of_project(further).send
                && !sharing.of_project(stored).send
                && !link.excludes(further)
                && !link.excludes(stored)
                && let Ok(pattern) = usable(stored)
            {
                sharing.set(pattern, Some(share));
            }
        }
        let mut aliases = Vec::new();
        for alias in &list.aliases {
            let (covered, others): (Vec<_>, Vec<_>) =
                alias.splitn(2, '=').partition(|name| sharing.of_project(name).send);
            let is_restricted = |name: &str| link.excludes(name);
            if !covered.is_empty() && !alias.splitn(2, '=').any(is_restricted) {
                aliases.extend((aliases.len() < PATTERNS_MAX).then(|| alias.clone()));
                for name in others {
                    match usable(name) {
                        Ok(pattern) => sharing.set(pattern, Some(share)),
                        Err(warning) => warnings.push(warning),
                    }
                }
            }
        }
        let (further_rules, rules): (Vec<Rule>, Vec<Rule>) = convert::rules(&sharing)
            .into_iter()
            .partition(|rule| rule.pattern.parse::<Pattern>().is_err());
        let mut terms = Terms {
            tenant: proposal.tenant,
            rules,
            further_rules,
            aliases,
            can_be_asked: true,
            decides_projects: proposal.team && link.main_office().is_none(),
            ..Terms::default()
        };
        let mut agreement = self.check_terms(&terms, proposal.without_names).await?;
        agreement.role = link.role().or(terms.decides_projects.then_some(OfficeRole::Invited));
        agreement.withdraws_offer = withdraws_offer;
        agreement.protects_read_only = !proposal.team;
        let mut shared = self.preview_terms(peer, &agreement).await?;
        terms.memories = shared.outbound.iter().map(|planned| planned.memories).sum();
        terms.turns = shared.outbound.iter().map(|planned| planned.turns).sum();
        let agreed = self.under_terms(peer, &agreement);
        if proposal.team {
            terms.access = access_of(&agreed);
        }
        // A branch fetches the others.
        listed.retain(|name| pattern_of(name).is_ok_and(|pattern| !is_covered_by_another(&patterns, &pattern)));
        for name in listed.into_iter().filter(|name| crosses(&agreed, name)) {
            terms.projects.push(Project {
                name: name.clone(),
                description: projects.list().description(name).to_owned(),
                is_read_only: false,
            });
        }
        let offered = Vec::from_iter(agreement.rules.keys().cloned());
        let missing = self.missing_transit(&tenant, peer, &agreed, &offered);
        warnings.extend(missing.advice(&self.directory().sites.name, peer));
        shared.warnings = warnings;
        let offer = Offer {
            peer: peer.to_owned(),
            terms: Some(terms),
            shared: Some(shared),
            unreached_offices: if proposal.team && !proposal.transit {
                missing.sources
            } else {
                Vec::new()
            },
            ..Offer::default()
        };
        Ok((agreement, offer))
    }

    /// Answers the holder of an invitation with what it would share by now.
    pub(super) async fn present_terms(&self, secret: &[u8]) -> Result<Reply, CallError> {
        let directory = self.refresh().await?;
        let hash = invitation::hash(secret);
        let now = self.engine.clock.wall();
        let invited = directory
            .sites
            .peers
            .iter()
            .find(|peer| peer.invitation == hash && now < peer.invitation_expires);
        // For a site that has joined, a secret alone is too little: it must use its key.
        let Some(peer) = invited.filter(|peer| peer.fingerprint.is_empty()) else {
            return Ok(super::refusal(Code::BadInvitation.into()));
        };
        let mut terms = Terms::default();
        let tenants = directory.tenants(&peer.name);
        if let Some(tenant) = tenants
            .iter()
            .find(|tenant| directory.sharing(tenant, &peer.name).is_offered())
        {
            let sharing = directory.sharing(tenant, &peer.name);
            terms.tenant = tenant.to_string();
            terms.rules = convert::rules(&Sharing::from_rules(sharing.to_rules()));
            // What an exclusion names is none of the other site's business, and a rule that is missing says the same.
            terms.rules.retain(|rule| rule.send || rule.receive);
            terms.access = access_of(&sharing);
            let plan = Kind::Plan(super::registry::encode_policy(&sharing.into_policy()));
            terms.stored = self.at_leader(super::call(tenant, &peer.name, plan)).await?.planned;
        }
        Ok(Reply {
            terms: Some(terms),
            ..Reply::default()
        })
    }

    /// This site's rules, once it has agreed.
    pub(super) fn under_terms(&self, peer: &str, agreement: &Agreement) -> Sharing {
        let mut sharing = self.directory().sharing(&agreement.tenant, peer);
        // Joining drops the rules that a restored tenant has brought.
        if self.directory().sites.peer(peer).is_none() {
            sharing.clear();
        }
        agreement.apply_to(&mut sharing);
        sharing
    }

    async fn preview_terms(&self, peer: &str, agreement: &Agreement) -> Result<Shared, CallError> {
        let agreed = self.under_terms(peer, agreement);
        let change = |sharing: &mut Sharing| sharing.clone_from(&agreed);
        self.change_rules(&agreement.tenant, peer, "", true, change).await
    }

    pub(super) async fn agree(&self, peer: &str, by: &str, agreement: &Agreement) -> Result<Shared, CallError> {
        self.change_rules(&agreement.tenant, peer, by, false, |sharing| {
            agreement.apply_to(sharing)
        })
        .await
    }
}

fn is_covered_by_another(patterns: &BTreeSet<Pattern>, pattern: &Pattern) -> bool {
    let text = pattern.to_string();
    !pattern.is_project_name() && Pattern::covering(&text).any(|other| other != *pattern && patterns.contains(&other))
}

/// Whether the stored rules cover an entry of a list in any direction, even if it is restricted.
pub(super) fn covers(sharing: &Sharing, entry: &str) -> bool {
    let share = Pattern::of_any_project(entry)
        .ok()
        .and_then(|pattern| sharing.covering(&pattern));
    share.is_some_and(|share| share.send || share.receive)
}

/// Whether an entry of a list crosses in any direction.
pub(super) fn crosses(sharing: &Sharing, entry: &str) -> bool {
    covers(sharing, entry) && !sharing.excludes(path_of(entry))
}

/// A project's pattern, or the warning that it is left out.
fn usable(name: &str) -> Result<Pattern, String> {
    pattern_of(name).map_err(|_| format!("{name:?} does not cross, because no share rule can name it"))
}

fn pattern_of(name: &str) -> Result<Pattern, CallError> {
    if name_key(name).split('/').next() == Some(PERSONAL) {
        return Err(CallError::invalid(
            "patterns",
            "an invitation cannot share personal memory",
        ));
    }
    Pattern::of_any_project(name).map_err(|why| CallError::invalid("patterns", why))
}

/// A name from a peer as one word of a shell command.
pub(crate) fn quoted(name: impl ToString) -> String {
    format!("'{}'", name.to_string().replace('\'', r"'\''"))
}
