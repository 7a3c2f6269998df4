//! Restores the display names of other sites' authors.

use waggle_domain::apply::restore;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::cluster::sign_in::PeerName;
use waggle_domain::state::tables::{Key, Row, ShardKey, typed};

use super::{Rebuild, RebuildError};

impl Rebuild {
    /// Whether a name may be restored is known only once the later erasures have been replayed.
    pub(super) fn set_peer_names_aside(&mut self, rows: &mut Vec<(Key, Row)>) {
        rows.retain(|entry| {
            let (Key::Shard(ShardKey::SignIn(key)), Row::SignIn(record)) = entry else {
                return true;
            };
            if let Some(name) = PeerName::of_row(key) {
                self.peer_names.push((name, record.clone()));
            }
            false
        });
    }

    /// If a tenant has removed something since its backup, a peer may have erased one of these people, and no record says whom. Such
    /// a tenant gets no names. Its peers send the present ones when the links resume.
    pub(super) fn load_peer_names(&mut self) -> Result<(), RebuildError> {
        let mut meta = self.database.transaction(ShardId::META);
        for (name, record) in self.peer_names.drain(..) {
            if typed::tenant_info(&meta, &name.tenant).is_some() && !self.to_sweep.contains(&name.tenant) {
                restore::load_peer_name(&mut meta, self.stamp.wall, name, record);
            }
        }
        Ok(meta.commit(&self.applied_state)?)
    }
}
