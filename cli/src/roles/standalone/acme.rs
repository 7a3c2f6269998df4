//! Obtains and renews the server's certificate by ACME (RFC 8555). The challenge is TLS-ALPN-01 (RFC 8737), which needs no second port.
//!
//! The certificate goes into a file that the listener reloads like any other. Until the first one comes, that file has a self-signed one.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use futures::future::BoxFuture;
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeType, HttpClient, Identifier, NewAccount,
    NewOrder, OrderStatus, RetryPolicy,
};
use parking_lot::RwLock;
use rcgen::{CertificateParams, CustomExtension, DistinguishedName, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use waggle_client::failure::{self, Failure};
use waggle_config::certificates::HttpsStatus;
use waggle_config::identity::{self, Access};
use waggle_config::runtime::clock::Clock;
use waggle_domain::base::time::Millis;

pub(in crate::roles) const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
const PROTOCOL: &[u8] = b"acme-tls/1";
const REQUEST_TIME_MAX: Duration = Duration::from_secs(30);
const ORDER_TIME_MAX: Duration = Duration::from_secs(300);
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// Each pause after a failure is three times the last, which stays within Let's Encrypt's five failures an hour.
const RETRY_MIN: Duration = Duration::from_secs(60);
/// Also how soon a change of the clock is noticed.
const PAUSE_MAX: Duration = Duration::from_secs(3_600);
const PLACEHOLDER_LIFE: Duration = Duration::from_secs(7 * 86_400);

/// Reads `--acme`.
pub(in crate::roles) fn directory(text: &str) -> Result<String, String> {
    match reqwest::Url::parse(text) {
        Ok(url) if url.scheme() == "https" => Ok(text.to_owned()),
        _ => Err(format!(
            "it must be the URL of an ACME directory, such as {LETS_ENCRYPT}"
        )),
    }
}

/// The certificate that answers the challenge in progress.
type Challenge = Arc<RwLock<Option<Arc<CertifiedKey>>>>;

pub(in crate::roles) struct Acme {
    directory: String,
    host: String,
    /// Each authority has its own, for an account and certificates.
    folder: PathBuf,
    challenge: Challenge,
    clock: Arc<dyn Clock>,
}

impl Acme {
    /// Leaves a certificate in [`Self::file`] with which the listener can start.
    pub(in crate::roles) fn prepare(directory: &str, url: &str, folder: &Path, clock: &Arc<dyn Clock>) -> Result<Self> {
        let url = reqwest::Url::parse(url)?;
        let Some(host) = url.domain().filter(|_| url.scheme() == "https") else {
            return Err(Failure::new(
                failure::USAGE,
                "--acme needs a public URL that has https:// and a DNS name",
            )
            .into());
        };
        let authority = hex::encode(&blake3::hash(directory.as_bytes()).as_bytes()[..8]);
        let acme = Self {
            directory: directory.to_owned(),
            host: host.to_owned(),
            folder: folder.join(authority),
            challenge: Challenge::default(),
            clock: Arc::clone(clock),
        };
        if acme.life().is_none() {
            HttpsStatus::note_order(None, true);
            let (key, mut params) = (KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?, acme.params()?);
            let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_millis(u64::try_from(clock.wall().0)?);
            params.not_after = now + PLACEHOLDER_LIFE;
            acme.save(&params.self_signed(&key)?.pem(), &key)?;
        }
        Ok(acme)
    }

    /// One file has the chain and the key, so that both change at once.
    pub(in crate::roles) fn file(&self) -> PathBuf {
        self.folder.join(format!("{}.pem", self.host))
    }

    fn save(&self, chain: &str, key: &KeyPair) -> Result<()> {
        let text = format!("{}\n{}", chain.trim_end(), key.serialize_pem());
        Ok(identity::write(&self.file(), text.as_bytes(), Access::Owner)?)
    }

    fn params(&self) -> Result<CertificateParams> {
        let mut params = CertificateParams::new([self.host.clone()])?;
        params.distinguished_name = DistinguishedName::new();
        Ok(params)
    }

    /// When the stored certificate begins and ends, if an authority has issued it and it has not ended.
    fn life(&self) -> Option<(Millis, Millis)> {
        let (_, pem) = x509_parser::pem::parse_x509_pem(&std::fs::read(self.file()).ok()?).ok()?;
        let certificate = pem.parse_x509().ok()?;
        let validity = certificate.validity();
        let [from, until] =
            [validity.not_before, validity.not_after].map(|time| Millis(time.timestamp() * Millis::SECOND));
        (certificate.issuer() != certificate.subject() && self.clock.wall() < until).then_some((from, until))
    }

    /// The same listener, which also answers the authority.
    pub(in crate::roles) fn answering_challenges(&self, server: &ServerConfig) -> Arc<ServerConfig> {
        let mut server = server.clone();
        server.cert_resolver = Arc::new(Resolver {
            challenge: Arc::clone(&self.challenge),
            ordinary: server.cert_resolver,
        });
        server.alpn_protocols.push(PROTOCOL.to_vec());
        Arc::new(server)
    }

    /// Orders a certificate whenever two thirds of the last one's life are over. `reload` ends the pause after a failure.
    pub(in crate::roles) async fn keep_renewed(self, reload: Arc<Notify>, stop: CancellationToken) {
        let renewing = async {
            let mut retry = RETRY_MIN;
            loop {
                let left = self.life().map_or(0, |(from, until)| {
                    until.0 - (until.0 - from.0) / 3 - self.clock.wall().0
                });
                let pause = if left > 0 {
                    Duration::from_millis(left.unsigned_abs())
                } else {
                    let ordered = tokio::time::timeout(ORDER_TIME_MAX, Box::pin(self.order())).await;
                    *self.challenge.write() = None;
                    match ordered.context("the order took too long").flatten() {
                        Ok(()) => {
                            tracing::info!(host = self.host, "obtained an HTTPS certificate");
                            HttpsStatus::note_order(None, false);
                            retry = RETRY_MIN;
                            Duration::ZERO
                        }
                        Err(error) => {
                            let (error, seconds) = (format!("{error:#}"), retry.as_secs());
                            tracing::error!(
                                host = self.host,
                                error,
                                "obtained no HTTPS certificate; trying again in {seconds} s"
                            );
                            HttpsStatus::note_order(Some(error), self.life().is_none());
                            let pause = retry;
                            retry = (retry * 3).min(PAUSE_MAX);
                            pause
                        }
                    }
                };
                let _ = tokio::time::timeout(pause.min(PAUSE_MAX), reload.notified()).await;
            }
        };
        stop.run_until_cancelled(renewing).await;
    }

    async fn account(&self) -> Result<Account> {
        let http = reqwest::Client::builder()
            .timeout(REQUEST_TIME_MAX)
            .user_agent(concat!("waggle/", env!("CARGO_PKG_VERSION")));
        let builder = Account::builder_with_http(Box::new(Http(http.build()?)));
        let file = self.folder.join("account.json");
        if let Some(saved) = std::fs::read(&file)
            .ok()
            .and_then(|bytes| serde_json::from_slice(&bytes).ok())
        {
            return Ok(builder.from_credentials(saved).await?);
        }
        let new = NewAccount {
            contact: &[],
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let (account, credentials) = builder.create(&new, self.directory.clone(), None).await?;
        identity::write(&file, &serde_json::to_vec(&credentials)?, Access::Owner)?;
        Ok(account)
    }

    async fn order(&self) -> Result<()> {
        let account = self
            .account()
            .await
            .with_context(|| format!("register at {}", self.directory))?;
        let ordered = account
            .new_order(&NewOrder::new(&[Identifier::Dns(self.host.clone())]))
            .await;
        if let Err(instant_acme::Error::Api(problem)) = &ordered
            && problem
                .r#type
                .as_deref()
                .is_some_and(|kind| kind.ends_with(":accountDoesNotExist"))
        {
            std::fs::remove_file(self.folder.join("account.json"))?;
        }
        let mut order = ordered?;
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            if authorization.status != AuthorizationStatus::Valid {
                let offered = authorization.challenge(ChallengeType::TlsAlpn01);
                let mut challenge = offered.context("the authority offers no TLS-ALPN-01 challenge")?;
                *self.challenge.write() = Some(self.answer(challenge.key_authorization().digest().as_ref())?);
                challenge.set_ready().await?;
            }
        }
        let patience = RetryPolicy::default().timeout(ORDER_TIME_MAX);
        let status = order.poll_ready(&patience).await;
        if !matches!(status, Ok(OrderStatus::Ready)) {
            let mut authorizations = order.authorizations();
            let mut causes = Vec::from_iter(status.err().map(|error| error.to_string()));
            while let Some(Ok(mut authorization)) = authorizations.next().await {
                let challenges = authorization.refresh().await?.challenges.iter();
                causes.extend(challenges.filter_map(|challenge| Some(challenge.error.as_ref()?.to_string())));
            }
            bail!(
                "the authority could not confirm this server at port 443 of {}: {}",
                self.host,
                causes.join("; ")
            );
        }
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        order
            .finalize_csr(self.params()?.serialize_request(&key)?.der())
            .await?;
        self.save(&order.poll_certificate(&patience).await?, &key)?;
        // Otherwise a wrong clock would order certificates without a pause.
        let is_young = |(from, until): (Millis, Millis)| self.clock.wall().0 < from.0.midpoint(until.0);
        ensure!(
            self.life().is_some_and(is_young),
            "the new certificate is old already; check this machine's clock"
        );
        Ok(())
    }

    fn answer(&self, digest: &[u8]) -> Result<Arc<CertifiedKey>> {
        let (key, mut params) = (KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?, self.params()?);
        params
            .custom_extensions
            .push(CustomExtension::new_acme_identifier(digest));
        let signer = rustls::crypto::ring::sign::any_ecdsa_type(&PrivatePkcs8KeyDer::from(key.serialize_der()).into())?;
        Ok(Arc::new(CertifiedKey::new(
            vec![params.self_signed(&key)?.into()],
            signer,
        )))
    }
}

#[derive(Debug)]
struct Resolver {
    challenge: Challenge,
    ordinary: Arc<dyn ResolvesServerCert>,
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if hello.alpn().is_some_and(|protocols| protocols.eq([PROTOCOL])) {
            return self.challenge.read().clone();
        }
        self.ordinary.resolve(hello)
    }
}

/// The library's own client would use no proxy.
struct Http(reqwest::Client);

impl HttpClient for Http {
    fn request(
        &self,
        request: hyper::Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, instant_acme::Error>> {
        let (http, (head, body)) = (self.0.clone(), request.into_parts());
        let exchange = async move {
            let body = axum::body::to_bytes(axum::body::Body::new(body), usize::MAX).await?;
            let mut response = http
                .request(head.method, head.uri.to_string())
                .headers(head.headers)
                .body(body)
                .send()
                .await?;
            let (mut parts, ()) = hyper::Response::new(()).into_parts();
            (parts.status, parts.headers) = (response.status(), response.headers().clone());
            let mut bytes = Vec::new();
            while let Some(chunk) = response.chunk().await? {
                bytes.extend_from_slice(&chunk);
                ensure!(
                    bytes.len() <= RESPONSE_BYTES_MAX,
                    "a response has more than {RESPONSE_BYTES_MAX} bytes"
                );
            }
            Ok(BytesResponse {
                parts,
                body: Box::new(Bytes::from(bytes)),
            })
        };
        Box::pin(async {
            exchange
                .await
                .map_err(|error| instant_acme::Error::Other(format!("{error:#}").into()))
        })
    }
}
