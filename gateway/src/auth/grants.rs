//! Combines the grants of one user. Each grant opens its namespaces for its own scopes only, so what a caller may reach depends
//! on the scope that a call needs.

use std::borrow::Cow;

use waggle_domain::cluster::meta::KeyScopes;
use waggle_domain::governance::permissions::Permissions;

use super::Caller;

const SCOPES: [KeyScopes; 4] = [
    KeyScopes::GRAPH_READ,
    KeyScopes::GRAPH_WRITE,
    KeyScopes::ADMIN_READ,
    KeyScopes::ADMIN_WRITE,
];

impl Caller {
    /// Takes the matching grants. Outside of a call that needs a scope, the caller reaches what its first scope does.
    pub(super) fn with_grants(mut self, grants: Vec<(KeyScopes, Option<Permissions>)>) -> Self {
        self.grants = grants;
        let reaches: Vec<Option<Permissions>> = self.each_scope().map(|scope| self.reach(scope)).collect();
        self.permissions = reaches.first().cloned().flatten();
        if reaches.iter().all(|reach| *reach == self.permissions) {
            self.grants.clear();
        }
        self
    }

    fn each_scope(&self) -> impl Iterator<Item = KeyScopes> {
        SCOPES.into_iter().filter(|scope| self.scopes.contains(*scope))
    }

    /// The union of the grants that give a scope. `None`: every namespace.
    fn reach(&self, scope: KeyScopes) -> Option<Permissions> {
        let mut giving = self.grants.iter().filter(|(scopes, _)| scopes.contains(scope));
        giving.try_fold(Permissions::everywhere([]), |all, (_, rules)| {
            Some(all.union(rules.as_ref()?))
        })
    }

    /// The caller of a call that needs these scopes. It keeps another scope only if that reaches at least as far: otherwise an
    /// administrator could create a key that reads everything, because some other grant lets them read a little.
    pub(crate) fn for_scopes(&self, needed: KeyScopes) -> Cow<'_, Self> {
        if self.grants.is_empty() || needed == KeyScopes::default() || !self.scopes.contains(needed) {
            return Cow::Borrowed(self);
        }
        let mut used = self.each_scope().filter(|scope| needed.contains(*scope));
        let permissions = used.find_map(|scope| self.reach(scope));
        let kept = self
            .each_scope()
            .filter(|scope| match (self.reach(*scope), &permissions) {
                (None, _) => true,
                (Some(reach), Some(permissions)) => reach.includes(permissions),
                (Some(_), None) => false,
            });
        // A read writes nowhere. To it, `graph:write` only means that an export may keep its secrets.
        let is_read = needed == KeyScopes::GRAPH_READ;
        let unredacted = self
            .each_scope()
            .filter(|scope| is_read && *scope == KeyScopes::GRAPH_WRITE);
        Cow::Owned(Self {
            scopes: kept.chain(unredacted).fold(needed, KeyScopes::with),
            permissions,
            grants: Vec::new(),
            ..self.clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use waggle_config::checked::access::Grant;

    use super::*;

    /// What a user with these grants has in a call that needs `needed`.
    fn view(grants: &[&str], needed: KeyScopes) -> String {
        let grants: Vec<Grant> = grants
            .iter()
            .map(|text| format!("g -> acme {text}").parse().unwrap())
            .collect();
        let mut caller = Caller::for_upkeep("acme".parse().unwrap());
        caller.scopes = grants
            .iter()
            .map(|grant| grant.scopes)
            .fold(KeyScopes::default(), KeyScopes::with);
        let caller = caller.with_grants(
            grants
                .into_iter()
                .map(|grant| (grant.scopes, grant.permissions))
                .collect(),
        );
        let view = caller.for_scopes(needed);
        let rules = view
            .permissions
            .as_ref()
            .map_or("*".to_owned(), |rules| rules.words().join(" "));
        format!("{} | {rules}", view.scopes.words().join(" "))
    }

    #[test]
    fn a_user_gets_exactly_the_union_of_the_grants() {
        let (legal, pay) = ("graph:read read=legal", "graph:read graph:write write=pay/*");
        let [read, write, _, admin] = SCOPES;
        for (grants, needed, expected) in [
            (["graph:write", legal], read, "graph:read graph:write | read=legal"),
            (["graph:write", legal], write, "graph:write | *"),
            (["admin:write", legal], admin, "admin:write | *"),
            (["admin:write", legal], read, "graph:read admin:write | read=legal"),
            (
                ["admin:write", pay],
                write.with(admin),
                "graph:read graph:write admin:write | write=pay/*",
            ),
            (["graph:read", legal], read, "graph:read | *"),
            (["graph:read", pay], read, "graph:read graph:write | *"),
            (["graph:read", pay], write, "graph:read graph:write | write=pay/*"),
            ([pay, legal], read, "graph:read graph:write | read=legal write=pay/*"),
            (
                ["graph:write write=pay/*", legal],
                read,
                "graph:read graph:write | read=legal",
            ),
        ] {
            assert_eq!(view(&grants, needed), expected, "{grants:?}");
        }
    }
}
