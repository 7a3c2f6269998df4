//! Commands of the meta shard: the cluster's first entry, tenants, API keys. Each may be repeated: the same content
//! again is a success, other content under the same id is refused.

use crate::base::format::FormatVersion;
use crate::base::id::TenantId;
use crate::base::order::Order as _;
use crate::base::time::Millis;
use crate::cluster::meta::{ApiKey, JoinToken, KeyId, NodeState, Placement, Tenant};
use crate::cluster::placement;
use crate::governance::policy::Pattern;
use crate::state::command::JoinNode;
use crate::state::outcome::{Outcome, Rejection};
use crate::state::tables::{Key, Row, ShardKey, Tables, typed};

/// How long a key that was revoked or is over is still listed.
const ENDED_KEYS_KEPT: i64 = 90 * Millis::DAY;
/// One new key of 64 looks at another one, and at so many if that has ended long ago: then at most two thirds of a tenant's keys
/// have.
const NEIGHBOURS: usize = 128;
const LOOKS_EVERY: u64 = 64;
/// The tenant of operators.
const OPERATORS: &str = "system";
/// Keys that a process made for a file: as long as that exists, its key must be known to have ended.
const MADE_FOR_A_FILE: &str = "system";

pub(super) fn init_cluster(tables: &mut dyn Tables, placement: &Placement) -> Result<Outcome, Rejection> {
    match typed::placement(&*tables) {
        Some(there) if there.cluster != placement.cluster => Err(Rejection::AlreadyExists {
            what: "cluster",
            id: there.cluster.to_string(),
        }),
        Some(_) => Ok(Outcome::Done),
        None => {
            tables.put(Key::Shard(ShardKey::Placement), Row::Placement(placement.clone()));
            if placement.format >= FormatVersion::SIXTH {
                let mut policy = typed::cluster_policy(&*tables);
                policy.set(placement::repair::IN_PLACE_BY_DEFAULT, Pattern::document(), Some(1));
                tables.put(Key::Shard(ShardKey::ClusterPolicy), Row::Policy(policy));
            }
            Ok(Outcome::Done)
        }
    }
}

/// The placement that follows the stored one. One that is stored already is a success, so that a retry is harmless.
pub(super) fn change_placement(tables: &mut dyn Tables, next: &Placement) -> Result<Outcome, Rejection> {
    let Some(now) = typed::placement(&*tables) else {
        return Err(no_cluster());
    };
    if now == *next {
        return Ok(Outcome::Done);
    }
    if Some(next.version) != now.version.checked_add(1) {
        return Err(Rejection::VersionConflict {
            current: u32::try_from(now.version).unwrap_or(u32::MAX),
        });
    }
    placement::check(&now, next).map_err(|refused| Rejection::Invalid {
        field: "placement",
        why: refused.0,
    })?;
    tables.put(Key::Shard(ShardKey::Placement), Row::Placement(next.clone()));
    Ok(Outcome::Done)
}

fn no_cluster() -> Rejection {
    Rejection::NotFound {
        what: "cluster",
        id: "placement".to_owned(),
    }
}

/// Tokens that wait for a node; one that is over or used makes room for a new one.
const JOIN_TOKENS_MAX: usize = 64;

pub(super) fn create_join_token(tables: &mut dyn Tables, token: &JoinToken, now: Millis) -> Result<Outcome, Rejection> {
    let key = |id: KeyId| Key::Shard(ShardKey::JoinToken(id));
    // '~' sorts after every letter and digit of an id.
    let (from, to) = (key(KeyId(String::new())), key(KeyId("~".to_owned())));
    let mut kept = 0;
    for (key, row) in tables.scan(&from, &to, 2 * JOIN_TOKENS_MAX) {
        match row {
            Row::JoinToken(old) if old.id == token.id => return Ok(Outcome::Done),
            // A used one stays until its end: the node that used it may not have started yet, and asks again.
            Row::JoinToken(old) if old.expires_at > now => kept += usize::from(old.used_by.is_none()),
            _ => tables.delete(key),
        }
    }
    if kept >= JOIN_TOKENS_MAX {
        return Err(Rejection::LimitExceeded {
            why: format!("{JOIN_TOKENS_MAX} join tokens wait for a node; use one of them, or let them end"),
        });
    }
    tables.put(key(token.id.clone()), Row::JoinToken(token.clone()));
    Ok(Outcome::Done)
}

/// A node joins once. The same data directory with the same token again is a success: its first answer may have been
/// lost. The same number with another data directory is not: see [`crate::cluster::meta::NodeInfo::incarnation`].
pub(super) fn join_node(tables: &mut dyn Tables, join: &JoinNode, now: Millis) -> Result<Outcome, Rejection> {
    let refuse = |why: String| Rejection::Invalid {
        field: "join_token",
        why,
    };
    let Some(mut placement) = typed::placement(&*tables) else {
        return Err(no_cluster());
    };
    let token = typed::join_token(&*tables, &join.token).filter(|token| token.secret_hash == join.secret_hash);
    let Some(mut token) = token else {
        return Err(refuse(
            "is not known; make one with `waggle cluster join-token`".to_owned(),
        ));
    };
    let known = placement.node(join.node.id);
    match token.used_by {
        Some(_) if known.is_some_and(|known| known.incarnation == join.node.incarnation) => return Ok(Outcome::Done),
        Some(node) => return Err(refuse(format!("was used by node {}; make another one", node.0))),
        None if token.expires_at <= now => {
            return Err(refuse(
                "is over; make another one with `waggle cluster join-token`".to_owned(),
            ));
        }
        None => {}
    }
    if !join.node.formats.contains(placement.format) {
        return Err(Rejection::Invalid {
            field: "format_version",
            why: format!(
                "the cluster uses {}, this node supports {}; start a release that supports it",
                placement.format, join.node.formats
            ),
        });
    }
    if known.is_some_and(|known| known.incarnation == join.node.incarnation && known.state != NodeState::Gone) {
        // The same data directory with another token: it joined before and has never started.
        token.used_by = Some(join.node.id);
        tables.put(Key::Shard(ShardKey::JoinToken(token.id.clone())), Row::JoinToken(token));
        return Ok(Outcome::Done);
    }
    if known.is_some() {
        return Err(Rejection::AlreadyExists {
            what: "node",
            id: join.node.id.0.to_string(),
        });
    }
    token.used_by = Some(join.node.id);
    let mut node = join.node.clone();
    (node.state, node.joined_at) = (NodeState::Active, now);
    placement.nodes.push(node);
    placement.nodes.order_by_key(|node| node.id);
    placement.version = placement.version.saturating_add(1);
    tables.put(Key::Shard(ShardKey::JoinToken(token.id.clone())), Row::JoinToken(token));
    tables.put(Key::Shard(ShardKey::Placement), Row::Placement(placement));
    Ok(Outcome::Done)
}

pub(super) fn create_tenant(tables: &mut dyn Tables, tenant: &Tenant, now: Millis) -> Result<Outcome, Rejection> {
    match typed::tenant_info(&*tables, &tenant.id) {
        Some(there) if there.name != tenant.name => Err(Rejection::AlreadyExists {
            what: "tenant",
            id: tenant.id.to_string(),
        }),
        Some(_) => Ok(Outcome::Done),
        None if typed::tenant_policy(&*tables, &tenant.id).is_deleted() => Err(Rejection::Invalid {
            field: "tenant_id",
            why: format!(
                "the tenant '{}' was deleted, and its ID is not used again; choose another",
                tenant.id
            ),
        }),
        None => {
            let row = Tenant {
                created_at: now,
                ..tenant.clone()
            };
            tables.put(
                Key::Shard(ShardKey::TenantInfo(tenant.id.clone())),
                Row::TenantInfo(row),
            );
            Ok(Outcome::Done)
        }
    }
}

/// Stores in the cluster's policy when a format began, which tells the tenants from before it.
pub(super) fn note_format(tables: &mut dyn Tables, setting: &str, now: Millis) {
    use crate::base::id::TenantId;
    use crate::governance::policy::Pattern;
    let at = |tenant| Key::Shard(ShardKey::TenantInfo(tenant));
    if !tables
        .scan(&at(TenantId::before_all()), &at(TenantId::after_all()), 1)
        .is_empty()
    {
        let mut policy = typed::cluster_policy(&*tables);
        policy.set(setting, Pattern::document(), Some(now.0));
        tables.put(Key::Shard(ShardKey::ClusterPolicy), Row::Policy(policy));
    }
}

pub(super) fn create_key(tables: &mut dyn Tables, key: &ApiKey, now: Millis) -> Result<Outcome, Rejection> {
    if typed::tenant_info(&*tables, &key.tenant).is_none() {
        return Err(Rejection::NotFound {
            what: "tenant",
            id: key.tenant.to_string(),
        });
    }
    match typed::api_key(&*tables, &key.id) {
        Some(there) if there.secret_hash == key.secret_hash && there.tenant == key.tenant => Ok(Outcome::Done),
        Some(_) => Err(Rejection::AlreadyExists {
            what: "key",
            id: key.id.to_string(),
        }),
        None => {
            let row = ApiKey {
                created_at: now,
                revoked_at: None,
                ..key.clone()
            };
            forget_ended_keys(tables, key, now);
            tables.put(
                Key::Shard(ShardKey::KeyOfTenant(key.tenant.clone(), key.id.clone())),
                Row::Mark,
            );
            tables.put(Key::Shard(ShardKey::ApiKey(key.id.clone())), Row::ApiKey(row));
            Ok(Outcome::Done)
        }
    }
}

/// Some new keys clear up among their neighbours. Ids are random, so all get their turn, and a tenant whose keys are made by
/// machines has not many more than those that are valid or ended lately.
fn forget_ended_keys(tables: &mut dyn Tables, new: &ApiKey, now: Millis) {
    // Operators are few, and their keys are in files: a file must not outlive what is known of its key.
    let is_its_turn = xxhash_rust::xxh3::xxh3_64(new.id.0.as_bytes()).is_multiple_of(LOOKS_EVERY);
    if new.tenant.as_str() == OPERATORS || !is_its_turn {
        return;
    }
    // A stamp may be far ahead of the time, after a leader's clock was. Who made the key has another clock.
    let now = now.min(new.created_at);
    let of = |id: &str| Key::Shard(ShardKey::KeyOfTenant(new.tenant.clone(), KeyId(id.to_owned())));
    let has_ended = |tables: &dyn Tables, row: &Key| {
        let Key::Shard(ShardKey::KeyOfTenant(_, id)) = row else {
            return false;
        };
        let key = typed::api_key(tables, id).filter(|key| key.created_by != MADE_FOR_A_FILE);
        let ends = key.and_then(|key| key.revoked_at.into_iter().chain(key.expires_at).min());
        ends.is_some_and(|at| at.plus(ENDED_KEYS_KEPT) < now)
    };
    // '~' sorts after every letter and digit of a key id.
    let (from, to) = (of(&new.id.0), of("~"));
    // One look tells whether it is worth more.
    let is_worth_it = tables.scan(&from, &to, 1).iter().any(|(row, _)| has_ended(tables, row));
    let neighbours = if is_worth_it { NEIGHBOURS } else { 0 };
    for (row, _) in tables.scan(&from, &to, neighbours) {
        if let Key::Shard(ShardKey::KeyOfTenant(_, id)) = &row
            && has_ended(tables, &row)
        {
            tables.delete(Key::Shard(ShardKey::ApiKey(id.clone())));
            tables.delete(row);
        }
    }
}

pub(super) fn rotate_key(
    tables: &mut dyn Tables,
    new: &ApiKey,
    old: &KeyId,
    old_expires_at: Millis,
    now: Millis,
) -> Result<Outcome, Rejection> {
    let found = typed::api_key(&*tables, old).filter(|key| key.tenant == new.tenant && key.revoked_at.is_none());
    let Some(mut key) = found else {
        return Err(Rejection::NotFound {
            what: "key",
            id: old.to_string(),
        });
    };
    create_key(tables, new, now)?;
    key.expires_at = Some(key.expires_at.map_or(old_expires_at, |at| at.min(old_expires_at)));
    tables.put(Key::Shard(ShardKey::ApiKey(old.clone())), Row::ApiKey(key));
    Ok(Outcome::Done)
}

pub(super) fn revoke_key(
    tables: &mut dyn Tables,
    id: &KeyId,
    of_tenant: Option<&TenantId>,
    now: Millis,
) -> Result<Outcome, Rejection> {
    // A key of another tenant looks like an unknown one.
    let found = typed::api_key(&*tables, id).filter(|key| of_tenant.is_none_or(|tenant| key.tenant == *tenant));
    let Some(mut key) = found else {
        return Err(Rejection::NotFound {
            what: "key",
            id: id.to_string(),
        });
    };
    if key.revoked_at.is_none() {
        key.revoked_at = Some(now);
        tables.put(Key::Shard(ShardKey::ApiKey(id.clone())), Row::ApiKey(key));
    }
    Ok(Outcome::Done)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::format::{FormatRange, FormatVersion};
    use crate::cluster::meta::{ClusterId, KeyScopes, NodeId, NodeInfo};
    use crate::state::tables::model::Model;

    fn node(id: u64, highest: u32) -> NodeInfo {
        NodeInfo {
            id: NodeId(id),
            address: format!("10.0.0.{id}:7710"),
            zone: String::new(),
            weight: NodeInfo::WEIGHT,
            state: NodeState::Active,
            joined_at: Millis(0),
            incarnation: [0; 16],
            formats: FormatRange {
                lowest: FormatVersion(1),
                highest: FormatVersion(highest),
            },
        }
    }

    #[test]
    fn a_node_joins_only_if_it_supports_the_format_version_of_the_cluster() {
        let mut tables = Model::default();
        let placement = Placement::initial(ClusterId([7; 16]), node(1, 2), 2, 3);
        assert_eq!(placement.format, FormatVersion(2), "that of its first node");
        init_cluster(&mut tables, &placement).expect("a cluster");
        let token = JoinToken {
            id: KeyId("token".to_owned()),
            secret_hash: vec![1; 32],
            expires_at: Millis(100),
            used_by: None,
        };
        create_join_token(&mut tables, &token, Millis(1)).expect("a token");
        let join = |highest| JoinNode {
            node: node(2, highest),
            token: token.id.clone(),
            secret_hash: token.secret_hash.clone(),
        };
        let refused = join_node(&mut tables, &join(1), Millis(2)).expect_err("it is of an older release");
        assert_eq!(
            refused,
            Rejection::Invalid {
                field: "format_version",
                why: "the cluster uses 2, this node supports 1; start a release that supports it".to_owned(),
            }
        );
        // The token was not used up.
        join_node(&mut tables, &join(2), Millis(2)).expect("it joins");
    }

    #[test]
    fn keys_that_ended_long_ago_make_room_and_valid_ones_stay() {
        let mut tables = Model::default();
        let tenant: TenantId = "acme".parse().expect("an id");
        let info = Tenant {
            id: tenant.clone(),
            name: "Acme".to_owned(),
            created_at: Millis(0),
        };
        create_tenant(&mut tables, &info, Millis(0)).expect("a tenant");
        let key = |number: u64, day: i64| ApiKey {
            id: KeyId(format!("{:016x}", xxhash_rust::xxh3::xxh3_64(&number.to_be_bytes()))),
            tenant: tenant.clone(),
            name: "made by a machine".to_owned(),
            secret_hash: vec![1; 32],
            scopes: KeyScopes::GRAPH_READ,
            created_by: "key:a".to_owned(),
            created_at: Millis(day * Millis::DAY),
            // Every hundredth has no end.
            expires_at: (!number.is_multiple_of(100)).then_some(Millis((day + 1) * Millis::DAY)),
            revoked_at: None,
            unlimited: false,
            permissions: None,
        };
        // Ten a day for two years. The stamp of the shard is a year ahead: that must end no valid key.
        for number in 0..7_300 {
            let new = key(number, i64::try_from(number / 10).expect("a day"));
            let stamp = new.created_at.plus(365 * Millis::DAY);
            create_key(&mut tables, &new, stamp).expect("a key");
        }
        let kept = (0..7_300).filter(|number| typed::api_key(&tables, &key(*number, 0).id).is_some());
        let kept: Vec<u64> = kept.collect();
        assert!(
            (0..73).all(|hundred| kept.contains(&(hundred * 100))),
            "a key without end is gone"
        );
        // Those of the last 91 days, those without end, and some that nobody has looked at yet.
        assert!((910..4_000).contains(&kept.len()), "{} keys", kept.len());
        assert!(
            (6_400..7_300).all(|number| kept.contains(&number)),
            "a key that ended lately is gone"
        );
    }
}
