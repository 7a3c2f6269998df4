//! Whole graphs in and out: what an export is and how it is asked for again, the stream of records from and to the node,
//! the files in between, and uploads that wait for their import.
//!
//! Files are written and read on threads that may block, as streams: no export and no import is ever held as a whole.

pub(crate) mod convert;
pub(crate) mod description;
pub(crate) mod documents;
pub(crate) mod export;
pub(crate) mod import;
pub(crate) mod pages;
pub(crate) mod secrets;
pub(crate) mod signing;
pub(crate) mod source;
pub(crate) mod uploads;
mod vault_approvals;
pub(crate) mod vault_import;
mod vault_plan;
mod vault_records;
pub(crate) mod vault_report;

use std::time::Duration;

use waggle_config::limits::{TRANSFERS_MAX, TRANSFERS_PER_TENANT_MAX};
use waggle_config::runtime::places::{Place, Places};
use waggle_formats::vault::documents::Converter;

use crate::auth::Caller;
use crate::fault::Fault;
use crate::options::GatewayOptions;
use description::Links;
use signing::Signing;
use uploads::Uploads;

/// What exports and imports share.
pub(crate) struct Transfer {
    pub(crate) links: Links,
    pub(crate) uploads: Uploads,
    pub(crate) signing: Signing,
    /// A conversion holds its whole file in memory, so they take turns.
    pub(crate) converting: std::sync::Arc<tokio::sync::Mutex<()>>,
    pub(crate) converter: Converter,
    running: Places,
}

impl Transfer {
    pub(crate) fn new(options: &GatewayOptions) -> std::io::Result<Self> {
        let secret = options.cluster_secret.bytes();
        Ok(Self {
            links: Links::new(secret),
            uploads: Uploads::open(&options.spool_dir, secret)?,
            signing: Signing::new(secret),
            converting: std::sync::Arc::default(),
            converter: options.converter,
            running: Places::new(TRANSFERS_MAX, TRANSFERS_PER_TENANT_MAX),
        })
    }

    /// A place among the transfers that run.
    pub(crate) fn enter(&self, caller: &Caller) -> Result<Place, Fault> {
        self.running.enter(caller.tenant.as_str()).map_err(|full| {
            Fault::unavailable(
                format!("exports and imports: {full}; retry the call"),
                Duration::from_secs(5),
            )
        })
    }
}
