//! No response of a peer panics, and every batch that the leader accepts makes a log entry that replicas can read.

#![no_main]

#[path = "../../proto/tests/generate/mod.rs"]
mod generate;

use waggle_domain::base::time::Millis;
use waggle_domain::federation::{Action, Share, Sharing, Sites};
use waggle_domain::query::federation::admission::check;
use waggle_domain::state::command::{Command, TenantCommand};
use waggle_domain::state::tables::model::Model;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_federation::frame;
use waggle_federation::inbound::Receiver;
use waggle_proto::log::{check_entry, encode_shipped};
use waggle_proto::wire::federation::{Merge, Response};

libfuzzer_sys::fuzz_target!(|input: (u64, [(u16, u8); 2], &[u8])| {
    let (seed, flips, bytes) = input;
    let response: Response = frame::decode(bytes, frame::LARGE_BYTES_MAX).unwrap_or_default();
    let mut batch = response.batch.unwrap_or_default();

    // Random bytes rarely form a record, so a generated one is corrupted and added.
    let mut entry = generate::Draw::new(seed).entry_with(generate::commands::COMMANDS - 1);
    let Command::Tenant(TenantCommand::Federate(command)) = &mut entry.command else {
        panic!("the last command is a merge")
    };
    let Action::Merge(generated) = &mut command.action else {
        panic!("the last command is a merge")
    };
    let mut record = encode_shipped(&generated.records[0]);
    for (position, mask) in flips {
        let position = usize::from(position) % record.len();
        record[position] ^= mask;
    }
    batch.records.push(record);

    let (model, sites) = (Model::default(), Sites::default());
    let rows = TenantRows::new(&model, &command.tenant);
    let receiver = Receiver {
        rows,
        sites: &sites,
        now: Millis(i64::MAX),
        model: "",
        is_valid_vector: |_| true,
    };
    if let Ok(Some(accepted)) = receiver.prepare(Merge {
        expected: batch.from,
        batch: Some(batch),
    }) {
        let sharing = Sharing::from_rules([("*".parse().unwrap(), Share::from_bits(15))]);
        for shipped in &accepted.records {
            let _ = check(rows, "a", "ab", &sharing, &shipped.record);
        }
        *generated = accepted;
        check_entry(&entry).unwrap();
    }
});
