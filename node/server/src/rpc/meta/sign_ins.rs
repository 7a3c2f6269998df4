//! Changes and reads the records of the gateways' authorisation server.

use waggle_domain::cluster::sign_in::SignInRecord;
use waggle_domain::state::command::ClusterCommand;
use waggle_domain::state::tables::{Key, Row, ShardKey};
use waggle_proto::log::decode_sign_in;
use waggle_proto::wire::sign_ins_reply::Record;
use waggle_proto::wire::{SignInsReply, SignInsRequest};

use super::MetaCalls;
use crate::error::CallError;

const RECORDS_MAX: usize = 1_000;

pub(super) async fn handle(calls: &MetaCalls, request: SignInsRequest) -> Result<SignInsReply, CallError> {
    if !request.change.is_empty() {
        let change = decode_sign_in(&request.change).map_err(|why| CallError::invalid("change", why.to_string()))?;
        calls
            .propose(request.principal, ClusterCommand::ChangeSignIn(Box::new(change)).into())
            .await?;
        return Ok(SignInsReply::default());
    }
    calls.linearize().await?;
    let prefix = SignInRecord::key(&request.kind, "");
    let [first, last] =
        [&request.first, &request.last].map(|name| Key::Shard(ShardKey::SignIn(format!("{prefix}{name}"))));
    let record = |entry| match entry {
        (Key::Shard(ShardKey::SignIn(name)), Row::SignIn(stored)) => Some(Record {
            name: name.strip_prefix(&prefix)?.to_owned(),
            version: stored.version,
            expires_at: stored.expires_at.0,
            value: stored.value,
        }),
        _ => None,
    };
    let rows = calls
        .read(move |tables| tables.scan(&first, &last, RECORDS_MAX))
        .await?;
    Ok(SignInsReply {
        records: rows.into_iter().filter_map(record).collect(),
    })
}
