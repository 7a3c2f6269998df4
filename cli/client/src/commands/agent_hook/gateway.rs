//! A hook's requests to the gateway, which it abandons at its timeout.

use std::sync::{LazyLock, mpsc};
use std::time::{Duration, Instant};

use anyhow::Result;
use waggle_config::identity::{self, Access};
use waggle_domain::base::owner::PERSONAL;
use waggle_domain::base::scope::name_key;

use super::context::{self, Prompt};
use super::spool::Spool;
use super::{Args, saved_page, warn};
use crate::client::Client;
use crate::connect::hooks::Event;
use crate::responses::{AgentContext, Me};

/// The first request to the gateway. All requests of a hook share one timeout.
static BEGAN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// The key's owner and the list, as the last start of a conversation fetched them, so that nothing has to be sent to decide.
pub(super) fn last_known_me(args: &Args, spool: &Spool, event: Event) -> Option<Me> {
    let file = spool.session_file("listed repositories");
    if event == Event::Start || !file.exists() {
        let (client, (sender, fetched)) = (args.client.public().ok()?, mpsc::sync_channel(1));
        std::thread::spawn(move || drop(sender.send(client.get("/api/me"))));
        let me = fetched
            .recv_timeout((Duration::from_secs(args.timeout_seconds.into()) / 2).saturating_sub(BEGAN.elapsed()));
        if let Ok(Err(error)) = &me {
            drop_pages_if_refused(spool, error);
        }
        if let Some(me) = me.ok().and_then(Result::ok).filter(|me| me["author"].is_string()) {
            identity::write(&file, me.to_string().as_bytes(), Access::Owner)
                .unwrap_or_else(|error| warn(&error.into()));
            return serde_json::from_value(me).ok();
        }
    }
    serde_json::from_slice(&std::fs::read(&file).ok()?).ok()
}

/// What a hook asks the gateway for.
pub(super) struct Wanted {
    /// `None` if nothing is to be recalled.
    pub(super) project: Option<String>,
    /// The project stands for personal memory.
    pub(super) is_personal: bool,
    pub(super) is_work_tree: bool,
    pub(super) page: bool,
    /// Where the agent works, from the root of its work tree.
    pub(super) folder: String,
    pub(super) prompt: Option<Prompt>,
}

/// The project that was asked, and what it returned.
#[derive(Default)]
pub(super) struct Recalled {
    pub(super) name: Option<String>,
    pub(super) page: Option<AgentContext>,
    pub(super) matches: Option<AgentContext>,
}

fn recall(client: &Client, wanted: Wanted) -> Result<Recalled> {
    let Some(mut name) = wanted.project else {
        return Ok(Recalled::default());
    };
    if wanted.is_personal {
        name = client.personal_project_or(&name, wanted.is_work_tree)?;
    }
    let is_shared = !name_key(&name).starts_with(PERSONAL);
    let client = client.recorded_in(is_shared.then_some(name.as_str()));
    let mut recalled = Recalled::default();
    if wanted.page {
        recalled.page = Some(context::recall(&client, &name, &wanted.folder, None)?);
    }
    if let Some(prompt) = &wanted.prompt {
        recalled.matches = Some(context::recall(&client, &name, &wanted.folder, Some(prompt))?);
    }
    recalled.name = Some(name);
    Ok(recalled)
}

fn drop_pages_if_refused(spool: &Spool, error: &anyhow::Error) {
    if saved_page::is_refusal(error) {
        saved_page::drop_of(spool);
    }
}

/// Delivers the spool, and recalls. `None` after the timeout.
pub(super) fn call_gateway(
    args: &Args,
    spool: Spool,
    event: Event,
    wanted: Wanted,
) -> Result<Option<Result<Recalled>>> {
    let client = args.client.public()?;
    let timeout = Duration::from_secs(args.timeout_seconds.into());
    let (sender, result) = mpsc::sync_channel(1);
    // After a timeout the process ends without this thread. Whatever it was sending is still in the spool.
    std::thread::spawn(move || {
        // The user is waiting at a prompt, and the next response delivers it anyway.
        if !matches!(event, Event::Prompt | Event::Subagent)
            && let Err(error) = spool.deliver(&client, Instant::now() + timeout / 2)
        {
            spool.note_failure(&error);
            drop_pages_if_refused(&spool, &error);
            warn(&error.context("messages stay in the spool"));
        }
        let recalled = recall(&client, wanted).inspect_err(|error| drop_pages_if_refused(&spool, error));
        drop(sender.send(recalled));
    });
    Ok(result.recv_timeout(timeout.saturating_sub(BEGAN.elapsed())).ok())
}
