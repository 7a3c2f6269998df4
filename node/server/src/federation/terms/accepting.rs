//! At the invited site: shows and checks the terms that an invitation offers.

use waggle_domain::cluster::meta::ShardId;
use waggle_domain::federation::{OfficeRole, Peer, Rules, Share, Sharing};
use waggle_domain::governance::projects::List;
use waggle_domain::governance::repositories::ALL;
use waggle_domain::state::tables::typed;
use waggle_federation::convert;
use waggle_proto::wire::federation::Invitation;
use waggle_proto::wire::site::{Accept, Offer, Terms};

use super::{Agreement, PATTERNS_MAX, crosses, pattern_of, quoted};
use crate::error::CallError;
use crate::federation::{Site, registry, tenant_of};

impl Site {
    /// An invitation's terms, without what its site has stopped sharing since. It stays as it is if that site does not answer.
    pub(in crate::federation) async fn current_terms(&self, invitation: &Invitation) -> Option<Terms> {
        let mut terms = invitation.terms.clone()?;
        let inviter = Peer {
            fingerprint: invitation.fingerprint.clone(),
            addresses: invitation.addresses.clone(),
            ..Peer::default()
        };
        if !terms.can_be_asked {
            return Some(terms);
        }
        let Ok(answer) = Box::pin(waggle_federation::ask_for_terms(&inviter, &invitation.secret)).await else {
            terms.can_be_asked = false;
            return Some(terms);
        };
        let theirs = Sharing::from_rules(answer.rules.iter().filter_map(|rule| convert::rule_of(rule).ok()));
        terms.rules.retain(|rule| crosses(&theirs, &rule.pattern));
        terms.further_rules.retain(|rule| crosses(&theirs, &rule.pattern));
        terms.projects.retain(|project| crosses(&theirs, &project.name));
        terms.stored = answer.stored;
        if !terms.projects.is_empty() {
            terms.access = answer.access;
        }
        Some(terms)
    }

    /// What accepting an invitation would mean here.
    pub(in crate::federation) async fn show_terms(&self, accept: &Accept) -> Result<Offer, CallError> {
        let invitation = registry::decode_invitation(&accept.invitation)?;
        let mut offer = Offer {
            peer: invitation.inviter.clone(),
            ..Offer::default()
        };
        let Some(mut terms) = self.current_terms(&invitation).await else {
            return Ok(offer);
        };
        let agreement = self.check_offer(&offer.peer, &terms, accept).await?;
        let mut shared = self.preview_terms(&offer.peer, &agreement).await?;
        let agreed = self.under_terms(&offer.peer, &agreement);
        if terms.can_be_asked {
            terms.stored.retain(|planned| match planned.project.as_str() {
                ALL => agreed.of_team().receive,
                project => agreed.of_project(project).receive,
            });
            terms.memories = terms
                .stored
                .iter()
                .fold(0, |sum, planned| planned.memories.saturating_add(sum));
            terms.turns = terms
                .stored
                .iter()
                .fold(0, |sum, planned| planned.turns.saturating_add(sum));
        }
        let listing = self.plan_listing(&offer.peer, &agreement, &terms, accept).await?;
        shared.warnings.extend(agreement.warnings);
        shared.warnings.extend(listing.warnings);
        shared
            .warnings
            .extend(missing_entries(&terms.tenant, &listing.list, &agreed));
        offer.added_projects = listing.added;
        offer.shared = Some(shared);
        offer.terms = Some(terms);
        Ok(offer)
    }

    /// Checks an invitation's terms, and decides whether this site becomes the inviter's branch.
    pub(in crate::federation) async fn check_offer(
        &self,
        peer: &str,
        terms: &Terms,
        accept: &Accept,
    ) -> Result<Agreement, CallError> {
        let mut agreement = self.check_terms(terms, accept.without_names).await?;
        let directory = self.directory();
        let link = directory.sharing(&agreement.tenant, peer);
        agreement.role = link.role().filter(|_| directory.sites.peer(peer).is_some());
        if accept.without_projects {
            agreement.role.take_if(|role| *role == OfficeRole::Main);
        } else if terms.decides_projects {
            let warning = match link.main_office().filter(|main| *main != peer) {
                Some(main) => {
                    format!("this site follows the projects of {main}, so later changes at {peer} do not apply here")
                }
                None => {
                    agreement.role = Some(OfficeRole::Main);
                    format!(
                        "{peer} will decide the names, descriptions, and read-only and finished states of the projects that cross"
                    )
                }
            };
            agreement.warnings.push(warning);
        }
        Ok(agreement)
    }

    pub(super) async fn check_terms(&self, terms: &Terms, without_names: bool) -> Result<Agreement, CallError> {
        if !(1..=PATTERNS_MAX).contains(&(terms.rules.len() + terms.further_rules.len())) {
            return Err(CallError::invalid(
                "patterns",
                format!(
                    "an invitation's terms have 1 to {PATTERNS_MAX} patterns; list many projects below a prefix such as 'clients/*'"
                ),
            ));
        }
        let mut rules = Rules::new();
        for rule in terms.rules.iter().chain(&terms.further_rules) {
            let pattern = pattern_of(&rule.pattern)?;
            rules.insert(
                pattern,
                Share {
                    send: true,
                    receive: true,
                    turns: rule.turns,
                    transit: rule.transit,
                },
            );
        }
        let tenant = tenant_of(&terms.tenant)?;
        let id = tenant.clone();
        if self
            .engine
            .few_rows(ShardId::META, move |_, tables| typed::tenant_info(tables, &id))
            .await?
            .is_none()
        {
            let why = format!(
                "it shares the tenant '{tenant}', which this site does not have; a shared tenant has the same ID at both sites, so \
                 run `waggle tenant create --tenant-id {tenant}`, and accept again"
            );
            return Err(CallError::invalid("invitation", why));
        }
        Ok(Agreement {
            tenant,
            rules,
            without_names,
            warnings: Vec::new(),
            role: None,
            withdraws_offer: false,
            protects_read_only: false,
        })
    }
}

/// The commands that give this site's people the projects that accepting does not list.
fn missing_entries(tenant: &str, list: &List, agreed: &Sharing) -> Vec<String> {
    let mut warnings = Vec::new();
    let names = agreed
        .rules()
        .map(|(pattern, _)| pattern.to_string())
        .filter(|name| crosses(agreed, name));
    let unlisted =
        Vec::from_iter(names.filter(|name| ![ALL, "*", "default"].contains(&name.as_str()) && !list.admits(name)));
    if !unlisted.is_empty() {
        warnings.push(format!(
            "what people here write in some of these stays personal; run `waggle project add {} --tenant-id {tenant}`",
            Vec::from_iter(unlisted.iter().map(quoted)).join(" ")
        ));
    }
    warnings
}
