// `record.sh` adds this to the release's tests of documents from format 8 on. It appends what their shards apply to the log.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::Mutex;

use waggle_domain::state::command::Entry;
use waggle_domain::state::outcome::Applied;
use waggle_domain::state::tables::model::Model;

/// The finished logs, and each open one by the digest at its end.
static LOGS: Mutex<(Vec<u8>, BTreeMap<u64, Vec<u8>>)> = Mutex::new((Vec::new(), BTreeMap::new()));
/// The tests of very long pages would make the log large.
const SHARD_BYTES_MAX: usize = 20_000;

fn recording(model: &mut Model, entry: &Entry) -> Applied {
    let (finished, open) = &mut *LOGS.lock().unwrap();
    let is_new = model.rows().next().is_none();
    let log = if is_new { Some(vec![0; 12]) } else { open.remove(&digest(model)) };
    let bytes = waggle_proto::log::encode_entry(entry);
    let applied = waggle_domain::apply::apply(model, &waggle_proto::log::decode_entry(&bytes).unwrap());
    match log {
        Some(log) if log.len() + bytes.len() > SHARD_BYTES_MAX => finished.extend(log),
        Some(mut log) => {
            let end = digest(model);
            log.extend((bytes.len() as u32).to_le_bytes());
            log.extend(bytes);
            log.extend(end.to_le_bytes());
            open.insert(end, log);
        }
        None => {}
    }
    applied
}

/// Tests run in the order of their names, so this is the last.
#[test]
fn write_log() {
    let (mut log, open) = std::mem::take(&mut *LOGS.lock().unwrap());
    log.extend(open.into_values().flatten());
    let mut file = std::fs::File::options().append(true).open(std::env::var("LOG").unwrap()).unwrap();
    file.write_all(&log).unwrap();
}
