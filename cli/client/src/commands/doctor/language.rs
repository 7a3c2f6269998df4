//! Whether the embedding model understands a tenant's text.

use serde_json::{Value, json};
use waggle_language::extract::is_mostly_english;

use super::Check;
use crate::client::Client;

const BUILT_IN_MODEL: &str = "all-minilm-l6-v2";
/// The listings that are sampled: the path, the list in its response, and the field with the text.
const SAMPLES: [(&str, &str, &str); 2] = [
    ("/api/graph/nodes?limit=200", "nodes", "content"),
    ("/api/graph/transcripts?limit=200", "transcripts", "text"),
];
const TEXTS_MIN: usize = 10;
/// A shorter text does not tell its language.
const TEXT_BYTES_MIN: usize = 20;
const OTHER_PERCENT_MIN: usize = 30;

/// Only a mismatch is reported. A key that may not read has other checks to say so.
pub(super) fn check(client: &Client) -> Option<Check> {
    let (stats, _) = client.tool("get_stats", &json!({})).ok()?;
    stats["embedding_status"]["model"]
        .as_str()
        .filter(|model| model.starts_with(BUILT_IN_MODEL))?;
    let mut is_english = Vec::new();
    for (path, list, field) in SAMPLES {
        let page = client.get(path).unwrap_or_default();
        let items = page[list]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|item: &&Value| item["role"] != "tool");
        let texts = items
            .filter_map(|item| item[field].as_str())
            .filter(|text| text.len() >= TEXT_BYTES_MIN);
        is_english.extend(texts.map(is_mostly_english));
    }
    let (total, other) = (is_english.len(), is_english.iter().filter(|is| !**is).count());
    (total >= TEXTS_MIN && other * 100 >= total * OTHER_PERCENT_MIN).then(|| {
        Check::warn(
            "language",
            format!(
                "{other} of {total} sampled texts are not English, and the built-in model finds those only by keyword"
            ),
            "install paraphrase-multilingual-MiniLM-L12-v2 on the server, and name it in embedding.model",
        )
    })
}
