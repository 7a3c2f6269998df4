//! A second site, which is a branch of the first and shares two projects with their conversations.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_tests::company::text;
use waggle_tests::site::eventually;

use crate::history::{History, applies_if, site_of};
use crate::model::{ADMIN, CONTESTED, CROSSING, Fate, PATTERN, Statement};
use crate::step::Step;

/// The name by which each site knows the other.
const PEERS: [&str; 2] = ["b", "a"];

impl History {
    pub(crate) fn join_sites(&self) -> Result<()> {
        let [main, branch] = [self.servers.site(0)?, self.servers.site(1)?];
        // The invitation shares what is listed.
        let list =
            |names: &[&str]| self.administer(0, "PUT /api/admin/team/repositories", &json!({"repositories": names}));
        list(&CROSSING)?;
        let invited = self
            .servers
            .wait(main.run("invite b --as a --team --turns --tenant-id dev"))?;
        let accept = format!("accept {} --yes", text(&invited, "/invitation"));
        self.servers.wait(branch.run(&accept))?;
        list(&[CROSSING[0], CROSSING[1], PATTERN]).map(drop)
    }

    /// The model has one set of rules, so it follows no change of which the second site would hear only after an outage.
    pub(crate) fn is_agreed_at_once(&self, project: &str) -> bool {
        self.outage.is_none() || !CROSSING.contains(&project)
    }

    /// Whether a wording or a moved copy is newer than the loss of the link, so that only one site has it.
    pub(crate) fn is_from_this_outage(&self, statement: &Statement) -> bool {
        let digits = statement.name.split(|letter: char| !letter.is_ascii_digit()).next();
        let made_in = digits.and_then(|digits| digits.parse().ok()).unwrap_or(0);
        self.outage.is_some() && self.outages.last().is_some_and(|steps| steps.contains(&made_in))
    }

    /// A branch asks for its main office's decisions every few seconds.
    fn await_branch(&self) -> Result<()> {
        let operators = [self.servers.operator(0)?, self.servers.operator(1)?];
        self.servers.wait(eventually(async || {
            for project in CROSSING {
                let mut states = Vec::new();
                for operator in &operators {
                    let found = operator
                        .get(&format!("/api/admin/projects?tenant_id=dev&name={project}"))
                        .await?;
                    states.push(["access", "finished", "shown_name"].map(|field| found["projects"][0][field].clone()));
                }
                ensure!(
                    states[0] == states[1],
                    "the branch does not follow in {project}: {states:?}"
                );
            }
            Ok(())
        }))
    }

    /// Waits until both sites have everything. During an outage, it notes what both have changed.
    pub(crate) fn after_step_at_a_site(&mut self, step: &Step) -> Result<()> {
        let Some(changes) = &mut self.outage else {
            // What arrives may cause an answer, such as a conflict.
            for site in [0, 1, 0] {
                self.servers.wait(self.servers.site(site)?.delivered_to(PEERS[site]))?;
            }
            return self.await_branch();
        };
        // The moved note keeps the text that its site knew. The other site's correction arrives beside it, as a conflict.
        let is_concerned = |one: &Statement| one.steps.contains(&step.number);
        let is_copy = |one: &Statement| is_concerned(one) && one.name.contains('.');
        if self.model.statements.iter().any(is_copy) {
            let why = "it was moved without knowing of the other site's correction, so both texts are shown";
            self.model
                .change(is_concerned, |one| one.doubt_marks(&[Fate::Reworded, Fate::Ended], why));
        }
        // A move changes no text, so it contests nothing, unless it brings a note that the other site never had.
        let is_local = |one: &Statement| is_concerned(one) && !CROSSING.contains(&one.home);
        if step.operation.name == "move" && !self.model.statements.iter().any(is_local) {
            return Ok(());
        }
        let site = match step.operation.name {
            "undo" | "finish" => None,
            "clear_project" => Some(site_of(ADMIN)),
            _ => Some(site_of(step.who)),
        };
        let mut contested = BTreeSet::new();
        for statement in self
            .model
            .statements
            .iter()
            .filter(|one| one.steps.contains(&step.number))
        {
            let sites = changes.entry(statement.word.clone()).or_default();
            sites.extend(site.map_or(0..2, |site| site..site + 1));
            if sites.len() > 1 {
                contested.insert(statement.word.clone());
            }
        }
        let all = self.model.statements.iter().filter(|one| contested.contains(&one.word));
        let items = BTreeSet::from_iter(all.map(|one| one.item.clone()));
        let is_contested =
            |one: &Statement| items.contains(&one.item) || one.steps.contains(&step.number) && !items.is_empty();
        let fates = [Fate::Reworded, Fate::Ended, Fate::Hidden, Fate::Deleted, Fate::Cleared];
        self.model
            .change(is_contested, |one| one.doubt_marks(&fates, CONTESTED));
        self.model.mark(is_contested, Fate::Deleted, Some(CONTESTED));
        Ok(())
    }
}

pub(super) fn disconnect(history: &mut History, _: &Step) -> Result<()> {
    applies_if(history.has_second_site() && history.outage.is_none())?;
    history.servers.wait(history.servers.site(0)?.run("pause b"))?;
    history.outage = Some(BTreeMap::new());
    history.outages.push(history.model.step..u32::MAX);
    Ok(())
}

pub(super) fn reconnect(history: &mut History, _: &Step) -> Result<()> {
    applies_if(history.outage.is_some())?;
    history.servers.wait(history.servers.site(0)?.run("resume b"))?;
    history.outage = None;
    if let Some(steps) = history.outages.last_mut() {
        steps.end = history.model.step;
    }
    Ok(())
}
