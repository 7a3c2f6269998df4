//! `waggle agent-hook`: what a client runs at the events that `waggle connect --hooks` registers.
//!
//! Messages are written to a local spool before any request is made. The command always prints valid JSON and succeeds,
//! and it abandons the gateway when its timeout ends.

pub(super) mod background;
pub(super) mod context;
mod conversation;
mod copilot;
mod gateway;
mod greeting;
mod lock;
mod log;
mod notices;
mod private_log;
mod recorder;
pub(super) mod saved_page;
pub(super) mod spool;
mod work_tree;

use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use serde_json::{Value, json};
use waggle_config::limits::{QUERY_BYTES_MAX, SCOPE_PART_BYTES_MAX};
use waggle_domain::base::encoding::{LineEndings, decode};
use waggle_domain::base::kind::Role;
use waggle_domain::base::owner::PERSONAL;
use waggle_formats::foreign::{PromptAuthor, typed_text};
use waggle_formats::json_text::replace_lone_surrogates;

use super::curate::{self, DAILY_TOKENS, DISABLING_VARIABLE, Preset};
use crate::client::{ClientArgs, Known, block_on, no_credential, renew_in_background, variable_text};
use crate::connect::hooks::{Event, Hooks};
use crate::failure::Failure;
use crate::output::{print, print_error};
use crate::project::Project;
use crate::{prompt_author, sharing};
use background::Queue;
use context::Prompt;
use conversation::Conversation;
use gateway::{Recalled, Wanted, call_gateway, last_known_me};
use recorder::Recorder;
use saved_page::SavedPage;
use spool::Spool;
use work_tree::WorkTree;

const PAYLOAD_BYTES_MAX: usize = 16 * 1024 * 1024;

#[derive(clap::Args)]
pub struct Args {
    /// The client whose payload is on the standard input: claude-code, codex, copilot, cursor, gemini, opencode or pi.
    #[arg(value_name = "CLIENT")]
    name: String,
    /// Default: the project that .waggle.toml names, else the Git remote, else a personal one, if the key has a person.
    #[arg(long, env = "WAGGLE_PROJECT")]
    project: Option<String>,
    /// Longest wait for the gateway.
    #[arg(
        long,
        env = "WAGGLE_HOOK_TIMEOUT_SECONDS",
        value_name = "SECONDS",
        default_value_t = 3
    )]
    timeout_seconds: u16,
    /// Also record the branch, commits, edited file names, commands and errors of each prompt.
    #[arg(long)]
    episodes: bool,
    /// With --episodes, also record the agent's next two sentences after a failed call.
    #[arg(long)]
    explanations: bool,
    /// Send nothing from a folder that is not one of the tenant's listed projects.
    #[arg(long)]
    only_listed: bool,
    /// Run this client's model in the background to keep the project page.
    #[arg(long, value_enum, value_name = "CLIENT")]
    curator: Option<Preset>,
    /// Most tokens that the curator uses in a day.
    #[arg(long, value_name = "TOKENS", default_value_t = DAILY_TOKENS)]
    curator_tokens: u64,
    /// The pause after which a conversation is curated although it has not ended.
    #[arg(
        long,
        env = "WAGGLE_CURATOR_IDLE_SECONDS",
        value_name = "SECONDS",
        default_value_t = 600
    )]
    curator_idle_seconds: u32,
    /// Be the curator's background process.
    #[arg(long, hide = true, requires = "curator")]
    worker: bool,
    /// Be the background process that renews the sign-in.
    #[arg(long, hide = true)]
    renew: bool,
    #[command(flatten)]
    client: ClientArgs,
}

pub fn run(args: &Args) -> Result<()> {
    if args.renew {
        return block_on(args.client.known()?.credential.ok_or_else(no_credential)?.renew());
    }
    if let Some(preset) = args.curator.filter(|_| args.worker) {
        let spool = Spool::open(&args.client.known()?)?;
        return Queue::of(&spool, preset).work(&args.client.public()?, args.curator_tokens);
    }
    renew_in_background();
    let output = respond(args).unwrap_or_else(|error| {
        warn(&error);
        json!({})
    });
    // PowerShell 5.1 re-encodes what passes through it, unless that is ASCII.
    let escaped = |unit: u16| {
        u8::try_from(unit)
            .ok()
            .filter(u8::is_ascii)
            .map_or_else(|| format!("\\u{unit:04x}"), |byte| char::from(byte).to_string())
    };
    let line = format!("{output}\n");
    print(&if cfg!(windows) {
        line.encode_utf16().map(escaped).collect()
    } else {
        line
    })
}

fn warn(error: &anyhow::Error) {
    print_error(&format!("waggle: {error:#}"));
}

fn respond(args: &Args) -> Result<Value> {
    let hooks = Hooks::find(&args.name).with_context(|| format!("no hooks are known for '{}'", args.name))?;
    let mut payload = read_payload().context("read the hook's payload")?;
    if hooks.client == copilot::CLIENT {
        copilot::complete(&mut payload);
    } else if copilot::has_sent(&payload) {
        return Ok(json!({}));
    }
    let name = string(&payload, &["hook_event_name"]);
    // A subagent's prompts are the model's words, and its report reaches the user through the model.
    let event = hooks
        .event(name)
        .filter(|event| *event == Event::Subagent || string(&payload, &["agent_id"]).is_empty());
    let event = event.filter(|_| variable_text(DISABLING_VARIABLE).is_none());
    let mut reply = Reply::default();
    if let Some(event) = event
        && let Err(error) = handle(args, hooks, event, &payload, &mut reply)
    {
        warn(&error);
        if event == Event::Start && reply.sign_in.is_none() {
            reply.problems.push(format!("{error:#}"));
        }
    }
    let notice =
        (!reply.problems.is_empty()).then(|| format!("Waggle: {}. Run `waggle doctor`.", reply.problems.join("; ")));
    let notice = reply
        .sign_in
        .into_iter()
        .chain(notice)
        .reduce(|one, other| format!("{one}\n{other}"));
    let context: Vec<&str> = reply.context.iter().chain(&notice).map(String::as_str).collect();
    let context = Some(context.join("\n")).filter(|context| !context.is_empty());
    // The greeting is for the person alone.
    let shown: Vec<&str> = reply.greeting.iter().chain(&notice).map(String::as_str).collect();
    let shown = Some(shown.join("\n")).filter(|shown| !shown.is_empty());
    Ok(hooks.output(name, context.as_deref(), shown.as_deref()))
}

/// What a hook tells the model, and the user.
#[derive(Default)]
struct Reply {
    context: Vec<String>,
    greeting: Option<String>,
    problems: Vec<String>,
    sign_in: Option<String>,
}

fn read_payload() -> Result<Value> {
    let mut bytes = Vec::new();
    io::stdin().take(PAYLOAD_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(
        bytes.len() <= PAYLOAD_BYTES_MAX,
        "it has more than {PAYLOAD_BYTES_MAX} bytes"
    );
    let mut json = decode(&bytes, LineEndings::Keep)?
        .trim_start_matches('\u{feff}')
        .as_bytes()
        .to_vec();
    replace_lone_surrogates(&mut json);
    Ok(serde_json::from_slice(&json)?)
}

/// The first of these members that is a string and not blank.
fn string<'a>(payload: &'a Value, names: &[&str]) -> &'a str {
    let mut texts = names.iter().filter_map(|name| payload[*name].as_str());
    texts.find(|text| !text.trim().is_empty()).unwrap_or_default()
}

fn prefix(text: &str, bytes_max: usize) -> &str {
    text.split_at(text.floor_char_boundary(bytes_max)).0
}

fn directory(payload: &Value) -> PathBuf {
    let given = payload["workspace_roots"][0].as_str().or(payload["cwd"].as_str());
    given.map_or_else(
        || std::env::current_dir().unwrap_or_default(),
        crate::platform::directory,
    )
}

fn folder_of(dir: &Path) -> String {
    crate::project::work_tree(dir).map_or_else(String::new, |root| crate::project::relative(root, dir))
}

/// Records what the event says, and recalls.
fn handle(args: &Args, hooks: &Hooks, event: Event, payload: &Value, reply: &mut Reply) -> Result<()> {
    if event == Event::Start {
        saved_page::drop_expired();
    }
    let dir = directory(payload);
    let here = Project::of(&dir)?;
    let known = args.client.known()?;
    let spool = Spool::open(&known)?;
    let session = prefix(
        string(payload, &["conversation_id", "session_id"]),
        SCOPE_PART_BYTES_MAX,
    );
    if event == Event::Start {
        spool.prune();
        background::prune(&spool);
    }
    let state_name = format!("conversation {} {session}", hooks.client);
    // Conversations without an ID share one file, and must not take over what another has read meanwhile.
    let lock_file = (!session.is_empty()).then(|| spool.lock_file(&state_name));
    let mut conversation = Conversation::load(spool.session_file(&state_name), lock_file);
    if hooks.client == copilot::CLIENT && event != Event::Subagent && conversation.is_repeated_event(payload) {
        return Ok(());
    }
    let prompt = typed_text(string(payload, &["prompt"]));
    // The answer may be recorded even if this hook fails or returns early.
    if event != Event::Subagent
        && here.is_some()
        && let Err(error) = conversation.note_private(string(payload, &["prompt"]), &prompt)
    {
        warn(&error);
    }
    conversation.is_seen_from_start |= !conversation.has_begun && recorder::sees_start(hooks.client, event, payload);
    // Conversations without an ID share their state, so only a turn keeps its project.
    let is_unnamed_turn = session.is_empty() && matches!(event, Event::Start | Event::Prompt);
    // Entering a directory that has opted out ends the recording permanently: the log and later answers would repeat it.
    if is_unnamed_turn || !conversation.has_begun || (here.is_none() && conversation.project.is_some()) {
        (conversation.project, conversation.has_begun) = (here.clone(), true);
        conversation.save()?;
    }
    if here.as_ref().is_some_and(|here| conversation.enter(here)) {
        conversation.save()?;
    }
    let Some(project) = conversation.project.clone() else {
        return Ok(());
    };
    let project = args.project.clone().map_or(project, |name| Project {
        name,
        folder: None,
        is_personal: false,
        is_work_tree: false,
    });

    let only_listed = args.only_listed || sharing::sends_only_listed();
    let is_decided = !only_listed && args.project.is_some();
    let me = if is_decided {
        None
    } else {
        conversation.unlocked(|| anyhow::Ok(last_known_me(args, &spool, event)))?
    };
    let is_repository = !project.is_personal || project.is_work_tree;
    match &me {
        Some(_) if only_listed && !is_repository => return Ok(()),
        Some(me) if sharing::is_listed(me, &project.name, is_repository) => {}
        Some(me) if only_listed || me.personal_project.is_none() => return Ok(()),
        None if only_listed => bail!("the list of repositories is not known yet, so nothing is recorded"),
        Some(_) | None => {}
    }
    if event == Event::Subagent {
        // Subagents start side by side, so the lock is released.
        drop(conversation);
        reply
            .context
            .extend(brief_subagent(args, &known, spool, &project, &dir)?);
        return Ok(());
    }
    let mut scope = json!({"project": project.name, "agent_id": hooks.client, "session_id": session});
    if project.is_personal {
        (scope["project"], scope[spool::FOLDER]) = (json!(PERSONAL), json!(project.name));
        if project.is_work_tree {
            scope[spool::IS_WORK_TREE] = json!(true);
        }
    }
    if me.is_none() && !is_decided {
        scope[spool::IS_UNCHECKED] = json!(true);
    }
    if !conversation.entered.is_empty() {
        scope[spool::ENTERED] = json!(conversation.entered);
    }
    // The logs of these clients can restore a count that was lost.
    let shares_ids = !session.is_empty()
        && (conversation.is_seen_from_start || matches!(hooks.client, "claude-code" | "codex" | copilot::CLIENT));
    // A full disk or spool must not prevent recall or delivery.
    match Recorder::new(&spool, scope, shares_ids, &conversation).record(event, payload, args) {
        Ok(true) => conversation.recalled.clear(),
        Ok(false) => {}
        Err(error) => {
            warn(&error);
            spool.note_failure(&error);
        }
    }
    // Conversations without an ID share one session with everybody else's.
    let curator = args.curator.filter(|_| !session.is_empty());
    let queue = curator.map(|preset| Queue::of(&spool, preset));
    if let Some((preset, queue)) = curator.zip(queue.as_ref()).filter(|_| event != Event::Start) {
        let is_own_client = preset.name() == hooks.client;
        let due = curate::Conversation {
            client: hooks.client.to_owned(),
            preset,
            project: project.name.clone(),
            is_personal: project.is_personal,
            is_work_tree: project.is_work_tree,
            session_id: session.to_owned(),
            directory: (here == conversation.project).then(|| dir.clone()),
            provider: Some(prompt_author::log_header(payload).provider)
                .filter(|name| is_own_client && !name.is_empty()),
            model: payload["model"].as_str().filter(|_| is_own_client).map(str::to_owned),
        };
        let delay = if event == Event::End {
            0
        } else {
            args.curator_idle_seconds
        };
        queue.schedule(due, delay).unwrap_or_else(|error| warn(&error));
    }
    // After the delivery, which may end a conversation's wait for approval.
    let wake = || {
        queue
            .iter()
            .for_each(|queue| queue.wake().unwrap_or_else(|error| warn(&error)))
    };
    if event == Event::End {
        wake();
        return Ok(());
    }
    if event == Event::Compaction || payload["source"] == "compact" {
        conversation.is_compacted |= hooks.replaces_context(event);
        // The other clients follow a compaction with a start, or take no context.
        conversation.lacks_briefing = matches!(hooks.client, "codex" | copilot::CLIENT);
    }
    let is_briefing = event == Event::Start || (event == Event::Prompt && conversation.lacks_briefing);
    conversation.lacks_briefing &= !is_briefing;
    conversation.lacks_page |= is_briefing;
    let wants_page = conversation.lacks_page;
    let query = (event == Event::Prompt).then(|| Prompt {
        text: prefix(
            &sharing::masked(Role::User, prompt.trim(), &conversation.secrets),
            QUERY_BYTES_MAX,
        )
        .to_owned(),
        is_first: !conversation.has_prompt || session.is_empty(),
        session: if conversation.is_compacted { "" } else { session }.to_owned(),
    });
    let is_resumed = conversation.has_prompt || string(payload, &["source"]) == "resume";
    let is_opening = event == Event::Start || (event == Event::Prompt && !conversation.has_prompt);
    conversation.has_prompt |= event == Event::Prompt && !prompt.is_empty();
    let has_context = event == Event::Start && payload["source"] == "resume" && hooks.resumes_with_context();
    if (hooks.replaces_context(event) && !has_context) || session.is_empty() {
        conversation.forget();
    }
    conversation.read(&prompt);
    conversation.read(recorder::response(payload));

    let recalls = hooks.takes_context(event) && (event == Event::Start || !prompt.is_empty());
    let mut introduced = if project.is_personal {
        PERSONAL.to_owned()
    } else {
        project.name.clone()
    };
    let (mut result, mut readers, mut notice) = (Ok(()), String::new(), None);
    let saved_page = SavedPage::of(&spool, &known, &project);
    let greets = event == Event::Start
        && (!conversation.has_prompt || session.is_empty())
        && payload["source"] != "compact"
        && hooks.shows_notices()
        && recorder::author_of(hooks.client, payload) != PromptAuthor::Program;
    if conversation.may_wait(event) {
        let wanted = Wanted {
            project: recalls.then(|| project.name.clone()),
            is_personal: project.is_personal,
            is_work_tree: project.is_work_tree,
            page: wants_page,
            folder: folder_of(&dir),
            prompt: query,
        };
        match conversation.unlocked(|| call_gateway(args, spool.clone(), event, wanted))? {
            Some(Ok(Recalled { name, page, matches })) => {
                readers = page.as_ref().map(|page| page.readers.clone()).unwrap_or_default();
                match (conversation.readers.as_str(), readers.as_str()) {
                    (_, "" | "nobody") => {}
                    _ if !is_resumed || session.is_empty() => conversation.readers.clone_from(&readers),
                    // It may have begun before its repository left the list, and then is still shared.
                    ("", "you") if !project.is_personal => readers.clear(),
                    ("", _) => {}
                    _ => readers.clone_from(&conversation.readers),
                }
                if let Some(page) = &page {
                    saved_page.replace(page);
                    reply.greeting = (greets && page.readers != "nobody").then(|| greeting::of(&spool, page));
                }
                let recalled = page.as_ref().or(matches.as_ref());
                conversation.lacks_page &= page.is_none();
                introduced = name
                    .filter(|name| *name == project.name || project.is_work_tree)
                    .unwrap_or(introduced);
                let warnings = recalled.iter().flat_map(|page| &page.warnings);
                notice = warnings
                    .clone()
                    .find_map(|warning| notices::of_warning(&known, warning));
                reply
                    .problems
                    .extend(warnings.filter_map(|warning| Some(warning.strip_prefix("key_expiring: ")?.to_owned())));
                let mut tree = WorkTree::of(&dir);
                if let Some(tree) = tree.as_ref().filter(|_| is_opening && args.project.is_none()) {
                    let is_new = recalled.is_some_and(|page| context::warns(page, "scope_unknown"));
                    reply
                        .problems
                        .extend(tree.renaming(&spool, &project.name).filter(|_| is_new));
                }
                let mut marks = |line: &_| tree.as_mut().map(|tree| tree.marks(line)).unwrap_or_default();
                let mut lines = context::page(&page.unwrap_or_default(), &mut conversation, &mut marks);
                let matching = context::matches(&matches.unwrap_or_default(), &mut conversation, &mut marks);
                lines.extend((!lines.is_empty() && !matching.is_empty()).then(|| "## For this prompt".to_owned()));
                reply.context.extend(context::render(&[lines, matching].concat()));
            }
            Some(Err(error)) => result = Err(error),
            None => {
                conversation.note_timeout(event);
                let error = anyhow!("the gateway did not answer within {} s", args.timeout_seconds);
                if spool.has_pending() {
                    spool.note_failure(&error);
                }
                result = Err(error);
            }
        }
    }
    // A refusal has dropped the copy.
    if result.is_err()
        && recalls
        && wants_page
        && let Some((page, age)) = saved_page.load()
    {
        let mut tree = WorkTree::of(&dir);
        let mut marks = |line: &_| tree.as_mut().map(|tree| tree.marks(line)).unwrap_or_default();
        let lines = context::saved_page(&page, &age, &mut conversation, &mut marks);
        reply.context.extend(context::render(&lines));
        reply.greeting = greets.then(|| greeting::of_copy(&page, &age));
    }
    let failure = result.as_ref().err().map(Failure::from_error);
    let is_refused = failure.as_ref().is_some_and(notices::is_refusal);
    if let Some(notice) = notice.or_else(|| notices::of_failure(&known, &failure?))
        && hooks.takes_context(event)
        && (conversation.notices.insert(notice.kind.to_owned()) || session.is_empty() && event == Event::Start)
    {
        reply.sign_in = Some(notice.text);
    }
    if is_briefing && !is_refused {
        reply.context.insert(0, context::introduction(&introduced, &readers));
    }
    conversation.stores_nothing = readers == "nobody" || (readers.is_empty() && conversation.stores_nothing);
    let may_store = result.is_ok() && !conversation.stores_nothing && hooks.takes_context(event);
    if event == Event::Prompt
        && may_store
        && curator.is_none()
        && context::may_state_rule(&prompt)
        && recorder::author_of(hooks.client, payload).role(&prompt, false) == Role::User
    {
        reply.context.push(context::RULE_REQUEST.to_owned());
    }
    if event == Event::Start {
        reply.problems.extend(spool.problems());
    }
    if let Err(error) = conversation.save() {
        warn(&error);
    }
    wake();
    result
}

/// A subagent starts without the conversation's context, and needs only what keeps it from mistakes.
fn brief_subagent(args: &Args, known: &Known, spool: Spool, project: &Project, dir: &Path) -> Result<Option<String>> {
    let wanted = Wanted {
        project: Some(project.name.clone()),
        is_personal: project.is_personal,
        is_work_tree: project.is_work_tree,
        page: true,
        folder: folder_of(dir),
        prompt: None,
    };
    let late = || anyhow!("the gateway did not answer within {} s", args.timeout_seconds);
    let saved_page = SavedPage::of(&spool, known, project);
    let (mut page, age) = match call_gateway(args, spool, Event::Subagent, wanted)?.unwrap_or_else(|| Err(late())) {
        Ok(recalled) => {
            let page = recalled.page.unwrap_or_default();
            saved_page.replace(&page);
            (page, None)
        }
        Err(error) => {
            let (page, age) = saved_page.load().ok_or(error)?;
            (page, Some(age))
        }
    };
    let count = page.lines.len();
    page.lines
        .retain(|line| [context::RULES, "Traps"].contains(&line.section.as_str()));
    // Other lines get room only after these.
    if page.lines.len() < count {
        page.lines_omitted = 0;
    }
    let mut tree = WorkTree::of(dir);
    let mut marks = |line: &_| tree.as_mut().map(|tree| tree.marks(line)).unwrap_or_default();
    let mut conversation = Conversation::default();
    let lines = match age {
        Some(age) => context::saved_page(&page, &age, &mut conversation, &mut marks),
        None => context::page(&page, &mut conversation, &mut marks),
    };
    Ok(context::render(&lines))
}
