//! Changes one record of the authorisation server, and removes expired ones of its kind.

use crate::base::time::Millis;
use crate::cluster::sign_in::{ChangeSignIn, SignInRecord};
use crate::state::outcome::{Outcome, Rejection};
use crate::state::tables::{Key, ReadTables, Row, ShardKey, Tables};

/// Old records that one command removes.
const SWEPT_MAX: usize = 8;

fn row_key(name: String) -> Key {
    Key::Shard(ShardKey::SignIn(name))
}

fn read(tables: &dyn ReadTables, key: &Key) -> Option<SignInRecord> {
    match tables.get(key)? {
        Row::SignIn(record) => Some(record),
        _ => None,
    }
}

fn expiry_key(kind: &str, at: Millis, name: &str) -> Key {
    row_key(format!("expiry/{kind}/{:016x}/{name}", at.0.max(0)))
}

/// Returns the number of records that it removed.
fn remove(tables: &mut dyn Tables, kind: &str, name: &str) -> u64 {
    let key = row_key(SignInRecord::key(kind, name));
    let Some(record) = read(&*tables, &key) else { return 0 };
    tables.delete(key);
    tables.delete(expiry_key(kind, record.expires_at, name));
    1
}

pub(super) fn apply(tables: &mut dyn Tables, change: &ChangeSignIn, now: Millis) -> Result<Outcome, Rejection> {
    let (kind, name) = (&change.kind, &change.name);
    let (key, counter) = (row_key(SignInRecord::key(kind, name)), row_key(format!("count/{kind}")));
    let stored = read(&*tables, &key).filter(|record| record.expires_at > now);
    let version = stored.as_ref().map_or(0, |record| record.version);
    if change.expected.is_some_and(|expected| expected != version) && (stored.is_none() || stored != change.value) {
        return Err(Rejection::VersionConflict { current: 0 });
    }
    let mut count = read(&*tables, &counter)
        .map_or(0, |row| row.version)
        .saturating_sub(remove(tables, kind, name));
    for (_, row) in tables.scan(
        &expiry_key(kind, Millis(0), ""),
        &expiry_key(kind, Millis(i64::MAX), ""),
        SWEPT_MAX,
    ) {
        if let Row::SignIn(oldest) = row
            && (oldest.expires_at <= now || (change.value.is_some() && count >= change.kept_max))
        {
            count = count.saturating_sub(remove(tables, kind, &oldest.value));
        }
    }
    if let Some(record) = &change.value {
        let pointer = SignInRecord {
            version: 0,
            expires_at: record.expires_at,
            value: name.clone(),
        };
        tables.put(expiry_key(kind, record.expires_at, name), Row::SignIn(pointer));
        tables.put(key, Row::SignIn(record.clone()));
        count = count.saturating_add(1);
    }
    tables.put(
        counter,
        Row::SignIn(SignInRecord {
            version: count,
            ..SignInRecord::default()
        }),
    );
    Ok(Outcome::Done)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tables::model::Model;

    fn put(model: &mut Model, kind: &str, name: &str, expires_at: i64, now: i64) {
        let change = ChangeSignIn {
            kind: kind.to_owned(),
            name: name.to_owned(),
            expected: None,
            value: Some(SignInRecord {
                version: 1,
                expires_at: Millis(expires_at),
                value: String::new(),
            }),
            kept_max: 3,
            event: None,
        };
        assert_eq!(apply(model, &change, Millis(now)), Ok(Outcome::Done));
    }

    fn names(model: &Model, kind: &str) -> String {
        let is_stored = |name: &char| read(model, &row_key(SignInRecord::key(kind, &name.to_string()))).is_some();
        ('a'..='z').filter(is_stored).collect()
    }

    #[test]
    fn a_kind_keeps_the_records_that_expire_last_and_drops_expired_ones() {
        let mut model = Model::default();
        put(&mut model, "other", "z", 10, 0);
        for (name, expires_at) in [("a", 300), ("b", 100), ("c", 200), ("c", 250)] {
            put(&mut model, "grant", name, expires_at, 0);
        }
        assert_eq!(names(&model, "grant"), "abc");
        put(&mut model, "grant", "d", 400, 0);
        assert_eq!(names(&model, "grant"), "acd");
        put(&mut model, "grant", "e", 500, 300);
        assert_eq!([names(&model, "grant"), names(&model, "other")], ["de", "z"]);
    }
}
