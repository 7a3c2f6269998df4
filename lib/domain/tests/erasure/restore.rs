//! The restore of a backup from before an erasure or a key rotation.

use std::convert::Infallible;

use crate::selector::Selector;
use waggle_domain::apply::restore::{self, Replayed, Sweep};
use waggle_domain::base::id::{LinkId, Principal};
use waggle_domain::base::kind::Relationship;
use waggle_domain::base::time::Stamp;
use waggle_domain::cluster::meta::{ApiKey, KeyId, KeyScopes};
use waggle_domain::governance::erasure::{Step, Target};
use waggle_domain::query::invariant;
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_domain::state::tables::{Key, ReadTables as _, Row, ShardKey, Tables as _};

use super::{Shard, turn};

fn restored(mut backup: Model, live: &Shard) -> Model {
    let now = Stamp {
        wall: live.now,
        logical: 0,
    };
    let Ok(()) = restore::erasures::<Infallible>(&live.model, &live.tenant, &mut |key, row| {
        restore::replay(&mut backup, now, key, row);
        Ok(())
    });
    let mut next = Some(Sweep::START);
    while let Some(at) = next.take() {
        next = restore::sweep(&mut backup, now, &live.tenant, &at);
    }
    assert_eq!(invariant::check(backup.rows()), []);
    backup
}

#[test]
fn an_erased_link_stays_erased() {
    let mut shard = Shard::new();
    shard.say(1, "s", "apple", "apple");
    shard.say(2, "s", "bridge", "bridge");
    let author = Principal("key:b".to_owned());
    shard.author = author.clone();
    shard.link(1, Relationship::DependsOn, 2);
    let (backup, link) = (shard.model.clone(), LinkId::from_bytes([18; 16]));
    let targets = shard.select(Selector::Author(&author));
    assert!(targets.contains(&Target::Link(link)), "{targets:?}");
    shard.step(Step::Remove(targets));
    let restored = restored(backup, &shard);
    assert_eq!(TenantRows::new(&restored, &shard.tenant).link(link), None);
}

#[test]
fn turns_keep_their_positions_around_an_erased_one() {
    let mut shard = Shard::new();
    shard.say(1, "s", "apple", "apple");
    shard.say(2, "s", "bridge", "bridge");
    let backup = shard.model.clone();
    shard.step(Step::Remove(vec![Target::Turn(turn(2))]));
    let restored = restored(backup, &shard);
    let rows = TenantRows::new(&restored, &shard.tenant);
    assert_eq!(rows.turns_of_session("p", "s", 10), [(0, turn(1))]);
}

#[test]
fn a_rotated_key_ends_as_the_rotation_said() {
    let mut shard = Shard::new();
    let old = ApiKey {
        permissions: None,
        id: KeyId("old".to_owned()),
        tenant: shard.tenant.clone(),
        name: String::new(),
        secret_hash: vec![1; 32],
        scopes: KeyScopes::GRAPH_READ,
        created_by: String::new(),
        created_at: shard.now,
        expires_at: None,
        revoked_at: None,
        unlimited: false,
    };
    let rotated = Row::ApiKey(ApiKey {
        expires_at: Some(shard.now),
        ..old.clone()
    });
    let place = Key::Shard(ShardKey::ApiKey(old.id.clone()));
    shard.model.put(place.clone(), Row::ApiKey(old));
    assert!(restore::is_revocation(&rotated));
    for expected in [Replayed::Key, Replayed::Nothing] {
        let replayed = restore::replay(&mut shard.model, Stamp::default(), place.clone(), rotated.clone());
        assert_eq!(replayed, expected);
    }
    assert_eq!(shard.model.get(&place), Some(rotated));
}
