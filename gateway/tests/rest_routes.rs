//! Every REST route: the tenant is the one of the credential, and whoever names one is refused. And the listing of a
//! graph.

use bytes::Bytes;
use http::{Method, StatusCode};
use http_body_util::Full;
use serde_json::{Value, json};
use waggle_domain::cluster::meta::KeyScopes;
use waggle_proto::wire::error_detail;

use crate::support::{self, Reply, Running};

const NODE: &str = "/api/graph/nodes/07070707-0707-0707-0707-070707070701";
const EDGE: &str = "/api/graph/edges/07070707-0707-0707-0707-0707070707ca";

/// Routes of the public listener as they stand in the code, with an address that leads there.
const PUBLIC: [(Method, &str, &str); 22] = [
    (Method::POST, "/api/graph/split-alias", "/api/graph/split-alias"),
    (Method::GET, "/api/exports/{sealed}", "/api/exports/abc"),
    (Method::GET, "/api/graph", "/api/graph"),
    (Method::GET, "/api/graph/nodes", "/api/graph/nodes"),
    (Method::POST, "/api/graph/nodes", "/api/graph/nodes"),
    (Method::GET, "/api/graph/nodes/{id}", NODE),
    (Method::PATCH, "/api/graph/nodes/{id}", NODE),
    (Method::DELETE, "/api/graph/nodes/{id}", NODE),
    (Method::GET, "/api/graph/edges", "/api/graph/edges"),
    (Method::POST, "/api/graph/edges", "/api/graph/edges"),
    (Method::GET, "/api/graph/edges/{id}", EDGE),
    (Method::PATCH, "/api/graph/edges/{id}", EDGE),
    (Method::DELETE, "/api/graph/edges/{id}", EDGE),
    (Method::GET, "/api/graph/transcripts", "/api/graph/transcripts"),
    (Method::POST, "/api/graph/query", "/api/graph/query"),
    (Method::POST, "/api/graph/retrieval-debug", "/api/graph/retrieval-debug"),
    (Method::GET, "/api/graph/diff", "/api/graph/diff"),
    (Method::GET, "/api/graph/export", "/api/graph/export"),
    (Method::POST, "/api/graph/import", "/api/graph/import"),
    (Method::POST, "/api/uploads", "/api/uploads"),
    (Method::POST, "/api/memory_replay", "/api/memory_replay"),
    (Method::POST, "/api/transcripts/handoff", "/api/transcripts/handoff"),
];

/// The same of the admin listener.
const ADMIN: [(Method, &str, &str); 21] = [
    (Method::GET, "/api/admin/sites", "/api/admin/sites"),
    (Method::POST, "/api/admin/sites", "/api/admin/sites"),
    (Method::GET, "/api/admin/sites/{peer}", "/api/admin/sites/b"),
    (Method::DELETE, "/api/admin/sites/{peer}", "/api/admin/sites/b"),
    (
        Method::POST,
        "/api/admin/sites/{peer}/{action}",
        "/api/admin/sites/b/share",
    ),
    (Method::GET, "/api/admin/tenants", "/api/admin/tenants"),
    (Method::POST, "/api/admin/tenants", "/api/admin/tenants"),
    (Method::GET, "/api/admin/tenants/{id}", "/api/admin/tenants/acme"),
    (Method::GET, "/api/admin/keys", "/api/admin/keys"),
    (Method::POST, "/api/admin/keys", "/api/admin/keys"),
    (Method::DELETE, "/api/admin/keys/{id}", "/api/admin/keys/abc"),
    (Method::GET, "/api/admin/cluster", "/api/admin/cluster"),
    (Method::POST, "/api/admin/cluster/plan", "/api/admin/cluster/plan"),
    (
        Method::POST,
        "/api/admin/cluster/finalize-upgrade",
        "/api/admin/cluster/finalize-upgrade",
    ),
    (Method::POST, "/api/admin/join-tokens", "/api/admin/join-tokens"),
    (Method::GET, "/api/admin/moves", "/api/admin/moves"),
    (Method::POST, "/api/admin/moves", "/api/admin/moves"),
    (Method::DELETE, "/api/admin/moves/{id}", "/api/admin/moves/1"),
    (Method::POST, "/api/admin/nodes/{id}/state", "/api/admin/nodes/1/state"),
    (
        Method::POST,
        "/api/admin/shards/{id}/leader",
        "/api/admin/shards/1/leader",
    ),
    (
        Method::GET,
        "/api/admin/shards/{id}/digests",
        "/api/admin/shards/1/digests",
    ),
];

async fn send(running: &Running, method: &Method, path: &str, key: Option<&str>, body: &str) -> Reply {
    let request = running
        .request(method.clone(), path, key)
        .header("content-type", "application/json")
        .body(Full::new(Bytes::copy_from_slice(body.as_bytes())))
        .expect("a request");
    running.send(request).await
}

#[tokio::test]
async fn a_tenant_in_the_address_is_refused_whatever_it_is() {
    let running = Running::start().await;
    let key = running.key(KeyScopes::ALL);
    for (method, _, path) in &PUBLIC {
        for query in [
            "tenant_id=other",
            "tenant_id=acme",
            "tenant=other",
            "tenant_id=",
            "project=x&tenant%5Fid=other",
            "TENANT_ID=other",
        ] {
            let path = format!("{path}?{query}");
            let reply = send(&running, method, &path, Some(&key), "{}").await;
            assert_eq!(reply.status, StatusCode::FORBIDDEN, "{method} {path}: {:?}", reply.body);
            assert_eq!(reply.body["error_code"], "authorization_failed", "{method} {path}");
            let stranger = send(&running, method, &path, None, "{}").await;
            assert_eq!(stranger.status, StatusCode::UNAUTHORIZED, "{method} {path}");
        }
    }
    assert!(
        running.stub.graphs.heads.lock().expect("heads").is_empty(),
        "nothing was imported"
    );
}

#[tokio::test]
async fn a_tenant_in_a_body_is_refused() {
    let running = Running::start().await;
    let key = running.key(KeyScopes::ALL);
    let message = json!({"role": "user", "content": "hello"});
    let bodies = [
        ("/api/memory_replay", json!({"tenant_id": "acme"})),
        ("/api/memory_replay", json!({"tenant": "other", "memory_id": "x"})),
        ("/api/graph/nodes", json!({"tenant_id": "other", "label": "x"})),
        ("/api/graph/edges", json!({"tenant_id": "acme"})),
        ("/api/graph/query", json!({"tenant": "other", "query": "x"})),
        ("/api/graph/retrieval-debug", json!({"tenantId": "other", "query": "x"})),
        (
            "/api/transcripts/handoff",
            json!({"tenant_id": "other", "messages": [message]}),
        ),
        (
            "/api/transcripts/handoff",
            json!({"messages": [message], "tenant": "acme"}),
        ),
    ];
    for (path, body) in bodies {
        let reply = send(&running, &Method::POST, path, Some(&key), &body.to_string()).await;
        assert_eq!(reply.status, StatusCode::FORBIDDEN, "{path} {body}: {:?}", reply.body);
    }
    // What a message says of itself chooses nothing.
    let body = json!({"session_id": "s", "messages": [{"role": "user", "content": "hi", "tenant_id": "other"}]});
    let reply = send(
        &running,
        &Method::POST,
        "/api/transcripts/handoff",
        Some(&key),
        &body.to_string(),
    )
    .await;
    assert_ne!(reply.status, StatusCode::FORBIDDEN, "{:?}", reply.body);
}

#[tokio::test]
async fn an_administrator_of_one_tenant_names_no_other() {
    let running = Running::start().await;
    let key = running.key(KeyScopes::ALL);
    for (method, _, path) in &ADMIN {
        for query in ["tenant_id=other", "tenant=other", "tenant_id=system"] {
            let path = format!("{path}?{query}");
            let reply = running.admin(method.clone(), &path, Some(&key), json!({})).await;
            assert_eq!(reply.status, StatusCode::FORBIDDEN, "{method} {path}: {:?}", reply.body);
        }
    }
    let reply = running
        .admin(Method::GET, "/api/admin/keys?tenant_id=acme", Some(&key), json!({}))
        .await;
    assert_eq!(reply.status, StatusCode::OK, "{:?}", reply.body);
}

#[tokio::test]
async fn a_wrong_method_is_refused_as_json() {
    let running = Running::start().await;
    let key = running.key(KeyScopes::ALL);
    for (_, _, path) in &PUBLIC {
        // No path replaces what it names.
        let wrong = Method::PUT;
        let reply = send(&running, &wrong, path, Some(&key), "{}").await;
        assert_eq!(reply.status, StatusCode::METHOD_NOT_ALLOWED, "{wrong} {path}");
        assert_eq!(
            reply.body["error_code"], "method_not_allowed",
            "{wrong} {path}: {:?}",
            reply.body
        );
    }
}

#[tokio::test]
async fn what_concerns_the_whole_cluster_is_for_operators_only() {
    let running = Running::start().await;
    let key = running.key(KeyScopes::ALL);
    let cluster = |path: &str| !path.starts_with("/api/admin/tenants") && !path.starts_with("/api/admin/keys");
    for (method, _, path) in ADMIN.iter().filter(|(_, _, path)| cluster(path)) {
        let reply = running.admin(method.clone(), path, Some(&key), json!({})).await;
        assert_eq!(reply.status, StatusCode::FORBIDDEN, "{method} {path}: {:?}", reply.body);
        let stranger = running.admin(method.clone(), path, None, json!({})).await;
        assert_eq!(stranger.status, StatusCode::UNAUTHORIZED, "{method} {path}");
    }
}

async fn list(running: &Running, path: &str, key: &str) -> Reply {
    send(running, &Method::GET, path, Some(key), "").await
}

#[tokio::test]
async fn a_graph_is_listed_page_by_page() {
    let running = Running::start().await;
    running.stub.graphs.fill("acme", 5);
    let key = running.key(KeyScopes::GRAPH_READ);
    let all = list(&running, "/api/graph", &key).await;
    assert_eq!(all.status, StatusCode::OK, "{:?}", all.body);
    let ids = |page: &Value, list: &str| -> Vec<String> {
        let items = page[list].as_array().cloned().unwrap_or_default();
        items
            .iter()
            .map(|item| item["id"].as_str().expect("an id").to_owned())
            .collect()
    };
    assert_eq!((ids(&all.body, "nodes").len(), ids(&all.body, "edges").len()), (5, 4));
    assert!(
        all.body["next_cursor"].is_null() && all.body["read_at"].is_string(),
        "{:?}",
        all.body
    );
    assert_eq!(all.body["nodes"][0]["tenant_id"], "acme");

    // Pages of any size bring the same, each once, nodes before edges.
    for (path, lists) in [("/api/graph", 2), ("/api/graph/nodes", 1), ("/api/graph/edges", 1)] {
        for limit in 1..=10 {
            let (mut nodes, mut edges) = (Vec::new(), Vec::new());
            let mut cursor = String::new();
            loop {
                let page = list(&running, &format!("{path}?limit={limit}{cursor}"), &key).await;
                assert_eq!(page.status, StatusCode::OK, "{path} {limit}: {:?}", page.body);
                let (more_nodes, more_edges) = (ids(&page.body, "nodes"), ids(&page.body, "edges"));
                assert!(more_nodes.len() + more_edges.len() <= limit, "{path} {limit}");
                nodes.extend(more_nodes);
                edges.extend(more_edges);
                match page.body["next_cursor"].as_str() {
                    Some(next) => cursor = format!("&cursor={next}"),
                    None => break,
                }
            }
            if lists == 2 || path.ends_with("nodes") {
                assert_eq!(nodes, ids(&all.body, "nodes"), "{path} {limit}");
            }
            if lists == 2 || path.ends_with("edges") {
                assert_eq!(edges, ids(&all.body, "edges"), "{path} {limit}");
            }
        }
    }
}

#[tokio::test]
async fn a_listing_is_refused_as_a_tool_would_be() {
    let running = Running::start().await;
    running.stub.graphs.fill("acme", 3);
    let key = running.key(KeyScopes::GRAPH_READ);
    let writer = running.key(KeyScopes::GRAPH_WRITE);
    assert_eq!(
        list(&running, "/api/graph", &writer).await.status,
        StatusCode::FORBIDDEN
    );
    for query in [
        "limit=0",
        "limit=201",
        "limit=x",
        "node_type=no_such_type",
        "relationship=custom_rel",
        "colour=red",
        "include_invalidated=perhaps",
        "cursor=made-up",
    ] {
        let reply = list(&running, &format!("/api/graph?{query}"), &key).await;
        assert_eq!(reply.status, StatusCode::BAD_REQUEST, "{query}: {:?}", reply.body);
    }
    let refused = list(&running, "/api/graph?relationship=custom_rel", &key).await;
    let said = refused.body["error"].as_str().expect("a message");
    assert!(said.contains("contradicts"), "the allowed words are named: {said}");
    assert_eq!(
        list(&running, "/api/graph/edges?node_type=fact", &key).await.status,
        StatusCode::BAD_REQUEST
    );
    let posted = send(&running, &Method::POST, "/api/graph", Some(&key), "{}").await;
    assert_eq!(posted.status, StatusCode::METHOD_NOT_ALLOWED);

    // A cursor is good for its key, path and filters alone.
    let page = list(&running, "/api/graph?limit=1", &key).await;
    let cursor = page.body["next_cursor"].as_str().expect("a cursor").to_owned();
    let other = running.key(KeyScopes::GRAPH_READ);
    for (path, key) in [
        ("/api/graph", &other),
        ("/api/graph/nodes", &key),
        ("/api/graph?project=x", &key),
    ] {
        let mark = if path.contains('?') { '&' } else { '?' };
        let reply = list(&running, &format!("{path}{mark}cursor={cursor}"), key).await;
        assert_eq!(reply.body["error_code"], "invalid_cursor", "{path}: {:?}", reply.body);
    }
    let stranger = running.key_of("other", KeyScopes::GRAPH_READ);
    let nothing = list(&running, "/api/graph", &stranger).await;
    assert_eq!(
        (&nothing.body["nodes"], &nothing.body["edges"]),
        (&json!([]), &json!([]))
    );
}

fn memory_id(number: u8) -> String {
    uuid::Uuid::from_bytes(support::records::id(number)).to_string()
}

/// What a route needs, with a body that it takes.
fn bodies() -> Vec<(Method, String, KeyScopes, Value)> {
    let memory = json!({"label": "a", "content": "b", "node_type": "fact"});
    let (node, edge) = (NODE.to_owned(), EDGE.to_owned());
    let link = json!({"source_id": memory_id(1), "target_id": memory_id(2), "relationship": "part_of"});
    let (read, write) = (KeyScopes::GRAPH_READ, KeyScopes::GRAPH_WRITE);
    let at = |path: &str| format!("/api/graph/{path}");
    vec![
        (Method::GET, at("nodes"), read, Value::Null),
        (Method::POST, at("nodes"), write, memory),
        (Method::GET, node.clone(), read, Value::Null),
        (Method::PATCH, node.clone(), write, json!({"label": "c"})),
        (Method::DELETE, node, write, Value::Null),
        (Method::GET, at("edges"), read, Value::Null),
        (Method::POST, at("edges"), write, link),
        (Method::GET, edge.clone(), read, Value::Null),
        (Method::PATCH, edge.clone(), write, json!({"weight": 0.5})),
        (Method::DELETE, edge, write, Value::Null),
        (Method::GET, at("transcripts"), read, Value::Null),
        (Method::POST, at("query"), read, json!({"query": "x"})),
        (Method::POST, at("retrieval-debug"), read, json!({"query": "x"})),
        (Method::GET, at("diff"), read, Value::Null),
    ]
}

fn text(body: &Value) -> String {
    if body.is_null() {
        String::new()
    } else {
        body.to_string()
    }
}

#[tokio::test]
async fn each_route_of_the_graph_asks_for_its_scope_and_for_nothing_else() {
    let running = Running::start().await;
    running.stub.graphs.fill("acme", 3);
    let keys: Vec<(KeyScopes, String)> = [
        KeyScopes::GRAPH_READ,
        KeyScopes::GRAPH_WRITE,
        KeyScopes::ADMIN_READ,
        KeyScopes::ADMIN_WRITE,
    ]
    .into_iter()
    .map(|scope| (scope, running.key(scope)))
    .collect();
    for (method, path, needs, body) in bodies() {
        for (scope, key) in &keys {
            let reply = send(&running, &method, &path, Some(key), &text(&body)).await;
            let expected = if *scope == needs {
                StatusCode::OK
            } else {
                StatusCode::FORBIDDEN
            };
            assert_eq!(
                reply.status,
                expected,
                "{method} {path} with {:?}: {:?}",
                scope.words(),
                reply.body
            );
        }
    }
}

#[tokio::test]
async fn what_another_tenant_has_is_not_there() {
    let running = Running::start().await;
    running.stub.graphs.fill("acme", 3);
    let (own, stranger) = (running.key(KeyScopes::ALL), running.key_of("other", KeyScopes::ALL));
    for path in [NODE, EDGE] {
        let reply = list(&running, path, &own).await;
        assert_eq!(reply.status, StatusCode::OK, "{path}: {:?}", reply.body);
        assert_eq!(reply.headers["etag"], "\"1\"", "{path}");
        let reply = list(&running, path, &stranger).await;
        assert_eq!(reply.status, StatusCode::NOT_FOUND, "{path}: {:?}", reply.body);
    }
}

#[tokio::test]
async fn what_a_request_says_twice_or_in_the_wrong_place_is_refused() {
    let running = Running::start().await;
    let key = running.key(KeyScopes::ALL);
    let path = format!("{NODE}?expected_version=2");
    let reply = send(&running, &Method::DELETE, &path, Some(&key), "").await;
    assert_eq!(reply.status, StatusCode::OK, "{:?}", reply.body);
    for (method, path, body, field) in [
        (
            Method::PATCH,
            NODE.to_owned(),
            json!({"node_id": memory_id(1), "label": "x"}),
            "node_id",
        ),
        (Method::PATCH, format!("{NODE}?label=x"), json!({}), "label"),
        (
            Method::PATCH,
            EDGE.to_owned(),
            json!({"relationship": "updates", "weight": 1}),
            "relationship",
        ),
        (
            Method::DELETE,
            format!("{NODE}?expected_version=-1"),
            Value::Null,
            "expected_version",
        ),
        (
            Method::DELETE,
            format!("{NODE}?expected_version=x"),
            Value::Null,
            "expected_version",
        ),
        (
            Method::DELETE,
            "/api/graph/nodes/no-id".to_owned(),
            Value::Null,
            "node_id",
        ),
        (
            Method::GET,
            "/api/graph/diff?since=today&since=now".to_owned(),
            Value::Null,
            "since",
        ),
        (
            Method::GET,
            "/api/graph/diff?colour=red".to_owned(),
            Value::Null,
            "colour",
        ),
        (
            Method::GET,
            "/api/graph/transcripts?node_type=fact".to_owned(),
            Value::Null,
            "node_type",
        ),
        (
            Method::POST,
            "/api/graph/edges".to_owned(),
            json!({"source_id": memory_id(1), "target_id": memory_id(2), "relationship": "custom_rel"}),
            "relationship",
        ),
        (
            Method::POST,
            "/api/graph/nodes".to_owned(),
            json!({"label": "a", "content": "b", "node_type": "custom"}),
            "node_type",
        ),
        (
            Method::POST,
            "/api/graph/nodes".to_owned(),
            json!({"label": "a", "content": "b", "node_type": "fact", "metadata": [1]}),
            "metadata",
        ),
    ] {
        let reply = send(&running, &method, &path, Some(&key), &text(&body)).await;
        assert_eq!(
            reply.status,
            StatusCode::BAD_REQUEST,
            "{method} {path} {body}: {:?}",
            reply.body
        );
        assert_eq!(reply.body["field"], field, "{method} {path} {body}: {:?}", reply.body);
    }
}

#[tokio::test]
async fn if_match_is_the_version_that_a_change_was_made_for() {
    let running = Running::start().await;
    let key = running.key(KeyScopes::ALL);
    let change = |tag: &'static str, body: Value| {
        let request = running
            .request(Method::PATCH, NODE, Some(&key))
            .header("content-type", "application/json")
            .header("if-match", tag)
            .body(Full::new(Bytes::from(body.to_string())))
            .expect("a request");
        running.send(request)
    };
    for (tag, body, expected) in [
        ("\"3\"", json!({"label": "x"}), StatusCode::OK),
        ("3", json!({"label": "x", "expected_version": 3}), StatusCode::OK),
        ("*", json!({"label": "x"}), StatusCode::OK),
        (
            "\"3\"",
            json!({"label": "x", "expected_version": 4}),
            StatusCode::BAD_REQUEST,
        ),
        ("\"abc\"", json!({"label": "x"}), StatusCode::BAD_REQUEST),
        ("\"0\"", json!({"label": "x"}), StatusCode::BAD_REQUEST),
    ] {
        let reply = change(tag, body.clone()).await;
        assert_eq!(reply.status, expected, "{tag} {body}: {:?}", reply.body);
    }
    let conflict = support::stub::failure("version_conflict", error_detail::Family::Rejected);
    running.stub.failures.lock().expect("failures").push(conflict);
    let reply = change("\"3\"", json!({"label": "x"})).await;
    assert_eq!(reply.status, StatusCode::CONFLICT, "{:?}", reply.body);
    assert_eq!(reply.body["current_version"], 7, "{:?}", reply.body);
}

#[tokio::test]
async fn a_browser_hears_every_method_of_a_path() {
    let running = Running::start().await;
    let key = running.key(KeyScopes::ALL);
    for (path, methods) in [
        ("/api/graph/nodes", "GET, POST"),
        (NODE, "GET, PATCH, DELETE"),
        ("/api/graph/query", "POST"),
    ] {
        let reply = send(&running, &Method::OPTIONS, path, None, "").await;
        assert_eq!(reply.status, StatusCode::NO_CONTENT, "{path}");
        assert_eq!(reply.headers["allow"], methods, "{path}");
        let reply = send(&running, &Method::PUT, path, Some(&key), "{}").await;
        assert_eq!(reply.headers["allow"], methods, "{path}");
    }
}
