//! A company on real servers, beside its model.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_chaos::dice::Dice;
use waggle_tests::company::{ALL, Caller, text};

use crate::model::{ADMIN, CROSSING, Fate, Form, Home, Model, PATTERN, REMOTE, SERVICE, Statement, Who, is_personal};
use crate::operations::conversations::Conversation;
use crate::operations::sources::Folder;
use crate::servers::{Refused, Servers};
use crate::step::{CALLERS, Step};

/// The step makes no sense here, as after shrinking has left out the one that made its target.
#[derive(Debug)]
pub(crate) struct DoesNotApply;

impl std::fmt::Display for DoesNotApply {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("the step does not apply")
    }
}

/// The model does not permit the step. Any other refusal fails the run.
#[derive(Debug)]
pub(crate) struct Forbidden(pub &'static str);

impl std::fmt::Display for Forbidden {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(self.0)
    }
}

/// Ends a step that the manual lets the product refuse, if the product did so.
pub(crate) fn may_be_refused<T>(result: Result<T>, is_allowed: bool, why: &'static str) -> Result<T> {
    match result {
        Err(error) if is_allowed && error.is::<Refused>() => Err(error.context(Forbidden(why))),
        other => other,
    }
}

pub(crate) fn applies_if(condition: bool) -> Result<()> {
    ensure!(condition, DoesNotApply);
    Ok(())
}

pub(crate) enum Outcome {
    Done,
    Refused(String),
    DoesNotApply,
}

pub(crate) struct History {
    pub servers: Servers,
    pub model: Model,
    pub tenant: String,
    pub callers: BTreeMap<Who, Caller>,
    /// The arguments `reason` and `request` are left out for a release that lacks them.
    pub takes_quotes: bool,
    /// The project that has a redaction rule.
    pub masked: Option<Home>,
    /// The present names of the projects that were ever renamed.
    pub renamed: BTreeMap<Home, String>,
    /// The two projects of `CROSSING` have become the first.
    pub is_joined: bool,
    /// Those that are not yet recorded, by the step that began them.
    pub conversations: BTreeMap<u32, Conversation>,
    /// Who removed something and its batch in the trash, by the step.
    pub batches: BTreeMap<u32, (Who, u64)>,
    pub folders: BTreeMap<Home, Folder>,
    pub export: Option<(Who, String)>,
    pub backup: Option<Model>,
    /// While the link is down: the sites that have changed each word.
    pub outage: Option<BTreeMap<String, BTreeSet<usize>>>,
    /// The steps of each outage. One that goes on ends at `u32::MAX`.
    pub outages: Vec<Range<u32>>,
    /// The notes that were looked up, the latest last.
    pub handled: Vec<String>,
}

pub(crate) fn site_of(who: Who) -> usize {
    usize::from(who == REMOTE)
}

impl History {
    pub(crate) fn start(sites: usize) -> Result<Self> {
        let mut history = Self {
            servers: Servers::start(sites)?,
            model: Model::default(),
            tenant: "dev".to_owned(),
            callers: BTreeMap::new(),
            takes_quotes: false,
            masked: None,
            renamed: BTreeMap::new(),
            is_joined: false,
            conversations: BTreeMap::new(),
            batches: BTreeMap::new(),
            folders: BTreeMap::new(),
            export: None,
            backup: None,
            outage: None,
            outages: Vec::new(),
            handled: Vec::new(),
        };
        history.hire()?;
        let tools = history.callers[ADMIN].rpc("/mcp/agent", "tools/list", json!({}));
        history.takes_quotes = history.servers.wait(tools)?.contains("asked_to_forget");
        if history.has_second_site() {
            history.join_sites()?;
        }
        Ok(history)
    }

    pub(crate) fn has_second_site(&self) -> bool {
        self.servers.sites.len() > 1
    }

    /// Gives the tenant its people and its list of projects.
    pub(crate) fn hire(&mut self) -> Result<()> {
        for who in CALLERS
            .into_iter()
            .filter(|who| site_of(who) < self.servers.sites.len())
        {
            let operator = self.servers.operator(site_of(who))?;
            let scopes = if who == ADMIN { &ALL[..] } else { &ALL[..2] };
            let key = json!({"tenant_id": self.tenant, "scopes": scopes, "service": who == SERVICE});
            self.callers.insert(who, self.servers.wait(operator.issue(who, key))?);
        }
        for site in 0..self.servers.sites.len() {
            let listed = json!({"repositories": [CROSSING[0], CROSSING[1], PATTERN]});
            self.administer(site, "PUT /api/admin/team/repositories", &listed)?;
        }
        Ok(())
    }

    /// A call of a site's operator about the tenant.
    pub(crate) fn administer(&self, site: usize, route: &str, body: &Value) -> Result<Value> {
        let route = format!("{route}?tenant_id={}", self.tenant);
        self.servers.call(&self.servers.operator(site)?, &route, body)
    }

    pub(crate) fn call(&self, who: Who, route: &str, body: &Value) -> Result<Value> {
        self.servers.call(&self.callers[who], route, body)
    }

    pub(crate) fn agent(&self, who: Who, tool: &str, mut arguments: Value) -> Result<String> {
        if let Some(arguments) = arguments.as_object_mut().filter(|_| !self.takes_quotes) {
            arguments.retain(|name, _| name != "reason" && name != "request");
        }
        self.servers.tool(&self.callers[who], "/mcp/agent", tool, &arguments)
    }

    pub(crate) fn command(&self, who: Who, words: &str) -> Result<String> {
        self.servers.command(&self.callers[who], words)
    }

    /// The name by which a caller knows a home. During an outage, the second site may not have heard of a rename.
    pub(crate) fn name_of(&self, who: Who, home: Home) -> String {
        if home != PATTERN && is_personal(home) {
            return ".personal".to_owned();
        }
        let new_name = self
            .renamed
            .get(home)
            .filter(|_| who != REMOTE || self.outage.is_none());
        new_name.map_or(home, String::as_str).to_owned()
    }

    /// All pages of `nodes` or `transcripts`.
    pub(crate) fn list(&self, caller: &Caller, kind: &str, filter: &str) -> Result<Vec<Value>> {
        let mut items = Vec::new();
        let mut cursor = String::new();
        loop {
            let page = self
                .servers
                .get(caller, &format!("/api/graph/{kind}?limit=200{filter}{cursor}"))?;
            items.extend(page[kind].as_array().context("a list")?.iter().cloned());
            match page["next_cursor"].as_str().filter(|next| !next.is_empty()) {
                Some(next) => cursor = format!("&cursor={next}"),
                None => return Ok(items),
            }
        }
    }

    /// The ID of a note or turn at the site of `who`. A colleague looks it up for a caller who cannot read it.
    pub(crate) fn id_of(&mut self, who: Who, statement: &Statement) -> Result<String> {
        let is_reader = |one: &&Who| site_of(one) == site_of(who) && self.model.reads(one, statement.home);
        let reader = *self.callers.keys().find(is_reader).context(DoesNotApply)?;
        // During an outage, a site may know the item in an earlier place and wording.
        let (filter, wordings) = match self.outage {
            Some(_) if statement.form != Form::Said => (String::new(), self.model.of_item(&statement.item)),
            _ => (
                format!("&project={}", self.name_of(reader, statement.home)),
                vec![statement.clone()],
            ),
        };
        let (kind, field, id) = match statement.form {
            Form::Said => ("transcripts", "/text", "/transcript_id"),
            Form::Note | Form::Section => ("nodes", "/content", "/id"),
        };
        let ended = if statement.has(Fate::Ended) {
            "&include_invalidated=true"
        } else {
            ""
        };
        let mut found = self.list(&self.callers[reader], kind, &(filter + ended))?;
        let has_key = |item: &Value, one: &Statement| {
            text(item, field).contains(&one.key) && text(item, field).contains(&one.word)
        };
        found.retain(|item| wordings.iter().any(|one| has_key(item, one)));
        applies_if(found.len() == 1)?;
        // If a user's words are hidden, only the answer that repeats them is found. The letters before `m` are the user's.
        let is_users = statement.name.ends_with(|letter| letter < 'm');
        applies_if(statement.form != Form::Said || is_users == (found[0]["role"] == "user"))?;
        let id = text(&found[0], id).to_owned();
        if statement.form != Form::Said {
            self.handled.retain(|earlier| *earlier != id);
            self.handled.push(id.clone());
        }
        Ok(id)
    }

    /// The statement that a step names, if its operation still takes it.
    pub(crate) fn target(&mut self, step: &Step) -> Result<Statement> {
        let named = step.target.as_deref().and_then(|name| self.model.named(name));
        let statement = named
            .filter(|one| step.operation.takes(self, one))
            .context(DoesNotApply)?
            .clone();
        self.model.change(|one| one.item == statement.item, |_| {});
        Ok(statement)
    }

    /// Ends a step that its caller had no right to. The model stays as it is, so reading shows it if the product obeyed.
    pub(crate) fn permitted<T>(&self, who: Who, home: Home, result: Result<T>) -> Result<T> {
        ensure!(self.model.writes(who, home), Forbidden("the caller has no right to it"));
        result
    }

    /// A new statement of the running step. All on one topic share two of their five longer words.
    pub(crate) fn invent(&self, letter: char, form: Form, home: Home, author: Who) -> Statement {
        let mut dice = Dice::new(u64::from(self.model.step)).fork(u64::from(letter));
        let [word, key, filler] = std::array::from_fn(|_| {
            let mut word = String::new();
            for _ in 0..4 {
                word.push(char::from(b"bdfgklmnprtv"[dice.index(12)]));
                word.push(char::from(b"aeiou"[dice.index(5)]));
            }
            word + "k"
        });
        let topic = ["pottery", "pottery", "freight"][dice.index(3)];
        let name = format!("{}{letter}", self.model.step);
        Statement {
            text: format!("the {topic} {key} needs {word} from {filler}"),
            item: name.clone(),
            name,
            word,
            key,
            form,
            home,
            author,
            extracted_from: None,
            is_old: false,
            was_private: self.model.is_private(home),
            marks: Vec::new(),
            steps: BTreeSet::from([self.model.step]),
        }
    }

    pub(crate) fn run(&mut self, step: &Step) -> Result<Outcome> {
        if !self.callers.contains_key(step.who) {
            return Ok(Outcome::DoesNotApply);
        }
        self.model.step = step.number;
        let mut step = step.clone();
        if self.is_joined && CROSSING.contains(&step.project) {
            step.project = CROSSING[0];
        }
        let step = &step;
        let outcome = match (step.operation.run)(self, step) {
            Ok(()) => Outcome::Done,
            Err(error) if error.is::<DoesNotApply>() => return Ok(Outcome::DoesNotApply),
            Err(error) if error.is::<Forbidden>() => Outcome::Refused(format!("{error:#}")),
            Err(error) => return Err(error.context(format!("run the step {step}"))),
        };
        if self.has_second_site() {
            self.after_step_at_a_site(step)?;
        }
        Ok(outcome)
    }
}
