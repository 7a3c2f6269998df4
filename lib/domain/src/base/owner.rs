//! Projects that belong to one person, or to one end user of an application.

use std::fmt;
use std::str::FromStr;

use sha2::{Digest as _, Sha256};

/// In a call, stands for the caller's own personal project. Those are named `.personal/ID`.
pub const PERSONAL: &str = ".personal";
const USERS: &str = "users";
const PLAIN_ID_BYTES_MAX: usize = 48;

/// Identifies a person or a service inside a tenant: twenty hexadecimal digits.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PersonId(String);

impl PersonId {
    const DIGITS: usize = 20;

    /// The ID of whoever first appeared as this author. A sign-in therefore has the same ID at every site.
    pub fn derived(author: &str) -> Self {
        let digest = Sha256::digest(author);
        Self(hex::encode(&digest[..Self::DIGITS / 2]))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The name and key of the personal project.
    pub fn project(&self) -> String {
        format!("{PERSONAL}/{self}")
    }

    fn is_valid(text: &str) -> bool {
        text.len() == Self::DIGITS && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
    }
}

impl FromStr for PersonId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if Self::is_valid(text) {
            return Ok(Self(text.to_owned()));
        }
        Err(format!(
            "'{}' is not the ID of a person; see `waggle person list`",
            text.escape_debug()
        ))
    }
}

impl fmt::Display for PersonId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The ID in the key of a personal project, or of a project below one.
pub fn person_of(project_key: &str) -> Option<&str> {
    let id = project_key
        .strip_prefix(PERSONAL)?
        .strip_prefix('/')?
        .split('/')
        .next()?;
    PersonId::is_valid(id).then_some(id)
}

/// Whether a project key has the form `PROJECT/users/ID`.
pub fn is_end_user(project_key: &str) -> bool {
    let mut segments = project_key.rsplitn(3, '/').filter(|segment| !segment.is_empty());
    segments.nth(1) == Some(USERS) && segments.next().is_some()
}

/// Whether a project key has the form `PROJECT/users`, which names all end users of an application.
pub fn is_all_users(project_key: &str) -> bool {
    let application = project_key
        .strip_suffix(USERS)
        .and_then(|start| start.strip_suffix('/'));
    application.is_some_and(|name| !name.is_empty()) && !is_end_user(project_key) && person_of(project_key).is_none()
}

/// The project of an application's user, as the packages name it. Project names ignore case and allow few characters, so other IDs are
/// hashed.
pub fn user_project(application: &str, user_id: &str) -> String {
    let is_plain = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
    let prefix = end_user_prefix(application.trim());
    if user_id.len() <= PLAIN_ID_BYTES_MAX && user_id.bytes().all(is_plain) {
        return format!("{prefix}{user_id}");
    }
    let digest = Sha256::digest(user_id);
    format!("{prefix}h.{}", hex::encode(&digest[..16]))
}

/// The `PROJECT/users` above an end user's project.
pub fn all_users_of(end_user_key: &str) -> &str {
    end_user_key.rsplit_once('/').map_or(end_user_key, |(all, _)| all)
}

/// What the project keys of an application's end users start with.
pub fn end_user_prefix(project_key: &str) -> String {
    format!("{project_key}/{USERS}/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_forms_have_an_owner() {
        let ana = PersonId::derived("key:a");
        assert_eq!(person_of(&ana.project()), Some(ana.as_str()));
        assert_eq!(person_of(&format!("{}/tax return", ana.project())), Some(ana.as_str()));
        for shared in [
            "",
            ".personal",
            ".personal/ana",
            "users/ana",
            "/users/ana",
            "shop/users/",
            "shop/users/a/b",
        ] {
            assert_eq!((person_of(shared), is_end_user(shared)), (None, false), "{shared}");
        }
        assert!(is_end_user("shop/users/ana") && is_end_user("eu/corner shop/users/users"));
    }
}
