//! A gateway in this process, whose clock a test moves, in front of a real node. Also a browser and a client for it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use url::Url;
use waggle_config::certificates::{Role, Subject};
use waggle_config::peer_tls::PeerTls;
use waggle_config::raw::Raw;
use waggle_config::runtime::clock::{Clock, System};
use waggle_config::{checked, identity};
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::NodeId;
use waggle_gateway::{Connect, Gateway, GatewayOptions, Listen, Secret};
use waggle_proto::wire::SignInsRequest;
use waggle_proto::wire::meta_service_client::MetaServiceClient;
use waggle_tests::server::Dev;
use waggle_tests::site::eventually;

/// The example of RFC 7636.
const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
const CHALLENGE: &str = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";

#[derive(Debug, Default)]
pub(super) struct Ahead {
    system: System,
    seconds: AtomicU64,
}

impl Ahead {
    pub(super) fn advance(&self, seconds: u64) {
        self.seconds.fetch_add(seconds, Ordering::Relaxed);
    }

    pub(super) fn seconds(&self) -> u64 {
        self.seconds.load(Ordering::Relaxed)
    }
}

impl Clock for Ahead {
    fn wall(&self) -> Millis {
        self.system.wall().plus(self.seconds() as i64 * Millis::SECOND)
    }

    fn monotonic(&self) -> Duration {
        self.system.monotonic() + Duration::from_secs(self.seconds())
    }
}

pub(super) struct Site {
    pub(super) dev: Dev,
    url: String,
    admin_url: String,
    operator_key: String,
    http: reqwest::Client,
    node: tonic::transport::Channel,
    _server: JoinSet<()>,
    folder: tempfile::TempDir,
}

/// A browser's cookies.
pub(super) type Browser = BTreeMap<String, String>;

impl Site {
    /// `settings` are environment variables without the `WAGGLE__` prefix.
    pub(super) async fn start(clock: &Arc<Ahead>, settings: &[(&str, &str)]) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let dev = Dev::start_with(&folder.path().join("data"), &["--gateways", "2", "--shards", "1"])?;
        Self::in_front_of(dev, folder, clock, settings).await
    }

    /// Replaces the gateway by one with other settings.
    pub(super) async fn restart(self, clock: &Arc<Ahead>, settings: &[(&str, &str)]) -> Result<Self> {
        Self::in_front_of(self.dev, self.folder, clock, settings).await
    }

    async fn in_front_of(
        dev: Dev,
        folder: tempfile::TempDir,
        clock: &Arc<Ahead>,
        settings: &[(&str, &str)],
    ) -> Result<Self> {
        let mut raw = Raw::load(&folder.path().join("data/config/gateway-1.toml"));
        raw.overlay_environment(
            settings
                .iter()
                .map(|(name, value)| (format!("WAGGLE__{name}"), (*value).to_owned())),
        );
        let config = checked::gateway(&raw)?;
        let (tls, seed) = (
            PeerTls::load(config.tls().clone(), Role::Gateway, Arc::new(System::new()))?,
            &config.nodes()[0],
        );
        let node = tls.channel(
            Subject {
                role: Role::Node,
                id: seed.node,
            },
            &seed.address,
        )?;
        let (local, same) = (([127, 0, 0, 1], 0).into(), node.clone());
        let gateway = Gateway::bind(GatewayOptions {
            public: Listen::plain(local),
            admin: Some(Listen::plain(local)),
            public_hosts: Vec::new(),
            browser_origins: Vec::new(),
            environment: "test".to_owned(),
            pepper: Secret::new(identity::read_secret(config.pepper_file())?),
            cluster_secret: Secret::new(identity::read_secret(config.cluster_secret_file())?),
            nodes: vec![(NodeId(seed.node), node.clone())],
            connect: Connect::by(move |_, _| Ok(same.clone())),
            limits: config.limits().clone(),
            limits_for_all: false,
            clock: Arc::clone(clock) as Arc<dyn Clock>,
            metrics: None,
            spool_dir: folder.path().join("uploads"),
            converter: |_, _, _| unreachable!("no test here uploads a document"),
            drain_time: Duration::ZERO,
            leave_time: Duration::ZERO,
            conformance: false,
        })
        .await?;
        if let Some(oidc) = config.oidc() {
            gateway.enable_oidc(oidc.clone())?;
        }
        gateway.enable_sign_in(config.sign_in().context("sign-in is off")?.clone(), None);
        let url = format!("http://{}", gateway.public_address());
        let admin_url = format!("http://{}", gateway.admin_address().context("the admin listener")?);
        let mut server = JoinSet::new();
        server.spawn(async move { gateway.serve(Default::default()).await.expect("the gateway serves") });
        let key_file = dev.ready["operator_key_file"].as_str().context("the operator's key")?;
        Ok(Self {
            operator_key: identity::read_key(key_file.as_ref())?,
            http: waggle_tests::http_builder()
                .redirect(reqwest::redirect::Policy::none())
                .build()?,
            dev,
            url,
            admin_url,
            node,
            _server: server,
            folder,
        })
    }

    fn form(&self, path: &str, fields: &[(&str, &str)]) -> reqwest::RequestBuilder {
        let body = url::form_urlencoded::Serializer::new(String::new())
            .extend_pairs(fields)
            .finish();
        self.http.post(format!("{}{path}", self.url)).body(body)
    }

    pub(super) async fn post(&self, path: &str, fields: &[(&str, &str)]) -> Result<Value> {
        Ok(self
            .form(path, &[fields, &[("client_id", "waggle")]].concat())
            .send()
            .await?
            .json()
            .await?)
    }

    pub(super) async fn get(&self, path: &str, token: &str) -> Result<(u16, Value)> {
        let response = self
            .http
            .get(format!("{}{path}", self.url))
            .bearer_auth(token)
            .send()
            .await?;
        Ok((response.status().as_u16(), response.json().await.unwrap_or_default()))
    }

    pub(super) async fn admin(&self, method: &str, path: &str, body: &Value) -> Result<Value> {
        let request = self.http.request(method.parse()?, format!("{}{path}", self.admin_url));
        let response = request.bearer_auth(&self.operator_key).json(body).send().await?;
        ensure!(response.status().is_success(), "{path}: {}", response.text().await?);
        Ok(response.json().await?)
    }

    pub(super) async fn invite(&self, name: &str) -> Result<String> {
        let body = json!({"tenant_id": "dev", "name": name, "scopes": ["graph:read"], "expires_in_days": 0});
        let created = self.admin("POST", "/api/admin/invitations", &body).await?;
        Ok(created["invitation"].as_str().context("an invitation")?.to_owned())
    }

    pub(super) async fn register(&self) -> Result<String> {
        let request = self.http.post(format!("{}/oauth/register", self.url));
        let created: Value = request
            .json(&json!({"redirect_uris": ["http://127.0.0.1/"]}))
            .send()
            .await?
            .json()
            .await?;
        Ok(created["client_id"].as_str().context("a client")?.to_owned())
    }

    /// Allows a client, and follows the redirects. Returns the code, or the page on which the person is stopped.
    pub(super) async fn allow(
        &self,
        browser: &mut Browser,
        client: &str,
        secret: &str,
    ) -> Result<Result<String, String>> {
        let query =
            format!("response_type=code&client_id={client}&code_challenge={CHALLENGE}&code_challenge_method=S256");
        let (mut request, mut has_consented) = (self.http.get(format!("{}/oauth/authorize?{query}", self.url)), false);
        loop {
            let response = request
                .header("cookie", Vec::from_iter(browser.values().cloned()).join("; "))
                .send()
                .await?;
            for line in response.headers().get_all("set-cookie") {
                let pair = line.to_str()?.split(';').next().unwrap_or_default();
                browser.insert(pair.split('=').next().unwrap_or_default().to_owned(), pair.to_owned());
            }
            if let Some(location) = response.headers().get("location") {
                let url = Url::parse(location.to_str()?)?;
                if url.path() == "/" {
                    return Ok(Ok(url
                        .query_pairs()
                        .find(|(name, _)| name == "code")
                        .context("a code")?
                        .1
                        .into_owned()));
                }
                request = self.http.get(url);
                continue;
            }
            let page = response.text().await?;
            let sealed = page
                .split(r#"name="request" value=""#)
                .nth(1)
                .and_then(|rest| rest.split('"').next());
            match sealed.filter(|_| !std::mem::replace(&mut has_consented, true)) {
                Some(sealed) => request = self.form("/oauth/consent", &[("request", sealed), ("secret", secret)]),
                None => return Ok(Err(page)),
            }
        }
    }

    /// Where a request of this server's Studio leads, or `None` if it shows a page.
    pub(super) async fn open_studio(&self, browser: &Browser, prompt: &str) -> Result<Option<String>> {
        let response = self.request_of_studio(browser, prompt).await?;
        let location = response.headers().get("location");
        Ok(location.map(|to| to.to_str()).transpose()?.map(str::to_owned))
    }

    pub(super) async fn request_of_studio(&self, browser: &Browser, prompt: &str) -> Result<reqwest::Response> {
        let found = self.get("/.well-known/oauth-authorization-server", "").await?.1;
        let studio = format!("{}/studio/", found["issuer"].as_str().context("an issuer")?);
        let query = format!(
            "response_type=code&client_id=waggle&code_challenge={CHALLENGE}&code_challenge_method=S256&prompt={prompt}\
             &redirect_uri={studio}&scope=graph:read+graph:write+admin:read+admin:write"
        );
        let request = self.http.get(format!("{}/oauth/authorize?{query}", self.url));
        let cookies = Vec::from_iter(browser.values().cloned()).join("; ");
        Ok(request.header("cookie", cookies).send().await?)
    }

    pub(super) async fn redeem(&self, code: &str) -> Result<Value> {
        self.post(
            "/oauth/token",
            &[
                ("grant_type", "authorization_code"),
                ("code", code),
                ("code_verifier", VERIFIER),
            ],
        )
        .await
    }

    pub(super) async fn sign_in(&self, browser: &mut Browser, secret: &str) -> Result<Value> {
        let tokens = self
            .redeem(
                &self
                    .allow(browser, "waggle", secret)
                    .await?
                    .map_err(anyhow::Error::msg)?,
            )
            .await?;
        ensure!(tokens["refresh_token"].is_string(), "{tokens}");
        Ok(tokens)
    }

    pub(super) async fn renew(&self, tokens: &Value) -> Result<Value> {
        let token = tokens["refresh_token"].as_str().context("a refresh token")?;
        self.post(
            "/oauth/token",
            &[("grant_type", "refresh_token"), ("refresh_token", token)],
        )
        .await
    }

    /// On a busy machine a check outlasts its renewal, and hours must not pass during it.
    pub(super) async fn checks_have_ended(&self) -> Result<()> {
        let request = SignInsRequest {
            kind: "grant".to_owned(),
            last: "~".to_owned(),
            ..SignInsRequest::default()
        };
        eventually(async || {
            let found = MetaServiceClient::new(self.node.clone())
                .sign_ins(request.clone())
                .await?
                .into_inner();
            for record in found.records {
                ensure!(
                    serde_json::from_str::<Value>(&record.value)?["subject"]["Provider"]["checking_since"].is_null(),
                    "a check runs"
                );
            }
            Ok(())
        })
        .await
    }
}
