//! Namespace permissions on the wire.

use waggle_domain::cluster::meta::KeyScopes;
use waggle_domain::governance::permissions::Permissions;

use super::BadField;
use super::generated::{KeyInfo, KeyRestriction, NamespacePermissions};

impl From<&Permissions> for NamespacePermissions {
    fn from(permissions: &Permissions) -> Self {
        Self {
            rules: permissions.words(),
        }
    }
}

impl NamespacePermissions {
    /// Fails on a right that this release does not know.
    pub fn read(&self) -> Result<Permissions, BadField> {
        read(&self.rules)
    }
}

impl KeyInfo {
    /// Sets what the key may do. The scopes of a restricted key travel beside its rules, so a release that does not know
    /// the rules sees a key without scopes.
    pub fn granting(self, scopes: KeyScopes, permissions: Option<&Permissions>) -> Self {
        let scopes = u32::from(scopes.bits());
        Self {
            scopes: if permissions.is_some() { 0 } else { scopes },
            restriction: permissions.map(|permissions| KeyRestriction {
                scopes,
                rules: permissions.words(),
            }),
            ..self
        }
    }

    /// The key's scopes, whether it is restricted or not.
    pub fn granted_scopes(&self) -> KeyScopes {
        let bits = self.restriction.as_ref().map_or(self.scopes, |inner| inner.scopes);
        KeyScopes::from_bits(u8::try_from(bits & 0xff).unwrap_or(0))
    }

    /// None for an unrestricted key.
    pub fn permissions(&self) -> Result<Option<Permissions>, BadField> {
        self.restriction.as_ref().map(|inner| read(&inner.rules)).transpose()
    }
}

fn read(rules: &[String]) -> Result<Permissions, BadField> {
    Permissions::from_stored(rules).map_err(|why| BadField::new("permissions", why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_without_permissions_sees_a_restricted_key_without_scopes() {
        let permissions = Permissions::parse(&["read=team/*"]).expect("a rule");
        let mut key = KeyInfo::default().granting(KeyScopes::ALL, Some(&permissions));
        assert_eq!(key.granted_scopes(), KeyScopes::ALL);
        assert_eq!(key.permissions(), Ok(Some(permissions)));
        key.restriction = None;
        assert_eq!(key.granted_scopes(), KeyScopes::default());
    }
}
