//! The REST adapter: one handler for every route of the registry, on the public and on the admin listener.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::routing::any;
use http::header::{ALLOW, CONNECTION, ETAG};
use http::{HeaderValue, Method, Response, StatusCode};
use uuid::Uuid;
use waggle_domain::base::order::Order as _;
use waggle_domain::cluster::meta::KeyScopes;

use super::answer::{json_response, rest_fault};
use super::{gate, request};
use crate::auth::{Caller, tenant_given};
use crate::fault::Fault;
use crate::metric::InFlight;
use crate::ops::{Entry, Payload, Route, execute, registry};
use crate::state::App;
use crate::trace::{self, Trace};

/// The routes of one path.
struct Resource {
    is_admin: bool,
    /// The `op` label of its metrics.
    label: &'static str,
    routes: Vec<(&'static Entry, &'static Route)>,
}

pub(crate) fn public_routes(has_tenant_admin: bool) -> Router<Arc<App>> {
    routes(false, |entry| {
        !entry.is_admin() || (has_tenant_admin && entry.is_for_laptops)
    })
}

pub(super) fn admin_routes() -> Router<Arc<App>> {
    routes(true, Entry::is_admin)
}

fn routes(is_admin: bool, is_served: impl Fn(&Entry) -> bool) -> Router<Arc<App>> {
    let mut paths: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for entry in registry::all().iter().filter(|entry| is_served(entry)) {
        for route in &entry.routes {
            paths.entry(&route.path).or_default().push((entry, route));
        }
    }
    paths.into_iter().fold(Router::new(), |router, (path, mut routes)| {
        routes.order_by_key(|(_, route)| (route.method != Method::GET, route.method == Method::DELETE));
        let resource = Arc::new(Resource {
            is_admin,
            label: metric_label(path),
            routes,
        });
        router.route(
            path,
            any(move |State(app), request| async move { resource.respond(&app, request).await }),
        )
    })
}

fn metric_label(path: &str) -> &'static str {
    match path.split('/').skip(2).collect::<Vec<_>>()[..] {
        ["graph", "query" | "retrieval-debug"] => "query",
        ["graph", "diff"] => "diff",
        ["graph", "export" | "import"] | ["exports" | "uploads", ..] => "transfer",
        ["graph", ..] => "graph",
        ["memory_replay"] => "memory_replay",
        ["transcripts", "handoff"] => "handoff",
        ["tools", ..] => "tool",
        _ => "other",
    }
}

impl Resource {
    /// Checks host and origin, credential, method, scope and arguments in that order, as the MCP paths do.
    async fn respond(&self, app: &Arc<App>, request: Request) -> Response<Body> {
        let request_id = Uuid::now_v7().to_string();
        let (started, _in_flight) = (app.clock.monotonic(), InFlight::enter());
        let methods: Vec<&str> = self.routes.iter().map(|(_, route)| route.method.as_str()).collect();
        let methods = methods.join(", ");
        let guard = if self.is_admin {
            &app.admin_guard
        } else {
            &app.public_guard
        };
        let mut response = match guard.check(request.uri(), request.headers()) {
            Err(fault) => {
                Trace::new("rest", &request_id, &request).turn_away(&fault);
                rest_fault(&fault, &request_id)
            }
            Ok(origin) if request.method() == Method::OPTIONS && !self.is_admin => {
                let mut response = Response::new(Body::empty());
                *response.status_mut() = StatusCode::NO_CONTENT;
                origin.mark_preflight(response.headers_mut(), &methods);
                response
            }
            Ok(origin) => {
                let trace = (!self.is_admin).then(|| Trace::new("rest", &request_id, &request));
                let call = Box::pin(self.call(app, request, &request_id, &methods));
                let result = trace::within(trace, async { call.await.inspect_err(trace::refused) }).await;
                let mut response = result.unwrap_or_else(|fault| self.refuse(&fault, &request_id));
                origin.mark(response.headers_mut());
                response
            }
        };
        if matches!(
            response.status(),
            StatusCode::NO_CONTENT | StatusCode::METHOD_NOT_ALLOWED
        ) {
            set(&mut response, ALLOW.as_str(), &methods);
        }
        set(&mut response, "x-request-id", &request_id);
        if !self.is_admin {
            gate::count(
                "rest",
                self.label,
                response.status(),
                app.clock.monotonic().saturating_sub(started),
            );
        }
        response
    }

    async fn call(
        &self,
        app: &Arc<App>,
        request: Request,
        request_id: &str,
        methods: &str,
    ) -> Result<Response<Body>, Fault> {
        let mut caller = gate::authenticate(app, request.headers(), request.extensions(), request.uri().path()).await?;
        caller.identity.is_viewer = request.headers().contains_key("waggle-viewer");
        let is_administration = self.routes.iter().any(|(entry, _)| entry.is_admin());
        if !is_administration && !request::named_tenants(request.uri()).is_empty() {
            return Err(tenant_given());
        }
        if is_administration && !self.is_admin {
            check_laptop(&caller)?;
        }
        let method = if request.method() == Method::HEAD {
            &Method::GET
        } else {
            request.method()
        };
        let Some((entry, route)) = self.routes.iter().find(|(_, route)| route.method == method) else {
            return Err(Fault::new(
                "method_not_allowed",
                format!("this path takes {methods} only"),
            ));
        };
        let result = execute(
            app,
            &caller,
            entry,
            request::read(app, entry, route, request, request_id),
        )
        .await?;
        if let Some(file) = result.file {
            return Ok(file);
        }
        let mut response = json_response(result.status.unwrap_or(route.status), &result.content.structured);
        if let Some(version) = result.content.structured["version"].as_u64() {
            set(&mut response, ETAG.as_str(), &format!("\"{version}\""));
        }
        Ok(response)
    }

    fn refuse(&self, fault: &Fault, request_id: &str) -> Response<Body> {
        let mut response = rest_fault(fault, request_id);
        // The rest of a refused upload may be too long to discard, so the client must not count on the connection.
        if self
            .routes
            .iter()
            .any(|(entry, _)| matches!(entry.payload, Payload::Upload(_)))
        {
            set(&mut response, CONNECTION.as_str(), "close");
        }
        response
    }
}

/// Administration on the public listener is for a tenant's own people.
fn check_laptop(caller: &Caller) -> Result<(), Fault> {
    let what = match () {
        () if caller.is_operator() => "an operator's key works only on the admin listener (gateway.admin_listen)",
        () if caller.identity.is_other_client => {
            "an agent's token cannot administer; use Studio or `waggle login --admin`"
        }
        () if caller.identity.grant.is_some() && !caller.scopes.contains(KeyScopes::ADMIN_READ) => {
            "this sign-in cannot administer; if you are an administrator, run `waggle login --admin`"
        }
        () => return Ok(()),
    };
    Err(Fault::new("authorization_failed", what))
}

fn set(response: &mut Response<Body>, name: &str, value: &str) {
    if let (Ok(name), Ok(value)) = (name.parse::<http::HeaderName>(), HeaderValue::from_str(value)) {
        response.headers_mut().insert(name, value);
    }
}
