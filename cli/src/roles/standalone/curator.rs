//! Runs the curator beside the gateway, under a service of its own.

use std::path::PathBuf;
use std::sync::{Arc, mpsc};

use anyhow::{Context as _, Result};
use serde_json::Value;
use waggle_client::client::refused;
use waggle_client::commands::curate::{CurationApi, Operation, RoundState, ServiceArgs};
use waggle_config::identity::{self, Access, DataDir};
use waggle_config::runtime::clock::Clock;
use waggle_config::runtime::tasks::{Kind, Tasks};
use waggle_domain::base::time::Millis;
use waggle_gateway::{CuratorHandle, Gateway, Secret};

use crate::roles::bootstrap::Bootstrap;

const ERROR_CHARS_MAX: usize = 500;

type Call = (Operation, Value, mpsc::SyncSender<Result<Value, Value>>);

/// The curator's thread waits for a model for minutes, so it hands its calls to a task and never enters the server's runtime.
struct Calls(tokio::sync::mpsc::Sender<Call>);

impl CurationApi for Calls {
    fn call(&self, operation: Operation, arguments: &Value) -> Result<Value> {
        let (sender, result) = mpsc::sync_channel(1);
        drop(self.0.blocking_send((operation, arguments.clone(), sender)));
        let result = result.recv().context("the server is stopping")?;
        Ok(result.map_err(|problem| refused(&problem, 500, "the call failed"))?)
    }
}

fn since_file(dir: &DataDir) -> PathBuf {
    dir.root().join("curator/since")
}

/// When the setting was first given. Turning a curator on must not send the whole history to a model.
fn since(dir: &DataDir, clock: &dyn Clock) -> Result<Millis> {
    let file = since_file(dir);
    let saved = std::fs::read_to_string(&file).unwrap_or_default();
    if let Ok(at) = saved.trim().parse() {
        return Ok(Millis(at));
    }
    let now = clock.wall();
    identity::write(&file, format!("{}\n", now.0).as_bytes(), Access::Everyone)?;
    Ok(now)
}

pub(super) struct Place<'a> {
    pub(super) dir: &'a DataDir,
    pub(super) tenant: &'a str,
    pub(super) environment: &'a str,
    pub(super) gateway: &'a Gateway,
    pub(super) clock: &'a Arc<dyn Clock>,
}

pub(super) async fn start(
    args: &ServiceArgs,
    place: Place<'_>,
    mut bootstrap: Bootstrap<'_>,
    tasks: &Tasks,
) -> Result<()> {
    let Some(model) = args.checked_model()? else {
        // What is said from now on is not for a later curator either.
        drop(std::fs::remove_file(since_file(place.dir)));
        return Ok(());
    };
    let key_file = place.dir.operator_key().with_file_name("curator-key");
    let key = bootstrap.curator(&key_file, place.tenant, place.environment).await?;
    let handle = place
        .gateway
        .admit_curator(Secret::new(key), since(place.dir, &**place.clock)?);
    handle.update_status(|status| model.clone_into(&mut status.model));

    let (sender, mut calls) = tokio::sync::mpsc::channel::<Call>(1);
    let gateway = handle.clone();
    let answer_calls = async move {
        while let Some((operation, arguments, result)) = calls.recv().await {
            drop(result.send(gateway.call(operation.name(), arguments).await));
        }
    };
    let stopping = tasks.stopping();
    tasks.spawn(Kind::Job, "curator", async move {
        stopping.run_until_cancelled(answer_calls).await;
    });

    let args = args.clone();
    let clock = Arc::clone(place.clock);
    let budget_file = place.dir.root().join("curator/budget");
    let work = move || {
        let observe = |state| note(&handle, &*clock, state);
        if let Err(error) = args.serve(&Calls(sender), budget_file, &observe) {
            tracing::error!("the curator has stopped: {error:#}");
        }
    };
    let thread = std::thread::Builder::new().name("curator".to_owned());
    thread.spawn(work).context("start the curator")?;
    Ok(())
}

fn note(handle: &CuratorHandle, clock: &dyn Clock, state: RoundState) {
    handle.update_status(|status| {
        status.backlog = state.backlog;
        status.over_budget = state.is_over_budget;
        match state.latest {
            Some(Ok(())) => status.failing = false,
            Some(Err(error)) => {
                status.failing = true;
                status.last_error = Some(error.chars().take(ERROR_CHARS_MAX).collect());
                status.last_error_at = Some(clock.wall().to_string());
            }
            // The conversation that failed is gone, or another curator has taken it.
            None => status.failing &= state.backlog > 0,
        }
    });
}
