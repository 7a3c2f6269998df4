//! The records of erased texts, between offices. A hash lets its holder test guesses, so a partner gets none and may send none.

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
    if version == known || FormatVersion(request.format) < FormatVersion::TENTH || !rows.sharing(peer).is_office() {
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
            let is_office = rows.sharing(peer).is_office();
            records.retain(|record| is_office && rows.lacks_erased_text(record));
            records
        });
        let news = news.await?;
        if news.is_empty() {
            return Ok(());
        }
        let command = keep_command(&self.tenant, news);
        self.site.engine.execute(self.shard, command).await
    }
}
