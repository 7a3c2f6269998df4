//! Adds sentence vectors to users' messages that an earlier release stored without them.
//!
//! Loading a tenant's index reads every turn anyway, so that is where they are noticed, and a tenant that nobody uses costs
//! nothing. A turn keeps its vector until the new one replaces it. After a restart, the next load finds what is left.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use waggle_memory::command::{AttachVectors, Command, LateVector};
use waggle_memory::format::FormatVersion;
use waggle_memory::id::TurnId;
use waggle_memory::kind::Role;
use waggle_memory::memory::Vector;
use waggle_memory::tables::Item;
use waggle_memory::tables::typed::TenantRows;
use waggle_memory::transcript::Turn;
use waggle_recall::cache::Home;
use waggle_recall::encoder::passages::sentences;

use super::passages;
use crate::engine::Engine;
use crate::error::CallError;

const POLL: Duration = Duration::from_secs(1);
/// Turns that are read, and at most embedded, for one command.
const PAGE: usize = 16;

pub(crate) fn are_missing(turn: &Turn, vector: &Vector) -> bool {
    turn.role == Role::User && vector.components.len() == Vector::DIMENSIONS && !sentences(&turn.text).is_empty()
}

pub(crate) async fn backfill(engine: Arc<Engine>, stop: CancellationToken) {
    let pending = &engine.embedder.without_sentences;
    while stop.run_until_cancelled(tokio::time::sleep(POLL)).await.is_some() {
        if engine.require_format(FormatVersion::THIRD).is_err() || !engine.embedder.is_available() {
            continue;
        }
        let homes: Vec<Home> = pending.lock().iter().cloned().collect();
        for home in homes {
            let done = match engine.shard(home.shard) {
                Ok(shard) if !shard.leads() => continue,
                Ok(_) => Box::pin(fill_tenant(&engine, &home, &stop)).await,
                Err(_) => Ok(true),
            };
            match done {
                Ok(false) => {}
                Err(error) if error.is_passing() || error.may_pass().is_some() => {}
                done => {
                    if let Some(error) = done.err().filter(|error| !error.is_wrong_shard()) {
                        tracing::warn!(?error, tenant = %home.tenant, "sentence vectors wait for the next index load");
                    }
                    pending.lock().remove(&home);
                }
            }
        }
    }
}

/// False if it has to be repeated: the node stops, the disk is full, or the encoder takes nothing.
async fn fill_tenant(engine: &Arc<Engine>, home: &Home, stop: &CancellationToken) -> Result<bool, CallError> {
    let (mut after, mut filled) = (None, 0_usize);
    while !stop.is_cancelled() && !engine.has_no_room(home.shard) {
        let reading = home.clone();
        let read = engine.blocking(move |engine| {
            engine.with_rows(reading.shard, &reading.tenant, |rows| Ok(page(engine, rows, after)))
        });
        let (last, turns) = read.await?;
        if last.is_none() {
            tracing::info!(tenant = %home.tenant, turns = filled, "added sentence vectors");
            return Ok(true);
        }
        after = last;
        filled += turns.len();
        if !turns.is_empty()
            && stop
                .run_until_cancelled(Box::pin(attach(engine, home, turns)))
                .await
                .transpose()?
                != Some(true)
        {
            break;
        }
    }
    Ok(false)
}

/// The last turn of the page after `after`, and the texts to embed for those that need it.
fn page(engine: &Engine, rows: TenantRows<'_>, after: Option<TurnId>) -> (Option<TurnId>, Vec<(TurnId, Vec<String>)>) {
    let listed = rows.turns_without_body(after, PAGE);
    let of_users = listed.iter().filter(|(turn, _)| turn.role == Role::User);
    let missing = of_users.filter_map(|(turn, _)| {
        let vector = rows
            .vector(Item::Turn(turn.id))
            .filter(|vector| vector.model == engine.embedder.model())?;
        let turn = rows.turn(turn.id).filter(|turn| are_missing(turn, &vector))?;
        Some((turn.id, passages::turn_texts(engine, turn.role, &turn.text)))
    });
    (listed.last().map(|(turn, _)| turn.id), missing.collect())
}

async fn attach(engine: &Arc<Engine>, home: &Home, turns: Vec<(TurnId, Vec<String>)>) -> Result<bool, CallError> {
    let texts = turns.iter().flat_map(|(_, texts)| texts.clone()).collect();
    let Some(mut vectors) = engine.embedder.late(texts).await.map(Vec::into_iter) else {
        return Ok(false);
    };
    let items = turns.into_iter().map(|(id, texts)| LateVector {
        item: Item::Turn(id),
        text_version: 0,
        vector: passages::join(vectors.by_ref().take(texts.len()).collect()),
    });
    let command = AttachVectors {
        tenant: home.tenant.clone(),
        items: items.collect(),
    };
    engine.execute(home.shard, Command::AttachVectors(command)).await?;
    Ok(true)
}
