//! The records of erased texts, between offices. A hash lets its holder test guesses, so a partner gets none and may send none.

use std::time::Duration;

use waggle_domain::base::format::FormatVersion;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::log::{decode_erased_texts, encode_erased_texts};
use waggle_proto::wire::federation::{Request, Response, request};

use super::shard::Feed;
use crate::error::CallError;
use crate::guards::erased_texts::keep_command;

/// Tells an office that the records have changed, and gives them to one that fetches them.
pub(super) fn attach(rows: TenantRows<'_>, peer: &str, request: &Request, response: &mut Response) {
    let Some(known) = request.known_erased_texts else {
        return;
    };
    let version = rows.erased_texts_version();
    if version == known
        || FormatVersion(request.format) < FormatVersion::TENTH
        || !rows.sharing(peer).shares_erased_texts()
    {
        return;
    }
    response.erased_texts_version = Some(version);
    if matches!(request.kind, Some(request::Kind::Fetch(_))) {
        response.erased_texts = encode_erased_texts(&rows.erased_texts());
    }
}

impl Feed<'_> {
    pub(super) async fn keep_erased_texts(&self, encoded: &[u8]) -> Result<(), CallError> {
        let decoded = decode_erased_texts(encoded);
        let mut records = decoded.map_err(|bad| CallError::invalid("erased_texts", bad.to_string()))?;
        let news = self.read(move |_, rows, peer| {
            records.retain(|record| rows.lacks_erased_text(record));
            rows.sharing(peer).shares_erased_texts().then_some(records)
        });
        // The shard may not have the rules of a new link yet. Without an error, the session would never fetch the records again.
        let Some(news) = news.await? else {
            return Err(CallError::unavailable(
                "the link's rules have not reached this shard yet",
                Duration::from_secs(1),
            ));
        };
        if news.is_empty() {
            return Ok(());
        }
        let command = keep_command(&self.tenant, news);
        self.site.engine.execute(self.shard, command).await
    }
}
