//! Compares a new memory with what is stored, before it is written.

use waggle_domain::base::time::Millis;
use waggle_domain::cluster::meta::ShardId;
use waggle_domain::graph::attributes::facts;
use waggle_domain::graph::memory::{Memory, VectorDraft};
use waggle_domain::state::command::NewMemory;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::briefing::is_suggestion;

use crate::call::Call;
use crate::engine::Engine;
use crate::error::CallError;
use crate::plan::{self, Near};
use crate::rpc::lines;

/// The possible duplicates, and the search that found them.
type Nearby = (Vec<Near>, Option<plan::Neighbours>);

pub(super) struct Comparison {
    pub(super) project_key: String,
    pub(super) vector: VectorDraft,
    pub(super) observed_at: Millis,
    pub(super) finds_repeats: bool,
    pub(super) confirms_suggestions: bool,
}

impl Comparison {
    /// Each view of the rows reads the policies again, so all of this shares one.
    pub(super) async fn run(self, call: &Call, mut new: NewMemory) -> Result<(NewMemory, Nearby), CallError> {
        let searches = can_search(call, &self.project_key, &self.vector).await?;
        let author = call.principal.0.clone();
        let shard = call.shard;
        call.read(move |engine, rows| {
            let project_key = &self.project_key;
            let mut nearby = Nearby::default();
            if searches {
                nearby = search(engine, rows, shard, project_key, &new.content, &self.vector);
            }
            if self.finds_repeats {
                let one = std::slice::from_mut(&mut new);
                plan::mark_repeats(rows, project_key, &author, self.observed_at, engine.now(rows), one);
            }
            if self.confirms_suggestions {
                add_sentence(engine, rows, project_key, &mut new);
            }
            Ok((new, nearby))
        })
        .await
    }
}

/// Storing the words of a suggestion confirms it, as its whole sentence.
fn add_sentence(engine: &Engine, rows: TenantRows<'_>, project_key: &str, new: &mut NewMemory) {
    let is_open_suggestion = |twin: &Memory| twin.valid_to.is_none() && is_suggestion(rows, twin);
    let twins = lines::twins(rows, project_key, &new.statement, &is_open_suggestion);
    if let Some(twin) = twins.first() {
        // Facts belong to one wording, and a file does not own a memory that it only repeats.
        facts::remove(&mut new.tags);
        new.tags.extend(lines::sentence_entries(engine, rows, twin));
    }
}

/// Finds nothing without a vector, or while the project's index is loading.
pub(in crate::rpc) async fn near_to(
    call: &Call,
    project_key: &str,
    text: &str,
    vector: VectorDraft,
) -> Result<Nearby, CallError> {
    if !can_search(call, project_key, &vector).await? {
        return Ok(Nearby::default());
    }
    let (project_key, text, shard) = (project_key.to_owned(), text.to_owned(), call.shard);
    call.read(move |engine, rows| Ok(search(engine, rows, shard, &project_key, &text, &vector)))
        .await
}

async fn can_search(call: &Call, project_key: &str, vector: &VectorDraft) -> Result<bool, CallError> {
    Ok(matches!(vector, VectorDraft::Ready(_)) && call.is_warm_for_write(project_key).await?)
}

fn search(
    engine: &Engine,
    rows: TenantRows<'_>,
    shard: ShardId,
    project_key: &str,
    text: &str,
    vector: &VectorDraft,
) -> Nearby {
    let found = plan::neighbours(engine, rows, shard, project_key, text, vector, engine.now(rows));
    let near = plan::near_among(rows, project_key, found.as_deref().unwrap_or_default());
    (near, found)
}
