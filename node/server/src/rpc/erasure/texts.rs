//! Puts an erased text on record, and lists and lifts the records.

use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::ErasedId;
use waggle_domain::base::order::Order as _;
use waggle_domain::governance::erasure::text::{ErasedText, TextHash};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::ErasedTextsReply;
use waggle_proto::wire::erased_texts_reply::Record;

use crate::call::{Call, ReadAccess};
use crate::error::CallError;
use crate::guards::erased_texts::keep_command;

/// What an erasure by text has for later imports.
#[derive(Clone)]
pub(super) enum Protection {
    Record(ErasedText),
    /// With the reason, for the report.
    None(String),
}

/// The record of a text, which is stored unless the tenant has one already. In a dry run, it is the one that would be stored.
/// `is_first_call` is false for the calls that continue an erasure from its cursor.
pub(super) async fn record(
    call: &Call,
    text: String,
    is_dry_run: bool,
    is_first_call: bool,
) -> Result<Protection, CallError> {
    let mut salt = [0; 16];
    getrandom::fill(&mut salt).map_err(|error| CallError::halted("draw a salt", &error))?;
    let Some(hash) = TextHash::of(&text, salt) else {
        let why = format!("it has fewer than {} letters and digits", TextHash::LETTERS_MIN);
        return Ok(Protection::None(why));
    };
    let new = ErasedText {
        id: ErasedId::from_bytes(uuid::Uuid::now_v7().into_bytes()),
        erased_at: call.engine.clock.wall(),
        hash: Some(hash),
    };
    let format = call.engine.placement.load().format;
    if format < FormatVersion::TENTH {
        let why = "that needs `waggle cluster finalize-upgrade`";
        return Ok(Protection::None(why.to_owned()));
    }
    let stored = call.read(|_, rows| Ok(in_force(rows))).await?;
    // A dry run is not audited, so it must not tell whether a text is on record.
    let is_same = |record: &&ErasedText| !is_dry_run && record.hash.is_some_and(|hash| hash.is_of(&text));
    let mut earlier = Vec::from_iter(stored.iter().filter(is_same).copied());
    if let Some((first, twins)) = earlier.split_first_mut() {
        // Somebody may have typed the text since, and a hook may deliver that late.
        first.erased_at = new.erased_at;
        // Two offices may each have made a record. One receipt must be enough to lift it.
        for twin in twins {
            twin.hash = None;
        }
        let kept = *first;
        if is_first_call {
            call.propose_always(keep_command(&call.tenant, earlier)).await?;
        }
        return Ok(Protection::Record(kept));
    }
    if stored.len() < ErasedText::KEPT_MAX {
        if is_dry_run {
            return Ok(Protection::Record(new));
        }
        call.propose_always(keep_command(&call.tenant, vec![new])).await?;
        // Another erasure may have taken the last place.
        if call
            .read_few(move |_, rows| Ok(rows.erased_text(new.id)))
            .await?
            .is_some()
        {
            return Ok(Protection::Record(new));
        }
    }
    Ok(Protection::None(format!(
        "the tenant has {} texts on record, which is the limit",
        ErasedText::KEPT_MAX
    )))
}

fn in_force(rows: TenantRows<'_>) -> Vec<ErasedText> {
    let mut records = rows.erased_texts();
    records.retain(|record| record.hash.is_some());
    records
}

pub(super) async fn list(caller: &Call, lift: &[u8]) -> Result<ErasedTextsReply, CallError> {
    // A record holds in every project.
    if caller.rights.permissions.is_some() {
        return Err(crate::guards::permissions::needs_unrestricted());
    }
    let call = caller.with_access(ReadAccess::WholeTenant);
    if !lift.is_empty() {
        let id = ErasedId::from(waggle_proto::wire::memory_id("receipt", lift)?);
        let found = call.read_few(move |_, rows| Ok(rows.erased_text(id))).await?;
        let record = found.ok_or_else(|| CallError::not_found("erased text", &id.to_string()))?;
        if record.hash.is_some() {
            let lifted = ErasedText { hash: None, ..record };
            call.propose_always(keep_command(&call.tenant, vec![lifted])).await?;
        }
    }
    let mut stored = call.read(|_, rows| Ok(in_force(rows))).await?;
    stored.order_by_key(|record| record.erased_at);
    let records = stored.iter().map(|record| Record {
        id: record.id.bytes().to_vec(),
        erased_at: record.erased_at.0,
    });
    Ok(ErasedTextsReply {
        records: records.collect(),
    })
}
