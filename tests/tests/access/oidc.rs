//! Access tokens: which are accepted, as whom, and how the others are refused.

use std::time::Instant;

use anyhow::{Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use tempfile::TempDir;
use waggle_tests::mcp::Client;
use waggle_tests::world::World;

use super::gateway::{Deadline, Gateway};
use super::provider::{Provider, Published, SigningKey, unix_seconds};

const RESOURCE: &str = "https://memory.example.org/mcp";
const METADATA_PATH: &str = "/.well-known/oauth-protected-resource";
const LIST_TOOLS: &str = r#"{"jsonrpc": "2.0", "id": 1, "method": "tools/list"}"#;

struct Setup {
    gateway: Gateway,
    provider: Provider,
    key: SigningKey,
    _folder: TempDir,
}

#[derive(Debug)]
struct Reply {
    status: u16,
    challenge: String,
    body: String,
}

impl Setup {
    async fn start(refresh_interval: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let key = SigningKey::new("first")?;
        let provider = Provider::start(&key).await?;
        let grants = "staff -> dev graph:read graph:write, guests -> dev graph:read, lost -> nowhere graph:read, \
                      client_id=0oa1 -> dev graph:read";
        let settings = [
            ("GATEWAY__PUBLIC_URL", "https://memory.example.org"),
            ("GATEWAY__PUBLIC_HOSTS", "memory.example.org"),
            ("OIDC__ISSUER", provider.issuer.as_str()),
            ("OIDC__ALGORITHMS", "RS256,ES256"),
            ("OIDC__CLIENT_ID", "studio"),
            ("OIDC__GRANTS", grants),
            ("OIDC__KEYS_REFRESH_INTERVAL", refresh_interval),
        ];
        let gateway = Gateway::start(folder.path(), &settings)?;
        let deadline = Deadline::start();
        while provider.fetches() == 0 {
            deadline.pause("the first fetch of the keys").await?;
        }
        Ok(Self {
            gateway,
            provider,
            key,
            _folder: folder,
        })
    }

    /// The claims of a valid token, with `changes`; null removes a claim.
    fn claims(&self, changes: &Value) -> Value {
        let mut claims = json!({
            "iss": self.provider.issuer, "aud": RESOURCE, "sub": "ada", "exp": unix_seconds() + 600,
            "groups": ["staff"], "scope": "openid graph:read graph:write",
        });
        if let (Some(all), Some(changes)) = (claims.as_object_mut(), changes.as_object()) {
            all.extend(changes.clone());
            all.retain(|_, value| !value.is_null());
        }
        claims
    }

    fn token(&self, changes: Value) -> Result<String> {
        self.key.sign(&self.claims(&changes))
    }

    fn client(&self, path: &str, token: &str) -> Result<Client> {
        Client::new(&format!("http://{}{path}", self.gateway.address), token)
    }

    async fn send(&self, method: Method, path: &str, token: &str) -> Result<Reply> {
        let body = if method == Method::POST { LIST_TOOLS } else { "" };
        let (status, headers, body) = self.client(path, token)?.send(method, &[], body).await?;
        let challenge = headers.get("www-authenticate").and_then(|value| value.to_str().ok());
        Ok(Reply {
            status: status.as_u16(),
            challenge: challenge.unwrap_or_default().to_owned(),
            body,
        })
    }

    async fn post(&self, token: &str) -> Result<Reply> {
        self.send(Method::POST, "/mcp", token).await
    }

    async fn document(&self, path: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.send(Method::GET, path, "").await?.body)?)
    }
}

fn challenge(error: &str, path: &str) -> String {
    let metadata = format!("https://memory.example.org{METADATA_PATH}{path}");
    format!("Bearer {error}resource_metadata=\"{metadata}\", scope=\"graph:read graph:write\"")
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_tokens_are_refused_with_the_right_challenge() -> Result<()> {
    let setup = Setup::start("1h").await?;
    let (good, now) = (setup.claims(&json!({})), unix_seconds());
    let accepted = setup.post(&setup.key.sign(&good)?).await?;
    ensure!(accepted.status == 200, "{accepted:?}");

    let invalid = [
        (setup.key.unsigned(&good), "algorithm is not allowed"),
        (setup.key.sign_with_public_key(&good), "algorithm is not allowed"),
        (SigningKey::new("first")?.sign(&good)?, "signature"),
        (SigningKey::new("unpublished")?.sign(&good)?, "does not publish"),
        (
            setup.token(json!({"iss": format!("{}/", setup.provider.issuer)}))?,
            "issuer",
        ),
        (setup.token(json!({"iss": null}))?, "issuer"),
        (
            setup.token(json!({"aud": "https://other.example.org/mcp"}))?,
            "audience",
        ),
        (setup.token(json!({"aud": null}))?, "audience"),
        (setup.token(json!({"exp": now - 120}))?, "expired"),
        (setup.token(json!({"exp": null}))?, "'exp'"),
        (setup.token(json!({"nbf": now + 600}))?, "not valid yet"),
        (setup.token(json!({"nbf": "0"}))?, "'nbf' claim is not a number"),
        (setup.token(json!({"nbf": true}))?, "'nbf' claim is not a number"),
        (setup.token(json!({"nbf": [0]}))?, "payload is not valid"),
        (setup.token(json!({"sub": "two\nlines"}))?, "'sub'"),
        (setup.token(json!({"padding": "x".repeat(16 * 1024)}))?, "the limit is"),
        ("opaque".to_owned(), "neither an API key nor"),
    ];
    for (token, cause) in invalid {
        let reply = setup.post(&token).await?;
        ensure!(reply.status == 401 && reply.body.contains(cause), "{cause}: {reply:?}");
        let expected = challenge("error=\"invalid_token\", ", "/mcp");
        ensure!(reply.challenge == expected, "{cause}: {reply:?}");
    }

    let more_scope = challenge("error=\"insufficient_scope\", ", "/mcp");
    for (changes, cause, expected) in [
        (json!({"scope": "openid"}), "none of the scopes", more_scope.as_str()),
        (json!({"groups": ["strangers"]}), "oidc.grants", ""),
        (json!({"groups": ["lost"]}), "no tenant nowhere", ""),
    ] {
        let reply = setup.post(&setup.token(changes)?).await?;
        ensure!(reply.status == 403 && reply.body.contains(cause), "{cause}: {reply:?}");
        ensure!(reply.challenge == expected, "{cause}: {reply:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_finds_the_provider_and_acts_as_its_user() -> Result<()> {
    let setup = Setup::start("1h").await?;
    for path in ["/mcp", "/mcp/core"] {
        let reply = setup.send(Method::POST, path, "").await?;
        ensure!(
            reply.status == 401 && reply.challenge == challenge("", path),
            "{reply:?}"
        );
        let metadata = setup.document(&format!("{METADATA_PATH}{path}")).await?;
        ensure!(
            metadata["resource"] == format!("https://memory.example.org{path}"),
            "{metadata}"
        );
        ensure!(
            metadata["authorization_servers"][0] == setup.provider.issuer,
            "{metadata}"
        );
    }
    ensure!(setup.document(METADATA_PATH).await?["resource"] == RESOURCE);
    let for_keys = setup.send(Method::POST, "/k/mcp", "").await?;
    ensure!(for_keys.status == 401 && for_keys.challenge == "Bearer", "{for_keys:?}");
    let expected = json!({"oidc": {
        "issuer": setup.provider.issuer, "client_id": "studio", "scopes": ["graph:read", "graph:write"], "resource": RESOURCE,
    }});
    ensure!(setup.document("/api/auth/config").await? == expected);

    let memory =
        json!({"label": "Ledger", "content": "The ledger runs on PostgreSQL", "node_type": "fact", "project": "books"});
    let ada = setup.client("/mcp", &setup.token(json!({"aud": ["account", RESOURCE]}))?)?;
    let stored = ada.call("store_node", memory.clone()).await?.ok()?;
    ensure!(
        stored.str("author")? == "user:ada" && stored.str("tenant_id")? == "dev",
        "{stored:?}"
    );
    let query = json!({"query": "ledger PostgreSQL"});
    let with_key = setup.client("/mcp", &setup.gateway.dev.api_key)?;
    let found = with_key.call("query_graph", query.clone()).await?.ok()?;
    ensure!(
        found.structured["nodes"][0]["id"] == stored.structured["id"],
        "{found:?}"
    );

    // The grant and the token's scopes both limit what a user may do.
    for changes in [
        json!({"groups": ["guests"]}),
        json!({"scope": "graph:read admin:write"}),
    ] {
        let reader = setup.client("/mcp", &setup.token(changes)?)?;
        reader.call("query_graph", query.clone()).await?.ok()?;
        let refused = reader.call("store_node", memory.clone()).await?;
        ensure!(
            refused.structured["error_code"] == "authorization_failed",
            "{refused:?}"
        );
    }

    // A new key works before the periodic refresh, but unknown keys do not cause a fetch each.
    let (good, next) = (setup.claims(&json!({})), SigningKey::new("next")?);
    setup.provider.published().keys.push(next.jwk());
    let started = Instant::now();
    ensure!(setup.post(&next.sign(&good)?).await?.status == 200);
    for number in 0..10 {
        let token = SigningKey::new(&format!("unknown-{number}"))?.sign(&good)?;
        ensure!(setup.post(&token).await?.status == 401);
    }
    ensure!(setup.provider.fetches() <= 2 + started.elapsed().as_secs() / 10);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_outlast_an_outage_and_a_removed_one_stops_working() -> Result<()> {
    let setup = Setup::start("1s").await?;
    let (good, next) = (setup.claims(&json!({})), SigningKey::new("next")?);
    let (old_token, new_token) = (setup.key.sign(&good)?, next.sign(&good)?);
    ensure!(setup.post(&old_token).await?.status == 200);

    setup.provider.published().is_down = true;
    setup.gateway.server.logged("cannot fetch the identity provider")?;
    ensure!(setup.post(&old_token).await?.status == 200, "cached keys stay in use");
    ensure!(
        setup.post(&new_token).await?.status == 503,
        "an unknown key may be a new one"
    );

    *setup.provider.published() = Published {
        keys: vec![next.jwk()],
        ..Published::default()
    };
    let deadline = Deadline::start();
    while setup.post(&new_token).await?.status != 200 {
        deadline.pause("the new key").await?;
    }
    let removed = setup.post(&old_token).await?;
    ensure!(
        removed.status == 401 && removed.body.contains("does not publish"),
        "{removed:?}"
    );
    ensure!(removed.challenge == challenge("error=\"invalid_token\", ", "/mcp"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_provider_dev_advertises_its_own_sign_in() -> Result<()> {
    let world = World::start()?;
    let config: Value = serde_json::from_str(&world.get("", "/api/auth/config").await?.1)?;
    ensure!(config["oidc"]["issuer"] == world.base, "{config}");
    let (status, _) = world.get("", &format!("{METADATA_PATH}/mcp")).await?;
    ensure!(status.as_u16() == 200, "{status}");
    world.stop()
}

#[tokio::test(flavor = "multi_thread")]
async fn services_sign_in_and_group_overage_is_named() -> Result<()> {
    let setup = Setup::start("1h").await?;
    let entra = json!({"sub": "7c1", "oid": "7c1", "azp": "app", "scope": null, "roles": ["graph:read"]});
    let okta = json!({"sub": "0oa1", "cid": "0oa1", "scope": null, "groups": null, "scp": ["graph:read"]});
    for (claims, author) in [(entra, "user:7c1"), (okta, "user:0oa1")] {
        let client = setup.client("/mcp", &setup.token(claims)?)?;
        assert_eq!(
            client
                .call("memory_capabilities", json!({}))
                .await?
                .ok()?
                .str("author")?,
            author
        );
        client.call("get_stats", json!({})).await?.ok()?;
    }
    assert_eq!(
        setup
            .post(&setup.token(json!({"groups": ["client_id=0oa1"]}))?)
            .await?
            .status,
        403
    );
    let overage = setup.token(json!({"groups": null, "_claim_names": {"groups": "src1"}}))?;
    let reply = setup.post(&overage).await?;
    assert!(reply.status == 403 && reply.body.contains("group overage"), "{reply:?}");
    Ok(())
}
