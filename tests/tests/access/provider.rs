//! A minimal identity provider on loopback whose keys and availability a test controls. tests/mcp runs a real one.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Result, anyhow};
use axum::extract::State;
use axum::routing::get;
use axum::{Json, Router};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::StatusCode;
use ring::hmac;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// An ES256 key.
pub(super) struct SigningKey {
    id: String,
    pair: rcgen::KeyPair,
}

impl SigningKey {
    pub(super) fn new(id: &str) -> Result<Self> {
        Ok(Self {
            id: id.to_owned(),
            pair: rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?,
        })
    }

    pub(super) fn jwk(&self) -> Value {
        // An uncompressed point: one tag byte, then x and y.
        let (x, y) = self.pair.public_key_raw()[1..].split_at(32);
        let (x, y) = (URL_SAFE_NO_PAD.encode(x), URL_SAFE_NO_PAD.encode(y));
        json!({"kid": self.id, "kty": "EC", "crv": "P-256", "x": x, "y": y})
    }

    pub(super) fn sign(&self, claims: &Value) -> Result<String> {
        let random = SystemRandom::new();
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &self.pair.serialize_der(), &random);
        let pair = pair.map_err(|error| anyhow!("read the key: {error}"))?;
        let input = self.signing_input("ES256", claims);
        let signature = pair
            .sign(&random, input.as_bytes())
            .map_err(|_| anyhow!("sign a token"))?;
        Ok(format!("{input}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }

    /// HS256 with the public key as the shared secret.
    pub(super) fn sign_with_public_key(&self, claims: &Value) -> String {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.pair.public_key_raw());
        let input = self.signing_input("HS256", claims);
        format!("{input}.{}", URL_SAFE_NO_PAD.encode(hmac::sign(&key, input.as_bytes())))
    }

    /// The algorithm `none`, without a signature.
    pub(super) fn unsigned(&self, claims: &Value) -> String {
        format!("{}.", self.signing_input("none", claims))
    }

    fn signing_input(&self, algorithm: &str, claims: &Value) -> String {
        let header = json!({"typ": "JWT", "alg": algorithm, "kid": self.id});
        let header = URL_SAFE_NO_PAD.encode(header.to_string());
        format!("{header}.{}", URL_SAFE_NO_PAD.encode(claims.to_string()))
    }
}

/// The time as a token's claims give it, in seconds since 1970.
pub(super) fn unix_seconds() -> i64 {
    jiff::Timestamp::now().as_second()
}

#[derive(Default)]
pub(super) struct Published {
    pub(super) keys: Vec<Value>,
    pub(super) is_down: bool,
    /// Requests for the key set, failed ones included.
    pub(super) fetches: u64,
}

pub(super) struct Provider {
    pub(super) issuer: String,
    published: Arc<Mutex<Published>>,
    _server: JoinSet<()>,
}

impl Provider {
    pub(super) async fn start(key: &SigningKey) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let issuer = format!("http://{}", listener.local_addr()?);
        let discovery = json!({"issuer": issuer, "jwks_uri": format!("{issuer}/keys")});
        let published = Arc::new(Mutex::new(Published {
            keys: vec![key.jwk()],
            ..Published::default()
        }));
        let router: Router = Router::new()
            .route(
                "/.well-known/openid-configuration",
                get(move || std::future::ready(Json(discovery.clone()))),
            )
            .route("/keys", get(key_set))
            .with_state(Arc::clone(&published));
        let mut server = JoinSet::new();
        server.spawn(async move {
            let _ = axum::serve(listener, router).await;
        });
        Ok(Self {
            issuer,
            published,
            _server: server,
        })
    }

    pub(super) fn published(&self) -> MutexGuard<'_, Published> {
        self.published.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn fetches(&self) -> u64 {
        self.published().fetches
    }
}

async fn key_set(State(published): State<Arc<Mutex<Published>>>) -> Result<Json<Value>, StatusCode> {
    let mut published = published.lock().unwrap_or_else(PoisonError::into_inner);
    published.fetches += 1;
    if published.is_down {
        return Err(StatusCode::SERVICE_UNAVAILABLE);
    }
    Ok(Json(json!({"keys": published.keys})))
}
