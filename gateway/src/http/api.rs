//! Tools and listings that programs reach as plain REST, on the public listener: the same checks, limits and answers as
//! over MCP. One table says what every path takes.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::routing::any;
use http::header::{ALLOW, ETAG};
use http::{HeaderValue, Method, Response, StatusCode};
use serde_json::Value;
use uuid::Uuid;

use super::answer::{json_response, rest_fault};
use super::entrance::caller_of;
use super::graph::{self, Listing};
use super::{gate, given};
use crate::app::App;
use crate::fault::Fault;
use crate::mcp::schema::{self, Surface, meant_arguments};
use crate::mcp::tools::ToolCall;
use crate::metric::InFlight;

/// What a path takes.
struct Path {
    route: &'static str,
    /// Of the metrics.
    op: &'static str,
    /// What GET lists.
    listing: Option<Listing>,
    calls: &'static [RestCall],
}

/// A method of a path, and the call that it means.
struct RestCall {
    method: Method,
    /// A name of a tool, or of a call that REST alone has.
    name: &'static str,
    /// The argument that the last part of the path is.
    named: Option<&'static str>,
}

impl RestCall {
    const fn new(method: Method, name: &'static str) -> Self {
        Self {
            method,
            name,
            named: None,
        }
    }

    const fn of(method: Method, name: &'static str, named: &'static str) -> Self {
        Self {
            method,
            name,
            named: Some(named),
        }
    }
}

static PATHS: [Path; 11] = [
    Path {
        route: "/api/graph",
        op: "graph",
        listing: Some(graph::GRAPH),
        calls: &[],
    },
    Path {
        route: "/api/graph/nodes",
        op: "graph",
        listing: Some(graph::NODES),
        calls: &[RestCall::new(Method::POST, "store_node")],
    },
    Path {
        route: "/api/graph/nodes/{id}",
        op: "graph",
        listing: None,
        calls: &[
            RestCall::of(Method::GET, "get_node", "node_id"),
            RestCall::of(Method::PATCH, "update_node", "node_id"),
            RestCall::of(Method::DELETE, "delete_node", "node_id"),
        ],
    },
    Path {
        route: "/api/graph/split-alias",
        op: "graph",
        listing: None,
        calls: &[RestCall::new(Method::POST, "split_alias")],
    },
    Path {
        route: "/api/graph/edges",
        op: "graph",
        listing: Some(graph::EDGES),
        calls: &[RestCall::new(Method::POST, "store_edge")],
    },
    Path {
        route: "/api/graph/edges/{id}",
        op: "graph",
        listing: None,
        calls: &[
            RestCall::of(Method::GET, "get_edge", "edge_id"),
            RestCall::of(Method::PATCH, "update_edge", "edge_id"),
            RestCall::of(Method::DELETE, "delete_edge", "edge_id"),
        ],
    },
    Path {
        route: "/api/graph/transcripts",
        op: "graph",
        listing: Some(graph::TRANSCRIPTS),
        calls: &[],
    },
    Path {
        route: "/api/graph/query",
        op: "query",
        listing: None,
        calls: &[RestCall::new(Method::POST, "query_graph")],
    },
    Path {
        route: "/api/graph/retrieval-debug",
        op: "query",
        listing: None,
        calls: &[RestCall::new(Method::POST, "debug_retrieval")],
    },
    Path {
        route: "/api/graph/diff",
        op: "diff",
        listing: None,
        calls: &[RestCall::new(Method::GET, "graph_diff")],
    },
    Path {
        route: "/api/memory_replay",
        op: "memory_replay",
        listing: None,
        calls: &[RestCall::new(Method::POST, "memory_replay")],
    },
];

impl Path {
    /// Every method, as `Allow` names them.
    fn methods(&self) -> String {
        let mut methods: Vec<&str> = self.calls.iter().map(|call| call.method.as_str()).collect();
        if self.listing.is_some() {
            methods.insert(0, "GET");
        }
        methods.join(", ")
    }
}

pub(crate) fn routes() -> Router<Arc<App>> {
    PATHS.iter().fold(Router::new(), |router, path| {
        let handler =
            move |State(app): State<Arc<App>>, request: Request| async move { answer(&app, path, request).await };
        router.route(path.route, any(handler))
    })
}

/// Host and origin, then the credential, the method, the scope, the arguments: the order of the MCP paths.
async fn answer(app: &Arc<App>, path: &'static Path, request: Request) -> Response<Body> {
    let request_id = Uuid::now_v7().to_string();
    let started = app.clock.monotonic();
    let in_flight = InFlight::enter();
    let methods = path.methods();
    let mut response = match app.public_guard.check(request.uri(), request.headers()) {
        Err(fault) => rest_fault(&fault, &request_id),
        Ok(origin) if request.method() == Method::OPTIONS => {
            let mut response = Response::new(Body::empty());
            *response.status_mut() = StatusCode::NO_CONTENT;
            allow(&mut response, &methods);
            origin.mark_preflight(response.headers_mut(), &methods);
            response
        }
        Ok(origin) => {
            let mut response = match Box::pin(run(app, path, request, &request_id)).await {
                Ok(value) => told(&value),
                Err(fault) => rest_fault(&fault, &request_id),
            };
            if response.status() == StatusCode::METHOD_NOT_ALLOWED {
                allow(&mut response, &methods);
            }
            origin.mark(response.headers_mut());
            response
        }
    };
    if let Ok(value) = HeaderValue::from_str(&request_id) {
        response.headers_mut().insert("x-request-id", value);
    }
    drop(in_flight);
    let spent = app.clock.monotonic().saturating_sub(started);
    gate::count("rest", path.op, response.status(), spent);
    response
}

fn allow(response: &mut Response<Body>, methods: &str) {
    if let Ok(value) = HeaderValue::from_str(methods) {
        response.headers_mut().insert(ALLOW, value);
    }
}

/// The answer; one that is a single node or edge has its version as `ETag`.
fn told(value: &Value) -> Response<Body> {
    let mut response = json_response(StatusCode::OK, value);
    let version = value.get("version").and_then(Value::as_u64);
    if let Some(tag) = version.and_then(|version| HeaderValue::from_str(&format!("\"{version}\"")).ok()) {
        response.headers_mut().insert(ETAG, tag);
    }
    response
}

async fn run(app: &Arc<App>, path: &'static Path, request: Request, request_id: &str) -> Result<Value, Fault> {
    let caller = caller_of(app, request.uri(), request.headers()).await?;
    if let Some(listing) = path.listing
        && request.method() == Method::GET
    {
        return graph::listed(app, &caller, listing, request.uri(), request_id).await;
    }
    let Some(meant) = path.calls.iter().find(|call| call.method == *request.method()) else {
        let what = format!("this path takes {} only", path.methods());
        return Err(Fault::new("method_not_allowed", what));
    };
    let tool = schema::find_rest_call(meant.name).ok_or_else(Fault::internal)?;
    caller.require(tool.scopes)?;
    let _pass = app.rates.enter(&caller, tool.cost())?;
    let (parts, body) = request.into_parts();
    let given = given::arguments(app, tool, meant.named, &parts, body).await?;
    let given = meant_arguments(meant.name, &given);
    let id = given::request_id(&parts.headers, request_id)?;
    let call = ToolCall::begin(app, &caller, tool, Surface::Rest, &given, id)?;
    Ok(call.run().await?.structured)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_call_of_the_table_exists_and_asks_for_a_scope() {
        for path in &PATHS {
            for call in path.calls {
                let tool = schema::find_rest_call(call.name).expect(call.name);
                assert!(!tool.scopes.words().is_empty(), "{} {}", call.method, path.route);
                let writes = tool.scopes.words().contains(&"graph:write");
                assert_ne!(tool.hints.read_only, writes, "{} {}", call.method, path.route);
            }
        }
    }
}
