//! `site share` and `site unshare`. A rule for a renamed project is set under each name that matters.

use waggle_domain::base::id::TenantId;
use waggle_domain::federation::{Share, Sharing};
use waggle_domain::governance::policy::Pattern;
use waggle_federation::convert;
use waggle_proto::wire::site::{self, Shared, Unshare};

use super::Site;
use crate::error::CallError;

fn rule_of(sharing: &Sharing, pattern: &Pattern) -> Option<Share> {
    let found = sharing.rules().find(|(known, _)| *known == pattern);
    found.map(|(_, share)| share)
}

/// `care/*` for `care`, and the reverse. Both stand for one rule under the project's other names.
pub(super) fn sibling(pattern: &Pattern) -> Pattern {
    let text = pattern.to_string();
    Pattern::from_stored(match text.strip_suffix("/*") {
        Some(name) => name.to_owned(),
        None => format!("{text}/*"),
    })
}

pub(super) fn is_wide(pattern: &Pattern) -> bool {
    pattern.to_string().ends_with('*')
}

fn other_names_warning(patterns: &[Pattern]) -> Option<String> {
    let others = Vec::from_iter(patterns.iter().skip(1).map(|pattern| format!("'{pattern}'")));
    (!others.is_empty()).then(|| {
        format!(
            "this also applies to {}, because that is the same project",
            others.join(" and ")
        )
    })
}

impl Site {
    /// The given pattern comes first. `has_rule` tells whether an earlier command has set the same rule under a name.
    pub(super) async fn rule_names(
        &self,
        tenant: &TenantId,
        pattern: &Pattern,
        has_rule: impl Fn(&Pattern) -> bool,
    ) -> Result<Vec<Pattern>, CallError> {
        let projects = self.projects(tenant).await?;
        let all = projects.list().rule_names(pattern, |_| true);
        if all.len() == 1 {
            return Ok(all);
        }
        // A rule must be changeable while the tenant's data cannot be read, and then goes under every name.
        let Ok(in_use) = self.stored_projects(tenant).await else {
            return Ok(all);
        };
        let matters = |key: &str| in_use.contains_key(key) || has_rule(&Pattern::from_stored(key.to_owned()));
        Ok(projects.list().rule_names(pattern, matters))
    }

    pub(super) async fn share(&self, peer: &str, by: &str, share: site::Share) -> Result<Shared, CallError> {
        let given = convert::rule_of(&share.rule.unwrap_or_default());
        let (pattern, rule) = given.map_err(|why| CallError::invalid("pattern", why))?;
        let tenant = self.tenant(&share.tenant).await?;
        self.check_shareable(&tenant, &pattern, rule.send || rule.receive)?;
        let before = self.directory().sharing(&tenant, peer);
        let has_rule = |name: &Pattern| rule_of(&before, name).is_some();
        // A limit on another of its names would narrow this rule again.
        let is_limited = |name: &Pattern| {
            before
                .rule_for_name(&name.to_string())
                .is_some_and(|own| rule.bits() & !own.bits() != 0)
        };
        let matters = |name: &Pattern| has_rule(name) || (!is_wide(&pattern) && is_limited(name));
        let mut patterns = self.rule_names(&tenant, &pattern, matters).await?;
        // `care/*` neither overrules the rule of `care` itself, nor lifts an exclusion under another of its names.
        let is_excluded = |name: &Pattern| rule_of(&before, name).is_some_and(|own| !own.send && !own.receive);
        if is_wide(&pattern) {
            patterns.retain(|name| *name == pattern || !(is_excluded(name) || has_rule(&sibling(&pattern))));
        }

        let set = |sharing: &mut Sharing| {
            for name in &patterns {
                if share.is_default_direction {
                    sharing.add_by_default(name.clone(), rule);
                } else {
                    sharing.add(name.clone(), rule);
                }
            }
        };
        let mut after = before.clone();
        set(&mut after);
        let mut shared = self.change_rules(&tenant, peer, by, share.dry_run, set).await?;
        shared.warnings.extend(other_names_warning(&patterns));
        let is_only_sent =
            |(name, own): (&Pattern, Share)| own.send && !own.receive && rule_of(&before, name) != Some(own);
        if share.is_default_direction && after.rules().any(is_only_sent) {
            shared.warnings.push(format!(
                "a read-only project is only sent, because anybody at {peer} could change it; --direction both allows that"
            ));
        }
        if rule.send || rule.receive {
            let missing = self.missing_transit(&tenant, peer, &after, &patterns);
            shared
                .warnings
                .extend(missing.advice(&self.directory().sites.name, peer));
            shared
                .warnings
                .extend(self.missing_at_peer(&tenant, peer, &after, &patterns).await);
        }
        Ok(shared)
    }

    pub(super) async fn unshare(&self, peer: &str, by: &str, unshare: Unshare) -> Result<Shared, CallError> {
        let pattern = Pattern::of_any_project(&unshare.pattern).map_err(|why| CallError::invalid("pattern", why))?;
        let tenant = self.tenant(&unshare.tenant).await?;
        let before = self.directory().sharing(&tenant, peer);
        let mut patterns = self.projects(&tenant).await?.list().rule_names(&pattern, |_| true);
        // `care/*` takes along only the rule that was set with it.
        patterns.retain(|name| !is_wide(&pattern) || rule_of(&before, name) == rule_of(&before, &pattern));
        patterns.retain(|name| *name == pattern || before.covering(name).is_some());
        // `care/*` leaves the rule of `care` itself, also under the project's other names.
        if is_wide(&pattern) && rule_of(&before, &sibling(&pattern)).is_some() {
            patterns.truncate(1);
        }
        // Removing the rule would let a wider one, or the next invitation, share the project again.
        let remove = |sharing: &mut Sharing| {
            for name in &patterns {
                sharing.add(name.clone(), Share::default());
            }
        };
        let mut shared = self.change_rules(&tenant, peer, by, false, remove).await?;
        shared.warnings.extend(other_names_warning(&patterns));
        Ok(shared)
    }
}
