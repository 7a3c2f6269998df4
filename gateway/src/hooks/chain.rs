//! Runs the `pre_store` hooks of one write: first the raw ones, then redaction, then the others.

use std::sync::atomic::Ordering;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Map, Value, json};
use tokio::time::Instant;
use waggle_proto::wire::{PendingWrite, PrepareWriteReply, PrepareWriteRequest};

use super::config::{Hook, Program};
use super::extractor::extract_transcript;
use super::payload::Hooked;
use super::process;
use crate::auth::Caller;
use crate::fault::Fault;
use crate::route::Call;
use crate::state::App;

/// Time limit for all hooks of one write.
const CHAIN_TIME_MAX: Duration = Duration::from_secs(5);
/// How much of a denial's code and reason the caller sees.
const REASON_CHARS_MAX: usize = 500;

#[derive(Deserialize)]
#[serde(tag = "action", rename_all = "snake_case")]
enum Decision {
    Allow,
    Modify {
        delta: Map<String, Value>,
    },
    Deny {
        #[serde(default)]
        code: String,
        #[serde(default)]
        reason: String,
    },
}

/// Returns the request as the hooks leave it. The node validates and redacts it once more when it is sent.
pub(crate) async fn pre_store<R: Hooked>(app: &App, caller: &Caller, call: &Call, mut request: R) -> Result<R, Fault> {
    let installed = app.hooks.installed.load_full();
    if !installed.is_empty() {
        let mut chain = Chain {
            app,
            caller,
            call,
            time_left: CHAIN_TIME_MAX,
        };
        Box::pin(chain.run(&installed, &mut request)).await?;
    }
    Ok(request)
}

struct Chain<'a> {
    app: &'a App,
    caller: &'a Caller,
    call: &'a Call,
    time_left: Duration,
}

impl Chain<'_> {
    async fn run(&mut self, installed: &[Hook], request: &mut dyn Hooked) -> Result<(), Fault> {
        // Only the node knows the namespace of an update.
        let known = match request.scope() {
            Some(scope) => Some(names_of(self.app, self.caller, &scope.project).await?),
            None => None,
        };
        for raw in [true, false] {
            let hooks = select(installed, raw, known.as_deref());
            if hooks.is_empty() {
                continue;
            }
            let prepared = self.prepare(request.to_pending(), !raw).await?;
            if prepared.namespace.is_empty() {
                // The memory does not exist, which the update itself reports.
                return Ok(());
            }
            request.replace(prepared.write.unwrap_or_default())?;
            self.call.is_masked.fetch_or(prepared.is_masked, Ordering::Relaxed);
            let names = names_of(self.app, self.caller, &prepared.project).await?;
            for hook in select(installed, raw, Some(&names)) {
                if matches!(hook.program, Program::Extractor(_)) && request.operation() == super::message::OPERATION {
                    continue;
                }
                let event = self.event(&*request, &prepared.namespace, prepared.auto_extract);
                self.step(hook, &event, &mut *request).await?;
            }
        }
        Ok(())
    }

    async fn prepare(&self, write: PendingWrite, redact: bool) -> Result<PrepareWriteReply, Fault> {
        let read = Call::new(self.call.request_id.clone(), 0, self.call.deadline, false);
        let request = PrepareWriteRequest {
            context: None,
            write: Some(write),
            redact,
        };
        self.app.cluster.call(self.caller, &read, request).await
    }

    fn event(&self, request: &dyn Hooked, namespace: &str, auto_extract: bool) -> Value {
        let scope = request
            .scope()
            .map(|scope| json!({"project": scope.project, "agent_id": scope.agent_id, "session_id": scope.session_id}));
        json!({
            "event": "pre_store",
            "event_id": uuid::Uuid::now_v7().to_string(),
            "operation": request.operation(),
            "at": self.app.clock.wall().to_string(),
            "tenant": self.caller.tenant.as_str(),
            "namespace": namespace,
            "scope": scope,
            "author": self.caller.principal,
            "request_id": self.call.request_id,
            "auto_extract": auto_extract,
            "payload": request.payload(),
        })
    }

    /// Runs one hook and applies its decision or its fail mode.
    async fn step(&mut self, hook: &Hook, event: &Value, request: &mut dyn Hooked) -> Result<(), Fault> {
        let started = Instant::now();
        let output = self.output(hook, event).await?;
        let spent = started.elapsed();
        self.time_left = self.time_left.saturating_sub(spent);
        metrics::histogram!("waggle_gateway_hook_duration_seconds", "hook" => hook.name.clone())
            .record(spent.as_secs_f64());
        let applied = match output.and_then(|output| decision(&output)) {
            Ok(Decision::Allow) => Ok("allow"),
            Ok(Decision::Modify { delta }) => request.modify(delta).map(|()| "modify"),
            Ok(Decision::Deny { code, reason }) => {
                count(hook, "deny");
                return Err(denied(hook, &code, &reason));
            }
            Err(why) => Err(why),
        };
        count(hook, applied.as_ref().copied().unwrap_or("failed"));
        let Err(why) = applied else { return Ok(()) };
        tracing::warn!(hook = %hook.name, %why, fails_open = hook.fails_open, "a hook failed");
        if hook.fails_open {
            return Ok(());
        }
        let what = format!("hook '{}' {why}; nothing was stored", hook.name);
        Err(Fault::new("hook_failed", what))
    }

    /// The inner error is a failure of the hook; the outer one is overload.
    async fn output(&self, hook: &Hook, event: &Value) -> Result<Result<Vec<u8>, String>, Fault> {
        let (path, args) = match &hook.program {
            Program::Extractor(attach) => return Ok(Ok(extract_transcript(event, *attach).to_string().into_bytes())),
            Program::Exec { path, args } => (path, args),
        };
        let deadline = self.call.deadline.min(Instant::now() + self.time_left);
        let _permit = self.app.hooks.processes.acquire(deadline).await?;
        let timeout = hook.timeout.min(deadline.saturating_duration_since(Instant::now()));
        let input = format!("{event}\n");
        Ok(process::run(path, args, input.as_bytes(), timeout).await)
    }
}

/// A hook runs if it covers a project's namespace or any of its names.
pub(super) async fn names_of(app: &App, caller: &Caller, project: &str) -> Result<Vec<String>, Fault> {
    let sharing = app.sharing.of(app, &caller.tenant).await?;
    let names = sharing.projects.list().names_for_rules(project);
    Ok([vec![names.namespace], names.others].concat())
}

/// The hooks of one phase that cover one of these namespaces, or that may do so if those are unknown.
fn select<'a>(installed: &'a [Hook], raw: bool, namespaces: Option<&[String]>) -> Vec<&'a Hook> {
    installed
        .iter()
        .filter(|hook| hook.raw == raw && namespaces.is_none_or(|all| all.iter().any(|one| hook.covers(one))))
        .collect()
}

fn decision(output: &[u8]) -> Result<Decision, String> {
    let output = output
        .strip_prefix("\u{feff}".as_bytes())
        .unwrap_or(output)
        .trim_ascii();
    if output.is_empty() {
        return Ok(Decision::Allow);
    }
    // The parser's message could quote the payload.
    serde_json::from_slice(output).map_err(|_| "did not print one JSON decision: allow, modify or deny".to_owned())
}

fn denied(hook: &Hook, code: &str, reason: &str) -> Fault {
    let mut what = format!("hook '{}' denied the write", hook.name);
    for part in [code, reason].into_iter().filter(|part| !part.is_empty()) {
        what.push_str(": ");
        let printable = part.chars().map(|c| if c.is_control() { ' ' } else { c });
        what.extend(printable.take(REASON_CHARS_MAX));
    }
    Fault::new("hook_denied", what)
}

fn count(hook: &Hook, outcome: &'static str) {
    if outcome == "failed" {
        hook.failures_in_a_row.fetch_add(1, Ordering::Relaxed);
    } else {
        hook.failures_in_a_row.store(0, Ordering::Relaxed);
    }
    metrics::counter!("waggle_gateway_hook_runs_total", "hook" => hook.name.clone(), "outcome" => outcome).increment(1);
}
