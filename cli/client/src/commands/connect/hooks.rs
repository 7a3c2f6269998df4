//! Installs, checks and removes the lifecycle hooks of the chosen clients.

use super::report::Line;
use super::{Connect, Which, run};
use crate::commands::agent_hook::background;
use crate::commands::agent_hook::saved_page;
use crate::commands::agent_hook::spool::Spool;
use crate::connect::clients::Client;
use crate::connect::file;
use crate::connect::hooks::{CURATOR_FLAG, EPISODES_FLAG, EXPLANATIONS_FLAG, Hooks};
use crate::connect::malformed::Malformed;
use crate::connect::places::Places;
use crate::connect::plan::State;
use crate::connect::target::Target;
use crate::failure;
use crate::output::Format;

pub(super) const ONLY_LISTED_FLAG: &str = " --only-listed";
pub(super) const UNSUPPORTED: &str = "--hooks does not support";
pub(super) const SHARED: &str = "from now on the project shares your prompts, your replies to questions, approved plans, final answers, commands, errors, \
     what the agent says after an error, branches and file names";

/// Adds a line for the hooks of each client in `lines`.
pub(super) fn connect(args: &Connect, places: &Places, target: &Target, lines: &mut Vec<Line>) {
    if !args.which.hooks {
        return;
    }
    let mut added = Vec::new();
    for line in lines.iter_mut() {
        let client = line.client;
        let Some(hooks) = Hooks::find(client.id) else {
            line.warnings.push(format!("{UNSUPPORTED} {}", client.name));
            continue;
        };
        if line.exit != 0 && !args.check {
            continue;
        }
        let path = hooks.file(places, args.which.project_dir.as_deref());
        added.push(match file::read(&path) {
            Err(error) => Line::failed(client, Some(path), error.to_string(), failure::GENERAL),
            Ok(text) => {
                let line = Line::new(client, Some(path.clone()), State::Absent);
                install(args, hooks, line, text.as_deref(), target)
                    .unwrap_or_else(|at| Line::malformed(client, path, at))
            }
        });
    }
    if let Some(line) = added.iter_mut().find(|line| line.changed && !args.which.dry_run)
        && let Ok(me) = args.client.public().and_then(|client| client.me())
    {
        line.next.push(crate::sharing::describe(&me));
    }
    lines.extend(added);
}

/// A client's hooks, its user's file of them, and our command there.
fn users_hooks(client: &str, places: &Places) -> Option<(&'static Hooks, String, String)> {
    let hooks = Hooks::find(client)?;
    let text = file::read(&hooks.file(places, None)).ok()??;
    let command = hooks.installed(&text).ok()?.pop()?;
    Some((hooks, text, command))
}

pub(super) fn are_installed(client: &str, places: &Places) -> bool {
    users_hooks(client, places).is_some()
}

/// Whether a client has our hooks, and they run no curator.
pub(crate) fn lack_curator(client: &str, places: &Places) -> bool {
    users_hooks(client, places).is_some_and(|(_, _, command)| !command.contains(CURATOR_FLAG))
}

/// Whether a client has our hooks, and `connect` would now write others.
pub(crate) fn are_outdated(client: &str, places: &Places) -> bool {
    let Some((hooks, text, command)) = users_hooks(client, places) else {
        return false;
    };
    !command.contains(EXPLANATIONS_FLAG.trim()) || hooks.is_installed(&text, &command).is_ok_and(|is_whole| !is_whole)
}

fn install(
    args: &Connect,
    hooks: &Hooks,
    mut line: Line,
    text: Option<&str>,
    target: &Target,
) -> Result<Line, Malformed> {
    let before = text.unwrap_or_default();
    let installed = hooks.installed(before)?.pop().unwrap_or_default();
    let may_ask = !args.yes && !args.check && !args.which.dry_run && args.output.format() == Format::Table;
    let (curator, notice) = args.curator.decide(hooks.client, &installed, may_ask);
    let only_listed = args
        .only_listed
        .unwrap_or_else(|| installed.contains(ONLY_LISTED_FLAG.trim()));
    let only_listed = if only_listed { ONLY_LISTED_FLAG } else { "" };
    let flags = format!("{EPISODES_FLAG}{EXPLANATIONS_FLAG}{only_listed}{curator}");
    let command = &hooks.command(target, &flags);
    let state = if hooks.is_installed(before, command)? {
        State::Connected
    } else if hooks.installed(before)?.is_empty() {
        State::Absent
    } else {
        State::Differs
    };
    if args.check {
        if state != State::Connected {
            line.exit = failure::CHECK_FAILED;
            line.next.push(format!("`waggle connect {} --hooks`", hooks.client));
        }
    } else {
        let after = hooks.install(before, command)?;
        let path = line.file.take().unwrap_or_default();
        line = run::save(line.client, path, text, Some(&after), false, args.which.dry_run);
    }
    line.state = state;
    if line.changed {
        line.state = State::Connected;
        if curator.is_empty() && !args.which.dry_run {
            stop_curator(hooks, &installed);
        }
        line.next.push(format!("afterwards: {}", hooks.afterwards));
        line.next.push(SHARED.to_owned());
        line.next.extend(notice);
    }
    Ok(line)
}

/// Removes the hooks of a client, so that a disconnected client records nothing. `None` if it has none.
pub(super) fn disconnect(client: &'static Client, places: &Places, which: &Which) -> Option<Line> {
    let hooks = Hooks::find(client.id)?;
    let path = hooks.file(places, which.project_dir.as_deref());
    let text = match file::read(&path) {
        Ok(text) => text.filter(|text| text.contains(" agent-hook ") || text.contains("\"agent-hook\""))?,
        Err(error) => {
            return which
                .hooks
                .then(|| Line::failed(client, Some(path), error.to_string(), failure::GENERAL));
        }
    };
    if !which.dry_run {
        stop_curator(hooks, &text);
        saved_page::drop_all();
    }
    let backups: Vec<String> = file::backups(&path)
        .iter()
        .filter_map(|backup| file::read(backup).ok().flatten())
        .collect();
    Some(match hooks.uninstall(&text, &backups) {
        Ok(after) => run::save(client, path, Some(&text), after.as_deref(), false, which.dry_run),
        Err(at) => Line::malformed(client, path, at),
    })
}

fn stop_curator(hooks: &Hooks, installed: &str) {
    if installed.contains(CURATOR_FLAG.trim()) {
        Spool::all()
            .iter()
            .for_each(|spool| background::cancel(spool, hooks.client));
    }
}
