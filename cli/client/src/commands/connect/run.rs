//! The work of the two commands: look, plan, show or save, say what comes next.

mod undo;

use std::path::{Path, PathBuf};

use anyhow::Result;
use serde_json::json;
use waggle_config::runtime::clock::{Clock as _, System};

use super::report::{self, Line};
use super::{Connect, Disconnect, Which, hooks, places, rules, target};
use crate::client::{ClientArgs, Network, is_loopback};
use crate::connect::clients::{ALL, Client, claude_desktop};
use crate::connect::file::{self, Change};
use crate::connect::places::Places;
use crate::connect::plan::{self, State};
use crate::connect::target::{Target, Way};
use crate::connect::{conflicts, diff};
use crate::failure;

pub(super) fn connect(args: &Connect) -> Result<()> {
    let (lines, url) = connect_clients(args)?;
    finish(&lines, &places()?, args.output, &url)?;
    report::outcome(&lines)?;
    if args.which.hooks && !args.check && !args.which.dry_run {
        super::earlier_logs::offer(args, &places()?);
    }
    Ok(())
}

/// Also returns the MCP URL.
pub(super) fn connect_clients(args: &Connect) -> Result<(Vec<Line>, String)> {
    let places = places()?;
    let target = args.target()?;
    let mut lines: Vec<Line> = args
        .which
        .clients(&places)
        .into_iter()
        .map(|client| {
            let job = Job::new(client, &places, &args.which);
            let target = job.endpoint(&target, args.client.names_endpoint());
            if args.check {
                job.check(&target)
            } else {
                job.connect(&target)
            }
        })
        .collect();
    if args.check {
        try_address(&args.client, &mut lines);
        hooks::connect(args, &places, &target, &mut lines);
    } else {
        if args.which.hooks && !args.which.dry_run {
            super::saved_key::keep_for_hooks(args, &mut lines)?;
        }
        if !args.which.dry_run {
            Network::save(&target.url, args.client.ca_file().as_deref())?;
        }
        how_to_give_the_key(args, &target, &mut lines);
        hooks::connect(args, &places, &target, &mut lines);
        rules::connect(&args.which, &mut lines);
    }
    note_conflicts(&places, &mut lines);
    Ok((lines, target.url))
}

/// Adds them to the last line of each connected client.
fn note_conflicts(places: &Places, lines: &mut [Line]) {
    let mut seen = std::collections::BTreeSet::new();
    for line in lines
        .iter_mut()
        .rev()
        .filter(|line| line.state == State::Connected && seen.insert(line.client.id))
    {
        let found = conflicts::find(line.client.id, places).into_iter();
        line.warnings
            .extend(found.map(|conflict| format!("{}; {}", conflict.what, conflict.next)));
    }
}

pub fn disconnect(mut args: Disconnect) -> Result<()> {
    if !args.which.take_gateways().is_empty() {
        return Err(failure::Failure::new(failure::USAGE, "`disconnect` takes clients or --all, not a URL").into());
    }
    let places = places()?;
    // The entry is recognised by its name, place and shape; address and key do not matter.
    let target = Target {
        url: String::new(),
        variable: "WAGGLE_KEY".to_owned(),
        key: None,
        way: Way::Reference,
        bridge: Default::default(),
    };
    let mut lines = Vec::new();
    for client in args.which.clients(&places) {
        // In the reverse order of connecting: Gemini CLI has both in one file.
        let hooks = hooks::disconnect(client, &places, &args.which);
        lines.push(Job::new(client, &places, &args.which).disconnect(&target));
        lines.extend(hooks);
    }
    rules::disconnect(&args.which, &mut lines);
    finish(&lines, &places, args.output, "")?;
    report::outcome(&lines)
}

/// Every installed client, for `waggle doctor`.
pub(crate) fn check_all(client: &ClientArgs) -> Result<Vec<Line>> {
    let places = places()?;
    let target = target(client, "WAGGLE_KEY", Way::Reference)?;
    let which = Which {
        clients: Vec::new(),
        all: true,
        project_dir: None,
        rules: None,
        hooks: false,
        dry_run: true,
    };
    Ok(which
        .clients(&places)
        .into_iter()
        .map(|client| Job::new(client, &places, &which))
        .map(|job| {
            let text = job.read().ok().and_then(|(_, text)| text).unwrap_or_default();
            let written = plan::as_written(job.client, &target, &text);
            let lacks_bridge = written.as_ref().is_some_and(|written| written.way != Way::Bridge);
            let mut line = job.check(&written.unwrap_or_else(|| job.endpoint(&target, false)));
            line.lacks_bridge = lacks_bridge && hooks::are_installed(job.client.id, &places);
            line
        })
        .collect())
}

impl Which {
    pub(super) fn clients(&self, places: &Places) -> Vec<&'static Client> {
        if self.all {
            return ALL.into_iter().filter(|client| client.is_installed(places)).collect();
        }
        let mut once: Vec<&'static Client> = Vec::new();
        for named in &self.clients {
            if let super::Named::Client(client) = named
                && !once.iter().any(|known| known.id == client.id)
            {
                once.push(client);
            }
        }
        once
    }
}

pub(super) fn finish(lines: &[Line], places: &Places, output: crate::output::OutputArgs, url: &str) -> Result<()> {
    let clients: Vec<_> = lines.iter().map(Line::json).collect();
    let mut data = json!({"clients": clients});
    if !url.is_empty() {
        data["url"] = json!(url);
    }
    output.show(&data, || {
        if lines.is_empty() {
            "no supported client is installed\n".to_owned()
        } else {
            report::screen(lines, places)
        }
    })
}

/// One client and its file.
struct Job<'a> {
    client: &'static Client,
    places: &'a Places,
    file: Option<PathBuf>,
    project: Option<&'a Path>,
    dry_run: bool,
}

impl<'a> Job<'a> {
    fn new(client: &'static Client, places: &'a Places, which: &'a Which) -> Self {
        let project = which.project_dir.as_deref();
        Self {
            client,
            places,
            file: client.file(places, project),
            project,
            dry_run: which.dry_run,
        }
    }

    /// The file and its text; what is wrong is a finished line.
    fn read(&self) -> Result<(PathBuf, Option<String>), Box<Line>> {
        let Some(path) = self.file.clone() else {
            let why = format!("{} has no per-project configuration", self.client.name);
            return Err(Box::new(Line::failed(self.client, None, why, failure::USAGE)));
        };
        match file::read(&path) {
            Ok(text) => Ok((path, text)),
            Err(error) => {
                let line = Line::failed(self.client, Some(path), error.to_string(), failure::GENERAL);
                Err(Box::new(line))
            }
        }
    }

    /// A new connection gets the tool set for agents, unless `--url` names an endpoint. An existing one keeps its tools.
    fn endpoint(&self, target: &Target, is_named: bool) -> Target {
        let (mut target, text) = (
            target.clone(),
            self.read().ok().and_then(|(_, text)| text).unwrap_or_default(),
        );
        let agent = format!("{}/agent", target.url);
        let is_existing = text.contains(&target.url)
            && !text.contains(&agent)
            && !matches!(plan::state(self.client, &target, &text), Ok(State::Absent));
        if target.url.ends_with("/mcp") && !is_named && !is_existing {
            for argument in target
                .bridge
                .arguments
                .iter_mut()
                .filter(|argument| **argument == target.url)
            {
                argument.clone_from(&agent);
            }
            target.url = agent;
        }
        target
    }

    fn check(&self, target: &Target) -> Line {
        let mut line = self.checked(target);
        if line.exit != 0 {
            line.exit = failure::CHECK_FAILED;
        }
        line
    }

    fn checked(&self, target: &Target) -> Line {
        let (path, text) = match self.read() {
            Ok(found) => found,
            Err(line) => return *line,
        };
        let state = match &text {
            None => Ok(State::Absent),
            Some(text) => plan::state(self.client, target, text),
        };
        let state = match state {
            Err(at) => return Line::malformed(self.client, path, at),
            Ok(State::Absent) if self.project.is_none() && !self.client.is_installed(self.places) => {
                State::NotInstalled
            }
            Ok(State::Absent) if self.client.id == claude_desktop::CLIENT.id => State::ByHand,
            Ok(state) => state,
        };
        let mut line = Line::new(self.client, Some(path), state);
        match line.state {
            State::Connected => {}
            State::ByHand => line
                .next
                .push("its connectors are configured in the application".to_owned()),
            State::NotInstalled => line.exit = failure::CHECK_FAILED,
            _ => {
                line.exit = failure::CHECK_FAILED;
                line.next.push(format!("`waggle connect {}`", self.client.id));
            }
        }
        line
    }

    fn connect(&self, target: &Target) -> Line {
        if self.client.id == claude_desktop::CLIENT.id && target.way != Way::Bridge {
            let mut line = Line::new(self.client, None, State::ByHand);
            line.next
                .push(claude_desktop::instructions(target, !is_loopback(&target.url)));
            return line;
        }
        let (path, text) = match self.read() {
            Ok(found) => found,
            Err(line) => return *line,
        };
        let secret = target.puts_key_in_file(self.client.reference);
        if let Some(line) = self.refusal(target, secret, &path) {
            return line;
        }
        let before = text.as_deref().unwrap_or_default();
        let after = match plan::connect(self.client, target, before) {
            Ok(after) => after,
            Err(at) => return Line::malformed(self.client, path, at),
        };
        let notice = match self.keep_previous(target, &path, before, &after) {
            Ok(notice) => notice,
            Err(error) => return Line::failed(self.client, Some(path), error.to_string(), failure::GENERAL),
        };
        let mut line = self.save(path, text.as_deref(), Some(&after), secret);
        if line.problem.is_none() {
            line.warnings.extend(notice);
            line.state = match &text {
                _ if !self.dry_run => State::Connected,
                None => State::Absent,
                Some(text) => plan::state(self.client, target, text).unwrap_or(State::Unreadable),
            };
        }
        if secret && line.problem.is_none() {
            let file = line
                .file
                .as_ref()
                .map(|path| self.places.short(path))
                .unwrap_or_default();
            line.warnings.push(format!(
                "the key is stored in {file}, mode 0600, because {}; --bridge avoids this",
                if target.way == Way::KeyInFile {
                    "--key-in-file was given".to_owned()
                } else {
                    format!("{} cannot read it from a variable", self.client.name)
                }
            ));
        }
        if line.changed {
            line.next.push(format!("afterwards: {}", self.client.afterwards));
        }
        line
    }

    /// What must not be written, before anything is.
    fn refusal(&self, target: &Target, secret: bool, path: &Path) -> Option<Line> {
        let refuse = |why: String, next: &str| {
            let mut line = Line::failed(self.client, Some(path.to_owned()), why, failure::USAGE);
            line.state = State::Absent;
            line.next.push(next.to_owned());
            Some(line)
        };
        if secret && target.key.is_none() {
            return refuse(
                format!(
                    "{} needs the key in its file, and no key is configured",
                    self.client.name
                ),
                "pass --key-file, set WAGGLE_KEY, or use --bridge",
            );
        }
        if secret && self.project.is_some() && target.way != Way::KeyInFile {
            return refuse(
                format!(
                    "{} would need the key in a project file, which other people may read",
                    self.client.name
                ),
                "use --bridge, omit --project-dir, or pass --key-in-file",
            );
        }
        if target.way == Way::Bridge && !target.bridge.arguments.iter().any(|one| one == "--key-file") {
            return refuse(
                "the bridge needs a file with the key".to_owned(),
                "give --key-file (mode 0600)",
            );
        }
        None
    }

    fn save(&self, path: PathBuf, before: Option<&str>, after: Option<&str>, secret: bool) -> Line {
        save(self.client, path, before, after, secret, self.dry_run)
    }
}

/// Makes a change, or shows it.
pub(super) fn save(
    client: &'static Client,
    path: PathBuf,
    before: Option<&str>,
    after: Option<&str>,
    secret: bool,
    dry_run: bool,
) -> Line {
    let mut line = Line::new(client, Some(path.clone()), State::Absent);
    if before == after {
        // The key may have come by another hand, into a file that others read.
        if secret
            && !dry_run
            && let Err(error) = file::make_private(&path)
        {
            line.warnings.push(error.to_string());
        }
        return line;
    }
    line.diff = hide_keys(&diff::lines(before.unwrap_or_default(), after.unwrap_or_default()));
    if dry_run {
        return line;
    }
    let time = System::new().wall().to_string().replace([':', '.'], "-");
    let change = Change {
        path: &path,
        before,
        after,
        secret,
        time: &time,
    };
    match change.save() {
        Ok(backup) => {
            line.changed = true;
            line.backup = backup;
        }
        Err(error) => {
            line.problem = Some(error.to_string());
            line.exit = failure::GENERAL;
        }
    }
    line
}

/// Keys of ours that a diff would show.
fn hide_keys(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("wg_") {
        let (head, key) = rest.split_at(at);
        let length = key
            .find(|letter: char| !(letter.is_ascii_alphanumeric() || letter == '_'))
            .unwrap_or(key.len());
        let (key, tail) = key.split_at(length);
        shown.push_str(head);
        let public: Vec<&str> = key.split('_').take(3).collect();
        shown.push_str(&public.join("_"));
        if public.join("_").len() < key.len() {
            shown.push_str("_…");
        }
        rest = tail;
    }
    shown.push_str(rest);
    shown
}

/// A real call for the connected ones, once: they all have the same address.
fn try_address(client: &ClientArgs, lines: &mut [Line]) {
    if !lines.iter().any(|line| line.state == State::Connected) {
        return;
    }
    let tried = client
        .public()
        .and_then(|client| client.tool("memory_capabilities", &json!({})));
    if let Err(error) = tried {
        let failure = failure::Failure::from_error(&error);
        for line in lines.iter_mut().filter(|line| line.state == State::Connected) {
            line.problem = Some(format!(
                "its configuration is correct, but the call failed: {}",
                failure.what
            ));
            line.exit = failure::CHECK_FAILED;
            line.next.extend(failure.next.clone());
        }
    }
}

fn how_to_give_the_key(args: &Connect, target: &Target, lines: &mut [Line]) {
    use crate::connect::target::Reference;
    if target.way != Way::Reference {
        return;
    }
    let source = match args.client.known().ok().and_then(|known| known.key_file) {
        Some(file) => format!("\"$(cat {})\"", file.display()),
        None => "(the API key)".to_owned(),
    };
    for line in lines.iter_mut().filter(|line| line.exit == 0 && line.changed) {
        match line.client.reference {
            Reference::Nothing => {}
            _ if cfg!(windows) => line.next.push(format!(
                "it reads the key from the variable {}; --bridge needs none",
                target.variable
            )),
            _ => line.next.push(format!(
                "it reads the key from its environment: export {}={source}",
                target.variable
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_diff_shows_no_key() {
        assert_eq!(
            hide_keys("+ \"Bearer wg_dev_abc_SECRET_chk\", wg_ and wg_dev_a_b_c\n"),
            "+ \"Bearer wg_dev_abc_…\", wg_ and wg_dev_a_…\n"
        );
    }
}
