//! Keeps restricted projects out of share rules.

use waggle_domain::base::id::TenantId;
use waggle_domain::federation::{Share, Sharing};
use waggle_domain::governance::policy::Pattern;

use super::Site;
use crate::error::CallError;

/// Names the restricted projects that a link's rules would otherwise cover.
pub(super) fn exclusion_warning(sharing: &Sharing) -> Option<String> {
    let mut names = Vec::new();
    for (key, entry) in sharing.entries().iter() {
        if sharing.excludes(key) && sharing.by_rules_at(key) != Share::default() {
            names.push(format!("{:?}", entry.name));
        }
    }
    let names = Some(names.join(", ")).filter(|names| !names.is_empty())?;
    Some(format!("restricted projects cross under no rule: {names}"))
}

impl Site {
    /// Whether a pattern names a restricted project, or lies within one.
    pub(super) fn is_restricted(&self, tenant: &TenantId, pattern: &Pattern) -> bool {
        let text = pattern.to_string();
        let sharing = self.directory().sharing(tenant, "");
        sharing.excludes(text.strip_suffix("/*").unwrap_or(&text))
    }

    /// `crosses` is false for an exclusion.
    pub(super) fn check_shareable(&self, tenant: &TenantId, pattern: &Pattern, crosses: bool) -> Result<(), CallError> {
        if crosses && self.is_restricted(tenant, pattern) {
            let why = format!(
                "only members read '{pattern}', so it stays at this site; invite its members from other offices here"
            );
            return Err(CallError::invalid("pattern", why));
        }
        Ok(())
    }
}
