//! How the client renews a saved sign-in, against a server whose responses a test scripts.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use anyhow::Result;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::{Json, Router};
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

const FAR: i64 = i64::MAX;

/// The gateway accepts the tokens "valid" and "new".
struct Laptop {
    home: tempfile::TempDir,
    url: String,
    /// That of the token endpoints.
    status: Arc<AtomicU16>,
    /// Each renewal takes a permit.
    renewals: Arc<Semaphore>,
    _server: JoinSet<()>,
}

impl Laptop {
    async fn new(token: &str, endpoint: &str, renew_at: i64, expires_at: i64, renewals: usize) -> Result<Self> {
        let (status, renewals) = (Arc::new(AtomicU16::new(200)), Arc::new(Semaphore::new(renewals)));
        let shared = (Arc::clone(&status), Arc::clone(&renewals));
        let router = Router::new().fallback(async move |uri: Uri, headers: HeaderMap| {
            let (status, body) = if uri.path().ends_with("/token") {
                shared.1.acquire().await.expect("the mock").forget();
                match shared.0.load(Ordering::Relaxed) {
                    200 => (
                        200,
                        json!({"access_token": "new", "refresh_token": "second", "expires_in": 900}),
                    ),
                    400 => (400, json!({"error": "invalid_grant"})),
                    other => (
                        other,
                        json!({"error": "temporarily_unavailable", "error_description": "the provider is down"}),
                    ),
                }
            } else if ["Bearer valid", "Bearer new"].contains(&headers["authorization"].to_str().expect("the mock")) {
                (200, json!({"author": "user:ana"}))
            } else {
                (401, Value::Null)
            };
            (StatusCode::from_u16(status).expect("the mock"), Json(body))
        });
        let (listener, mut server) = (tokio::net::TcpListener::bind("127.0.0.1:0").await?, JoinSet::new());
        let url = format!("http://{}", listener.local_addr()?);
        server.spawn(async move { axum::serve(listener, router).await.expect("the mock") });
        let saved = json!({
            "gateway": url, "user": "ana", "resource": "", "client_id": "waggle", "token_endpoint": format!("{url}{endpoint}"),
            "access_token": token, "refresh_token": "first", "renew_at": renew_at, "expires_at": expires_at, "scope": "",
            "is_repeatable": endpoint == "/oauth/token",
        });
        let laptop = Self {
            home: tempfile::tempdir()?,
            url,
            status,
            renewals,
            _server: server,
        };
        waggle_config::identity::write(
            &laptop.file(),
            saved.to_string().as_bytes(),
            waggle_config::identity::Access::Owner,
        )?;
        Ok(laptop)
    }

    fn file(&self) -> PathBuf {
        self.home.path().join("sign-in.json")
    }

    async fn run(&self, command: &str, input: String) -> Result<(Option<i32>, String)> {
        let (home, line) = (
            self.home.path().to_owned(),
            format!("{command} --url {} --key-file sign-in.json", self.url),
        );
        tokio::task::spawn_blocking(move || super::run(&home, &Vec::from_iter(line.split(' ')), &input)).await?
    }

    async fn prompt(&self, seconds: u8) -> Result<String> {
        let payload =
            json!({"hook_event_name": "UserPromptSubmit", "session_id": "one", "prompt": "How do we round invoices?"});
        Ok(self
            .run(
                &format!("agent-hook claude-code --project shop --timeout-seconds {seconds}"),
                payload.to_string(),
            )
            .await?
            .1)
    }
}

#[tokio::test]
async fn a_refused_token_is_renewed_and_a_valid_one_outlasts_a_failed_renewal() -> Result<()> {
    for endpoint in ["/oauth/token", "/provider/token"] {
        for (token, renew_at, expires_at, status, exit, said) in [
            ("refused", FAR, FAR, 200, 0, "user:ana"),
            ("valid", 0, FAR, 503, 0, "user:ana"),
            (
                "expired",
                0,
                0,
                503,
                waggle_client::failure::UNAVAILABLE,
                "the provider is down",
            ),
            (
                "expired",
                0,
                0,
                429,
                waggle_client::failure::UNAVAILABLE,
                "the provider is down",
            ),
            ("expired", 0, 0, 400, waggle_client::failure::PERMISSION, "waggle login"),
        ] {
            let laptop = Laptop::new(token, endpoint, renew_at, expires_at, 9).await?;
            laptop.status.store(status, Ordering::Relaxed);
            let (code, text) = laptop.run("whoami --json", String::new()).await?;
            assert!(
                code == Some(exit.into()) && text.contains(said),
                "{endpoint} {token} {status}: {text}"
            );
        }
    }
    Ok(())
}

#[tokio::test]
async fn a_conversation_is_told_once_that_its_sign_in_has_ended() -> Result<()> {
    for endpoint in ["/oauth/token", "/provider/token"] {
        let laptop = Laptop::new("expired", endpoint, 0, 0, 9).await?;
        laptop.status.store(400, Ordering::Relaxed);
        let (first, second) = (laptop.prompt(60).await?, laptop.prompt(60).await?);
        assert!(
            first.contains("systemMessage") && first.contains("waggle login"),
            "{first}"
        );
        assert!(!second.contains("systemMessage"), "{second}");
    }
    Ok(())
}

#[tokio::test]
async fn a_providers_renewal_outlives_the_hook_that_began_it() -> Result<()> {
    let laptop = Laptop::new("expired", "/provider/token", 0, 0, 0).await?;
    assert!(laptop.prompt(2).await?.contains("did not answer"));
    laptop.renewals.add_permits(1);
    while !std::fs::read_to_string(laptop.file())?.contains("second") {
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    assert_eq!(laptop.run("whoami", String::new()).await?.0, Some(0));
    Ok(())
}
