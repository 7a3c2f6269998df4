//! Sends changes of projects as one request, and asks before anything opens or joins.

use anyhow::Result;
use serde::Deserialize;
use serde_json::{Value, json};

use super::listing::{Named, PATH, Project, names};
use crate::client::Client;
use crate::failure::{self, Failure};
use crate::output::{agrees, decode, print_error};

/// The response of any route that changes projects. It is about one `project`, or has `changes`.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Changed {
    project: Option<Project>,
    changes: Vec<Changed>,
    opened: Option<History>,
    writers_losing_access: Vec<Named>,
    sites: Vec<String>,
    reached: Vec<String>,
    missed: Vec<String>,
    pub(super) joined: Vec<String>,
    pub(super) warnings: Vec<String>,
}

#[derive(Deserialize)]
struct History {
    memories: u64,
    turns: u64,
}

impl Changed {
    fn each(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.changes)
    }

    /// The recent writers whom any of the changes locks out.
    pub(super) fn losers(&self) -> impl Iterator<Item = String> {
        let all = self.each().map(|one| &one.writers_losing_access);
        all.filter(|writers| !writers.is_empty()).map(|writers| names(writers))
    }

    pub(super) fn to_text(&self) -> String {
        let mut text = Vec::from_iter(self.changes.iter().map(Self::to_text)).join("\n");
        if let Some(project) = &self.project {
            text += &project.to_text();
            if !self.writers_losing_access.is_empty() {
                let lost = if project.access == "restricted" {
                    "read or write"
                } else {
                    "write"
                };
                let writers = names(&self.writers_losing_access);
                text += &format!("These recent writers can no longer {lost} there: {writers}.\n");
            }
        }
        if !self.reached.is_empty() {
            text += &format!(
                "These projects below it have changed too: {}.\n",
                self.reached.join(", ")
            );
        }
        if !self.missed.is_empty() {
            text += &format!(
                "These have their own access or members, so not all of this applies to them: {}. See `waggle project members NAME`.\n",
                self.missed.join(", ")
            );
        }
        if !self.sites.is_empty() {
            let is_opened = self.each().any(|one| one.opened.is_some());
            let verb = if is_opened { "now crosses" } else { "does not cross" };
            text += &format!("It {verb} to {}.\n", self.sites.join(", "));
        }
        for warning in &self.warnings {
            print_error(&format!("note: {warning}"));
        }
        text
    }

    /// Shows what would open or join, and asks. Returns whether there was anything to confirm.
    fn confirm(&self) -> Result<bool> {
        let mut opens = false;
        for one in self.each() {
            if let Some((History { memories, turns }, project)) = one.opened.as_ref().zip(one.project.as_ref()) {
                opens = true;
                let name = project.shown();
                print_error(&format!(
                    "Everybody could then read the whole history of {name:?} (memories: {memories}, messages: {turns})."
                ));
            }
        }
        if opens && !self.sites.is_empty() {
            print_error(&format!("It would also cross to {}.", self.sites.join(", ")));
        }
        let asks_to_join = !self.joined.is_empty();
        for name in &self.joined {
            print_error(&format!("{name:?} is in use, so the two projects would become one."));
        }
        if (opens || asks_to_join) && !agrees("Go on? [y/N] ") {
            return Err(unconfirmed(if opens { "opened" } else { "renamed" }));
        }
        Ok(opens || !self.joined.is_empty())
    }
}

pub(super) fn unconfirmed(what: &str) -> anyhow::Error {
    let failure = Failure::new(failure::USAGE, format!("nothing was {what}"));
    failure.next("answer the question at a terminal, or pass --yes").into()
}

/// Posts a change. If the gateway wants it confirmed, this shows why and asks.
pub(super) fn post(client: &Client, path: &str, mut body: Value, is_confirmed: bool) -> Result<Value> {
    body["confirm"] = json!(is_confirmed);
    match client.post(path, &body) {
        Err(error) if Failure::from_error(&error).code.as_deref() == Some("confirm_required") => {}
        done => return done,
    }
    body["dry_run"] = json!(true);
    body["confirm"] = json!(decode::<Changed>(&client.post(path, &body)?)?.confirm()?);
    body["dry_run"] = json!(false);
    client.post(path, &body)
}

/// Makes all changes or none.
pub(super) fn send(client: &Client, tenant: &str, changes: &[Value], is_confirmed: bool) -> Result<Value> {
    let path = format!("{PATH}?tenant_id={tenant}");
    post(client, &path, json!({"changes": changes}), is_confirmed)
}
