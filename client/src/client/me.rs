//! Whose credential a client has.

use anyhow::{Result, ensure};
use waggle_domain::base::owner::{PersonId, person_of};
use waggle_domain::base::scope::name_key;
use waggle_domain::governance::repositories::personal_project;

use super::Client;
use crate::failure::{self, Failure};
use crate::output::decode;
use crate::responses::Me;

impl Client {
    /// Empty from a gateway of release 0.1.
    pub(crate) fn me(&self) -> Result<Me> {
        let me: Me = match self.get("/api/me") {
            Err(error) if Failure::from_error(&error).code.as_deref() == Some("not_found") => return Ok(Me::default()),
            response => decode(&response?)?,
        };
        // A proxy's page must not pass for "no personal memory", or private words would go to a shared project.
        ensure!(
            !me.author.is_empty(),
            Failure::new(failure::GENERAL, "/api/me did not respond as a gateway does")
        );
        Ok(me)
    }

    /// Where a conversation belongs that has only a folder's name. Without personal memory, that is still the project. So it is for
    /// a work tree whose name the tenant has listed.
    pub(crate) fn personal_project_or(&self, folder: &str, is_work_tree: bool) -> Result<String> {
        let me = self.me()?;
        let aliased = me.repository_aliases.iter().flat_map(|alias| alias.split('='));
        let mut listed = me.repositories.iter().flatten().map(String::as_str).chain(aliased);
        let person = me
            .personal_project
            .as_deref()
            .and_then(person_of)
            .and_then(|id| id.parse::<PersonId>().ok());
        Ok(match person {
            Some(person) if !is_work_tree => person.project(),
            Some(person) if !listed.any(|name| name_key(name) == name_key(folder)) => personal_project(&person, folder),
            _ => folder.to_owned(),
        })
    }
}

impl Me {
    /// Whether a project lies at or below a restricted name.
    pub(crate) fn restricts(&self, project: &str) -> bool {
        let below = format!("{}/", name_key(project));
        self.restricted_projects
            .iter()
            .any(|name| below.starts_with(&format!("{}/", name_key(name))))
    }
}
