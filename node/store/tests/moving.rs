//! Rows of a slot or a tenant, read page by page and written elsewhere, are the same rows: the proof says so.

#![allow(clippy::unwrap_used, reason = "a test")]

use waggle_domain::cluster::meta::{ClusterId, NodeId, ShardId};
use waggle_domain::state::moving::MovedRow;
use waggle_domain::state::tables::{Key, Tables};
use waggle_store::{Database, Identity, Start, StoreOptions};

use crate::generate::Draw;

const IDENTITY: Identity = Identity {
    cluster: ClusterId([1; 16]),
    node: NodeId(1),
};

#[test]
fn pages_of_any_size_bring_all_rows_and_both_ends_prove_the_same() {
    let directory = tempfile::tempdir().unwrap();
    let database = Database::open(directory.path(), &StoreOptions::development(Start::Fresh(IDENTITY))).unwrap();
    let mut moved_rows = 0;
    for seed in 0..40 {
        let mut draw = Draw::new(seed);
        let (source, target) = (
            ShardId(u32::try_from(2 * seed).unwrap()),
            ShardId(u32::try_from(2 * seed + 1).unwrap()),
        );
        let mut transaction = database.transaction(source);
        for _ in 0..80 {
            let key = draw.key();
            let row = draw.row_under(&key);
            transaction.put(key, row);
        }
        transaction.commit(b"source").unwrap();
        let unit = draw.unit();
        let view = database.view(source);
        let bytes_max = draw.pick(&[1, 200, 5_000, 1 << 20]);
        let mut transaction = database.transaction(target);
        let mut cursor = Vec::new();
        loop {
            let page = view.page_of(&unit, &cursor, bytes_max).unwrap();
            assert!(
                page.at_end || !page.rows.is_empty(),
                "a page that is not the last has rows"
            );
            for MovedRow { tenant, key, row } in page.rows {
                assert!(unit.contains(&tenant));
                transaction.put(Key::Tenant(tenant, key), row.unwrap());
                moved_rows += 1;
            }
            cursor = page.cursor;
            if page.at_end {
                break;
            }
        }
        assert!(
            view.page_of(&unit, &cursor, 1).unwrap().rows.is_empty(),
            "behind the end is nothing"
        );
        transaction.commit(b"target").unwrap();
        let there = database.view(target);
        assert_eq!(
            view.proof_of(&unit).unwrap(),
            there.proof_of(&unit).unwrap(),
            "seed {seed}"
        );
        let tenants = there.tenants_of(&unit).unwrap();
        assert!(tenants.iter().all(|tenant| unit.contains(tenant)));
        if let Some(first) = there.page_of(&unit, &[], 1).unwrap().rows.first().cloned() {
            let mut transaction = database.transaction(target);
            transaction.delete(Key::Tenant(first.tenant, first.key));
            transaction.commit(b"target").unwrap();
            assert_ne!(
                view.proof_of(&unit).unwrap(),
                database.view(target).proof_of(&unit).unwrap()
            );
        }
    }
    assert!(moved_rows > 200, "{moved_rows}");
}
