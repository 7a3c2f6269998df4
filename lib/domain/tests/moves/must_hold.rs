//! What must hold after each step, whatever happened before.

use std::collections::BTreeSet;

use waggle_domain::base::id::TurnId;
use waggle_domain::cluster::unit::Unit;
use waggle_domain::state::moving::Access;
use waggle_domain::state::tables::typed::{self, TenantRows};

use super::shard::Shard;
use super::world::{A, B, World};

impl World {
    /// I-12, for every tenant, whatever placement anybody has.
    pub(crate) fn check(&self) {
        for tenant in &self.tenants {
            let serving = |allowed: &[&str]| {
                [A, B]
                    .into_iter()
                    .filter(|shard| self.may_be_asked(*shard, tenant))
                    .filter(|shard| {
                        let word = match typed::access(self.now(*shard), tenant) {
                            Access::Open | Access::Noted(_) => "writes",
                            Access::ReadOnly => "reads",
                            Access::Closed | Access::Elsewhere(_) => "nothing",
                        };
                        allowed.contains(&word)
                    })
                    .count()
            };
            assert!(serving(&["writes"]) <= 1, "{tenant}: two shards accept writes");
            assert!(serving(&["writes", "reads"]) <= 1, "{tenant}: two shards answer reads");
        }
    }

    /// After everything: what was acknowledged is there, once, and nothing else.
    pub(crate) fn check_rows(&self) {
        for tenant in &self.tenants {
            let owner = self.placement.shard_of(tenant).expect("an owner");
            let expected: BTreeSet<TurnId> = self
                .acknowledged
                .values()
                .filter(|(of, ..)| of == tenant)
                .map(|(_, turn, _)| *turn)
                .collect();
            let rows = TenantRows::new(self.now(owner), tenant);
            let found: BTreeSet<TurnId> = rows.turns_after(None, usize::MAX).iter().map(|turn| turn.id).collect();
            assert_eq!(found, expected, "{tenant} in {owner}");
            let other = if owner == A { B } else { A };
            if self.may_be_asked(other, tenant) {
                let left = Shard::rows_of(self.now(other), &Unit::Tenant(tenant.clone()));
                assert_eq!(left, [], "{tenant} is still in {other}");
            }
        }
    }
}
