//! Adds sentence vectors to users' messages that an earlier release stored without them.
//!
//! Loading a tenant's index reads every turn anyway, so that is where they are noticed, and a tenant that nobody uses costs
//! nothing. A turn keeps its vector until the new one replaces it. After a restart, the next load finds what is left.

use std::sync::Arc;
use std::time::Duration;

use waggle_domain::base::id::{Item, TurnId};
use waggle_domain::base::kind::Role;
use waggle_domain::state::command::{AttachVectors, LateVector, TenantCommand};
use waggle_domain::state::tables::typed::TenantRows;
use waggle_recall::cache::Home;

use crate::engine::Engine;
use crate::engine::embed::passages;
use crate::error::CallError;
use crate::jobs::{Job, Round, Scope};

/// Turns that are read, and at most embedded, for one command.
const PAGE: usize = 16;

pub(crate) struct Sentences(pub(crate) Arc<Engine>);

impl Job for Sentences {
    const NAME: &str = "sentence_vectors";
    const SCOPE: Scope = Scope::DataLeaders;
    const INTERVAL: Duration = Duration::from_secs(1);

    async fn run(&mut self, round: &mut Round) {
        let (engine, pending) = (&self.0, &self.0.embedder.without_sentences);
        if !engine.embedder.is_available() {
            return;
        }
        pending.lock().retain(|home| engine.shards.get(home.shard).is_some());
        let mut homes: Vec<Home> = pending.lock().iter().cloned().collect();
        homes.retain(|home| round.shards.contains(&home.shard));
        for home in homes {
            let done = match Box::pin(fill_tenant(engine, &home)).await {
                Err(error) if error.is_wrong_shard() => Ok(true),
                done => done,
            };
            if round.check(done) == Some(true) {
                pending.lock().remove(&home);
            }
        }
    }
}

/// False if it has to be repeated: the disk is full, or the encoder takes nothing.
async fn fill_tenant(engine: &Arc<Engine>, home: &Home) -> Result<bool, CallError> {
    let (mut after, mut filled) = (None, 0_usize);
    while !engine.has_no_room(home.shard) {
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
        if !turns.is_empty() && !Box::pin(attach(engine, home, turns)).await? {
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
        let turn = rows
            .turn(turn.id)
            .filter(|turn| passages::lacks_sentences(turn, &vector))?;
        Some((turn.id, passages::turn_texts(turn.role, &turn.text)))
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
    engine
        .execute(home.shard, TenantCommand::AttachVectors(command))
        .await?;
    Ok(true)
}
