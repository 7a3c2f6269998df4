//! The argument `user_id`, with which a call or a transcript names an application's user.

use serde_json::Value;
use waggle_domain::base::owner::{all_users_of, is_all_users, is_end_user, user_project};
use waggle_domain::base::scope::{Scope, name_key};

use crate::handoff::Problem;

pub const FIELD: &str = "user_id";

/// The ID of a user as the application gave it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserId(String);

impl UserId {
    /// A null or an empty ID is refused. All users without an ID would share one memory, or write to the team's.
    pub fn read(value: &Value) -> Result<Self, Problem> {
        match value {
            Value::String(text) if !text.is_empty() => Ok(Self(text.clone())),
            Value::Number(number) if !number.is_f64() => Ok(Self(number.to_string())),
            _ => Err(Problem::new(
                None,
                FIELD,
                "must be a text that is not empty, or an integer",
            )),
        }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The user's project. `given` is the application's project, or already that of this user.
    pub fn project_in(&self, given: &str) -> Result<String, Problem> {
        let refused = |why: &str| Err(Problem::new(None, FIELD, why));
        let given = given.trim();
        let key = name_key(given);
        if is_end_user(&key) {
            let (application, _) = all_users_of(given).rsplit_once('/').unwrap_or_default();
            if name_key(&user_project(application, &self.0)) != key {
                return refused("names another user than 'project' or the header Waggle-User does");
            }
            return Ok(given.to_owned());
        }
        if key.is_empty() || key.starts_with('.') || is_all_users(&key) {
            return refused("needs the application's project beside it, as in \"project\": \"shop\"");
        }
        let project = user_project(given, &self.0);
        if project.len() > Scope::FIELD_BYTES_MAX {
            return refused("does not fit beside so long a project name");
        }
        Ok(project)
    }

    /// If the ID is hashed in the user's project, the name that a caller would have built by hand.
    pub fn unhashed(&self, project: &str) -> Option<String> {
        let name = format!("{}/{}", all_users_of(project), self.0);
        (name_key(&name) != name_key(project) && name.len() <= Scope::FIELD_BYTES_MAX).then_some(name)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn project(given: &str, id: &Value) -> Option<String> {
        UserId::read(id).ok()?.project_in(given).ok()
    }

    #[test]
    fn a_user_has_the_project_that_the_packages_give() {
        assert_eq!(project(" shop ", &json!("ida")).unwrap(), "shop/users/ida");
        assert_eq!(project("shop", &json!(4711)).unwrap(), "shop/users/4711");
        assert_eq!(project("Shop/users/ida", &json!("ida")).unwrap(), "Shop/users/ida");
        assert_eq!(
            project("shop", &json!("A")).unwrap(),
            "shop/users/h.559aead08264d5795d3909718cdd05ab"
        );
    }

    #[test]
    fn a_missing_or_a_second_user_is_refused() {
        for id in [json!(null), json!(""), json!(true), json!(1.5), json!(["ida"])] {
            assert_eq!(project("shop", &id), None, "{id}");
        }
        for given in ["", ".all", ".personal", "shop/users", "shop/users/otto"] {
            assert_eq!(project(given, &json!("ida")), None, "{given}");
        }
    }
}
