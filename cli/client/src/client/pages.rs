//! Lists that come in pages.

use anyhow::Result;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::Client;

impl Client {
    /// All pages of a list, as one answer.
    pub fn get_all(&self, path: &str, list: &str) -> Result<Value> {
        let mut all = self.get(path)?;
        let mark = if path.contains('?') { '&' } else { '?' };
        while let Some(next) = all.as_object_mut().and_then(|all| all.remove("next")) {
            let after = percent(next.as_str().unwrap_or_default());
            let mut page = self.get(&format!("{path}{mark}after={after}"))?;
            if let (Some(all), Some(page)) = (all[list].as_array_mut(), page[list].as_array_mut()) {
                all.append(page);
            }
            all["truncated"] = page["truncated"].take();
            let further = page.as_object_mut().and_then(|page| page.remove("next"));
            // Nodes of the first releases have one page and give it again.
            if let Some(further) = further.filter(|further| *further != next) {
                all["next"] = further;
            }
        }
        Ok(all)
    }
}

/// A value inside a query.
pub fn percent(value: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(value, RESERVED).to_string()
}
