//! Keeps erased texts out of imports. The redaction pass masks them, and this reads their records and audits the matches.

use std::collections::BTreeSet;
use std::sync::Arc;

use waggle_cache::{Cache, Expiry};
use waggle_domain::base::format::FormatVersion;
use waggle_domain::base::id::TenantId;
use waggle_domain::governance::audit::{Activity, Audit, Chain, Step};
use waggle_domain::governance::erasure::text::{ErasedText, Matcher};
use waggle_domain::governance::erasure::{self, Erasure};
use waggle_domain::state::command::{Command, ShardCommand, TenantCommand};
use waggle_domain::state::min_format::upgrade_required;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::redaction::ErasedTexts;

use crate::call::{Call, ReadAccess};
use crate::error::CallError;

/// A matcher of 5,000 records takes about a megabyte.
const MATCHERS_MAX: u64 = 32;

/// The matchers of the tenants that have imported lately, by the version of their records. A folder of notes makes one call for each.
pub(crate) struct RecentMatchers(Cache<(TenantId, u64), Arc<Matcher>>);

impl Default for RecentMatchers {
    fn default() -> Self {
        Self(Cache::new(MATCHERS_MAX, Expiry::Never))
    }
}

impl RecentMatchers {
    /// `rows` must be those of the whole tenant.
    pub(crate) fn texts_of(&self, rows: TenantRows<'_>) -> Arc<ErasedTexts> {
        let version = rows.erased_texts_version();
        if version == 0 {
            return Arc::default();
        }
        let key = (rows.tenant().clone(), version);
        let matcher = self.0.get_with(key, || Arc::new(Matcher::new(rows.erased_texts())));
        Arc::new(ErasedTexts::new(matcher))
    }
}

/// The texts that a call must mask. Only an import that stores has any: a dry run would let its caller test guesses unseen.
pub(crate) async fn load(call: &Call, is_stored_import: bool) -> Result<Arc<ErasedTexts>, CallError> {
    if !is_stored_import {
        return Ok(Arc::default());
    }
    let all = call.with_access(ReadAccess::WholeTenant);
    all.read(|engine, rows| Ok(engine.erased_texts.texts_of(rows))).await
}

/// The event for the matches so far, if there are any. A match confirms a guess, so the event must precede any reply that shows one.
pub(crate) fn audit_command(tenant: &TenantId, texts: &ErasedTexts, importer: &str) -> Option<Command> {
    let matches = texts.take_matches();
    if matches.is_empty() {
        return None;
    }
    let mut activity = Activity::new("erase.matched", "create", "erased_text").on(matches.keys());
    activity = activity.count("matches", matches.values().sum());
    importer.clone_into(&mut activity.actor);
    Some(Command::Shard(ShardCommand::Audit(Box::new(Audit {
        tenant: tenant.clone(),
        chain: Chain::Data,
        step: Step::Append(vec![activity]),
    }))))
}

pub(crate) async fn audit(call: &Call, texts: &ErasedTexts) -> Result<(), CallError> {
    match audit_command(&call.tenant, texts, &call.principal.0) {
        Some(command) => call.engine.execute(call.shard, command).await,
        None => Ok(()),
    }
}

pub(crate) fn keep_command(tenant: &TenantId, records: Vec<ErasedText>) -> TenantCommand {
    TenantCommand::Erasure(Box::new(Erasure {
        tenant: tenant.clone(),
        step: erasure::Step::KeepTexts(records),
    }))
}

/// Takes over the records of an export or a backup. Its sections rely on them, so it is refused unless all of them fit.
pub(crate) async fn adopt(call: &Call, mut records: Vec<ErasedText>, is_dry_run: bool) -> Result<(), CallError> {
    if records.is_empty() {
        return Ok(());
    }
    let writer = call.without_request().with_access(ReadAccess::WholeTenant);
    let news = writer.read(move |_, rows| {
        if rows.format() < FormatVersion::TENTH {
            return Err(upgrade_required(FormatVersion::TENTH, rows.format()).into());
        }
        records.retain(|record| rows.lacks_erased_text(record));
        let all = [rows.erased_texts().as_slice(), &records].concat();
        let in_force = BTreeSet::from_iter(
            all.iter()
                .filter(|record| record.hash.is_some())
                .map(|record| record.id),
        );
        if in_force.len() > ErasedText::KEPT_MAX {
            let why = format!(
                "the tenant would have more than {} erased texts on record; lift some with `waggle erase --lift`",
                ErasedText::KEPT_MAX
            );
            return Err(CallError::rejected("limit_exceeded", why));
        }
        Ok(records)
    });
    let news = news.await?;
    if !news.is_empty() && !is_dry_run {
        writer.propose_always(keep_command(&call.tenant, news)).await?;
    }
    Ok(())
}
