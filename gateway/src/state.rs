//! The state that all requests share.

use std::sync::{Arc, OnceLock};

use metrics_exporter_prometheus::PrometheusHandle;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use waggle_cache::Cache;
use waggle_config::limits::CallLimits;
use waggle_config::runtime::clock::Clock;

use crate::audit::recorder::Recorder;
use crate::audit::signing::AuditKey;
use crate::auth::Auth;
use crate::cursor::Cursors;
use crate::hooks::Hooks;
use crate::host_origin::HostOrigin;
use crate::limits::RateLimits;
use crate::options::Secret;
use crate::read_point::ReadPoints;
use crate::route::Cluster;
use crate::transfer::Transfer;
use crate::uses::Uses;

/// What every request can reach. Holds caches, and nothing that a request leaves behind for the next.
pub(crate) struct App {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) auth: Auth,
    pub(crate) rates: RateLimits,
    pub(crate) limits: CallLimits,
    /// Places for requests that are read although nobody can say who sent them.
    pub(crate) unknown_callers: Semaphore,
    pub(crate) cursors: Cursors,
    pub(crate) read_points: ReadPoints,
    pub(crate) public_guard: HostOrigin,
    pub(crate) admin_guard: HostOrigin,
    pub(crate) transfer: Transfer,
    pub(crate) uses: Uses,
    pub(crate) sharing: crate::sharing::SharingCache,
    /// By tenant, how many keys may be created without counting them again.
    pub(crate) key_room: Cache<String, Arc<std::sync::atomic::AtomicUsize>>,
    /// By tenant, held while its keys are counted, so that concurrent calls share one count.
    pub(crate) counting_keys: Cache<String, Arc<tokio::sync::Mutex<()>>>,
    pub(crate) audit: Recorder,
    pub(crate) audit_key: AuditKey,
    pub(crate) hooks: Arc<Hooks>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) pepper: Secret,
    /// See [`crate::secret_marks()`].
    pub(crate) secret_marks: Vec<u8>,
    /// Without a trailing slash; empty if not configured.
    pub(crate) public_url: OnceLock<String>,
    /// About the configuration.
    pub(crate) warnings: OnceLock<Vec<String>>,
    pub(crate) has_tenant_admin: OnceLock<bool>,
    pub(crate) backup_choice: OnceLock<waggle_config::checked::BackupChoice>,
    pub(crate) environment: String,
    pub(crate) metrics: Option<PrometheusHandle>,
    pub(crate) process: metrics_process::Collector,
    /// Cancelled when shutdown begins.
    pub(crate) draining: CancellationToken,
    /// Set if the gateway issues tokens itself.
    pub(crate) oauth: OnceLock<crate::oauth::Server>,
    /// Keys its tokens.
    pub(crate) oauth_key: [u8; 32],
    /// Set if this process runs a curator.
    pub(crate) curator: OnceLock<Arc<crate::curator::ServerCurator>>,
    /// The folder with the client archives.
    pub(crate) downloads: OnceLock<std::path::PathBuf>,
}
