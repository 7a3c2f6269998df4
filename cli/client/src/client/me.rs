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
    pub(crate) fn me(&self) -> Result<Me> {
        let me: Me = decode(&self.get("/api/me")?)?;
        // A proxy's page must not pass for "no personal memory", or private words would go to a shared project.
        ensure!(
            !me.author.is_empty(),
            Failure::new(failure::GENERAL, "/api/me did not respond as a gateway does")
        );
        Ok(me)
    }

    pub(crate) fn personal_project_or(&self, folder: &str, is_work_tree: bool) -> Result<String> {
        self.me()?.project_of_folder(folder, is_work_tree)
    }
}

impl Me {
    /// Where a conversation belongs that has only a folder's name. For a work tree whose name the tenant has listed, that is the project.
    /// Any other needs personal memory.
    pub(crate) fn project_of_folder(&self, folder: &str, is_work_tree: bool) -> Result<String> {
        let aliased = self.repository_aliases.iter().flat_map(|alias| alias.split('='));
        let mut listed = self.repositories.iter().map(String::as_str).chain(aliased);
        let person = self
            .personal_project
            .as_deref()
            .and_then(person_of)
            .and_then(|id| id.parse::<PersonId>().ok());
        Ok(match person {
            Some(person) if !is_work_tree => person.project(),
            Some(person) if !listed.any(|name| name_key(name) == name_key(folder)) => personal_project(&person, folder),
            None if !crate::sharing::is_listed(self, folder, is_work_tree) => return Err(not_listed().into()),
            _ => folder.to_owned(),
        })
    }
    /// Whether a project lies at or below a restricted name.
    pub(crate) fn restricts(&self, project: &str) -> bool {
        let below = format!("{}/", name_key(project));
        self.restricted_projects
            .iter()
            .any(|name| below.starts_with(&format!("{}/", name_key(name))))
    }
}

fn not_listed() -> Failure {
    let what = "this folder is no shared repository, and the key has no personal memory to keep its conversations in";
    Failure::new(failure::USAGE, what)
        .next("name a project with --project, or if the key is yours alone, run `waggle whoami --claim`")
}
