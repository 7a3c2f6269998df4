//! Tells a peer when the folders of its sources were last imported, so that its retention spares them too.

use std::sync::Arc;

use waggle_domain::base::order::Order as _;
use waggle_domain::federation::Action;
use waggle_federation::outbound::feed_for;
use waggle_proto::log::{decode_imports, encode_imports};
use waggle_proto::wire::federation::Request;

use super::shard::Feed;
use crate::error::CallError;

/// The sources that a peer hears of. Those that were imported last come first.
const SOURCES_MAX: usize = 4_000;
const DECODING_STEPS_MAX: usize = 16 * SOURCES_MAX;

impl Feed<'_> {
    pub(super) async fn imports(&self, request: Arc<Request>) -> Result<Vec<u8>, CallError> {
        self.read(move |_, rows, peer| match feed_for(rows, peer, &request) {
            Ok(feed) => encode_imports(&rows.imports_for(&feed, SOURCES_MAX)),
            Err(_) => Vec::new(),
        })
        .await
    }

    /// The peer repeats them every few seconds, so only later ones reach the log.
    pub(super) async fn note_imports(&self, encoded: &[u8]) -> Result<(), CallError> {
        let decoded = decode_imports(encoded, &mut { DECODING_STEPS_MAX });
        let mut imports = decoded.map_err(|bad| CallError::invalid("imports", bad.to_string()))?;
        imports.truncate(SOURCES_MAX);
        imports.order_by_key(|import| (import.project, import.source));
        imports.dedup_by_key(|import| (import.project, import.source));
        let news = self.read(move |engine, rows, peer| {
            // The time of a peer whose clock is ahead counts once it has come.
            imports.retain(|import| import.at <= engine.clock.wall() && rows.is_new_import(peer, import));
            imports
        });
        let news = news.await?;
        if news.is_empty() {
            return Ok(());
        }
        self.propose(&self.peer, Action::NoteImports(news)).await
    }
}
