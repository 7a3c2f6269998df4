//! The curator that runs in a standalone server's own process: which conversations it takes, its calls, and how it fares.

use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::Instant;
use uuid::Uuid;
use waggle_domain::base::owner::is_end_user;
use waggle_domain::base::scope::name_key;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::members::Access;
use waggle_proto::wire::{self, curation_request};

use crate::auth::Caller;
use crate::fault::Fault;
use crate::ops::{Request, Surface, execute, registry};
use crate::options::Secret;
use crate::route::Call;
use crate::state::App;

/// What `waggle status` shows of it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CuratorStatus {
    pub model: String,
    /// Conversations that were due at its last look, and are not curated yet.
    pub backlog: u64,
    pub over_budget: bool,
    /// Nothing has succeeded since the last error.
    pub failing: bool,
    pub last_error: Option<String>,
    pub last_error_at: Option<String>,
}

pub(crate) struct ServerCurator {
    key: Secret,
    /// It takes what was said from then on.
    since: Millis,
    pub(crate) status: Mutex<CuratorStatus>,
}

impl ServerCurator {
    async fn caller(&self, app: &App) -> Result<Caller, Fault> {
        let key = HeaderValue::from_bytes(self.key.bytes()).map_err(|_| Fault::internal())?;
        let headers = HeaderMap::from_iter([(HeaderName::from_static("x-api-key"), key)]);
        let mut caller = app.authenticate(&headers, "/api/curation").await?;
        caller.identity.is_server_curator = true;
        Ok(caller)
    }

    /// The uncurated conversations that it takes. The node leaves out personal projects, and restricted ones of which its service is no
    /// member. Every service can read an open application's end users, so those wait until their project has members too.
    pub(crate) async fn pending(
        &self,
        app: &App,
        caller: &Caller,
        mut filter: curation_request::Pending,
    ) -> Result<wire::CurationReply, Fault> {
        filter.since = Some(self.since.0);
        let request = wire::CurationRequest {
            context: None,
            action: Some(curation_request::Action::Pending(filter)),
        };
        let deadline = Instant::now() + app.limits.call_time_default();
        let call = Call::new(Uuid::now_v7().to_string(), 0, deadline, false);
        let sharing = app.sharing.of(app, &caller.tenant).await?;
        let mut reply = app.cluster.call(caller, &call, request).await?;
        reply.sessions.retain(|session| {
            let is_unprotected =
                is_end_user(&name_key(&session.project)) && sharing.access(&session.project) == Access::Open;
            !is_unprotected && !sharing.projects.is_finished(&session.project)
        });
        Ok(reply)
    }

    /// Whether a person's own curator can leave this conversation to it.
    pub(crate) async fn relieves(&self, app: &App, asker: &Caller, conversation: &wire::Scope) -> bool {
        let status = self.status.lock().clone();
        !status.failing && !status.over_budget && self.takes(app, asker, conversation).await
    }

    /// A round can last hours, so this is asked again before each read.
    pub(crate) async fn takes(&self, app: &App, asker: &Caller, conversation: &wire::Scope) -> bool {
        let Ok(caller) = self.caller(app).await else {
            return false;
        };
        let filter = curation_request::Pending {
            project: Some(conversation.project.clone()),
            session_id: Some(conversation.session_id.clone()),
            ..Default::default()
        };
        if caller.tenant != asker.tenant {
            return false;
        }
        let pending = self.pending(app, &caller, filter).await;
        pending.is_ok_and(|reply| !reply.sessions.is_empty())
    }
}

/// Lets that curator call the gateway without a socket, with its service's key and under every policy.
#[derive(Clone)]
pub struct CuratorHandle {
    app: Arc<App>,
    curator: Arc<ServerCurator>,
}

impl CuratorHandle {
    pub(crate) fn install(app: &Arc<App>, key: Secret, since: Millis) -> Self {
        let status = Mutex::default();
        let curator = app
            .curator
            .get_or_init(|| Arc::new(ServerCurator { key, since, status }));
        Self {
            app: Arc::clone(app),
            curator: Arc::clone(curator),
        }
    }

    /// Runs the operation of this name. An error is what REST would have sent.
    pub async fn call(&self, operation: &str, arguments: Value) -> Result<Value, Value> {
        let request_id = Uuid::now_v7().to_string();
        let result = Box::pin(self.run(operation, arguments, &request_id)).await;
        result.map_err(|fault| Value::Object(fault.fields(&request_id)))
    }

    async fn run(&self, operation: &str, arguments: Value, request_id: &str) -> Result<Value, Fault> {
        let entry = registry::all().iter().find(|entry| entry.name == operation);
        let (Some(entry), Value::Object(arguments)) = (entry, arguments) else {
            return Err(Fault::internal());
        };
        let caller = self.curator.caller(&self.app).await?;
        let request = Request::new(Surface::Rest, arguments, request_id.to_owned());
        let response = execute(&self.app, &caller, entry, async { Ok(request) }).await?;
        Ok(response.content.structured)
    }

    pub fn update_status(&self, change: impl FnOnce(&mut CuratorStatus)) {
        change(&mut self.curator.status.lock());
    }
}
