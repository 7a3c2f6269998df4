//! Redaction of writes on the shard leader.
//!
//! Every unary call of a tenant passes through [`apply`] before its handler, so that extraction, embeddings, fingerprints
//! and the log see only redacted text. Imports and federation carry whole records instead, and use [`with_pass`].

mod requests;

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::id::MemoryId;
use waggle_domain::base::time::Millis;
use waggle_domain::federation::{Batch, RecordKey, Refusal};
use waggle_domain::governance::projects::PolicyView;
use waggle_domain::governance::redaction::SECTION;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::redaction::{ErasedTexts, Error, Pass, Texts};
use waggle_proto::wire::ObserveReply;

use super::erased_texts;
use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;
pub(crate) use requests::{Redactable, Target};

/// Time limit for one request, one part of an import, or one batch from a peer.
const TIME_MAX: Duration = Duration::from_secs(10);

impl From<Error> for CallError {
    fn from(error: Error) -> Self {
        Self::rejected("redaction_refused", error.to_string())
    }
}

/// Returns the request with its texts redacted, and the number of masked places.
pub(crate) async fn apply<R: Redactable>(engine: &Arc<Engine>, request: R) -> Result<(R, usize), CallError> {
    let Some((context, target)) = request.destination()? else {
        return Ok((request, 0));
    };
    let call = Call::new(engine, context)?;
    let policies = policies(&call).await?;
    let projects = projects(&call, target).await?;
    redact(&call, policies, projects, request).await
}

/// Puts the number of masked places into the one response that has a field for it.
pub(crate) fn report(response: &mut dyn Any, masked: usize) {
    if let Some(observed) = response.downcast_mut::<ObserveReply>() {
        observed.redactions = u32::try_from(masked).unwrap_or(u32::MAX);
    }
}

/// The tenant's policies, including every change that was acknowledged before this call.
pub(crate) async fn policies(call: &Call) -> Result<Arc<PolicyView>, CallError> {
    catch_up(call).await?;
    call.read_few(|_, rows| Ok(rows.policy_view())).await
}

/// A new leader may not have applied the last policy of its predecessor. Waits for that, once per term.
pub(crate) async fn catch_up(call: &Call) -> Result<(), CallError> {
    call.check_leads()?;
    let term = call.engine.shard(call.shard)?.status().term;
    let caught_up = call.engine.caught_up_terms.lock().get(&call.shard).copied();
    if caught_up != Some(term) {
        call.linearize().await?;
        call.engine.caught_up_terms.lock().insert(call.shard, term);
    }
    Ok(())
}

/// The projects that a write goes to: two for a link between projects, none if its target does not exist.
pub(crate) async fn projects(call: &Call, target: Target) -> Result<Vec<String>, CallError> {
    let memories = match target {
        Target::Project(project) => return Ok(vec![project]),
        Target::Memory(id) => vec![id],
        Target::Link(id) => {
            let link = call.read_few(move |_, rows| Ok(rows.link(id))).await?;
            link.map(|link| vec![link.source, link.target]).unwrap_or_default()
        }
    };
    call.read_few(move |_, rows| {
        let mut projects = Vec::from_iter(memories.iter().filter_map(|id| project_of(rows, *id)));
        projects.dedup();
        Ok(projects)
    })
    .await
}

pub(crate) fn project_of(rows: TenantRows<'_>, id: MemoryId) -> Option<String> {
    rows.resolved(id).map(|memory| memory.scope.project)
}

pub(crate) async fn redact<R: Redactable>(
    call: &Call,
    policies: Arc<PolicyView>,
    projects: Vec<String>,
    mut request: R,
) -> Result<(R, usize), CallError> {
    let bytes = request.encoded_len();
    let erased = erased_texts::load(call, call.is_import).await?;
    let texts = Arc::clone(&erased);
    let redacted = call.engine.with_text(&call.flow, bytes, move |engine| {
        let masked = with_pass(engine, &policies, Texts::New, |pass| -> Result<usize, Error> {
            pass.mask_erased(&texts, Millis(0));
            for project in &projects {
                request.redact(pass, project)?;
            }
            Ok(pass.masked() - pass.private())
        })?;
        Ok((request, masked))
    });
    let redacted = redacted.await?;
    erased_texts::audit(call, &erased).await?;
    Ok(redacted)
}

/// Runs `work` with a pass that has a time limit, and counts its matches. Blocks.
pub(crate) fn with_pass<T>(
    engine: &Engine,
    policies: &PolicyView,
    texts: Texts,
    work: impl FnOnce(&mut Pass<'_>) -> T,
) -> T {
    let deadline = engine.clock.monotonic().saturating_add(TIME_MAX);
    let is_late = || engine.clock.monotonic() > deadline;
    let mut pass = Pass::new(policies, texts, &is_late);
    let result = work(&mut pass);
    for ((_, action), count) in pass.counts() {
        metrics::counter!("waggle_node_redaction_matches_total", "action" => action.word()).increment(*count);
    }
    result
}

/// Moves the records of a peer's batch that would be masked or refused here to its quarantine, which keeps no text. Also returns
/// the matches of erased texts. Blocks.
pub(crate) fn screen(engine: &Engine, rows: TenantRows<'_>, mut batch: Batch) -> (Batch, Arc<ErasedTexts>) {
    let policies = rows.policy_view();
    let erased = engine.erased_texts.texts_of(rows);
    if policies.settings.has_section(SECTION) || !erased.is_empty() {
        with_pass(engine, &policies, Texts::Stored, |pass| {
            let none = Arc::default();
            for shipped in std::mem::take(&mut batch.records) {
                // A peer restores what this site lost before an erasure. Apply answers with a deletion, which takes the peer's copy too.
                let is_answered = match shipped.record.key {
                    RecordKey::Memory(id) => rows.escaped_search(id),
                    RecordKey::Turn(id) => rows.escaped_search(id),
                    _ => false,
                };
                pass.mask_erased(if is_answered { &none } else { &erased }, Millis(0));
                if pass.admits(&shipped.record) {
                    batch.records.push(shipped);
                } else {
                    batch.refused.push((shipped.record.key, Refusal::Redaction));
                }
            }
        });
    }
    (batch, erased)
}
