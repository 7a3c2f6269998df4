//! A scope as a filter.

use waggle_domain::base::scope::Scope;
use waggle_domain::graph::memory::Memory;
use waggle_domain::state::tables::typed::TenantRows;

/// A scope of which every given field filters.
pub struct Wanted {
    project_key: String,
    agent_key: String,
    session: String,
}

impl Wanted {
    pub fn new(scope: &Scope) -> Self {
        Self {
            project_key: scope.project_key(),
            agent_key: scope.agent_key(),
            session: scope.session_id.clone(),
        }
    }

    /// Whether one scope is the wanted one.
    pub fn has(&self, scope: &Scope) -> bool {
        (self.project_key.is_empty() || scope.project_key() == self.project_key) && self.has_voice(scope)
    }

    /// Whether agent and session are the wanted ones.
    fn has_voice(&self, scope: &Scope) -> bool {
        (self.agent_key.is_empty() || scope.agent_key() == self.agent_key)
            && (self.session.is_empty() || scope.session_id == self.session)
    }

    /// Whether a memory belongs to the wanted scope: it belongs to every agent and session of its evidence.
    pub fn has_memory(&self, rows: TenantRows<'_>, memory: &Memory) -> bool {
        if !self.project_key.is_empty() && memory.scope.project_key() != self.project_key {
            return false;
        }
        self.has_voice(&memory.scope)
            || rows
                .evidence_of(memory, Memory::EVIDENCE_KEPT_MAX as usize)
                .iter()
                .any(|(_, evidence)| self.has_voice(&evidence.scope))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_given_field_filters_and_names_compare_without_case() {
        let scope = |project: &str, agent: &str, session: &str| Scope {
            project: project.to_owned(),
            agent_id: agent.to_owned(),
            session_id: session.to_owned(),
        };
        let stored = scope("Shop", "Coder", "s1");
        for (wanted, has) in [
            (scope("", "", ""), true),
            (scope(" shop", "", ""), true),
            (scope("shop", "CODER", "s1"), true),
            (scope("shop", "", "S1"), false),
            (scope("shop", "other", ""), false),
            (scope("bank", "", ""), false),
        ] {
            assert_eq!(Wanted::new(&wanted).has(&stored), has, "{wanted:?}");
        }
        assert!(
            !Wanted::new(&scope("shop", "", "")).has(&scope("", "", "")),
            "tenant-wide is another scope"
        );
    }
}
