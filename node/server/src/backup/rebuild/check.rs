//! Reads a restored store back, for a restore drill.

use waggle_domain::cluster::meta::ShardId;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Key, TenantKey};

use super::{Rebuild, RebuildError};
use crate::backup::visit_tenant;

impl Rebuild {
    /// Every row must decode, and every tenant must have as many memories as it has counted.
    pub(super) fn check(&self) -> Result<(), RebuildError> {
        let meta = self.database.view(ShardId::META);
        meta.visit_shard_rows::<RebuildError>(&mut |_, _| Ok(()))?;
        for known in &self.placement.shards {
            let view = self.database.view(known.shard);
            for tenant in view.all_tenants()? {
                let mut found = 0;
                visit_tenant::<RebuildError>(&view, &tenant, &mut |key, _| {
                    found += u64::from(matches!(key, Key::Tenant(_, TenantKey::Memory(_))));
                    Ok(())
                })?;
                let counters = TenantRows::new(&view, &tenant).state().counters;
                let counted: u64 = counters.memories_by_kind.iter().sum();
                if found != counted {
                    return Err(RebuildError::Refused(format!(
                        "the restored tenant '{tenant}' has {found} memories, but should have {counted}"
                    )));
                }
            }
            view.check()?;
        }
        Ok(())
    }
}
