// `record.sh` adds this to the release's tests of the domain and of documents from format 10 on. It appends to the log what each test
// applies in the release's newest format.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::Mutex;

use waggle_domain::base::format::FormatRange;
use waggle_domain::state::command::{Command, Entry, ShardCommand};
use waggle_domain::state::outcome::Applied;
use waggle_domain::state::tables::model::Model;

/// Tests of many random cases, or of very long pages, would make the log large.
const TEST_BYTES_MAX: usize = 24_000;

#[derive(Default)]
struct Shard {
    log: Vec<u8>,
    has_newest_format: bool,
}

/// The shards by the digest at their log's end, and the bytes that each test has added.
static LOGS: Mutex<(BTreeMap<u64, Vec<Shard>>, BTreeMap<String, usize>)> = Mutex::new((BTreeMap::new(), BTreeMap::new()));

/// A shard's log ends when a test changes its tables directly, or applies an entry that no replica could decode.
fn recording(model: &mut Model, entry: &Entry) -> Applied {
    let (shards, spent) = &mut *LOGS.lock().unwrap();
    let spent = spent.entry(std::thread::current().name().unwrap().to_owned()).or_default();
    let bytes = waggle_proto::log::encode_entry(entry);
    let decoded = waggle_proto::log::decode_entry(&bytes).ok();
    let Some(entry) = decoded.filter(|_| *spent + bytes.len() <= TEST_BYTES_MAX) else {
        *spent += bytes.len();
        return waggle_domain::apply::apply(model, entry);
    };
    let shard = if model.rows().next().is_none() {
        Some(Shard { log: vec![0; 12], has_newest_format: false })
    } else {
        shards.get_mut(&digest(model)).and_then(Vec::pop)
    };
    let applied = waggle_domain::apply::apply(model, &entry);
    if let Some(mut shard) = shard {
        *spent += bytes.len();
        let end = digest(model);
        shard.has_newest_format |= entry.command == Command::Shard(ShardCommand::ActivateFormat(FormatRange::SUPPORTED.highest));
        shard.log.extend((bytes.len() as u32).to_le_bytes());
        shard.log.extend(bytes);
        shard.log.extend(end.to_le_bytes());
        shards.entry(end).or_default().push(shard);
    }
    applied
}

/// Tests run in the order of their names, so this is the last.
#[test]
fn write_log() {
    let (shards, _) = std::mem::take(&mut *LOGS.lock().unwrap());
    let mut file = std::fs::File::options().append(true).open(std::env::var("LOG").unwrap()).unwrap();
    for shard in shards.into_values().flatten().filter(|shard| shard.has_newest_format) {
        file.write_all(&shard.log).unwrap();
    }
}
