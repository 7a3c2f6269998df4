//! A provider with one person. It rotates refresh tokens, keeps its ID tokens thin, and can be down.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use anyhow::Result;
use axum::extract::{Query, State};
use axum::response::Redirect;
use axum::routing::{get, post};
use axum::{Json, Router};
use http::StatusCode;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use waggle_config::runtime::clock::Clock as _;

use super::super::provider::SigningKey;
use super::site::Ahead;

#[derive(Default)]
pub(super) struct Switches {
    pub(super) is_down: bool,
    pub(super) refuses_without_a_reason: bool,
    pub(super) refuses_offline_access: bool,
    /// The only refresh token that works.
    serial: u64,
}

pub(super) struct Provider {
    pub(super) issuer: String,
    pub(super) switches: Mutex<Switches>,
    key: SigningKey,
    clock: Arc<Ahead>,
}

impl Provider {
    pub(super) async fn start(clock: &Arc<Ahead>, tasks: &mut JoinSet<()>) -> Result<Arc<Self>> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (issuer, key) = (format!("http://{}", listener.local_addr()?), SigningKey::new("one")?);
        let mut discovery = json!({"issuer": issuer, "jwks_uri": format!("{issuer}/keys")});
        for name in ["authorization", "token", "userinfo"] {
            discovery[format!("{name}_endpoint")] = json!(format!("{issuer}/{name}"));
        }
        let person = json!({"sub": "ana", "name": "Ana", "groups": ["staff"], "email": "ana@example.org", "email_verified": true});
        let router = Router::new()
            .route("/.well-known/openid-configuration", get(Json(discovery)))
            .route("/keys", get(Json(json!({"keys": [key.jwk()]}))))
            .route("/userinfo", get(Json(person)))
            .route("/authorization", get(authorize))
            .route("/token", post(token));
        let provider = Arc::new(Self {
            issuer,
            key,
            switches: Mutex::default(),
            clock: Arc::clone(clock),
        });
        let router = router.with_state(Arc::clone(&provider));
        tasks.spawn(async move { axum::serve(listener, router).await.expect("the provider serves") });
        Ok(provider)
    }
}

/// The code is the nonce.
async fn authorize(State(provider): State<Arc<Provider>>, Query(asked): Query<HashMap<String, String>>) -> Redirect {
    let is_refused =
        provider.switches.lock().expect("switches").refuses_offline_access && asked["scope"].contains("offline_access");
    let (name, value) = if is_refused {
        ("error", "invalid_scope")
    } else {
        ("code", asked["nonce"].as_str())
    };
    Redirect::to(&format!(
        "{}?state={}&{name}={value}",
        asked["redirect_uri"], asked["state"]
    ))
}

async fn token(State(provider): State<Arc<Provider>>, body: String) -> (StatusCode, Json<Value>) {
    let form: HashMap<_, _> = url::form_urlencoded::parse(body.as_bytes()).into_owned().collect();
    let mut switches = provider.switches.lock().expect("switches");
    if switches.is_down {
        return (StatusCode::SERVICE_UNAVAILABLE, Json(Value::Null));
    }
    if switches.refuses_without_a_reason {
        return (StatusCode::BAD_REQUEST, Json(Value::Null));
    }
    switches.serial += 1;
    if form
        .get("refresh_token")
        .is_some_and(|token| *token != (switches.serial - 1).to_string())
    {
        return (StatusCode::BAD_REQUEST, Json(json!({"error": "invalid_grant"})));
    }
    let end = provider.clock.wall().0 / 1_000 + 600;
    let claims = json!({"iss": provider.issuer, "aud": "gateway", "sub": "ana", "exp": end, "nonce": form.get("code")});
    let refresh_token = (!switches.refuses_offline_access).then(|| switches.serial.to_string());
    let id_token = provider.key.sign(&claims).expect("a signature");
    (
        StatusCode::OK,
        Json(json!({"access_token": "opaque", "refresh_token": refresh_token, "id_token": id_token})),
    )
}
