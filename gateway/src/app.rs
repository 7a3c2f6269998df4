//! Builds a gateway from its options, serves it, and lets it end: bind, serve, drain.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::routing::any;
use futures::future::BoxFuture;
use http::Response;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use waggle_cache::{Cache, Expiry};
use waggle_config::checked::access::OidcConfig;
use waggle_formats::mcp::RESEARCH_PATH;
use waggle_proto::wire::PolicyRequest;

use crate::audit::recorder::{self, Recorder};
use crate::audit::signing::AuditKey;
use crate::auth::Auth;
use crate::auth::oidc::OidcError;
use crate::cursor::Cursors;
use crate::host_origin::HostOrigin;
use crate::http::gate::{Endpoint, Inner};
use crate::http::listener::{End, Listener};
use crate::http::{admin, admin_access, gate, health, openapi, rest, sign_in, studio};
use crate::limits::{RateLimits, share_rates};
use crate::mcp::server;
use crate::options::{GatewayOptions, Secret};
use crate::read_point::ReadPoints;
use crate::route::Cluster;
use crate::secret_marks::secret_marks;
use crate::state::App;
use crate::transfer::Transfer;
use crate::uses::{Uses, tell_nodes};
use crate::{conformance, metric};

const INSTALL_AGAIN: Duration = Duration::from_secs(5);

/// How often uploads are looked at.
const SWEEP_EVERY: Duration = Duration::from_secs(60);

/// Requests at the same time whose credential cannot be checked; each may hold a body.
const UNKNOWN_CALLERS_MAX: usize = 128;

/// Why a gateway does not start, or stopped.
#[derive(Debug, thiserror::Error)]
pub enum GatewayError {
    /// All problems of the options.
    #[error("the gateway's options are inconsistent: {}", .0.join("; "))]
    Options(Vec<String>),
    #[error("prepare the directory of uploads {}: {source}", dir.display())]
    Spool { dir: PathBuf, source: std::io::Error },
    #[error("listen at {address}: {source}{}", bind_advice(source))]
    Bind {
        address: SocketAddr,
        source: std::io::Error,
    },
}

fn bind_advice(error: &std::io::Error) -> &'static str {
    if error.kind() == std::io::ErrorKind::PermissionDenied {
        "; for a port below 1024, use the systemd unit, or run `sudo setcap cap_net_bind_service=+ep` on this program"
    } else {
        ""
    }
}

/// A gateway whose listeners are bound.
pub struct Gateway {
    public: Listener,
    admin: Option<Listener>,
    app: Arc<App>,
    conformance: bool,
    leave_time: Duration,
    drain_time: Duration,
    /// Ends calls that outlive the drain time.
    abandon: CancellationToken,
}

/// Binds and serves until `shutdown`, then finishes what is in progress.
pub async fn run(options: GatewayOptions, shutdown: CancellationToken) -> Result<(), GatewayError> {
    Gateway::bind(options).await?.serve(shutdown).await
}

impl Gateway {
    /// Checks the options and binds the listeners; nothing is served yet.
    pub fn bind(options: GatewayOptions) -> BoxFuture<'static, Result<Self, GatewayError>> {
        // Boxed, like the service below: its code is made in this crate, and not again by everybody who starts a gateway.
        Box::pin(Self::listen(options))
    }

    async fn listen(options: GatewayOptions) -> Result<Self, GatewayError> {
        let problems = options.problems();
        if !problems.is_empty() {
            return Err(GatewayError::Options(problems));
        }
        if let Err(why) = crate::trace::export::start() {
            tracing::error!(why, "no traces are exported");
        }
        let bound = |address| move |source| GatewayError::Bind { address, source };
        let public = Listener::bind("public", &options.public)
            .await
            .map_err(bound(options.public.address))?;
        let admin = match &options.admin {
            None => None,
            Some(listen) => Some(Listener::bind("admin", listen).await.map_err(bound(listen.address))?),
        };
        metric::describe();
        let transfer = Transfer::new(&options).map_err(|source| GatewayError::Spool {
            dir: options.spool_dir.clone(),
            source,
        })?;
        let cluster = Arc::new(Cluster::new(options.nodes, options.connect));
        let is_local = |address: Option<SocketAddr>| address.is_some_and(|address| address.ip().is_loopback());
        let app = App {
            auth: Auth::new(Arc::clone(&cluster), options.pepper.clone(), Arc::clone(&options.clock)),
            rates: RateLimits::new(&options.limits, options.limits_for_all),
            limits: options.limits,
            sharing: crate::sharing::SharingCache::new(),
            counting_keys: Cache::new(1_024, Expiry::Never),
            key_room: Cache::new(1_024, Expiry::Live(Duration::from_secs(60))),
            unknown_callers: Semaphore::new(UNKNOWN_CALLERS_MAX),
            cursors: Cursors::new(options.cluster_secret.bytes()),
            read_points: ReadPoints::new(options.cluster_secret.bytes()),
            public_guard: HostOrigin::new(
                &options.public_hosts,
                &options.browser_origins,
                is_local(Some(public.address())),
            ),
            admin_guard: HostOrigin::new(
                &options.public_hosts,
                &[],
                is_local(admin.as_ref().map(Listener::address)),
            ),
            transfer,
            uses: Uses::default(),
            audit: Recorder::default(),
            audit_key: AuditKey::new(options.cluster_secret.bytes()),
            hooks: Arc::default(),
            clock: options.clock,
            secret_marks: secret_marks(options.pepper.bytes(), options.cluster_secret.bytes()),
            oauth: OnceLock::new(),
            oauth_key: crate::seal::keyed_hash(options.cluster_secret.bytes(), &[b"oauth", options.pepper.bytes()]),
            downloads: OnceLock::new(),
            curator: OnceLock::new(),
            pepper: options.pepper,
            public_url: OnceLock::new(),
            warnings: OnceLock::new(),
            has_tenant_admin: OnceLock::new(),
            backup_choice: OnceLock::new(),
            environment: options.environment,
            metrics: options.metrics,
            process: metrics_process::Collector::default(),
            draining: CancellationToken::new(),
            cluster,
        };
        Ok(Self {
            public,
            admin,
            app: Arc::new(app),
            conformance: options.conformance,
            leave_time: options.leave_time,
            drain_time: options.drain_time,
            abandon: CancellationToken::new(),
        })
    }

    /// Sets the URL, with any path prefix, at which clients reach the gateway. Links in responses start with it.
    #[must_use]
    pub fn with_public_url(self, url: &str) -> Self {
        self.app.public_url.get_or_init(|| url.trim_end_matches('/').to_owned());
        self.app.public_guard.allow_own_pages(url);
        self
    }

    /// Sets the warnings about its configuration, which it logs at the start and shows in its status.
    #[must_use]
    pub fn with_warnings(self, warnings: &[String]) -> Self {
        self.app.warnings.get_or_init(|| warnings.to_vec());
        self
    }

    /// Sets whether the public listener also serves a tenant's administrators.
    #[must_use]
    pub fn with_tenant_admin(self, is_on: bool) -> Self {
        self.app.has_tenant_admin.get_or_init(|| is_on);
        self
    }

    /// Decides which conditions about backups apply.
    #[must_use]
    pub fn with_backup_choice(self, choice: waggle_config::checked::BackupChoice) -> Self {
        self.app.backup_choice.get_or_init(|| choice);
        self
    }

    /// Invites the owner of a key that has no secret. Returns what follows the gateway's URL in the link.
    pub fn invite(&self, key_id: String) -> BoxFuture<'static, Result<String, String>> {
        let app = Arc::clone(&self.app);
        Box::pin(async move {
            let (invitation, _) = crate::oauth::invitations::create(&app, key_id)
                .await
                .map_err(|fault| fault.what.to_string())?;
            Ok(format!("{}{invitation}", crate::oauth::invitations::LINK_PATH))
        })
    }

    /// Admits a curator of this process, whose service has this key. It takes the conversations that are held from `since` on.
    pub fn admit_curator(&self, key: Secret, since: waggle_domain::base::time::Millis) -> crate::CuratorHandle {
        crate::CuratorHandle::install(&self.app, key, since)
    }

    /// Sets which tenants' recalls are spread over all replicas.
    #[must_use]
    pub fn with_follower_reads(self, mode: waggle_config::checked::FollowerReads) -> Self {
        self.app.cluster.balancer.set_mode(mode);
        self
    }

    /// Installs the `[transcripts]` section of the configuration in the cluster's policy. Retries until the cluster has it.
    pub fn install_transcripts(&self, section: &str) -> impl Future<Output = ()> + Send + use<> {
        let cluster = Arc::clone(&self.app.cluster);
        let request = PolicyRequest {
            principal: "system".to_owned(),
            configured: Some(section.to_owned()),
            ..PolicyRequest::default()
        };
        async move {
            loop {
                match cluster.meta(request.clone()).await {
                    Ok(reply) if reply.applied => return,
                    other => {
                        tracing::warn!(error = ?other.err(), "the [transcripts] section is not installed yet; retrying")
                    }
                }
                tokio::time::sleep(INSTALL_AGAIN).await;
            }
        }
    }

    /// Accepts the access tokens of an OpenID Connect provider beside API keys. Call it once, before [`Self::serve`].
    pub fn enable_oidc(&self, config: OidcConfig) -> Result<(), OidcError> {
        self.app.auth.enable_oidc(config)
    }

    /// Makes the gateway the authorisation server for its own URL. Call it once, before [`Self::serve`].
    pub fn enable_sign_in(
        &self,
        config: waggle_config::checked::sign_in::SignInConfig,
        provider_secret: Option<Secret>,
    ) {
        self.app
            .oauth
            .get_or_init(|| crate::oauth::Server::new(config, provider_secret, self.app.oauth_key));
    }

    /// Offers the client archives of this folder.
    #[must_use]
    pub fn with_downloads(self, folder: Option<PathBuf>) -> Self {
        if let Some(folder) = folder {
            self.app.downloads.get_or_init(|| folder);
        }
        self
    }

    /// Where MCP listens, with the port that was picked.
    pub fn public_address(&self) -> SocketAddr {
        self.public.address()
    }

    /// Probes and metrics, without access control.
    pub fn monitoring_routes(&self) -> Router {
        health::monitoring_routes().with_state(Arc::clone(&self.app))
    }

    /// The hooks of this gateway. Load them before serving.
    pub fn hooks(&self) -> Arc<crate::hooks::Hooks> {
        Arc::clone(&self.app.hooks)
    }

    pub fn admin_address(&self) -> Option<SocketAddr> {
        self.admin.as_ref().map(Listener::address)
    }

    /// Serves until `shutdown` is cancelled, and for the leave time after it; then accepts no more and waits for calls in
    /// progress, at most the drain time.
    pub fn serve(self, shutdown: CancellationToken) -> BoxFuture<'static, Result<(), GatewayError>> {
        Box::pin(self.answer(shutdown))
    }

    async fn answer(self, shutdown: CancellationToken) -> Result<(), GatewayError> {
        let app = self.app;
        let draining = app.draining.clone();
        let end = End {
            leaving: draining.clone(),
            stop: CancellationToken::new(),
            drain_time: self.drain_time,
        };
        // Not ready first; a balancer that asks, and clients that are told, go elsewhere before nothing is accepted any more.
        let announce = {
            let (shutdown, stop) = (shutdown.clone(), end.stop.clone());
            async move {
                shutdown.cancelled().await;
                draining.cancel();
                tokio::time::sleep(self.leave_time).await;
                stop.cancel();
            }
        };
        let public_router = public_router(&app, self.conformance, &self.abandon);
        let public = self.public.serve(sign_in::extend(public_router, &app), end.clone());
        let admin = async {
            if let Some(listener) = self.admin {
                let router = admin_access::protect(admin::router(Arc::clone(&app)), &app, listener.has_tls());
                listener.serve(router, end.clone()).await;
            }
        };
        let sweep = sweep_uploads(&app, &end.stop);
        let watch = async {
            tokio::join!(
                app.auth.watch_provider(&end.stop),
                end.stop.run_until_cancelled(Box::pin(crate::oauth::log_warnings(&app))),
                app.cluster.watch(&end.stop),
                app.cluster.watch_meta_loss(&end.stop),
                app.cluster.watch_relays(&end.stop)
            )
        };
        // The answers of the last calls count, too.
        let served = CancellationToken::new();
        let serve = async {
            tokio::join!(announce, public, admin, sweep, watch);
            crate::oauth::finish_checks(&app, self.drain_time).await;
            served.cancel();
        };
        let share = Box::pin(share_rates(&app.rates, &app.cluster, &served));
        let audit = Box::pin(recorder::run(&app, &served));
        let people = Box::pin(app.auth.people.report_uses(&served));
        tokio::join!(
            serve,
            share,
            tell_nodes(&app.uses, &app.cluster, &served),
            audit,
            people
        );
        self.abandon.cancel();
        let _ = tokio::task::spawn_blocking(crate::trace::export::finish).await;
        Ok(())
    }
}

/// Removes uploads whose time is over, until shutdown.
async fn sweep_uploads(app: &App, shutdown: &CancellationToken) {
    loop {
        tokio::select! {
            () = shutdown.cancelled() => return,
            () = tokio::time::sleep(SWEEP_EVERY) => app.transfer.uploads.sweep(app.clock.wall()),
        }
    }
}

fn public_router(app: &Arc<App>, with_fixtures: bool, abandon: &CancellationToken) -> Router {
    let mut router = Router::new()
        .merge(health::public_routes())
        .merge(rest::public_routes(app.has_tenant_admin.get() == Some(&true)))
        .merge(crate::http::welcome::routes())
        .merge(crate::oauth::routes())
        .merge(openapi::routes())
        .merge(studio::routes(app.auth.oidc().map(|oidc| oidc.config.issuer.as_str())));
    for (path, set) in crate::mcp::endpoints() {
        let service = server::service(Arc::clone(app), set, path == RESEARCH_PATH, abandon);
        let endpoint = Endpoint {
            app: Arc::clone(app),
            surface: "mcp",
            inner: Inner::Mcp(service),
        };
        // The twin under /k is for clients that drop a static key once they see OAuth discovery.
        for path in [path.to_owned(), format!("/k{path}")] {
            router = router
                .route(&format!("{path}/"), endpoint_route(endpoint.clone()))
                .route(&path, endpoint_route(endpoint.clone()));
        }
    }
    if with_fixtures {
        let service = conformance::service(abandon);
        let endpoint = Endpoint {
            app: Arc::clone(app),
            surface: "conformance",
            inner: Inner::Fixtures(service),
        };
        router = router.route("/conformance/mcp", endpoint_route(endpoint));
    }
    router
        .fallback(|State(app): State<Arc<App>>, request: Request| async move { gate::no_such_path(&app, &request) })
        .method_not_allowed_fallback(|State(app): State<Arc<App>>, request: Request| async move {
            gate::no_such_method(&app, &request)
        })
        .with_state(Arc::clone(app))
}

fn endpoint_route(endpoint: Endpoint) -> axum::routing::MethodRouter<Arc<App>> {
    any(move |request: Request<Body>| {
        let endpoint = endpoint.clone();
        async move {
            let response: Response<Body> = endpoint.answer(request).await;
            response
        }
    })
}
