use waggle_domain::base::id::{PairId, Principal};
use waggle_domain::base::kind::Role;
use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::{ClusterId, NodeId};
use waggle_domain::graph::transcript::Turn;
use waggle_domain::state::tables::Tables as _;

use super::*;
use crate::key_kind::KeyKind;
use crate::{Identity, Start, StoreOptions};

#[test]
fn the_nearest_ranges_are_joined() {
    let ranges = [(1, 1), (2, 9), (3, 3), (20, 20), (22, 22), (40, 40), (90, 90)];
    assert_eq!(joined(&ranges), [(1, 9), (20, 22), (40, 40), (90, 90)]);
    assert_eq!(joined(&[]), []);
}

#[test]
fn a_scrub_covers_the_turns_that_were_deleted_or_changed_since_the_last_one() -> Result<(), Box<dyn std::error::Error>>
{
    let (folder, shard, tenant) = (
        tempfile::tempdir()?,
        ShardId(1),
        "acme".parse::<TenantId>().expect("an ID"),
    );
    let identity = Identity {
        cluster: ClusterId([1; 16]),
        node: NodeId(1),
    };
    let database = Database::open(folder.path(), &StoreOptions::development(Start::Fresh(identity)))?;
    let key = |number: u8| Key::Tenant(tenant.clone(), TenantKey::Turn(TurnId::from_bytes([number; 16])));
    let write = |number: u8, text: Option<&str>| {
        let mut rows = database.transaction(shard);
        let turn = |text: &str| Turn {
            id: TurnId::from_bytes([number; 16]),
            scope: Default::default(),
            turn_index: 0,
            pair: PairId::from_bytes([0; 16]),
            role: Role::User,
            text: text.to_owned(),
            observed_at: Millis(0),
            recorded_at: Millis(0),
            author: Principal(String::new()),
            memories: Vec::new(),
        };
        match text {
            Some(text) => rows.put(key(number), Row::Turn(Box::new(turn(text)))),
            None => rows.delete(key(number)),
        }
        rows.commit(&[])
    };
    let covered = |marks: &Obsolete| {
        let is_covered = |number: &u8| {
            let (own, bytes) = (KeyKind::of(&key(*number)).family(), encode_key(shard, &key(*number)));
            marks
                .ranges()
                .into_iter()
                .any(|(family, (first, end))| family == own && (first..end).contains(&bytes))
        };
        Vec::from_iter((1..=5).filter(is_covered))
    };
    let marks = || database.obsolete(shard, &tenant).map(|marks| marks.expect("tracked"));

    database.track(shard, &tenant)?;
    let unknown = marks()?;
    assert_eq!(covered(&unknown), [1, 2, 3, 4, 5]);
    database.forget_obsolete(&unknown)?;
    (1..=5).try_for_each(|number| write(number, Some("tide")))?;
    for (number, text) in [(1, Some("tide")), (2, None), (3, Some("ebb")), (5, Some(""))] {
        write(number, text)?;
    }
    let first = marks()?;
    assert_eq!(covered(&first), [2, 3, 5]);
    write(3, None)?;
    database.forget_obsolete(&first)?;
    assert_eq!(covered(&marks()?), [3]);
    Ok(())
}
