//! Compares this site's copy of each peer's records with the peer's on a schedule. It reports and repairs nothing.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::sleep;
use waggle_domain::base::id::TenantId;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::federation::Peer;
use waggle_federation::telemetry;
use waggle_proto::wire::federation::call::Kind;
use waggle_proto::wire::site::{Verified, Verify};

use super::{Site, call};
use crate::error::CallError;
use crate::jobs::{Job, Round};

/// The first run comes early, so that a site which restarts often is verified too. Differences are counted again as often.
const FIRST_AFTER: Duration = Duration::from_secs(600);
/// Time for changes in flight to arrive before a page is compared again.
const RECHECK_AFTER: Duration = Duration::from_secs(2);
/// How often a node that does not lead the meta shard checks whether it does, and withdraws what it reported.
const IDLE_EVERY: Duration = Duration::from_secs(1);

pub(super) struct Verification {
    site: Arc<Site>,
    waited: Duration,
}

impl Verification {
    pub(super) const fn new(site: Arc<Site>) -> Self {
        Self {
            site,
            waited: Duration::ZERO,
        }
    }
}

impl Job for Verification {
    const NAME: &str = "peer_verification";
    const INTERVAL: Duration = IDLE_EVERY;
    const WAITS_AT_START: bool = true;

    async fn run(&mut self, _: &mut Round) {
        let Self { site, waited } = self;
        let (directory, leads) = (site.directory(), site.leads(ShardId::META));
        let reported = &site.engine.repair.differing_peers;
        for (peer, _) in reported
            .lock()
            .extract_if(.., |peer, _| !leads || directory.sites.peer(peer).is_none())
        {
            telemetry::set_differing(&peer, 0);
        }
        let Some(&interval) = site
            .verify_interval
            .get()
            .filter(|interval| leads && !interval.is_zero())
        else {
            *waited = Duration::ZERO;
            return;
        };
        *waited += IDLE_EVERY;
        let differs = reported.lock().values().any(|count| *count > 0);
        let due_after = if differs || reported.lock().is_empty() {
            interval.min(FIRST_AFTER)
        } else {
            interval
        };
        let is_repaired = site.is_repaired.swap(false, Ordering::Relaxed);
        if *waited < due_after && !(differs && is_repaired) {
            return;
        }
        *waited = Duration::ZERO;
        for Peer { name: peer, .. } in directory.sites.peers.iter().filter(|peer| !peer.paused) {
            let mut tenants = directory.tenants(peer);
            tenants.retain(|tenant| directory.receives(tenant, peer));
            let mut differing = None;
            for tenant in tenants {
                match site.count_differing(&tenant, peer).await {
                    Ok(count) => *differing.get_or_insert(0) += count,
                    Err(error) => tracing::info!(peer, %tenant, ?error, "skipped a scheduled verification"),
                }
            }
            if let Some(differing) = differing {
                if differing > 0 {
                    tracing::warn!(
                        peer,
                        differing,
                        "records of a peer are missing or different here; run `waggle site verify`"
                    );
                }
                telemetry::set_differing(peer, differing);
                reported.lock().insert(peer.clone(), differing);
            }
        }
    }
}

impl Site {
    async fn count_differing(&self, tenant: &TenantId, peer: &str) -> Result<u64, CallError> {
        let (mut after, mut count) = (Some(0), 0);
        while let Some(from) = after {
            let mut page = self.compare_page(tenant, peer, from).await?;
            if page.missing + page.different > 0 {
                sleep(RECHECK_AFTER).await;
                let again = self.compare_page(tenant, peer, from).await?;
                (page.missing, page.different) = (page.missing.min(again.missing), page.different.min(again.different));
            }
            (after, count) = (page.next, count + page.missing + page.different);
        }
        Ok(count)
    }

    async fn compare_page(&self, tenant: &TenantId, peer: &str, after: u64) -> Result<Verified, CallError> {
        let page = Verify {
            after,
            dry_run: true,
            ..Verify::default()
        };
        let reply = self.at_connection(call(tenant, peer, Kind::Verify(page))).await?;
        Ok(reply.verified.unwrap_or_default())
    }
}
