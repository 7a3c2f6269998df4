//! The terms of an invitation: the same share rules at both sites.

use std::collections::BTreeSet;

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::base::owner::PERSONAL;
use waggle_domain::base::scope::name_key;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::federation::{Rules, Share, Sharing};
use waggle_domain::governance::policy::{Pattern, Policies, Policy};
use waggle_domain::governance::repositories::{ALL, Repositories};
use waggle_domain::state::tables::typed;
use waggle_federation::convert;
use waggle_proto::wire::site::{Accept, Offer, Proposal, Shared, Terms};

use super::Site;
use crate::error::CallError;

/// Checked terms.
pub(super) struct Agreement {
    tenant: TenantId,
    rules: Rules,
    without_names: bool,
}

impl Agreement {
    /// What an operator has excluded or limited to one direction stays so.
    fn apply_to(&self, sharing: &mut Sharing) {
        let before = sharing.clone();
        for (pattern, share) in &self.rules {
            let known = before.covering(pattern).unwrap_or(*share);
            if known.send && known.receive {
                sharing.add(pattern.clone(), Share::from_bits(share.bits() | known.bits()));
            }
        }
        sharing.set_offered(true);
        if self.without_names {
            sharing.set_sends_names(false);
        }
    }
}

impl Site {
    /// A new invitation replaces one that nobody has accepted, and so do its terms. Exclusions stay.
    pub(super) async fn withdraw_terms(&self, peer: &str, by: &str) -> Result<(), CallError> {
        let directory = self.directory();
        if directory
            .sites
            .peer(peer)
            .is_none_or(|known| !known.fingerprint.is_empty())
        {
            return Ok(());
        }
        let withdraw = |sharing: &mut Sharing| {
            for (pattern, share) in sharing.to_rules() {
                if share.send && share.receive {
                    sharing.set(pattern, None);
                }
            }
            sharing.set_offered(false);
        };
        for tenant in directory.tenants(peer) {
            if directory.sharing(&tenant, peer).is_offered() {
                self.change_rules(&tenant, peer, by, (false, false), withdraw).await?;
            }
        }
        Ok(())
    }

    /// The terms of a new invitation, with what they let leave.
    pub(super) async fn propose_terms(&self, peer: &str, proposal: Proposal) -> Result<(Agreement, Offer), CallError> {
        let tenant = self.tenant(&proposal.tenant).await?;
        let list = self.repositories(&tenant).await?;
        for name in &proposal.patterns {
            self.check_shareable(&tenant, &pattern_of(name)?, true)?;
        }
        let mut names = BTreeSet::from_iter(proposal.patterns);
        if proposal.team {
            let why = "this tenant has no list of shared projects; make one with `waggle project add`, or name them with --share";
            let listed = list
                .shared
                .as_ref()
                .filter(|listed| listed.iter().all(|entry| entry != "*"));
            names.extend(listed.ok_or_else(|| CallError::invalid("team", why))?.iter().cloned());
            names.insert(ALL.to_owned());
        }
        let share = Share {
            send: true,
            receive: true,
            turns: proposal.turns,
            transit: proposal.transit,
        };
        let mut sharing = Sharing::from_rules([]);
        for name in &names {
            let pattern = pattern_of(name)?;
            if !self.is_restricted(&tenant, &pattern) {
                sharing.set(pattern, Some(share));
            }
        }
        // A renamed repository has its memory under both names.
        let mut aliases = Vec::new();
        for alias in &list.aliases {
            let (covered, others): (Vec<_>, Vec<_>) =
                alias.splitn(2, '=').partition(|name| sharing.of_project(name).send);
            let is_restricted = |name: &str| self.directory().sharing(&tenant, peer).excludes(name);
            if !covered.is_empty() && !alias.splitn(2, '=').any(is_restricted) {
                aliases.push(alias.clone());
                for name in others {
                    sharing.set(pattern_of(name)?, Some(share));
                }
            }
        }
        let mut terms = Terms {
            tenant: proposal.tenant,
            rules: convert::rules(&sharing),
            aliases,
            ..Terms::default()
        };
        let agreement = self.check_terms(&terms, proposal.without_names).await?;
        let shared = self.preview_terms(peer, &agreement).await?;
        terms.memories = shared.outbound.iter().map(|planned| planned.memories).sum();
        terms.turns = shared.outbound.iter().map(|planned| planned.turns).sum();
        Ok((
            agreement,
            Offer {
                peer: peer.to_owned(),
                terms: Some(terms),
                shared: Some(shared),
            },
        ))
    }

    /// What accepting an invitation would mean here.
    pub(super) async fn show_terms(&self, accept: &Accept) -> Result<Offer, CallError> {
        let invitation = super::registry::decode_invitation(&accept.invitation)?;
        let mut offer = Offer {
            peer: invitation.inviter,
            ..Offer::default()
        };
        if let Some(terms) = invitation.terms {
            let agreement = self.check_terms(&terms, accept.without_names).await?;
            let mut shared = self.preview_terms(&offer.peer, &agreement).await?;
            shared.warnings.extend(missing_entries(
                &terms.tenant,
                &self.repositories(&agreement.tenant).await?,
                &agreement.rules,
                &terms.aliases,
            ));
            offer.shared = Some(shared);
            offer.terms = Some(terms);
        }
        Ok(offer)
    }

    pub(super) async fn check_terms(&self, terms: &Terms, without_names: bool) -> Result<Agreement, CallError> {
        self.engine.require_format(FormatVersion::SEVENTH)?;
        if !(1..=Policy::VALUES_MAX / 2).contains(&terms.rules.len()) {
            return Err(CallError::invalid(
                "patterns",
                format!("an invitation's terms have 1 to {} patterns", Policy::VALUES_MAX / 2),
            ));
        }
        let mut rules = Rules::new();
        for rule in &terms.rules {
            rules.insert(
                pattern_of(&rule.pattern)?,
                Share {
                    send: true,
                    receive: true,
                    turns: rule.turns,
                    transit: rule.transit,
                },
            );
        }
        if rules.keys().any(Pattern::is_project_name) {
            self.engine.require_format(FormatVersion::EIGHTH)?;
        }
        let tenant = super::tenant_of(&terms.tenant)?;
        let id = tenant.clone();
        if self
            .engine
            .few_rows(ShardId::META, move |_, tables| typed::tenant_info(tables, &id))
            .await?
            .is_none()
        {
            let why = format!(
                "it shares the tenant '{tenant}', which this site does not have; a shared tenant has the same ID at both sites"
            );
            return Err(CallError::invalid("invitation", why));
        }
        Ok(Agreement {
            tenant,
            rules,
            without_names,
        })
    }

    async fn preview_terms(&self, peer: &str, agreement: &Agreement) -> Result<Shared, CallError> {
        let is_new = self.directory().sites.peer(peer).is_none();
        let change = |sharing: &mut Sharing| {
            // Joining drops the rules that a restored tenant has brought.
            if is_new {
                sharing.clear();
            }
            agreement.apply_to(sharing);
        };
        self.change_rules(&agreement.tenant, peer, "", (true, false), change)
            .await
    }

    pub(super) async fn agree(&self, peer: &str, by: &str, agreement: &Agreement) -> Result<Shared, CallError> {
        self.change_rules(&agreement.tenant, peer, by, (false, false), |sharing| {
            agreement.apply_to(sharing)
        })
        .await
    }

    async fn repositories(&self, tenant: &TenantId) -> Result<Repositories, CallError> {
        let tenant = self.directory().policies.get(tenant).cloned().unwrap_or_default();
        Ok(Repositories::of(&Policies {
            tenant,
            cluster: self.cluster_policy().await?,
        }))
    }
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
fn quoted(name: impl ToString) -> String {
    format!("'{}'", name.to_string().replace('\'', r"'\''"))
}

/// The commands that give this site's people the same projects. Its list decides who reads their work, so no peer changes it.
fn missing_entries(tenant: &str, list: &Repositories, rules: &Rules, aliases: &[String]) -> Vec<String> {
    let mut warnings = Vec::new();
    let names = rules.keys().map(Pattern::to_string);
    let unlisted =
        Vec::from_iter(names.filter(|name| ![ALL, "*", "default"].contains(&name.as_str()) && !list.admits(name)));
    if !unlisted.is_empty() {
        warnings.push(format!(
            "what people here write in some of these stays personal; run `waggle project add {} --tenant-id {tenant}`",
            Vec::from_iter(unlisted.iter().map(quoted)).join(" ")
        ));
    }
    for (new, old) in aliases.iter().filter_map(|alias| alias.split_once('=')) {
        if let (Ok(new), Ok(old)) = (pattern_of(new), pattern_of(old))
            && name_key(list.resolve(&new.to_string())) != old.to_string()
        {
            warnings.push(format!(
                "the other site has renamed a repository; run `waggle project rename {} {} --tenant-id {tenant}`",
                quoted(old),
                quoted(new)
            ));
        }
    }
    warnings
}
